#ifndef NODE_BASE_DIRS_H
#define NODE_BASE_DIRS_H

/* The node's directories. n->dirs[0] holds the metadata log, and replicas too unless
 * metadata.log.dir is outside log.dirs. The other entries of log.dirs follow in their order.
 * The array lives as long as the node, and every layer may read it. */

#include "proto/base/env.h"
#include "proto/base/uuid.h"

struct log_dir;
struct meta_partition;
struct node;

enum node_dir_state {
    NODE_DIR_OPENING, /* only while the node starts */
    NODE_DIR_ONLINE,
    NODE_DIR_FAILED, /* until the next start; the node uses its disk no more */
};

struct node_dir {
    /* Constant. */
    struct node *node;
    unsigned disk;       /* the directory's position in n->dirs, and its disk number in env.h */
    const char *path;    /* as configured */
    char *absolute_path; /* without a final slash */
    bool holds_replicas; /* the directory is in log.dirs */

    /* Set while the node starts. */
    struct kb_uuid id;             /* zero if it has failed and was never opened */
    struct log_dir *store;         /* identity, lock, checkpoints, journal, trash; only if online */
    int64_t previous_broker_epoch; /* -1 = none */
    uint64_t creations_index;
    bool clean_start;

    /* Written by lifecycle/. */
    enum node_dir_state state;
    char *failure; /* why it has failed, for people; else NULL */
    bool full;     /* some log found no space */
    /* The directory is full, and has lacked inodes instead of bytes at some time since then. */
    bool lacks_inodes;
    bool stalled; /* full, or a sync hangs (9.4): as leaders were told */
    /* Copies wait for space in this directory (rule 9.17), as leaders were last told. */
    bool crowded;
    bool hung; /* one of several, and no progress for a second: nothing more may queue for it */

    /* Written by partition/. */
    uint64_t written_ms; /* when a write of records last ended; 0 = never */

    /* The space that compaction uses and needs. upkeep/ writes it, and the trash reads it to decide
     * how much to erase. */
    struct node_cleanup_space {
        /* An upper bound on a compaction's temporary files now. */
        uint64_t present_bytes;
        /* The size of removed temporary files, which a measurement of the volume may still include
         * until recent_until_ms. */
        uint64_t recent_bytes, recent_until_ms;
        /* The free space that a compaction is waiting for. */
        uint64_t wanted_bytes;
    } cleanup;

    /* Private state of the layers. */
    struct node_storage *storage;
    struct node_dir_replicas *replicas;
    struct node_dir_health *health;
};

/* Fills n->dirs from the configuration. Opens nothing. */
void node_dirs_init(struct node *n);
/* Only when the environment delivers no more events, and after the layers' private state. */
void node_dirs_free(struct node *n);

/* NULL if the node has no directory with this id. */
struct node_dir *node_dir_find(const struct node *n, const struct kb_uuid *id);
/* Where the image puts this node's replica, which may be a failed directory. NULL if it has no
 * replica, or that belongs to a directory which is not in log.dirs. m may be NULL. */
struct node_dir *node_dir_assigned(const struct node *n, const struct meta_partition *m);

/* The directory's position among the directories that hold replicas. */
size_t node_dir_position(const struct node_dir *d);

static inline struct kb_lane node_dir_lane(const struct node_dir *d, enum kb_lane_kind kind)
{
    return kb_lane_of(d->disk, kind);
}

#endif
