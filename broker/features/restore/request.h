#ifndef FEATURES_RESTORE_REQUEST_H
#define FEATURES_RESTORE_REQUEST_H

/* An operator's requests about restores. The caller has authorized them and checked the feature
 * level. Arguments are borrowed until `done`, which runs once, in a later event. */

#include "broker/node/base/state.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/trash.h"
#include "proto/cluster/restore.pb-c.h"

struct node_restore_caller {
    const struct meta_acl_client *admin; /* NULL if no ACL restricts the operator */
    struct meta_trash_period trash;      /* for the topics that `cancel` deletes */
    /* The request goes to the controller, with the backup's id. `cancel` has no options. */
    void (*sending)(void *arg, const Kvorum__RestoreOptions *options);
    /* The response is borrowed, and the handle is gone afterwards. */
    void (*done)(void *arg, const Kvorum__RestoreResponse *response);
    void *arg;
};
/* For `plan`, `start` and `cancel`. */
struct node_restore_request *node_restore_request(struct node *n, const Kvorum__RestoreRequest *q,
                                                  struct node_restore_caller caller);
/* done will not run. Call it before the node is freed. */
void node_restore_request_cancel(struct node_restore_request *r);

/* Returns the status of the last restore, which borrows from the image and the arena. Returns NULL
 * if there has been no restore, or the arena fails. */
Kvorum__RestoreStatus *node_restore_status(const struct meta_image *image, struct kb_arena *arena);

void node_restores_applied(struct node *n, const struct meta_delta *delta);
void node_restores_leadership_changed(struct node *n);
/* Before the partitions close. May be repeated. */
void node_restores_stop(struct node *n);

struct node_request;
void api_restore(struct node_request *rq);

#endif
