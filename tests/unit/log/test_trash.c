/* A log's way into the trash and back, with a crash at each file call. */
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_text.h"
#include "replication/log/dir/stray.h"
#include "replication/log/dir/trash.h"
#include "tests/sim/sim_world.h"
#include "tests/unit/log/dir_life.h"

#define SEGMENT "/00000000000000000000.log"
#define ENTRY "orders-3.00000000000040008000000000000001-trash"
#define STRAY "orders-3.00000000000000000123456789abcdef-stray"

static const struct kb_uuid topic_id = {.bytes = {[6] = 0x40, [8] = 0x80, [15] = 1}};

static int64_t mark_value(int mark)
{
    return 100 + mark;
}

static bool flush(struct life *l, enum log_dir_mark mark)
{
    struct answer a = {0};
    log_dir_mark_flush(l->dir, mark, on_done, &a);
    return wait_for(l, &a);
}

/* The directory is open, and has the log orders-3 with durable marks. */
static void begin(struct life *l, uint64_t seed)
{
    life_init(l, seed);
    ck_assert(life_open(l));
    put_log(l, "orders-3");
    sim_disk_put(sim_host_disk(l->host), ROOT "/orders-3" SEGMENT, "records", 7);
    struct log_dir_log *log = log_dir_log_add(l->dir, "orders", 3);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        log_dir_mark_set(l->dir, log, (enum log_dir_mark)m, mark_value(m));
        ck_assert(flush(l, (enum log_dir_mark)m));
    }
}

/* These two return false if the process has died. */
static bool put(struct life *l)
{
    struct answer a = {0};
    log_trash_put(l->dir, log_dir_log_find(l->dir, "orders", 3), &topic_id, on_done, &a);
    if (!wait_for(l, &a))
        return false;
    ck_assert_int_eq(a.result, 0);
    return flush(l, LOG_DIR_START) && flush(l, LOG_DIR_PURGED);
}

static bool adopt(struct life *l, const char *name, int expected)
{
    struct answer a = {0};
    struct log_dir_log *log = log_dir_log_add(l->dir, "orders", 3);
    log_adopt_marks(l->dir, log, name, 10, on_done, &a);
    do {
        if (!wait_for(l, &a))
            return false;
        a.came = false;
    } while (a.result == 0 && !log_dir_marks_gone(l->dir, log, on_done, &a));
    if (a.result == 0) {
        log_adopt(l->dir, log, name, &topic_id, on_done, &a);
        if (!wait_for(l, &a))
            return false;
    }
    ck_assert_int_eq(a.result, expected);
    return true;
}

static void expect_in_service(struct life *l)
{
    const struct log_dir_log *log = log_dir_log_find(l->dir, "orders", 3);
    ck_assert_ptr_nonnull(log);
    ck_assert(exists(l, "orders-3" SEGMENT));
    ck_assert_uint_eq(log_trash_totals(l->dir).count, 0);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        ck_assert_int_eq(log_dir_mark_get(log, (enum log_dir_mark)m), mark_value(m));
}

static void restart(struct life *l, bool power)
{
    life_end(l, power);
    ck_assert(life_open(l));
    ck_assert_int_eq(l->result, 0);
}

START_TEST(put_and_adopt__keep_the_log_and_its_marks_through_any_crash)
{
    bool finished = false;
    for (uint64_t calls = 1; !finished; calls++) {
        for (uint64_t seed = 0; seed < 4; seed++) {
            struct life l;
            begin(&l, calls * 4 + seed);
            sim_env_crash_after(l.env, calls, seed % 2 == 1);
            finished = put(&l) && adopt(&l, ENTRY, 0);
            restart(&l, seed % 2 == 1);
            if (log_trash_find(l.dir, &topic_id, 3) != NULL) {
                ck_assert(!exists(&l, "orders-3"));
                ck_assert(adopt(&l, ENTRY, 0));
                restart(&l, true);
            }
            expect_in_service(&l);
            life_release(&l);
        }
    }
}
END_TEST

START_TEST(erase__leaves_a_whole_entry_or_none)
{
    bool finished = false;
    for (uint64_t calls = 1; !finished; calls++) {
        struct life l;
        begin(&l, calls);
        ck_assert(put(&l));
        sim_env_crash_after(l.env, calls, true);
        log_trash_erase(l.dir, log_trash_find(l.dir, &topic_id, 3));
        sim_world_run_for(l.world, 1000);
        finished = !sim_env_is_down(l.env);
        ck_assert(!finished || log_trash_totals(l.dir).size_bytes == 0);
        restart(&l, true);
        if (log_trash_find(l.dir, &topic_id, 3) != NULL)
            ck_assert(exists(&l, ENTRY SEGMENT) && exists(&l, ENTRY "/set-aside") && !finished);
        else
            ck_assert(!exists(&l, ENTRY));
        life_release(&l);
    }
}
END_TEST

START_TEST(put__without_space_leaves_the_log_in_place)
{
    struct life l;
    struct answer a = {0};
    begin(&l, 1);
    sim_disk_settings(sim_host_disk(l.host))->no_space_to_move = true;
    log_trash_put(l.dir, log_dir_log_find(l.dir, "orders", 3), &topic_id, on_done, &a);
    ck_assert(wait_for(&l, &a));
    ck_assert_int_eq(a.result, -KB_ENOSPC);
    expect_in_service(&l);
    ck_assert_int_eq(l.failures, 0);
    life_release(&l);
}
END_TEST

START_TEST(release__makes_a_stray_log_that_can_be_adopted)
{
    struct life l;
    struct log_strays strays = {0};
    begin(&l, 2);
    ck_assert(put(&l));
    log_trash_release(l.dir, log_trash_find(l.dir, &topic_id, 3));
    sim_world_run_for(l.world, 1000);
    ck_assert_int_eq(log_strays_list(sim_env_fs(l.env), ROOT, &strays), 0);
    ck_assert_uint_eq(strays.count, 1);
    ck_assert(adopt(&l, strays.items[0].name, 0));
    expect_in_service(&l);
    ck_assert(exists(&l, "orders-3/suspect"));
    log_strays_release(&strays);
    life_release(&l);
}
END_TEST

START_TEST(adopt__refuses_what_is_absent_or_ahead_of_the_topic)
{
    struct life l;
    life_init(&l, 3);
    ck_assert(life_open(&l));
    ck_assert(adopt(&l, STRAY, -KB_ENOENT));
    ck_assert(adopt(&l, "../" STRAY, -KB_ENOENT));
    sim_disk_put(sim_host_disk(l.host), ROOT "/" STRAY SEGMENT, "", 0);
    sim_disk_put(sim_host_disk(l.host), ROOT "/" STRAY "/leader-epoch-checkpoint", "0\n1\n10 0\n",
                 9);
    ck_assert(adopt(&l, STRAY, -KB_ELIMIT));
    ck_assert(exists(&l, STRAY SEGMENT));
    ck_assert_int_eq(l.failures, 0);
    life_release(&l);
}
END_TEST

START_TEST(name__keeps_the_partition_of_the_longest_topic)
{
    char topic[250];
    struct kb_uuid id;
    int32_t partition = -1;
    memset(topic, 'x', sizeof(topic) - 1);
    topic[sizeof(topic) - 1] = '\0';
    char *name = dir_trash_name(topic, 9999, &topic_id);
    ck_assert_uint_le(strlen(name), 255);
    ck_assert(dir_trash_name_parse(name, &id, &partition));
    ck_assert(kb_uuid_equal(&id, &topic_id));
    ck_assert_int_eq(partition, 9999);
    (void)kb_free(name);
}
END_TEST

UNIT_MAIN("log_trash", put_and_adopt__keep_the_log_and_its_marks_through_any_crash,
          erase__leaves_a_whole_entry_or_none, put__without_space_leaves_the_log_in_place,
          release__makes_a_stray_log_that_can_be_adopted,
          adopt__refuses_what_is_absent_or_ahead_of_the_topic,
          name__keeps_the_partition_of_the_longest_topic)
