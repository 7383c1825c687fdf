/* Consumers may still commit on the source. So a group passes once its offsets here have reached
 * those of the first round, and none is ahead of the source. For an idle group that is equality. */
#include "broker/features/mirror/inventory.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/node/base/defaults.h"
#include "broker/node/base/image.h"
#include "broker/node/coord/group.h"
#include "broker/features/mirror/sync_configs.h"
#include "broker/features/mirror/sync_private.h"
#include "broker/node/share/admin_task.h"
#include "broker/node/share/share.h"
#include "coordinator/groups/text.h"
#include "proto/base/mutant.h"

enum { RUNNING_MAX = 4, GROUPS_PER_STEP = 64, ROUND_PAUSE_MS = 500, WAIT_MS_MAX = 30000 };
enum { TOPICS_PER_STEP = 200, PLAN_TIMEOUT_MS = 10000 };

struct offset {
    const struct sync_topic *topic;
    int32_t partition;
    int64_t source, local; /* -1 = none */
};

struct compared_group {
    struct mirror_inventory *inventory;
    struct sync_group *listed;
    struct offset *offsets; /* in the scratch arena */
    size_t offsets_count;
    uint64_t goal; /* the lowest sum of its offsets that the source has reported */
    bool dropped;  /* only this cluster lists it */
    bool moved;    /* the group was handed over, so it continues in this cluster */
    bool passed;
};

struct mirror_inventory {
    struct node_task task; /* first */
    struct mirror_inventory_caller caller;
    uint64_t mirror_id, deadline_ms;
    struct sync_survey survey; /* the selected topics have a copy, with the id copy_id */
    struct kb_regex *narrowed;
    bool is_plan, has_no_topics;
    struct kb_regex *handed_over; /* the groups that a plan hands over; NULL = none */
    struct sync_topic **copies;   /* the topics whose configs are still to be compared */
    size_t copies_count;
    bool awaits_configs; /* the next poll may bring those of this step */
    struct sync_users missing_users;
    bool awaits_acls; /* the next poll may bring them */
    struct compared_group *groups;
    /* The number of the source's groups, which come first in survey.groups, sorted by id. The
     * dropped groups follow. */
    size_t source_groups;
    /* The next group whose offsets are read on the source, and the next whose offsets are read
     * here. */
    size_t next_read, next;
    bool has_judged_promoted; /* set after the first round */
    struct mirror_inventory_result result;
};

static struct mirror_inventory *inventory_of(struct node_task *t)
{
    return (struct mirror_inventory *)t;
}

void node_mirror_inventory_cancel(struct mirror_inventory *v)
{
    sync_state(v->task.node)->checks_count--;
    node_task_release(&v->task);
    (void)mirror_source_free(v->survey.client.source);
    sync_survey_release(&v->survey);
    (void)kb_regex_free(v->narrowed);
    (void)kb_regex_free(v->handed_over);
    sync_promoted_release(&v->result.promoted);
    sync_access_clear(&v->result.access);
    sync_notes_release(&v->result.affected_groups);
    sync_notes_release(&v->result.selected_groups);
    sync_notes_release(&v->result.topics);
    sync_notes_release(&v->result.groups);
    sync_notes_release(&v->result.dropped);
    (void)kb_free(v);
}

static void respond(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    if (t->error != NULL && v->result.error == KW_NONE)
        v->result.error = sync_failure_code(v->survey.failure);
    v->result.message = t->error;
    v->result.survey = &v->survey;
    node_task_complete(t);
    v->caller.done(v->caller.arg, &v->result);
    node_mirror_inventory_cancel(v);
}

/* Returns the mirror. If it has been removed, returns NULL and sets the task's error. */
static const struct meta_mirror *mirror_of(struct mirror_inventory *v)
{
    const struct meta_mirror *m = meta_mirror_by_id(v->task.node->image, v->mirror_id);
    if (m == NULL) {
        v->result.error = KW_RESOURCE_NOT_FOUND;
        node_task_error(&v->task, "the mirror does not exist");
    }
    return m;
}

static void on_exceeded(struct node_task *t, enum node_task_limit limit)
{
    sync_note_limit(t, limit);
    respond(t);
}

/* ---- comparing a group ---- */

static void note_group(const struct compared_group *g, const char *reason)
{
    sync_note(&g->inventory->result.groups, g->listed->id, reason, false);
}

static void note_unavailable(struct compared_group *g, const char *reason)
{
    if (g->dropped)
        g->passed = g->inventory->result.may_lack_dropped = true;
    else
        note_group(g, reason);
}

static const char *offset_text(struct kb_arena *arena, int64_t offset)
{
    return offset < 0 ? "none" : kb_arena_printf(arena, "%" PRId64, offset);
}

static void note_offset(const struct compared_group *g, const struct offset *o, const char *remark)
{
    struct kb_arena *arena = &g->inventory->task.scratch;
    if (!g->inventory->caller.may_describe(g->inventory->caller.arg, KW_ACL_TOPIC,
                                           kw_str_of(o->topic->name))) {
        note_group(g, "its offsets differ for a topic that you may not describe");
        return;
    }
    note_group(g, kb_arena_printf(arena, "its offset of %s-%d is %s on the source, and %s here%s",
                                  o->topic->name, o->partition, offset_text(arena, o->source),
                                  offset_text(arena, o->local), remark));
}

static int offset_order(const void *left, const void *right)
{
    const struct offset *a = left;
    const struct offset *b = right;
    return a->topic != b->topic ? strcmp(a->topic->name, b->topic->name)
                                : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Notes the group and returns true if the source lacks this offset of a read-only copy. */
static bool note_if_left_over(struct compared_group *g, const struct kb_uuid *topic_id,
                              int32_t partition, int64_t local)
{
    struct mirror_inventory *v = g->inventory;
    const struct meta_topic *copy = meta_image_topic_by_id(v->task.node->image, topic_id);
    if (local < 0 || g->moved || copy == NULL || !meta_topic_is_copying(copy))
        return false;
    const struct offset o = {sync_find_topic(&v->survey, kw_str_of(copy->name)), partition, -1,
                             local};
    if (o.topic == NULL || !o.topic->selected ||
        (g->offsets_count > 0 &&
         bsearch(&o, g->offsets, g->offsets_count, sizeof(o), offset_order) != NULL))
        return false;
    g->passed = g->dropped;
    if (g->dropped)
        sync_note(&v->result.dropped, g->listed->id, "", false);
    else
        note_offset(g, &o, ". Delete it here too: kvorum group rm-offsets GROUP TOPIC");
    return true;
}

static void compare_group(struct compared_group *g)
{
    const struct meta_image *image = g->inventory->task.node->image;
    const struct offset *behind = NULL;
    uint64_t sum = 0;
    if (g->offsets_count == 0) {
        g->passed = true;
        return;
    }
    for (const struct offset *o = g->offsets; o < g->offsets + g->offsets_count; o++) {
        const struct sync_partition *bounds = &o->topic->partitions[o->partition];
        const struct meta_partition *p =
            meta_topic_partition(meta_image_topic_by_id(image, &o->topic->copy_id), o->partition);
        if (g->moved && o->local >= 0)
            continue;
        /* After a promotion, the group goes on here. */
        if (p == NULL || o->local < 0 ||
            (o->local > o->source && o->local > meta_mirror_start_offset(p) &&
             o->topic->role == SYNC_TOPIC_COPIED)) {
            note_offset(g, o, "");
            return;
        }
        if (o->source < meta_mirror_start_offset(p) &&
            bounds->start < meta_mirror_start_offset(p)) {
            note_offset(g, o, ", because the copy starts later");
            return;
        }
        /* The mirror lowers an offset that is beyond the end. */
        bool has_arrived = o->local >= o->source || (bounds->end >= 0 && o->local >= bounds->end);
        sum += (uint64_t)(has_arrived ? o->source : o->local);
        behind = has_arrived || behind != NULL ? behind : o;
    }
    if (behind != NULL && sum < g->goal && !KB_MUTANT("mirror-verify-ignores-offsets")) {
        note_offset(g, behind, "");
        return;
    }
    g->passed = true;
    g->inventory->result.compared_groups += !g->moved;
}

/* ---- its offsets here ---- */

static void on_local_offsets(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    struct compared_group *g = arg;
    (void)t;
    if (import_group_error(r, 0, 1) != KW_NONE || r->n_group_offsets != g->offsets_count) {
        note_unavailable(g, "its coordinator here is not available");
        return;
    }
    for (size_t i = 0; i < g->offsets_count; i++)
        g->offsets[i].local = r->group_offsets[i];
    for (size_t i = 0; i < r->n_all_offsets; i++) {
        const Kvorum__MirrorOffsets *all = r->all_offsets[i];
        struct kb_uuid id = {0};
        (void)kc_uuid_get(all->has_topic_id, &all->topic_id, &id);
        for (size_t k = 0; k < all->n_partitions && k < all->n_offsets; k++) {
            if (note_if_left_over(g, &id, all->partitions[k], all->offsets[k]))
                return;
        }
    }
    compare_group(g);
}

static void on_local_starts(void *arg, enum kw_error error, const struct node_share_offset *summary,
                            size_t summary_count)
{
    struct compared_group *g = arg;
    if (error != KW_NONE) {
        note_unavailable(g, "its share coordinator here is not available");
        return;
    }
    for (size_t i = 0; i < summary_count; i++) {
        if (note_if_left_over(g, &summary[i].topic_id, summary[i].partition,
                              summary[i].start_offset))
            return;
        for (size_t k = 0; k < g->offsets_count; k++) {
            struct offset *o = &g->offsets[k];
            if (summary[i].partition == o->partition &&
                kb_uuid_equal(&summary[i].topic_id, &o->topic->copy_id))
                o->local = summary[i].start_offset;
        }
    }
    compare_group(g);
}

static void read_local(struct node_task *t, struct compared_group *g)
{
    Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
    const struct meta_partition *home = coord_partition_of(t->node, &coord_groups, g->listed->id);
    uint64_t sum = 0;
    import_add_group(&q, &t->scratch, g->listed->id, false);
    if (g->offsets_count > 1)
        qsort(g->offsets, g->offsets_count, sizeof(g->offsets[0]), offset_order);
    for (size_t i = 0; i < g->offsets_count; i++) {
        const struct offset *o = &g->offsets[i];
        import_add_offset(
            &q, &t->scratch,
            (struct import_offset){.topic_id = &o->topic->copy_id, .partition = o->partition});
        sum += (uint64_t)o->source;
    }
    g->goal = sum < g->goal ? sum : g->goal;
    q.read_group = q.groups[--q.n_groups];
    if (home == NULL || (g->listed->share && !node_share_enabled(t->node)))
        compare_group(g);
    else if (g->listed->share)
        node_share_admin_call(t, (struct node_share_admin_op){NODE_SHARE_SUMMARIZE, g->listed->id},
                              on_local_starts, g);
    else
        import_ask_broker(t, home->leader, &q, on_local_offsets, g);
}

/* ---- what a promotion would mean for it ---- */

static void plan_group(struct mirror_inventory *v, const struct meta_mirror *m,
                       const struct sync_group *g)
{
    bool reads_selected = false;
    bool reads_others = false;
    if (v->handed_over != NULL && sync_matches(v->handed_over, g->id)) {
        sync_note(&v->result.selected_groups, g->id, "", false);
        /* The topics that the group reads are checked too, because a handover copies no offsets of
         * a promoted topic, so later commits for it would be lost. */
        for (size_t i = 0; i < g->offsets_count; i++)
            v->survey.topics[g->offsets[i].topic - v->survey.topics].concerned = true;
        return;
    }
    for (size_t i = 0; i < g->offsets_count; i++) {
        const struct sync_topic *topic = g->offsets[i].topic;
        reads_selected |= topic->role == SYNC_TOPIC_COPIED && topic->selected;
        reads_others |= topic->role != SYNC_TOPIC_FINISHED && !topic->selected;
    }
    if (reads_selected && g->active)
        sync_note(&v->result.affected_groups, g->id,
                  "it still has members on the source, where these topics get no more records",
                  false);
    if (reads_selected && reads_others && !sync_group_has_moved(m, g))
        sync_note(&v->result.affected_groups, g->id,
                  "it also reads other topics, and would lack its final offsets there. To move it "
                  "now, add it with --groups",
                  false);
}

/* ---- its offsets on the source ---- */

static void take_group(struct mirror_inventory *v, const struct meta_mirror *m,
                       struct compared_group *g)
{
    struct node_task *t = &v->task;
    struct sync_group *from = g->listed;
    g->offsets = NULL;
    g->offsets_count = 0;
    if (!g->dropped && !v->has_judged_promoted)
        sync_count_commits(&v->survey, from);
    for (size_t i = 0; from->error == KW_NONE && i < from->offsets_count; i++) {
        const struct sync_group_offset *o = &from->offsets[i];
        if (!o->topic->selected)
            continue;
        sync_group_failed(t, from, (enum kw_error)o->error, NULL);
        *NODE_PUSH(&t->scratch, g->offsets,
                   g->offsets_count) = (struct offset){o->topic, o->partition, o->offset, -1};
    }
    g->moved = !g->dropped && sync_group_has_moved(m, from);
    if (from->error == KW_NETWORK_EXCEPTION)
        node_task_error(t, "%s", from->reason);
    else if (v->is_plan)
        plan_group(v, m, from);
    else if (from->error != KW_NONE)
        note_group(g, from->reason);
    else
        read_local(t, g);
    from->error = KW_NONE; /* cleared, so that the next round reads the group again */
}

static void read_groups(struct node_task *t);

static void take_groups(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    const struct meta_mirror *m = mirror_of(v);
    for (size_t taken = 0; m != NULL && v->next < v->next_read && taken < GROUPS_PER_STEP;) {
        struct compared_group *g = &v->groups[v->next++];
        if (g->passed)
            continue;
        take_group(v, m, g);
        taken++;
    }
    node_task_then(t, t->error == NULL && v->next < v->next_read ? take_groups : read_groups);
}

static void end_round(struct mirror_inventory *v)
{
    struct node_task *t = &v->task;
    const struct meta_mirror *m = mirror_of(v);
    for (size_t i = 0; i < v->survey.topics_count; i++)
        v->survey.topics[i].promoted &= v->survey.topics[i].concerned;
    if (t->error == NULL && !v->has_judged_promoted)
        sync_judge_promoted(t, &v->survey, m, &v->result.promoted);
    v->has_judged_promoted = true;
    if (t->error != NULL || v->result.groups.total == 0 || node_now(t->node) >= v->deadline_ms) {
        respond(t);
        return;
    }
    v->next = v->next_read = 0;
    sync_notes_release(&v->result.groups);
    node_task_after(t, ROUND_PAUSE_MS, read_groups);
}

static void read_groups(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    struct sync_group **groups = NULL;
    size_t count = 0;
    size_t share_count = 0;
    kb_arena_reset(&t->scratch);
    if (t->error != NULL || v->next == v->survey.groups_count) {
        end_round(v);
        return;
    }
    while (v->next_read < v->survey.groups_count &&
           sync_step_has_room(&v->survey, count, share_count)) {
        const struct compared_group *g = &v->groups[v->next_read++];
        if (g->passed || g->dropped)
            continue;
        *NODE_PUSH(&t->scratch, groups, count) = g->listed;
        share_count += g->listed->share;
    }
    sync_read_group_offsets(t, &v->survey, groups, count, false);
    node_task_then(t, take_groups);
}

static void compare_groups(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    if (v->survey.groups_problem != NULL)
        node_task_error(t, "%s", v->survey.groups_problem);
    v->groups = kb_arena_new_array(&t->arena, struct compared_group, v->survey.groups_count);
    for (size_t i = 0; i < v->survey.groups_count; i++)
        v->groups[i] = (struct compared_group){.inventory = v,
                                               .listed = &v->survey.groups[i],
                                               .goal = UINT64_MAX,
                                               .dropped = i >= v->source_groups};
    read_groups(t);
}

/* ---- groups that only this cluster has ---- */

static int group_order(const void *a, const void *b)
{
    return kw_str_compare(((const struct sync_group *)a)->id, ((const struct sync_group *)b)->id);
}

static void on_local_groups(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    struct mirror_inventory *v = arg;
    struct sync_survey *s = &v->survey;
    v->result.may_lack_dropped |= import_group_error(r, 0, 1) != KW_NONE;
    for (size_t i = 0; r != NULL && i < r->n_listed_groups; i++) {
        struct sync_group g = {.id = import_str_of(&r->listed_groups[i]->name),
                               .share = r->listed_groups[i]->share};
        if (!sync_selects_group(s, g.id) ||
            (v->source_groups > 0 &&
             bsearch(&g, s->groups, v->source_groups, sizeof(g), group_order) != NULL))
            continue;
        g.id.data = kb_arena_strndup(&t->arena, g.id.data, (size_t)g.id.size);
        *NODE_PUSH(&t->arena, s->groups, s->groups_count) = g;
    }
}

static void after_groups_listed(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    const struct meta_topic *topic = meta_image_topic(t->node->image, NODE_OFFSETS_TOPIC);
    struct sync_group *all = v->survey.groups;
    if (v->survey.groups_count > 1)
        qsort(all, v->survey.groups_count, sizeof(all[0]), group_order);
    /* A group whose coordinator is moving is listed twice, and its commits would count twice. */
    for (size_t i = 1; i < v->survey.groups_count; i++) {
        if (group_order(&all[i - 1], &all[i]) == 0)
            node_task_error(t, "a group's coordinator is moving at the source");
    }
    v->source_groups = v->survey.groups_count;
    for (size_t i = 0; !v->is_plan && topic != NULL && i < topic->partitions_count; i++) {
        Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
        KC_SET(&q, list_shard, (int32_t)i);
        import_ask_broker(t, topic->partitions[i]->leader, &q, on_local_groups, v);
    }
    node_task_then(t, compare_groups);
}

/* ---- ACLs and users ---- */

static void on_users(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_inventory *v = arg;
    const struct kw_describe_user_scram_credentials_response *r =
        response->result != MIRROR_UNSUPPORTED ? sync_message(t, response) : NULL;
    /* A denial also hides the ACLs, and is reported with those. */
    if (r != NULL && r->error_code != KW_NONE && r->error_code != KW_CLUSTER_AUTHORIZATION_FAILED)
        node_task_error(t, "the source's users cannot be read: %s",
                        kw_error_name((enum kw_error)r->error_code));
    else if (r != NULL)
        v->missing_users = sync_missing_users(t, r);
}

static void on_acls(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_inventory *v = arg;
    struct mirror_access_report *report = &v->result.access;
    const struct kw_describe_acls_response *r = sync_message(t, response);
    const struct meta_mirror *m = mirror_of(v);
    if (r == NULL || m == NULL)
        return;
    const struct sync_acls wanted = sync_compare_acls(t, &v->survey, m, r, report);
    v->awaits_acls = report->differences.total > 0 && !report->switched &&
                     node_now(t->node) < v->deadline_ms;
    sync_note_users(t, &v->survey, m, v->missing_users, wanted, v->narrowed, report);
}

static void compare_access(struct node_task *t);

static void after_access(struct node_task *t)
{
    if (t->error == NULL && inventory_of(t)->awaits_acls)
        node_task_after(t, ROUND_PAUSE_MS, compare_access);
    else
        after_groups_listed(t);
}

/* Runs before this cluster's own groups join the survey, because ACLs are narrowed to its groups.
 */
static void compare_access(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    const struct meta_mirror *m = mirror_of(v);
    kb_arena_reset(&t->scratch);
    if (m != NULL && m->acls && (!v->is_plan || meta_mirror_has_switched(t->node->image, m)))
        sync_read_acls(t, &v->survey.client, on_acls, v);
    node_task_then(t, after_access);
}

static void list_groups(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    const struct meta_mirror *m = mirror_of(v);
    if (!v->is_plan)
        sync_read_offsets(t, &v->survey, SYNC_START);
    sync_read_offsets(t, &v->survey, SYNC_END);
    sync_list_groups(t, &v->survey);
    if (m != NULL && m->acls)
        sync_read_users(t, &v->survey.client, on_users, v);
    node_task_then(t, compare_access);
}

/* ---- configs ---- */

static size_t step_size(const struct mirror_inventory *v)
{
    return v->copies_count < TOPICS_PER_STEP ? v->copies_count : TOPICS_PER_STEP;
}

static const char *config_difference(struct node_task *t, const struct sync_topic *topic,
                                     const struct kw_describe_configs_response *r)
{
    const struct meta_topic *copy = meta_image_topic_by_id(t->node->image, &topic->copy_id);
    const struct sync_configs_context context = {
        .image = t->node->image,
        .statics = node_shortest_defaults(t->node, &t->scratch),
        .arena = &t->scratch};
    if (copy == NULL)
        return "its copy was deleted here";
    for (int32_t i = 0; i < r->results_count; i++) {
        if (kw_str_is(r->results[i].resource_name, topic->name))
            return sync_configs_difference(&context, &r->results[i], copy);
    }
    return "the source did not send its configs";
}

static void on_configs(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_inventory *v = arg;
    const struct kw_describe_configs_response *r = sync_message(t, response);
    bool may_wait = node_now(t->node) < v->deadline_ms;
    for (size_t left = step_size(v); r != NULL && left > 0; left--) {
        const char *difference = config_difference(t, v->copies[0], r);
        v->awaits_configs = difference != NULL && may_wait;
        if (v->awaits_configs)
            return;
        if (difference != NULL)
            sync_note(&v->result.topics, kw_str_of(v->copies[0]->name), difference, false);
        v->copies++;
        v->copies_count--;
    }
}

static void compare_configs(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    kb_arena_reset(&t->scratch);
    if (t->error != NULL) {
        respond(t);
    } else if (v->copies_count == 0) {
        list_groups(t);
    } else if (v->awaits_configs) {
        v->awaits_configs = false;
        node_task_after(t, ROUND_PAUSE_MS, compare_configs);
    } else {
        sync_read_configs(t, &v->survey, v->copies, step_size(v), on_configs, v);
        node_task_then(t, compare_configs);
    }
}

/* ---- topics ---- */

/* Returns what is missing here, or NULL. It leaves out the same copies as the command does. */
static const char *select_topic(struct mirror_inventory *v, const struct meta_mirror *m,
                                struct sync_topic *topic)
{
    const struct meta_topic *copy = meta_image_topic(v->task.node->image, topic->name);
    topic->concerned = !v->has_no_topics && sync_matches(v->narrowed, kw_str_of(topic->name));
    if (!topic->concerned) {
        topic->promoted &= v->handed_over != NULL;
        return NULL;
    }
    /* The reason for skipping is given only while the mirror runs, because its remedy needs the
     * mirror. */
    if (topic->skipped != NULL && m->phase != META_MIRROR_ENDED)
        return topic->skipped;
    if (copy == NULL)
        return topic->role == SYNC_TOPIC_FINISHED ? "its copy was deleted here" : "it has no copy";
    if (copy->mirrored == NULL || copy->mirrored->mirror_id != m->id)
        return "another topic has this name here";
    if (copy->mirrored->failed_over)
        return "it was failed over";
    if (topic->role != SYNC_TOPIC_COPIED && v->narrowed == NULL && m->phase != META_MIRROR_ENDED)
        return NULL;
    if (topic->promoted && !kb_uuid_equal(&topic->id, &copy->mirrored->source_topic_id))
        return NULL; /* sync_judge_promoted reports a topic that was created again */
    if (topic->problem != NULL)
        return topic->problem;
    if (!kb_uuid_equal(&topic->id, &copy->mirrored->source_topic_id))
        return "the source has created it again";
    topic->selected = true;
    topic->copy_id = copy->id;
    if ((size_t)topic->partitions_count == copy->mirrored->partitions_count)
        return NULL;
    return kb_arena_printf(&v->task.scratch,
                           "it has %d partitions on the source, and the copy has %zu",
                           topic->partitions_count, copy->mirrored->partitions_count);
}

static void after_topics_listed(struct node_task *t)
{
    struct mirror_inventory *v = inventory_of(t);
    const struct meta_mirror *m = mirror_of(v);
    if (m == NULL || !v->survey.listed) {
        respond(t);
        return;
    }
    sync_classify(&v->survey, t->node->image, m);
    for (size_t i = 0; i < v->survey.topics_count; i++) {
        struct sync_topic *topic = &v->survey.topics[i];
        const char *missing = select_topic(v, m, topic);
        if (missing != NULL)
            sync_note(&v->result.topics, kw_str_of(topic->name), missing, false);
        else if (topic->selected && topic->role == SYNC_TOPIC_COPIED && !v->is_plan &&
                 !KB_MUTANT("mirror-verify-ignores-configs"))
            *NODE_PUSH(&t->arena, v->copies, v->copies_count) = topic;
    }
    if (!v->has_no_topics)
        sync_ask_for_promoted(t, &v->survey, m, v->narrowed, &v->result.promoted);
    node_task_then(t, compare_configs);
}

struct mirror_inventory *node_mirror_inventory(struct node *n,
                                               const Kvorum__MirrorInventoryRequest *q,
                                               struct mirror_inventory_caller caller)
{
    const struct meta_mirror *m = meta_mirror_find(n->image, q->name);
    if (sync_state(n)->checks_count >= RUNNING_MAX)
        return NULL;
    sync_state(n)->checks_count++;
    struct mirror_inventory *v = kb_new(struct mirror_inventory);
    *v = (struct mirror_inventory){
        .caller = caller,
        .is_plan = q->plan,
        .has_no_topics = q->plan && q->no_topics,
        .survey.client.timeout_ms = q->plan ? PLAN_TIMEOUT_MS : 0,
        .mirror_id = m != NULL ? m->id : 0,
        .deadline_ms = node_now(n) + (q->wait_ms < WAIT_MS_MAX ? q->wait_ms : WAIT_MS_MAX)};
    node_task_init(&v->task, n);
    v->task.exceeded = on_exceeded;
    if (m != NULL && sync_select(&v->task, &v->survey, m) &&
        sync_compile(&v->task, "topics", q->topics, &v->narrowed) &&
        sync_compile(&v->task, "groups", q->groups, &v->handed_over)) {
        v->survey.client.source = mirror_source_of(n, m);
        sync_list_topics(&v->task, &v->survey, NULL, false);
    } else {
        v->result.error = KW_INVALID_CONFIG;
    }
    node_task_then(&v->task, after_topics_listed);
    return v;
}
