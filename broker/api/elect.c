/* ElectLeaders, and Kvorum's own request for unclean elections. Both run at the active controller,
 * and an unclean election first waits for a survey of the live replicas (rule 4.13). */
#include "broker/api/access/access.h"
#include "broker/api/private_api.h"
#include "broker/node/controller/controller.h"
#include "broker/node/controller/log_survey.h"

static void decide(struct node_request *rq, const struct meta_survey *survey)
{
    struct meta_controller *c = node_controller_get(rq->node);
    struct meta_result result = {0};
    uint64_t now_ms = node_now(rq->node);
    void *resp = api_admin_begin(rq);
    if (resp == NULL)
        return;
    int r = rq->header.api_key == KW_API_ELECT_LEADERS
                ? meta_controller_elect_leaders(c, now_ms, rq->header.api_version, survey,
                                                rq->message, &rq->arena, &result, resp)
                : meta_controller_elect(c, now_ms, survey, rq->message, &rq->arena, &result, resp);
    api_admin_submit(rq, r, &result, resp);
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
    if (rq->node->freeing)
        node_request_free(rq);
    else if (result != -KB_ETIMEDOUT)
        node_request_retry_later(rq);
    else
        node_request_fail(rq, KW_REQUEST_TIMED_OUT, late);
}

/* Takes the survey, which may be NULL. */
static void survey_and_decide(struct node_request *rq, struct meta_survey *survey)
{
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
        survey_and_decide(rq, meta_survey_for_elect_leaders(c, rq->header.api_version, req));
}

void api_elect(struct node_request *rq)
{
    const Kvorum__ElectRequest *req = rq->message;
    const struct meta_controller *c = node_controller_get(rq->node);
    if (!req->dry_run && !api_private_admit(rq, KW_ACL_ALTER, "The request"))
        return;
    if (c == NULL)
        node_request_retry_later(rq);
    else
        survey_and_decide(rq, meta_survey_for_elect(c, req));
}
