/* What a replica tells the layers above it, and the tests. */
#include "broker/node/partition/private.h"

struct node *node_partition_node(const struct node_partition *p)
{
    return p->node;
}

struct node_dir *node_partition_dir(const struct node_partition *p)
{
    return p->dir;
}

const char *node_partition_topic(const struct node_partition *p)
{
    return p->topic;
}

const struct kb_uuid *node_partition_topic_id(const struct node_partition *p)
{
    return &p->topic_id;
}

int32_t node_partition_index(const struct node_partition *p)
{
    return p->index;
}

const struct node_partition_key *node_partition_key(const struct node_partition *p)
{
    return &p->key;
}

const char *node_partition_name(const struct node_partition *p)
{
    return p->name;
}

const struct meta_partition *node_partition_metadata(const struct node_partition *p)
{
    return meta_image_partition(p->node->image, &p->topic_id, p->index);
}

const struct meta_log_config *node_partition_settings(const struct node_partition *p)
{
    return &p->config;
}

bool node_partition_is_open(const struct node_partition *p)
{
    return p != NULL && p->state == NODE_PARTITION_OPEN;
}

struct node_partition_status node_partition_status(const struct node_partition *p)
{
    return (struct node_partition_status){.state = p->state,
                                          .has_log = p->log != NULL,
                                          .assigned = p->assigned,
                                          .leaving = p->leaving,
                                          .to_trash = p->to_trash,
                                          .hidden = p->hidden,
                                          .no_space = p->no_space,
                                          .deleted_end = p->deleted_end,
                                          .unstable_offset = p->unstable_offset,
                                          .unstable_since_ms = p->unstable_since_ms,
                                          .traffic = p->traffic};
}

bool node_partition_lacks_space(const struct node_partition *p)
{
    return p->no_space || (p->log != NULL && log_is_full(p->log));
}

bool node_partition_leads(const struct node_partition *p)
{
    return node_partition_is_open(p) && p->leading && !p->leaving;
}

enum rep_state node_partition_role(const struct node_partition *p)
{
    return rep_state(p->rep);
}

int32_t node_partition_leader_epoch(const struct node_partition *p)
{
    return rep_leader_epoch(p->rep);
}

bool node_partition_is_cut_off(const struct node_partition *p)
{
    return rep_is_cut_off(p->rep, node_now(p->node));
}

bool node_partition_is_writable(const struct node_partition *p)
{
    return !log_is_full(p->log) && rep_check_append(p->rep, -1, node_now(p->node)) == REP_APPEND_OK;
}

bool node_partition_is_damaged(const struct node_partition *p)
{
    return rep_log_state(p->rep) == REP_LOG_DAMAGED;
}

void node_partition_replication(const struct node_partition *p, uint64_t now_ms,
                                struct rep_inspect *ret)
{
    rep_inspect(p->rep, now_ms, ret);
}

int64_t node_partition_high_watermark(const struct node_partition *p)
{
    return rep_hw(p->rep);
}

bool node_partition_latest(const struct node_partition *p, int64_t *ret_offset)
{
    return rep_latest(p->rep, REP_READ_UNCOMMITTED, 0, ret_offset) == REP_READ_OK;
}

int64_t node_partition_usable_end(const struct node_partition *p)
{
    return rep_usable_end(p->rep);
}

int64_t node_partition_purged_below(const struct node_partition *p)
{
    return rep_purged_below(p->rep);
}

uint64_t node_partition_size_bytes(const struct node_partition *p)
{
    return p->log != NULL ? log_size_bytes(p->log) : 0;
}

int64_t node_partition_log_end(const struct node_partition *p)
{
    return log_end_offset(p->log);
}

int64_t node_partition_cleaner_offset(const struct node_partition *p)
{
    return log_dir_mark_get(p->dir_log, LOG_DIR_CLEANER);
}

size_t node_partition_segment_count(const struct node_partition *p)
{
    return log_segment_count(p->log);
}

struct log_segment_info node_partition_segment(const struct node_partition *p, size_t index)
{
    return log_segment_info(p->log, index);
}

size_t node_partition_segment_at(const struct node_partition *p, int64_t offset)
{
    size_t low = 0;
    size_t high = log_segment_count(p->log);
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (log_segment_info(p->log, middle).base_offset <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

bool node_partition_corrupt_range(const struct node_partition *p, int64_t offset,
                                  struct log_range *ret)
{
    return log_range_next(p->log, offset, ret);
}

const struct log_producers *node_partition_producers(const struct node_partition *p)
{
    return log_producers(p->log);
}

const struct log *node_partition_log(const struct node_partition *p)
{
    return p->log;
}

struct coord_shard *node_partition_shard(const struct node_partition *p)
{
    return p != NULL ? p->shard : NULL;
}

struct node_partition_parts node_partition_inspect(const struct node_partition *p)
{
    return (struct node_partition_parts){p->log, p->rep, p->log_state,
                                         TAILQ_FIRST(&p->produce_waits)};
}

struct node_partitions_backlog node_partitions_inspect(const struct node *n)
{
    return (struct node_partitions_backlog){n->dirs[0].replicas->partitions_creating,
                                            n->replicas->partitions_leaving,
                                            n->replicas->refresh_soon};
}
