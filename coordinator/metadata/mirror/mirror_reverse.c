/* The steps of a reversal (rules 14.30 to 14.32). Each is one batch, and a repeat changes nothing.
 */
#include <stdio.h>
#include <string.h>

#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "proto/cluster/reversal.h"
#include "proto/kafka/names.h"

static struct meta_verdict fence(struct meta_mirror_command *k, const Kvorum__MirrorTopicNames *req)
{
    if (req->n_names > KC_REVERSAL_NAMES_MAX)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "The request names too many topics.");
    for (size_t i = 0; i < req->n_names; i++) {
        const struct meta_topic *t = meta_image_topic(k->c->image, req->names[i]);
        if (t == NULL || t->fenced_by == k->mirror->id || meta_mirror_owns(k->mirror, t))
            continue;
        if (meta_topic_refuses_clients(t) || meta_topic_name_internal(t->name))
            return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                               "Topic %s is internal, or another mirror or a restore writes it.",
                               t->name);
        meta_mirror_emit_fence(t, k->mirror->id, meta_add_record, &k->result->records);
        meta_note(k->result, "event=mirror_topic_fenced mirror=%s topic=%s", k->mirror->name,
                  t->name);
    }
    return meta_fine();
}

/* ---- a fenced topic becomes a copy ---- */

struct takeover {
    struct meta_mirror_command *k;
    const Kvorum__MirrorRewind *req;
    const struct meta_topic *topic;
    const struct meta_trash_period *period;
};

/* Without pushing out what an earlier step has put there. */
static bool trash_has_room(const struct takeover *o)
{
    const struct meta_image *image = o->k->c->image;
    size_t topics = 1;
    size_t partitions = o->topic->partitions_count;
    for (size_t i = 0; i < meta_trash_count(image); i++) {
        const struct meta_topic *t = meta_trash_at(image, i);
        topics += t->deleted_ms >= o->k->mirror->created_ms;
        partitions += t->deleted_ms >= o->k->mirror->created_ms ? t->partitions_count : 0;
    }
    return o->period->expires_ms > o->period->deleted_ms && topics <= META_TRASH_TOPICS_MAX &&
           partitions <= META_TRASH_PARTITIONS_MAX;
}

static void emit_topic(struct meta_result *result, const struct meta_topic *t)
{
    Kc__TopicRecord topic;
    meta_topic_record_fill(&topic, t);
    meta_records_add(&result->records, META_RECORD(TOPIC, .topic = &topic));
    for (size_t i = 0; i < t->configs.count; i++)
        meta_emit_config(result, META_RESOURCE_TOPIC, t->name, t->configs.entries[i].name,
                         t->configs.entries[i].value);
}

static Kc__MirrorTopicRecord copy_record(const struct takeover *o, const struct kb_uuid *id,
                                         size_t partitions)
{
    Kc__MirrorTopicRecord r = meta_mirror_topic_record(id);
    KC_SET(&r, mirror_id, o->k->mirror->id);
    r.mirror_name = o->k->mirror->name;
    KC_SET(&r, source_topic_id, o->req->source_topic_id);
    KC_SET(&r, state, META_MIRRORED_COPYING);
    KC_SET(&r, partitions, (uint32_t)partitions);
    KC_SET(&r, wall_ms, o->k->wall_ms);
    return r;
}

static struct meta_verdict changed_meanwhile(const struct takeover *o)
{
    return meta_refuse(o->k->arena, KW_INVALID_UPDATE_VERSION,
                       "Topic %s has changed since the plan was made. Repeat the command.",
                       o->topic->name);
}

/* The topic goes to the trash, and an empty one with its configs and replicas takes its place. */
static struct meta_verdict replace(const struct takeover *o)
{
    struct meta_mirror_command *k = o->k;
    const struct meta_topic *t = o->topic;
    size_t count = t->partitions_count < o->req->source_partitions ? t->partitions_count
                                                                   : o->req->source_partitions;
    int32_t epoch = meta_first_leader_epoch(k->c->image, t->name);
    if (!k->c->config.delete_topic_enable || !trash_has_room(o))
        return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                           "Topic %s must be copied again, but deletion or the trash is disabled, "
                           "or the trash is full. Correct that on the old primary, or read the "
                           "records that you need and delete the topic. Then repeat the command.",
                           t->name);
    for (size_t i = 0; i < t->partitions_count; i++) {
        const struct meta_partition *p = t->partitions[i];
        struct meta_verdict v = meta_check_assignment(k->c, k->arena, p->index, p->replicas,
                                                      (int32_t)meta_trash_replication(p));
        if (v.error != KW_NONE)
            return v;
        epoch = p->leader_epoch >= epoch ? p->leader_epoch + 1 : epoch;
    }
    const struct meta_topic next = {
        .id = meta_new_topic_id(k->c), .name = t->name, .configs = t->configs};
    struct meta_placer *placer = meta_placer_new(k->c);
    meta_emit_topic_removal(k->result, &t->id, o->period);
    emit_topic(k->result, &next);
    for (size_t i = 0; i < count; i++)
        meta_emit_new_partition(k->c, placer, k->result, &next.id, (int32_t)i, epoch,
                                t->partitions[i]->replicas,
                                meta_trash_replication(t->partitions[i]));
    (void)meta_placer_free(placer);
    Kc__MirrorTopicRecord r = copy_record(o, &next.id, count);
    meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
    meta_note(k->result, "event=mirror_recopy mirror=%s topic=%s", k->mirror->name, t->name);
    return meta_fine();
}

/* A topic that begins its life in the trash, on the same replicas. Returns its id. */
static struct kb_uuid emit_tail_topic(const struct takeover *o)
{
    struct meta_mirror_command *k = o->k;
    char name[250];
    /* Nothing must remove the records before somebody has looked. */
    struct meta_config_entry configs[] = {{kc_str("cleanup.policy"), kc_str("delete")},
                                          {kc_str("retention.bytes"), kc_str("-1")},
                                          {kc_str("retention.ms"), kc_str("-1")}};
    const struct meta_topic tail = {.id = meta_new_topic_id(k->c),
                                    .name = name,
                                    .configs = {.entries = configs, .count = 3},
                                    .is_tail = true};
    (void)snprintf(name, sizeof(name), "%.220s-diverged", o->topic->name);
    for (unsigned n = 2; meta_image_topic(k->c->image, name) != NULL; n++)
        (void)snprintf(name, sizeof(name), "%.220s-diverged-%u", o->topic->name, n);
    emit_topic(k->result, &tail);
    for (size_t i = 0; i < o->topic->partitions_count; i++) {
        struct meta_partition p = *o->topic->partitions[i];
        struct meta_partition_record record;
        if (o->req->partitions[i]->tail == 0) {
            p.leader = -1;
            p.leader_broker_epoch = 0;
            p.isr_count = p.elr_count = p.last_known_elr_count = 0;
        }
        meta_partition_record_fill(&record, &p, &tail.id, true);
        meta_records_add(&k->result->records, &record.record);
    }
    meta_emit_topic_removal(k->result, &tail.id, o->period);
    return tail.id; /* NOLINT(clang-analyzer-core.StackAddressEscape): the id holds no pointer */
}

static bool is_current(const struct meta_partition *p, const Kvorum__MirrorRewind__Partition *item)
{
    const Kvorum__MirrorEpochs *e = item->source_epochs;
    if (item->start_offset < 0 || item->offset < item->start_offset ||
        (e != NULL && (e->n_epochs != e->n_offsets || e->n_epochs > KC_REVERSAL_EPOCHS_MAX)))
        return false;
    return p->leader >= 0 && p->leader_epoch == item->leader_epoch && !meta_tier_is_stale(p) &&
           meta_tier_state(p)->end_offset <= item->remote_end_max;
}

static void emit_rewind(const struct takeover *o, size_t index, const struct kb_uuid *tail_id)
{
    const struct meta_partition *p = o->topic->partitions[index];
    const Kvorum__MirrorRewind__Partition *item = o->req->partitions[index];
    struct meta_source_epoch epochs[KC_REVERSAL_EPOCHS_MAX];
    struct meta_mirrored_partition state = {
        .epochs = epochs,
        .epochs_count = item->source_epochs != NULL ? item->source_epochs->n_epochs : 0,
        .source_end = -1,
        .complete_as_of_ms = o->req->complete_as_of_ms > 0 ? o->req->complete_as_of_ms : 0,
        .seal_epoch = -1,
        .rewind = {p->leader_epoch + 1, item->offset, *tail_id, item->kept_below}};
    for (size_t i = 0; i < state.epochs_count; i++)
        epochs[i] = (struct meta_source_epoch){.source_epoch = item->source_epochs->epochs[i],
                                               .offset = item->source_epochs->offsets[i]};
    meta_mirror_emit_partition(p, &state, meta_add_record, &o->k->result->records);
}

static struct meta_verdict rewind_logs(const struct takeover *o)
{
    struct meta_mirror_command *k = o->k;
    const struct meta_topic *t = o->topic;
    struct meta_plan plan = meta_plan_make(k->c, 0, k->result);
    Kc__MirrorTopicRecord r = copy_record(o, &t->id, t->partitions_count);
    struct kb_uuid tail_id = {{0}};
    size_t diverged = 0;
    r.start_offsets = kb_arena_new_array(k->arena, int64_t, t->partitions_count);
    if (o->req->n_partitions != t->partitions_count || r.start_offsets == NULL)
        return changed_meanwhile(o);
    for (size_t i = 0; i < t->partitions_count; i++) {
        const Kvorum__MirrorRewind__Partition *item = o->req->partitions[i];
        struct meta_change ch;
        if (!is_current(t->partitions[i], item))
            return changed_meanwhile(o);
        meta_change_begin(&ch, t->partitions[i]);
        ch.new_epoch = true;
        /* A replica that stays down until a later reversal replaces this one needs rule 2.7. */
        ch.unclean = item->tail > 0;
        (void)meta_change_emit(&ch, &plan);
        diverged += item->tail > 0;
        r.start_offsets[i] = item->start_offset;
        if (item->start_offset > 0)
            r.n_start_offsets = t->partitions_count;
    }
    if (diverged > 0 && trash_has_room(o))
        tail_id = emit_tail_topic(o);
    meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
    for (size_t i = 0; i < t->partitions_count; i++)
        emit_rewind(o, i, &tail_id);
    meta_note(k->result, "event=mirror_topic_reversed mirror=%s topic=%s diverged_partitions=%zu",
              k->mirror->name, t->name, diverged);
    return meta_fine();
}

static struct meta_verdict take_over(struct meta_mirror_command *k, const Kvorum__MirrorRewind *req,
                                     const struct meta_trash_period *period)
{
    struct kb_uuid id;
    struct kb_uuid source_id;
    if (kc_uuid_get(req->has_topic_id, &req->topic_id, &id) < 0 ||
        kc_uuid_get(req->has_source_topic_id, &req->source_topic_id, &source_id) < 0 ||
        kb_uuid_is_zero(&source_id) || req->source_partitions == 0)
        return meta_refuse(k->arena, KW_INVALID_REQUEST,
                           "The request needs both topic ids and the source's partitions.");
    const struct takeover o = {k, req, meta_image_topic_by_id(k->c->image, &id), period};
    if (o.topic == NULL || meta_mirror_owns(k->mirror, o.topic))
        return meta_fine();
    if (o.topic->fenced_by != k->mirror->id)
        return changed_meanwhile(&o);
    struct meta_verdict v = req->n_partitions == 0 ? replace(&o) : rewind_logs(&o);
    if (meta_records_bytes(&k->result->records) > (size_t)META_BATCH_BYTES_MAX / 4 * 3)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION, "Topic %s has too many replicas.",
                           o.topic->name);
    return v;
}

/* ---- the mirrors ---- */

static struct meta_verdict set_reversal(struct meta_mirror_command *k,
                                        enum meta_mirror_reversal reversal)
{
    struct meta_mirror next = *k->mirror;
    if (next.reversal == reversal)
        return meta_fine();
    next.reversal = reversal;
    next.paused = false;
    meta_mirror_write(k, &next);
    meta_note(k->result, "event=mirror_reversed mirror=%s role=%s", next.name,
              reversal == META_REVERSAL_RETIRED ? "source" : "copy");
    return meta_fine();
}

struct meta_verdict meta_mirror_reverse(struct meta_mirror_command *k,
                                        const Kvorum__MirrorRequest *req,
                                        const struct meta_trash_period *period)
{
    const struct meta_mirror *m = k->mirror;
    bool preparing = m->reversal == META_REVERSAL_PREPARING;
    if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_FENCE && preparing)
        return fence(k, req->fence);
    if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_REWIND && preparing)
        return take_over(k, req->rewind, period);
    if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_START && m->phase != META_MIRROR_ENDED)
        return set_reversal(k, META_REVERSAL_NONE);
    if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_RETIRE &&
        m->phase == META_MIRROR_ENDED && m->created_ms == req->retire)
        return set_reversal(k, META_REVERSAL_RETIRED);
    return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                       "Another command has changed mirror %s. See: %s", m->name,
                       KW_COMMAND("kvorum mirror status %s", m->name));
}
