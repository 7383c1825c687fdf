#ifndef TESTS_COMPACT_BENCH_H
#define TESTS_COMPACT_BENCH_H

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/compact/compact_map.h"
#include "replication/log/format/head.h"
#include "replication/log/format/index.h"
#include "tests/unit/log/compact_run.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/sim_world.h"
#include "tests/unit/log/compact_kit.h"
#include "tests/unit/unit.h"

/* Runs compaction and its swaps on a simulated disk. */
struct bench {
    struct sim_world *world;
    struct sim_env *env;
    struct sim_disk *disk;
    struct kb_fs *fs;
    struct kit_writer writer;
    struct log_compact_config config;
    int64_t first_dirty;
    int64_t now_ms;
    bool no_producers;
};

static inline void bench_init(struct bench *b, uint64_t seed)
{
    *b = (struct bench){.world = sim_world_new(seed), .now_ms = 2000000};
    b->env = sim_world_add_env(b->world, "n1");
    b->disk = sim_host_disk(sim_env_host(b->env));
    b->fs = sim_env_fs(b->env);
    b->config = (struct log_compact_config){
        .delete_retention_ms = 1000,
        .max_compaction_lag_ms = UINT64_MAX,
        .min_cleanable_ratio = 0.5,
        .segment_bytes = 3000,
        .index_interval_bytes = 200,
        .map_bytes = 1 << 20,
        .batch_bytes_max = 1 << 20,
    };
    kit_writer_init(&b->writer, b->disk, seed);
}

static inline void bench_release(struct bench *b)
{
    kit_writer_release(&b->writer);
    sim_env_free(b->env);
    sim_world_free(b->world);
}

static inline void swap_all(struct bench *b, const struct kit_log *before,
                            const struct log_compact_result *result)
{
    for (size_t i = 0; i < result->group_count; i++) {
        const struct log_compact_group *g = &result->groups[i];
        int64_t bases[100] = {0};
        for (size_t k = 0; k < g->count; k++)
            bases[k] = before->segments[g->first + k].base_offset;
        ck_assert_int_eq(log_compact_commit(b->fs, KIT_DIR, bases, g->count, 7), 0);
        ck_assert_int_eq(log_compact_finish(b->fs, KIT_DIR, bases, g->count), 0);
        ck_assert_int_eq(log_compact_install(b->fs, KIT_DIR, bases[0]), 0);
        for (size_t k = 0; k < g->count; k++)
            ck_assert_int_eq(log_compact_discard(b->fs, KIT_DIR, bases[k], 7), 0);
    }
}

static inline void input_of(struct bench *b, const struct kit_log *before,
                            struct log_compact_input *in)
{
    *in = (struct log_compact_input){
        .dir = KIT_DIR,
        .replicated_offset = INT64_MAX,
        .segments = before->segments,
        .segment_count = before->segment_count,
        .first_dirty = b->first_dirty,
        .end_offset = before->end_offset,
        .config = b->config,
        .now_wall_ms = b->now_ms,
        .hash_seed = {1, 2},
    };
    if (!b->no_producers)
        in->producers = kit_producers(&b->writer, &in->producer_count);
}

/* One run with its swaps. Caller releases. */
static inline void compact(struct bench *b, struct kit_log *ret_before,
                           struct log_compact_result *ret, struct kit_log *ret_after)
{
    struct log_compact_input in;
    kit_read(b->disk, ret_before);
    input_of(b, ret_before, &in);
    ck_assert_int_eq(compact_run_all(b->fs, &in, ret), 0);
    swap_all(b, ret_before, ret);
    kit_read(b->disk, ret_after);
    kb_free((void *)in.producers);
}

/* Only the outcome. */
static inline void compact_after(struct bench *b, struct kit_log *ret_after)
{
    struct kit_log before;
    struct log_compact_result result;
    compact(b, &before, &result, ret_after);
    b->first_dirty = result.first_dirty;
    kit_release(&before);
    log_compact_result_release(&result);
}

static inline int count_litter(void *arg, const char *name, enum kb_fs_type type)
{
    (void)type;
    *(size_t *)arg += strstr(name, ".cleaned") != NULL || strstr(name, ".swap") != NULL ||
                      strstr(name, ".deleted") != NULL;
    return 0;
}

static inline size_t litter(struct bench *b)
{
    size_t count = 0;
    ck_assert_int_eq(sim_disk_list(b->disk, KIT_DIR, false, count_litter, &count), 0);
    return count;
}

static inline int swap_last(struct kb_fs *fs, const struct log_compact_input *in,
                            const struct log_compact_result *result)
{
    const struct log_compact_group *g = &result->groups[result->group_count - 1];
    int64_t bases[100] = {0};
    for (size_t k = 0; k < g->count; k++)
        bases[k] = in->segments[g->first + k].base_offset;
    int r = log_compact_commit(fs, KIT_DIR, bases, g->count, 7);
    if (r == 0)
        r = log_compact_finish(fs, KIT_DIR, bases, g->count);
    if (r == 0)
        r = log_compact_install(fs, KIT_DIR, bases[0]);
    for (size_t k = 0; k < g->count && r == 0; k++)
        r = log_compact_discard(fs, KIT_DIR, bases[k], 7);
    return r;
}

/* Runs the rest of a pass as a node does: each group is swapped in before the next is written. */
static inline int run_and_swap(struct kb_fs *fs, struct log_compact_pass *pass,
                               const struct log_compact_input *in,
                               const struct log_compact_result *result)
{
    int r = LOG_COMPACT_MORE;
    while (r >= 0 && r != LOG_COMPACT_DONE) {
        r = log_compact_step(fs, pass, KC_SPACE_CLEANUP);
        if (r == LOG_COMPACT_SWAP)
            r = swap_last(fs, in, result);
    }
    return r < 0 ? r : 0;
}

#endif
