#include "tests/sim/txn/sim_txn_probe.h"

#include <string.h>

#include "broker/node/partition/inspect.h"
#include "broker/node/upkeep/repair.h"
#include "proto/base/mem.h"
#include "replication/log/impl.h"
#include "replication/log/ranges.h"
#include "replication/replica/internal.h"

static bool is_open(const struct node_partition *p)
{
    return node_partition_inspect(p).rep != NULL && node_partition_is_open(p) &&
           !node_partition_status(p).hidden;
}

int64_t sim_txn_probe_progress(const struct node *n)
{
    int64_t sum = 0;
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p))
        sum += is_open(p)
                   ? node_partition_inspect(p).rep->hw + log_start_offset(node_partition_log(p)) +
                         node_partition_inspect(p).rep->image.leader_epoch
                   : 0;
    return sum;
}

static void take_aborted(const struct log *log, struct kb_arena *arena,
                         struct kw_fetch_response_partition *rs)
{
    size_t count = 0;
    struct log_aborted_txn *found = log_aborted_find(log_aborted(log), rs->log_start_offset,
                                                     rs->last_stable_offset, &count);
    rs->aborted_transactions =
        kb_arena_new_array(arena, struct kw_fetch_response_aborted_transaction, count + 1);
    rs->aborted_transactions_count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        rs->aborted_transactions[i].producer_id = found[i].producer_id;
        rs->aborted_transactions[i].first_offset = found[i].first_offset;
    }
    (void)kb_free(found);
}

static void take_producers(const struct log *log, struct kb_arena *arena,
                           struct sim_txn_replica *replica)
{
    struct kw_describe_producers_response_producer *list =
        kb_arena_new_array(arena, struct kw_describe_producers_response_producer,
                           log_producers_count(log->producers) + 1);
    struct log_producer_info info;
    const void *cursor = NULL;
    replica->producers = list;
    while (log_producers_next(log->producers, &cursor, &info))
        list[replica->producers_count++] = (struct kw_describe_producers_response_producer){
            .producer_id = info.producer_id, .current_txn_start_offset = info.txn_first_offset};
}

bool sim_txn_probe_partition(const struct node_partition *p, struct kb_arena *arena,
                             struct kw_fetch_response_partition *rs)
{
    /* No consumer can pass its missing oldest segments, until a repair or a higher start. */
    struct log_range front;
    if (log_front_in_doubt(node_partition_log(p), &front))
        return false;
    if (node_partition_inspect(p).log->cutting || node_partition_awaits_producers(p) ||
        rs->high_watermark != node_partition_inspect(p).rep->hw)
        return false;
    rs->log_start_offset = log_start_offset(node_partition_log(p));
    rs->last_stable_offset = node_partition_last_stable(p);
    take_aborted(node_partition_inspect(p).log, arena, rs);
    return true;
}

bool sim_txn_probe_replica(const struct node *n, struct kb_arena *arena,
                           struct kw_fetch_response_partition *rs, struct sim_txn_replica *replica)
{
    const struct node_partition *p = node_partition_first(n);
    while (p != NULL && !(is_open(p) && strcmp(node_partition_topic(p),
                                               sim_txn_topics.topic[replica->topic].name) == 0))
        p = node_partition_next(p);
    if (p == NULL || !sim_txn_probe_partition(p, arena, rs))
        return false;
    replica->start = rs->log_start_offset;
    replica->end = node_partition_log_end(p);
    take_producers(node_partition_inspect(p).log, arena, replica);
    return true;
}
