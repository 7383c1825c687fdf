/* Replays a partition's log into a new state machine (rules 6.7, 7.7). All shards read at once, but
 * the node replays only one slice per event, however many of them load. */
#include "broker/node/coord/private.h"
#include "broker/node/upkeep/upkeep.h"
#include "proto/base/mutant.h"
#include "broker/node/base/hold.h"
#include "broker/node/coord/group.h"

enum {
    READ_BYTES = 1 << 20,
    SLICE_BYTES = 128 << 10,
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

/* Replays up to SLICE_BYTES of the last read. Returns 1 if batches of that read may remain, 0 if
 * none does, or a negative error. */
static int replay_slice(struct coord_shard *s)
{
    struct kw_batch b;
    for (size_t bytes = 0; bytes < SLICE_BYTES; bytes += b.size) {
        if (kw_batches_next(&s->unreplayed, &b) != KW_BATCHES_ONE)
            return 0;
        int r = kw_batch_crc_ok(&b) ? replay_batch(s, &b) : -KB_ECORRUPT;
        if (r < 0)
            return r;
    }
    return 1;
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

void coord_load_drop_bytes(struct coord_shard *s)
{
    KB_ASSERT(!s->copying);
    s->has_bytes = false;
    node_load_release(&s->load);
}

static void end_read(struct coord_shard *s, int result)
{
    bool unwritten = s->load.bytes.size == 0; /* the log's tail is still in the write queue */
    coord_load_drop_bytes(s);
    if (result < 0) {
        kb_log_error(s->type->name, "event=load_failed tp=%s error=%s",
                     node_partition_name(s->partition), kb_err_name(result));
        s->read.doubted = true; /* the next read checks CRCs and reports corruption (rule 10.4) */
        coord_shard_fail(s, 0);
    } else if (advance(s, s->read.next_offset)) {
        kb_timer_arm(s->timer, unwritten ? UNWRITTEN_RETRY_MS : 0);
    }
}

static int64_t offsets_left(const struct coord_shard *s)
{
    return s->load_end - s->read.offset;
}

/* The shard with the least left to replay goes first, so that most groups are served before all
 * shards have loaded. */
void coord_load_replay(void *arg)
{
    struct coord_runtime *runtime = arg;
    struct coord_shard *next = NULL;
    struct coord_shard *s = NULL;
    TAILQ_FOREACH(s, &runtime->shards, entries)
    {
        if (s->has_bytes && (next == NULL || offsets_left(s) < offsets_left(next)))
            next = s;
    }
    if (next == NULL)
        return;
    KB_ASSERT(next->state == COORD_REPLAYING);
    kb_timer_arm(runtime->replay_timer, 0);
    int r = replay_slice(next);
    if (r <= 0)
        end_read(next, r);
}

static void on_bytes(struct node_load *load, int result)
{
    struct coord_shard *s = load->user;
    s->copying = false;
    if (s->partition == NULL) {
        coord_shard_free_orphan(s);
        return;
    }
    KB_ASSERT(s->state == COORD_REPLAYING);
    if (result < 0) {
        end_read(s, result);
        return;
    }
    s->has_bytes = true;
    kw_batches_init(&s->unreplayed, load->bytes.data, load->bytes.size);
    if (!kb_timer_armed(s->node->coord->replay_timer))
        kb_timer_arm(s->node->coord->replay_timer, 0);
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
    s->read.max_bytes = READ_BYTES;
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
