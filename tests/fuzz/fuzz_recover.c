/* Any bytes as the files of one log's directory: the log opens on them, is read, appended to,
 * opened again and shortened. The first byte: bit 0 = the clean marker was there, bit 1 = CRCs are
 * made right, bit 2 = the log is closed in between instead of losing power. Then the durable mark
 * and the start offset (a byte each) and files: kind, base offset (a byte each), size (2), bytes.
 * Whatever lies there, the log must not die; what an unclean start has made of it, the next start
 * must find whole, with the same end. Each input also runs with corrupt ranges kept; their loss is
 * then accepted, after which the offsets must be readable. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/kafka/batch.h"
#include "replication/log/log.h"
#include "replication/log/ranges.h"
#include "replication/log/recover.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_env.h"
#include "tests/fuzz/input.h"

#define DIR "/data/orders-0"

enum { FILES_MAX = 12, WAIT_MS = 60000, READS_MAX = 64, LOSSES_MAX = 4, EPOCH = 40 };
enum { SAVEPOINT = 254 }; /* a kind of file that has its CRC where a snapshot does */

struct bench {
    struct sim_world *world;
    struct sim_host *host;
    struct sim_env *env;
    struct log *log;
    struct log_options options;
    struct log_found found;
    int result;
    bool done;
};

static void put_file(struct bench *w, struct kb_view *in, bool seal)
{
    static const char *const based[] = {"log",         "index",    "timeindex",     "snapshot",
                                        "log.cleaned", "log.swap", "index.cleaned", "log.deleted"};
    static const char *const plain[] = {
        LOG_FILE_EPOCHS,   LOG_FILE_CUT_LIMIT, LOG_FILE_METADATA,       LOG_FILE_EPOCHS_COPY,
        LOG_FILE_CUT_TAIL, LOG_FILE_SUSPECT,   LOG_FILE_RESET_PRODUCERS};
    char path[128];
    uint8_t choice = fuzz_take_byte(in);
    uint8_t kind = choice % (8 + sizeof(plain) / sizeof(plain[0]));
    unsigned base = fuzz_take_byte(in);
    struct kb_view given = fuzz_take_bytes(in, fuzz_take_be16(in));
    struct kb_buf bytes = {0};
    kb_buf_append(&bytes, given.data, given.size);
    if (choice == SAVEPOINT)
        (void)snprintf(path, sizeof(path), DIR "/%s", LOG_FILE_SAVEPOINT);
    else if (kind < 8)
        (void)snprintf(path, sizeof(path), DIR "/%020u.%s", base, based[kind]);
    else
        (void)snprintf(path, sizeof(path), DIR "/%s", plain[kind - 8]);
    if (seal && (choice == SAVEPOINT || strstr(path, ".snapshot") != NULL ||
                 strstr(path, LOG_FILE_RESET_PRODUCERS) != NULL))
        fuzz_seal_producers(bytes.data, bytes.size);
    if (seal && strstr(path, ".log") != NULL)
        fuzz_seal_batches(bytes.data, bytes.size);
    sim_disk_put(sim_host_disk(w->host), path, bytes.size > 0 ? bytes.data : (const uint8_t *)"",
                 bytes.size);
    kb_buf_release(&bytes);
}

/* ---- the log's answers ---- */

static void on_open(struct log *log, void *user, int result, const struct log_found *found)
{
    struct bench *w = user;
    (void)log;
    w->done = true;
    w->result = result;
    if (result == 0)
        w->found = *found;
}

static void on_done(struct log *log, void *user, int result)
{
    struct bench *w = user;
    (void)log;
    w->done = true;
    w->result = result;
}

static void on_read(struct log_read *r, int result)
{
    on_done(NULL, r->user, result);
}

static void on_time(struct log_time_query *q, int result)
{
    on_done(NULL, q->user, result);
}

static void on_scrubbed(struct log_scrub *s, int result)
{
    on_done(NULL, s->user, result);
}

static int wait_done(struct bench *w)
{
    bool answered = sim_world_run_until_flag(w->world, &w->done, WAIT_MS);
    KB_ASSERT(answered);
    w->done = false;
    return w->result;
}

/* True when the log is open and there. */
static bool open_log(struct bench *w, bool clean)
{
    w->options.clean = clean;
    w->log = log_open(sim_env_kb(w->env), &w->options, on_open, w);
    if (wait_done(w) < 0 || w->found.state == LOG_MISSING) {
        w->log = log_free(w->log);
        return false;
    }
    KB_ASSERT(w->found.start_offset <= w->found.end_offset);
    return true;
}

static void next_life(struct bench *w)
{
    if (!sim_env_is_down(w->env))
        sim_env_kill(w->env);
    w->log = log_free(w->log);
    KB_ASSERT(sim_env_leaks(w->env) == 0);
    w->env = sim_env_free(w->env);
    w->env = sim_host_start(w->host);
}

/* Everything from the start on, a limited number of times. */
static void read_all(struct bench *w)
{
    int64_t offset = log_start_offset(w->log);
    for (int i = 0; i < READS_MAX && offset < log_end_offset(w->log); i++) {
        struct log_read r = {.offset = offset,
                             .bound_offset = INT64_MAX,
                             .max_bytes = 4096,
                             .min_one = true,
                             .done = on_read,
                             .user = w};
        int result = log_read(w->log, &r);
        if (result == LOG_READ_PENDING)
            result = wait_done(w);
        struct log_range range;
        bool corrupt = log_range_at(w->log, offset, &range);
        int64_t next = corrupt ? range.to : r.next_offset;
        KB_ASSERT(!corrupt || result == -KB_ECORRUPT);
        kb_chain_release(&r.records);
        if ((result != LOG_READ_OK && !corrupt) || next <= offset)
            return;
        offset = next;
    }
}

/* The other readers of segments and indexes. */
static void search_and_scrub(struct bench *w)
{
    static const int64_t times[] = {0, 1001, INT64_MAX, LOG_TIME_MAX};
    struct log_scrub scrub = {.max_bytes = 256, .done = on_scrubbed, .user = w};
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        struct log_time_query q = {.timestamp = times[i],
                                   .bound_offset = log_end_offset(w->log),
                                   .done = on_time,
                                   .user = w};
        log_offset_for_time(w->log, &q);
        int result = wait_done(w);
        KB_ASSERT(result < 0 || q.found.offset < q.bound_offset);
    }
    for (int i = 0; i < READS_MAX && log_scrub(w->log, &scrub) == LOG_SCRUB_PENDING; i++) {
        if (wait_done(w) != LOG_SCRUB_OK)
            return;
    }
}

static void accept_losses(struct bench *w, uint32_t find_flags)
{
    static struct log_loss loss;
    struct log_range range = {0};
    log_ranges_find(w->log, 0, INT64_MAX, find_flags, on_done, w);
    (void)wait_done(w);
    for (int i = 0; i < LOSSES_MAX && log_range_next(w->log, range.to, &range); i++) {
        char stray[32];
        (void)snprintf(stray, sizeof(stray), "/data/stray-%d", i);
        KB_ASSERT(range.to <= log_end_offset(w->log));
        loss = (struct log_loss){.from = range.from, .to = range.to, .stray_dir = stray};
        log_range_accept_loss(w->log, &loss, on_done, w);
        if (wait_done(w) == 0)
            KB_ASSERT(!log_range_at(w->log, range.from, NULL));
    }
    read_all(w);
}

/* As a follower whose leader has half of it; then retention takes what is old. */
static void shorten(struct bench *w)
{
    int64_t start = log_start_offset(w->log);
    int64_t middle = start + (log_end_offset(w->log) - start) / 2;
    log_truncate_to(w->log, middle, on_done, w);
    if (wait_done(w) < 0)
        return;
    KB_ASSERT(log_end_offset(w->log) <= middle);
    (void)log_clean_by_retention(w->log, sim_world_wall_ms(w->world), log_end_offset(w->log));
    sim_world_run_for(w->world, 1000);
}

static void append_one(struct bench *w)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    struct log_appended a;
    struct kw_bytes none = {NULL, 0};
    if (w->found.last_epoch > EPOCH)
        return;
    kw_batch_builder_init(&b);
    int r = kw_batch_builder_add(&b, 1000, none, none);
    KB_ASSERT(r == 0);
    r = kw_batch_builder_finish(&b, &block);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    r = log_append_leader(w->log, block, 0, block->size, EPOCH, &a);
    KB_ASSERT(r != LOG_APPEND_OK || a.first_offset == w->found.end_offset);
    (void)kb_block_unref(block);
    sim_world_run_for(w->world, 1000);
}

static void run(struct bench *w, bool clean, bool close_between)
{
    if (!open_log(w, clean))
        return;
    struct log_found first = w->found;
    read_all(w);
    search_and_scrub(w);
    if (clean) {
        append_one(w);
    } else {
        next_life(w);
        if (!open_log(w, false))
            KB_ASSERT(w->result < 0);
        else if (first.state == LOG_DAMAGED)
            KB_ASSERT(w->found.state == LOG_DAMAGED && w->found.damaged_from == first.damaged_from);
        else
            KB_ASSERT(w->found.state == LOG_WHOLE && w->found.end_offset == first.end_offset);
        if (w->log == NULL)
            return;
        append_one(w);
    }
    if (close_between && log_failure(w->log) == 0) {
        w->done = false;
        log_close(w->log, on_done, w);
        (void)wait_done(w);
    }
    next_life(w);
    if (!open_log(w, close_between))
        return;
    read_all(w);
    if (w->options.keep_ranges && close_between)
        accept_losses(w, clean ? LOG_FIND_SALVAGE : 0);
    if (w->found.state != LOG_DAMAGED && log_failure(w->log) == 0)
        shorten(w);
}

static void run_input(struct kb_view in, bool keep_ranges)
{
    static const struct log_handler handler = {0};
    struct bench w = {.world = sim_world_new(1)};
    fuzz_quiet_log();
    uint8_t mode = fuzz_take_byte(&in);
    w.host = sim_world_add_host(w.world, "node1");
    w.env = sim_host_start(w.host);
    w.options = (struct log_options){.dir = DIR,
                                     .lane = kb_lane_of(0, KB_LANE_DATA),
                                     .handler = &handler,
                                     .user = &w,
                                     .producers = true};
    log_config_init(&w.options.config);
    w.options.keep_ranges = keep_ranges;
    w.options.durable_mark = fuzz_take_byte(&in);
    w.options.start_offset = fuzz_take_byte(&in);
    for (int i = 0; i < FILES_MAX && in.size > 4; i++)
        put_file(&w, &in, (mode & 2) != 0);
    run(&w, (mode & 1) != 0, (mode & 4) != 0);
    next_life(&w);
    (void)sim_world_free(w.world);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    run_input(kb_view_of(data, size), false);
    run_input(kb_view_of(data, size), true);
    return 0;
}
