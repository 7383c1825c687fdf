#ifndef FEATURES_BACKUP_BACKUP_H
#define FEATURES_BACKUP_BACKUP_H

/* Making, scheduling and removing backups. A broker without a bucket has no state for this. */

#include "broker/node/peer/link.h"

void node_backups_tick(struct node *n, uint64_t now_ms);
/* A peer's backup_call. */
void node_backups_serve(struct node *n, const struct node_message *msg);
/* Cancels all work. Call it before the logs are closed or freed. */
void node_backups_stop(struct node *n);
void node_backups_free(struct node *n);

/* What only the coordinating broker knows. The strings may be NULL, and last for this event. */
struct node_backup_report {
    uint64_t sequence; /* of the backup that it is making; 0: none, and no progress follows */
    uint32_t partitions, partitions_done;
    uint64_t uploaded_bytes, pending_bytes;
    const char *obstacle;
    /* Backups that were removed or have failed, and how many of those have left the bucket. */
    uint64_t removals, swept_removals;
    const char *collect_error;
};
/* All zero on any other broker. */
struct node_backup_report node_backup_report(struct node *n);

struct node_request;
void api_backup(struct node_request *rq);
bool api_backup_locally(struct node_request *rq);

#endif
