#ifndef API_ACCESS_H
#define API_ACCESS_H

/* Authorization checks that several handlers share, and the ACL APIs. */

#include "broker/api/internal.h"
#include "broker/node/request/audit.h"
#include "broker/node/request/authorize.h"

/* KW_NONE, or the error with which Kafka denies access to this type of resource. */
static inline enum kw_error api_check(const struct node_request *rq,
                                      enum kw_acl_operation operation,
                                      enum kw_acl_resource resource, struct kw_str name)
{
    return node_authorize(rq, operation, resource, name) ? KW_NONE : node_denial_error(resource);
}
/* A topic by name or, if name is null, by id. An unknown id has no name to check and gives
 * UNKNOWN_TOPIC_ID to restricted requests. */
enum kw_error api_check_topic(struct node_request *rq, enum kw_acl_operation operation,
                              struct kw_str name, const struct kb_uuid *id);
/* A resource of the config APIs. */
enum kw_error api_check_config(const struct node_request *rq, enum kw_acl_operation operation,
                               int8_t type, struct kw_str name);
/* For the offsets of a transaction: Write on its id, and Read on the group. */
enum kw_error api_check_txn_group(const struct node_request *rq, struct kw_str transactional_id,
                                  struct kw_str group);
/* False: fail has responded with GROUP_AUTHORIZATION_FAILED. */
bool api_admit_group(struct node_request *rq, enum kw_acl_operation operation, struct kw_str group,
                     void (*fail)(struct node_request *rq, enum kw_error error));
/* Create on the cluster or on the topic. */
bool api_may_create_topic(const struct node_request *rq, struct kw_str name);

/* For requests that a coordinator handles as a whole: remove the denied items first, and add their
 * errors to the response afterwards. */
struct api_denied {
    void *items; /* in the request's arena */
    int16_t *errors;
    int32_t count;
};
/* Keeps the order of the items that pass. If the arena refuses, no item remains. */
struct api_denied api_take_denied(struct node_request *rq, void *items, int32_t *count, size_t size,
                                  enum kw_error (*check)(struct node_request *rq, void *item));
/* The array with room for more zeroed items. Check rq->arena.failed before using it. */
void *api_grow(struct node_request *rq, void *items, int32_t count, int32_t more, size_t size);
/* For an array member of a message, whose length is in the member ARRAY_count. */
#define API_TAKE_DENIED(rq, array, check)                                                          \
    api_take_denied((rq), (array), &(array##_count), sizeof(*(array)), (check))
#define API_GROW(rq, array, more)                                                                  \
    ((array) = api_grow((rq), (array), array##_count, (more), sizeof(*(array))))

/* admin_access.c: the controller's commands of the same names, on the authorized items of req. This
 * node must be the active controller. 0 or -KB_ENOMEM. */
int api_run_create_topics(struct node_request *rq, struct kw_create_topics_request *req,
                          struct meta_result *result, struct kw_create_topics_response *resp);
int api_run_delete_topics(struct node_request *rq, struct kw_delete_topics_request *req,
                          struct meta_result *result, struct kw_delete_topics_response *resp);
int api_run_create_partitions(struct node_request *rq, struct kw_create_partitions_request *req,
                              struct meta_result *result,
                              struct kw_create_partitions_response *resp);
int api_run_alter_configs(struct node_request *rq, struct kw_alter_configs_request *req,
                          struct meta_result *result, struct kw_alter_configs_response *resp);
int api_run_incremental_alter_configs(struct node_request *rq,
                                      struct kw_incremental_alter_configs_request *req,
                                      struct meta_result *result,
                                      struct kw_incremental_alter_configs_response *resp);

/* admin_audit.c: log the changes that a request has just appended to the metadata log. */
void api_audit_records(const struct node_request *rq, const struct meta_records *records);
/* The id of a topic whose creation is not committed yet stands in for its name. */
const char *api_audit_topic_name(const struct node_request *rq, const ProtobufCBinaryData *field,
                                 char id_text[KB_UUID_TEXT_SIZE]);

/* acls.c */
void api_describe_acls(struct node_request *rq);
void api_describe_acls_fail(struct node_request *rq, int error, const char *text);
void api_create_acls(struct node_request *rq);
void api_create_acls_fail(struct node_request *rq, int error, const char *text);
void api_delete_acls(struct node_request *rq);
void api_delete_acls_fail(struct node_request *rq, int error, const char *text);
void api_acl_check(struct node_request *rq);

#endif
