/* A partition's log and its directory after every power cut and kill of small runs: what was
 * reported durable is there, a cut never comes back, torn ends are no damage (rule 8.2), starting
 * twice is starting once (P20). */
#include <stdio.h>

#include "proto/kafka/batch.h"
#include "replication/log/compact/compact.h"
#include "replication/log/dir/copies.h"
#include "replication/log/format/head.h"
#include "replication/log/save.h"
#include "tests/unit/log/compact_run.h"
#include "tests/crash/store.h"
#include "tests/crash/crash_main.h"

static const struct crash_limits limits = {.images = 600, .states = 1500};

START_TEST(append__what_was_durable_stays)
{
    struct store s;
    store_init(&s, 1);
    s.lw.options.first_epoch = 1; /* as guessed; the other cases guess too low or too high */
    store_open(&s);
    store_create_log(&s);
    store_append(&s, 1, 2, 150);
    store_settle(&s);
    store_checkpoint(&s);
    /* Three at once: written together, synced together. */
    store_append(&s, 1, 1, 500);
    store_append(&s, 1, 3, 100);
    store_append(&s, 2, 1, 300);
    store_settle(&s);
    store_append(&s, 2, 1, 700);
    store_settle(&s);
    store_checkpoint(&s);
    store_append(&s, 4, 2, 40);
    store_append(&s, 4, 1, 600);
    store_settle(&s);
    store_walk(&s, "append", &limits);
    store_release(&s);
}
END_TEST

START_TEST(roll__segments_join_without_a_hole)
{
    struct store s;
    store_init(&s, 2);
    s.lw.options.first_epoch = 3;
    s.lw.options.config.segment_bytes = 900;
    store_open(&s);
    store_create_log(&s);
    for (int i = 0; i < 8; i++) {
        store_append(&s, 1 + i / 3, 1 + i % 2, 250);
        if (i % 2 == 1)
            store_settle(&s);
        if (i == 4)
            store_checkpoint(&s);
    }
    store_settle(&s);
    ck_assert_uint_gt(log_segment_count(s.lw.log), 2);
    store_walk(&s, "roll", &limits);
    store_release(&s);
}
END_TEST

static void create_log_with_offsets(struct store *s)
{
    store_create_log(s);
    log_dir_enable_copies(s->dir);
    log_dir_copy_again(s->dir, s->dir_log);
    ck_assert(sim_world_run_until_flag(s->lw.world, &s->dir_log->copy.exists, 1000));
}

START_TEST(truncate__what_was_cut_never_comes_back)
{
    struct store s;
    store_init(&s, 3);
    s.lw.options.config.segment_bytes = 900;
    store_open(&s);
    create_log_with_offsets(&s);
    for (int i = 0; i < 7; i++)
        store_append(&s, 1 + i / 4, 1, 300);
    store_settle(&s);
    store_checkpoint(&s);
    ck_assert_uint_gt(log_segment_count(s.lw.log), 2);
    store_cut(&s, 3);
    store_append(&s, 5, 2, 200);
    store_append(&s, 5, 1, 200);
    store_settle(&s);
    store_cut(&s, 4);
    store_append(&s, 6, 1, 120);
    store_settle(&s);
    store_checkpoint(&s);
    store_append(&s, 6, 1, 120);
    store_settle(&s);
    store_walk(&s, "truncate", &limits);
    store_release(&s);
}
END_TEST

START_TEST(reset__begins_anew_or_is_as_it_was)
{
    struct store s;
    store_init(&s, 4);
    s.lw.options.config.segment_bytes = 900;
    store_open(&s);
    create_log_with_offsets(&s);
    for (int i = 0; i < 6; i++)
        store_append(&s, 1, 1, 300);
    store_settle(&s);
    store_checkpoint(&s);
    int old = s.now.contents[0];
    int none = store_content_fork(&s, 0);
    s.now.contents[0] = none;
    s.now.contents[1] = old;
    s.now.end_min = 0;
    store_note(&s);
    log_reset(s.lw.log, 40, kb_view_of(NULL, 0), lw_on_done, &s.lw);
    s.lw.done = false;
    ck_assert_int_eq(lw_wait_done(&s.lw), 0);
    lw_model_cut(&s.lw, 0);
    s.now.contents[1] = -1;
    s.now.end_min = 40;
    store_note(&s);
    store_append(&s, 3, 1, 100);
    store_settle(&s);
    store_checkpoint(&s);
    store_walk(&s, "reset", &limits);
    store_release(&s);
}
END_TEST

START_TEST(delete__the_start_never_falls)
{
    struct store s;
    store_init(&s, 5);
    s.lw.options.config.segment_bytes = 900;
    store_open(&s);
    create_log_with_offsets(&s);
    for (int i = 0; i < 9; i++)
        store_append(&s, 1 + i / 4, 1, 300);
    store_settle(&s);
    store_checkpoint(&s);
    store_delete(&s, 1);
    store_delete(&s, 6);
    store_append(&s, 3, 1, 100);
    store_settle(&s);
    store_delete(&s, 10);
    store_walk(&s, "delete records", &limits);
    store_release(&s);
}
END_TEST

/* So many logs change at once that log-offsets is overwritten in place. Then retention deletes
 * segments, which it does before the checkpoint. */
START_TEST(retention__is_no_loss_with_unsynced_log_offsets)
{
    struct store s;
    struct log_offsets offsets = {0};
    store_init(&s, 10);
    s.lw.options.config.segment_bytes = 500;
    store_open(&s);
    create_log_with_offsets(&s);
    for (int i = 0; i < 3; i++)
        store_append(&s, 1, 2, 150);
    store_settle(&s);
    store_checkpoint(&s);
    for (int i = 0; i < 10; i++)
        log_dir_mark_set(s.dir, log_dir_log_add(s.dir, "other", i), LOG_DIR_START, 1);
    store_delete(&s, 1);
    ck_assert(s.dir_log->copy.unsynced);
    log_set_start_offset(s.lw.log, 4);
    lw_run(&s.lw, 100);
    store_walk(&s, "retention", &(struct crash_limits){.images = 20, .states = 40, .stride = 3});
    ck_assert_int_eq(log_offsets_load(sim_env_fs(s.lw.env), LW_DIR, &offsets), 0);
    ck_assert_int_eq(offsets.first_segment, 4);
    store_release(&s);
}
END_TEST

/* ---- compaction ---- */

/* Takes the block, which has one record. */
static void append_block(struct store *s, struct kb_block *block)
{
    struct log_appended done;
    int64_t base = log_end_offset(s->lw.log);
    int r = LOG_APPEND_BUSY;
    while ((r = log_append_leader(s->lw.log, block, 0, block->size, 1, &done)) == LOG_APPEND_BUSY)
        lw_run(&s->lw, 1);
    ck_assert_int_eq(r, LOG_APPEND_OK);
    struct store_content *c = &s->contents[s->now.contents[0]];
    struct lw_batch b = {base, base, 1, 1000 + base, c->bytes.size, block->size};
    kb_buf_append(&c->bytes, block->data, block->size);
    kb_array_reserve(c->batches, c->count, c->capacity);
    c->batches[c->count++] = b;
    (void)kb_block_unref(block);
    store_note(s);
}

/* producer: of a transaction, or -1. */
static void append_keyed(struct store *s, int key, int producer)
{
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    char value[64];
    uint8_t k = (uint8_t)key;
    int64_t base = log_end_offset(s->lw.log);
    kw_batch_builder_init(&builder);
    if (producer >= 0) {
        builder.attributes = KW_BATCH_TRANSACTIONAL;
        builder.producer_id = producer;
        builder.producer_epoch = 0;
    }
    int size = snprintf(value, sizeof(value), "%lld %030d", (long long)base, key);
    struct kw_bytes v = {(uint8_t *)value, size};
    ck_assert_int_eq(kw_batch_builder_add(&builder, 1000 + base, (struct kw_bytes){&k, 1}, v), 0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
    kw_batch_builder_release(&builder);
    append_block(s, block);
}

struct compact_job {
    struct kb_job job;
    struct log_compact_input in;
    struct log_compact_result result;
    bool done;
    int r;
};

static int compact_run(struct kb_job *job, struct kb_fs *fs)
{
    struct compact_job *c = (struct compact_job *)job;
    return compact_run_all(fs, &c->in, &c->result);
}

static void compact_done(struct kb_job *job, int result)
{
    struct compact_job *c = (struct compact_job *)job;
    c->done = true;
    c->r = result;
}

static int add_log_file(void *arg, const char *name, enum kb_fs_type type)
{
    struct store *s = arg;
    size_t size = strlen(name);
    if (size != 24 || strcmp(name + 20, ".log") != 0)
        return 0;
    struct kb_view v;
    char *path = kb_asprintf(LW_DIR "/%s", name);
    ck_assert_int_eq(sim_disk_view(sim_host_disk(s->lw.host), path, false, &v), 0);
    struct store_content *c = &s->contents[s->content_count - 1];
    for (size_t at = 0; at < v.size;) {
        struct log_head h;
        ck_assert(log_head_parse(v.data + at, v.size - at, &h));
        struct lw_batch b = {h.base_offset,   h.last_offset, h.epoch,
                             h.max_timestamp, c->bytes.size, h.size};
        kb_buf_append(&c->bytes, v.data + at, h.size);
        kb_array_reserve(c->batches, c->count, c->capacity);
        c->batches[c->count++] = b;
        at += h.size;
    }
    (void)kb_free(path);
    return 0;
}

static void compact(struct store *s, uint64_t merged_bytes)
{
    struct log_compact_segment segments[16];
    struct compact_job job = {0};
    size_t count = log_segment_count(s->lw.log) - 1;
    ck_assert_uint_lt(count, 16);
    for (size_t i = 0; i < count; i++) {
        struct log_segment_info info = log_segment_info(s->lw.log, i);
        segments[i] = (struct log_compact_segment){info.base_offset, info.size_bytes,
                                                   info.first_timestamp, info.max_timestamp};
    }
    job.in = (struct log_compact_input){
        .dir = LW_DIR,
        .replicated_offset = INT64_MAX,
        .segments = segments,
        .segment_count = count,
        .first_dirty = 0,
        .end_offset = log_segment_info(s->lw.log, count).base_offset,
        .config = {.max_compaction_lag_ms = UINT64_MAX,
                   .segment_bytes = merged_bytes,
                   .index_interval_bytes = 200,
                   .map_bytes = 2400,
                   .batch_bytes_max = 1 << 20},
        .now_wall_ms = 1000000,
    };
    job.job.run = compact_run;
    job.job.done = compact_done;
    kb_env_job(sim_env_kb(s->lw.env), &job.job);
    ck_assert(sim_world_run_until_flag(s->lw.world, &job.done, 60000));
    ck_assert_int_eq(job.r, 0);
    ck_assert_uint_gt(job.result.group_count, 0);
    log_forget_aborted(s->lw.log, job.result.purged_aborts, job.result.purged_aborts_count);
    /* Swapped one group after the other: before and after each of them is a content of its own. */
    for (size_t g = 0; g < job.result.group_count && g < 3; g++) {
        int64_t bases[16];
        const struct log_compact_group *group = &job.result.groups[g];
        for (size_t i = 0; i < group->count; i++)
            bases[i] = segments[group->first + i].base_offset;
        int old = s->now.contents[0];
        int new = s->content_count++;
        ck_assert_int_lt(new, STORE_CONTENTS_MAX);
        s->now.contents[0] = new;
        s->now.contents[1] = old;
        store_note(s);
        s->lw.done = false;
        log_replace_segments(s->lw.log, bases, group->count, lw_on_done, &s->lw);
        ck_assert_int_eq(lw_wait_done(&s->lw), LOG_REPLACE_OK);
        ck_assert_int_eq(sim_disk_list(sim_host_disk(s->lw.host), LW_DIR, false, add_log_file, s),
                         0);
        ck_assert_uint_lt(s->contents[new].count, s->contents[old].count);
        s->now.contents[1] = -1;
        store_note(s);
    }
    log_compact_result_release(&job.result);
}

START_TEST(compact__old_or_new_and_never_both)
{
    struct store s;
    store_init(&s, 6);
    s.lw.options.config.segment_bytes = 500;
    s.lw.options.config.cleanup_compact = true;
    s.lw.options.producers = true;
    store_open(&s);
    create_log_with_offsets(&s);
    for (int i = 0; i < 14; i++)
        append_keyed(&s, i % 3, -1);
    store_settle(&s);
    store_checkpoint(&s);
    ck_assert_uint_gt(log_segment_count(s.lw.log), 3);
    compact(&s, 500);
    append_keyed(&s, 1, -1);
    store_settle(&s);
    lw_run(&s.lw, 200);
    store_walk(&s, "compaction", &limits);
    store_release(&s);
}
END_TEST

static int unlink_snapshot(void *fs, const char *name, enum kb_fs_type type)
{
    char *path = kb_asprintf(LW_DIR "/%s", name);
    int r = strstr(name, ".snapshot") != NULL ? kb_fs_unlink(fs, path) : 0;
    (void)kb_free(path);
    return r;
}

/* Without its snapshot, as after a full disk, a roll looks unfinished to the journal's replay. */
START_TEST(compact__is_not_undone_by_the_journal)
{
    struct store s;
    store_init(&s, 6);
    s.dir_options.journal_file_bytes = 4096;
    s.dir_options.journal_interval_ms = 60000;
    s.lw.options.config.segment_bytes = 500;
    s.lw.options.config.cleanup_compact = true;
    store_open(&s);
    log_journal_overlap_rolls(log_dir_journal(s.dir));
    create_log_with_offsets(&s);
    while (log_segment_count(s.lw.log) < 2) {
        append_keyed(&s, 0, -1);
        lw_run(&s.lw, 1000);
    }
    ck_assert_int_eq(sim_disk_list(sim_host_disk(s.lw.host), LW_DIR, false, unlink_snapshot,
                                   sim_env_fs(s.lw.env)),
                     0);
    compact(&s, 500);
    store_walk(&s, "compaction beside the journal",
               &(struct crash_limits){.images = 8, .states = 20});
    store_release(&s);
}
END_TEST

/* ---- transactions ---- */

static const struct crash_limits txn_limits = {.images = 20, .states = 40, .stride = 3};

static void end_txn(struct store *s, int producer, enum kw_control_type type)
{
    append_block(s, kw_batch_new_marker(type, 0, producer, 0, 1000));
    store_settle(s);
}

static void roll(struct store *s)
{
    log_roll(s->lw.log, lw_on_done, &s->lw);
    ck_assert_int_eq(lw_wait_done(&s->lw), 0);
}

START_TEST(aborted__follow_roll_truncation_and_deletion)
{
    struct store s;
    store_init(&s, 8);
    s.dir_options.journal_file_bytes = 1024;
    s.dir_options.journal_interval_ms = 5000;
    store_open(&s);
    create_log_with_offsets(&s);
    lw_run(&s.lw, 100);
    append_keyed(&s, 0, 1);
    store_settle(&s);
    lw_run(&s.lw, 1100); /* the journal starts */
    append_keyed(&s, 0, 2);
    end_txn(&s, 1, KW_CONTROL_ABORT);
    roll(&s);
    end_txn(&s, 2, KW_CONTROL_ABORT);
    roll(&s);
    store_cut(&s, 3);
    end_txn(&s, 2, KW_CONTROL_COMMIT); /* at the offset that the file lists as an abort */
    append_keyed(&s, 0, 1);
    end_txn(&s, 1, KW_CONTROL_ABORT);
    store_delete(&s, 3);
    roll(&s);
    store_walk(&s, "aborted transactions", &txn_limits);
    store_release(&s);
}
END_TEST

START_TEST(aborted__go_after_their_records_and_before_their_markers)
{
    struct store s;
    store_init(&s, 9);
    s.compacts_producers = true;
    store_open(&s);
    create_log_with_offsets(&s);
    append_keyed(&s, 0, 1);
    end_txn(&s, 1, KW_CONTROL_ABORT);
    /* The runs remove the record, set the marker's delete horizon, and purge the marker. */
    for (int run = 0; run < 3; run++) {
        ck_assert_uint_eq(log_aborted(s.lw.log)->count, 1);
        append_keyed(&s, 0, -1);
        roll(&s);
        compact(&s, 10000);
    }
    ck_assert_uint_eq(log_aborted(s.lw.log)->count, 0);
    store_walk(&s, "purged markers", &txn_limits);
    store_release(&s);
}
END_TEST

static void save(struct store *s)
{
    log_save(s->lw.log);
    lw_run(&s->lw, 200);
    store_settle(s);
    ck_assert_uint_eq(log_save_status(s->lw.log).unsaved_bytes, 0);
}

START_TEST(savepoint__gives_what_the_batches_would)
{
    struct store s;
    store_init(&s, 11);
    s.lw.options.first_epoch = 1;
    s.dir_options.journal_file_bytes = 1024;
    s.dir_options.journal_interval_ms = 5000;
    store_open(&s);
    create_log_with_offsets(&s);
    lw_run(&s.lw, 100);
    append_keyed(&s, 0, 1);
    store_settle(&s);
    lw_run(&s.lw, 1100); /* the journal starts */
    end_txn(&s, 1, KW_CONTROL_ABORT);
    append_keyed(&s, 0, 2); /* still under way */
    save(&s);
    end_txn(&s, 2, KW_CONTROL_COMMIT);
    store_cut(&s, 3); /* keeps the savepoint */
    end_txn(&s, 2, KW_CONTROL_ABORT);
    lw_run(&s.lw, 200);
    save(&s);
    store_cut(&s, 3); /* removes it */
    end_txn(&s, 2, KW_CONTROL_COMMIT);
    store_walk(&s, "savepoints", &txn_limits);
    store_release(&s);
}
END_TEST

START_TEST(close__clean_is_said_last)
{
    struct store s;
    store_init(&s, 7);
    s.lw.options.config.segment_bytes = 900;
    store_open(&s);
    log_dir_set_cluster_id(s.dir, "abcdefghijklmnopqrstuv", store_on_answer, &s);
    store_wait(&s);
    snprintf(s.now.cluster_id, sizeof(s.now.cluster_id), "abcdefghijklmnopqrstuv");
    store_note(&s);
    log_dir_set_broker_epoch(s.dir, 41, store_on_answer, &s);
    store_wait(&s);
    s.now.broker_epoch = 41;
    store_note(&s);
    create_log_with_offsets(&s);
    log_dir_set_creations(s.dir, 7, store_on_answer, &s);
    store_wait(&s);
    s.now.creations = 7;
    store_note(&s);
    for (int i = 0; i < 5; i++)
        store_append(&s, 1, 2, 200);
    store_settle(&s);
    store_close(&s);
    store_walk(&s, "format, life, clean stop", &limits);
    store_release(&s);
}
END_TEST

CRASH_MAIN("crash_log", append__what_was_durable_stays, roll__segments_join_without_a_hole,
           truncate__what_was_cut_never_comes_back, reset__begins_anew_or_is_as_it_was,
           delete__the_start_never_falls, retention__is_no_loss_with_unsynced_log_offsets,
           compact__old_or_new_and_never_both, compact__is_not_undone_by_the_journal,
           aborted__follow_roll_truncation_and_deletion,
           aborted__go_after_their_records_and_before_their_markers,
           savepoint__gives_what_the_batches_would, close__clean_is_said_last)
