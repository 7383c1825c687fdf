/* Copies the offsets of groups. Every poll reads all of them, takes a checkpoint, and sends what is
 * due to their coordinators, which write what has changed. */
#include <stdlib.h>

#include "broker/node/coord/group.h"
#include "broker/features/mirror/sync_private.h"
#include "coordinator/groups/text.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

enum {
    GROUPS_PER_STEP = 128,
    COORDINATOR_GRACE_MS = 15000,
    POLLS_PER_LISTING = 12,
};

/* ---- writing ---- */

struct write {
    struct sync_group **groups;
    size_t count;
    sync_group_fn *then;
    void *arg;
};

static const char *why_not_written(enum kw_error error)
{
    switch (error) {
    case KW_NON_EMPTY_GROUP:
        return "it has had members or commits here. Delete the group here to copy it again";
    case KW_OFFSET_METADATA_TOO_LARGE:
        return "an offset's metadata is too large. Raise offset.metadata.max.bytes here";
    case KW_INVALID_GROUP_ID:
        return "its id is not valid here";
    default:
        return "its coordinator here is not available, or has reached a limit";
    }
}

static void on_written(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    const struct write *w = arg;
    for (size_t i = 0; i < w->count; i++) {
        enum kw_error error = import_group_error(r, i, w->count);
        if (error == KW_NON_EMPTY_GROUP) /* nothing else matters then */
            w->groups[i]->error = KW_NONE;
        sync_group_failed(t, w->groups[i], error, why_not_written(error));
        if (w->then != NULL && w->groups[i]->error == KW_NONE)
            w->then(sync_poll_of(t), w->groups[i], w->arg);
    }
}

void sync_send_groups(struct sync_poll *p, Kvorum__MirrorPeerRequest *q, struct sync_group **groups,
                      sync_group_fn *then, void *arg)
{
    struct write *w = kb_arena_new(&p->task.scratch, struct write);
    *w = (struct write){groups, q->n_groups, then, arg};
    KC_SET(q, applied_index, p->applied_index);
    import_send_groups(&p->task, q, on_written, w);
}

/* A request to a coordinator in the making. */
struct message {
    struct sync_poll *poll;
    struct kb_arena arena;
    Kvorum__MirrorPeerRequest request;
    struct sync_group **groups;
    size_t groups_count;
    size_t size_bytes;
};

static void message_init(struct message *m, struct sync_poll *p)
{
    *m = (struct message){.poll = p, .request = KVORUM__MIRROR_PEER_REQUEST__INIT};
    kb_arena_init(&m->arena, SIZE_MAX / 2);
}

static void message_flush(struct message *m)
{
    if (m->groups_count > 0)
        sync_send_groups(m->poll, &m->request, m->groups, NULL, NULL);
    kb_arena_release(&m->arena);
    message_init(m, m->poll);
}

static void write_group(struct message *m, struct sync_group *g)
{
    for (size_t i = 0; i < g->offsets_count; i++) {
        const struct import_offset o = sync_checkpoint_offset(m->poll, g, &g->offsets[i]);
        if (o.offset < 0)
            continue;
        if (m->size_bytes > IMPORT_REQUEST_BYTES ||
            (m->groups_count > 0 && m->groups[0]->shard != g->shard))
            message_flush(m);
        if (m->groups_count == 0 || m->groups[m->groups_count - 1] != g) {
            import_add_group(&m->request, &m->arena, g->id, false);
            *NODE_PUSH(&m->poll->task.scratch, m->groups, m->groups_count) = g;
            m->size_bytes += (size_t)g->id.size;
        }
        import_add_offset(&m->request, &m->arena, o);
        m->size_bytes += IMPORT_OFFSET_BYTES + (size_t)o.metadata.size;
        g->has_offsets = true;
    }
}

/* Tells each coordinator which groups the source has, so that the others expire. */
static void send_listings(struct sync_poll *p)
{
    struct node_task *t = &p->task;
    const struct sync_survey *s = &p->survey;
    const struct meta_topic *topic = meta_image_topic(t->node->image, NODE_OFFSETS_TOPIC);
    if (topic == NULL || s->groups_problem != NULL || !p->has_copies ||
        p->poller->listings_count++ % POLLS_PER_LISTING != 0)
        return;
    for (size_t i = 0, next = 0; i < topic->partitions_count; i++) {
        Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
        Kvorum__MirrorListing listing = KVORUM__MIRROR_LISTING__INIT;
        listing.has_mirror_id = listing.has_shard = true;
        KC_SET(&q, applied_index, p->applied_index);
        q.listing = &listing;
        listing.mirror_id = p->poller->mirror_id;
        listing.shard = (int32_t)i;
        for (; next < s->groups_count && s->groups[next].shard == listing.shard; next++)
            *NODE_PUSH(&t->scratch, listing.hashes, listing.n_hashes) =
                kb_crc32c(0, s->groups[next].id.data, (size_t)s->groups[next].id.size);
        import_ask_broker(t, topic->partitions[i]->leader, &q, NULL, NULL);
    }
}

/* ---- reading ---- */

/* Otherwise the last committed offset will do. A busy application may seldom have a stable one. */
static bool requires_stable(const struct sync_poll *p)
{
    return (p->promoting || p->hands_over) && !KB_MUTANT("mirror-copies-unstable-offsets");
}

/* Whether this offset of the source's group is to be written to the group in this cluster. */
static bool takes_offset(struct node_task *t, struct sync_group *g,
                         const struct sync_group_offset *o)
{
    if (o->topic->role == SYNC_TOPIC_NEW || o->topic->skipped != NULL)
        g->uncopied = o->topic;
    if (o->topic->role != SYNC_TOPIC_COPIED)
        return false;
    if (o->error != KW_UNSTABLE_OFFSET_COMMIT)
        sync_group_failed(t, g, (enum kw_error)o->error, NULL);
    else if (o->topic->promoting)
        sync_group_failed(t, g, KW_UNSTABLE_OFFSET_COMMIT,
                          "an open transaction at the source may still change its offsets");
    return o->error == KW_NONE;
}

/* Copies the offsets that are needed into the task's arena. The arrays have grown in the scratch
 * arena, which leaves up to three quarters of their memory unused. */
static void keep_offsets(struct sync_poll *p, struct sync_group *g)
{
    struct node_task *t = &p->task;
    size_t count = 0;
    sync_count_commits(&p->survey, g);
    for (size_t i = 0; i < g->offsets_count; i++) {
        struct sync_group_offset o = g->offsets[i];
        if (!takes_offset(t, g, &o))
            continue;
        if (o.metadata.size > 0)
            o.metadata.data = kb_arena_strndup(&t->arena, o.metadata.data, (size_t)o.metadata.size);
        g->offsets[count++] = o;
    }
    g->offsets_count = count = g->share && g->error != KW_NONE ? 0 : count;
    if (count > 0)
        g->offsets = memcpy(kb_arena_new_array(&t->arena, struct sync_group_offset, count),
                            g->offsets, count * sizeof(g->offsets[0]));
    if (g->share)
        sync_note_repeats(p, g);
}

static int batch_order(const void *left, const void *right)
{
    const struct sync_group *a = left;
    const struct sync_group *b = right;
    if (a->shard != b->shard)
        return a->shard - b->shard;
    if (a->broker_id != b->broker_id)
        return a->broker_id < b->broker_id ? -1 : 1;
    return a->share != b->share ? a->share - b->share : kw_str_compare(a->id, b->id);
}

/* ---- the steps ---- */

static bool lacks_coordinator(const struct sync_group *g)
{
    return g->error == KW_COORDINATOR_NOT_AVAILABLE || g->error == KW_NOT_COORDINATOR ||
           g->error == KW_COORDINATOR_LOAD_IN_PROGRESS;
}

/* Whether a coordinator has been missing for too long. A short absence is normal while the
 * coordinator's topic is created or its leader changes. */
static bool has_grace_ended(struct sync_poll *p)
{
    uint64_t *since_ms = &p->poller->no_coordinator_ms;
    uint64_t now_ms = node_now(p->task.node);
    bool any = false;
    for (size_t i = 0; i < p->survey.groups_count; i++)
        any |= lacks_coordinator(&p->survey.groups[i]);
    if (!any || *since_ms == 0)
        *since_ms = any ? now_ms : 0;
    return any && now_ms - *since_ms >= COORDINATOR_GRACE_MS;
}

static bool reads_promoting_topic(const struct sync_group *g)
{
    for (size_t i = 0; i < g->offsets_count; i++) {
        if (g->offsets[i].topic->promoting)
            return true;
    }
    return g->offsets_count == 0; /* unknown */
}

enum wait { WAIT_PASSING, WAIT_UNLESS_FORCED, WAIT_LASTING, WAITS };

static enum wait wait_of(const struct sync_group *g, bool is_overdue)
{
    if (g->error == KW_NON_EMPTY_GROUP || g->error == KW_UNSUPPORTED_VERSION)
        return WAIT_LASTING;
    return g->error == KW_UNSTABLE_OFFSET_COMMIT || g->error == KW_NETWORK_EXCEPTION ||
                   (lacks_coordinator(g) && !is_overdue)
               ? WAIT_PASSING
               : WAIT_UNLESS_FORCED;
}

static void report_groups(struct sync_poll *p)
{
    bool is_overdue = has_grace_ended(p);
    const char *first[WAITS] = {0};
    uint32_t counts[WAITS] = {0};
    for (size_t i = 0; i < p->survey.groups_count; i++) {
        const struct sync_group *g = &p->survey.groups[i];
        if (g->error == KW_NONE) {
            p->report.copied_groups += g->has_offsets;
            p->report.active_groups += g->has_offsets && g->active;
            continue;
        }
        if (is_overdue || !lacks_coordinator(g))
            sync_note(&p->report.skipped_groups, g->id, g->reason, g->error == KW_NON_EMPTY_GROUP);
        enum wait wait = wait_of(g, is_overdue);
        if ((wait != WAIT_LASTING || reads_promoting_topic(g)) && counts[wait]++ == 0)
            first[wait] = g->reason;
    }
    for (int wait = 0; wait < WAITS; wait++) {
        if (counts[wait] == 0)
            continue;
        const char *text = kb_arena_printf(
            &p->task.scratch, "the offsets of %u group%s are not copied. The first: %s",
            counts[wait], counts[wait] == 1 ? "" : "s", first[wait]);
        if (wait == WAIT_PASSING)
            sync_wait_for(p, NULL, "%s", text);
        else
            sync_wait_unless_forced(p, NULL, text, wait == WAIT_LASTING);
    }
}

static void after_writing(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    report_groups(p);
    sync_checkpoint_end(p);
    p->then(t);
}

static void write_step(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    struct message m;
    kb_arena_reset(&t->scratch);
    if (p->next == p->survey.groups_count) {
        sync_finish_handovers(p);
        node_task_then(t, after_writing);
        return;
    }
    message_init(&m, p);
    for (size_t end = p->next + GROUPS_PER_STEP;
         p->next < end && p->next < p->survey.groups_count;) {
        struct sync_group *g = &p->survey.groups[p->next++];
        if (g->share)
            sync_write_share_group(p, g);
        else
            write_group(&m, g);
    }
    message_flush(&m);
    node_task_then(t, write_step);
}

static void read_step(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    for (; p->kept_groups < p->next; p->kept_groups++)
        keep_offsets(p, &p->survey.groups[p->kept_groups]);
    kb_arena_reset(&t->scratch);
    if (p->next == p->survey.groups_count) {
        p->next = 0;
        sync_keep_commits(p);
        sync_judge_promoted(t, &p->survey, sync_mirror(p), &p->report.promoted);
        sync_judge_handovers(p);
        sync_checkpoint_take(p, write_step);
        return;
    }
    struct sync_group **groups = NULL;
    size_t count = 0;
    size_t share_count = 0;
    while (p->next < p->survey.groups_count && sync_step_has_room(&p->survey, count, share_count)) {
        struct sync_group *g = &p->survey.groups[p->next++];
        if (g->error != KW_NONE)
            continue;
        *NODE_PUSH(&t->scratch, groups, count) = g;
        share_count += g->share;
    }
    sync_read_group_offsets(t, &p->survey, groups, count, requires_stable(p));
    node_task_then(t, read_step);
}

static int id_order(const void *a, const void *b)
{
    const struct sync_group *x = a;
    const struct sync_group *y = b;
    int order = kw_str_compare(x->id, y->id);
    return order != 0 ? order : batch_order(a, b);
}

void sync_sort_groups(struct node *n, struct sync_survey *s)
{
    size_t kept = 0;
    qsort(s->groups, s->groups_count, sizeof(s->groups[0]), id_order);
    for (size_t i = 0; i < s->groups_count; i++) {
        if (kept > 0 && kw_str_equal(s->groups[kept - 1].id, s->groups[i].id))
            continue;
        s->groups[kept] = s->groups[i];
        s->groups[kept].shard = coord_partition_of(n, &coord_groups, s->groups[kept].id)->index;
        kept++;
    }
    s->groups_count = kept;
    qsort(s->groups, s->groups_count, sizeof(s->groups[0]), batch_order);
}

static void after_listing(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    struct sync_survey *s = &p->survey;
    if (s->groups_count > 0 && !import_ensure_offsets_topic(t->node)) {
        for (size_t i = 0; i < s->groups_count; i++)
            sync_group_failed(t, &s->groups[i], KW_COORDINATOR_NOT_AVAILABLE,
                              NODE_OFFSETS_TOPIC " has not been created here yet");
        p->next = s->groups_count;
        p->again_soon = true;
    } else if (s->groups_count > 0) {
        sync_sort_groups(t->node, s);
    }
    if (s->groups_problem != NULL) {
        node_task_error(t, "%s", s->groups_problem);
        sync_wait_for(p, NULL, "%s", s->groups_problem);
    }
    send_listings(p);
    read_step(t);
}

void sync_copy_groups(struct sync_poll *p)
{
    bool needed = p->hands_over;
    p->next = 0;
    p->survey.groups_count = 0; /* the ACLs may have needed them */
    p->groups_ms = node_now(p->task.node);
    for (size_t i = 0; i < p->survey.topics_count; i++) {
        p->has_copies |= p->survey.topics[i].role == SYNC_TOPIC_COPIED;
        needed |= p->has_copies || p->survey.topics[i].promoted;
    }
    if (needed && (KB_MUTANT("mirror-promote-skips-offsets") ? !p->last_copy : true))
        sync_list_groups(&p->task, &p->survey);
    sync_ask_for_promoted(&p->task, &p->survey, sync_mirror(p), NULL, &p->report.promoted);
    sync_follow_sizes(p);
    node_task_then(&p->task, after_listing);
}
