/* From a batch to a write in the lane, and the reports that come back. */
#include <stdlib.h>

#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "proto/kafka/batch.h"
#include "replication/log/clean.h"
#include "replication/log/impl.h"

struct log_write {
    struct log_work work;
    struct kb_write w;
    struct kb_write entry; /* its copy in the journal, if entry.sync */
    struct kb_slice slices[1], entry_slices[LOG_JOURNAL_ENTRY_SLICES];
    struct log_queue_charge charge;
    uint32_t generation;
    int64_t end_offset;       /* behind this write */
    uint64_t size, queued_us; /* queued_us is 0 unless the journal counts this write */
    bool weak_marker;         /* a transaction marker in a log that does not sync every append */
};
#define WRITE_OF(ptr) ((struct log_write *)((char *)(ptr)-offsetof(struct log_write, w)))

static void write_release(struct log_work *work)
{
    struct log_write *lw = (struct log_write *)work;
    log_queue_release(&lw->charge);
    kb_chain_release(&lw->w.chain);
    (void)kb_file_unref(lw->w.file);
    kb_chain_release(&lw->entry.chain);
    (void)kb_file_unref(lw->entry.file);
    free(lw);
}

static void write_end(struct log *log, struct log_write *lw)
{
    struct log_queue_account *account = lw->charge.account;
    log_work_remove(&lw->work);
    write_release(&lw->work);
    if (account != NULL)
        log_queue_wake(account, log->queue->divisor);
    log->writes_pending--;
    log_steps_run(log);
}

static void advance_written(struct log *log, uint32_t generation, int64_t offset)
{
    if (log->failure != 0 || generation != log->generation || offset <= log->written)
        return;
    log->written = offset;
    if (log->handler->on_written != NULL)
        log->handler->on_written(log, log->user, generation, offset);
}

static void advance_durable(struct log *log, uint32_t generation, int64_t offset)
{
    advance_written(log, generation, offset);
    if (log->failure != 0 || generation != log->generation || offset <= log->durable)
        return;
    log->durable = offset;
    if (log->cut_limit >= 0)
        log_cut_limit_check(log);
    if (log->handler->on_durable != NULL)
        log->handler->on_durable(log, log->user, generation, offset);
}

/* Replicas of a weak log count what is written. The coordinator never repeats a committed marker,
 * so a marker is reported as written only once it is synced. */
static void write_written(struct kb_write *w, int result)
{
    struct log_write *lw = WRITE_OF(w);
    struct log *log = lw->work.log;
    log->markers_unsynced += lw->weak_marker;
    if (result < 0) {
        log_fail(log, result);
    } else if (lw->generation == log->generation) {
        log->write_end = lw->end_offset;
        if (KB_MUTANT("written-is-durable"))
            advance_durable(log, lw->generation, lw->end_offset);
        if (log->markers_unsynced == 0)
            advance_written(log, lw->generation, lw->end_offset);
    }
    if (!w->sync && !lw->entry.sync)
        write_end(log, lw);
}

static void write_durable(struct kb_write *w, int result)
{
    struct log_write *lw = WRITE_OF(w);
    struct log *log = lw->work.log;
    if (lw->queued_us != 0)
        log_journal_synced(log->journal, &log->backlog, lw->size, lw->queued_us);
    if (result < 0)
        log_fail(log, result);
    else
        advance_durable(log, lw->generation, lw->end_offset);
    if (lw->weak_marker && --log->markers_unsynced == 0)
        advance_written(log, lw->generation, log->write_end);
    write_end(log, lw);
}

static void entry_durable(struct kb_write *w, int result)
{
    struct log_write *lw = (struct log_write *)((char *)w - offsetof(struct log_write, entry));
    log_journal_committed(lw->work.log->journal, result);
    write_durable(&lw->w, result);
}

/* ---- flushing weak logs ---- */

struct flush_job {
    struct log_job j;
    char *path;
    uint32_t generation;
    int64_t end_offset;
};

static void flush_release(struct log_work *work)
{
    struct flush_job *f = (struct flush_job *)work;
    free(f->path);
    free(f);
}

static int flush_run(struct kb_job *job, struct kb_fs *fs)
{
    struct flush_job *f = (struct flush_job *)LOG_JOB_OF(job);
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, f->path, KB_FS_WRITE, &fd);
    if (r == 0)
        r = kb_fs_sync(fs, fd);
    (void)kb_fs_close(fs, fd);
    return r;
}

static void flush_finish(struct log *log, struct log_job *j, int result)
{
    struct flush_job *f = (struct flush_job *)j;
    bool again = log->flush_again;
    log->flushing = log->flush_again = false;
    if (result < 0)
        log_fail(log, result);
    else
        advance_durable(log, f->generation, f->end_offset);
    if (again)
        log_flush(log);
}

void log_flush(struct log *log)
{
    log->flush_again = log->flushing || log->rolling;
    if (!log_is_open(log) || log->failure != 0 || log->cutting || log->flush_again ||
        log->durable == log->end)
        return;
    struct flush_job *f = kb_new(struct flush_job);
    f->path = kb_strdup(kb_file_path(log_active(log)->file));
    f->generation = log->generation;
    f->end_offset = log->end; /* the lane writes all of it first */
    log->flushing = true;
    log->unflushed_records = 0;
    log_job_with_writes(log, &f->j, flush_run, flush_finish, flush_release);
}

static void flush_due(void *arg)
{
    log_flush(arg);
}

/* Must this append be synced? Weak logs count records and time. */
static bool append_syncs(struct log *log, int64_t records)
{
    if (log_is_strong(log))
        return true;
    log->unflushed_records += records;
    if (log->unflushed_records >= log->config.flush_messages) {
        log->unflushed_records = 0;
        return true;
    }
    if (log->config.flush_ms < LOG_FLUSH_NEVER) {
        if (log->flush_timer == NULL)
            log->flush_timer = kb_timer_new(log->env, flush_due, log);
        if (!kb_timer_armed(log->flush_timer))
            kb_timer_arm(log->flush_timer, (uint64_t)log->config.flush_ms);
    }
    return false;
}

/* ---- appending ---- */

/* A batch without a check digit could slip into a gap behind it unnoticed, unless it is the last of
 * a segment. (A leader of an earlier version has no digits: no segment for each of its gaps.) */
static bool gap_needs_segment(const struct log *log, const struct log_head *h)
{
    return (h->attributes & LOG_DIGIT_MASK) != 0 && h->base_offset != log->end &&
           !log->ends_with_digit;
}

static bool must_roll(const struct log *log, const struct log_head *h, int64_t last_offset)
{
    const struct log_segment *s = log_active(log);
    if (s->size_bytes == 0)
        return false;
    if (gap_needs_segment(log, h) || s->size_bytes + h->size > log->config.segment_bytes ||
        s->size_bytes + h->size > UINT32_MAX || last_offset - s->base_offset > INT32_MAX ||
        log_index_is_full(&log->index, log->config.segment_index_bytes))
        return true;
    /* A new entry would hide from the next start that the time index may be truncated (age.c). */
    if (s->age_check.needed && h->max_timestamp > s->max_timestamp &&
        !KB_MUTANT("append-hides-unverified-age"))
        return true;
    int64_t age = s->first_timestamp >= 0 && h->max_timestamp >= 0
                      ? h->max_timestamp - s->first_timestamp
                      : kb_env_wall_ms(log->env) - s->made_wall_ms;
    /* A leader's wrong clock must not keep the segment open, and its later records with it. */
    if ((h->attributes & KW_BATCH_APPEND_TIME) != 0 && age < 0)
        age = -age;
    if (log->config.tiered)
        age = log_tiered_age_ms(age, kb_env_wall_ms(log->env) - s->made_wall_ms);
    return age > log->config.segment_ms - log->config.segment_jitter_ms;
}

/* 0, LOG_APPEND_BUSY, LOG_APPEND_NO_SPACE or negative. */
static int append_gate(struct log *log, const struct kb_block *block)
{
    if (log->failure != 0)
        return -KB_EIO;
    if (!log_is_open(log))
        return -KB_ECLOSED;
    if (log_volume_is_full(log)) {
        log->space_wanted = true;
        if (log->space != LOG_SPACE_FULL)
            log_space_full(log);
        return LOG_APPEND_NO_SPACE;
    }
    if (log->rolling || log->cutting || log->widening || log->corrupt.replays != 0) {
        log->space_wanted = true;
        log_hurry(log);
        return log->space == LOG_SPACE_FULL ? LOG_APPEND_NO_SPACE : LOG_APPEND_BUSY;
    }
    if (log->damaged)
        return -KB_ECORRUPT;
    return log_queue_admit(log, block) ? 0 : LOG_APPEND_BUSY;
}

/* Space for this batch. *ret_roll: it needs a new segment first, which append_roll begins once all
 * that was noted is with the lane. */
static int append_room(struct log *log, const struct log_head *h, int64_t last_offset,
                       bool *ret_roll)
{
    *ret_roll = must_roll(log, h, last_offset);
    if (!*ret_roll)
        return log_space_take(log, h->size);
    log->space_wanted = true;
    return log->space == LOG_SPACE_FULL ? LOG_APPEND_NO_SPACE : LOG_APPEND_BUSY;
}

static void append_roll(struct log *log, bool roll)
{
    if (roll && log->space != LOG_SPACE_FULL)
        log_roll_start(log, NULL, NULL);
}

/* Bookkeeping of one batch that has its final offsets and epoch. */
static void append_note(struct log *log, struct kb_block *block, size_t position,
                        const struct log_head *h, bool live)
{
    struct log_segment *s = log_active(log);
    if (s->size_bytes == 0)
        s->first_timestamp = h->max_timestamp;
    if (h->max_timestamp > s->max_timestamp) {
        s->max_timestamp = h->max_timestamp;
        s->max_timestamp_offset = h->last_offset;
    }
    s->written_wall_ms = kb_env_wall_ms(log->env);
    if (s->size_bytes == 0 && log->config.tiered) /* its age counts from its first batch */
        s->made_wall_ms = s->written_wall_ms;
    s->may_have_empty |= h->record_count == 0;
    log_index_add(&log->index, (uint32_t)(h->last_offset - s->base_offset), (uint32_t)s->size_bytes,
                  h->size, h->max_timestamp);
    if (log_epochs_assign(&log->epochs, h->epoch, h->base_offset))
        log_proof_epoch(log, h->base_offset);
    if (log->producers != NULL) {
        struct log_producer_batch p;
        if (log_producer_batch_parse(block->data + position, h->size, &p) == 0) {
            p.live = live;
            (void)log_producers_update(log->producers, &p, kb_env_now_ms(log->env), NULL);
        }
        log_producers_advance(log->producers, h->last_offset + 1);
    }
    s->size_bytes += h->size;
    log->end = h->last_offset + 1;
    log->ends_with_digit = (h->attributes & LOG_DIGIT_MASK) != 0;
}

/* Hand [position, position + size) of the block to the lane; it was noted already. */
static void append_write(struct log *log, struct kb_block *block, size_t position, size_t size,
                         int64_t records, bool marker)
{
    struct log_segment *s = log_active(log);
    struct log_write *lw = kb_new(struct log_write);
    lw->generation = log->generation;
    lw->end_offset = log->end;
    lw->work.release = write_release;
    lw->w.file = kb_file_ref(s->file);
    lw->w.position = s->size_bytes - size;
    lw->w.chain = KB_CHAIN_IN(lw->slices);
    lw->entry.chain = KB_CHAIN_IN(lw->entry_slices);
    kb_chain_add_block(&lw->w.chain, block, position, size);
    lw->charge = log_queue_charge(log, block);
    lw->weak_marker = marker && !log_is_strong(log);
    bool sync = append_syncs(log, records) || marker;
    lw->size = size;
    lw->queued_us = sync && log->journal != NULL ? kb_env_now_us(log->env) : 0;
    /* An entry covers only its own bytes; a sync of the segment covers earlier ones too. */
    bool journaled = lw->queued_us != 0 &&
                     log_journal_queued(log->journal, &log->backlog, size, lw->queued_us) &&
                     (!log->unsynced || KB_MUTANT("journal-after-unsynced")) &&
                     log_journal_add(log->journal, log->dir, s->base_offset, &lw->w, &lw->entry);
    if (log->name_unsynced && !journaled && !KB_MUTANT("append-to-unsynced-name"))
        log_roll_sync_name(log);
    log->unsynced = !sync;
    lw->w.sync = sync && !journaled;
    lw->w.on_written = write_written;
    lw->w.on_durable = lw->w.sync ? write_durable : NULL;
    lw->entry.on_durable = entry_durable;
    log->writes_pending++;
    log_work_add(log, &lw->work);
    kb_lane_write(log->env, log->lane, &lw->w);
    if (journaled)
        kb_lane_write(log->env, log->lane, &lw->entry);
}

int log_append_leader(struct log *log, struct kb_block *block, size_t position, size_t size,
                      int32_t leader_epoch, struct log_appended *ret)
{
    struct log_head h;
    uint8_t *p = block->data + position;
    int r = append_gate(log, block);
    if (r != 0)
        return r;
    if (size > log->config.segment_bytes || size > LOG_BATCH_BYTES_MAX)
        return LOG_APPEND_TOO_LARGE;
    KB_ASSERT(position + size <= block->size && size >= LOG_HEAD_SIZE);
    log_head_set_digit(p, size, 0); /* a mirror may pass on that of another log */
    KB_ASSERT(log_head_parse(p, size, &h) && h.size == size);
    KB_ASSERT(leader_epoch >= log_epochs_last(&log->epochs));
    int64_t delta = h.last_offset - h.base_offset;
    if (delta >= INT64_MAX - log->end)
        return LOG_APPEND_TOO_LARGE;
    bool roll = false;
    r = append_room(log, &h, log->end + delta, &roll);
    append_roll(log, roll);
    if (r != 0)
        return r;
    h.base_offset = log->end;
    h.last_offset = log->end + delta;
    h.epoch = KB_MUTANT("append-in-former-epoch") && log->lane.kind == KB_LANE_DATA && log->end > 0
                  ? log_epochs_at(&log->epochs, log->end - 1)
                  : leader_epoch;
    kb_put_be64(p, (uint64_t)h.base_offset);
    kb_put_be32(p + LOG_HEAD_BEFORE_LENGTH, (uint32_t)h.epoch);
    append_note(log, block, position, &h, true);
    log_cache_add(log, block, position, &h);
    append_write(log, block, position, size, delta + 1, (h.attributes & KW_BATCH_CONTROL) != 0);
    *ret = (struct log_appended){h.base_offset, h.last_offset, size};
    return LOG_APPEND_OK;
}

/* Epoch of the last batch; entries that were assigned and got no record do not count. */
static int32_t last_record_epoch(const struct log *log)
{
    return log->end > log->start ? log_epochs_at(&log->epochs, log->end - 1) : -1;
}

/* Is the batch at p, with `size` bytes left, one this log may take next? */
static bool follower_takes(const struct log *log, const uint8_t *p, size_t size, int32_t epoch_max,
                           uint32_t flags, struct log_head *ret)
{
    if (!log_head_parse(p, size, ret) || ret->size > size ||
        ret->last_offset - log->end > INT32_MAX) /* even a new segment could not index it */
        return false;
    bool in_place = (flags & LOG_APPEND_GAPS) != 0 ? ret->base_offset >= log->end
                                                   : ret->base_offset == log->end;
    return in_place && ret->epoch >= last_record_epoch(log) && ret->epoch <= epoch_max &&
           ret->epoch >= 0 && ((flags & LOG_APPEND_CHECK_CRC) == 0 || log_head_crc_holds(ret, p));
}

/* Where these batches end. */
static int64_t last_offset_of(const struct kb_block *block, size_t position, size_t size)
{
    struct log_head h;
    int64_t end = 0;
    for (size_t at = 0; at < size && log_head_parse(block->data + position + at, size - at, &h);
         at += h.size)
        end = h.last_offset + 1;
    return end;
}

int log_append_follower(struct log *log, struct kb_block *block, size_t position, size_t size,
                        int32_t epoch_max, uint32_t flags, struct log_appended *ret)
{
    KB_ASSERT(position + size <= block->size);
    int r = append_gate(log, block);
    if (r != 0)
        return r;
    struct log_appended done = {.first_offset = -1};
    int64_t end_before = log->end;
    int64_t end_after = -1; /* of all these batches; looked for at the first gap */
    bool roll = false;
    bool marker = false;
    while (done.size_taken < size) {
        size_t at = position + done.size_taken;
        struct log_head h;
        if (!follower_takes(log, block->data + at, size - done.size_taken, epoch_max, flags, &h)) {
            r = LOG_APPEND_REFUSED;
            break;
        }
        /* Led without a record, then overtaken; unless the leader told of more than comes now. */
        bool led = log->led && (flags & LOG_APPEND_LEADS) == 0;
        if (led || (h.epoch < log_epochs_last(&log->epochs) &&
                    log_epochs_at(&log->epochs, h.base_offset) != h.epoch))
            log_proof_drop(log);
        if (h.base_offset != log->end && end_after < 0)
            end_after = last_offset_of(block, position, size);
        if (h.base_offset != log->end && !log_proof_gap(log, h.base_offset, end_after)) {
            r = LOG_APPEND_BUSY;
            break;
        }
        r = append_room(log, &h, h.last_offset, &roll);
        if (r != 0)
            break;
        append_note(log, block, at, &h, (flags & LOG_APPEND_LIVE) != 0);
        if ((flags & LOG_APPEND_UNCACHED) != 0)
            log_cache_cut(log, 0); /* what is cached must reach up to the end */
        else
            log_cache_add(log, block, at, &h);
        marker = marker || (h.attributes & KW_BATCH_CONTROL) != 0;
        if (done.first_offset < 0)
            done.first_offset = h.base_offset;
        done.last_offset = h.last_offset;
        done.size_taken += h.size;
    }
    if (done.size_taken > 0)
        append_write(log, block, position, done.size_taken, log->end - end_before, marker);
    append_roll(log, roll);
    if (done.size_taken == 0)
        return r == 0 ? LOG_APPEND_REFUSED : r;
    *ret = done;
    return LOG_APPEND_OK;
}
