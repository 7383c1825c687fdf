/* A record of __share_group_state, and a share partition's snapshot that is then used.
 * Input: the key's size in one byte, the key, and the value, which is also tried as a snapshot. */
#include "coordinator/share/partition.h"
#include "coordinator/share/shard.h"
#include "proto/base/assert.h"
#include "tests/fuzz/input.h"

static void use_snapshot(struct kb_view bytes)
{
    const struct share_rules rules = {.delivery_limit = 5, .locks_max = 100, .dead_letters = true};
    struct share_partition p;
    struct share_partition again;
    struct share_ranges acquired = {0};
    struct kb_buf written = {0};
    int32_t epoch = 0;
    if (share_snapshot_read(bytes, &p, &epoch) < 0)
        return;
    struct share_batch batch = {.first = 3, .last = 200};
    const struct share_acquisition a = {.owner = 1,
                                        .records_max = 10,
                                        .offset = share_partition_start(&p),
                                        .batches = &batch,
                                        .batches_count = 1};
    (void)share_partition_acquire(&p, &rules, &a, &acquired);
    share_partition_unlock(&p, &rules, 1, 0);
    share_snapshot_write(&p, rules.delivery_limit, epoch, &written);
    int r = share_snapshot_read(kb_view_of(written.data, written.size), &again, &epoch);
    KB_ASSERT(r == 0);
    KB_ASSERT(again.unfinished == p.unfinished);
    KB_ASSERT(share_partition_start(&again) == share_partition_start(&p));
    share_partition_release(&p);
    share_partition_release(&again);
    kb_buf_release(&written);
    (void)kb_free(acquired.items);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = kb_view_of(data, size);
    struct kb_view key = fuzz_take_bytes(&in, fuzz_take_byte(&in));
    struct kb_budget memory = {0};
    struct coord_holdings families = {0};
    struct share_shard *s = share_shard_new(&memory, &families);
    (void)share_shard_replay(s, key, in, 0);
    (void)share_shard_replay(s, key, (struct kb_view){0}, 0);
    KB_ASSERT(memory.used_bytes == 0);
    (void)share_shard_free(s);
    use_snapshot(in);
    return 0;
}
