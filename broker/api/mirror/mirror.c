#include "broker/api/mirror/mirror.h"

#include "broker/api/access/access.h"
#include "broker/api/trash.h"
#include "broker/node/controller/controller.h"
#include "coordinator/metadata/features.h"
#include "coordinator/metadata/mirror/mirror_admin.h"

/* In the request's arena; NULL if it is malformed. */
static const Kvorum__MirrorRequest *decode(struct node_request *rq)
{
    ProtobufCMessage *message = NULL;
    int r = kc_unpack(&kvorum__mirror_request__descriptor, &rq->arena, rq->body, KC_FRAME_BYTES_MAX,
                      &message);
    return r == 0 ? (const Kvorum__MirrorRequest *)message : NULL;
}

int32_t api_mirror_timeout_ms(struct node_request *rq)
{
    const Kvorum__MirrorRequest *req = decode(rq);
    return req != NULL ? req->timeout_ms : 0;
}

void api_mirror_fail(struct node_request *rq, int error, const char *text)
{
    Kvorum__MirrorResponse resp = KVORUM__MIRROR_RESPONSE__INIT;
    resp.has_error = 1;
    resp.error = error;
    resp.message = kc_str(text);
    node_request_respond(rq, &resp);
}

/* ---- at any broker ---- */

static void describe(struct node_request *rq, const Kvorum__MirrorRequest *req)
{
    const struct meta_image *image = rq->node->image;
    Kvorum__MirrorResponse resp = KVORUM__MIRROR_RESPONSE__INIT;
    if (!node_authorize_cluster(rq, KW_ACL_DESCRIBE)) {
        api_mirror_fail(rq, KW_CLUSTER_AUTHORIZATION_FAILED,
                        "Describing mirrors needs the Describe permission on the cluster.");
        return;
    }
    api_mirror_describe(rq, req->name, req->status, &resp);
    resp.has_error = 1;
    if (!meta_kvorum_at_least(image, META_KVORUM_V7)) {
        resp.error = KW_UNSUPPORTED_VERSION;
        resp.message = kc_str(META_MIRROR_NEEDS_LEVEL);
    } else if (req->name != NULL && resp.n_mirrors == 0) {
        resp.error = KW_RESOURCE_NOT_FOUND;
        resp.message = kc_str("There is no mirror of this name. See: kvorum mirror status");
    }
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}

bool api_mirror_locally(struct node_request *rq)
{
    const Kvorum__MirrorRequest *req = decode(rq);
    if (req == NULL)
        node_request_reject(rq, "malformed body");
    else if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION__NOT_SET)
        api_mirror_fail(rq, KW_INVALID_REQUEST,
                        "The request has no action that this broker knows.");
    else if (req->action_case == KVORUM__MIRROR_REQUEST__ACTION_STATUS)
        describe(rq, req);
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
    const Kvorum__MirrorRequest *req = decode(rq);
    Kvorum__MirrorResponse *resp = kb_arena_new(&rq->arena, Kvorum__MirrorResponse);
    if (req == NULL || resp == NULL) {
        node_request_reject(rq, "malformed body");
        return;
    }
    if (c == NULL) {
        node_request_retry_later(rq);
        return;
    }
    if (!node_authorize_cluster(rq, KW_ACL_ALTER)) {
        api_mirror_fail(rq, KW_CLUSTER_AUTHORIZATION_FAILED,
                        "Changing a mirror needs the Alter permission on the cluster.");
        return;
    }
    kvorum__mirror_response__init(resp);
    resp->has_error = 1;
    resp->error = meta_controller_mirror_request(
        c, req, api_trash_period(rq->node, meta_controller_image(c)), &rq->arena, &result, &why);
    /* An earlier attempt, whose response was lost, has removed it. */
    if (resp->error == KW_RESOURCE_NOT_FOUND && rq->first_attempt_index != 0 &&
        req->action_case == KVORUM__MIRROR_REQUEST__ACTION_REMOVE)
        resp->error = KW_NONE;
    else
        resp->message = kc_str(api_text(rq, why));
    api_admin_submit(rq, rq->arena.failed ? -KB_ENOMEM : 0, &result, resp);
}
