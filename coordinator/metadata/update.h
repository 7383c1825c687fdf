#ifndef META_UPDATE_H
#define META_UPDATE_H

/* Brokers' requests about tiered partitions, backups, restores and directories: commands as in
 * controller.h. */

#include "coordinator/metadata/controller.h"

/* The caller has checked the sender's broker epoch and the controller's term. One broker's updates
 * arrive in their order, but may be repeated. */
struct meta_update {
    int32_t broker_id;
    uint64_t broker_epoch, controller_term;
    int64_t wall_ms;
    const struct meta_trash_period *trash; /* for topics that it deletes */
    struct kb_view body;                   /* a packed message, which the handler checks */
    struct kb_arena *arena;
    struct meta_result *result;
    struct kb_buf *response; /* empty at first; the handler may append a packed message */
};

/* Each returns a Kafka error code, and adds no records unless that is KW_NONE. */

/* The body is a Record: a leader's TierRecord, a TierCleanupRecord, the bucket id or a marker. */
int16_t meta_controller_tier_update(struct meta_controller *c, const struct meta_update *u);
/* The body is a BackupRecord with the next state of a backup. Nothing happens unless that move is
 * legal now, so a late or repeated request is harmless. */
int16_t meta_controller_backup_update(struct meta_controller *c, const struct meta_update *u);
int16_t meta_controller_restore_update(struct meta_controller *c, const struct meta_update *u);
/* The body is a ScrubUpdate. */
int16_t meta_controller_scrub_update(struct meta_controller *c, const struct meta_update *u);
/* The body is a DirectoryUpdate, and the response a DirectoryResult with the verdicts. */
int16_t meta_controller_directory_update(struct meta_controller *c, uint64_t now_ms,
                                         const struct meta_update *u);

#endif
