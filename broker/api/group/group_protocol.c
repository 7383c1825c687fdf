#include "broker/api/group/group_protocol.h"

#include "broker/node/coord/group.h"

/* UNSUPPORTED_VERSION is fatal to a client, so a broker that is still catching up avoids it. */
enum kw_error api_group_check_feature(const struct node *n, const struct api_group_protocol *p)
{
    if (meta_feature_finalized(n->image, p->feature) >= 1)
        return KW_NONE;
    return n->broker_epoch == 0 ? KW_COORDINATOR_NOT_AVAILABLE : KW_UNSUPPORTED_VERSION;
}

struct coord_shard *api_group_find_to_describe(struct node_request *rq,
                                               const struct api_group_protocol *p, struct kw_str id,
                                               enum kw_error *ret_error)
{
    enum kw_error error = api_check(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP, id);
    if (error == KW_NONE)
        error = api_group_check_feature(rq->node, p);
    if (error == KW_NONE && id.size == 0)
        error = KW_INVALID_GROUP_ID;
    if (error == KW_NONE)
        return coord_find(rq->node, &coord_groups, id, ret_error);
    *ret_error = error;
    return NULL;
}

struct kw_str api_group_describe_message(const struct api_group_protocol *p, enum kw_error error)
{
    if (error == KW_TOPIC_AUTHORIZATION_FAILED)
        return KW_STR("Describing this group needs Describe on all of its topics.");
    return error == KW_UNSUPPORTED_VERSION ? kw_str_of(p->disabled) : kw_str_null();
}
