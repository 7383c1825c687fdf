/* The table of local partitions. */
#include "broker/node/base/feature.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/throttle.h"
#include "coordinator/metadata/config/dynamic_config.h"

/* A smaller part of the memory would slow down the one busy disk of many. */
enum { QUEUE_DIVISOR_MAX = 4 };

struct node_local_topic {
    struct kb_uuid id;
    struct node_line partitions; /* never empty */
    UT_hash_handle hh;
};

static void adopt_interfaces(struct node_replicas *all, const struct node_feature *f)
{
    KB_ASSERT(f->remote == NULL || all->remote == NULL);
    KB_ASSERT(f->gate == NULL || all->gate == NULL);
    KB_ASSERT(f->writer == NULL || all->writer == NULL);
    all->remote = f->remote != NULL ? f->remote : all->remote;
    all->gate = f->gate != NULL ? f->gate : all->gate;
    all->writer = f->writer != NULL ? f->writer : all->writer;
}

void node_partitions_init(struct node *n, const struct node_partition_handler *handler)
{
    n->replicas = kb_new(struct node_replicas);
    n->replicas->handler = handler;
    for (size_t i = 0; node_features[i] != NULL; i++)
        adopt_interfaces(n->replicas, node_features[i]);
    n->replicas->configs_changed = 1;
    n->replicas->leader_throttle = node_throttle_new(n, META_LEADER_THROTTLED_RATE);
    n->replicas->follower_throttle = node_throttle_new(n, META_FOLLOWER_THROTTLED_RATE);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        size_t disks = n->dirs_count - (n->dirs[0].holds_replicas ? 0 : 1);
        d->replicas = kb_new(struct node_dir_replicas);
        d->replicas->partitions_opening = 1;
        d->replicas->queue.divisor = disks < QUEUE_DIVISOR_MAX ? (unsigned)disks
                                                               : QUEUE_DIVISOR_MAX;
        TAILQ_INIT(&d->replicas->creating_line);
        TAILQ_INIT(&d->replicas->leaving_line);
        TAILQ_INIT(&d->replicas->changed);
        TAILQ_INIT(&d->replicas->epoch_saves.waiting);
        TAILQ_INIT(&d->replicas->disk_waits);
    }
}

struct node_partition_key node_partition_key_of(const struct kb_uuid *topic_id, int32_t index)
{
    struct node_partition_key key;
    memset(&key, 0, sizeof(key));
    memcpy(key.topic_id, topic_id->bytes, sizeof(key.topic_id));
    key.index = index;
    return key;
}

struct node_partition *node_partition_find_any(struct node *n, const struct kb_uuid *topic_id,
                                               int32_t index)
{
    struct node_partition_key key = node_partition_key_of(topic_id, index);
    struct node_partition *p = NULL;
    if (index >= 0)
        HASH_FIND(hh, n->replicas->partitions, &key, sizeof(key), p);
    return p;
}

struct node_partition *node_partition_find(struct node *n, const struct kb_uuid *topic_id,
                                           int32_t index)
{
    struct node_partition *p = node_partition_find_any(n, topic_id, index);
    return p != NULL && !p->leaving ? p : NULL;
}

struct node_partition *node_partition_find_named(struct node *n, struct kw_str topic, int32_t index)
{
    struct node_partition *p = NULL;
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p)) {
        if (p->index == index && !p->leaving && !p->hidden && kw_str_is(topic, p->topic))
            return p;
    }
    return NULL;
}

static struct node_local_topic *find_topic(const struct node *n, const struct kb_uuid *id)
{
    struct node_local_topic *t = NULL;
    HASH_FIND(hh, n->replicas->topics, id, sizeof(*id), t);
    return t;
}

struct node_partition *node_partition_first_of(const struct node *n, const struct kb_uuid *topic_id)
{
    const struct node_local_topic *t = find_topic(n, topic_id);
    return t != NULL ? TAILQ_FIRST(&t->partitions) : NULL;
}

void node_partition_insert(struct node_partition *p)
{
    KB_ASSERT(p->hh.tbl == NULL);
    p->key = p->table_key = node_partition_key_of(&p->topic_id, p->index);
    HASH_ADD(hh, p->node->replicas->partitions, table_key, sizeof(p->key), p);
    struct node_local_topic *t = find_topic(p->node, &p->topic_id);
    if (t == NULL) {
        t = kb_new(struct node_local_topic);
        t->id = p->topic_id;
        TAILQ_INIT(&t->partitions);
        HASH_ADD(hh, p->node->replicas->topics, id, sizeof(t->id), t);
    }
    p->local_topic = t;
    TAILQ_INSERT_TAIL(&t->partitions, p, topic_entries);
    node_creations_watch(p, true);
    node_tick_add(p);
}

void node_partition_remove(struct node_partition *p)
{
    struct node_local_topic *t = p->local_topic;
    HASH_DEL(p->node->replicas->partitions, p);
    node_creations_watch(p, false);
    TAILQ_REMOVE(&t->partitions, p, topic_entries);
    if (TAILQ_EMPTY(&t->partitions)) {
        HASH_DEL(p->node->replicas->topics, t);
        (void)kb_free(t);
    }
}

/* uthash keeps the hash value that it computed, so p stays where it is, also for a loop that is
 * under way. But no lookup has this key. */
void node_partition_hide(struct node_partition *p)
{
    p->hidden = true;
    p->table_key.index = -1;
}

struct node_partition *node_partition_first(const struct node *n)
{
    return n->replicas->partitions;
}

struct node_partition *node_partition_next(const struct node_partition *p)
{
    return p->hh.next;
}

void node_partitions_registered(struct node *n)
{
    for (struct node_partition *p = node_partition_first(n); p != NULL; p = p->hh.next)
        rep_set_broker_epoch(p->rep, (int64_t)n->broker_epoch);
}

size_t node_partitions_count(const struct node *n)
{
    return HASH_COUNT(n->replicas->partitions);
}

bool node_partitions_recovered(const struct node *n)
{
    return n->replicas->recovered;
}

bool node_partitions_have_copies(const struct node *n)
{
    return n->replicas->has_copies && n->broker_epoch == 0;
}

bool node_partitions_closing(const struct node *n)
{
    return n->replicas->partitions_closed != NULL;
}

bool node_partitions_close_failed(const struct node_dir *d)
{
    return d->replicas->close_failed;
}
