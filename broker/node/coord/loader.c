/* Replays a partition's log into a new state machine, one slice per event (rules 6.7, 7.7). */
#include "broker/node/coord/private.h"
#include "broker/node/upkeep/upkeep.h"
#include "proto/base/mutant.h"
#include "broker/node/base/hold.h"
#include "broker/node/coord/group.h"

enum {
    SLICE_BYTES = 1 << 20,
    UNWRITTEN_RETRY_MS = 20,
};

void coord_load_finish(struct coord_shard *s)
{
    struct coord_effects fx;
    if (node_partition_high_watermark(s->partition) < s->load_end &&
        !KB_MUTANT("group-loaded-before-commit"))
        return;
    coord_shard_set_state(s, COORD_ACTIVE);
    coord_effects_init(&fx);
    if (!s->loaded) {
        if (s->type->loaded != NULL)
            s->type->loaded(s->machine, coord_time(s), &fx);
        if (s->type == &coord_groups)
            coord_hints_look(s->node->coord->hints);
        kb_log_info(s->type->name, "event=loaded tp=%s end=%lld", node_partition_name(s->partition),
                    (long long)s->load_end);
    }
    s->loaded = true;
    coord_submit(s, &fx);
    coord_load_follow(s);
    node_holds_run(s->node);
}

void coord_load_follow(struct coord_shard *s)
{
    if (s->type->replay_at == NULL || coord_machine(s) == NULL || !TAILQ_EMPTY(&s->batches) ||
        node_partition_high_watermark(s->partition) <= s->load_end ||
        KB_MUTANT("schemas-not-followed"))
        return;
    coord_shard_set_state(s, COORD_REPLAYING);
    s->read.offset = s->load_end;
    s->load_end = node_partition_high_watermark(s->partition);
    kb_timer_arm(s->timer, 0);
}

static int replay_marker(struct coord_shard *s, const struct kw_batch *b)
{
    struct log_producer_batch info;
    int r = log_producer_batch_parse(b->data, b->size, &info);
    if (r == 0 && info.marker != LOG_MARKER_NONE && s->type->replay_marker != NULL)
        s->type->replay_marker(s->machine, b->producer_id, info.marker == LOG_MARKER_COMMIT);
    return r;
}

static int replay_record(struct coord_shard *s, const struct kw_batch *b,
                         const struct kw_record *record)
{
    struct kb_view key = kw_bytes_view(record->key);
    struct kb_view value = kw_bytes_view(record->value);
    if (s->type->replay_at != NULL)
        return s->type->replay_at(s->machine, record->offset, key, value);
    if (!kw_batch_is(b, KW_BATCH_TRANSACTIONAL))
        return s->type->replay(s->machine, key, value);
    if (s->type->replay_txn == NULL)
        return -KB_EUNSUPPORTED;
    return s->type->replay_txn(s->machine, b->producer_id, key, value);
}

static int replay_batch(struct coord_shard *s, const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    if (kw_batch_last_offset(b) >= s->load_end)
        return 0;
    if (kw_batch_is(b, KW_BATCH_CONTROL))
        return replay_marker(s, b);
    int r = kw_records_open(b, s->node->config.request_bytes_max, &it);
    if (r < 0)
        return r;
    while ((r = kw_records_next(it, &record)) == 1) {
        int replayed = replay_record(s, b, &record);
        if (replayed < 0)
            kb_log_warn(s->type->name, "event=record_ignored tp=%s offset=%lld error=%s",
                        node_partition_name(s->partition), (long long)record.offset,
                        kb_err_name(replayed));
    }
    (void)kw_records_close(it);
    return r;
}

static int replay_slice(struct coord_shard *s, const struct kb_buf *bytes)
{
    struct kw_batches it;
    struct kw_batch b;
    int r = 0;
    kw_batches_init(&it, bytes->data, bytes->size);
    while (r == 0 && kw_batches_next(&it, &b) == KW_BATCHES_ONE)
        r = kw_batch_crc_ok(&b) ? replay_batch(s, &b) : -KB_ECORRUPT;
    return r;
}

/* Returns whether records remain to be read. */
static bool advance(struct coord_shard *s, int64_t offset)
{
    s->read.offset = offset;
    if (offset < s->load_end)
        return true;
    coord_shard_set_state(s, COORD_REPLAYED);
    coord_load_finish(s);
    return false;
}

static void on_bytes(struct node_load *load, int result)
{
    struct coord_shard *s = load->user;
    bool unwritten = load->bytes.size == 0; /* the log's tail is still in the write queue */
    s->copying = false;
    if (s->partition == NULL) {
        coord_shard_free_orphan(s);
        return;
    }
    KB_ASSERT(s->state == COORD_REPLAYING);
    if (result == 0)
        result = replay_slice(s, &load->bytes);
    node_load_release(load);
    if (result < 0) {
        kb_log_error(s->type->name, "event=load_failed tp=%s error=%s",
                     node_partition_name(s->partition), kb_err_name(result));
        s->read.doubted = true; /* the next read checks CRCs and reports corruption (rule 10.4) */
        coord_shard_fail(s, 0);
    } else if (advance(s, s->read.next_offset)) {
        kb_timer_arm(s->timer, unwritten ? UNWRITTEN_RETRY_MS : 0);
    }
}

static void on_read(struct log_read *r, int result)
{
    struct coord_shard *s = r->user;
    s->reading = false;
    if (result != LOG_READ_OK) {
        coord_shard_fail(s, COORD_RETRY_MS);
        node_upkeep_read_ended(s->partition, r, result); /* may close s */
        return;
    }
    node_upkeep_read_ended(s->partition, r, result);
    s->copying = true;
    s->load.done = on_bytes;
    s->load.user = s;
    node_load_start(s->node, &s->load, &r->records);
}

void coord_load_next(struct coord_shard *s)
{
    s->read.bound_offset = s->load_end;
    s->read.max_bytes = SLICE_BYTES;
    s->read.min_one = true;
    s->read.done = on_read;
    s->read.user = s;
    int r = node_partition_read_log(s->partition, &s->read);
    if (r == LOG_READ_PENDING)
        s->reading = true;
    else
        on_read(&s->read, r);
}

void coord_load_start(struct coord_shard *s)
{
    const struct node_partition *p = s->partition;
    s->machine = s->type->create(s->node, s->shared);
    s->loaded = false;
    if (s->type->attach != NULL)
        s->type->attach(s->machine, s);
    coord_shard_set_state(s, COORD_REPLAYING);
    s->load_end = KB_MUTANT("group-loaded-to-hw") ? node_partition_high_watermark(p)
                                                  : node_partition_log_end(p);
    if (advance(s, log_start_offset(node_partition_log(p))))
        coord_load_next(s);
}
