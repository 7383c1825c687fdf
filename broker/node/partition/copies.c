#include "broker/node/partition/copies.h"

#include "broker/node/base/notices.h"
#include "broker/node/partition/move.h"
#include "broker/node/partition/private.h"
#include "broker/node/peer/link.h"
#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/base/quote.h"
#include "proto/cluster/room.h"

enum { REVIEW_MS = 1000 };

bool node_is_first_copy(const struct node_partition *p)
{
    return meta_mirrored_topics_count(p->node->image) > 0 &&
           meta_partition_is_first_copy(node_partition_metadata(p));
}

static bool is_crowded_at(struct node *n, const struct meta_partition *m, int32_t follower_id)
{
    const struct node_peer *peer = node_peer_find(n, follower_id);
    const struct node_link *l = peer != NULL ? peer->accepted[NODE_DATA] : NULL;
    if (l == NULL || l->crowded_dirs == 0)
        return false;
    return (l->crowded_dirs &
            node_directory_bit(n, follower_id, meta_replica_directory(m, follower_id))) != 0;
}

uint64_t node_directory_bit(const struct node *n, int32_t broker_id, const struct kb_uuid *id)
{
    const struct meta_broker *b = meta_image_broker(n->image, broker_id);
    const struct meta_directory *d = meta_broker_directory(b, id);
    return d != NULL && d - b->directories < 64 ? UINT64_C(1) << (d - b->directories) : 0;
}

uint64_t node_crowded_replicas(const struct node_partition *p)
{
    static_assert(META_REPLICAS_MAX <= 64);
    const struct meta_partition *m = node_partition_metadata(p);
    uint64_t crowded = 0;
    for (size_t i = 0; m != NULL && i < m->replicas_count; i++) {
        if (m->replicas[i] == p->node->config.node_id
                ? p->dir->state == NODE_DIR_ONLINE && log_dir_volume(p->dir->store)->crowded
                : rep_is_leader(p->rep) && is_crowded_at(p->node, m, m->replicas[i]))
            crowded |= UINT64_C(1) << i;
    }
    return crowded;
}

int32_t node_first_copy_waits_for(const struct node_partition *p)
{
    uint64_t crowded = node_is_first_copy(p) ? node_crowded_replicas(p) : 0;
    return crowded != 0 ? node_partition_metadata(p)->replicas[__builtin_ctzll(crowded)] : -1;
}

static bool is_being_added(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    if (m == NULL || !meta_partition_moving(m))
        return false;
    int at = meta_partition_replica(m, p->node->config.node_id);
    return at >= 0 && meta_replica_adding(m, (size_t)at) &&
           !meta_partition_in_isr(m, p->node->config.node_id);
}

bool node_is_added_copy(const struct node_partition *p, int64_t leader_high_watermark)
{
    return log_end_offset(p->log) < leader_high_watermark && is_being_added(p);
}

/* ---- notices ---- */

/* Counts the copies of one kind that write to almost full directories. */
struct tally {
    const struct node_dir *dir; /* one such directory, preferably one in which copies wait */
    size_t partitions;          /* the copies in `dir` */
    bool waits;
};

static bool is_tight(const struct node_dir *d)
{
    return d->state == NODE_DIR_ONLINE &&
           (d->crowded || log_volume_room(log_dir_volume(d->store), KC_SPACE_OPTIONAL) == 0);
}

static void count(struct tally *t, const struct node_dir *d, bool waits)
{
    if (t->dir == NULL || (waits && !t->waits))
        *t = (struct tally){.dir = d, .waits = waits};
    t->partitions += t->dir == d;
}

static void count_partition(const struct node_partition *p, struct tally tallies[KC_COPY_KINDS_])
{
    struct node_move_progress move;
    if (p->move != NULL && node_move_progress(p->node, &p->topic_id, p->index, &move) &&
        move.to->state == NODE_DIR_ONLINE && (move.waits || is_tight(move.to)))
        count(&tallies[KC_COPY_DIRECTORY], move.to, move.waits);
    if (!is_tight(p->dir))
        return;
    if (is_being_added(p))
        count(&tallies[KC_COPY_REPLICA], p->dir, p->dir->crowded);
    else if (node_is_first_copy(p))
        count(
            &tallies[meta_topic_is_from_backup(node_partition_metadata(p)->topic) ? KC_COPY_RESTORE
                                                                                  : KC_COPY_MIRROR],
            p->dir, p->dir->crowded);
}

static void tell(struct node *n, enum kc_copy_kind kind, struct tally t)
{
    struct kc_copy_words words = kc_copy_words(kind);
    if (t.dir == NULL) {
        (void)node_notice_clear(n, words.key);
        return;
    }
    const char *plural = t.partitions == 1 ? "" : "s";
    if (!t.waits) {
        (void)node_notice_set(n, words.key, NODE_NOTICE_WARNING,
                              "%s is writing %zu partition%s to %s, which is almost full. %s",
                              words.name, t.partitions, plural, t.dir->path, words.remedy);
        return;
    }
    (void)node_notice_set(
        n, words.key, NODE_NOTICE_WARNING,
        "%s waits for space for %zu partition%s in %s, whose last %llu MiB are "
        "kept for live records. %sIt continues when the volume has more free "
        "space. %s",
        words.name, t.partitions, plural, t.dir->path,
        (unsigned long long)(log_volume_floor(log_dir_volume(t.dir->store), KC_SPACE_COPY) >> 20),
        kind == KC_COPY_MIRROR ? "The groups' offsets wait with it, and the "
                                 "source's retention may overtake it. "
                               : "",
        words.remedy);
}

static void review(struct node *n)
{
    struct tally tallies[KC_COPY_KINDS_] = {{0}};
    bool needed = node_moves_exist(n);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        needed |= is_tight(d);
        /* A replica that waits for space may no longer be a copy, and can then fetch again. */
        if (d->crowded)
            node_fetcher_resume(d);
    }
    for (const struct node_partition *p = node_partition_first(n); needed && p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_is_open(p))
            count_partition(p, tallies);
    }
    for (enum kc_copy_kind kind = 0; kind < KC_COPY_KINDS_; kind++)
        tell(n, kind, tallies[kind]);
}

void node_copies_tick(struct node *n, uint64_t now_ms)
{
    if (node_partitions_closing(n))
        return;
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->state != NODE_DIR_ONLINE || !d->holds_replicas ||
            d->crowded == log_dir_volume(d->store)->crowded)
            continue;
        d->crowded = !d->crowded;
        kb_log_info("node", "event=%s node=%d dir=%s", d->crowded ? "copies_wait" : "copies_resume",
                    n->config.node_id, KB_QUOTE(d->path));
        node_fetcher_disk(n);
        node_fetcher_resume(d);
    }
    if (now_ms >= n->replicas->copies_review_ms) {
        n->replicas->copies_review_ms = now_ms + REVIEW_MS;
        review(n);
    }
}
