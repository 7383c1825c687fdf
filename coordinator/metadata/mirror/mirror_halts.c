/* Which halts `resume` may end, and what a leader must know to detect lost tombstones. */
#include <string.h>

#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "proto/base/mutant.h"
#include "proto/cluster/field.h"
#include "proto/kafka/names.h"

static struct meta_log_config config_of(const struct meta_mirror_command *k,
                                        const struct meta_topic *t)
{
    struct meta_log_config config;
    meta_log_config(k->c->image, t, &k->c->config.statics, &config);
    return config;
}

/* The reason of a halt that a leader might not detect a second time, or NULL. */
static const char *lasting_halt(const struct meta_mirror_command *k, const struct meta_topic *t)
{
    bool compacted = config_of(k, t).cleanup_compact;
    for (size_t i = 0; i < t->mirrored->partitions_count; i++) {
        const char *reason = t->mirrored->partitions[i].halt.reason;
        if (reason == NULL || KB_MUTANT("mirror-resume-ends-any-halt"))
            continue;
        if (strcmp(reason, "tombstones_lost") == 0 ||
            (compacted && (strcmp(reason, "diverged") == 0 || strcmp(reason, "truncated") == 0)))
            return reason;
    }
    return NULL;
}

struct meta_verdict meta_mirror_end_halts(struct meta_mirror_command *k,
                                          const struct meta_topic *const *topics, size_t count,
                                          bool skip_deleted)
{
    for (size_t i = 0; i < count; i++) {
        const struct meta_topic *t = topics[i];
        const char *lasting = lasting_halt(k, t);
        if (lasting != NULL)
            return meta_refuse(
                k->arena, KW_POLICY_VIOLATION,
                "Topic %s has halted with %s, and its copy may keep keys that the source does not "
                "have. Only recopy or failover ends this halt. See: %s",
                t->name, lasting, KW_COMMAND("kvorum mirror status %s", k->mirror->name));
        Kc__MirrorTopicRecord r = meta_mirror_topic_record(&t->id);
        r.has_resumed = r.resumed = meta_mirror_halted_partition(t) != NULL;
        r.has_skips_deleted = skip_deleted != t->mirrored->skips_deleted;
        r.skips_deleted = skip_deleted;
        if (r.resumed || r.has_skips_deleted)
            meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
    }
    return meta_fine();
}

/* Some partition may still lack a tombstone that was written under the former value. */
static bool former_value_matters(const struct meta_mirrored *m)
{
    for (size_t i = 0; i < m->partitions_count; i++) {
        if (m->partitions[i].complete_as_of_ms < m->former_until_ms)
            return true;
    }
    return false;
}

void meta_mirror_note_retention(struct meta_mirror_command *k, const struct meta_topic *t,
                                const struct meta_configs *next)
{
    struct meta_topic changed = *t;
    changed.configs = *next;
    const struct meta_log_config before = config_of(k, t);
    const struct meta_log_config after = config_of(k, &changed);
    if (!before.cleanup_compact ||
        (after.cleanup_compact && after.delete_retention_ms <= before.delete_retention_ms))
        return;
    Kc__MirrorTopicRecord r = meta_mirror_topic_record(&t->id);
    KC_SET(&r, former_delete_retention_ms, before.delete_retention_ms);
    KC_SET(&r, former_until_ms, k->wall_ms);
    if (former_value_matters(t->mirrored) &&
        t->mirrored->former_delete_retention_ms < before.delete_retention_ms)
        r.former_delete_retention_ms = t->mirrored->former_delete_retention_ms;
    meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
}
