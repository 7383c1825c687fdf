#ifndef NODE_QUORUM_RECOVERY_PRIVATE_H
#define NODE_QUORUM_RECOVERY_PRIVATE_H

/* Shared by the parts of an offline recovery: reading, deciding and writing. */

#include "broker/node/base/state.h"
#include "broker/node/peer/survey.h"
#include "broker/node/quorum/recovery.h"
#include "broker/node/quorum/recovery_file.h"
#include "broker/node/quorum/start_plan.h"
#include "replication/log/dir/offline.h"

#define RECOVERY_LOG_NAME META_LOG_TOPIC "-0"

/* What a stopped node's directory holds. */
struct recovery_disk {
    struct dir_meta identity;
    struct kb_uuid voter_directory; /* another than in identity if the log was moved (9.16) */
    struct quorum_recovery_record record;
    bool has_old_log; /* the stray log that the record names exists */
    /* Of the metadata log. After an interrupted recovery or rejoin, that is the old one. */
    struct raft_hard_state hard;
    struct quorum_start_plan plan;
    struct meta_image *image; /* with every readable entry, committed or not */
    bool has_content;         /* any entry or snapshot, readable or not */
    bool truncated;
    int64_t last_wall_ms;
};

/* The change to make. */
struct recovery_change {
    enum node_recovery_action action;
    struct quorum_recovery_record record; /* while it is under way */
    bool restores_log;                    /* of an undo */
    /* Of a recovery. */
    struct raft_position position;
    struct kb_buf snapshot;
};

/* recovery_read.c, in a job that holds the lock. Changes nothing. On an error *ret_reason is a new
 * string. The caller frees the image in either case. */
int recovery_read(struct kb_fs *fs, const struct node_config *config, struct recovery_disk *disk,
                  char **ret_reason);

/* recovery_check.c. Each returns NODE_RECOVERY_PLANNED to go on. Otherwise report->reason is set.
 */
struct recovery_case {
    const struct node_config *config;
    struct node_recovery_options options;
    const struct recovery_disk *disk;
    struct node_recovery_report *report;
};
/* Decides by the directory alone. Sets the report's bootstrap ids as far as they are known. */
enum node_recovery_outcome recovery_check_disk(const struct recovery_case *c);
/* Decides by the other nodes' responses. Fills in the peers, and the new id of a rejoin. */
enum node_recovery_outcome recovery_check_peers(const struct recovery_case *c,
                                                const struct node_survey *survey);
/* The entry of this node and directory among the image's voters, or NULL. */
const struct meta_voter *recovery_find_voter(const struct meta_image *image, int32_t id,
                                             const struct kb_uuid *directory);

/* recovery_write.c, in a job that holds the lock. Can be repeated after a failure at any step. */
int recovery_write(struct kb_fs *fs, const char *root, const struct recovery_change *change);

#endif
