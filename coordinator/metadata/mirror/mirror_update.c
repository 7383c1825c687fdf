/* Brokers' updates of mirrors: from the partitions' leaders, and from the polling broker. */
#include <string.h>

#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "proto/base/assert.h"
#include "proto/base/map.h"
#include "proto/base/quote.h"
#include "proto/cluster/unpack.h"

struct meta_verdict meta_mirror_make_halt(struct kb_arena *arena, char *reason, const char *message,
                                          struct meta_mirror_halt *ret)
{
    if (!meta_mirror_reason_valid(reason))
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "The reason for the halt must be a single word.");
    message = message != NULL ? message : reason;
    char *text = kb_arena_strndup(arena, message, strnlen(message, META_MIRROR_MESSAGE_MAX));
    if (text == NULL)
        return meta_mirror_later();
    for (char *at = text; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~')
            *at = '?';
    }
    *ret = (struct meta_mirror_halt){reason, text};
    return meta_fine();
}

/* ---- from a partition's leader ---- */

struct partition_updates {
    struct meta_mirror_command *k;
    int32_t broker_id;
    struct kb_map seen; /* partitions, by address */
    struct kb_map
        unsealed; /* topic's address -> size_t in the arena: its partitions left to seal */
};

/* A partition's next state. It borrows from the image, the update and the arena. */
struct next_state {
    struct meta_mirrored_partition state;
    struct meta_source_epoch epochs[META_MIRROR_EPOCHS_MAX];
    bool changed;
};

/* Rule 14.3. Dropping the oldest entry is safe, because the leader has waited until every replica
 * that can be elected has all that precedes the new one. */
static void add_epoch(struct next_state *next, struct meta_source_epoch e)
{
    const struct meta_source_epoch *old = next->state.epochs;
    size_t count = next->state.epochs_count;
    if (count > 0 && old[count - 1].source_epoch == e.source_epoch &&
        old[count - 1].offset <= e.offset)
        return;
    /* Entries of this leader that it has not used. */
    while (count > 0 && old[count - 1].leader_epoch == e.leader_epoch &&
           old[count - 1].offset >= e.offset)
        count--;
    size_t first = count == META_MIRROR_EPOCHS_MAX ? 1 : 0;
    for (size_t i = first; i < count; i++)
        next->epochs[i - first] = old[i];
    next->epochs[count - first] = e;
    next->state.epochs = next->epochs;
    next->state.epochs_count = count - first + 1;
    next->changed = true;
}

static void take_progress(struct next_state *next, const struct meta_partition *p,
                          const Kvorum__MirrorPartitionUpdate *u)
{
    struct meta_mirrored_partition *s = &next->state;
    if (u->has_source_end && u->source_end >= 0 &&
        (u->source_end != s->source_end || u->lag_records != s->lag_records ||
         u->source_ms != s->source_ms)) {
        s->source_end = u->source_end;
        s->lag_records = u->lag_records;
        s->source_ms = u->source_ms;
        next->changed = true;
    }
    next->changed |= u->caught_up && !s->caught_up;
    s->caught_up |= u->caught_up;
    /* Only an unclean election takes it back. */
    if (u->has_complete_as_of_ms && u->complete_as_of_ms != s->complete_as_of_ms &&
        (u->complete_as_of_ms > s->complete_as_of_ms || p->last_unclean_epoch >= 0)) {
        s->complete_as_of_ms = u->complete_as_of_ms;
        next->changed = true;
    }
}

static struct meta_verdict take_copying(struct meta_mirror_command *k,
                                        const struct meta_partition *p,
                                        const Kvorum__MirrorPartitionUpdate *u,
                                        struct next_state *next)
{
    if (u->sealed)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "The topic is not being sealed.");
    if (u->has_source_epoch && (!u->has_source_epoch_offset || u->source_epoch_offset < 0))
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "A source epoch needs its first offset.");
    if (u->has_source_epoch)
        add_epoch(next, (struct meta_source_epoch){p->leader_epoch, u->source_epoch,
                                                   u->source_epoch_offset});
    if (u->halt_reason == NULL || meta_mirror_halt(p) != NULL)
        return meta_fine();
    struct meta_verdict v = meta_mirror_make_halt(k->arena, u->halt_reason, u->halt_message,
                                                  &next->state.halt);
    if (v.error != KW_NONE)
        return v;
    next->changed = true;
    meta_note(k->result, "event=mirror_halted mirror=%s tp=" META_TP " reason=%s",
              p->topic->mirrored->mirror_name, META_TP_ARGS(p), u->halt_reason);
    return v;
}

/* Rule 14.7: the last seal and the writable topic are one batch. */
static void count_seal(struct partition_updates *all, const struct meta_topic *t)
{
    size_t *left = kb_map_get(&all->unsealed, (uint64_t)(uintptr_t)t);
    if (left == NULL) {
        left = kb_arena_new(all->k->arena, size_t);
        if (left == NULL)
            return; /* the whole update fails */
        for (size_t i = 0; i < t->mirrored->partitions_count; i++)
            *left += !t->mirrored->partitions[i].sealed;
        (void)kb_map_put(&all->unsealed, (uint64_t)(uintptr_t)t, left);
    }
    KB_ASSERT(*left > 0);
    if (--*left > 0)
        return;
    meta_mirror_set_state(all->k, t, META_MIRRORED_WRITABLE);
    if (meta_topic_is_from_backup(t))
        meta_note(all->k->result, "event=restore_topic_writable topic=%s", t->name);
    else
        meta_note(all->k->result, "event=mirror_topic_writable mirror=%s topic=%s",
                  t->mirrored->mirror_name, t->name);
}

static struct meta_verdict update_partition(struct partition_updates *all,
                                            Kvorum__MirrorPartitionUpdate *u)
{
    struct meta_mirror_command *k = all->k;
    struct kb_uuid id;
    const struct meta_partition *p = kc_uuid_get(u->has_topic_id, &u->topic_id, &id) == 0
                                         ? meta_image_partition(k->c->image, &id, u->partition)
                                         : NULL;
    if (p == NULL || meta_mirrored_partition(p) == NULL)
        return (struct meta_verdict){.error = KW_UNKNOWN_TOPIC_OR_PARTITION};
    if (p->leader != all->broker_id || p->leader_epoch != u->leader_epoch)
        return (struct meta_verdict){.error = KW_FENCED_LEADER_EPOCH};
    if (meta_records_bytes(&k->result->records) >= META_PLAN_BYTES_MAX ||
        kb_map_put(&all->seen, (uint64_t)(uintptr_t)p, u) != NULL)
        return meta_mirror_later();
    struct next_state next = {.state = *meta_mirrored_partition(p)};
    if (next.state.sealed)
        return meta_fine();
    if (meta_topic_is_copying(p->topic)) {
        struct meta_verdict v = take_copying(k, p, u, &next);
        if (v.error != KW_NONE)
            return v;
    } else {
        next.changed = next.state.sealed = u->sealed;
        next.state.copied_end = u->copied_end;
        next.state.stable_end = u->stable_end;
    }
    take_progress(&next, p, u);
    if (next.changed)
        meta_mirror_emit_partition(p, &next.state, meta_add_record, &k->result->records);
    if (next.state.sealed)
        count_seal(all, p->topic);
    return meta_fine();
}

static void update_partitions(struct meta_mirror_command *k, int32_t broker_id,
                              const Kvorum__MirrorUpdate *update, struct meta_verdict *verdicts)
{
    struct partition_updates all = {.k = k, .broker_id = broker_id};
    for (size_t i = 0; i < update->n_partitions; i++)
        verdicts[i] = update_partition(&all, update->partitions[i]);
    kb_map_release(&all.seen);
    kb_map_release(&all.unsealed);
}

/* ---- ACLs ---- */

static struct meta_verdict update_acl(struct meta_mirror_command *k,
                                      const Kvorum__MirrorAclUpdate *u)
{
    const struct kw_acl acl = {.resource = (int8_t)u->resource_type,
                               .pattern = (int8_t)u->pattern_type,
                               .operation = (int8_t)u->operation,
                               .permission = (int8_t)u->permission_type,
                               .name = kw_str_of(u->resource_name),
                               .principal = kw_str_of(u->principal),
                               .host = kw_str_of(u->host)};
    const char *problem = meta_acl_problem(&acl);
    size_t before = k->result->records.count;
    if ((u->resource_type | u->pattern_type | u->operation | u->permission_type) > INT8_MAX)
        problem = "A number of the ACL is out of range.";
    if (problem != NULL)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "%s", problem);
    if (before >= META_ACL_CHANGES_MAX ||
        meta_records_bytes(&k->result->records) >= META_PLAN_BYTES_MAX / 2)
        return meta_mirror_later();
    struct meta_verdict v = meta_change_mirrored_acl(k->c, k->arena, k->result, k->mirror->id, &acl,
                                                     u->remove);
    if (k->result->records.count > before)
        meta_note(k->result,
                  "event=mirror_acl_%s mirror=%s permission=%s operation=%s resource=%s pattern=%s "
                  "name=%s acl_principal=%s acl_host=%s",
                  u->remove ? "deleted" : "created", k->mirror->name,
                  kw_acl_permission_name(acl.permission), kw_acl_operation_name(acl.operation),
                  kw_acl_resource_name(acl.resource), kw_acl_pattern_name(acl.pattern),
                  KB_QUOTE(u->resource_name), KB_QUOTE(u->principal), KB_QUOTE(u->host));
    return v;
}

/* ---- the end of a promotion ---- */

static bool is_promoting(const struct meta_mirror *m, const struct meta_topic *t)
{
    return meta_mirror_owns(m, t) && t->mirrored->state == META_MIRRORED_PROMOTING;
}

/* Whether the sender has checked exactly the topics and partitions that are being promoted. */
static bool covers_promotion(const struct meta_mirror_command *k, const Kvorum__MirrorReady *ready,
                             const struct meta_topic **ret_topics)
{
    const struct meta_image *image = k->c->image;
    struct meta_names seen = {0};
    size_t promoting = 0;
    for (size_t i = 0; i < image->topics_count; i++)
        promoting += is_promoting(k->mirror, image->topics[i]);
    bool covers = promoting == ready->n_topics &&
                  ready->changed_index == k->mirror->changed_index &&
                  (promoting > 0 || k->mirror->phase == META_MIRROR_PROMOTING);
    for (size_t i = 0; covers && i < ready->n_topics; i++) {
        const Kvorum__MirrorReady__Topic *item = ready->topics[i];
        struct kb_uuid id;
        const struct meta_topic *t = kc_uuid_get(item->has_topic_id, &item->topic_id, &id) == 0
                                         ? meta_image_topic_by_id(image, &id)
                                         : NULL;
        covers = t != NULL && is_promoting(k->mirror, t) &&
                 t->partitions_count == (size_t)item->partitions &&
                 (meta_mirror_halted_partition(t) == NULL || k->mirror->forced) &&
                 meta_names_add(&seen, kw_str_of(t->name));
        ret_topics[i] = t;
    }
    meta_names_release(&seen);
    return covers;
}

static struct meta_verdict finish_promotion(struct meta_mirror_command *k,
                                            const Kvorum__MirrorReady *ready)
{
    const struct meta_topic **topics = kb_arena_calloc(k->arena, ready->n_topics, sizeof(void *));
    if (topics == NULL || !covers_promotion(k, ready, topics))
        return meta_refuse(k->arena, KW_INVALID_UPDATE_VERSION,
                           "The promotion has changed since the check, or a partition has halted.");
    return meta_mirror_stop(k, topics, ready->n_topics, ready,
                            k->mirror->phase == META_MIRROR_PROMOTING);
}

/* ---- the update ---- */

static struct meta_verdict check_poller(struct meta_mirror_command *k, int32_t broker_id,
                                        const Kvorum__MirrorUpdate *update)
{
    k->mirror = meta_mirror_by_id(k->c->image, update->mirror_id);
    if (meta_controller_scanning(k->c)) /* rule 7.4: new partitions could go to dead brokers */
        return (struct meta_verdict){.error = KW_NOT_CONTROLLER};
    if (meta_mirror_poller(k->c->image) != broker_id)
        return meta_refuse(k->arena, KW_NOT_COORDINATOR, "Another broker polls the source now.");
    if (k->mirror == NULL)
        return meta_refuse(k->arena, KW_RESOURCE_NOT_FOUND, "The mirror has been removed.");
    if (k->mirror->paused || k->mirror->phase == META_MIRROR_ENDED)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION, "The mirror is paused or has ended.");
    if (update->has_changed_index && update->changed_index != k->mirror->changed_index)
        return meta_refuse(k->arena, KW_INVALID_UPDATE_VERSION, "The mirror has been changed.");
    if (update->n_acls > 0 && !k->mirror->acls)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION, "The mirror does not copy ACLs.");
    if (update->n_acls > 0 && meta_mirror_has_switched(k->c->image, k->mirror))
        return meta_refuse(k->arena, KW_POLICY_VIOLATION, "The switch has begun.");
    return meta_fine();
}

static struct meta_verdict run(struct meta_mirror_command *k, struct meta_mirror_sender sender,
                               const Kvorum__MirrorUpdate *update, struct meta_verdict *verdicts)
{
    const struct meta_broker *b = meta_image_broker(k->c->image, sender.broker_id);
    bool has_findings = update->source_brokers != NULL || update->started;
    int parts = has_findings + (update->n_partitions > 0) + (update->n_topics > 0) +
                (update->n_acls > 0) + (update->ready != NULL) + (update->n_handovers > 0);
    if (b == NULL || b->epoch != sender.broker_epoch)
        return (struct meta_verdict){.error = KW_STALE_BROKER_EPOCH};
    if (parts > 1)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "An update can have only one list.");
    if (parts == 0 || update->n_partitions > 0) {
        update_partitions(k, sender.broker_id, update, verdicts);
        return meta_fine();
    }
    struct meta_verdict v = check_poller(k, sender.broker_id, update);
    if (v.error != KW_NONE)
        return v;
    if (has_findings)
        return meta_mirror_take_findings(k, update);
    if (update->ready != NULL)
        return finish_promotion(k, update->ready);
    if (update->n_handovers > 0)
        return meta_mirror_finish_handovers(k, update);
    if (update->n_topics > 0)
        meta_mirror_update_topics(k, update->topics, update->n_topics, verdicts);
    for (size_t i = 0; i < update->n_acls; i++)
        verdicts[i] = update_acl(k, update->acls[i]);
    return v;
}

static void list_refusals(struct kb_arena *arena, const struct meta_verdict *verdicts, size_t count,
                          Kvorum__MirrorUpdateResult *ret)
{
    ret->refusals = kb_arena_calloc(arena, count, sizeof(void *));
    for (size_t i = 0; i < count && !arena->failed; i++) {
        if (verdicts[i].error == KW_NONE)
            continue;
        Kvorum__MirrorUpdateResult__Refusal *r = kb_arena_new(arena,
                                                              Kvorum__MirrorUpdateResult__Refusal);
        if (r == NULL)
            return;
        kvorum__mirror_update_result__refusal__init(r);
        KC_SET(r, item, (uint32_t)i);
        KC_SET(r, error, verdicts[i].error);
        r->message = meta_text(arena, verdicts[i].message);
        ret->refusals[ret->n_refusals++] = r;
    }
}

void meta_controller_mirror_update(struct meta_controller *c, struct meta_mirror_sender sender,
                                   const Kvorum__MirrorUpdate *update, int64_t wall_ms,
                                   struct meta_trash_period trash, struct kb_arena *arena,
                                   struct meta_result *result, Kvorum__MirrorUpdateResult *ret)
{
    struct meta_mirror_command k = {
        .c = c, .arena = arena, .result = result, .wall_ms = wall_ms, .trash = trash};
    size_t count = update->n_partitions + update->n_topics + update->n_acls;
    struct meta_verdict *verdicts = kb_arena_new_array(arena, struct meta_verdict, count);
    struct meta_verdict v = meta_fine();
    KB_ASSERT(result->records.count == 0);
    kvorum__mirror_update_result__init(ret);
    if (verdicts != NULL)
        v = run(&k, sender, update, verdicts);
    if (verdicts != NULL && v.error == KW_NONE)
        list_refusals(arena, verdicts, count, ret);
    if (arena->failed)
        v = (struct meta_verdict){.error = KW_MESSAGE_TOO_LARGE};
    if (v.error == KW_NONE)
        return;
    meta_result_clear(result);
    ret->n_refusals = 0;
    KC_SET(ret, error, v.error);
    ret->message = meta_text(arena, v.message);
}
