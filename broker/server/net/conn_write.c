#include <event2/event.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "broker/server/net/private.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

/* Chains to the socket: what is in memory, and small file ranges read into pooled buffers, by one
 * sendmsg; long file ranges by sendfile, or through a small window if the transport has none. A
 * range whose pages are not resident is fetched by a reader thread first, so that the loop never
 * waits for a disk. A file range that was read into a buffer keeps its file in the slice: if the
 * log is cut before the last byte is out, the connection closes (replication rule 2.10). */

#define FLUSH_BYTES_MAX ((size_t)1024 * 1024) /* per connection and round */
#define FLUSH_SHORT_BYTES ((size_t)64 * 1024) /* while memory is short, as many are sending */
#define GATHER_BYTES ((size_t)256 * 1024)     /* per sendmsg; also bounds buffers of file bytes */
#define GATHER_SLICES 64
#define SENDFILE_BYTES_MIN ((size_t)256 * 1024)
#define SENDFILE_STEP ((size_t)512 * 1024)
#define PROBE_STEP ((size_t)128 * 1024) /* one byte per so many is asked for before sendfile */
#define WINDOW_BYTES ((size_t)128 * 1024)
#define WINDOW_SHORT_BYTES ((size_t)16 * 1024) /* while memory is short; one TLS record */

enum cold_target { COLD_PAGE_CACHE, COLD_SLICE, COLD_WINDOW };

/* A range a reader thread fetches for a connection, which may be gone when it is done. */
struct srv_cold {
    struct kb_read read;
    LIST_ENTRY(srv_cold) link;
    enum cold_target target;
    struct srv_net *net;
    struct srv_conn *conn;
    struct kb_block *block; /* NULL: pages are only warmed for sendfile */
};

enum step { STEP_ON, STEP_WAIT, STEP_CLOSED };

static bool sends_small(const struct srv_conn *c)
{
    return srv_conn_is_carrier(c) ? srv_carrier_answers_short(c)
                                  : kb_flow_sends_small(&c->base.output);
}

/* A carrier owns only the buffers into which it has read file ranges. */
static void slice_done(const struct srv_conn *c, struct kb_slice *s)
{
    if (!srv_conn_is_carrier(c) || s->file != NULL)
        (void)kb_block_unref(s->block);
    if (!srv_conn_is_carrier(c))
        (void)kb_file_unref(s->file);
    *s = (struct kb_slice){0};
}

void srv_conn_forget_output(struct srv_conn *c)
{
    kb_flow_dropped(&c->base.output);
    for (size_t i = c->out_head; i < c->out.count; i++)
        slice_done(c, &c->out.slices[i]);
    kb_chain_release(&c->out);
    c->window = kb_block_unref(c->window);
    c->out_head = 0;
    c->queued_bytes = 0;
    c->congested = false;
    if (c->cold != NULL)
        c->cold->conn = NULL;
    c->cold = NULL;
}

void srv_conn_consume(struct srv_conn *c, uint64_t size)
{
    KB_ASSERT(size <= c->queued_bytes);
    c->net->stats.bytes_sent += size;
    c->queued_bytes -= size;
    while (size > 0) {
        struct kb_slice *s = &c->out.slices[c->out_head];
        uint64_t part = size < s->size ? size : s->size;
        kb_flow_sent(&c->base.output, s, (size_t)part, part == s->size);
        if (size < s->size) {
            s->position += size;
            s->size -= size;
            break;
        }
        size -= s->size;
        slice_done(c, s);
        c->out_head++;
    }
    if (c->out_head == c->out.count) {
        KB_ASSERT(c->queued_bytes == 0);
        c->out_head = 0;
        c->out.count = 0;
    } else if (c->out_head >= 64 && c->out_head >= c->out.count / 2) {
        c->out.count -= c->out_head;
        memmove(c->out.slices, c->out.slices + c->out_head,
                c->out.count * sizeof(c->out.slices[0]));
        c->out_head = 0;
    }
    c->out.size = c->queued_bytes;
}

static bool is_stale(const struct kb_slice *s)
{
    return s->file != NULL && s->file_generation != kb_file_generation(s->file);
}

static bool is_unread(const struct kb_slice *s)
{
    return s->block == NULL;
}

static bool close_if_stale(struct srv_conn *c, const struct kb_slice *s)
{
    bool stale = is_stale(s);
    if (stale)
        srv_conn_fail(c, KB_CLOSE_STALE_RANGE);
    return stale;
}

static enum step unreadable(struct srv_conn *c, const struct kb_slice *s, uint64_t size,
                            int64_t got)
{
    if (close_if_stale(c, s))
        return STEP_CLOSED;
    char *path = srv_disk_file_path(s->file);
    kb_log_warn("server", "event=range_unreadable file=%s position=%llu size=%llu got=%lld", path,
                (unsigned long long)s->position, (unsigned long long)size, (long long)got);
    (void)kb_free(path);
    srv_conn_fail(c, KB_CLOSE_ERROR);
    return STEP_CLOSED;
}

/* The smallest window counts as part of the connection, so any number of consumers can read. */
static size_t window_charge(const struct srv_conn *c)
{
    return c->window != NULL && c->window->size > WINDOW_SHORT_BYTES ? c->window->size : 0;
}

static void set_window(struct srv_conn *c, struct kb_block *block, size_t size)
{
    KB_ASSERT(c->window == NULL);
    block->size = (uint32_t)size;
    c->window = kb_block_ref(block);
    c->window_sent = 0;
    kb_flow_add_buffer(&c->base.output, window_charge(c));
}

/* ---- cold ranges ---- */

static void cold_free(struct srv_cold *cold)
{
    LIST_REMOVE(cold, link);
    (void)kb_block_unref(cold->block);
    (void)kb_free(cold);
}

static struct kb_slice *head_unread(struct srv_conn *c)
{
    for (size_t i = c->out_head; i < c->out.count; i++) {
        if (is_unread(&c->out.slices[i]))
            return &c->out.slices[i];
    }
    return NULL;
}

static void finish_cold(void *owner, void *ptr, int64_t result)
{
    struct srv_cold *cold = ptr;
    const struct kb_read *r = &cold->read;
    struct srv_conn *c = cold->conn;
    struct kb_block *block = cold->block;
    if (c != NULL) {
        c->cold = NULL;
        c->waiting_disk = false;
        /* Only this read changes the first unread slice, so it is still the one asked for. */
        struct kb_slice *s = head_unread(c);
        KB_ASSERT(s != NULL && s->file == r->file);
        if (is_stale(s)) {
            srv_conn_fail(c, KB_CLOSE_STALE_RANGE);
        } else if (result != (int64_t)r->size) {
            (void)unreadable(c, s, r->size, result);
        } else if (cold->target == COLD_WINDOW) {
            set_window(c, block, r->size);
        } else if (cold->target == COLD_SLICE) {
            block->size = (uint32_t)r->size;
            s->block = kb_block_ref(block);
            s->position = 0;
            kb_flow_add_buffer(&c->base.output, s->size);
        } else {
            c->warm_file = r->file;
            c->warm_from = r->position;
            c->warm_to = r->position + r->size;
        }
        srv_conn_make_ready(c);
    }
    cold_free(cold);
}

/* On the state loop, also for a carrier. */
static void on_cold_read(struct kb_read *r, int64_t result)
{
    struct srv_net *net = ((struct srv_cold *)r)->net;
    if (net->of_carriers)
        srv_mailbox_post(&net->loop->mailbox, &(struct srv_post){finish_cold, net, r, result}, 1);
    else
        finish_cold(net, r, result);
}

void srv_cold_reads_free(struct srv_net *net)
{
    struct srv_cold *next = NULL;
    for (struct srv_cold *cold = LIST_FIRST(&net->cold_reads); cold != NULL; cold = next) {
        KB_ASSERT(cold->conn == NULL);
        next = LIST_NEXT(cold, link);
        cold_free(cold);
    }
}

/* Have size bytes of slice s fetched, into a buffer or only into the page cache. */
static enum step fetch_cold(struct srv_conn *c, const struct kb_slice *s, uint64_t size,
                            enum cold_target target)
{
    KB_ASSERT(c->cold == NULL);
    bool buffered = target != COLD_PAGE_CACHE;
    struct srv_cold *cold = kb_new(struct srv_cold);
    cold->conn = c;
    cold->net = c->net;
    cold->target = target;
    if (buffered)
        cold->block = kb_pool_take(c->net->pool, (size_t)size, NULL);
    if (buffered && cold->block == NULL) {
        (void)kb_free(cold);
        srv_conn_fail(c, KB_CLOSE_ERROR);
        return STEP_CLOSED;
    }
    cold->read = (struct kb_read){
        .file = s->file,
        .position = s->position,
        .buffer = buffered ? cold->block->data : NULL,
        .size = (size_t)size,
        .done = on_cold_read,
    };
    c->cold = cold;
    c->waiting_disk = true;
    c->net->stats.cold_reads++;
    LIST_INSERT_HEAD(&c->net->cold_reads, cold, link);
    if (srv_conn_is_carrier(c))
        srv_carrier_read_cold(c, &cold->read);
    else
        srv_disk_read(c->net->disk, &cold->read);
    return STEP_WAIT;
}

/* ---- small ranges and memory: one sendmsg ---- */

/* To be sent from the file without being brought into memory: because it is long, or because
 * memory is short. */
static bool is_sent_as_file(const struct srv_conn *c, const struct kb_slice *s)
{
    return is_unread(s) && s->size > 1 && (s->size >= SENDFILE_BYTES_MIN || sends_small(c));
}

/* Bytes of the unread small ranges from index on, as many as fit one gathering. */
static size_t run_bytes(const struct srv_conn *c, size_t index, size_t limit)
{
    size_t sum = 0;
    for (size_t i = index; i < c->out.count; i++) {
        const struct kb_slice *s = &c->out.slices[i];
        if (!is_unread(s))
            continue;
        if (s->size >= SENDFILE_BYTES_MIN || sum + s->size > limit)
            break;
        sum += (size_t)s->size;
    }
    return sum;
}

/* Read the small range at index into *answer (taken for a whole run of them when NULL). */
static enum step load_range(struct srv_conn *c, size_t index, struct kb_block **answer,
                            bool *ret_cold)
{
    struct kb_slice *s = &c->out.slices[index];
    struct kb_block *b = *answer;
    if (b == NULL || b->capacity - b->size < s->size) {
        size_t wanted = sends_small(c) ? 0 : run_bytes(c, index, GATHER_BYTES);
        (void)kb_block_unref(b);
        *answer = b = kb_pool_take(c->net->pool, wanted > s->size ? wanted : (size_t)s->size, NULL);
        if (b == NULL) {
            srv_conn_fail(c, KB_CLOSE_ERROR);
            return STEP_CLOSED;
        }
    }
    int64_t n = srv_disk_read_now(c->net->disk, s->file, s->position, b->data + b->size,
                                  (size_t)s->size);
    if (n == -KB_EAGAIN) {
        *ret_cold = true;
        return STEP_ON;
    }
    if (n != (int64_t)s->size || is_stale(s)) /* a truncation may overlap a carrier's read */
        return unreadable(c, s, s->size, n);
    s->position = b->size;
    b->size += (uint32_t)s->size;
    s->block = kb_block_ref(b);
    kb_flow_add_buffer(&c->base.output, s->size);
    return STEP_ON;
}

struct gather {
    struct iovec iov[GATHER_SLICES];
    size_t count;
    uint64_t size;
    const struct kb_slice *cold; /* the range that ended it, to be fetched */
};

static enum step gather(struct srv_conn *c, struct gather *g)
{
    struct kb_block *answer = NULL;
    enum step r = STEP_ON;
    g->count = 0;
    g->size = 0;
    g->cold = NULL;
    for (size_t i = c->out_head;
         i < c->out.count && g->count < GATHER_SLICES && g->size < GATHER_BYTES; i++) {
        struct kb_slice *s = &c->out.slices[i];
        bool cold = false;
        if (is_stale(s)) {
            srv_conn_fail(c, KB_CLOSE_STALE_RANGE);
            r = STEP_CLOSED;
            break;
        }
        if (is_sent_as_file(c, s))
            break;
        if (is_unread(s) && (r = load_range(c, i, &answer, &cold)) != STEP_ON)
            break;
        if (cold) {
            g->cold = s;
            break;
        }
        g->iov[g->count++] = (struct iovec){s->block->data + s->position, (size_t)s->size};
        g->size += s->size;
    }
    (void)kb_block_unref(answer);
    return r;
}

static enum step sent(struct srv_conn *c, ssize_t n, uint64_t asked)
{
    c->write_wants_read = n == SRV_IO_WANT_READ;
    if (n == SRV_IO_WANT_WRITE)
        return STEP_WAIT;
    if (n == SRV_IO_WANT_READ)
        return srv_conn_retry(c, SRV_IO_WANT_READ) ? STEP_WAIT : STEP_CLOSED;
    if (n < 0) {
        srv_conn_fail(c, n == SRV_IO_CLOSED ? KB_CLOSE_PEER : KB_CLOSE_ERROR);
        return STEP_CLOSED;
    }
    srv_conn_consume(c, (uint64_t)n);
    return (uint64_t)n < asked ? STEP_WAIT : STEP_ON;
}

static enum step send_gathered(struct srv_conn *c)
{
    struct gather g;
    enum step r = gather(c, &g);
    if (r != STEP_ON)
        return r;
    if (g.count == 0) {
        KB_ASSERT(g.cold != NULL);
        return fetch_cold(c, g.cold, g.cold->size, COLD_SLICE);
    }
    return sent(c, c->transport->write(&c->stream, g.iov, (int)g.count), g.size);
}

/* ---- long ranges: sendfile ---- */

/* Whether every page probably is in memory. Readahead brings pages in long runs, so one byte per
 * PROBE_STEP tells enough, at a few per cent of sendfile's own cost. */
static bool resident(struct srv_net *net, struct kb_file *f, uint64_t position, uint64_t size)
{
    uint8_t byte;
    for (uint64_t at = 0; at < size; at += PROBE_STEP) {
        if (srv_disk_read_now(net->disk, f, position + at, &byte, 1) == -KB_EAGAIN)
            return false;
    }
    return srv_disk_read_now(net->disk, f, position + size - 1, &byte, 1) != -KB_EAGAIN;
}

/* Bytes of the head of s that were fetched for it just now. They are sent without asking again
 * whether they are in memory: some file systems never tell (overlayfs, NFS), and what was evicted
 * meanwhile would be fetched for ever. */
static uint64_t warm_bytes(const struct srv_conn *c, const struct kb_slice *s)
{
    bool inside = c->warm_file == s->file && s->position >= c->warm_from &&
                  s->position < c->warm_to;
    return inside ? c->warm_to - s->position : 0;
}

static enum step send_file(struct srv_conn *c)
{
    struct srv_net *net = c->net;
    const struct kb_slice *s = &c->out.slices[c->out_head];
    uint64_t size = s->size < SENDFILE_STEP ? s->size : SENDFILE_STEP;
    if (close_if_stale(c, s))
        return STEP_CLOSED;
    uint64_t warm = warm_bytes(c, s);
    if (warm > 0)
        size = size < warm ? size : warm;
    else if (!resident(net, s->file, s->position, size))
        return fetch_cold(c, s, size, COLD_PAGE_CACHE);
    int fd = -1;
    struct srv_open *o = srv_disk_try_pin(s->file, &fd);
    if (o == NULL)
        return fetch_cold(c, s, size, COLD_PAGE_CACHE);
    /* A truncation may overlap a carrier's sendfile, so the last byte waits for another check. */
    if (srv_conn_is_carrier(c) && size == s->size && !KB_MUTANT("range-ends-unchecked"))
        size--;
    ssize_t n = c->transport->sendfile(&c->stream, fd, s->position, (size_t)size);
    srv_disk_unpin(net->disk, s->file, o);
    if (n == 0)
        return unreadable(c, s, size, 0);
    if (n > 0)
        net->stats.sendfile_bytes += (uint64_t)n;
    return sent(c, n, size);
}

/* ---- long ranges without sendfile ---- */

static enum step fill_window(struct srv_conn *c, const struct kb_slice *s)
{
    size_t limit = sends_small(c) ? WINDOW_SHORT_BYTES : WINDOW_BYTES;
    size_t size = s->size < limit ? (size_t)s->size : limit;
    struct kb_block *block = kb_pool_take(c->net->pool, size, NULL);
    if (block == NULL) {
        srv_conn_fail(c, KB_CLOSE_ERROR);
        return STEP_CLOSED;
    }
    int64_t n = srv_disk_read_now(c->net->disk, s->file, s->position, block->data, size);
    if (n == (int64_t)size)
        set_window(c, block, size);
    (void)kb_block_unref(block);
    if (n == -KB_EAGAIN)
        return fetch_cold(c, s, size, COLD_WINDOW);
    return n == (int64_t)size ? STEP_ON : unreadable(c, s, size, n);
}

/* The window stays until it is sent, so a write that must be retried gets the same bytes. */
static enum step send_window(struct srv_conn *c)
{
    const struct kb_slice *s = &c->out.slices[c->out_head];
    if (close_if_stale(c, s))
        return STEP_CLOSED;
    if (c->window == NULL)
        return fill_window(c, s);
    struct iovec iov = {c->window->data + c->window_sent, c->window->size - c->window_sent};
    KB_ASSERT(iov.iov_len <= s->size);
    ssize_t n = c->transport->write(&c->stream, &iov, 1);
    if (n > 0)
        c->window_sent += (size_t)n;
    if (c->window_sent == c->window->size) {
        kb_flow_remove_buffer(&c->base.output, window_charge(c));
        c->window = kb_block_unref(c->window);
    }
    return sent(c, n, iov.iov_len);
}

/* ---- flush ---- */

static void writing(struct srv_conn *c, bool on)
{
    if (on == c->writing_on)
        return;
    c->writing_on = on;
    if (on)
        (void)event_add(c->write_event, NULL);
    else
        (void)event_del(c->write_event);
}

static void after_flush(struct srv_conn *c)
{
    writing(c, c->queued_bytes > 0 && !c->waiting_disk && !c->write_wants_read);
    if (srv_conn_input_pending(c)) /* a write may have had to read */
        srv_conn_make_ready(c);
    if (c->ending && c->queued_bytes == 0)
        srv_conn_linger(c);
    else
        srv_conn_note_drain(c);
}

void srv_conn_note_drain(struct srv_conn *c)
{
    if (c->congested && c->queued_bytes <= c->options.send_high_bytes / 4) {
        c->congested = false;
        if (c->handler->on_drain != NULL)
            c->handler->on_drain(&c->base, c->user);
    }
}

size_t srv_conn_buffer_bytes(const struct srv_conn *c)
{
    size_t sum = window_charge(c);
    for (size_t i = c->out_head; i < c->out.count && i < c->out_head + GATHER_SLICES; i++) {
        const struct kb_slice *s = &c->out.slices[i];
        sum += s->file != NULL && !is_unread(s) ? (size_t)s->size : 0;
    }
    return sum;
}

size_t srv_conn_buffer_bytes_expected(const struct srv_conn *c)
{
    return sends_small(c) ? 0 : GATHER_BYTES;
}

/* The kernel would take megabytes for a client that asks without reading, so the loop would build
 * hundreds of responses for it before it noticed. One that reads first meets this limit only
 * while memory is short: filling the sockets of hundreds of slow consumers would delay the others.
 */
static void limit_kernel_output(struct srv_conn *c)
{
    enum { BYTES_MIN = 32 << 10, SHORT_BYTES = 128 << 10, BYTES_MAX = 1 << 30 };
    if (c->options.flow == NULL && !c->carries_client)
        return;
    int bytes = c->unsent_bytes_max > 0 ? c->unsent_bytes_max : BYTES_MIN;
    while (!c->writing_on && bytes < BYTES_MAX && (uint64_t)bytes < 2 * c->queued_bytes)
        bytes *= 2;
    if (bytes > SHORT_BYTES && sends_small(c))
        bytes = SHORT_BYTES;
    if (bytes != c->unsent_bytes_max)
        (void)setsockopt(c->stream.fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes));
    c->unsent_bytes_max = bytes;
}

void srv_conn_flush(struct srv_conn *c)
{
    uint64_t before = c->queued_bytes;
    size_t bytes_max = sends_small(c) ? FLUSH_SHORT_BYTES : FLUSH_BYTES_MAX;
    enum step r = STEP_ON;
    if (c->waiting_disk)
        return;
    limit_kernel_output(c);
    while (r == STEP_ON && c->queued_bytes > 0 && before - c->queued_bytes < bytes_max) {
        if (c->window == NULL && !is_sent_as_file(c, &c->out.slices[c->out_head]))
            r = send_gathered(c);
        else
            r = c->transport->sendfile != NULL ? send_file(c) : send_window(c);
    }
    if (r == STEP_CLOSED)
        return;
    if (srv_conn_is_carrier(c) && before > 0)
        srv_carrier_sent(c, before - c->queued_bytes, srv_conn_buffer_bytes(c));
    after_flush(c);
}

void srv_conn_on_writable(int fd, short what, void *arg)
{
    struct srv_conn *c = arg;
    (void)fd;
    (void)what;
    srv_conn_count_slice(c);
    if (c->state == SRV_CONN_CONNECTING)
        srv_conn_finish_dial(c);
    else if (c->state == SRV_CONN_OPEN)
        srv_conn_flush(c);
}
