#include "broker/api/access/scram.h"

#include "broker/api/private_api.h"
#include "broker/node/controller/controller.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/authorize.h"
#include "coordinator/metadata/access/scram.h"
#include "proto/cluster/passwords.pb-c.h"

void api_describe_scram_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_describe_user_scram_credentials_response resp = {
        .error_code = (int16_t)error, .error_message = kw_str_of(text)};
    node_request_respond(rq, &resp);
}

void api_describe_scram(struct node_request *rq)
{
    const struct kw_describe_user_scram_credentials_request *req = rq->message;
    struct kw_describe_user_scram_credentials_response resp;
    if (!node_image_is(rq->node, NODE_IMAGE_JOINED)) /* users are in the same image */
        node_request_wait_for_acls(rq);
    else if (meta_describe_scram(rq->node->image, req, &rq->arena, &resp) < 0)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}

void api_alter_scram_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_alter_user_scram_credentials_request *req = rq->message;
    struct kw_alter_user_scram_credentials_response resp;
    if (meta_refuse_scram(req, &rq->arena, (int16_t)error, text, &resp) < 0)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}

void api_alter_scram(struct node_request *rq)
{
    const struct kw_alter_user_scram_credentials_request *req = rq->message;
    struct meta_controller *c = node_controller_get(rq->node);
    struct kw_alter_user_scram_credentials_response *resp = api_admin_begin(rq);
    struct meta_result result = {0};
    if (resp != NULL)
        api_admin_submit(rq, meta_controller_alter_scram(c, req, &rq->arena, &result, resp),
                         &result, resp);
}

static void compare_password(const struct meta_image *image,
                             const Kvorum__PasswordsRequest__Credential *asked,
                             Kvorum__PasswordsResponse__Credential *ret)
{
    const struct ks_credential *c = asked->user != NULL && ks_is_scram(asked->mechanism)
                                        ? meta_scram_find(image, asked->user,
                                                          (enum ks_mechanism)asked->mechanism)
                                        : NULL;
    kvorum__passwords_response__credential__init(ret);
    if (c == NULL)
        return;
    KC_SET(ret, salt,
           (ProtobufCBinaryData){c->salt_size, (uint8_t *)kc_str((const char *)c->salt)});
    KC_SET(ret, iterations, c->iterations);
    KC_SET(
        ret, matches,
        ks_scram_proof_matches(c, kb_view_str(KS_COMPARISON_TRANSCRIPT), kc_view(&asked->proof)));
}

void api_compare_passwords(struct node_request *rq)
{
    const Kvorum__PasswordsRequest *req = rq->message;
    Kvorum__PasswordsResponse resp = KVORUM__PASSWORDS_RESPONSE__INIT;
    if (!node_image_is(rq->node, NODE_IMAGE_JOINED)) {
        node_request_wait_for_acls(rq);
        return;
    }
    if (req->n_credentials > META_SCRAM_CHANGES_MAX) {
        api_private_fail(rq, KW_INVALID_REQUEST, "The request has too many credentials.");
        return;
    }
    auto items = api_new_array(rq, Kvorum__PasswordsResponse__Credential, req->n_credentials);
    resp.credentials = kb_arena_calloc(&rq->arena, req->n_credentials, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < req->n_credentials; i++) {
        compare_password(rq->node->image, req->credentials[i], &items[i]);
        resp.credentials[resp.n_credentials++] = &items[i];
    }
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}
