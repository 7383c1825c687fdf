#ifndef NODE_QUORUM_RECOVERY_H
#define NODE_QUORUM_RECOVERY_H

/* Recovery from a lost majority (rules 11.8 to 11.10), on the data directory of a stopped node. It
 * runs on env.h in place of that node: it locks the directory, probes the other nodes, and changes
 * the files in one job. After a crash at any step the same action finishes the work. */

#include "broker/node/base/config.h"
#include "proto/base/env.h"

enum node_recovery_action {
    NODE_RECOVER, /* make this node the only voter of a new history */
    /* Leave the history that a recovery has replaced, and keep the partitions. The node must have
     * met the new history when it last ran, or a node of it must respond now. */
    NODE_REJOIN,
    NODE_RECOVERY_UNDO, /* take either back, until the node has taken part in the new history */
};

struct node_recovery_options {
    enum node_recovery_action action;
    bool dry_run; /* check and plan, but change nothing */
    bool force; /* a voter's address that accepts connections but cannot be probed counts as down */
};

enum node_recovery_outcome {
    NODE_RECOVERY_PLANNED,   /* a dry run that would have changed the directory */
    NODE_RECOVERY_DONE,      /* durably */
    NODE_RECOVERY_UNCHANGED, /* an earlier run has done it */
    NODE_RECOVERY_REFUSED,   /* nothing was changed */
    NODE_RECOVERY_FAILED,    /* a file call failed; repeat the action */
};

/* Another node's address, and what was found there. */
struct node_recovery_peer {
    int32_t id; /* -1 = unknown */
    char *host;
    uint16_t port;
    const char *state; /* static text */
};

/* Values that were not determined before a refusal are zero. */
struct node_recovery_report {
    enum node_recovery_outcome outcome;
    char *reason; /* the condition and the remedy; NULL if it is planned or done */
    char cluster_id[64];
    uint64_t old_bootstrap_id;
    uint64_t new_bootstrap_id; /* 0 in the plan of a recovery, which draws it later */
    char *old_log;             /* where the old metadata log is kept; NULL = nowhere yet */
    struct node_recovery_peer *peers;
    size_t peers_count;

    /* NODE_RECOVER: the metadata that the new history starts from. */
    uint64_t last_index;
    uint64_t last_term;
    int64_t last_wall_ms; /* when the last entry was written; 0 = it is in a snapshot */
    bool truncated;       /* unreadable bytes follow that entry */
    int32_t *voters;      /* of the old history */
    size_t voters_count;
    size_t topics_count;
    size_t partitions_count;
};

struct node_recovery;
/* Called once, in a later event, when the lock is released and no connection, job or timer is left.
 * The report is valid until node_recovery_free, which may be called from here. */
typedef void node_recovery_fn(void *arg, const struct node_recovery_report *report);

/* config is that of the node, as for node_new, and is copied. */
struct node_recovery *node_recovery_start(struct kb_env *env, const struct node_config *config,
                                          const struct node_recovery_options *options,
                                          node_recovery_fn *fn, void *arg);
/* Legal after fn, or when the env delivers no more events (a crash). NULL accepted; returns NULL.
 */
struct node_recovery *node_recovery_free(struct node_recovery *r);

#endif
