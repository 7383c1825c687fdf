/* Helpers of the admin commands. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <uthash.h>
#include <string.h>

#include "coordinator/metadata/admin_private.h"
#include "proto/base/mem.h"

struct meta_verdict meta_refuse(struct kb_arena *arena, int16_t error, const char *format, ...)
{
    char line[512];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    size_t kept = size < 0 ? 0 : (size_t)size < sizeof(line) ? (size_t)size : sizeof(line) - 1;
    return (struct meta_verdict){.error = error,
                                 .message = kw_str_of(kb_arena_strndup(arena, line, kept))};
}

char *meta_text(struct kb_arena *arena, struct kw_str s)
{
    if (s.data == NULL || memchr(s.data, '\0', (size_t)s.size) != NULL)
        return NULL;
    return kb_arena_strndup(arena, s.data, (size_t)s.size);
}

struct meta_verdict meta_unknown_topic(struct kb_arena *arena, struct kw_str name)
{
    return meta_refuse(arena, KW_UNKNOWN_TOPIC_OR_PARTITION, "topic \"%.*s\" does not exist",
                       name.size < META_TOPIC_NAME_MAX ? name.size : META_TOPIC_NAME_MAX,
                       name.data != NULL ? name.data : "");
}

struct meta_name {
    UT_hash_handle hh;
};

bool meta_names_add(struct meta_names *n, struct kw_str name)
{
    const char *key = name.data != NULL ? name.data : "";
    struct meta_name *entry = NULL;
    HASH_FIND(hh, n->table, key, (unsigned)name.size, entry);
    if (entry != NULL)
        return false;
    entry = kb_new(struct meta_name);
    HASH_ADD_KEYPTR(hh, n->table, key, (unsigned)name.size, entry);
    return true;
}

void meta_names_release(struct meta_names *n)
{
    struct meta_name *entry = n->table;
    HASH_CLEAR(hh, n->table);
    while (entry != NULL) {
        struct meta_name *next = entry->hh.next;
        free(entry);
        entry = next;
    }
}

struct mentioned {
    struct kw_str name;
    size_t index;
};

static int mentioned_order(const void *a, const void *b)
{
    const struct mentioned *x = a;
    const struct mentioned *y = b;
    int order = kw_str_compare(x->name, y->name);
    return order != 0 ? order : (x->index > y->index) - (x->index < y->index);
}

enum meta_mention *meta_mentions(struct kb_arena *arena, const struct kw_str *names, size_t count)
{
    enum meta_mention *ret = kb_arena_new_array(arena, enum meta_mention, count);
    struct mentioned *sorted = kb_arena_new_array(arena, struct mentioned, count);
    size_t n = 0;
    if (ret == NULL || sorted == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        ret[i] = META_MENTION_ONCE;
        if (names[i].data != NULL)
            sorted[n++] = (struct mentioned){names[i], i};
    }
    qsort(sorted, n, sizeof(sorted[0]), mentioned_order);
    for (size_t i = 1; i < n; i++) {
        if (kw_str_compare(sorted[i - 1].name, sorted[i].name) != 0)
            continue;
        ret[sorted[i].index] = META_MENTION_AGAIN;
        if (ret[sorted[i - 1].index] == META_MENTION_ONCE)
            ret[sorted[i - 1].index] = META_MENTION_FIRST;
    }
    return ret;
}
