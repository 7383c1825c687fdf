#include "broker/server/base/log_sink.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "broker/server/base/thread.h"
#include "broker/server/base/timer.h"
#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/loggers.h"
#include "proto/base/mem.h"

#define RING_BYTES ((size_t)64 * 1024)
/* One request may log 10,000 changes faster than the thread can write them. */
#define AUDIT_BYTES ((size_t)4 * 1024 * 1024)
#define FLUSH_LIMIT_S 1

/* The one global, as kb_log's sink is. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t filled;
    pthread_cond_t emptied;
    pthread_t thread;
    bool running;
    bool stopping;
    bool writing; /* the thread holds bytes that are not out yet */
    struct srv_log_options options;
    struct kb_buf pending; /* at most RING_BYTES, plus audit_bytes */
    size_t audit_bytes;    /* at most AUDIT_BYTES */
    uint64_t dropped;
} sink = {.lock = PTHREAD_MUTEX_INITIALIZER,
          .filled = PTHREAD_COND_INITIALIZER,
          .emptied = PTHREAD_COND_INITIALIZER};

static void write_out(int fd, const uint8_t *data, size_t size)
{
    while (size > 0) {
        ssize_t n = write(fd, data, size);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN) { /* whoever shares it may have made it non-blocking */
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
            continue;
        }
        if (n <= 0)
            return; /* nobody reads: there is no better place to say so */
        data += n;
        size -= (size_t)n;
    }
}

static void *sink_main(void *arg)
{
    struct kb_buf taken = {0};
    (void)arg;
    (void)pthread_mutex_lock(&sink.lock);
    for (;;) {
        while (sink.pending.size == 0 && !sink.stopping)
            (void)pthread_cond_wait(&sink.filled, &sink.lock);
        if (sink.pending.size == 0)
            break;
        struct kb_buf tmp = taken;
        taken = sink.pending;
        sink.pending = tmp;
        sink.pending.size = 0;
        sink.audit_bytes = 0;
        sink.writing = true;
        (void)pthread_mutex_unlock(&sink.lock);
        write_out(sink.options.fd, taken.data, taken.size);
        if (taken.size > RING_BYTES)
            kb_buf_release(&taken);
        (void)pthread_mutex_lock(&sink.lock);
        sink.writing = false;
        (void)pthread_cond_broadcast(&sink.emptied);
    }
    (void)pthread_mutex_unlock(&sink.lock);
    kb_buf_release(&taken);
    return NULL;
}

static void on_line(void *arg, enum kb_log_level level, const char *component, const char *text)
{
    struct kb_buf line = {0};
    int64_t now_ms = srv_wall_ms();
    (void)arg;
    srv_log_format(&line, sink.options.json, now_ms, level, component, sink.options.node_id, text);
    (void)pthread_mutex_lock(&sink.lock);
    if (strcmp(component, "audit") == 0 && sink.audit_bytes + line.size <= AUDIT_BYTES) {
        sink.audit_bytes += line.size;
        kb_buf_append(&sink.pending, line.data, line.size);
        (void)pthread_cond_signal(&sink.filled);
    } else if (sink.pending.size - sink.audit_bytes + line.size + 256 > RING_BYTES) {
        sink.dropped++;
    } else {
        if (sink.dropped > 0) {
            char lost[64];
            (void)snprintf(lost, sizeof(lost), "event=log_lines_dropped count=%llu",
                           (unsigned long long)sink.dropped);
            srv_log_format(&sink.pending, sink.options.json, now_ms, KB_LOG_WARN, "log",
                           sink.options.node_id, lost);
            sink.dropped = 0;
        }
        kb_buf_append(&sink.pending, line.data, line.size);
        (void)pthread_cond_signal(&sink.filled);
    }
    (void)pthread_mutex_unlock(&sink.lock);
    kb_buf_release(&line);
}

int srv_log_open(const struct srv_log_options *options)
{
    sink.options = *options;
    sink.stopping = false;
    sink.dropped = 0;
    int r = srv_thread_start("kv-log", sink_main, NULL, &sink.thread);
    if (r < 0)
        return r;
    sink.running = true;
    kb_log_set_sink(on_line, NULL, options->level);
    kb_log_protect_audit();
    return 0;
}

void srv_log_flush(void)
{
    struct timespec end;
    (void)clock_gettime(CLOCK_REALTIME, &end);
    end.tv_sec += FLUSH_LIMIT_S;
    (void)pthread_mutex_lock(&sink.lock);
    while (sink.running && (sink.pending.size > 0 || sink.writing)) {
        if (pthread_cond_timedwait(&sink.emptied, &sink.lock, &end) != 0)
            break;
    }
    (void)pthread_mutex_unlock(&sink.lock);
}

void srv_log_close(void)
{
    if (!sink.running)
        return;
    kb_log_set_sink(NULL, NULL, sink.options.level);
    srv_log_flush();
    (void)pthread_mutex_lock(&sink.lock);
    bool stuck = sink.pending.size > 0 || sink.writing;
    sink.stopping = true;
    (void)pthread_cond_signal(&sink.filled);
    (void)pthread_mutex_unlock(&sink.lock);
    sink.running = false;
    if (stuck) { /* nobody reads: the thread ends with the process */
        (void)pthread_detach(sink.thread);
        return;
    }
    (void)pthread_join(sink.thread, NULL);
    kb_buf_release(&sink.pending);
}
