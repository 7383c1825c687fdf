/* Retention inside the first segment: what goes, what stays, and a crash at each file call. */
#include "proto/base/err.h"
#include "replication/log/format/producers.h"
#include "replication/log/trim.h"
#include "replication/log/format/volume.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

enum { BATCHES = 20, KEPT = 15, VALUE_BYTES = 1000, NOW_MS = 100000 };

#define FIRST_SEGMENT LW_DIR "/00000000000000000000.log"

static bool agrees;
static enum log_trim_reason reason;

static struct sim_disk *disk(struct lw *l)
{
    return sim_host_disk(l->host);
}

static void on_expired(struct log *log, void *user, int64_t offset)
{
    if (agrees)
        log_set_start_offset(log, offset);
}

/* One active segment. Producer 101 writes only before batch KEPT (see lw_make_batch). */
static void start(struct lw *l, struct log_volume *volume)
{
    agrees = true;
    reason = LOG_TRIM_FULL;
    lw_init(l, 5);
    l->options.volume = volume;
    l->options.config.segment_bytes = 1 << 20;
    l->options.config.retention_ms = -1;
    lw_create(l, 0);
    for (int i = 0; i < BATCHES; i++)
        ck_assert_int_eq(lw_append(l, i / 6, 2, VALUE_BYTES, 3000L * i + (i < KEPT ? 1 : 2)), 0);
    lw_settle(l);
    lw_run(l, 2000); /* the epoch file follows */
}

static void retain(struct lw *l, int64_t retention_ms, int64_t retention_bytes)
{
    struct log_config config = *log_get_config(l->log);
    config.retention_ms = retention_ms;
    config.retention_bytes = retention_bytes;
    log_set_config(l->log, &config);
}

static uint64_t estimate(struct lw *l, int64_t bound)
{
    return log_trim_estimate(
        l->log, &(struct log_trim){.reason = reason, .wall_ms = NOW_MS, .bound = bound});
}

static void begin_trim(struct lw *l, int64_t bound)
{
    l->done = false;
    ck_assert_uint_gt(estimate(l, bound), 1);
    log_trim(l->log, &(struct log_trim){.reason = reason,
                                        .wall_ms = NOW_MS,
                                        .bound = bound,
                                        .on_expired = on_expired,
                                        .done = lw_on_done,
                                        .user = l});
}

static int trim(struct lw *l, int64_t bound)
{
    begin_trim(l, bound);
    return lw_wait_done(l);
}

static void check_begins_at(struct lw *l, size_t batch)
{
    ck_assert_int_eq(log_segment_info(l->log, 0).base_offset, l->batches[batch].base_offset);
    ck_assert_uint_eq(log_size_bytes(l->log), l->bytes.size - l->batches[batch].position);
    lw_check_all(l);
}

START_TEST(trim__frees_what_each_rule_lets_go)
{
    for (int rule = 0; rule < 4; rule++) {
        struct lw l;
        start(&l, NULL);
        const struct lw_batch *kept = &l.batches[KEPT];
        int64_t bound = rule == 0 ? kept->last_offset : log_end_offset(l.log);
        ck_assert_uint_eq(estimate(&l, bound), 0);
        if (rule == 0)
            retain(&l, 0, -1);
        else if (rule == 1)
            retain(&l, NOW_MS - kept->max_timestamp, -1);
        else if (rule == 2)
            retain(&l, -1, (int64_t)(l.bytes.size - kept->position - kept->size + 1));
        else
            log_set_start_offset(l.log, kept->last_offset);
        struct kb_view view;
        ck_assert_int_eq(trim(&l, bound), LOG_TRIM_DONE);
        ck_assert_int_eq(sim_disk_view(disk(&l), FIRST_SEGMENT, true, &view), -KB_ENOENT);
        check_begins_at(&l, KEPT);
        lw_release(&l);
    }
}
END_TEST

START_TEST(trim__changes_nothing_without_gain_consent_or_intact_bytes)
{
    for (int obstacle = 0; obstacle < 3; obstacle++) {
        struct lw l;
        start(&l, NULL);
        retain(&l, 0, -1);
        agrees = obstacle != 1;
        if (obstacle == 2)
            ck_assert_int_eq(
                sim_disk_flip_bit(disk(&l), FIRST_SEGMENT, l.batches[KEPT + 1].position + 100, 1),
                0);
        ck_assert_int_eq(trim(&l, l.batches[obstacle == 0 ? 2 : KEPT].base_offset),
                         LOG_TRIM_SKIPPED);
        ck_assert_int_eq(log_start_offset(l.log), 0);
        ck_assert_uint_eq(log_size_bytes(l.log), l.bytes.size);
        struct kb_view view;
        ck_assert_int_eq(
            sim_disk_view(disk(&l), LW_DIR "/00000000000000000030.log.tmp", false, &view),
            -KB_ENOENT);
        ck_assert_uint_eq(l.failures, 0);
        lw_release(&l);
    }
}
END_TEST

START_TEST(trim__borrows_the_reserve_only_if_that_is_enough)
{
    for (size_t reserve = 4000; reserve <= 16000; reserve *= 4) {
        static const uint8_t zeros[16000];
        struct log_volume volume = {.limits = {"/data", reserve}};
        struct kb_view view;
        struct lw l;
        start(&l, &volume);
        log_roll(l.log, lw_on_done, &l);
        ck_assert_int_eq(lw_wait_done(&l), 0);
        sim_disk_put(disk(&l), "/data/" LOG_FILE_RESERVE, zeros, reserve);
        sim_disk_settings(disk(&l))->capacity_bytes = sim_disk_used_bytes(disk(&l)) + reserve / 4;
        retain(&l, 0, -1);
        bool fits = reserve == sizeof(zeros);
        ck_assert_int_eq(trim(&l, l.batches[KEPT].base_offset),
                         fits ? LOG_TRIM_DONE : LOG_TRIM_NO_ROOM);
        ck_assert_int_eq(sim_disk_view(disk(&l), "/data/" LOG_FILE_RESERVE, false, &view),
                         fits ? -KB_ENOENT : 0);
        check_begins_at(&l, fits ? KEPT : 0);
        lw_release(&l);
    }
}
END_TEST

static void let_go_before(struct lw *l, int rule, size_t batch)
{
    const struct lw_batch *kept = &l->batches[batch];
    if (rule == 0)
        retain(l, NOW_MS - kept->max_timestamp, -1);
    else if (rule == 1)
        retain(l, -1, (int64_t)(l->bytes.size - kept->position));
    else
        log_set_start_offset(l->log, kept->base_offset);
}

/* A segment that expires batch by batch is read in vain at most once, and copied less than once. */
START_TEST(trim__of_an_almost_full_disk_does_little_work)
{
    for (int rule = 0; rule < 3; rule++) {
        struct lw l;
        uint64_t copied = 0;
        int trims = 0;
        int in_vain = 0;
        start(&l, NULL);
        reason = LOG_TRIM_ROUTINE;
        for (size_t batch = 1; batch < BATCHES; batch++) {
            let_go_before(&l, rule, batch);
            if (estimate(&l, log_end_offset(l.log)) > 0) {
                bool done = trim(&l, log_end_offset(l.log)) == LOG_TRIM_DONE;
                trims += done;
                in_vain += !done;
                copied += done ? log_size_bytes(l.log) : 0;
                if (done)
                    check_begins_at(&l, batch);
            }
            ck_assert_int_le(in_vain, trims + 1);
            ck_assert_uint_lt(log_size_bytes(l.log),
                              2 * (l.bytes.size - l.batches[batch].position));
        }
        ck_assert_int_ge(trims, 3);
        ck_assert_uint_lt(copied, l.bytes.size);
        lw_release(&l);
    }
}
END_TEST

START_TEST(trim__that_is_ordered_needs_only_a_quarter)
{
    struct lw l;
    start(&l, NULL);
    let_go_before(&l, 0, BATCHES / 3);
    reason = LOG_TRIM_ROUTINE;
    ck_assert_int_eq(trim(&l, log_end_offset(l.log)), LOG_TRIM_SKIPPED);
    reason = LOG_TRIM_ORDERED;
    ck_assert_int_eq(trim(&l, log_end_offset(l.log)), LOG_TRIM_DONE);
    check_begins_at(&l, BATCHES / 3);
    lw_release(&l);
}
END_TEST

START_TEST(trim__of_an_almost_full_disk_leaves_space_for_producers)
{
    static const uint8_t zeros[16000];
    static const struct {
        enum log_trim_reason reason;
        uint64_t eighths; /* of the copy's size that are free */
        bool fits;
    } cases[] = {{LOG_TRIM_ORDERED, 9, false},
                 {LOG_TRIM_ORDERED, 12, true},
                 {LOG_TRIM_ROUTINE, 12, false},
                 {LOG_TRIM_ROUTINE, 20, true}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct log_volume volume = {.limits = {"/data", sizeof(zeros)}};
        struct kb_view view;
        struct lw l;
        start(&l, &volume);
        reason = cases[i].reason;
        log_roll(l.log, lw_on_done, &l);
        ck_assert_int_eq(lw_wait_done(&l), 0);
        sim_disk_put(disk(&l), "/data/" LOG_FILE_RESERVE, zeros, sizeof(zeros));
        sim_disk_settings(disk(&l))->capacity_bytes =
            sim_disk_used_bytes(disk(&l)) + sizeof(zeros) / 4 +
            (l.bytes.size - l.batches[KEPT].position) * cases[i].eighths / 8;
        retain(&l, 0, -1);
        ck_assert_int_eq(trim(&l, l.batches[KEPT].base_offset),
                         cases[i].fits ? LOG_TRIM_DONE : LOG_TRIM_NO_ROOM);
        ck_assert_int_eq(sim_disk_view(disk(&l), "/data/" LOG_FILE_RESERVE, false, &view), 0);
        check_begins_at(&l, cases[i].fits ? KEPT : 0);
        lw_release(&l);
    }
}
END_TEST

/* After a restart, a truncation rebuilds the producers from the new segment's snapshot. */
static void check_truncation(struct lw *l)
{
    struct log_producer_info info;
    int64_t to = l->batches[KEPT + 1].base_offset;
    l->done = false;
    log_truncate_to(l->log, to, lw_on_done, l);
    ck_assert_int_eq(lw_wait_done(l), 0);
    lw_model_cut(l, to);
    lw_check_all(l);
    ck_assert(log_producers_get(log_producers(l->log), 101, &info));
    ck_assert_int_eq(info.last_sequence, l->batches[KEPT - 1].max_timestamp);
}

enum mishap { KILL, POWER_DROPS, POWER_TEARS, NO_SPACE, MISHAP_COUNT };

/* Returns whether the trim had as many as n file calls. */
static bool interrupt_at(uint32_t n, enum mishap mishap)
{
    struct lw l;
    start(&l, NULL);
    int64_t mark = log_durable_mark(l.log);
    retain(&l, 0, -1);
    sim_disk_set_crash_mode(disk(&l), mishap == POWER_TEARS ? SIM_CRASH_TORN : SIM_CRASH_DROP);
    if (mishap == NO_SPACE)
        sim_disk_settings(disk(&l))->no_space_at = n;
    else
        sim_env_crash_after(l.env, n, mishap != KILL);
    begin_trim(&l, l.batches[KEPT].base_offset);
    lw_run(&l, 500);
    bool met = mishap == NO_SPACE ? sim_disk_settings(disk(&l))->no_space_at == 0 : !l.done;
    sim_disk_settings(disk(&l))->no_space_at = 0;
    if (sim_env_is_down(l.env))
        lw_restart(&l);
    else
        lw_power_cut(&l, SIM_CRASH_DROP);
    lw_open(&l, false, mark);
    ck_assert_int_eq(l.open_result, 0);
    ck_assert_int_eq(l.found.state, LOG_WHOLE);
    check_begins_at(&l, met && l.found.start_offset == 0 ? 0 : KEPT);
    check_truncation(&l);
    lw_release(&l);
    return met;
}

START_TEST(trim__interrupted_at_any_call_leaves_the_old_or_the_new_segment)
{
    for (enum mishap mishap = 0; mishap < MISHAP_COUNT; mishap++) {
        uint32_t n = 1;
        while (interrupt_at(n, mishap))
            n++;
        ck_assert_uint_gt(n, 40);
    }
}
END_TEST

/* The request comes at each moment of the trim. Its owner truncates only above the start. */
START_TEST(trim__gives_way_to_a_truncation_or_reset)
{
    for (int reset = 0; reset < 2; reset++) {
        bool late = false;
        for (uint64_t ms = 0; !late; ms++) {
            struct lw l;
            start(&l, NULL);
            sim_disk_settings(disk(&l))->sync_us_min = 1000;
            sim_disk_settings(disk(&l))->sync_us_max = 1000;
            int64_t to = reset ? 1000 : l.batches[KEPT + 2].base_offset;
            retain(&l, 0, -1);
            begin_trim(&l, l.batches[KEPT].base_offset);
            lw_run(&l, ms);
            late = l.done;
            if (reset)
                log_reset(l.log, to, kb_view_of(NULL, 0), NULL, NULL);
            else
                log_truncate_to(l.log, to, NULL, NULL);
            lw_run(&l, 500);
            lw_model_cut(&l, reset ? 0 : to);
            ck_assert(l.done);
            ck_assert_uint_eq(l.failures, 0);
            lw_check_all(&l);
            lw_power_cut(&l, SIM_CRASH_DROP);
            lw_open(&l, false, 0);
            ck_assert_int_eq(l.found.state, LOG_WHOLE);
            ck_assert_int_eq(l.found.end_offset, to);
            lw_check_all(&l);
            lw_release(&l);
        }
    }
}
END_TEST

/* Otherwise one idle log would take the space that retention has just freed for all. */
START_TEST(trim__a_log_reserves_little_of_a_nearly_full_volume)
{
    enum { ROOM_BYTES = 1 << 20, RESERVE_BYTES = 16000 };
    struct log_volume volume = {.limits = {"/data", RESERVE_BYTES}};
    struct lw l;
    start(&l, &volume);
    sim_disk_settings(disk(&l))->capacity_bytes = sim_disk_used_bytes(disk(&l)) + ROOM_BYTES;
    for (int i = 0; i < 150; i++) {
        ck_assert_int_eq(lw_append(&l, BATCHES, 2, VALUE_BYTES, NOW_MS), 0);
        lw_settle(&l);
        ck_assert_uint_lt(sim_disk_used_bytes(disk(&l)), log_size_bytes(l.log) + ROOM_BYTES / 5);
    }
    log_roll(l.log, lw_on_done, &l);
    ck_assert_int_eq(lw_wait_done(&l), 0);
    ck_assert_uint_lt(sim_disk_used_bytes(disk(&l)), log_size_bytes(l.log) + ROOM_BYTES / 5);
    lw_release(&l);
}
END_TEST

UNIT_MAIN("log_trim", trim__a_log_reserves_little_of_a_nearly_full_volume,
          trim__frees_what_each_rule_lets_go, trim__of_an_almost_full_disk_does_little_work,
          trim__that_is_ordered_needs_only_a_quarter,
          trim__of_an_almost_full_disk_leaves_space_for_producers,
          trim__changes_nothing_without_gain_consent_or_intact_bytes,
          trim__borrows_the_reserve_only_if_that_is_enough,
          trim__interrupted_at_any_call_leaves_the_old_or_the_new_segment,
          trim__gives_way_to_a_truncation_or_reset)
