#include "broker/node/quorum/history.h"

#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/peer/hello.h"
#include "broker/node/quorum/only_voter.h"
#include "broker/node/quorum/private.h"
#include "coordinator/metadata/floor.h"
#include "coordinator/metadata/recover.h"

enum {
    RUNNING_KEPT_MS = 5000,    /* a node that keeps running dials again long before */
    STOPPED_KEPT_MS = 3600000, /* one that has stopped itself is heard only once */
    NOTICE_KEY_SIZE = 32,
};

/* A node on the other side of a recovery. */
struct stranger {
    int32_t id;
    uint64_t until_ms;
    bool unrejoined; /* the node still has the history that a recovery has replaced */
};

struct quorum_history {
    struct stranger *strangers;
    size_t count, capacity;
    uint64_t previous_ids[META_RECOVERIES_MAX]; /* lent to hellos */
    bool exiting;
};

/* An observer keeps its leader's id after that has resigned. */
static bool has_leader(const struct node_quorum *q)
{
    return q->role == RAFT_LEADER ||
           (q->leader.id != RAFT_NOBODY &&
            node_now(q->node) < q->leader_heard_ms + q->node->config.times.check_quorum);
}

void node_history_start(struct node *n, const struct quorum_recovery_record *record)
{
    KB_ASSERT(quorum_recovery_obstacle(record->state) == NULL);
    n->quorum->history = kb_new(struct quorum_history);
    n->quorum->founding_id = record->new_id;
}

void node_history_describe(struct node *n, Kvorum__PeerHello *h)
{
    struct node_quorum *q = n->quorum;
    struct raft_status status;
    const uint64_t *ids = NULL;
    h->n_previous_founding_ids = meta_image_previous_founding_ids(n->image, &ids);
    h->previous_founding_ids = memcpy(q->history->previous_ids, ids,
                                      h->n_previous_founding_ids * sizeof(ids[0]));
    if (q->core == NULL)
        return;
    raft_core_status(q->core, &status);
    h->has_leader_id = has_leader(q);
    h->leader_id = q->leader.id;
    KC_SET(h, last_index, status.last_index);
    KC_SET(h, last_term, raft_core_term_at(q->core, status.last_index));
    h->has_barred = h->barred = status.barred;
    /* Below that level, an only voter may have sent entries that it had not synced. */
    h->has_last_crc = meta_kvorum_stored(n->image) >= META_STORED_V10 ||
                      q->appended_levels[META_FEATURE_KVORUM].level >= META_STORED_V10;
    h->last_crc = quorum_checksums_find(&q->checksums, status.last_index);
}

/* ---- notices ---- */

static void notice_key(int32_t id, char key[NOTICE_KEY_SIZE])
{
    (void)snprintf(key, NOTICE_KEY_SIZE, "history:%d", id);
}

static struct stranger *find_stranger(const struct quorum_history *y, int32_t id)
{
    for (size_t i = 0; i < y->count; i++) {
        if (y->strangers[i].id == id)
            return &y->strangers[i];
    }
    return NULL;
}

static void forget(struct node *n, struct stranger *s)
{
    struct quorum_history *y = n->quorum->history;
    char key[NOTICE_KEY_SIZE];
    notice_key(s->id, key);
    (void)node_notice_clear(n, key);
    *s = y->strangers[--y->count];
}

/* Takes text. Two clusters that both run are a problem. */
static void report(struct node *n, int32_t id, bool unrejoined, bool both_run, char *text)
{
    struct quorum_history *y = n->quorum->history;
    struct stranger *s = find_stranger(y, id);
    char key[NOTICE_KEY_SIZE];
    if (s == NULL && y->count < NODE_BROKERS_MAX) {
        kb_array_reserve(y->strangers, y->count, y->capacity);
        s = &y->strangers[y->count++];
    }
    notice_key(id, key);
    if (s != NULL) {
        uint64_t kept_ms = both_run ? RUNNING_KEPT_MS : STOPPED_KEPT_MS;
        *s = (struct stranger){
            .id = id, .until_ms = node_now(n) + kept_ms, .unrejoined = unrejoined};
        if (node_notice_set(n, key, both_run ? NODE_NOTICE_PROBLEM : NODE_NOTICE_WARNING, "%s",
                            text))
            kb_log_warn("quorum", "event=other_history peer=%d why=\"%s\"", id, text);
    }
    (void)kb_free(text);
}

static void report_unrejoined(struct node *n, const Kvorum__PeerHello *h)
{
    char *text =
        h->has_leader_id
            ? kb_asprintf("node %d is in a second cluster, which runs on the metadata from before "
                          "the quorum recovery. Stop all its nodes, and run on each: kvorum quorum "
                          "rejoin --config FILE",
                          h->node_id)
            : kb_asprintf("node %d was refused, because it has the metadata from before the quorum "
                          "recovery. Run there: kvorum quorum rejoin --config FILE",
                          h->node_id);
    report(n, h->node_id, true, h->has_leader_id, text);
}

void quorum_history_conflict(struct node_quorum *q, struct node_peer *p)
{
    static const char why[] = "its metadata log contradicts committed entries. A copy of this "
                              "cluster's disks may be running with the same addresses. Stop the "
                              "copy, and then restart this node";
    if (node_notice_set(q->node, "history_conflict", NODE_NOTICE_PROBLEM,
                        "it refuses node %d, because %s.", p->id, why))
        kb_log_error("quorum", "event=history_conflict peer=%d why=\"%s\"", p->id, why);
    node_peer_shun(p);
}

void quorum_history_tick(struct node_quorum *q, uint64_t now_ms)
{
    struct quorum_history *y = q->history;
    for (size_t i = y->count; i-- > 0;) {
        if (now_ms >= y->strangers[i].until_ms)
            forget(q->node, &y->strangers[i]);
    }
}

size_t node_history_unrejoined_count(const struct node *n)
{
    const struct quorum_history *y = n->quorum != NULL ? n->quorum->history : NULL;
    size_t count = 0;
    for (size_t i = 0; y != NULL && i < y->count; i++)
        count += y->strangers[i].unrejoined;
    return count;
}

void quorum_history_free(struct node_quorum *q)
{
    if (q->history != NULL)
        (void)kb_free(q->history->strangers);
    q->history = kb_free(q->history);
}

/* ---- choosing and leaving a history ---- */

/* A peer that had no bootstrap id at its hello may choose another history than this node, and
 * neither side would learn of it. So those links start again. */
static void choose(struct node *n, uint64_t founding_id)
{
    size_t cursor = 0;
    struct node_peer *p = NULL;
    n->quorum->founding_id = founding_id;
    while ((p = node_peer_next(n, &cursor)) != NULL) {
        for (int purpose = 0; purpose < NODE_PURPOSE_COUNT_; purpose++) {
            struct node_link *both[] = {p->dialled[purpose], p->accepted[purpose]};
            for (size_t i = 0; i < 2; i++) {
                if (both[i] != NULL && both[i]->state == NODE_LINK_OPEN &&
                    both[i]->peer_founding_id != founding_id)
                    kb_conn_close(both[i]->conn);
            }
        }
    }
}

void node_history_hello(struct node *n, const Kvorum__PeerHello *h)
{
    struct stranger *s = find_stranger(n->quorum->history, h->node_id);
    if (s != NULL)
        forget(n, s);
    quorum_only_voter_hello(n->quorum, h);
    /* The peers may be in different histories, whose logs must not mix here. */
    if (h->cluster_id != NULL && h->founding_id != 0 && node_quorum_founding_id(n) == 0)
        choose(n, h->founding_id);
}

static void on_superseded_written(void *arg, int result)
{
    struct node *n = arg;
    (void)result; /* without the file, the next hello stops this node again */
    node_set_state(n, NODE_FAILED);
    kb_env_exit(n->env, 2, quorum_recovery_obstacle(QUORUM_SUPERSEDED));
}

/* The file keeps this node from forming a majority with other old nodes after a restart. */
static void exit_superseded(struct node *n, const Kvorum__PeerHello *h)
{
    struct kb_buf text = {0};
    struct quorum_recovery_record record = {
        .state = QUORUM_SUPERSEDED, .old_id = node_quorum_founding_id(n), .new_id = h->founding_id};
    n->quorum->history->exiting = true;
    kb_log_error("quorum", "event=history_superseded peer=%d action=exit why=\"%s\"", h->node_id,
                 quorum_recovery_obstacle(record.state));
    quorum_recovery_format(&record, &text);
    log_dir_write_file(node_metadata_store(n), QUORUM_RECOVERY_FILE, text.data, text.size,
                       on_superseded_written, n);
    kb_buf_release(&text);
}

static bool has_metadata(const struct node_quorum *q)
{
    struct raft_status status = {0};
    if (q->core != NULL)
        raft_core_status(q->core, &status);
    return status.last_index > 0 || log_end_offset(q->log) > 1 || q->snapshot.index > 0 ||
           q->snapshotting;
}

void node_history_crossed(struct node *n, const Kvorum__PeerHello *h)
{
    struct node_quorum *q = n->quorum;
    if (q->history->exiting || n->state == NODE_STOPPING)
        return;
    if (!node_hello_replaces(h, node_quorum_founding_id(n))) {
        if (h->cluster_id != NULL) /* an empty node changes sides by itself */
            report_unrejoined(n, h);
    } else if (has_leader(q)) { /* a recovery by mistake must not stop a working cluster */
        report(n, h->node_id, false, true,
               kb_asprintf("node %d is in a second cluster, which kvorum quorum recover has made "
                           "from this one. Stop one of the two, as the recovery page describes.",
                           h->node_id));
    } else if (has_metadata(q)) {
        exit_superseded(n, h);
    } else {
        kb_log_info("quorum", "event=history_changed through=%d", h->node_id);
        choose(n, h->founding_id);
    }
}
