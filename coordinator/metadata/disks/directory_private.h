#ifndef META_DIRECTORY_PRIVATE_H
#define META_DIRECTORY_PRIVATE_H

/* What the controller's files share about log directories. */

#include "coordinator/metadata/controller.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/base/map.h"

/* ---- directory_spread.c ---- */

/* Counts the replicas in each directory, including those that the running command has added. To
 * start, set only `controller`, whose image must not change while the struct is in use. */
struct meta_spread {
    const struct meta_controller *controller;
    bool counted;
    struct kb_uuid topic_id; /* of the last choice */
    struct kb_map loads;
};
void meta_spread_release(struct meta_spread *s);
/* Choose and count the directory for a new replica on b (rule 9.11). */
struct kb_uuid meta_spread_choose(struct meta_spread *s, const struct meta_broker *b,
                                  const struct kb_uuid *topic_id, bool preferred_leader);

/* ---- directory_state.c ---- */

/* Set the flags that `change` has; its id is filled in. */
void meta_emit_directory_change(struct meta_result *result, const struct meta_broker *b,
                                const struct meta_directory *d, Kc__BrokerDirectory change);
/* Record what a heartbeat says of the directories. True if one of them has failed just now. */
bool meta_directories_heartbeat(struct meta_controller *c, const struct meta_broker *b,
                                const struct meta_heartbeat_request *req,
                                struct meta_result *result);
/* Have the next ticks move leaders and ISRs away from b's bad directories. b may be NULL. */
void meta_directories_recheck(struct meta_controller *c, const struct meta_broker *b);

#endif
