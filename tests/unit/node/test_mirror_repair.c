/* A batch is corrupt in a copy's only replica, and the source may have changed since. */
#include "broker/node/upkeep/repair.h"
#include "proto/cluster/mirror.pb-c.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/sim_logs.h"
#include "tests/unit/node/scripted_source.h"
#include "tests/unit/unit.h"

#define DIRECTORY "/data/orders-0"
enum { BATCHES = 4, RECORDS = 2, END = BATCHES * RECORDS };

static struct scripted_source s;

static void begin(const char *delete_retention_ms)
{
    scripted_begin(&s, 1);
    for (int i = 0; i < BATCHES; i++)
        scripted_produce(&s, RECORDS, 100);
    scripted_mirror(&s, 0, delete_retention_ms);
    scripted_run_for(&s, 5000);
    ck_assert_int_eq(node_partition_high_watermark(scripted_copy(&s)), END);
    scripted_command(&s, KVORUM__MIRROR_REQUEST__ACTION_PAUSE);
}

static void corrupt(int64_t from, int64_t to)
{
    struct sim_disk *disk = sim_host_disk(s.solo.host);
    struct sim_log log = {0};
    sim_log_refresh(&log, disk, DIRECTORY, false);
    for (int64_t offset = from; offset < to; offset += RECORDS) {
        const struct sim_log_batch *b = sim_log_find(&log, offset);
        char *path = kb_asprintf(DIRECTORY "/%s", b->segment);
        ck_assert_int_eq(sim_disk_flip_bit(disk, path, b->position + b->size - 1, 3), 0);
        (void)kb_free(path);
    }
    sim_log_release(&log);
    node_repair_suspect(scripted_copy(&s), from);
    scripted_run_for(&s, 3000);
}

static void expect(uint64_t repairs, uint64_t corrupt_offsets)
{
    struct node_repair_stats stats = node_repair_stats(node_partition_node(scripted_copy(&s)));
    ck_assert_uint_eq(stats.repairs, repairs);
    ck_assert_uint_eq(stats.corrupt_offsets, corrupt_offsets);
}

START_TEST(repair__fetches_any_part_of_the_log)
{
    static const int64_t ranges[][2] = {{0, 2}, {2, 6}, {6, END}, {0, END}};
    for (size_t i = 0; i < 2 * sizeof(ranges) / sizeof(ranges[0]); i++) {
        begin(i % 2 == 0 ? NULL : "3600000");
        corrupt(ranges[i / 2][0], ranges[i / 2][1]);
        expect(1, 0);
        scripted_end(&s);
    }
}
END_TEST

START_TEST(repair__refuses_another_history_with_the_same_epochs)
{
    begin(NULL);
    scripted_remove(&s, 2, END);
    for (s.end = 2; s.end < END;)
        scripted_produce(&s, RECORDS, 101);
    corrupt(2, 4);
    expect(0, 2);
    scripted_end(&s);
}
END_TEST

START_TEST(repair__refuses_what_the_source_has_compacted)
{
    begin("3600000");
    scripted_remove(&s, 2, 4);
    corrupt(2, 6);
    expect(0, 4);
    scripted_end(&s);
}
END_TEST

START_TEST(repair__waits_for_the_source_and_ends_with_the_node)
{
    begin(NULL);
    s.silent = true;
    corrupt(2, 4);
    expect(0, 2);
    s.silent = false;
    scripted_run_for(&s, 15000);
    expect(1, 0);
    s.silent = true;
    corrupt(4, 6);
    scripted_end(&s);
}
END_TEST

UNIT_MAIN("mirror_repair", repair__fetches_any_part_of_the_log,
          repair__refuses_another_history_with_the_same_epochs,
          repair__refuses_what_the_source_has_compacted,
          repair__waits_for_the_source_and_ends_with_the_node)
