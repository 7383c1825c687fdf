#include "broker/api/access/access.h"

enum kw_error api_check_topic(struct node_request *rq, enum kw_acl_operation operation,
                              struct kw_str name, const struct kb_uuid *id)
{
    if (name.data == NULL && node_request_is_restricted(rq)) {
        const struct meta_topic *t = api_topic(rq, name, id);
        if (t == NULL)
            return KW_UNKNOWN_TOPIC_ID;
        name = kw_str_of(t->name);
    }
    return api_check(rq, operation, KW_ACL_TOPIC, name);
}

enum kw_error api_check_config(const struct node_request *rq, enum kw_acl_operation operation,
                               int8_t type, struct kw_str name)
{
    switch (type) {
    case META_RESOURCE_TOPIC:
        return api_check(rq, operation, KW_ACL_TOPIC, name);
    case META_RESOURCE_GROUP:
        return api_check(rq, operation, KW_ACL_GROUP, name);
    default:
        return api_check(rq, operation, KW_ACL_CLUSTER, KW_ACL_CLUSTER_NAME);
    }
}

enum kw_error api_check_txn_group(const struct node_request *rq, struct kw_str transactional_id,
                                  struct kw_str group)
{
    enum kw_error error = api_check(rq, KW_ACL_WRITE, KW_ACL_TRANSACTIONAL_ID, transactional_id);
    return error != KW_NONE ? error : api_check(rq, KW_ACL_READ, KW_ACL_GROUP, group);
}

bool api_admit_group(struct node_request *rq, enum kw_acl_operation operation, struct kw_str group,
                     void (*fail)(struct node_request *rq, enum kw_error error))
{
    if (node_authorize(rq, operation, KW_ACL_GROUP, group))
        return true;
    fail(rq, KW_GROUP_AUTHORIZATION_FAILED);
    return false;
}

bool api_may_create_topic(const struct node_request *rq, struct kw_str name)
{
    return node_allows_cluster(rq, KW_ACL_CREATE) ||
           node_authorize(rq, KW_ACL_CREATE, KW_ACL_TOPIC, name);
}

struct api_denied api_take_denied(struct node_request *rq, void *items, int32_t *count, size_t size,
                                  enum kw_error (*check)(struct node_request *rq, void *item))
{
    struct api_denied denied = {0};
    if (!node_request_is_restricted(rq) || *count <= 0)
        return denied;
    size_t total = (size_t)*count;
    denied.items = kb_arena_calloc(&rq->arena, total, size);
    denied.errors = api_new_array(rq, int16_t, total);
    *count = 0;
    for (size_t i = 0; !rq->arena.failed && i < total; i++) {
        char *item = (char *)items + i * size;
        enum kw_error error = check(rq, item);
        if (error == KW_NONE) {
            memmove((char *)items + (size_t)(*count)++ * size, item, size);
        } else {
            memcpy((char *)denied.items + (size_t)denied.count * size, item, size);
            denied.errors[denied.count++] = (int16_t)error;
        }
    }
    return denied;
}

void *api_grow(struct node_request *rq, void *items, int32_t count, int32_t more, size_t size)
{
    if (more == 0 || rq->arena.failed)
        return items;
    void *larger = kb_arena_calloc(&rq->arena, (size_t)count + (size_t)more, size);
    if (larger != NULL && count > 0)
        memcpy(larger, items, (size_t)count * size);
    return larger;
}
