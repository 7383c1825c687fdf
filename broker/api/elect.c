/* ElectLeaders, and Kvorum's own request for unclean elections. Both run at the active controller,
 * and an unclean election first waits for a survey of the live replicas (rule 4.13). */
#include "broker/api/elect.h"

#include "broker/api/access/access.h"
#include "broker/node/controller/controller.h"
#include "broker/node/controller/log_survey.h"
#include "proto/cluster/unpack.h"

/* rq->op is the decoded request. */
static void decide(struct node_request *rq, const struct meta_survey *survey)
{
    struct meta_controller *c = node_controller_get(rq->node);
    struct meta_result result = {0};
    uint64_t now_ms = node_now(rq->node);
    const void *req = rq->op;
    int r = -KB_ENOMEM;
    rq->op = NULL;
    if (rq->header.api_key == KW_API_ELECT_LEADERS) {
        struct kw_elect_leaders_response *resp = kb_arena_new(&rq->arena,
                                                              struct kw_elect_leaders_response);
        if (resp != NULL)
            r = meta_controller_elect_leaders(c, now_ms, rq->header.api_version, survey, req,
                                              &rq->arena, &result, resp);
        api_admin_submit(rq, r, &result, resp);
    } else {
        Kvorum__ElectResponse *resp = kb_arena_new(&rq->arena, Kvorum__ElectResponse);
        if (resp != NULL)
            r = meta_controller_elect(c, now_ms, survey, req, &rq->arena, &result, resp);
        api_admin_submit(rq, r, &result, resp);
    }
}

static void on_surveyed(void *arg, int result, const struct meta_survey *survey)
{
    static const char late[] = "a running replica has not reported its log, so no leader was "
                               "elected. Allow more than 10 s to continue without it";
    struct node_request *rq = arg;
    if (result == 0) {
        decide(rq, survey);
        return;
    }
    rq->op = NULL;
    if (rq->node->freeing)
        node_request_free(rq);
    else if (result != -KB_ETIMEDOUT)
        node_request_retry_later(rq);
    else if (rq->header.api_key == KW_API_ELECT_LEADERS)
        api_admin_fail(rq, KW_REQUEST_TIMED_OUT, late);
    else
        api_elect_fail(rq, KW_REQUEST_TIMED_OUT, late);
}

/* req is in the request's arena. Takes the survey, which may be NULL. */
static void survey_and_decide(struct node_request *rq, void *req, struct meta_survey *survey)
{
    rq->op = req;
    if (survey == NULL) {
        decide(rq, NULL);
        return;
    }
    /* A little early, so that a broker that forwarded the request still relays the reason. */
    uint64_t deadline_ms = node_now(rq->node) + node_request_time_left_ms(rq) / 20 * 19;
    if (node_log_survey_start(rq->node, survey, deadline_ms, on_surveyed, rq) < 0)
        node_request_retry_later(rq);
}

void api_elect_leaders(struct node_request *rq)
{
    struct kw_elect_leaders_request *req = rq->message;
    const struct meta_controller *c = node_controller_get(rq->node);
    if (c == NULL)
        node_request_retry_later(rq);
    else if (req->timeout_ms <= 0) /* the client could not be told of a result */
        api_admin_fail(rq, KW_REQUEST_TIMED_OUT, NULL);
    else
        survey_and_decide(rq, req, meta_survey_for_elect_leaders(c, rq->header.api_version, req));
}

static Kvorum__ElectRequest *unpack(const struct node_request *rq, struct kb_arena *arena)
{
    ProtobufCMessage *message = NULL;
    int r = kc_unpack(&kvorum__elect_request__descriptor, arena, rq->body, KC_FRAME_BYTES_MAX,
                      &message);
    return r == 0 ? (Kvorum__ElectRequest *)message : NULL;
}

void api_elect(struct node_request *rq)
{
    Kvorum__ElectRequest *req = unpack(rq, &rq->arena);
    const struct meta_controller *c = node_controller_get(rq->node);
    if (req == NULL)
        node_request_reject(rq, "malformed body");
    else if (!req->dry_run && !node_authorize_cluster(rq, KW_ACL_ALTER))
        api_elect_fail(rq, KW_CLUSTER_AUTHORIZATION_FAILED,
                       "The request needs the Alter permission on the cluster.");
    else if (c == NULL)
        node_request_retry_later(rq);
    else
        survey_and_decide(rq, req, meta_survey_for_elect(c, req));
}

int32_t api_elect_timeout_ms(struct node_request *rq)
{
    struct kb_arena arena;
    kb_arena_init(&arena, rq->arena.limit_bytes);
    const Kvorum__ElectRequest *req = unpack(rq, &arena);
    int32_t timeout_ms = req != NULL ? req->timeout_ms : 0;
    kb_arena_release(&arena);
    return timeout_ms;
}

void api_elect_fail(struct node_request *rq, int error, const char *text)
{
    Kvorum__ElectResponse resp = KVORUM__ELECT_RESPONSE__INIT;
    resp.has_error = true;
    resp.error = error;
    resp.message = kc_str(text);
    node_request_respond(rq, &resp);
}
