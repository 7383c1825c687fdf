#ifndef NODE_BASE_ROSTER_H
#define NODE_BASE_ROSTER_H

/* The roster lists the directories that a node has used, so that a start can tell an unmounted disk
 * from a new one. A node with several directories keeps a copy in each. All functions are pure.
 *
 *   version=1
 *   <directory id> <absolute path>     the metadata directory
 *   <directory id> <absolute path>     the others, also those that have left log.dirs
 *   crc=<CRC32C of the lines above> */

#include "proto/base/bytes.h"
#include "proto/base/uuid.h"
#include "replication/log/dir/dir_text.h"
#include "replication/log/dir/origin.h"

#define NODE_ROSTER_FILE "kvorum.directories"
enum { NODE_ROSTER_ENTRIES_MAX = 128, NODE_ROSTER_BYTES_MAX = 1 << 20 };

struct node_roster_entry {
    struct kb_uuid id; /* zero: the disk that was at this path is at another one now */
    char *path;        /* owned */
};
/* Zero is the empty roster. */
struct node_roster {
    struct node_roster_entry *entries;
    size_t count, capacity;
};
void node_roster_release(struct node_roster *r);
/* path is copied, and has no line break. */
void node_roster_add(struct node_roster *r, const struct kb_uuid *id, const char *path);
/* Adds the entries of `old` whose paths r lacks, as far as there is room. */
void node_roster_merge(struct node_roster *r, const struct node_roster *old);
bool node_roster_equal(const struct node_roster *a, const struct node_roster *b);
void node_roster_format(const struct node_roster *r, struct kb_buf *ret);
/* 0, -KB_ECORRUPT, or -KB_EUNSUPPORTED for an intact file of a newer version. */
int node_roster_parse(struct kb_view text, struct node_roster *ret);

/* What a start sees at one path before it writes anything. */
struct node_dir_survey {
    const char *path; /* absolute */
    bool holds_replicas;
    int result;      /* 0: formatted; -KB_ENOENT: empty or missing; else it cannot be used */
    const char *why; /* why the directory cannot be used */
    struct dir_meta meta;
    int64_t broker_epoch; /* the last that it has stored */
    bool has_metadata_log;
    struct log_origin metadata_origin;
    struct log_origins origins; /* of its logs, if it has a roster */
    bool has_peers;             /* the node could fetch the metadata log from others */
    bool replaced;              /* the operator has marked it as a new disk */
    bool roster_damaged;
    struct node_roster roster; /* empty if it has none */
};
/* The roster that counts, borrowed: the metadata directory's, or else any other. */
const struct node_roster *node_roster_in_force(const struct node_dir_survey *surveys, size_t count);

struct node_dir_plan {
    /* The directory is on the roster, so the node starts even if it cannot be opened. */
    bool known;
    struct kb_uuid id; /* zero if there is none yet */
    char *offline;     /* why it must not be opened, or NULL; the caller frees it */
    /* Of the first, if it takes over as the metadata directory: the former one, with a borrowed
     * path. Else the path is NULL. */
    struct node_roster_entry former;
};
/* Decides which directories are opened; an empty one is formatted then. The first survey is of the
 * metadata directory. cluster_id is the configured one, or NULL. ret has `count` zeroed plans.
 * If the node must not start, the result is negative and *ret_reason is a new string. */
int node_roster_plan(const struct node_dir_survey *surveys, size_t count, int32_t node_id,
                     const char *cluster_id, struct node_dir_plan *ret, char **ret_reason);

#endif
