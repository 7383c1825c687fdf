#include "broker/api/mirror/mirror.h"

#include "broker/api/access/access.h"
#include "broker/api/private_api.h"
#include "broker/api/trash.h"
#include "broker/node/controller/controller.h"
#include "coordinator/metadata/features.h"
#include "coordinator/metadata/mirror/mirror_admin.h"

/* ---- at any broker ---- */

static void describe(struct node_request *rq, const Kvorum__MirrorRequest *req)
{
    const struct meta_image *image = rq->node->image;
    Kvorum__MirrorResponse resp = KVORUM__MIRROR_RESPONSE__INIT;
    if (!api_private_admit(rq, KW_ACL_DESCRIBE, "Describing mirrors"))
        return;
    api_mirror_describe(rq, req->name, req->status, &resp);
    resp.has_error = 1;
    if (!meta_kvorum_at_least(image, META_KVORUM_V7)) {
        resp.error = KW_UNSUPPORTED_VERSION;
        resp.message = kc_str(META_MIRROR_NEEDS_LEVEL);
    } else if (req->name != NULL && resp.n_mirrors == 0) {
        resp.error = KW_RESOURCE_NOT_FOUND;
        resp.message = kc_str("There is no mirror of this name. See: kvorum mirror status");
    }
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
