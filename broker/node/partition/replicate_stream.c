/* Decides whether a response is streamed (rule 2.13), which saves the follower's next request. */
#include "broker/node/partition/replicate_private.h"
#include "proto/base/mutant.h"

/* A follower that rewound may have rejected a corrupt batch. The leader detects that only when a
 * request repeats the previous one's offset. A follower's throttle also needs requests. */
static bool may_stream(const struct follow *f)
{
    const struct node_partition *p = f->partition;
    return p != NULL && p->state == NODE_PARTITION_OPEN && !f->rewound &&
           f->max_bytes == SIZE_MAX && rep_may_stream(p->rep, &f->fetch, f->position);
}

bool node_stream_advance(struct session *s)
{
    size_t count = 0;
    if (s->served == NULL || s->streamed_bytes + s->payload.size > NODE_STREAM_WINDOW_BYTES)
        return false;
    for (const struct follow *f = s->served; f != NULL && may_stream(f); f = f->next_served)
        count++;
    if (count != s->items_count)
        return false;
    for (struct follow *f = s->served; f != NULL; f = f->next_served) {
        rep_on_streamed(f->partition->rep, f->fetch.follower, f->position);
        f->item->has_next_offset = 1;
        f->item->next_offset = f->fetch.offset = f->position;
        f->in_flight = false;
    }
    s->streamed_bytes += (size_t)s->payload.size;
    return true;
}
