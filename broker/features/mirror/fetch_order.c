/* Decides which copies fetch first (rule 14.17). A partition's first copy is part of the backlog,
 * which has a link and a connection apart from the live copies, those that have caught up once.
 * While any live copy of the mirror urgently needs the network, the backlog's links pause
 * (fetch_pace.c). */
#include "broker/features/mirror/fetch_private.h"
#include "broker/node/partition/copies.h"

enum {
    BEHIND_MS = 2000,
    /* A promotion that takes longer than this waits for something other than the link. */
    SWITCH_MS = 30000,
    EXPECT_MS = 10000,
};

bool mirror_copy_is_backlog(const struct mirror_copy *c)
{
    return !c->caught_up && node_is_first_copy(c->partition);
}

/* Moves a copy that has caught up from the backlog's link to the live link. The copy's proof that
 * it matches the source also holds for the new connection if that was open while the old one served
 * a call, because one process has then served both. Without that rule, each move would fetch the
 * last batch again. */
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

/* Whether a live copy needs the network so urgently that the backlog must pause. That includes a
 * promotion, whose polls need the network while its applications are stopped. */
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
        if (l->backlog) /* the backlog's pause may be over */
            mirror_link_wake(l);
    }
}
