#include "broker/features/mirror/api.h"

#include "broker/api/access/access.h"
#include "broker/api/private_api.h"
#include "broker/api/trash.h"
#include "broker/node/controller/controller.h"
#include "broker/features/mirror/mirror.h"
#include "coordinator/metadata/mirror/mirror_admin.h"
#include "proto/cluster/reversal.h"

/* ---- at any broker ---- */

static void describe(struct node_request *rq, const Kvorum__MirrorRequest *req)
{
    Kvorum__MirrorResponse resp = KVORUM__MIRROR_RESPONSE__INIT;
    if (!api_private_admit(rq, KW_ACL_DESCRIBE, "Describing mirrors"))
        return;
    api_mirror_describe(rq, req->name, req->status, &resp);
    resp.has_error = 1;
    if (req->name != NULL && resp.n_mirrors == 0) {
        resp.error = KW_RESOURCE_NOT_FOUND;
        resp.message = kc_str("There is no mirror of this name. See: kvorum mirror status");
    }
    api_respond(rq, &resp);
}

/* Void if the arena fails. */
static Kvorum__MirrorTopicLogs *describe_topic_logs(struct node_request *rq, char *name)
{
    const struct meta_topic *t = meta_image_topic(rq->node->image, name);
    Kvorum__MirrorTopicLogs *ret = kb_arena_new(&rq->arena, Kvorum__MirrorTopicLogs);
    if (ret == NULL)
        return NULL;
    kvorum__mirror_topic_logs__init(ret);
    ret->name = name;
    if (t == NULL)
        return ret;
    KC_SET(ret, topic_id, kc_uuid_field(&t->id));
    KC_SET(ret, partitions, (uint32_t)t->partitions_count);
    ret->has_fenced = ret->fenced = t->fenced_by != 0;
    ret->has_read_only = ret->read_only = meta_topic_is_read_only(t);
    ret->has_source_topic_id = t->mirrored != NULL;
    if (t->mirrored != NULL)
        ret->source_topic_id = kc_uuid_field(&t->mirrored->source_topic_id);
    ret->logs = kb_arena_calloc(&rq->arena, t->partitions_count, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < t->partitions_count; i++) {
        const struct node_partition *p = node_partition_find(rq->node, &t->id, (int32_t)i);
        if (node_partition_is_open(p) && node_partition_status(p).assigned &&
            !node_partition_status(p).leaving && node_partition_role(p) != REP_TRUNCATING)
            ret->logs[ret->n_logs++] = node_mirror_describe_log(p, &rq->arena);
    }
    return ret;
}

static void describe_logs(struct node_request *rq, const Kvorum__MirrorTopicNames *req)
{
    Kvorum__MirrorResponse resp = KVORUM__MIRROR_RESPONSE__INIT;
    Kvorum__MirrorTopicLogs *topics[KC_REVERSAL_NAMES_MAX];
    if (!api_private_admit(rq, KW_ACL_ALTER, "Reversing a mirror"))
        return;
    if (req->n_names > KC_REVERSAL_NAMES_MAX) {
        api_private_fail(rq, KW_INVALID_REQUEST, "The request names too many topics.");
        return;
    }
    resp.has_error = 1;
    KC_SET(&resp, applied_index, meta_image_last_index(rq->node->image));
    resp.logs = topics;
    for (; resp.n_logs < req->n_names; resp.n_logs++)
        topics[resp.n_logs] = describe_topic_logs(rq, req->names[resp.n_logs]);
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        api_respond(rq, &resp);
}

bool api_mirror_locally(struct node_request *rq)
{
    const Kvorum__MirrorRequest *req = rq->message;
    if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION__NOT_SET)
        api_private_fail(rq, KW_INVALID_REQUEST,
                         "The request has no action that this broker knows.");
    else if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_STATUS)
        describe(rq, req);
    else if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_LOGS)
        describe_logs(rq, req->logs);
    else
        return false;
    return true;
}

/* ---- at the active controller ---- */

/* Alter on the cluster lets a client create ACLs, so no check of single topics could restrict it.
 */
void api_mirror(struct node_request *rq)
{
    struct meta_controller *c = node_controller_get(rq->node);
    struct meta_result result = {0};
    struct kw_str why = kw_str_null();
    const Kvorum__MirrorRequest *req = rq->message;
    Kvorum__MirrorResponse *resp = api_admin_begin(rq);
    if (resp == NULL || !api_private_admit(rq, KW_ACL_ALTER, "Changing a mirror"))
        return;
    KC_SET(resp, error,
           meta_controller_mirror_request(c, req, api_trash_period(rq->node), &rq->arena, &result,
                                          &why));
    /* An earlier attempt, whose response was lost, has removed it. */
    if (resp->error == KW_RESOURCE_NOT_FOUND && rq->first_attempt_index != 0 &&
        req->action_case == KVORUM__MIRROR_REQUEST__ACTION_REMOVE)
        resp->error = KW_NONE;
    else
        resp->message = kc_str(api_text(rq, why));
    api_admin_submit(rq, rq->arena.failed ? -KB_ENOMEM : 0, &result, resp);
}
