#ifndef META_MIRROR_ADMIN_H
#define META_MIRROR_ADMIN_H

/* The controller's commands for mirrors, as described in controller.h. Their arguments are the
 * messages of proto/cluster/mirror.proto, which they check. Authorization is the caller's. */

#include "coordinator/metadata/mirror/mirror.h"
#include "coordinator/metadata/trash.h"
#include "proto/cluster/mirror.pb-c.h"

/* An operator's request, except `status`. now.deleted_ms is the wall clock; a copy that `recopy`
 * replaces stays in the trash for this period. Returns a Kafka error code. A refusal adds no
 * records, and *ret_why gets its reason, allocated in the arena. */
int16_t meta_controller_mirror_request(struct meta_controller *c, const Kvorum__MirrorRequest *req,
                                       struct meta_trash_period now, struct kb_arena *arena,
                                       struct meta_result *result, struct kw_str *ret_why);

struct meta_mirror_sender {
    int32_t broker_id;
    uint64_t broker_epoch;
};
/* A broker's update. The caller must keep each broker's updates in their order. *ret points into
 * the arena; with an error in it, there are no records. `trash` is for copies that it deletes. */
void meta_controller_mirror_update(struct meta_controller *c, struct meta_mirror_sender sender,
                                   const Kvorum__MirrorUpdate *update, int64_t wall_ms,
                                   struct meta_trash_period trash, struct kb_arena *arena,
                                   struct meta_result *result, Kvorum__MirrorUpdateResult *ret);

#endif
