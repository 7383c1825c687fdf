#include <event2/event.h>
#include <sys/uio.h>

#include "broker/server/net/private.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/queue.h"

/* Bytes to frames. One readv takes {rest of the frame in work, scratch}: many small frames per
 * call, a large frame straight into its buffer. */

#define READS_PER_EVENT 4 /* then other connections get their turn */
/* While connections wait for memory: */
#define STALL_CHECK_MS 200
#define STALL_LIMIT_US (10 * 1000000ull)      /* a frame that does not grow for so long is closed */
#define STALL_SMALL_LIMIT_US (2 * 1000000ull) /* also if small frames wait, */
#define FRAME_LIMIT_US (30 * 1000000ull)      /* and one that is not whole after this */
/* Each class of frames has its own queue, and leaves a part of the budget to each smaller class.
 * So neither a backlog of batches nor a client that only announces 64 MB holds up heartbeats. */
#define MEDIUM_FRAME_BYTES ((size_t)32 * 1024)
#define LARGE_FRAME_BYTES ((size_t)256 * 1024)
#define RESERVE_PARTS 16
/* Of the first frame on an accepted control connection: no budget bounds what strangers send. */
#define FIRST_FRAME_BYTES ((uint32_t)64 * 1024)

void srv_conn_reading(struct srv_conn *c, bool on)
{
    if (c->read_event == NULL)
        return;
    if (on)
        (void)event_add(c->read_event, NULL);
    else
        (void)event_del(c->read_event);
    c->reading_off = !on;
}

static enum srv_frame_class class_of(const struct srv_conn *c)
{
    if (c->frame_size > LARGE_FRAME_BYTES)
        return SRV_FRAME_LARGE;
    return c->frame_size > MEDIUM_FRAME_BYTES ? SRV_FRAME_MEDIUM : SRV_FRAME_SMALL;
}

/* Its place in the queue of frames like the one whose size it knows. */
static struct srv_conn_list *queue_of(const struct srv_conn *c)
{
    return &c->net->blocked[class_of(c)];
}

static struct kb_block *rest_free(struct srv_net *net, struct kb_block *rest)
{
    if (rest == NULL)
        return NULL;
    KB_ASSERT(rest->capacity <= net->rest_bytes);
    net->rest_bytes -= rest->capacity;
    return kb_block_unref(rest);
}

void srv_conn_forget_input(struct srv_conn *c)
{
    if (c->blocked)
        TAILQ_REMOVE(queue_of(c), c, blocked_link);
    c->blocked = false;
    c->frame = srv_conn_is_carrier(c) ? NULL : kb_block_unref(c->frame);
    c->rest = rest_free(c->net, c->rest);
    c->sized = false;
    c->prefix_size = 0;
}

bool srv_conn_deliverable(const struct srv_conn *c)
{
    return c->state == SRV_CONN_OPEN && !c->paused && !c->blocked && !c->ending;
}

/* What frames of this size may use of their budget. */
static size_t frames_limit(const struct srv_conn *c)
{
    size_t limit = c->options.budget->limit_bytes;
    return limit - limit / RESERVE_PARTS * class_of(c);
}

/* Somebody has been refused by this budget and waits: no overtaking, or a large frame would
 * starve. */
static bool others_wait(const struct srv_conn *c)
{
    const struct srv_conn *other = NULL;
    TAILQ_FOREACH(other, queue_of(c), blocked_link)
    {
        if (other->options.budget == c->options.budget)
            return other != c;
    }
    return false;
}

static void block(struct srv_conn *c)
{
    KB_ASSERT(!c->blocked);
    KB_ASSERT(c->frame == NULL);
    c->blocked = true;
    TAILQ_INSERT_TAIL(queue_of(c), c, blocked_link);
    if (!kb_timer_armed(c->net->stall_timer))
        kb_timer_arm(c->net->stall_timer, STALL_CHECK_MS);
}

/* It is never going to fit. */
static bool never_fits(const struct srv_conn *c)
{
    return kb_pool_cost(c->frame_size) > frames_limit(c);
}

/* A link between brokers must not end for that: what a leader has taken, followers can have. */
static bool passes_uncounted(const struct srv_conn *c)
{
    return c->options.budget == NULL || (c->options.flow == NULL && never_fits(c));
}

static struct kb_block *take_block(struct srv_conn *c, struct kb_budget *budget)
{
    return srv_conn_is_proxy(c) ? srv_proxy_frame_buffer(c, budget)
                                : kb_pool_take(c->net->pool, c->frame_size, budget);
}

/* Its buffer, if the budgets allow it now. */
static struct kb_block *frame_buffer(struct srv_conn *c)
{
    struct kb_budget *budget = c->options.budget;
    if (passes_uncounted(c))
        return take_block(c, NULL);
    size_t limit = frames_limit(c);
    size_t cost = kb_pool_cost(c->frame_size);
    if (c->options.flow != NULL && kb_flow_applies(c->options.flow, KB_FLOW_STOP_REQUESTS))
        return NULL;
    if (budget->used_bytes > limit || cost > limit - budget->used_bytes) {
        kb_budget_await(budget, cost + (budget->limit_bytes - limit));
        return NULL;
    }
    return take_block(c, budget);
}

static void frame_begins(struct srv_conn *c)
{
    c->progress_us = c->began_us = srv_now_us();
}

/* A buffer for the frame whose size is known. False when the budget says wait (the connection is
 * blocked) or when it never will be possible (it is closed). */
static bool take_frame(struct srv_conn *c)
{
    bool counted = !passes_uncounted(c);
    if (counted && never_fits(c)) {
        kb_log_warn("server",
                    "event=frame_refused size=%u why=\"larger than the whole memory budget\"",
                    c->frame_size);
        srv_conn_fail(c, KB_CLOSE_BAD_FRAME);
        return false;
    }
    if (!counted || !others_wait(c))
        c->frame = frame_buffer(c);
    if (c->frame != NULL) {
        frame_begins(c);
        return true;
    }
    if (!counted) {
        kb_log_warn("server", "event=frame_refused size=%u why=\"out of memory\"", c->frame_size);
        srv_conn_fail(c, KB_CLOSE_ERROR);
        return false;
    }
    block(c);
    return false;
}

void srv_conn_deliver(struct srv_conn *c)
{
    struct kb_block *frame = c->frame;
    KB_ASSERT(frame->size == c->frame_size);
    c->frame = NULL;
    c->sized = false;
    c->prefix_size = 0;
    c->heard = true;
    c->net->frames++;
    if (srv_conn_is_carrier(c)) {
        srv_carrier_frame_is_whole(c);
        return;
    }
    KB_ASSERT(c->handler != NULL);
    c->handler->on_frame(&c->base, c->user, frame);
    (void)kb_block_unref(frame);
}

static uint32_t frame_bytes_max(const struct srv_conn *c)
{
    bool stranger = c->options.control && c->incoming && !c->heard;
    return stranger && c->options.frame_bytes_max > FIRST_FRAME_BYTES ? FIRST_FRAME_BYTES
                                                                      : c->options.frame_bytes_max;
}

static bool parse_prefix(struct srv_conn *c, const uint8_t *data, size_t size, size_t *position)
{
    while (c->prefix_size < 4 && *position < size)
        c->prefix[c->prefix_size++] = data[(*position)++];
    return c->prefix_size == 4;
}

bool srv_conn_admit_frame(struct srv_conn *c, uint32_t size)
{
    if (c->frame != NULL)
        return true;
    c->frame_size = size;
    c->sized = true;
    if (srv_conn_is_carrier(c))
        return srv_carrier_take_frame(c);
    if (c->frame_size > INT32_MAX || c->frame_size > frame_bytes_max(c) ||
        (!c->heard && kb_foreign_protocol(c->frame_size) != NULL)) {
        srv_conn_fail(c, KB_CLOSE_BAD_FRAME);
        return false;
    }
    return take_frame(c);
}

uint32_t srv_conn_frame_bytes(const struct srv_conn *c)
{
    return srv_conn_is_proxy(c) ? srv_proxy_frame_bytes(c) : c->frame->size;
}

static void note_partial_frame(struct srv_conn *c)
{
    if (srv_conn_is_carrier(c) && c->frame != NULL)
        srv_carrier_frame_grew(c);
}

/* Cut data into frames and deliver them, until it is used up or delivery has to stop. Returns the
 * bytes used. */
static size_t parse(struct srv_conn *c, const uint8_t *data, size_t size)
{
    size_t position = 0;
    while (srv_conn_deliverable(c)) {
        if (!c->sized && !parse_prefix(c, data, size, &position))
            break;
        if (!srv_conn_admit_frame(c, kb_get_be32(c->prefix)))
            break;
        size_t n = c->frame_size - c->frame->size;
        if (n > size - position)
            n = size - position;
        if (n > 0)
            memcpy(c->frame->data + c->frame->size, data + position, n);
        c->frame->size += (uint32_t)n;
        position += n;
        if (c->frame->size < c->frame_size)
            break;
        srv_conn_deliver(c);
    }
    return position;
}

/* Keep what could not be delivered now; at most the scratch's size. It is not charged: nobody can
 * give it back before he gets a frame, and if many kept some there would be no room for any. */
static void keep_rest(struct srv_conn *c, const uint8_t *data, size_t size)
{
    KB_ASSERT(c->rest == NULL);
    c->rest = kb_pool_take(c->net->pool, size, NULL);
    if (c->rest == NULL) {
        srv_conn_fail(c, KB_CLOSE_ERROR);
        return;
    }
    c->net->rest_bytes += c->rest->capacity;
    memcpy(c->rest->data, data, size);
    c->rest->size = (uint32_t)size;
    c->rest_position = 0;
}

/* What one readv may take beyond the frame in work: the next ones too, or only the size of the
 * next.
 */
static size_t bytes_ahead(const struct srv_conn *c, size_t into_frame)
{
    if (c->net->rest_bytes < c->net->rest_bytes_max)
        return SRV_SCRATCH_BYTES;
    if (into_frame > 0)
        return 0;
    return c->sized ? 1 : 4 - (size_t)c->prefix_size; /* sized: a frame of no bytes is in work */
}

/* A read or peek returned no bytes. */
static void no_input(struct srv_conn *c, ssize_t result, enum kb_close_reason on_error)
{
    KB_ASSERT(result < 0);
    if (result == SRV_IO_WANT_WRITE) {
        srv_conn_reading(c, false);
        (void)srv_conn_retry(c, SRV_IO_WANT_WRITE);
    } else if (result != SRV_IO_WANT_READ) {
        enum kb_close_reason reason = result == SRV_IO_CLOSED ? KB_CLOSE_PEER : on_error;
        if (srv_conn_is_carrier(c))
            srv_carrier_input_ended(c, reason);
        else
            srv_conn_fail(c, reason);
    }
}

/* One readv and what it brought. True when the socket may hold more. */
static bool read_once(struct srv_conn *c)
{
    struct srv_net *net = c->net;
    struct iovec iov[2];
    int n_iov = 0;
    size_t into_frame = 0;
    if (c->frame != NULL) {
        into_frame = c->frame_size - c->frame->size;
        iov[n_iov++] = (struct iovec){c->frame->data + c->frame->size, into_frame};
    }
    size_t ahead = bytes_ahead(c, into_frame);
    iov[n_iov++] = (struct iovec){net->scratch, ahead};
    ssize_t n = c->transport->read(&c->stream, iov, n_iov);
    if (n <= 0) {
        no_input(c, n, KB_CLOSE_ERROR);
        return false;
    }
    size_t got = (size_t)n;
    bool more = got == into_frame + ahead;
    net->stats.bytes_read += got;
    if (into_frame > 0) {
        size_t part = got < into_frame ? got : into_frame;
        c->frame->size += (uint32_t)part;
        got -= part;
        c->progress_us = srv_now_us();
        if (c->frame->size < c->frame_size)
            return false;
        srv_conn_deliver(c);
    }
    size_t used = parse(c, net->scratch, got);
    if (c->state == SRV_CONN_OPEN && !c->ending && used < got)
        keep_rest(c, net->scratch + used, got - used);
    return more && c->rest == NULL && srv_conn_deliverable(c);
}

/* Input while delivery is stopped. An end of the stream counts at once if nothing that came before
 * it waits to be delivered; else it is found after that. */
static void peek_for_end(struct srv_conn *c)
{
    ssize_t n = c->rest == NULL ? c->transport->peek(&c->stream) : 1;
    if (n > 0)
        srv_conn_reading(c, false);
    else
        no_input(c, n, KB_CLOSE_PEER);
}

static void discard(struct srv_conn *c)
{
    struct iovec iov = {c->net->scratch, SRV_SCRATCH_BYTES};
    ssize_t n = c->transport->read(&c->stream, &iov, 1);
    if (n < 0 && n != SRV_IO_WANT_READ)
        srv_conn_fail(c, KB_CLOSE_LOCAL);
}

static void readable(struct srv_conn *c)
{
    if (c->state == SRV_CONN_LINGERING) {
        discard(c);
        return;
    }
    if (!srv_conn_deliverable(c) || c->rest != NULL) {
        peek_for_end(c);
        return;
    }
    for (int i = 0; i < READS_PER_EVENT && read_once(c); i++)
        ;
}

bool srv_conn_input_pending(const struct srv_conn *c)
{
    return c->state == SRV_CONN_OPEN && !c->reading_off &&
           (c->read_due || (c->transport->pending != NULL && c->transport->pending(&c->stream)));
}

void srv_conn_read(struct srv_conn *c)
{
    c->read_due = false;
    readable(c);
    note_partial_frame(c);
    /* The read may also have taken from the socket what a write was waiting for. */
    if (c->write_wants_read || srv_conn_input_pending(c))
        srv_conn_make_ready(c);
}

void srv_conn_on_readable(int fd, short what, void *arg)
{
    struct srv_conn *c = arg;
    (void)fd;
    (void)what;
    srv_conn_count_slice(c);
    srv_conn_read(c);
}

void srv_conn_continue(struct srv_conn *c)
{
    if (c->rest != NULL || c->sized) {
        struct kb_block *rest = c->rest;
        size_t position = rest != NULL ? c->rest_position : 0;
        size_t size = rest != NULL ? rest->size : 0;
        const uint8_t *data = rest != NULL ? rest->data + position : c->net->scratch;
        c->rest = NULL; /* parse may close the connection, which forgets its input */
        position += parse(c, data, size - position);
        note_partial_frame(c);
        if (c->state == SRV_CONN_OPEN && !c->ending && position < size) {
            c->rest = rest;
            c->rest_position = position;
        } else {
            (void)rest_free(c->net, rest);
        }
    }
    if (c->reading_off && c->rest == NULL && srv_conn_deliverable(c))
        srv_conn_reading(c, true);
}

static bool ordinary_frames_wait(const struct srv_net *net)
{
    return !TAILQ_EMPTY(&net->blocked[SRV_FRAME_SMALL]) ||
           !TAILQ_EMPTY(&net->blocked[SRV_FRAME_MEDIUM]);
}

bool srv_conns_blocked(const struct srv_net *net)
{
    return ordinary_frames_wait(net) || !TAILQ_EMPTY(&net->blocked[SRV_FRAME_LARGE]);
}

static bool unblock(struct srv_conn_list *queue)
{
    struct srv_conn *c = NULL;
    struct srv_conn *next = NULL;
    bool moved = false;
    TAILQ_FOREACH_SAFE(c, queue, blocked_link, next)
    {
        if (others_wait(c))
            continue;
        if (c->frame == NULL)
            c->frame = frame_buffer(c);
        if (c->frame == NULL)
            continue;
        moved = true;
        frame_begins(c);
        c->blocked = false;
        TAILQ_REMOVE(queue, c, blocked_link);
        c->reading_off = true;
        srv_conn_make_ready(c);
    }
    return moved;
}

/* The large ones first: they leave a part to the small ones. */
bool srv_conns_unblock(struct srv_net *net)
{
    bool moved = false;
    for (int i = SRV_FRAME_LARGE; i >= SRV_FRAME_SMALL; i--)
        moved |= unblock(&net->blocked[i]);
    return moved;
}

void srv_conns_evict_stalled(void *arg)
{
    struct srv_net *net = arg;
    if (!srv_conns_blocked(net))
        return;
    kb_timer_arm(net->stall_timer, STALL_CHECK_MS);
    uint64_t now_us = srv_now_us();
    struct srv_conn *c = NULL;
    struct srv_conn *next = NULL;
    uint64_t stall_us = ordinary_frames_wait(net) ? STALL_SMALL_LIMIT_US : STALL_LIMIT_US;
    for (c = TAILQ_FIRST(&net->conns); c != NULL; c = next) {
        next = TAILQ_NEXT(c, all);
        if (c->frame == NULL || c->options.budget == NULL || c->state != SRV_CONN_OPEN ||
            c->paused || c->reading_off)
            continue;
        bool stands = now_us - c->progress_us >= stall_us;
        if (!stands && now_us - c->began_us < FRAME_LIMIT_US)
            continue;
        kb_log_warn("server",
                    "event=frame_stalled size=%u got=%u why=\"%s, while other connections wait for "
                    "memory\"",
                    c->frame_size, srv_conn_frame_bytes(c),
                    stands ? "the client stopped in the middle of a request"
                           : "the client has not finished its request after 30 s");
        srv_conn_fail(c, KB_CLOSE_PEER);
    }
}
