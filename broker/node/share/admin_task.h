#ifndef NODE_SHARE_ADMIN_TASK_H
#define NODE_SHARE_ADMIN_TASK_H

#include "broker/node/share/admin.h"
#include "broker/node/task/task.h"

typedef void node_share_admin_fn(void *arg, enum kw_error error,
                                 const struct node_share_offset *summary, size_t summary_count);
/* node_share_admin_run as a call that the task owns. fn takes the place of op.done. */
void node_share_admin_call(struct node_task *t, struct node_share_admin_op op,
                           node_share_admin_fn *fn, void *arg);

#endif
