/* Unclean elections on request, and Kvorum's own request that shows their plan first. */
#include "coordinator/metadata/survey_private.h"
#include "proto/base/err.h"
#include "proto/base/map.h"
#include "proto/cluster/unpack.h"

static bool has_live_replica(const struct meta_plan *plan, const struct meta_partition *p)
{
    for (size_t i = 0; i < p->replicas_count; i++) {
        if (meta_plan_live(plan, p, p->replicas[i]))
            return true;
    }
    return false;
}

static struct meta_verdict check_choice(const struct meta_plan *plan,
                                        const struct meta_survey *survey,
                                        const struct meta_partition *p, int32_t node_id,
                                        struct kb_arena *arena)
{
    if (meta_partition_replica(p, node_id) < 0)
        return meta_refuse(arena, KW_INVALID_REPLICA_ASSIGNMENT, "node %d is not a replica",
                           node_id);
    if (!meta_plan_live(plan, p, node_id))
        return meta_refuse(arena, KW_ELIGIBLE_LEADERS_NOT_AVAILABLE, "node %d is not running",
                           node_id);
    if (meta_survey_info(survey, p, node_id) == NULL)
        return meta_refuse(arena, KW_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                           "node %d has not reported its log. See: kvorum status", node_id);
    return meta_fine();
}

/* Chooses without changing anything. */
static struct meta_verdict choose(const struct meta_plan *plan, const struct meta_survey *survey,
                                  const struct meta_partition *p, int32_t node_id,
                                  struct kb_arena *arena, int32_t *ret_id)
{
    *ret_id = -1;
    if (p->leader >= 0 && meta_plan_live(plan, p, p->leader)) {
        *ret_id = p->leader;
        return meta_refuse(
            arena, KW_ELECTION_NOT_NEEDED,
            "Leader election not needed for topic partition. Broker %d is the leader.", p->leader);
    }
    if (!has_live_replica(plan, p))
        return meta_refuse(arena, KW_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                           "none of its replicas is running");
    if (p->leader >= 0 || !meta_survey_has_waited(survey, p, plan->now_ms))
        return meta_refuse(arena, KW_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                           "it lost its leader during this request. Try again");
    if (node_id >= 0) {
        struct meta_verdict v = check_choice(plan, survey, p, node_id, arena);
        *ret_id = v.error == KW_NONE ? node_id : -1;
        return v;
    }
    *ret_id = meta_elect_best(plan, survey, p);
    if (*ret_id < 0)
        return meta_refuse(arena, KW_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                           "no running replica has reported its log. See: kvorum status");
    return meta_fine();
}

struct meta_verdict meta_elect_requested(struct meta_change *ch, struct meta_plan *plan,
                                         const struct meta_survey *survey, struct kb_arena *arena)
{
    int32_t id = -1;
    struct meta_verdict v = choose(plan, survey, ch->old, -1, arena, &id);
    if (v.error == KW_ELECTION_NOT_NEEDED)
        return v;
    plan->is_forced = true;
    meta_elect_cleanly(ch, plan);
    if (ch->leader >= 0)
        return meta_fine();
    if (v.error == KW_NONE)
        meta_elect_install(ch, plan, id, "asked_for_by_name");
    return v;
}

/* ---- the plan ---- */

/* The offset below which two logs are known to hold the same records (rule 1.1). */
static int64_t common_end(const struct meta_log_info *a, const struct meta_log_info *b)
{
    size_t i = a->epochs_count;
    size_t k = b->epochs_count;
    while (i > 0 && k > 0) {
        const struct meta_epoch_end *x = &a->epochs[i - 1];
        const struct meta_epoch_end *y = &b->epochs[k - 1];
        if (x->epoch == y->epoch)
            return x->end_offset < y->end_offset ? x->end_offset : y->end_offset;
        if (x->epoch > y->epoch)
            i--;
        else
            k--;
    }
    return 0;
}

static int64_t loss_if_elected(const struct meta_survey *survey, const struct meta_partition *p,
                               const struct meta_log_info *winner)
{
    int64_t most = 0;
    for (size_t i = 0; i < p->replicas_count; i++) {
        const struct meta_log_info *other = meta_survey_info(survey, p, p->replicas[i]);
        if (other == NULL || other == winner)
            continue;
        int64_t kept = common_end(winner, other);
        int64_t loss = other->end_offset -
                       (kept > other->start_offset ? kept : other->start_offset);
        most = loss > most ? loss : most;
    }
    return most;
}

struct elect_call {
    struct meta_plan plan;
    const struct meta_survey *survey;
    struct kb_arena *arena;
    bool dry_run;
    struct kb_map seen; /* response items, by the address of their partition */
};

static void describe_replicas(const struct elect_call *k, const struct meta_partition *p,
                              Kvorum__ElectResponse__Item *out)
{
    Kvorum__ElectReplica *all = kb_arena_new_array(k->arena, Kvorum__ElectReplica,
                                                   p->replicas_count);
    out->replicas = kb_arena_calloc(k->arena, p->replicas_count, sizeof(void *));
    for (size_t i = 0; !k->arena->failed && i < p->replicas_count; i++) {
        const struct meta_log_info *info = meta_survey_info(k->survey, p, p->replicas[i]);
        Kvorum__ElectReplica *w = out->replicas[out->n_replicas++] = &all[i];
        kvorum__elect_replica__init(w);
        KC_SET(w, node_id, p->replicas[i]);
        w->has_live = w->live = meta_plan_live(&k->plan, p, p->replicas[i]);
        w->has_adding = w->adding = meta_replica_adding(p, i);
        if (info == NULL)
            continue;
        KC_SET(w, responded, true);
        KC_SET(w, last_epoch, info->last_epoch);
        KC_SET(w, log_start, info->start_offset);
        KC_SET(w, log_end, info->end_offset);
        KC_SET(w, high_watermark, info->high_watermark);
        KC_SET(w, corrupt_offsets, info->corrupt_offsets);
        KC_SET(w, corrupt_end, info->corrupt_end);
        KC_SET(w, loss, loss_if_elected(k->survey, p, info));
    }
}

/* ---- the request ---- */

static const struct meta_partition *partition_of(const struct meta_controller *c,
                                                 const Kvorum__ElectRequest__Item *item)
{
    const struct meta_topic *t = item->topic != NULL
                                     ? meta_find_topic(c->image, kw_str_of(item->topic))
                                     : NULL;
    return meta_topic_partition(t, item->partition);
}

struct meta_survey *meta_survey_for_elect(const struct meta_controller *c,
                                          const Kvorum__ElectRequest *req)
{
    struct meta_survey *s = NULL;
    for (size_t i = 0; req->n_items <= META_ELECT_ITEMS_MAX && i < req->n_items; i++)
        meta_survey_add_leaderless(&s, c, partition_of(c, req->items[i]));
    return s;
}

static struct meta_verdict elect_partition(struct elect_call *k, const struct meta_partition *p,
                                           const Kvorum__ElectRequest__Item *item,
                                           Kvorum__ElectResponse__Item *out)
{
    struct meta_change ch;
    struct meta_verdict v = choose(&k->plan, k->survey, p, item->node_id, k->arena, &out->leader);
    out->has_leader = true;
    KC_SET(out, leader_epoch, p->leader_epoch);
    if (k->dry_run && v.error != KW_ELECTION_NOT_NEEDED)
        describe_replicas(k, p, out);
    if (k->dry_run || v.error != KW_NONE)
        return v;
    if ((item->has_leader_epoch && item->leader_epoch != p->leader_epoch) ||
        (item->has_leader && item->leader != out->leader)) {
        out->leader = -1;
        return meta_refuse(k->arena, KW_FENCED_LEADER_EPOCH,
                           "its replicas have changed since the plan. Run the command again");
    }
    meta_change_begin(&ch, p);
    meta_elect_install(&ch, &k->plan, out->leader,
                       item->node_id >= 0 ? "node_named" : "asked_for_by_name");
    (void)meta_change_emit(&ch, &k->plan);
    return v;
}

static Kvorum__ElectResponse__Item *elect_item(struct elect_call *k,
                                               const Kvorum__ElectRequest__Item *item)
{
    const struct meta_partition *p = partition_of(k->plan.c, item);
    Kvorum__ElectResponse__Item *out = kb_map_get(&k->seen, (uintptr_t)p);
    struct meta_verdict v;
    if (out != NULL) /* a partition is elected once, however often it is named */
        return out;
    out = kb_arena_new(k->arena, Kvorum__ElectResponse__Item);
    if (out == NULL)
        return NULL;
    kvorum__elect_response__item__init(out);
    (void)kb_map_put(&k->seen, (uintptr_t)p, out);
    if (p == NULL)
        v = meta_refuse(k->arena, KW_UNKNOWN_TOPIC_OR_PARTITION, "there is no such partition");
    else if (meta_plan_full(&k->plan))
        v = meta_refuse(k->arena, KW_POLICY_VIOLATION, "the request is too large; send several");
    else
        v = elect_partition(k, p, item, out);
    KC_SET(out, error, v.error);
    if (v.message.size > 0)
        out->message = kb_arena_strndup(k->arena, v.message.data, (size_t)v.message.size);
    return out;
}

int meta_controller_elect(struct meta_controller *c, uint64_t now_ms,
                          const struct meta_survey *survey, const Kvorum__ElectRequest *req,
                          struct kb_arena *arena, struct meta_result *result,
                          Kvorum__ElectResponse *ret)
{
    struct elect_call k = {.plan = meta_plan_make(c, now_ms, result),
                           .survey = survey,
                           .arena = arena,
                           .dry_run = req->dry_run};
    kvorum__elect_response__init(ret);
    ret->has_error = true;
    if (req->n_items > META_ELECT_ITEMS_MAX) {
        ret->error = KW_POLICY_VIOLATION;
        ret->message = kc_str("the request names too many partitions; send several");
        return 0;
    }
    ret->items = kb_arena_calloc(arena, req->n_items, sizeof(void *));
    for (size_t i = 0; !arena->failed && i < req->n_items; i++)
        ret->items[ret->n_items++] = elect_item(&k, req->items[i]);
    kb_map_release(&k.seen);
    return arena->failed ? -KB_ENOMEM : 0;
}
