#include "coordinator/metadata/config/client_metrics.h"

#include <ctype.h>

#include "coordinator/metadata/admin_private.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/regex.h"

enum {
    INTERVAL_MS_DEFAULT = 300000,
    MATCH_STEPS_MAX = 1 << 24, /* for one client; a pattern beyond it does not match */
};

const char *meta_selector_name(enum meta_selector selector)
{
    static const char *const names[META_SELECTORS] = {
        "client_instance_id",    "client_id",
        "client_software_name",  "client_software_version",
        "client_source_address", "client_source_port"};
    return names[selector];
}

static struct kw_str trimmed(const char *text, size_t size)
{
    for (; size > 0 && isspace((unsigned char)text[0]); size--)
        text++;
    while (size > 0 && isspace((unsigned char)text[size - 1]))
        size--;
    return (struct kw_str){text, (int32_t)size};
}

/* Skips empty items. False at the end of the list, which may be NULL. */
static bool next_item(const char **list, struct kw_str *ret)
{
    while (*list != NULL && **list != '\0') {
        size_t size = strcspn(*list, ",");
        *ret = trimmed(*list, size);
        *list += size + ((*list)[size] == ',');
        if (ret->size > 0)
            return true;
    }
    return false;
}

/* An item of match is SELECTOR=PATTERN. NULL if it is invalid; the caller frees the result. */
static struct kb_regex *compile_item(struct kw_str item, enum meta_selector *ret_selector)
{
    const char *equals = memchr(item.data, '=', (size_t)item.size);
    struct kb_regex *re = NULL;
    if (equals == NULL)
        return NULL;
    struct kw_str name = trimmed(item.data, (size_t)(equals - item.data));
    struct kw_str pattern = trimmed(equals + 1, (size_t)(item.data + item.size - equals - 1));
    enum meta_selector selector = 0;
    while (selector < META_SELECTORS && !kw_str_is(name, meta_selector_name(selector)))
        selector++;
    *ret_selector = selector;
    if (selector == META_SELECTORS ||
        kb_regex_compile(pattern.data, (size_t)pattern.size, &re, NULL) < 0)
        return NULL;
    return re;
}

static const char *check_match(const char *list)
{
    struct kw_str item;
    enum meta_selector selector;
    for (int count = 1; next_item(&list, &item); count++) {
        struct kb_regex *re = count <= META_SELECTORS ? compile_item(item, &selector) : NULL;
        if (re == NULL)
            return "up to six of SELECTOR=PATTERN, with a valid regular expression and one of "
                   "client_id, client_instance_id, client_software_name, client_software_version, "
                   "client_source_address and client_source_port";
        (void)kb_regex_free(re);
    }
    return NULL;
}

static const char *check_prefixes(const char *list)
{
    return NULL;
}

static const struct meta_key keys[] = {
    {.info = {"interval.ms", META_TYPE_INT, "300000", NULL, "Time between a client's pushes."},
     .min = 100,
     .max = 3600000},
    {.info = {"match", META_TYPE_LIST, "", NULL,
              "SELECTOR=PATTERN items that a client must all match. Empty means all clients."},
     .check = check_match},
    {.info = {"metrics", META_TYPE_LIST, "", NULL,
              "Prefixes of the metrics to push, or * for all."},
     .check = check_prefixes},
};

const struct meta_key *meta_subscription_keys(size_t *ret_count)
{
    *ret_count = sizeof(keys) / sizeof(keys[0]);
    return keys;
}

static const struct meta_resource_configs *subscription(const struct meta_image *image, size_t i)
{
    return &image->resources[meta_resources_lower_bound(image, META_RESOURCE_CLIENT_METRICS, "") +
                             i];
}

size_t meta_subscriptions_count(const struct meta_image *image)
{
    return meta_resources_lower_bound(image, META_RESOURCE_CLIENT_METRICS + 1, "") -
           meta_resources_lower_bound(image, META_RESOURCE_CLIENT_METRICS, "");
}

const char *meta_subscription_at(const struct meta_image *image, size_t i)
{
    return subscription(image, i)->name;
}

static bool matches(const char *list, const struct kw_str client[META_SELECTORS],
                    uint64_t *steps_left)
{
    struct kw_str item;
    bool all = true;
    while (all && next_item(&list, &item)) {
        enum meta_selector selector;
        struct kb_regex *re = compile_item(item, &selector);
        all = re != NULL && client[selector].data != NULL &&
              kb_regex_match(re, client[selector].data, (size_t)client[selector].size,
                             steps_left) == 1;
        (void)kb_regex_free(re);
    }
    return all;
}

int meta_client_metrics(const struct meta_image *image, const struct kw_str client[META_SELECTORS],
                        struct kb_arena *arena, struct meta_client_metrics *ret)
{
    struct meta_names seen = {0};
    struct kb_buf prefixes = {0};
    uint64_t steps_left = MATCH_STEPS_MAX;
    int64_t interval_ms = INTERVAL_MS_DEFAULT; /* as in Kafka, a subscription cannot lengthen it */
    bool all = false;
    for (size_t i = 0, count = meta_subscriptions_count(image); i < count; i++) {
        const struct meta_configs *configs = &subscription(image, i)->configs;
        const char *list = meta_configs_get(configs, "metrics");
        const char *interval = meta_configs_get(configs, "interval.ms");
        struct kw_str prefix;
        int64_t ms = 0;
        if (!matches(meta_configs_get(configs, "match"), client, &steps_left))
            continue;
        if (interval != NULL && meta_parse_long(interval, &ms) && ms > 0 && ms < interval_ms)
            interval_ms = ms;
        while (!all && next_item(&list, &prefix)) {
            all = kw_str_is(prefix, "*");
            if (all)
                prefixes.size = 0;
            if (meta_names_add(&seen, prefix))
                kb_buf_append(&prefixes, &prefix, sizeof(prefix));
        }
    }
    *ret = (struct meta_client_metrics){
        .prefixes = kb_arena_memdup(arena, prefixes.data, prefixes.size),
        .prefixes_count = (int32_t)(prefixes.size / sizeof(struct kw_str)),
        .interval_ms = (int32_t)interval_ms,
        .checksum = (uint32_t)interval_ms};
    meta_names_release(&seen);
    kb_buf_release(&prefixes);
    if (ret->prefixes == NULL)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < ret->prefixes_count; i++)
        ret->checksum = kb_crc32c(kb_crc32c(ret->checksum, ",", 1), ret->prefixes[i].data,
                                  (size_t)ret->prefixes[i].size);
    return 0;
}
