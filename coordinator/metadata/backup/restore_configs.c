/* Resolves each conflict that meta_topic_configs_check and meta_check_tiering refuse. */
#include "coordinator/metadata/backup/restore_configs.h"

#include <string.h>

#include "proto/cluster/unpack.h"

struct fit {
    const struct meta_image *image;
    const struct meta_static_configs *statics;
    Kvorum__RestoreNewTopic *topic;
    struct kb_arena *arena;
    const char *changes;
};

static const char *name_of(enum meta_topic_key key)
{
    return meta_topic_key_info(key)->name;
}

/* n_configs if the topic does not set it. */
static size_t position_of(const Kvorum__RestoreNewTopic *t, enum meta_topic_key key)
{
    size_t at = 0;
    while (at < t->n_configs && strcmp(t->configs[at]->name, name_of(key)) != 0)
        at++;
    return at;
}

static const char *text_of(const struct fit *f, enum meta_topic_key key)
{
    size_t at = position_of(f->topic, key);
    return at < f->topic->n_configs ? f->topic->configs[at]->value
                                    : meta_topic_value(f->image, NULL, f->statics, key, NULL);
}

static int64_t number_of(const struct fit *f, enum meta_topic_key key)
{
    int64_t value = -1;
    (void)meta_parse_long(text_of(f, key), &value);
    return value;
}

static void change(struct fit *f, enum meta_topic_key key, const char *value,
                   enum meta_topic_key other)
{
    Kvorum__RestoreNewTopic *t = f->topic;
    size_t at = position_of(t, key);
    Kc__ConfigEntry **list = kb_arena_calloc(f->arena, t->n_configs + 1, sizeof(void *));
    Kc__ConfigEntry *entry = kb_arena_new(f->arena, Kc__ConfigEntry);
    if (list == NULL || entry == NULL)
        return;
    f->changes = kb_arena_printf(f->arena, "%s%s%s=%s conflicts with %s=%s and becomes \"%s\"",
                                 f->changes != NULL ? f->changes : "",
                                 f->changes != NULL ? "; " : "", name_of(key), text_of(f, key),
                                 name_of(other), text_of(f, other), value);
    kc__config_entry__init(entry);
    entry->name = kc_str(name_of(key));
    entry->value = kc_str(value);
    for (size_t i = 0; i < t->n_configs; i++)
        list[i] = t->configs[i];
    list[at] = entry;
    t->configs = list;
    t->n_configs += at == t->n_configs;
}

/* -2 and -1 stand for the next larger limit, which has been the one in effect. */
static void fit_limits(struct fit *f, enum meta_topic_key total_key, enum meta_topic_key local_key,
                       enum meta_topic_key lag_key)
{
    int64_t total = number_of(f, total_key);
    int64_t local = number_of(f, local_key) == -2 ? total : number_of(f, local_key);
    bool exceeds = total >= 0 && (local < 0 || local > total);
    if (exceeds ||
        (local != total && strcmp(text_of(f, META_REMOTE_LOG_COPY_DISABLE), "true") == 0)) {
        change(f, local_key, "-2", exceeds ? total_key : META_REMOTE_LOG_COPY_DISABLE);
        local = total;
    }
    if (local >= 0 && number_of(f, lag_key) > local)
        change(f, lag_key, "-1", local == total ? total_key : local_key);
}

const char *meta_restore_fit_configs(const struct meta_image *image,
                                     const struct meta_static_configs *statics,
                                     Kvorum__RestoreNewTopic *t, struct kb_arena *arena)
{
    struct fit f = {image, statics, t, arena, NULL};
    if (number_of(&f, META_MIN_COMPACTION_LAG_MS) > number_of(&f, META_MAX_COMPACTION_LAG_MS))
        change(&f, META_MAX_COMPACTION_LAG_MS, text_of(&f, META_MIN_COMPACTION_LAG_MS),
               META_MIN_COMPACTION_LAG_MS);
    if (strcmp(text_of(&f, META_REMOTE_STORAGE_ENABLE), "true") != 0)
        return f.changes;
    const char *policy = text_of(&f, META_CLEANUP_POLICY);
    if (strstr(policy, "compact") != NULL)
        change(&f, META_CLEANUP_POLICY, strstr(policy, "delete") != NULL ? "delete" : "",
               META_REMOTE_STORAGE_ENABLE);
    fit_limits(&f, META_RETENTION_BYTES, META_LOCAL_RETENTION_BYTES, META_REMOTE_COPY_LAG_BYTES);
    fit_limits(&f, META_RETENTION_MS, META_LOCAL_RETENTION_MS, META_REMOTE_COPY_LAG_MS);
    return f.changes;
}
