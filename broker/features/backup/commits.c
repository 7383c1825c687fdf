/* A transaction is committed before its markers are written, and a restore aborts whatever has no
 * marker. So a backup waits for the markers of the commits that are decided, which only the
 * transaction coordinators know. Both ends of that request are here. */
#include "broker/features/backup/run_private.h"
#include "broker/node/txn/txn.h"
#include "coordinator/transactions/barrier.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

bool backup_read_commits(struct node *n, const Kvorum__BackupPeerRequest__Commits *q,
                         Kvorum__BackupPeerResponse *ret)
{
    const struct meta_topic *topic = meta_image_topic(n->image, NODE_TRANSACTIONS_TOPIC);
    struct node_partition *p = topic != NULL ? node_partition_find(n, &topic->id, q->shard) : NULL;
    const struct txn_shard *shard = node_partition_shard(p) != NULL
                                        ? node_txn_state(node_partition_shard(p))
                                        : NULL;
    if (shard == NULL)
        return false;
    KC_SET(ret, barrier, q->has_barrier ? q->barrier : TXN_BARRIER_NEW);
    const struct txn_record *t = txn_shard_commit_before(shard, &ret->barrier);
    ret->has_unmarked = t != NULL;
    if (t != NULL)
        ret->unmarked = (ProtobufCBinaryData){(size_t)t->id.size, (uint8_t *)kc_str(t->id.data)};
    return true;
}

static void ask(struct backup_run *r, struct backup_shard *s)
{
    Kvorum__BackupPeerRequest q = backup_run_request(r);
    Kvorum__BackupPeerRequest__Commits commits = KVORUM__BACKUP_PEER_REQUEST__COMMITS__INIT;
    KC_SET(&commits, shard, s->index);
    commits.has_barrier = s->has_barrier;
    commits.barrier = s->barrier;
    q.commits = &commits;
    backup_shard_send(s, &q);
}

static void take(struct backup_run *r, struct backup_shard *s,
                 const Kvorum__BackupPeerResponse *response)
{
    bool is_late = s->has_barrier; /* at the first request, markers under way are normal */
    s->has_barrier = true;
    s->barrier = response->barrier;
    s->finished = !response->has_unmarked;
    if (s->finished || !is_late)
        return;
    char *why = kb_asprintf(
        "transaction %s is committed, but some of its partitions have no marker yet, and a restore "
        "would abort it there",
        KB_QUOTE_BYTES((const char *)response->unmarked.data, response->unmarked.len));
    backup_run_shard_failed(r, NODE_TRANSACTIONS_TOPIC, s, why);
    (void)kb_free(why);
}

bool backup_run_await_commits(struct backup_run *r)
{
    static const struct backup_shard_step step = {NODE_TRANSACTIONS_TOPIC, ask, take};
    if (KB_MUTANT("backup-skips-markers"))
        return true;
    return backup_run_ask_shards(r, &step);
}
