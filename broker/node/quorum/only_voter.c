#include "broker/node/quorum/only_voter.h"

#include "broker/node/peer/floor.h"
#include "broker/node/quorum/private.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"

static bool is_only_voter(const struct node_quorum *q)
{
    const struct raft_voters *v = q->voters_count > 0 ? &q->voters[q->voters_count - 1] : NULL;
    return v != NULL && v->count == 1 && v->nodes[0].id == q->node->config.node_id &&
           kb_uuid_equal(&v->nodes[0].directory, &q->node->directory_id);
}

/* A broker epoch is the index of a committed entry, so the other disks reveal an older copy of the
 * whole metadata directory. */
static bool lacks_committed_entries(const struct node_quorum *q)
{
    const struct node *n = q->node;
    int64_t committed = (int64_t)q->hard.commit_index;
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].previous_broker_epoch > committed)
            committed = n->dirs[i].previous_broker_epoch;
    }
    return committed >= log_end_offset(q->log) && committed > (int64_t)q->snapshot.index;
}

/* A new string. */
static char *describe_loss(const struct node_quorum *q)
{
    const char *dir = log_dir_log_path(q->dir_log);
    int64_t base = 1;
    if ((int64_t)q->snapshot.index + 1 < log_start_offset(q->log))
        return kb_asprintf("the snapshot of index %lld in %s is missing or corrupt",
                           (long long)log_start_offset(q->log) - 1, dir);
    for (size_t i = 0; i < log_segment_count(q->log); i++) {
        if (log_segment_info(q->log, i).base_offset <= q->damaged_from)
            base = log_segment_info(q->log, i).base_offset;
    }
    char *path = log_segment_path(dir, base, ".log");
    char *text = kb_asprintf("%s is corrupt, outdated or missing from index %lld on", path,
                             (long long)q->damaged_from);
    (void)kb_free(path);
    return text;
}

bool quorum_only_voter_waits(struct node_quorum *q)
{
    if (q->node->blank || !is_only_voter(q))
        return false;
    if (q->log_state != RAFT_LOG_DAMAGED && lacks_committed_entries(q)) {
        q->log_state = RAFT_LOG_DAMAGED;
        q->damaged_from = log_end_offset(q->log);
    }
    if (q->log_state != RAFT_LOG_DAMAGED || q->controller_heard)
        return false;
    char *loss = describe_loss(q);
    kb_log_error("quorum",
                 "event=metadata_unusable why=%s hint=\"no other voter has a copy. Stop this node "
                 "and put the file back. To go on without the lost metadata changes, run: kvorum "
                 "quorum recover --config FILE\"",
                 KB_QUOTE(loss));
    (void)kb_free(loss);
    /* For that command. A start that finds the log intact removes it. */
    log_dir_write_file(node_metadata_store(q->node), META_LOG_TOPIC "-0/" LOG_FILE_SUSPECT, "0\n",
                       2, NULL, NULL);
    return true;
}

bool quorum_only_voter_listens(struct node_quorum *q)
{
    struct node *n = q->node;
    const bool has_others = q->others_registered ||
                            meta_image_brokers_count(n->image) >
                                (meta_image_broker(n->image, n->config.node_id) != NULL);
    if (!node_floor_is_below(n) || !is_only_voter(q) || !has_others)
        return false;
    if (q->listen_until_ms == 0) {
        q->listen_until_ms = node_now(n) + n->config.times.broker_session;
        kb_log_info("quorum", "event=listening_for_old_nodes ms=%llu",
                    (unsigned long long)n->config.times.broker_session);
    }
    const int32_t old_node_id = node_floor_old_node(n);
    if (old_node_id >= 0)
        node_floor_report(n, old_node_id);
    return old_node_id >= 0 || node_now(n) < q->listen_until_ms;
}

bool quorum_has_one_voter(const struct node_quorum *q)
{
    const struct meta_voter *voters = NULL;
    struct raft_status s;
    raft_core_status(q->core, &s);
    return s.voters.count == 1 || meta_image_voters(q->node->image, &voters) == 1;
}

static bool lacks_entry_of(const struct node_quorum *q, const Kvorum__PeerHello *h)
{
    struct raft_status s;
    if (q->core == NULL || !h->has_last_crc || h->founding_id != node_quorum_founding_id(q->node))
        return false;
    raft_core_status(q->core, &s);
    if (s.barred || s.voters.count != 1 || !raft_node_equal(s.voters.nodes[0], s.self))
        return false;
    /* An earlier entry may be an uncommitted one from the time of several voters. */
    uint64_t since = s.voters.index > q->snapshot.index ? s.voters.index : q->snapshot.index;
    if (h->last_index <= since || h->last_term < raft_core_term_at(q->core, since))
        return false;
    if (h->last_term != raft_core_term_at(q->core, h->last_index))
        return true;
    return h->last_crc != 0 && h->last_crc != quorum_checksums_find(&q->checksums, h->last_index) &&
           !KB_MUTANT("only-voter-trusts-terms");
}

void quorum_only_voter_hello(struct node_quorum *q, const Kvorum__PeerHello *h)
{
    if (q->refusal != NULL || KB_MUTANT("only-voter-ignores-peers") || !lacks_entry_of(q, h))
        return;
    q->refusal = kb_asprintf("node %d has metadata that this only controller lacks, so %s is an "
                             "old copy. Put the current directory back. If it is lost, run on the "
                             "broker with the newest metadata: kvorum quorum recover --config FILE",
                             h->node_id, q->node->config.log_dir);
    kb_log_error("quorum", "event=metadata_outdated peer=%d index=%llu action=exit why=\"%s\"",
                 h->node_id, (unsigned long long)h->last_index, q->refusal);
    node_set_state(q->node, NODE_FAILED);
    kb_env_exit(q->node->env, 2, q->refusal);
}
