/* Decides when a follower's long poll gets its response, and builds it. */
#include "broker/node/partition/replicate_private.h"

#include "proto/base/minmax.h"
#include "proto/base/mutant.h"
#include "replication/log/cache.h"

enum {
    ITEMS_MAX = 4096,              /* partitions in one answer */
    PRODUCERS_BYTES_MAX = 1 << 20, /* told of with one reset: some 10,000 */
    HW_DELAY_MS = 5, /* a new high watermark waits so long for records to travel with (3.4) */
};

void node_follow_ready(struct follow *f)
{
    if (f->ready)
        return;
    f->ready = true;
    TAILQ_INSERT_TAIL(&f->session->ready, f, ready_entries);
}

/* No room in this answer: it is soon the first of one, where any batch fits. */
static void put_off(struct follow *f)
{
    f->put_off++;
    node_follow_ready(f);
}

/* The order of the list will not do: what is written all the time is ready again before a read has
 * found that there is no room. */
static void longest_waiting_first(struct session *s)
{
    struct follow *first = TAILQ_FIRST(&s->ready);
    struct follow *f = NULL;
    if (first == NULL)
        return;
    TAILQ_FOREACH(f, &s->ready, ready_entries)
    {
        if (f->put_off > first->put_off)
            first = f;
    }
    first->put_off = 0;
    TAILQ_REMOVE(&s->ready, first, ready_entries);
    TAILQ_INSERT_HEAD(&s->ready, first, ready_entries);
}

static void unmark_ready(struct follow *f)
{
    if (!f->ready)
        return;
    f->ready = false;
    TAILQ_REMOVE(&f->session->ready, f, ready_entries);
}

static void hw_delay(struct follow *f)
{
    struct session *s = f->session;
    if (f->hw_state == HW_DELAYED)
        return;
    if (TAILQ_EMPTY(&s->delayed))
        kb_timer_arm(s->hw_timer, HW_DELAY_MS);
    f->hw_state = HW_DELAYED;
    TAILQ_INSERT_TAIL(&s->delayed, f, delayed_entries);
}

static void hw_clear(struct follow *f)
{
    if (f->hw_state == HW_DELAYED)
        TAILQ_REMOVE(&f->session->delayed, f, delayed_entries);
    if (f->hw_state == HW_DELAYED && TAILQ_EMPTY(&f->session->delayed))
        kb_timer_cancel(f->session->hw_timer);
    f->hw_state = HW_NONE;
}

static void on_hw_timer(void *arg)
{
    struct session *s = arg;
    struct follow *f = NULL;
    while ((f = TAILQ_FIRST(&s->delayed)) != NULL) {
        hw_clear(f);
        f->hw_state = HW_DUE;
        node_follow_ready(f);
    }
    node_replicate_respond(s);
}

static void pace_arm(struct session *s)
{
    uint64_t now_ms = node_now(s->link->node);
    if (!TAILQ_EMPTY(&s->paused))
        kb_timer_arm(s->pace_timer, s->pace.resume_ms > now_ms ? s->pace.resume_ms - now_ms : 1);
}

static void set_paused(struct follow *f, bool paused)
{
    if (paused && !f->paused) {
        TAILQ_INSERT_TAIL(&f->session->paused, f, paused_entries);
        pace_arm(f->session);
    } else if (!paused && f->paused) {
        TAILQ_REMOVE(&f->session->paused, f, paused_entries);
    }
    f->paused = paused;
}

static void on_pace_timer(void *arg)
{
    struct session *s = arg;
    struct follow *f = NULL;
    uint64_t bytes = 0;
    while (node_now(s->link->node) >= s->pace.resume_ms &&
           bytes < node_catch_up_turn_bytes(&s->pace) && (f = TAILQ_FIRST(&s->paused)) != NULL) {
        bytes += f->catch_up.backlog_bytes;
        set_paused(f, false);
        node_follow_ready(f);
    }
    node_replicate_respond(s);
    pace_arm(s);
}

/* By the log's average record. */
static uint64_t backlog_bytes(const struct follow *f, int64_t hw)
{
    const struct log *log = f->partition->log;
    int64_t records = log_end_offset(log) - log_start_offset(log);
    if (f->fetch.offset >= hw || records <= 0)
        return 0;
    return (uint64_t)((double)log_size_bytes(log) / (double)records *
                      (double)kb_min((uint64_t)(hw - f->fetch.offset), (uint64_t)records));
}

/* How many bytes the pacing allows; 0 if the read must wait. A partition that refuses writes for
 * lack of replicas is never paced. */
static size_t take_turn(struct follow *f, int64_t hw)
{
    struct session *s = f->session;
    node_catch_up_lacks(&f->catch_up, f->fetch.offset, hw, backlog_bytes(f, hw));
    if (!f->catch_up.behind)
        return SIZE_MAX;
    uint64_t now_ms = node_now(s->link->node);
    bool paced = node_catch_up_is_paced(&s->pace, &f->catch_up, f->fetch.offset, hw, now_ms) &&
                 rep_check_append(f->partition->rep, -1, now_ms) == REP_APPEND_OK;
    size_t allowed = paced ? node_catch_up_begin(&s->pace, &f->catch_up, now_ms) : SIZE_MAX;
    set_paused(f, allowed == 0);
    return allowed;
}

/* A partition has one read in flight, so that must grow with the link's round trip. It leaves a
 * part of the response to the other partitions. */
static size_t window_bytes(const struct session *s)
{
    enum { MS_PER_SHARE = 5, SHARES_MAX = NODE_FETCH_BYTES / NODE_FETCH_PARTITION_BYTES - 2 };
    uint64_t shares = s->round_trip_ms / MS_PER_SHARE;
    return NODE_FETCH_PARTITION_BYTES * (shares < 1            ? 1
                                         : shares < SHARES_MAX ? shares
                                                               : SHARES_MAX);
}

/* How many bytes the next read may have; 0 if it must wait. A throttle replaces the pacing. */
static size_t read_allowance(struct follow *f, int64_t hw)
{
    const struct node_partition *p = f->partition;
    const struct meta_partition *m =
        p->leader_throttled ? meta_image_partition(p->node->image, &p->topic_id, p->index) : NULL;
    bool throttled = m != NULL &&
                     node_throttle_applies(m, META_LEADER_THROTTLED, f->fetch.follower);
    size_t allowed = node_throttle_acquire(throttled ? p->node->replicas->leader_throttle : NULL,
                                           &f->ticket);
    if (allowed > f->max_bytes)
        allowed = f->max_bytes;
    if (allowed == SIZE_MAX)
        allowed = take_turn(f, hw);
    return kb_min(allowed, window_bytes(f->session));
}

void node_follow_arrived(struct follow *f)
{
    struct session *s = f->session;
    uint64_t now_ms = node_now(s->link->node);
    if (s->round_trip_ms == 0 || now_ms - f->sent_ms + 1 < s->round_trip_ms)
        s->round_trip_ms = now_ms - f->sent_ms + 1;
    node_catch_up_arrived(
        &s->pace, &f->catch_up,
        (struct node_catch_up_arrival){f->sent_ms, now_ms, s->round_trip_ms, window_bytes(s)});
}

void node_follow_stored(struct follow *f)
{
    struct session *s = f->session;
    if (s->pace.sending == NULL || f->partition == NULL ||
        f->partition->state != NODE_PARTITION_OPEN)
        return;
    bool synced = log_get_config(f->partition->log)->flush_messages <= 1;
    int64_t stored = synced ? f->fetch.ends.durable : f->fetch.ends.written;
    if (node_catch_up_stored(&s->pace, &f->catch_up, stored, node_now(s->link->node)))
        pace_arm(s);
}

static void read_begun(struct follow *f)
{
    struct session *s = f->session;
    f->reading = true;
    if (s->reads++ == 0 && s->link->node->dirs_count > 1)
        kb_timer_arm(s->late_timer, NODE_READ_LATE_MS);
    s->reads_bytes += f->read.max_bytes;
}

static void read_ended(struct follow *f)
{
    struct session *s = f->session;
    f->reading = false;
    if (f->late) {
        f->late = false;
        s->late_reads[f->partition->dir->disk]--;
        return;
    }
    s->reads--;
    s->reads_bytes -= f->read.max_bytes;
    if (s->reads == 0 && kb_timer_armed(s->late_timer))
        kb_timer_cancel(s->late_timer);
}

/* One disk must not hold up the partitions of the others. What it reads joins a later response. */
static void on_late_timer(void *arg)
{
    struct session *s = arg;
    for (struct follow *f = s->follows; f != NULL; f = f->hh.next) {
        if (!f->reading || f->late)
            continue;
        read_ended(f);
        f->reading = f->late = true;
        s->late_reads[f->partition->dir->disk]++;
    }
    node_replicate_respond(s);
}

void node_follow_cancel_read(struct follow *f)
{
    if (!f->reading)
        return;
    log_read_cancel(&f->read);
    read_ended(f);
}

void node_follow_free(struct follow *f)
{
    node_follow_cancel_read(f);
    kb_chain_release(&f->read.records);
    unmark_ready(f);
    hw_clear(f);
    node_throttle_release(&f->ticket);
    set_paused(f, false);
    if (f->partition != NULL)
        LIST_REMOVE(f, of_partition);
    HASH_DEL(f->session->follows, f);
    (void)kb_free(f);
}

/* ---- building an answer
 * ----------------------------------------------------------------------------- */

static Kvorum__FetchResponse__Item *add_item(struct session *s, const struct follow *f)
{
    Kvorum__FetchResponse__Item *item = kb_arena_new(&s->arena, Kvorum__FetchResponse__Item);
    KB_ASSERT(item != NULL);
    kvorum__fetch_response__item__init(item);
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    kb_array_reserve(s->items, s->items_count, s->items_capacity);
    s->items[s->items_count++] = item;
    item->has_topic_id = 1;
    item->topic_id.data = kb_arena_memdup(&s->arena, f->topic_id.bytes, 16);
    item->topic_id.len = 16;
    item->has_partition = 1;
    item->partition = f->index;
    item->has_leader_epoch = 1;
    item->leader_epoch = f->fetch.leader_epoch;
    item->has_fetch_offset = 1;
    item->fetch_offset = f->fetch.offset;
    return item;
}

static void add_error(struct session *s, struct follow *f, enum kw_error error)
{
    Kvorum__FetchResponse__Item *item = add_item(s, f);
    item->has_error = 1;
    item->error = error;
}

static enum kw_error fetch_error(enum rep_fetch_result r)
{
    switch (r) {
    case REP_FETCH_NOT_LEADER:
        return KW_NOT_LEADER_OR_FOLLOWER;
    case REP_FETCH_FENCED_EPOCH:
        return KW_FENCED_LEADER_EPOCH;
    case REP_FETCH_UNKNOWN_EPOCH:
        return KW_UNKNOWN_LEADER_EPOCH;
    case REP_FETCH_NOT_REPLICA:
    case REP_FETCH_PURGING:
        return KW_REPLICA_NOT_AVAILABLE;
    case REP_FETCH_STALE_BROKER:
        return KW_STALE_BROKER_EPOCH;
    default:
        return KW_UNKNOWN_SERVER_ERROR;
    }
}

/* The follower must begin at `offset`. What lies below it will never be replayed there: the bytes
 * that come along say what is known of the producers of that (10.2). */
static void add_reset(struct session *s, struct follow *f, int64_t offset)
{
    struct node_partition *p = f->partition;
    struct kb_buf producers = {0};
    size_t taken = (size_t)s->payload.size + s->reads_bytes;
    if (log_producers(p->log) != NULL && offset <= rep_hw(p->rep) &&
        !KB_MUTANT("reset-forgets-producers"))
        (void)log_producers_serialize_below(log_producers(p->log), offset, PRODUCERS_BYTES_MAX,
                                            &producers);
    if (taken > 0 && taken + producers.size > s->max_bytes) {
        put_off(f);
    } else {
        Kvorum__FetchResponse__Item *item = add_item(s, f);
        item->has_reset_offset = 1;
        item->reset_offset = offset;
        item->has_records_size = 1;
        item->records_size = (uint32_t)producers.size;
        kb_chain_add_copy(&s->payload, producers.data, producers.size);
    }
    kb_buf_release(&producers);
}

static void take_records(struct follow *f, const struct rep_fetch_answer *a)
{
    struct session *s = f->session;
    struct log_epochs epochs = {0};
    if (f->read.records.size > 0)
        node_upkeep_hooks(f->partition)->read_ended(f->partition, &f->read, LOG_READ_OK);
    /* Below the start only the base of the batch that holds it will do. */
    if (f->fetch.offset < a->log_start && f->read.records.size > 0 &&
        f->read.first_offset != f->fetch.offset) {
        kb_chain_release(&f->read.records);
        add_reset(s, f, a->log_start);
        return;
    }
    if (f->read.records.size > 0)
        log_epochs_tell(f->partition->log, f->fetch.offset, f->read.next_offset,
                        f->fetch.last_epoch, NODE_EPOCHS_TOLD_MAX, &epochs);
    if (s->items_count > 0 && s->epochs_told + epochs.count > NODE_EPOCHS_TOLD_MAX) {
        kb_chain_release(&f->read.records);
        put_off(f);
        log_epochs_release(&epochs);
        return;
    }
    Kvorum__FetchResponse__Item *item = add_item(s, f);
    bool told = node_epochs_tell(&epochs, &s->arena, item);
    KB_ASSERT(told);
    s->epochs_told += epochs.count;
    log_epochs_release(&epochs);
    item->has_high_watermark = 1;
    item->high_watermark = a->high_watermark;
    item->has_log_start = 1;
    item->log_start = a->log_start;
    item->has_epoch_start = 1;
    item->epoch_start = a->epoch_start;
    item->has_replicated = log_get_config(f->partition->log)->cleanup_compact;
    item->replicated = rep_replicated_offset(f->partition->rep);
    item->purged_below = rep_purged_below(f->partition->rep);
    item->has_purged_below = item->purged_below > 0;
    item->has_records_size = 1;
    item->records_size = (uint32_t)f->read.records.size;
    f->sent_hw = a->high_watermark;
    f->sent_start = a->log_start;
    f->in_flight = f->read.records.size > 0;
    if (f->in_flight) {
        f->position = f->read.next_offset;
        f->sent_ms = node_now(s->link->node);
        node_throttle_charge(&f->ticket, (size_t)f->read.records.size,
                             f->position >= a->high_watermark);
        node_catch_up_sent(&s->pace, &f->catch_up, f->fetch.offset, f->position,
                           (size_t)f->read.records.size, a->high_watermark);
        if (f->position > a->high_watermark)
            node_catch_up_awaited(&s->pace, f->sent_ms);
    }
    f->item = item;
    f->next_served = s->served;
    s->served = f;
    hw_clear(f);
    kb_chain_move(&s->payload, &f->read.records);
}

static void judge(struct follow *f);
static void read_failed(struct follow *f, int result);

static void on_read(struct log_read *r, int result)
{
    struct follow *f = r->user;
    struct session *s = f->session;
    read_ended(f);
    if (result == LOG_READ_OK && f->read.records.size == 0) {
        put_off(f); /* its next batch is larger than what was left */
    } else if (result == LOG_READ_OK) {
        judge(f);
    } else {
        kb_chain_release(&f->read.records);
        read_failed(f, result);
    }
    if (s->reads == 0)
        node_replicate_respond(s);
}

/* Bytes that fail their checksum are never an end of the log (10.4): this replica stops. */
static void read_failed(struct follow *f, int result)
{
    struct node_partition *p = f->partition;
    add_error(f->session, f, KW_UNKNOWN_SERVER_ERROR);
    if (p != NULL && p->state == NODE_PARTITION_OPEN)
        node_upkeep_hooks(p)->read_ended(p, &f->read, result);
}

/* Start reading what the follower lacks. False if that is neither cached nor written yet. */
static bool read_for(struct follow *f, const struct rep_fetch_answer *a)
{
    struct session *s = f->session;
    struct node_partition *p = f->partition;
    size_t taken = (size_t)s->payload.size + s->reads_bytes;
    size_t left = taken < s->max_bytes ? s->max_bytes - taken : 0;
    int64_t from = f->fetch.offset;
    if (from >= a->high_watermark) /* before it is put off, or pacing would never make room */
        node_catch_up_awaited(&s->pace, node_now(p->node));
    if (left == 0 && taken > 0) {
        put_off(f);
        return true;
    }
    size_t allowed = read_allowance(f, a->high_watermark);
    if (allowed == 0)
        return true;
    f->read = (struct log_read){
        .offset = from < log_start_offset(p->log) ? log_start_offset(p->log) : from,
        .bound_offset = rep_log_end(p->rep),
        .max_bytes = left < allowed ? left : allowed,
        .min_one = taken == 0,
        .doubted = f->refused,
        .done = on_read,
        .user = f,
    };
    bool cached = !f->refused && log_read_tail(p->log, &f->read);
    if (!cached && from >= a->bound)
        return false;
    if (!cached && s->late_reads[p->dir->disk] > 0) { /* the follower backs off and asks again */
        add_error(s, f, KW_KAFKA_STORAGE_ERROR);
        return true;
    }
    int r = cached ? LOG_READ_OK : log_read(p->log, &f->read);
    if (r == LOG_READ_PENDING) {
        read_begun(f);
        return true;
    }
    if (r == LOG_READ_OK) {
        if (f->read.records.size == 0 && taken > 0)
            put_off(f); /* its next batch is larger than what is left */
        take_records(f, a);
    } else {
        read_failed(f, r);
    }
    return true;
}

/* The follower's position is valid: send it whatever is new. */
static void send_news(struct follow *f, const struct rep_fetch_answer *a)
{
    bool hw_moved = a->high_watermark > f->sent_hw; /* it may know a higher one than we do */
    if (f->in_flight) /* it would discard a second response to the same position */
        return;
    if (f->max_bytes != 0 && f->fetch.offset < rep_log_end(f->partition->rep) && read_for(f, a))
        return;
    if (a->log_start != f->sent_start || (hw_moved && f->hw_state == HW_DUE))
        take_records(f, a);
    else if (hw_moved)
        hw_delay(f);
}

/* Ask the replica about this follower's position (again, after a read) and say what it answers. */
static void judge(struct follow *f)
{
    struct session *s = f->session;
    struct node_partition *p = f->partition;
    struct rep_fetch_answer answer;
    struct rep_effects fx;
    bool have_bytes = f->read.records.size > 0;
    if (p == NULL || p->state != NODE_PARTITION_OPEN) {
        kb_chain_release(&f->read.records);
        add_error(s, f, KW_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    /* Only what came in just now says anything about the follower. */
    bool fresh = f->fresh;
    enum rep_fetch_result r = fresh ? rep_follower_fetch(p->rep, &f->fetch, node_now(p->node),
                                                         &answer, &fx)
                                    : rep_follower_again(p->rep, &f->fetch, &answer);
    f->fresh = false;
    switch (r) {
    case REP_FETCH_OK:
        if (have_bytes)
            take_records(f, &answer);
        else
            send_news(f, &answer);
        break;
    case REP_FETCH_DIVERGING: {
        Kvorum__FetchResponse__Item *item = add_item(s, f);
        item->has_diverging_epoch = 1;
        item->diverging_epoch = answer.diverging.epoch;
        item->has_diverging_end = 1;
        item->diverging_end = answer.diverging.end_offset;
        if (KB_MUTANT("hw-raised-before-cut"))
            item->has_high_watermark = 1, item->high_watermark = rep_hw(p->rep);
        break;
    }
    case REP_FETCH_RESET:
        add_reset(s, f, answer.reset_offset);
        break;
    case REP_FETCH_STALE_LINK:
        break;
    case REP_FETCH_INVALID:
        kb_log_rate_warn(&p->node->link_rate, node_now(p->node), "replicate",
                         "event=bad_fetch tp=%s-%d follower=%d", p->topic, p->index,
                         f->fetch.follower);
        add_error(s, f, KW_INVALID_REQUEST);
        break;
    default:
        add_error(s, f, fetch_error(r));
        break;
    }
    if (!(r == REP_FETCH_OK && have_bytes))
        kb_chain_release(&f->read.records);
    if (fresh)
        node_partition_run(p, &fx);
}

/* A response that leaves anyway saves them one of their own. */
static void add_delayed_hws(struct session *s)
{
    struct follow *f = NULL;
    struct follow *next = NULL;
    TAILQ_FOREACH_SAFE(f, &s->delayed, delayed_entries, next)
    {
        if (s->items_count == 0 || s->items_count >= ITEMS_MAX)
            return;
        if (f->ready || f->reading)
            continue;
        hw_clear(f);
        f->hw_state = HW_DUE;
        judge(f);
    }
}

/* With id 0 the response is streamed. */
static void send_items(struct session *s, uint64_t id)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__FetchResponse body = KVORUM__FETCH_RESPONSE__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_FETCH_RESPONSE;
    m.fetch_response = &body;
    body.items = s->items;
    body.n_items = s->items_count;
    if (id != 0)
        node_link_answer(s->link, id, &m, &s->payload);
    else
        node_link_send(s->link, &m, &s->payload);
    s->payload = (struct kb_chain){0};
    s->items_count = s->epochs_told = 0;
    kb_arena_reset(&s->arena);
}

static void send_answer(struct session *s)
{
    uint64_t id = s->request_id;
    s->request_id = 0;
    s->streamed_bytes = 0;
    kb_timer_cancel(s->timer);
    send_items(s, id);
    if (s->next_id != 0) {
        s->request_id = s->next_id;
        s->next_id = 0;
        s->deadline_ms = node_now(s->link->node) + s->next_wait_ms;
        kb_timer_arm(s->timer, 0);
    }
}

/* Something is ready and a poll is parked: judge all that is ready, then answer once the reads are
 * in. */
void node_replicate_respond(struct session *s)
{
    struct follow *f = NULL;
    uint64_t now_ms = node_now(s->link->node);
    if (s->request_id == 0 || s->reads > 0 || s->building)
        return;
    if (s->items_count > 0) { /* the reads are in; what became ready meanwhile comes next */
        send_answer(s);
        return;
    }
    /* Records in an overtaken poll would cause another overtaking request, and so on. */
    if (s->next_id != 0) {
        send_answer(s);
        return;
    }
    s->building = true;
    s->served = NULL;
    longest_waiting_first(s);
    struct ready_head batch = TAILQ_HEAD_INITIALIZER(batch);
    TAILQ_CONCAT(&batch, &s->ready, ready_entries);
    while ((f = TAILQ_FIRST(&batch)) != NULL) {
        TAILQ_REMOVE(&batch, f, ready_entries);
        f->ready = false;
        if (s->items_count >= ITEMS_MAX)
            node_follow_ready(f);
        else if (!f->reading)
            judge(f);
    }
    add_delayed_hws(s);
    s->building = false;
    if (s->reads > 0)
        return;
    if (now_ms < s->deadline_ms && node_stream_advance(s)) {
        send_items(s, 0);
        kb_timer_arm(s->timer, TAILQ_EMPTY(&s->ready) ? s->deadline_ms - now_ms : 0);
    } else if (s->items_count > 0 || now_ms >= s->deadline_ms) {
        send_answer(s);
    } else {
        kb_timer_arm(s->timer, s->deadline_ms - now_ms);
    }
}

static void on_timer(void *arg)
{
    node_replicate_respond(arg);
}

struct session *node_replicate_session(struct node_link *l)
{
    struct session *s = l->fetch_session;
    if (s != NULL)
        return s;
    s = kb_new(struct session);
    s->link = l;
    TAILQ_INIT(&s->ready);
    TAILQ_INIT(&s->delayed);
    TAILQ_INIT(&s->paused);
    s->pace_timer = kb_timer_new(l->node->env, on_pace_timer, s);
    s->late_timer = kb_timer_new(l->node->env, on_late_timer, s);
    s->hw_timer = kb_timer_new(l->node->env, on_hw_timer, s);
    kb_arena_init(&s->arena, 4U << 20);
    s->timer = kb_timer_new(l->node->env, on_timer, s);
    l->fetch_session = s;
    return s;
}

void node_replicate_link_free(struct node_link *l)
{
    struct session *s = l->fetch_session;
    struct follow *f = NULL;
    struct follow *next = NULL;
    if (s == NULL)
        return;
    HASH_ITER(hh, s->follows, f, next)
    {
        node_follow_free(f);
    }
    (void)kb_timer_free(s->timer);
    (void)kb_timer_free(s->hw_timer);
    (void)kb_timer_free(s->late_timer);
    (void)kb_timer_free(s->pace_timer);
    (void)kb_free(s->items);
    kb_chain_release(&s->payload);
    kb_arena_release(&s->arena);
    l->fetch_session = kb_free(s);
}
