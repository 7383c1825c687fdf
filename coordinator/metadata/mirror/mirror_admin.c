/* An operator's commands: creating, pausing, promoting, failing over and removing a mirror. */
#include <string.h>

#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "proto/base/assert.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/names.h"

/* ---- records ---- */

void meta_mirror_write(struct meta_mirror_command *k, const struct meta_mirror *next)
{
    Kc__MirrorRecord r = meta_mirror_record(next);
    meta_records_add(&k->result->records, META_RECORD(MIRROR, .mirror = &r));
}

static Kc__MirrorTopicRecord state_record(const struct meta_mirror_command *k,
                                          const struct meta_topic *t,
                                          enum meta_mirrored_state state)
{
    Kc__MirrorTopicRecord r = meta_mirror_topic_record(&t->id);
    KC_SET(&r, state, state);
    KC_SET(&r, wall_ms, k->wall_ms);
    return r;
}

void meta_mirror_set_state(struct meta_mirror_command *k, const struct meta_topic *t,
                           enum meta_mirrored_state state)
{
    Kc__MirrorTopicRecord r = state_record(k, t, state);
    meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
}

const struct meta_partition *meta_mirror_halted_partition(const struct meta_topic *t)
{
    for (size_t i = 0; i < t->partitions_count; i++) {
        if (meta_mirror_halt(t->partitions[i]) != NULL)
            return t->partitions[i];
    }
    return NULL;
}

/* ---- settings ---- */

static char *or_empty(char *text)
{
    return text != NULL ? text : kc_str("");
}

static bool same_settings(const struct meta_mirror *a, const struct meta_mirror *b)
{
    return strcmp(a->source, b->source) == 0 && meta_mirror_same_options(a, b) &&
           strcmp(a->source_cluster_id, b->source_cluster_id) == 0 &&
           strcmp(a->topics, b->topics) == 0 && strcmp(a->groups, b->groups) == 0 &&
           a->acls == b->acls && a->throttle_bytes == b->throttle_bytes;
}

static struct meta_verdict create(struct meta_mirror_command *k, char *name,
                                  const Kvorum__MirrorSettings *s)
{
    struct meta_mirror m = {.name = name,
                            .source = or_empty(s->source),
                            .source_cluster_id = or_empty(s->source_cluster_id),
                            .topics = or_empty(s->topics),
                            .groups = or_empty(s->groups),
                            .acls = s->acls,
                            .narrow_acls = s->acls && !s->wide_acls,
                            .throttle_bytes = s->throttle_bytes,
                            .reverses_ms = s->reverses_ms,
                            .reversal = s->reverses_ms != 0 ? META_REVERSAL_PREPARING
                                                            : META_REVERSAL_NONE,
                            .paused = s->reverses_ms != 0,
                            .created_ms = k->wall_ms};
    if (m.source[0] == '\0' || m.source_cluster_id[0] == '\0')
        return meta_refuse(k->arena, KW_INVALID_REQUEST,
                           "A mirror needs the address and the cluster id of its source.");
    if (!meta_mirror_text_is_plain(m.source, true) ||
        !meta_mirror_text_is_plain(m.source_cluster_id, true) ||
        !meta_mirror_text_is_plain(m.topics, false) || !meta_mirror_text_is_plain(m.groups, false))
        return meta_refuse(k->arena, KW_INVALID_REQUEST,
                           "The source, its cluster id and each regular expression can have %d "
                           "printable characters.",
                           META_MIRROR_TEXT_MAX);
    struct meta_verdict v = meta_mirror_take_options(k, s, &m);
    if (v.error != KW_NONE)
        return v;
    if (k->mirror != NULL && k->mirror->phase != META_MIRROR_OPEN)
        return meta_refuse(
            k->arena, KW_DUPLICATE_RESOURCE,
            "Mirror %s exists, and was promoted or failed over. Choose another name, or run: %s",
            name, KW_COMMAND("kvorum mirror rm %s", name));
    /* A mirror from before kvorum.version 9 has wide ACLs without having asked for them. */
    if (k->mirror != NULL &&
        (!same_settings(k->mirror, &m) || (k->mirror->narrow_acls && s->wide_acls)))
        return meta_refuse(k->arena, KW_DUPLICATE_RESOURCE,
                           "Mirror %s exists with other settings. Choose another name.", name);
    if (k->mirror != NULL)
        return meta_fine();
    if (meta_mirrors_count(k->c->image) == META_MIRRORS_MAX)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                           "A cluster can have %d mirrors. Remove one first.", META_MIRRORS_MAX);
    meta_mirror_write(k, &m);
    meta_note(k->result, "event=mirror_created mirror=%s", name);
    return meta_fine();
}

static struct meta_verdict check_not_ended(const struct meta_mirror_command *k)
{
    if (k->mirror->phase != META_MIRROR_ENDED)
        return meta_fine();
    return meta_refuse(
        k->arena, KW_POLICY_VIOLATION,
        "Mirror %s was promoted or failed over, and copies nothing any more. To remove it, run: %s",
        k->mirror->name, KW_COMMAND("kvorum mirror rm %s", k->mirror->name));
}

static struct meta_verdict alter(struct meta_mirror_command *k,
                                 const Kvorum__MirrorRequest__Alter *req)
{
    struct meta_mirror next = *k->mirror;
    if (req->has_throttle_bytes)
        next.throttle_bytes = req->throttle_bytes;
    struct meta_verdict v = req->settings != NULL
                                ? meta_mirror_take_changes(k, req->settings, &next)
                                : meta_fine();
    if (v.error == KW_NONE &&
        (!same_settings(&next, k->mirror) || next.start_ms != k->mirror->start_ms ||
         next.narrow_acls != k->mirror->narrow_acls))
        meta_mirror_write(k, &next);
    return v;
}

static struct meta_verdict pause_mirror(struct meta_mirror_command *k)
{
    struct meta_mirror next = *k->mirror;
    next.paused = true;
    if (k->mirror->paused)
        return meta_fine();
    meta_mirror_write(k, &next);
    meta_note(k->result, "event=mirror_paused mirror=%s", next.name);
    return meta_fine();
}

static struct meta_verdict resume_mirror(struct meta_mirror_command *k)
{
    const struct meta_image *image = k->c->image;
    struct meta_mirror next = *k->mirror;
    for (size_t i = 0; i < image->topics_count; i++) {
        const struct meta_topic *t = image->topics[i];
        if (meta_mirror_owns(k->mirror, t) && t->mirrored->state == META_MIRRORED_PROMOTING)
            meta_mirror_set_state(k, t, META_MIRRORED_COPYING);
    }
    meta_mirror_cancel_handovers(k);
    if (k->result->records.count == 0 && !next.paused && next.phase == META_MIRROR_OPEN)
        return meta_fine();
    next.paused = false;
    next.phase = META_MIRROR_OPEN;
    meta_mirror_write(k, &next);
    meta_note(k->result, "event=mirror_resumed mirror=%s", next.name);
    return meta_fine();
}

/* ---- promote and failover ---- */

/* The selected topics that are still copying. */
struct selection {
    const struct meta_topic **topics;
    size_t count;
    size_t partitions;
};

static void select_topic(struct selection *s, const struct meta_topic *t)
{
    if (!meta_topic_is_copying(t))
        return;
    s->topics[s->count++] = t;
    s->partitions += t->partitions_count;
}

static struct meta_verdict select_named(const struct meta_mirror_command *k,
                                        const Kvorum__MirrorRequest__Selection *req,
                                        struct selection *s)
{
    struct meta_names seen = {0};
    struct meta_verdict v = meta_fine();
    for (size_t i = 0; i < req->n_topics && v.error == KW_NONE; i++) {
        const char *name = req->topics[i];
        const struct meta_topic *t = meta_image_topic(k->c->image, name);
        if (!meta_mirror_owns(k->mirror, t))
            v = meta_refuse(k->arena, KW_UNKNOWN_TOPIC_OR_PARTITION,
                            "Mirror %s has no topic %s. See: %s", k->mirror->name,
                            meta_topic_name_check(name, strlen(name), NULL) == 0 ? name
                                                                                 : "of this name",
                            KW_COMMAND("kvorum mirror status %s", k->mirror->name));
        else if (meta_names_add(&seen, kw_str_of(name)))
            select_topic(s, t);
    }
    meta_names_release(&seen);
    return v;
}

static struct meta_verdict too_many_partitions(const struct meta_mirror_command *k)
{
    return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                       "One step can promote or fail over %d partitions, or fewer if they have "
                       "many replicas. Select some of the topics with --topics.",
                       META_MIRROR_STOP_PARTITIONS_MAX);
}

static struct meta_verdict select_topics(const struct meta_mirror_command *k,
                                         const Kvorum__MirrorRequest__Selection *req,
                                         struct selection *ret)
{
    const struct meta_image *image = k->c->image;
    *ret = (struct selection){
        .topics = kb_arena_calloc(k->arena, image->topics_count, sizeof(void *))};
    if ((req->all != 0) == (req->n_topics + req->n_groups > 0))
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "Select either all topics or some.");
    if (ret->topics == NULL)
        return too_many_partitions(k);
    for (size_t i = 0; req->all && i < image->topics_count; i++) {
        if (meta_mirror_owns(k->mirror, image->topics[i]))
            select_topic(ret, image->topics[i]);
    }
    struct meta_verdict v = select_named(k, req, ret);
    if (v.error == KW_NONE && ret->partitions > META_MIRROR_STOP_PARTITIONS_MAX)
        return too_many_partitions(k);
    return v;
}

static struct meta_verdict check_can_catch_up(const struct meta_mirror_command *k,
                                              const struct selection *s, bool forced)
{
    const char *name = k->mirror->name;
    if (k->mirror->paused)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                           "Mirror %s is paused, so it cannot catch up. Run: %s", name,
                           KW_COMMAND("kvorum mirror resume %s", name));
    for (size_t i = 0; !forced && i < s->count; i++) {
        const struct meta_partition *p = meta_mirror_halted_partition(s->topics[i]);
        if (p != NULL)
            return meta_refuse(
                k->arena, KW_POLICY_VIOLATION,
                "A partition is halted (%s), so it cannot catch up. Resume the mirror, recopy the "
                "topic, or accept the loss with failover. See: %s",
                meta_mirror_halt(p)->reason, KW_COMMAND("kvorum mirror status %s", name));
    }
    return meta_fine();
}

static struct meta_verdict promote(struct meta_mirror_command *k,
                                   const Kvorum__MirrorRequest__Selection *req)
{
    struct selection s;
    struct meta_mirror next = *k->mirror;
    struct meta_verdict v = select_topics(k, req, &s);
    if (v.error != KW_NONE || next.phase == META_MIRROR_ENDED ||
        (s.count + req->n_groups == 0 && !req->all))
        return v;
    next.forced = req->force;
    v = check_can_catch_up(k, &s, next.forced);
    if (v.error == KW_NONE)
        v = meta_mirror_begin_handovers(k, req);
    if (v.error != KW_NONE)
        return v;
    for (size_t i = 0; i < s.count; i++) {
        if (s.topics[i]->mirrored->state == META_MIRRORED_COPYING)
            meta_mirror_set_state(k, s.topics[i], META_MIRRORED_PROMOTING);
    }
    if (req->all)
        next.phase = META_MIRROR_PROMOTING;
    if (k->result->records.count == 0 && next.phase == k->mirror->phase &&
        next.forced == k->mirror->forced)
        return v;
    meta_mirror_write(k, &next);
    meta_note(k->result, "event=mirror_promoting mirror=%s topics=%zu", next.name, s.count);
    return v;
}

struct meta_verdict meta_mirror_stop(struct meta_mirror_command *k,
                                     const struct meta_topic *const *topics, size_t count,
                                     const Kvorum__MirrorReady *ready, bool end)
{
    enum { FRAME_BYTES = 16 }; /* around a record in its batch, at most */
    const bool failover = ready == NULL;
    const struct meta_records *records = &k->result->records;
    struct meta_plan plan = meta_plan_make(k->c, 0, k->result);
    struct meta_mirror next = *k->mirror;
    for (size_t i = 0; i < count; i++) {
        const struct meta_topic *t = topics[i];
        KB_ASSERT(meta_topic_is_copying(t));
        for (size_t p = 0; p < t->partitions_count; p++) {
            struct meta_change ch;
            meta_change_begin(&ch, t->partitions[p]);
            ch.new_epoch = true;
            (void)meta_change_emit(&ch, &plan);
        }
        Kc__MirrorTopicRecord r = state_record(k, t, META_MIRRORED_SEALING);
        r.has_failed_over = r.failed_over = failover || meta_mirror_halted_partition(t) != NULL;
        if (!failover && ready->topics[i]->has_commits_count) {
            KC_SET(&r, commits_count, ready->topics[i]->commits_count);
            KC_SET(&r, commits_sum, ready->topics[i]->commits_sum);
        }
        meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &r));
    }
    if (end) {
        next.phase = META_MIRROR_ENDED;
        next.reversal = META_REVERSAL_NONE;
        next.paused = false;
    }
    meta_mirror_write(k, &next);
    meta_note(k->result, "event=%s mirror=%s topics=%zu%s",
              failover ? "mirror_failed_over" : "mirror_promoted", next.name, count,
              failover ? " possible_loss=true" : "");
    if (meta_records_bytes(records) + records->count * FRAME_BYTES > META_BATCH_BYTES_MAX)
        return too_many_partitions(k);
    return meta_fine();
}

static struct meta_verdict fail_over(struct meta_mirror_command *k,
                                     const Kvorum__MirrorRequest__Selection *req)
{
    struct selection s;
    struct meta_verdict v = select_topics(k, req, &s);
    if (v.error != KW_NONE || k->mirror->phase == META_MIRROR_ENDED || (s.count == 0 && !req->all))
        return v;
    return meta_mirror_stop(k, s.topics, s.count, NULL, req->all);
}

/* ---- resuming topics, recopy and remove ---- */

static struct meta_verdict resume_topics(struct meta_mirror_command *k,
                                         const Kvorum__MirrorRequest *req)
{
    const Kvorum__MirrorRequest__Selection named = {.n_topics = req->n_resumed_topics,
                                                    .topics = req->resumed_topics};
    struct selection s;
    struct meta_verdict v = select_topics(k, &named, &s);
    if (v.error == KW_NONE)
        v = meta_mirror_end_halts(k, s.topics, s.count, req->skip_deleted);
    return v.error == KW_NONE ? resume_mirror(k) : v;
}

static struct meta_verdict recopy(struct meta_mirror_command *k,
                                  const Kvorum__MirrorRequest__Recopy *req,
                                  const struct meta_trash_period *period)
{
    struct kb_uuid id;
    if (req->topic == NULL || meta_topic_name_check(req->topic, strlen(req->topic), NULL) < 0 ||
        kc_uuid_get(req->has_topic_id, &req->topic_id, &id) < 0)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "The topic's name or id is invalid.");
    const struct meta_topic *t = meta_image_topic(k->c->image, req->topic);
    const struct meta_mirror_absent *absent = meta_mirror_absent_find(k->mirror, req->topic);
    if (t != NULL && !(meta_mirror_owns(k->mirror, t) && meta_topic_is_copying(t)))
        return meta_refuse(k->arena, KW_TOPIC_ALREADY_EXISTS,
                           "Mirror %s does not copy topic %s, and never overwrites a topic. To "
                           "replace it, first delete it with kvorum topic rm.",
                           k->mirror->name, req->topic);
    if (t == NULL && absent == NULL)
        return meta_refuse(k->arena, KW_UNKNOWN_TOPIC_OR_PARTITION,
                           "Mirror %s has never copied topic %s.", k->mirror->name, req->topic);
    if (t != NULL ? !kb_uuid_equal(&t->id, &id) : absent->recopy)
        return meta_fine(); /* a repeat, which must not delete the new copy */
    if (t != NULL && !k->c->config.delete_topic_enable)
        return meta_refuse(k->arena, KW_TOPIC_DELETION_DISABLED,
                           "Topic deletion is disabled. Set delete.topic.enable=true to allow it.");
    if (t != NULL)
        meta_emit_topic_removal(k->result, &t->id, period);
    meta_mirror_emit_absent(k->mirror, (struct meta_mirror_absent){req->topic, true},
                            meta_add_record, &k->result->records);
    meta_mirror_write(k, k->mirror);
    meta_note(k->result, "event=mirror_recopy mirror=%s topic=%s", k->mirror->name, req->topic);
    return meta_fine();
}

static struct meta_verdict remove_mirror(struct meta_mirror_command *k)
{
    const struct meta_image *image = k->c->image;
    const char *name = k->mirror->name;
    size_t copying = 0;
    size_t sealing = 0;
    for (size_t i = 0; i < image->topics_count; i++) {
        const struct meta_topic *t = image->topics[i];
        if (!meta_mirror_owns(k->mirror, t))
            continue;
        copying += meta_topic_is_copying(t);
        sealing += t->mirrored->state == META_MIRRORED_SEALING;
    }
    if (copying > 0)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                           "Mirror %s still copies %zu topic(s). Make them writable with kvorum "
                           "mirror promote or kvorum mirror failover, or delete them with kvorum "
                           "topic rm.",
                           name, copying);
    if (sealing > 0)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                           "%zu topic(s) of mirror %s are not writable yet, because a partition "
                           "lacks a leader or in-sync replicas. See: %s",
                           sealing, name, KW_COMMAND("kvorum mirror status %s", name));
    Kc__MirrorRecord r = meta_mirror_record(k->mirror);
    KC_SET(&r, removed, true);
    meta_records_add(&k->result->records, META_RECORD(MIRROR, .mirror = &r));
    meta_note(k->result, "event=mirror_removed mirror=%s", name);
    return meta_fine();
}

/* ---- the request ---- */

static struct meta_verdict change_running(struct meta_mirror_command *k,
                                          const Kvorum__MirrorRequest *req,
                                          const struct meta_trash_period *period)
{
    struct meta_verdict v = check_not_ended(k);
    if (v.error != KW_NONE)
        return v;
    switch (req->action_case) {
    case KVORUM__MIRROR_REQUEST__ACTION_ALTER:
        return alter(k, req->alter);
    case KVORUM__MIRROR_REQUEST__ACTION_PAUSE:
        return pause_mirror(k);
    case KVORUM__MIRROR_REQUEST__ACTION_RESUME:
        return req->n_resumed_topics > 0 ? resume_topics(k, req) : resume_mirror(k);
    case KVORUM__MIRROR_REQUEST__ACTION_RECOPY:
        return recopy(k, req->recopy, period);
    default:
        return meta_refuse(k->arena, KW_INVALID_REQUEST,
                           "The controller does not handle this action. Send it to a broker.");
    }
}

static struct meta_verdict run(struct meta_mirror_command *k, const Kvorum__MirrorRequest *req,
                               const struct meta_trash_period *period)
{
    const char *problem = meta_mirror_name_problem(req->name);
    if (problem != NULL)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "%s", problem);
    k->mirror = meta_mirror_find(k->c->image, req->name);
    if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_CREATE)
        return create(k, req->name, req->create);
    if (k->mirror == NULL)
        return meta_refuse(k->arena, KW_RESOURCE_NOT_FOUND,
                           "There is no mirror %s. See: kvorum mirror status", req->name);
    if (k->mirror->reversal == META_REVERSAL_PREPARING &&
        (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_PROMOTE ||
         req->action_case == KVORUM__MIRROR_REQUEST__ACTION_RESUME))
        return meta_refuse(
            k->arena, KW_POLICY_VIOLATION,
            "The reversal of mirror %s is unfinished. Repeat it on the other cluster: %s",
            req->name, KW_COMMAND("kvorum mirror reverse %s", req->name));
    switch (req->action_case) {
    case KVORUM__MIRROR_REQUEST__ACTION_FENCE:
    case KVORUM__MIRROR_REQUEST__ACTION_REWIND:
    case KVORUM__MIRROR_REQUEST__ACTION_START:
    case KVORUM__MIRROR_REQUEST__ACTION_RETIRE:
        return meta_mirror_reverse(k, req, period);
    case KVORUM__MIRROR_REQUEST__ACTION_PROMOTE:
        return promote(k, req->promote);
    case KVORUM__MIRROR_REQUEST__ACTION_FAILOVER:
        return fail_over(k, req->failover);
    case KVORUM__MIRROR_REQUEST__ACTION_REMOVE:
        return remove_mirror(k);
    default:
        return change_running(k, req, period);
    }
}

int16_t meta_controller_mirror_request(struct meta_controller *c, const Kvorum__MirrorRequest *req,
                                       struct meta_trash_period now, struct kb_arena *arena,
                                       struct meta_result *result, struct kw_str *ret_why)
{
    struct meta_mirror_command k = {
        .c = c, .arena = arena, .result = result, .wall_ms = now.deleted_ms};
    KB_ASSERT(result->records.count == 0);
    struct meta_verdict v = run(&k, req, &now);
    if (v.error != KW_NONE)
        meta_result_clear(result);
    *ret_why = v.message;
    return v.error;
}
