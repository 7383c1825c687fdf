#ifndef API_GROUP_PROTOCOL_H
#define API_GROUP_PROTOCOL_H

/* What the handlers of consumer groups and streams groups have in common. */

#include "broker/api/access/access.h"
#include "broker/node/coord/runtime.h"

struct api_group_protocol {
    enum meta_feature_id feature; /* level 1 enables the protocol */
    const char *disabled;         /* the message of UNSUPPORTED_VERSION */
};

/* KW_NONE if the protocol is enabled. */
enum kw_error api_group_check_feature(const struct node *n, const struct api_group_protocol *p);
/* The group's shard, if the client may describe the group. Otherwise NULL, and *ret_error is set.
 */
struct coord_shard *api_group_find_to_describe(struct node_request *rq,
                                               const struct api_group_protocol *p, struct kw_str id,
                                               enum kw_error *ret_error);
/* A static message for a group that cannot be described, or a null string. */
struct kw_str api_group_describe_message(const struct api_group_protocol *p, enum kw_error error);

#endif
