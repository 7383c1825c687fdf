#ifndef API_SHARE_GROUPS_H
#define API_SHARE_GROUPS_H

/* Membership and administration of share groups. */

#include "broker/api/access/access.h"
#include "broker/node/coord/runtime.h"
#include "coordinator/groups/share/share.h"

void api_share_group_heartbeat(struct node_request *rq);
void api_share_group_describe(struct node_request *rq);
void api_describe_share_group_offsets(struct node_request *rq);
void api_alter_share_group_offsets(struct node_request *rq);
void api_delete_share_group_offsets(struct node_request *rq);

/* Checks the feature level, the ACL on the group, and that the id is not empty. */
enum kw_error api_check_share_group(struct node_request *rq, enum kw_acl_operation operation,
                                    struct kw_str group_id);
/* A static message with the remedy; null if the error's name says enough. */
struct kw_str api_share_group_message(enum kw_error error);
/* Run group_share_prepare. With KW_NONE, done takes over rq in a later event. */
enum kw_error api_prepare_share_group(struct node_request *rq, struct kw_str group_id,
                                      enum group_share_change change, coord_result_fn *done);

/* The second step of DeleteGroups: delete the share groups whose result in the response has this
 * code, and respond. Takes over rq. */
enum { API_SHARE_DELETE_PENDING = INT16_MIN };
void api_delete_share_groups(struct node_request *rq, void *response);

#endif
