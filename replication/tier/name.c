#include "replication/tier/name.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/assert.h"
#include "replication/tier/private.h"

static const char *const areas[] = {[TIER_AREA_TIER] = "tier", [TIER_AREA_BACKUP] = "backup"};
static const char *const kinds[] = {
    [TIER_KIND_OBJECT] = "object", [TIER_KIND_PAGE] = "page", [TIER_KIND_MANIFEST] = "manifest"};

void tier_name_copy(char to[TIER_NAME_SIZE], const char *from)
{
    KB_ASSERT(strlen(from) < TIER_NAME_SIZE);
    memset(to, 0, TIER_NAME_SIZE);
    memcpy(to, from, strlen(from) + 1);
}

void tier_name_prefix(const struct tier_name *name, enum tier_name_depth depth,
                      char ret[TIER_NAME_SIZE])
{
    char id[KB_UUID_TEXT_SIZE];
    int at = snprintf(ret, TIER_NAME_SIZE, "%016" PRIx64 "/", name->bootstrap_id);
    if (depth >= TIER_NAME_AREA)
        at += snprintf(ret + at, (size_t)(TIER_NAME_SIZE - at), "%s/", areas[name->area]);
    if (depth >= TIER_NAME_TOPIC) {
        kb_uuid_format(&name->topic_id, id);
        at += snprintf(ret + at, (size_t)(TIER_NAME_SIZE - at), "%s/", id);
    }
    if (depth >= TIER_NAME_PARTITION) {
        KB_ASSERT(name->partition >= 0);
        (void)snprintf(ret + at, (size_t)(TIER_NAME_SIZE - at), "%" PRId32 "/", name->partition);
    }
}

void tier_name_format(const struct tier_name *name, char ret[TIER_NAME_SIZE])
{
    KB_ASSERT(name->leader_epoch >= 0);
    tier_name_prefix(name, TIER_NAME_PARTITION, ret);
    size_t at = strlen(ret);
    (void)snprintf(ret + at, TIER_NAME_SIZE - at, "%020" PRIu64 "-%" PRId32 "-%016" PRIx64 ".%s",
                   name->sequence, name->leader_epoch, name->random, kinds[name->kind]);
}

/* Ends the part at *rest at the separator, and returns it. Without one, the rest becomes empty. */
static const char *split(char **rest, char separator)
{
    char *part = *rest;
    char *end = strchr(part, separator);
    *rest = end != NULL ? end + 1 : part + strlen(part);
    if (end != NULL)
        *end = '\0';
    return part;
}

/* The parts are read leniently, because the text must equal what they format to. */
int tier_name_parse(const char *text, struct tier_name *ret)
{
    char copy[TIER_NAME_SIZE];
    char *rest = copy;
    struct tier_name name = {0};
    if (strlen(text) >= TIER_NAME_SIZE)
        return -KB_EINVAL;
    tier_name_copy(copy, text);
    name.bootstrap_id = strtoull(split(&rest, '/'), NULL, 16);
    if (strcmp(split(&rest, '/'), areas[TIER_AREA_BACKUP]) == 0)
        name.area = TIER_AREA_BACKUP;
    if (kb_uuid_parse(split(&rest, '/'), &name.topic_id) < 0)
        return -KB_EINVAL;
    name.partition = (int32_t)(strtoull(split(&rest, '/'), NULL, 10) & INT32_MAX);
    name.sequence = strtoull(split(&rest, '-'), NULL, 10);
    name.leader_epoch = (int32_t)(strtoull(split(&rest, '-'), NULL, 10) & INT32_MAX);
    name.random = strtoull(split(&rest, '.'), NULL, 16);
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strcmp(rest, kinds[i]) == 0)
            name.kind = (enum tier_kind)i;
    }
    tier_name_format(&name, copy);
    if (strcmp(copy, text) != 0)
        return -KB_EINVAL;
    *ret = name;
    return 0;
}

int tier_name_order(const struct tier_name *a, const struct tier_name *b)
{
    if (a->leader_epoch != b->leader_epoch)
        return a->leader_epoch > b->leader_epoch ? 1 : -1;
    if (a->sequence != b->sequence)
        return a->sequence > b->sequence ? 1 : -1;
    return (a->random > b->random) - (a->random < b->random);
}

bool tier_name_is_safe(const char *text)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    if (strlen(text) >= TIER_NAME_SIZE)
        return false;
    for (const char *part = text;; part++) {
        size_t size = strspn(part, allowed);
        if (size == 0 || part[0] == '.')
            return false;
        part += size;
        if (*part != '/')
            return *part == '\0';
    }
}
