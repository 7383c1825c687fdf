/* The disk becomes full in the middle of a step, at each of its file calls in turn, and stays so
 * for a while. Then space returns, or the process or the power ends first. */

#include "proto/base/err.h"
#include "proto/base/log.h"
#include "replication/log/dir/dir.h"
#include "replication/log/format/producers.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

enum ending { SPACE_RETURNS, KILL, POWER_DROPS, POWER_KEEPS, ENDING_COUNT };

static struct sim_disk_settings *disk(struct lw *l)
{
    return sim_disk_settings(sim_host_disk(l->host));
}

static void fill(struct lw *l, int batches, int64_t timestamp)
{
    int32_t epoch = log_last_epoch(l->log) + 1;
    for (int i = 0; i < batches; i++)
        ck_assert_int_eq(lw_append(l, epoch + i / 4, 1 + i % 3, 60, timestamp + 10L * i), 0);
    lw_settle(l);
}

/* Some segments and epochs, all below the mark, which is returned. */
static int64_t start(struct lw *l)
{
    lw_init(l, 11);
    l->options.config.segment_bytes = 900;
    l->options.config.file_delete_delay_ms = 1000;
    lw_create(l, 0);
    fill(l, 14, 1000);
    lw_run(l, 2000); /* the epoch file follows */
    ck_assert_uint_ge(log_segment_count(l->log), 4);
    ck_assert_int_eq(log_durable_mark(l->log), log_end_offset(l->log));
    return log_durable_mark(l->log);
}

/* The step that was just asked for finds no space at its n-th call, nor when it tries again, unless
 * the log fails of it. False: it has fewer calls, and is done. */
static bool full_from_call(struct lw *l, uint32_t n)
{
    l->done = false;
    disk(l)->no_space_at = n;
    lw_run(l, 200);
    bool met = disk(l)->no_space_at == 0;
    disk(l)->no_space_at = 0;
    if (met && l->failures != 0)
        return true;
    ck_assert(l->done != met);
    if (!met)
        return false;
    disk(l)->capacity_bytes = 1;
    lw_run(l, 2500);
    ck_assert(!l->done);
    ck_assert_uint_eq(l->failures, 0);
    ck_assert_int_eq(lw_append_once(l, 99, 1, 10, 1), LOG_APPEND_BUSY);
    disk(l)->capacity_bytes = 0;
    return true;
}

static void end_and_open(struct lw *l, enum ending ending, int64_t mark)
{
    if (ending == KILL)
        lw_kill(l);
    else
        lw_power_cut(l, ending == POWER_KEEPS ? SIM_CRASH_KEEP : SIM_CRASH_DROP);
    lw_open(l, false, mark);
    ck_assert_int_eq(l->open_result, 0);
    ck_assert_int_eq(l->found.state, LOG_WHOLE);
}

/* Batches, last epoch and each producer's last sequence are the model's (see lw_make_batch). */
static void check(struct lw *l)
{
    int64_t sequences[3] = {-1, -1, -1};
    lw_check_all(l);
    ck_assert_int_eq(log_last_epoch(l->log), l->batches[l->batch_count - 1].epoch);
    for (size_t i = 0; i < l->batch_count; i++) {
        const struct lw_batch *b = &l->batches[i];
        sequences[(b->max_timestamp - (b->last_offset - b->base_offset)) % 3] = b->max_timestamp;
    }
    for (int k = 1; k < 3; k++) {
        struct log_producer_info info = {.last_sequence = -1};
        (void)log_producers_get(log_producers(l->log), 100 + k, &info);
        ck_assert_int_eq(info.last_sequence, sequences[k]);
    }
}

/* What is appended behind the step stays, and nothing comes back. */
static void check_goes_on(struct lw *l, int64_t mark)
{
    fill(l, 6, 5000);
    check(l);
    end_and_open(l, POWER_DROPS, mark);
    check(l);
}

/* inside: so many records of the first batch that goes lie below the offset. */
static bool truncate_once(uint32_t n, enum ending ending, int64_t inside, unsigned *failures)
{
    struct lw l;
    int64_t mark = start(&l), to = l.batches[2].base_offset;
    log_truncate_to(l.log, to + inside, lw_on_done, &l);
    bool met = full_from_call(&l, n);
    *failures += l.failures;
    if (ending == SPACE_RETURNS && l.failures == 0) {
        ck_assert_int_eq(lw_wait_done(&l), 0);
        ck_assert_int_eq(log_end_offset(l.log), to);
    } else {
        end_and_open(&l, ending, mark);
        ck_assert_int_ge(l.found.end_offset, to);
        ck_assert(met || l.found.end_offset == to);
    }
    lw_model_cut(&l, log_end_offset(l.log));
    check(&l);
    check_goes_on(&l, mark);
    lw_release(&l);
    return met;
}

START_TEST(truncate__full_at_any_call_waits_or_leaves_part_of_it)
{
    for (enum ending ending = 0; ending < ENDING_COUNT; ending++) {
        for (int64_t inside = 0; inside < 2; inside++) {
            uint32_t n = 1;
            unsigned failures = 0;
            while (truncate_once(n, ending, inside, &failures))
                n++;
            ck_assert_uint_eq(failures, 7 + inside); /* at the syncs: segment, directory */
            ck_assert_uint_gt(n, 30);
        }
    }
}
END_TEST

static bool reset_once(uint32_t n, enum ending ending)
{
    struct lw l;
    struct kb_buf below = {0};
    int64_t mark = start(&l);
    ck_assert_uint_eq(log_producers_serialize_below(log_producers(l.log), mark, SIZE_MAX, &below),
                      2);
    log_reset(l.log, 500, kb_view_of(below.data, below.size), lw_on_done, &l);
    bool met = full_from_call(&l, n);
    if (ending == SPACE_RETURNS && l.failures == 0)
        ck_assert_int_eq(lw_wait_done(&l), 0);
    else
        end_and_open(&l, ending, mark);
    if (log_start_offset(l.log) == 0) {
        ck_assert(met);
        check(&l);
    } else {
        ck_assert_int_eq(log_start_offset(l.log), 500);
        ck_assert_int_eq(log_end_offset(l.log), 500);
        ck_assert_msg(log_producers_count(log_producers(l.log)) == 2, "call %u", n);
        lw_model_cut(&l, 0);
    }
    check_goes_on(&l, mark);
    kb_buf_release(&below);
    lw_release(&l);
    return met;
}

/* A log that forgot them would append a retry of their deleted batches again (rule 10.2). */
START_TEST(reset__full_at_any_call_keeps_the_producers)
{
    for (enum ending ending = 0; ending < ENDING_COUNT; ending++) {
        uint32_t n = 1;
        while (reset_once(n, ending))
            n++;
        ck_assert_uint_gt(n, 30);
    }
}
END_TEST

/* The last roll found no space for its snapshot, so only the closed segments know the producers. */
static int64_t roll_without_snapshot(struct lw *l)
{
    int64_t mark = start(l);
    l->done = false;
    log_roll(l->log, lw_on_done, l);
    ck_assert_int_eq(lw_wait_done(l), 0);
    char *snapshot = kb_asprintf(LW_DIR "/%020lld.snapshot", (long long)mark);
    ck_assert_int_eq(sim_disk_remove(sim_host_disk(l->host), snapshot), 0);
    free(snapshot);
    return mark;
}

START_TEST(retention__on_a_full_disk_keeps_the_producers)
{
    struct lw l;
    int64_t mark = roll_without_snapshot(&l);
    disk(&l)->capacity_bytes = sim_disk_used_bytes(sim_host_disk(l.host));
    log_set_start_offset(l.log, mark);
    lw_run(&l, 200);
    end_and_open(&l, KILL, mark);
    ck_assert_uint_eq(log_segment_count(l.log), 1);
    ck_assert_uint_eq(log_producers_count(log_producers(l.log)), 2);
    lw_release(&l);
}
END_TEST

/* The first segment goes with trouble, the second without. */
START_TEST(retention__full_at_any_call_leaves_no_hole)
{
    enum { RENAMES = 5 }; /* the sync of the directory follows: if that fails, the log has */
    for (uint32_t n = 1; n <= RENAMES + 1; n++) {
        struct lw l;
        int64_t mark = start(&l);
        uint64_t used = sim_disk_used_bytes(sim_host_disk(l.host));
        uint64_t first_bytes = log_segment_info(l.log, 0).size_bytes;
        disk(&l)->no_space_at = n;
        for (int pass = 0; pass < 2; pass++) {
            log_set_start_offset(l.log, log_segment_info(l.log, 1).base_offset);
            lw_run(&l, 2000);
        }
        bool freed = sim_disk_used_bytes(sim_host_disk(l.host)) + first_bytes <= used;
        unsigned failures = l.failures;
        l.options.start_offset = log_start_offset(l.log);
        end_and_open(&l, POWER_DROPS, mark);
        ck_assert_int_eq(l.found.end_offset, mark);
        lw_check_all(&l);
        ck_assert_uint_eq(failures, n > RENAMES);
        ck_assert(freed || n > RENAMES);
        lw_release(&l);
    }
}
END_TEST

/* A weak log has pages that no sync has reached. One that finds no space gives them up, and the
 * next one succeeds without them (rule 9.3). False: the step has fewer calls. */
static bool sync_once(uint32_t n, bool cut)
{
    struct lw l;
    lw_init(&l, 12);
    l.options.config.flush_messages = LOG_FLUSH_NEVER;
    lw_create(&l, 0);
    for (int i = 0; i < 8; i++)
        ck_assert_int_eq(lw_append(&l, 1, 2, 400, 1000 + 10L * i), 0);
    lw_run(&l, 2000);
    ck_assert_int_eq(log_durable_offset(l.log), 0);
    disk(&l)->no_space_at = n;
    if (cut)
        log_truncate_to(l.log, l.batches[7].base_offset, lw_on_done, &l);
    else
        log_roll(l.log, lw_on_done, &l);
    lw_run(&l, 2500);
    bool met = disk(&l)->no_space_at == 0;
    disk(&l)->no_space_at = 0;
    if (!cut && l.failures == 0)
        log_roll(l.log, lw_on_done, &l);
    lw_run(&l, 2500);
    int64_t durable = log_durable_offset(l.log);
    ck_assert(l.failures == 1 || durable == log_end_offset(l.log));
    lw_power_cut(&l, SIM_CRASH_DROP);
    lw_open(&l, false, 0);
    ck_assert_int_ge(l.found.end_offset, durable);
    lw_release(&l);
    return met;
}

START_TEST(roll__a_sync_without_space_is_the_last)
{
    for (uint32_t n = 1; sync_once(n, false);)
        n++;
}
END_TEST

START_TEST(truncate__a_sync_without_space_is_the_last)
{
    for (uint32_t n = 1; sync_once(n, true);)
        n++;
}
END_TEST

/* Who tries again finds the log's directory there, and does not sync its name: a sync that found no
 * space must not look like a full disk. */
START_TEST(create__a_sync_without_space_is_the_last)
{
    for (uint32_t n = 1, met = 1; met; n++) {
        struct lw l;
        lw_init(&l, 13);
        disk(&l)->no_space_at = n;
        lw_create(&l, 0);
        met = disk(&l)->no_space_at == 0;
        disk(&l)->no_space_at = 0;
        if (l.open_result == -KB_ENOSPC) {
            l.log = log_free(l.log);
            lw_create(&l, 0);
            fill(&l, 1, 1000);
            end_and_open(&l, POWER_DROPS, 0);
            check(&l);
        }
        lw_release(&l);
    }
}
END_TEST

static void on_dir_open(void *arg, struct log_dir *dir, int result, const char *reason,
                        const struct log_dir_found *found)
{
    lw_on_done(NULL, arg, result);
}

static void on_deleted(void *arg, int result)
{
    lw_on_done(NULL, arg, result);
}

static int refuse_orders(void *arg, const char *name, enum kb_fs_type type)
{
    ck_assert_msg(strstr(name, "orders") == NULL, "%s is still there", name);
    return 0;
}

/* The rename needs space for the longer name. A log is often deleted to
 * make room; and the next topic of its name must find the place empty. */
START_TEST(delete__without_space_removes_all_the_same)
{
    struct lw l;
    struct log_dir_options options = {.path = "/data", .node_id = 1};
    lw_init(&l, 15);
    struct sim_disk *d = sim_host_disk(l.host);
    struct log_dir *dir = log_dir_open(sim_env_kb(l.env), &options, on_dir_open, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    sim_disk_put(d, LW_DIR "/00000000000000000000.log", "old", 3);
    sim_disk_settings(d)->no_space_at = 1;
    l.done = false;
    log_dir_delete(dir, log_dir_log_add(dir, "orders", 0), on_deleted, &l);
    while (!l.done) {
        ck_assert(log_dir_is_leaving(dir, "orders", 0));
        lw_run(&l, 1);
    }
    ck_assert_int_eq(sim_disk_list(d, "/data", true, refuse_orders, NULL), 0);
    ck_assert_int_eq(l.done_result, 0);
    (void)log_dir_free(dir);
    lw_release(&l);
}
END_TEST

static void keep_warning(void *arg, enum kb_log_level level, const char *component,
                         const char *text)
{
    kb_buf_printf(arg, "%s\n", text);
}

static void must_tell(struct kb_buf *lines, const char *what)
{
    ck_assert_msg(lines->size > 0 && memmem(lines->data, lines->size, what, strlen(what)) != NULL,
                  "no warning says %s", what);
}

/* Another program takes the space that the old indexes leave. */
START_TEST(retention__warns_if_the_producers_find_no_space)
{
    struct lw l;
    struct kb_buf lines = {0};
    int64_t mark = roll_without_snapshot(&l);
    kb_log_set_sink(keep_warning, &lines, KB_LOG_WARN);
    disk(&l)->capacity_bytes = 1;
    log_set_start_offset(l.log, mark);
    lw_run(&l, 200);
    kb_log_set_sink(NULL, NULL, KB_LOG_WARN);
    must_tell(&lines, "event=producers_unsaved dir=" LW_DIR " ");
    ck_assert_uint_eq(l.failures, 0);
    ck_assert_uint_eq(log_segment_count(l.log), 1);
    kb_buf_release(&lines);
    lw_release(&l);
}
END_TEST

/* Nothing but a person frees their space. */
START_TEST(set_aside__is_told_with_its_size_and_at_each_start)
{
    struct lw l;
    struct kb_buf lines = {0};
    struct log_dir_options options = {.path = "/data", .node_id = 1};
    lw_init(&l, 16);
    kb_log_set_sink(keep_warning, &lines, KB_LOG_WARN);
    struct sim_disk *d = sim_host_disk(l.host);
    struct log_dir *dir = log_dir_open(sim_env_kb(l.env), &options, on_dir_open, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    ck_assert_uint_eq(lines.size, 0);
    sim_disk_put(d, LW_DIR "/00000000000000000000.log", "old", 3);
    sim_disk_put(d, LW_DIR "/00000000000000000007.log", "newer", 5);
    log_dir_set_aside(dir, log_dir_log_add(dir, "orders", 0), on_deleted, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    must_tell(&lines, "event=set_aside dir=/data/orders-0.");
    must_tell(&lines, "-stray bytes=8 ");
    sim_env_kill(l.env);
    (void)log_dir_free(dir);
    lw_restart(&l);
    sim_disk_put(d, "/data/other-1.00000000000000000123456789abcdef-stray/00000000000000000000.log",
                 "more", 4);
    dir = log_dir_open(sim_env_kb(l.env), &options, on_dir_open, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    must_tell(&lines, "event=logs_aside dirs=/data/*-stray count=2 bytes=12 ");
    kb_log_set_sink(NULL, NULL, KB_LOG_WARN);
    kb_buf_release(&lines);
    (void)log_dir_free(dir);
    lw_release(&l);
}
END_TEST

UNIT_MAIN("log_full", roll__a_sync_without_space_is_the_last,
          truncate__a_sync_without_space_is_the_last,
          truncate__full_at_any_call_waits_or_leaves_part_of_it,
          reset__full_at_any_call_keeps_the_producers, retention__full_at_any_call_leaves_no_hole,
          retention__on_a_full_disk_keeps_the_producers,
          retention__warns_if_the_producers_find_no_space,
          delete__without_space_removes_all_the_same, create__a_sync_without_space_is_the_last,
          set_aside__is_told_with_its_size_and_at_each_start)
