#ifndef NODE_TASK_CALLS_H
#define NODE_TASK_CALLS_H

/* Calls that a task owns, so they have no handles. Otherwise each is like the call that it names.
 * The task has stopped waiting for a call when its callback runs. */

#include "broker/node/controller/update.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/task/task.h"
#include "proto/base/bucket.h"

/* node_call_send; call.handle stays NULL. */
void node_task_call(struct node_task *t, struct node_call call);
/* node_update_send; fn may be NULL. */
void node_task_update(struct node_task *t, enum node_update_kind kind, const ProtobufCMessage *body,
                      node_update_fn *fn, void *arg);

/* kb_bucket_put, kb_bucket_get, kb_bucket_list and kb_bucket_delete. */
void node_task_put(struct node_task *t, const char *key, struct kb_chain *chain, kb_bucket_fn *fn,
                   void *arg);
void node_task_get(struct node_task *t, const char *key, uint64_t position, uint32_t size,
                   kb_bucket_fn *fn, void *arg);
void node_task_get_for_client(struct node_task *t, const char *key, uint64_t position,
                              uint32_t size, kb_bucket_fn *fn, void *arg);
void node_task_list(struct node_task *t, const char *prefix, bool folders, const char *token,
                    kb_bucket_fn *fn, void *arg);
void node_task_delete(struct node_task *t, const char *key, kb_bucket_fn *fn, void *arg);

#endif
