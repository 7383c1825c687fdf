/* Many tiered partitions on one disk that other data has crowded (rule 15.23). */
#include "broker/node/partition/partition.h"
#include "broker/node/partition/query.h"
#include "coordinator/metadata/tier/tier.h"
#include "tests/unit/node/restore_kit.h"

enum { PARTITIONS = 40, BATCHES = 40, RECORDS = 100 * BATCHES };

static size_t rolling_logs()
{
    size_t count = 0;
    for (const struct node_partition *p = node_partition_first(fleet_node(SOURCE)); p != nullptr;
         p = node_partition_next(p))
        count += log_is_rolling(node_partition_log(p));
    return count;
}

static bool all_are_uploaded()
{
    bool all = true;
    for (size_t i = 0; i < PARTITIONS; i++)
        all &= meta_tier_state(kit_topic(SOURCE, "events")->partitions[i])->end_offset == RECORDS;
    return all;
}

START_TEST(crowded__logs_roll_a_few_at_a_time_and_do_not_reserve_what_they_free)
{
    kit_begin(1, "2345");
    two_create_topic(SOURCE, "events", PARTITIONS);
    two_set_config(SOURCE, "events", "remote.storage.enable", "true");
    const uint64_t empty_bytes = sim_disk_used_bytes(fleet_disk(SOURCE));
    kit_fill(SOURCE, "events", BATCHES);
    const uint64_t filled_bytes = sim_disk_used_bytes(fleet_disk(SOURCE));
    uint64_t record_bytes = 0;
    for (const struct node_partition *p = node_partition_first(fleet_node(SOURCE)); p != nullptr;
         p = node_partition_next(p))
        record_bytes += node_partition_size_bytes(p);
    ck_assert_uint_ge(filled_bytes, empty_bytes + record_bytes);

    sim_disk_settings(fleet_disk(SOURCE))->capacity_bytes = UINT64_C(1) << 30;
    sim_disk_settings(fleet_disk(SOURCE))->foreign_bytes = UINT64_C(1) << 40;
    for (int ms = 0; !all_are_uploaded(); ms++) {
        ck_assert_int_lt(ms, 9000); /* before any log's second turn */
        ck_assert_uint_le(rolling_logs(), 8);
        fleet_run_for(1);
    }
    TWO_UNTIL(sim_disk_used_bytes(fleet_disk(SOURCE)) <= filled_bytes - record_bytes)
    two_end();
}
END_TEST

UNIT_MAIN("crowded_tier", crowded__logs_roll_a_few_at_a_time_and_do_not_reserve_what_they_free)
