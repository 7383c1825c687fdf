/* Hands over the groups that `promote` has named (rule 14.16). Within one poll, the broker finds
 * that a group has stopped and that its records are here, writes the group's offsets, and has the
 * controller record their fingerprint. A commit on the source in between differs from that
 * fingerprint, and so is noticed. */
#include <inttypes.h>

#include "broker/features/mirror/sync_private.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

enum { AGAIN_MS = 1000 };

bool sync_is_handing_over(const struct meta_mirror *m)
{
    const struct meta_mirror_group *groups = NULL;
    for (size_t i = 0, count = meta_mirror_groups(m, &groups); i < count; i++) {
        if (groups[i].waits)
            return true;
    }
    return false;
}

static bool waits(const struct sync_poll *p, struct kw_str id)
{
    const struct meta_mirror_group *g = meta_mirror_group_find(sync_mirror(p), id);
    return p->hands_over && g != NULL && g->waits;
}

static void poll_at(struct sync_poll *p, uint64_t due_ms)
{
    if (p->handover_due_ms == 0 || due_ms < p->handover_due_ms)
        p->handover_due_ms = due_ms;
}

/* Records why the group's handover waits, and returns false. Like the checks below, the result says
 * whether the handover goes on. */
static bool wait_for(struct sync_poll *p, struct kw_str id, const char *reason)
{
    sync_note(&p->report.waiting_groups, id, reason, false);
    poll_at(p, node_now(p->task.node) + AGAIN_MS);
    return false;
}

static bool wait_unless_forced(struct sync_poll *p, struct kw_str id, const char *reason)
{
    if (!sync_mirror(p)->forced)
        sync_note(&p->report.waiting_groups, id, reason, true);
    return sync_mirror(p)->forced;
}

/* ---- before the offsets are written ---- */

/* Returns when a poll first saw the group with its present members and commits, and remembers that
 * time in `next`. */
static uint64_t still_since_ms(struct sync_poll *p, const struct sync_group *g, struct kb_map *next)
{
    const uint64_t state[] = {g->commits.known, g->commits.count, g->commits.sum, g->active};
    uint64_t key = (uint64_t)kb_crc32c(0, g->id.data, (size_t)g->id.size) << 32 |
                   kb_crc32c(0, state, sizeof(state));
    const uint64_t *seen_ms = kb_map_get(&p->poller->still_groups, key);
    uint64_t since_ms = seen_ms != NULL ? *seen_ms : node_now(p->task.node);
    (void)kb_free(kb_map_put(next, key, kb_memdup(&since_ms, sizeof(since_ms))));
    return since_ms;
}

/* Whether this cluster has all records below the group's offset. The high watermark is not enough,
 * because a failover aborts the open transactions, and the group may have processed their records.
 * An offset beyond the source's end stands for that end. */
static bool has_records(struct sync_poll *p, const struct sync_group *g,
                        const struct sync_group_offset *o)
{
    const struct sync_partition *s = &o->topic->partitions[o->partition];
    const struct meta_partition *m = meta_image_partition(p->task.node->image, &o->topic->copy_id,
                                                          o->partition);
    int64_t wanted = s->end >= 0 && s->end < o->offset ? s->end : o->offset;
    if (m != NULL && meta_mirror_halt(m) != NULL)
        return wait_unless_forced(p, g->id, "a partition that it reads has halted");
    if ((s->high_watermark >= 0 && s->copy_last_stable >= wanted) ||
        KB_MUTANT("mirror-handover-ignores-lag"))
        return true;
    return wait_for(p, g->id,
                    s->high_watermark >= wanted
                        ? "a topic that it reads has an open transaction below its offset"
                        : "the records up to its offsets are not copied yet");
}

static bool is_ready(struct sync_poll *p, const struct sync_group *g, uint64_t since_ms)
{
    uint64_t quiet_ms = sync_quiet_ms(p->task.node);
    if (g->error != KW_NONE)
        return wait_for(p, g->id, g->reason);
    if (g->active)
        return wait_for(
            p, g->id,
            p->groups_ms < since_ms + quiet_ms
                ? "it has members on the source. Stop its consumers"
                : "it has members on the source, which commit nothing new. If they have stopped, "
                  "only their sessions must still end, which takes 45 s for Kafka Streams");
    if (!g->commits.known)
        return wait_for(p, g->id, "an open transaction at the source may still change its offsets");
    if (p->groups_ms < since_ms + quiet_ms) {
        sync_note(&p->report.waiting_groups, g->id,
                  kb_arena_printf(&p->task.scratch,
                                  "its offsets must stay unchanged at the source for %" PRIu64 " s",
                                  (quiet_ms + 999) / 1000),
                  false);
        poll_at(p, since_ms + quiet_ms);
        return false;
    }
    if (g->uncopied != NULL && g->uncopied->skipped == NULL && !sync_mirror(p)->forced)
        return wait_for(p, g->id, "a topic that it reads has no copy yet");
    if (g->uncopied != NULL && !wait_unless_forced(p, g->id, "a topic that it reads is skipped"))
        return false;
    for (size_t i = 0; i < g->offsets_count; i++) {
        if (!has_records(p, g, &g->offsets[i]))
            return false;
    }
    return true;
}

void sync_judge_handovers(struct sync_poll *p)
{
    struct kb_map still = {0};
    for (size_t i = 0; i < p->survey.groups_count; i++) {
        struct sync_group *g = &p->survey.groups[i];
        g->is_final = sync_group_has_moved(sync_mirror(p), g);
        if (!waits(p, g->id))
            continue;
        g->is_ready = is_ready(p, g, still_since_ms(p, g, &still));
        g->is_final |= g->is_ready;
    }
    sync_map_release(&p->poller->still_groups);
    p->poller->still_groups = still;
}

/* ---- afterwards ---- */

static void add_handover(struct sync_poll *p, struct kw_str id, struct meta_commits commits)
{
    Kvorum__MirrorHandover *h = kb_arena_new(&p->task.scratch, Kvorum__MirrorHandover);
    kvorum__mirror_handover__init(h);
    KC_SET(h, group,
           (ProtobufCBinaryData){(size_t)id.size, (uint8_t *)kb_arena_strndup(
                                                      &p->task.scratch, id.data, (size_t)id.size)});
    KC_SET(h, commits_count, commits.count);
    KC_SET(h, commits_sum, commits.sum);
    *NODE_PUSH(&p->task.scratch, p->update.handovers, p->update.n_handovers) = h;
}

static void finish_group(struct sync_poll *p, struct sync_group *g,
                         const struct meta_mirror_group *named)
{
    if (g->error == KW_NON_EMPTY_GROUP && sync_group_has_moved(sync_mirror(p), g))
        g->error = KW_NONE;
    else if (g->error == KW_NON_EMPTY_GROUP && named->commits.known)
        g->reason = "it has had members or commits on the source since its handover. Delete the "
                    "group here to copy it again";
    if (!g->is_ready)
        return;
    if (g->error == KW_NON_EMPTY_GROUP && wait_unless_forced(p, g->id, g->reason))
        g->error = KW_NONE;
    if (g->error == KW_NONE)
        add_handover(p, g->id, g->commits);
    else if (g->error != KW_NON_EMPTY_GROUP)
        (void)wait_for(p, g->id, g->reason);
}

static void on_recorded(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    struct sync_poll *p = arg;
    for (size_t i = 0; result->error != KW_NONE && i < p->update.n_handovers; i++)
        (void)wait_for(p, import_str_of(&p->update.handovers[i]->group),
                       "the controller has not recorded its handover");
}

void sync_finish_handovers(struct sync_poll *p)
{
    const struct meta_mirror_group *all = NULL;
    size_t count = meta_mirror_groups(sync_mirror(p), &all);
    bool *listed = kb_arena_new_array(&p->task.scratch, bool, count);
    kvorum__mirror_update__init(&p->update);
    for (size_t i = 0; i < p->survey.groups_count; i++) {
        struct sync_group *g = &p->survey.groups[i];
        const struct meta_mirror_group *named = meta_mirror_group_find(sync_mirror(p), g->id);
        if (named == NULL)
            continue;
        listed[named - all] = true;
        finish_group(p, g, named);
    }
    for (size_t i = 0; i < count; i++) {
        if (listed[i] || !waits(p, all[i].id))
            continue;
        if (p->survey.groups_problem != NULL)
            (void)wait_for(p, all[i].id, p->survey.groups_problem);
        else if (wait_unless_forced(p, all[i].id, "the source does not list it"))
            add_handover(p, all[i].id, (struct meta_commits){0});
    }
    if (p->update.n_handovers > 0)
        sync_send_update(p, on_recorded);
}
