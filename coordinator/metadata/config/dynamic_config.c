#include "coordinator/metadata/config/dynamic_config.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "coordinator/metadata/image_private.h"
#include "coordinator/metadata/topic_config.h"

static int64_t long_or(const char *value, int64_t fallback)
{
    int64_t number = 0;
    return value != NULL && meta_parse_long(value, &number) ? number : fallback;
}

const struct meta_configs *meta_broker_configs(const struct meta_image *image, int32_t broker_id)
{
    char name[16];
    if (image->resources_count == 0)
        return NULL;
    (void)snprintf(name, sizeof(name), "%d", broker_id);
    return meta_image_resource_configs(image, META_RESOURCE_BROKER, name);
}

const char *meta_broker_config(const struct meta_image *image, int32_t broker_id, const char *key)
{
    const char *value = meta_configs_get(meta_broker_configs(image, broker_id), key);
    if (value != NULL)
        return value;
    return meta_configs_get(meta_image_resource_configs(image, META_RESOURCE_BROKER, ""), key);
}

int64_t meta_broker_config_long(const struct meta_image *image, int32_t broker_id, const char *key,
                                int64_t fallback)
{
    return long_or(meta_broker_config(image, broker_id, key), fallback);
}

size_t meta_configured_groups_count(const struct meta_image *image)
{
    return meta_resources_lower_bound(image, META_RESOURCE_GROUP + 1, "") -
           meta_resources_lower_bound(image, META_RESOURCE_GROUP, "");
}

const char *meta_configured_group_at(const struct meta_image *image, size_t i)
{
    return image->resources[meta_resources_lower_bound(image, META_RESOURCE_GROUP, "") + i].name;
}

const char *meta_group_config(const struct meta_image *image, const char *group_id,
                              size_t group_id_size, const char *key)
{
    char name[META_TEXT_MAX + 1];
    if (image->resources_count == 0 || group_id_size == 0 || group_id_size > META_TEXT_MAX ||
        memchr(group_id, '\0', group_id_size) != NULL)
        return NULL;
    memcpy(name, group_id, group_id_size);
    name[group_id_size] = '\0';
    return meta_configs_get(meta_image_resource_configs(image, META_RESOURCE_GROUP, name), key);
}

int64_t meta_group_config_long(const struct meta_image *image, const char *group_id,
                               size_t group_id_size, const char *key, int64_t fallback)
{
    return long_or(meta_group_config(image, group_id, group_id_size, key), fallback);
}

bool meta_group_config_bool(const struct meta_image *image, const char *group_id,
                            size_t group_id_size, const char *key, bool fallback)
{
    const char *value = meta_group_config(image, group_id, group_id_size, key);
    return value != NULL ? strcmp(value, "true") == 0 : fallback;
}

/* Consumes a number with this unit, if one is next. Ten digits of days cannot overflow. */
static bool take_component(const char **text, char unit, int64_t unit_ms, int64_t *total_ms)
{
    const char *at = *text;
    int64_t ms = 0;
    for (; isdigit((unsigned char)*at) && at - *text < 10; at++)
        ms = ms * 10 + (*at - '0') * unit_ms;
    if (at == *text)
        return false;
    if (unit == 'S' && (*at == '.' || *at == ',')) {
        for (at++; isdigit((unsigned char)*at); at++) {
            unit_ms /= 10;
            ms += (*at - '0') * unit_ms;
        }
    }
    if (toupper((unsigned char)*at) != unit)
        return false;
    *text = at + 1;
    *total_ms += ms;
    return true;
}

static bool parse_duration(const char *at, int64_t *total_ms)
{
    if (toupper((unsigned char)*at++) != 'P')
        return false;
    bool valid = take_component(&at, 'D', 86400000, total_ms);
    if (toupper((unsigned char)*at) == 'T') {
        at++;
        valid = take_component(&at, 'H', 3600000, total_ms);
        valid |= take_component(&at, 'M', 60000, total_ms);
        valid |= take_component(&at, 'S', 1000, total_ms);
    }
    return valid && *at == '\0';
}

bool meta_offset_reset_parse(const char *text, struct meta_offset_reset *ret)
{
    static const char prefix[] = "by_duration:";
    struct meta_offset_reset reset = {.kind = META_RESET_BY_DURATION};
    if (text == NULL || strcmp(text, "latest") == 0)
        reset.kind = META_RESET_LATEST;
    else if (strcmp(text, "earliest") == 0)
        reset.kind = META_RESET_EARLIEST;
    else if (strncmp(text, prefix, strlen(prefix)) != 0 ||
             !parse_duration(text + strlen(prefix), &reset.duration_ms))
        return false;
    *ret = reset;
    return true;
}
