/* The leader's side of replication: long polls of followers, one per data link, and their durable
 * reports.
 *
 * A link remembers what its follower asked of each partition; a request names only what is new or
 * has moved. A poll is answered when a partition has records behind the follower's position,
 * soon after its high watermark moved, when a partition must be told something (diverging, error),
 * or when its time is up. */
#include "broker/node/partition/copies.h"
#include "broker/node/partition/replicate_private.h"

enum {
    FOLLOWS_MAX = 1 << 17, /* partitions one follower may ask for */
};

static void make_key(uint8_t key[20], const struct kb_uuid *topic_id, int32_t index)
{
    memcpy(key, topic_id->bytes, 16);
    memcpy(key + 16, &index, 4);
}

/* ---- requests
 * --------------------------------------------------------------------------------------------- */

/* One response serves all partitions that wake in this round. */
static void follow_wake(void *arg)
{
    struct follow *f = arg;
    node_follow_ready(f);
    if (f->session->request_id != 0)
        kb_timer_arm(f->session->timer, 0);
}

static struct follow *follow_of(struct session *s, const struct kb_uuid *topic_id, int32_t index)
{
    struct follow *f = NULL;
    uint8_t key[20];
    make_key(key, topic_id, index);
    HASH_FIND(hh, s->follows, key, sizeof(key), f);
    return f;
}

static struct follow *follow_new(struct session *s, const struct kb_uuid *topic_id, int32_t index)
{
    struct follow *f = kb_new(struct follow);
    f->session = s;
    f->topic_id = *topic_id;
    f->index = index;
    f->sent_start = -1;
    f->ticket = (struct node_throttle_ticket){.granted = follow_wake, .arg = f};
    make_key(f->key, topic_id, index);
    HASH_ADD(hh, s->follows, key, sizeof(f->key), f);
    return f;
}

/* Polls do not name an idle partition, so only the link knows how recently it was followed. Call
 * this before the link stops following it in that epoch. */
static void keep_last_poll(const struct follow *f)
{
    if (f->partition != NULL && f->partition->state == NODE_PARTITION_OPEN)
        rep_follower_last_poll(f->partition->rep, &f->fetch, f->session->link->polled_ms);
}

static void take_partition(struct session *s, const Kvorum__FetchPartition *q)
{
    struct node *n = s->link->node;
    struct kb_uuid topic_id;
    if (!q->has_topic_id || q->topic_id.len != 16)
        return;
    memcpy(topic_id.bytes, q->topic_id.data, 16);
    struct follow *f = follow_of(s, &topic_id, q->partition);
    if (f != NULL && (q->forget || q->leader_epoch != f->fetch.leader_epoch))
        keep_last_poll(f);
    if (q->forget) {
        if (f != NULL)
            node_follow_free(f);
        return;
    }
    if (f == NULL)
        f = follow_new(s, &topic_id, q->partition);
    if (f->partition == NULL) {
        f->partition = node_partition_find(n, &topic_id, q->partition);
        if (f->partition != NULL)
            LIST_INSERT_HEAD(&f->partition->follows, f, of_partition);
    }
    node_follow_cancel_read(f);
    if (f->in_flight && f->position == q->fetch_offset)
        node_follow_arrived(f);
    f->rewound = f->position > q->fetch_offset;
    f->refused = f->rewound && f->fetch.offset == q->fetch_offset &&
                 f->fetch.leader_epoch == q->leader_epoch;
    f->fetch = (struct rep_fetch){
        .follower = s->link->peer_id,
        .broker_epoch = (int64_t)s->link->peer_broker_epoch,
        .link = s->link->number,
        .leader_epoch = q->leader_epoch,
        .offset = q->fetch_offset,
        .last_epoch = q->last_fetched_epoch,
        .high_watermark = q->high_watermark,
        .partition_epoch = q->partition_epoch,
        .ends = {.written = q->written, .durable = q->durable, .log_start = q->log_start},
        .skips_tiered = q->skips_tiered,
        .came_ms = node_now(n),
    };
    f->sent_hw = q->high_watermark;
    if (q->has_leader_log_start) /* what was sent may have been dropped (seed 7622) */
        f->sent_start = q->leader_log_start;
    f->position = q->fetch_offset;
    f->max_bytes = q->has_max_bytes ? q->max_bytes : SIZE_MAX;
    f->fresh = true;
    f->in_flight = false;
    node_follow_stored(f);
    node_follow_ready(f);
}

void node_replicate_fetch(struct node *n, const struct node_message *msg)
{
    const Kvorum__FetchRequest *q = msg->m->fetch_request;
    struct session *s = node_replicate_session(msg->link);
    if (s->next_id != 0 || msg->request_id == 0 ||
        HASH_COUNT(s->follows) + q->n_partitions > FOLLOWS_MAX) {
        kb_log_rate_warn(&n->link_rate, node_now(n), "replicate", "event=%s follower=%d",
                         s->next_id != 0 ? "too_many_polls" : "bad_poll", msg->peer->id);
        kb_conn_close(msg->link->conn);
        return;
    }
    if (q->has_broker_epoch)
        msg->link->peer_broker_epoch = q->broker_epoch;
    for (size_t i = 0; i < q->n_partitions; i++)
        take_partition(s, q->partitions[i]);
    msg->link->polled_ms = node_now(n);
    uint32_t wait_ms = q->max_wait_ms < NODE_FETCH_WAIT_MS ? q->max_wait_ms : NODE_FETCH_WAIT_MS;
    s->max_bytes = q->max_bytes < NODE_FETCH_BYTES ? q->max_bytes : NODE_FETCH_BYTES;
    if (s->request_id != 0) {
        s->next_id = msg->request_id;
        s->next_wait_ms = wait_ms;
        s->deadline_ms = node_now(n);
    } else {
        s->request_id = msg->request_id;
        s->deadline_ms = node_now(n) + wait_ms;
    }
    node_replicate_respond(s);
}

uint64_t node_replicate_polled_ms(const struct node_partition *p, int32_t node_id)
{
    const struct follow *f = NULL;
    uint64_t last_ms = 0;
    LIST_FOREACH(f, &p->follows, of_partition)
    {
        const struct node_link *l = f->session->link;
        if (f->fetch.follower == node_id && f->fetch.leader_epoch == rep_leader_epoch(p->rep) &&
            l->polled_ms > last_ms)
            last_ms = l->polled_ms;
    }
    return last_ms;
}

/* Returns the link with this number if the follower's present incarnation follows this leader epoch
 * on it, and otherwise NULL. */
static const struct node_link *followed_on(const struct node_partition *p, int32_t node_id,
                                           uint64_t link)
{
    const struct meta_broker *b = meta_image_broker(p->node->image, node_id);
    const struct follow *f = NULL;
    LIST_FOREACH(f, &p->follows, of_partition)
    {
        const struct node_link *l = f->session->link;
        if (f->fetch.follower == node_id && l->number == link && l->state == NODE_LINK_OPEN &&
            f->fetch.leader_epoch == rep_leader_epoch(p->rep) && b != NULL &&
            f->fetch.broker_epoch == (int64_t)b->epoch)
            return l;
    }
    return NULL;
}

uint64_t node_replicate_heard_ms(const struct node_partition *p, int32_t node_id, uint64_t link)
{
    const struct node_link *l = followed_on(p, node_id, link);
    return l != NULL ? l->polled_ms : 0;
}

uint64_t node_replicate_receiving_ms(void *partition, int32_t node_id)
{
    const struct node_partition *p = partition;
    const struct node_peer *peer = node_peer_find(p->node, node_id);
    const struct node_link *l = peer != NULL ? peer->accepted[NODE_DATA] : NULL;
    return l != NULL ? l->receiving_ms : 0;
}

static void take_disk_state(struct node *n, struct node_link *l, bool stalled)
{
    struct node_partition *p = NULL;
    if (l->disk_stalled == stalled)
        return;
    l->disk_stalled = stalled;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (p->state == NODE_PARTITION_OPEN && rep_is_leader(p->rep))
            node_partition_refresh(p);
    }
}

void node_replicate_durable(struct node *n, const struct node_message *msg)
{
    const Kvorum__DurableReport *q = msg->m->durable_report;
    if (q->has_disk_stalled)
        take_disk_state(n, msg->link, q->disk_stalled);
    msg->link->crowded_dirs = 0;
    for (size_t i = 0; i < q->n_crowded_directories; i++) {
        struct kb_uuid id;
        if (kc_uuid_get(true, &q->crowded_directories[i], &id) == 0)
            msg->link->crowded_dirs |= node_directory_bit(n, msg->peer->id, &id);
    }
    for (size_t i = 0; i < q->n_items; i++) {
        const Kvorum__DurableReport__Item *item = q->items[i];
        struct kb_uuid topic_id;
        struct rep_effects fx;
        if (!item->has_topic_id || item->topic_id.len != 16)
            continue;
        memcpy(topic_id.bytes, item->topic_id.data, 16);
        struct node_partition *p = node_partition_find(n, &topic_id, item->partition);
        if (p == NULL || p->state != NODE_PARTITION_OPEN)
            continue;
        struct rep_fetch report = {
            .follower = msg->peer->id,
            .broker_epoch = (int64_t)msg->link->peer_broker_epoch,
            .link = msg->link->number,
            .leader_epoch = item->leader_epoch,
            .partition_epoch = item->partition_epoch,
            .ends = {.written = item->written,
                     .durable = item->durable,
                     .log_start = item->log_start},
        };
        /* The last request may be judged again, or has not been judged yet: by then this is known.
         */
        struct session *s = msg->link->fetch_session;
        struct follow *f = s != NULL ? follow_of(s, &topic_id, item->partition) : NULL;
        if (f != NULL && f->fetch.leader_epoch == report.leader_epoch) {
            f->fetch.ends = report.ends;
            f->fetch.partition_epoch = report.partition_epoch;
            node_follow_stored(f);
        }
        rep_follower_durable(p->rep, &report, node_now(n), &fx);
        node_partition_run(p, &fx);
    }
}

void node_replicate_wake(struct node_partition *p)
{
    struct follow *f = NULL;
    LIST_FOREACH(f, &p->follows, of_partition)
    {
        follow_wake(f);
    }
}

/* ---- ends
 * ---------------------------------------------------------------------------------------------------
 */

void node_replicate_forget(struct node_partition *p)
{
    struct follow *f = NULL;
    struct follow *next = NULL;
    for (f = LIST_FIRST(&p->follows); f != NULL; f = next) {
        next = LIST_NEXT(f, of_partition);
        if (p->leaving || p->state == NODE_PARTITION_CLOSING) {
            node_throttle_release(&f->ticket);
            node_follow_cancel_read(f);
            LIST_REMOVE(f, of_partition);
            f->partition = NULL;
        }
        /* The role changed: whoever follows here is told so. */
        follow_wake(f);
    }
}

void node_replicate_link_closed(struct node *n, struct node_link *l)
{
    const struct session *s = l->fetch_session;
    for (const struct follow *f = s != NULL ? s->follows : NULL; f != NULL; f = f->hh.next)
        keep_last_poll(f);
    node_replicate_link_free(l);
    if (!node_links_stopped(n)) /* the next one says so anew, or else it is over */
        take_disk_state(n, l, false);
}
