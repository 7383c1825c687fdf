/* Which copies go first (rule 14.17). A first copy is part of the backlog, and has a link and a
 * connection apart from the live copies, which have once caught up. While any live copy of the
 * mirror is in a hurry, the backlog's links rest (fetch_pace.c). */
#include "broker/features/mirror/fetch_private.h"
#include "broker/node/partition/copies.h"

enum {
    BEHIND_MS = 2000,
    SWITCH_MS = 30000, /* a promotion that takes longer waits for something else than the link */
    EXPECT_MS = 10000,
};

bool mirror_copy_is_backlog(const struct mirror_copy *c)
{
    return !c->caught_up && node_is_first_copy(c->partition);
}

/* The proof holds for the new connection too if that was open while the old one served a call: one
 * process has then served both. Otherwise each move would fetch the last batch again. */
static void go_live(struct mirror_copy *c, uint64_t now_ms)
{
    const struct mirror_link *from = c->member->link;
    struct mirror_link *to = mirror_link_to(c->feed, from->broker_id, false);
    to->expects_until_ms = now_ms + EXPECT_MS;
    mirror_link_wake(to);
    if (c->state != COPY_FETCHING || !c->proof.done ||
        c->proof.connection_id != from->connection_id || to->connection_id == 0 ||
        to->connected_ms > from->served_ms)
        return;
    mirror_lag_update(c);
    c->proof.connection_id = to->connection_id;
    mirror_session_move(c, to);
}

/* A promotion's polls need the link, and its applications are stopped meanwhile. */
static bool is_in_a_hurry(struct mirror_copy *c)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    const struct meta_mirror *mirror = meta_mirror_by_id(c->node->image, c->feed->mirror_id);
    int64_t now_ms = node_wall_ms(c->node);
    if (m == NULL || mirror == NULL || c->error != NULL)
        return false;
    if (m->topic->mirrored->state == META_MIRRORED_PROMOTING && mirror->phase == META_MIRROR_OPEN &&
        now_ms - m->topic->mirrored->state_ms < SWITCH_MS)
        return true;
    mirror_lag_update(c);
    return now_ms - c->complete_ms > BEHIND_MS + 4 * (int64_t)c->member->link->window.latency_ms;
}

void mirror_order_survey(struct mirror_feed *f, uint64_t now_ms)
{
    struct mirror_copy *c = NULL;
    struct mirror_link *l = NULL;
    f->share.hurries = false;
    TAILQ_FOREACH(c, &f->copies, entries)
    {
        if (c->member == NULL)
            continue;
        if (!c->member->link->backlog)
            f->share.hurries = f->share.hurries || is_in_a_hurry(c);
        else if (!mirror_copy_is_backlog(c))
            go_live(c, now_ms);
    }
    f->share.has_backlog = false;
    TAILQ_FOREACH(l, &f->links, entries)
    {
        f->share.has_backlog |= l->backlog;
        if (l->backlog) /* its rest may be over */
            mirror_link_wake(l);
    }
}
