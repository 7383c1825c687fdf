/* Admin commands that run at the active controller: let the controller decide, answer when
 * its records are committed. */
#include "broker/api/access/access.h"
#include "broker/node/controller/controller.h"
#include "broker/node/request/quota.h"
#include "coordinator/metadata/repeat.h"
#include "proto/base/mutant.h"
#include "proto/cluster/private_api.h"
#include "proto/kafka/messages_table.h"

/* A command's answer waits for the commit. On the heap, because it may outlive the request. */
struct admin_op {
    struct node_request *rq; /* NULL: it has timed out */
    void *resp;
};

static void abandon(struct node_request *rq)
{
    ((struct admin_op *)rq->op)->rq = NULL;
}

static void on_deadline(struct node_request *rq)
{
    abandon(rq);
    node_request_time_out(rq);
}

static void on_command(void *arg, int result, uint64_t index)
{
    const struct admin_op op = *(struct admin_op *)arg;
    struct node_request *rq = op.rq;
    (void)kb_free(arg);
    if (rq == NULL)
        return;
    if (rq->node->freeing) {
        node_request_free(rq);
        return;
    }
    if (result < 0) {
        node_request_dispatch(rq); /* leadership was lost first: it goes to the new controller */
        return;
    }
    rq->commit_index = index;
    node_request_respond(rq, op.resp);
}

/* Appending takes the records, and a loss of leadership meanwhile may end the request. */
static int append_and_audit(const struct node_request *rq, struct meta_result *result,
                            struct admin_op *op)
{
    struct meta_records records = meta_records_copy(&result->records);
    struct node_request author = *rq;
    char *principal = kb_strdup(rq->principal);
    author.principal = principal;
    int r = node_controller_command(rq->node, result, on_command, op);
    if (r == 0)
        api_audit_records(&author, &records);
    meta_records_release(&records);
    (void)kb_free(principal);
    return r;
}

/* Rule 6.12. Nobody knows whether the first attempt took effect, which is what a timeout says. */
static bool refuse_outdated_repeat(struct node_request *rq, struct meta_result *result)
{
    struct meta_controller *c = node_controller_get(rq->node);
    const struct node_api *api = node_api_find(rq->node, rq->header.api_key);
    if (rq->first_attempt_index == 0 || c == NULL || api->fail == NULL ||
        KB_MUTANT("repeat-hits-newer-topic") ||
        !meta_repeat_is_outdated(meta_controller_image(c), &result->records,
                                 rq->first_attempt_index))
        return false;
    meta_result_release(result);
    node_request_fail(
        rq, KW_REQUEST_TIMED_OUT,
        "the controller's response was lost, and the topic, mirror or ACLs have changed "
        "since, so the "
        "request was not repeated. Check whether it has taken effect");
    return true;
}

/* Rule 4.16. The request ends when a fifth of its time is left, so that a move which is decided
 * just before can still be committed and reported. */
static void await_handover(struct node_request *rq)
{
    const uint64_t now_ms = node_now(rq->node);
    if (4 * node_request_time_left_ms(rq) > now_ms - rq->received_us / 1000)
        node_request_postpone(rq, now_ms + NODE_TICK_MS);
    else
        node_request_fail(rq, KW_REQUEST_TIMED_OUT,
                          "nothing was changed, because in-sync followers are still copying the "
                          "leader's latest records. Allow 10 s for that");
}

void api_admin_submit(struct node_request *rq, int handled, struct meta_result *result, void *resp)
{
    if (handled < 0) {
        meta_result_release(result);
        node_request_reject_no_memory(rq);
        return;
    }
    if (result->deferred_moves > 0) {
        meta_result_release(result);
        await_handover(rq);
        return;
    }
    if (refuse_outdated_repeat(rq, result))
        return;
    if (result->records.count > 0) /* otherwise this attempt can have no effect */
        node_request_note_attempt(rq);
    struct admin_op *op = kb_new(struct admin_op);
    if (result->limit == META_LIMIT_PARTITIONS)
        node_limit_hit(rq->node, NODE_LIMIT_PARTITIONS, META_PARTITIONS_MAX, NULL);
    if (result->limit == META_LIMIT_BROKER_REPLICAS)
        node_limit_hit(rq->node, NODE_LIMIT_BROKER_REPLICAS, META_BROKER_REPLICAS_MAX, NULL);
    if (result->limit == META_LIMIT_ACLS)
        node_limit_hit(rq->node, NODE_LIMIT_ACLS, META_ACLS_MAX, NULL);
    node_quota_charge_mutations(rq, &result->mutations);
    op->rq = rq;
    op->resp = resp;
    node_request_attach(rq, op, abandon);
    rq->outlives_client = true; /* so that it reaches the next controller if this one is replaced */
    if (rq->client != NULL)     /* a broker that forwarded the request keeps the time itself */
        node_request_wait(rq, 0, node_now(rq->node) + node_request_time_left_ms(rq), on_deadline);
    int r = append_and_audit(rq, result, op);
    if (r < 0) {
        (void)kb_free(op);
        node_request_retry_later(rq);
    }
}

void *api_admin_begin(struct node_request *rq)
{
    const struct kw_message *type = kw_message_of(rq->header.api_key, KW_MESSAGE_RESPONSE);
    const struct kc_private_api *own = kc_private_api_find(rq->header.api_key);
    void *resp = kb_arena_alloc(&rq->arena,
                                own != NULL ? own->response->sizeof_message : type->size);
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return NULL;
    }
    if (node_controller_get(rq->node) == NULL) {
        node_request_retry_later(rq);
        return NULL;
    }
    if (own != NULL)
        protobuf_c_message_init(own->response, resp);
    else
        type->init(resp);
    return resp;
}

/* A client that gives no time cannot be told that something was done: nothing is. */
static bool out_of_time(struct node_request *rq, int32_t timeout_ms)
{
    if (timeout_ms > 0)
        return false;
    api_admin_fail(rq, KW_REQUEST_TIMED_OUT, NULL);
    return true;
}

static bool has_live_broker(const struct meta_image *image)
{
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        if (meta_broker_active(meta_image_broker_at(image, i)))
            return true;
    }
    return false;
}

/* Rule 7.4: a new controller's image still calls those live that went down with its predecessor. A
 * partition given to them alone would wait for brokers that never had it. When they are fenced none
 * may be left for a moment, and clients would take the refusal for final. */
static bool waits_for_brokers(struct node_request *rq)
{
    const struct meta_controller *c = node_controller_get(rq->node);
    if (!meta_controller_scanning(c) && has_live_broker(meta_controller_image(c)))
        return false;
    node_request_retry_later(rq);
    return true;
}

void api_create_topics(struct node_request *rq)
{
    struct kw_create_topics_request *req = rq->message;
    struct meta_result result = {.mutations = node_quota_mutations(rq)};
    struct kw_create_topics_response *resp = api_admin_begin(rq);
    if (resp == NULL || out_of_time(rq, req->timeout_ms) || waits_for_brokers(rq))
        return;
    int r = api_run_create_topics(rq, req, &result, resp);
    if (r == 0 && rq->listener_name == NULL && resp->topics_count == 1) /* a broker's own request */
        api_auto_create_decided(rq->node, &resp->topics[0]);
    api_admin_submit(rq, r, &result, resp);
}

void api_delete_topics(struct node_request *rq)
{
    struct kw_delete_topics_request *req = rq->message;
    struct meta_result result = {.mutations = node_quota_mutations(rq)};
    struct kw_delete_topics_response *resp = api_admin_begin(rq);
    if (resp == NULL || out_of_time(rq, req->timeout_ms))
        return;
    int r = api_run_delete_topics(rq, req, &result, resp);
    api_admin_submit(rq, r, &result, resp);
}

void api_create_partitions(struct node_request *rq)
{
    struct kw_create_partitions_request *req = rq->message;
    struct meta_result result = {.mutations = node_quota_mutations(rq)};
    struct kw_create_partitions_response *resp = api_admin_begin(rq);
    if (resp == NULL || out_of_time(rq, req->timeout_ms) || waits_for_brokers(rq))
        return;
    int r = api_run_create_partitions(rq, req, &result, resp);
    api_admin_submit(rq, r, &result, resp);
}

void api_alter_configs(struct node_request *rq)
{
    struct kw_alter_configs_request *req = rq->message;
    struct meta_result result = {.mutations = node_quota_mutations(rq)};
    struct kw_alter_configs_response *resp = api_admin_begin(rq);
    if (resp == NULL)
        return;
    int r = api_run_alter_configs(rq, req, &result, resp);
    api_admin_submit(rq, r, &result, resp);
}

void api_incremental_alter_configs(struct node_request *rq)
{
    struct kw_incremental_alter_configs_request *req = rq->message;
    struct meta_result result = {.mutations = node_quota_mutations(rq)};
    struct kw_incremental_alter_configs_response *resp = api_admin_begin(rq);
    if (resp == NULL)
        return;
    int r = api_run_incremental_alter_configs(rq, req, &result, resp);
    api_admin_submit(rq, r, &result, resp);
}

void api_update_features(struct node_request *rq)
{
    struct kw_update_features_request *req = rq->message;
    struct meta_result result = {.mutations = node_quota_mutations(rq)};
    struct kw_update_features_response *resp = api_admin_begin(rq);
    if (resp == NULL || out_of_time(rq, req->timeout_ms) || waits_for_brokers(rq))
        return;
    int r = meta_controller_update_features(node_controller_get(rq->node), req, &rq->arena, &result,
                                            resp);
    api_admin_submit(rq, r, &result, resp);
}

/* ---- no controller in time
 * ----------------------------------------------------------------------------- */

#define TIMEOUT_READER(name)                                                                       \
    int32_t api_##name##_timeout_ms(struct node_request *rq)                                       \
    {                                                                                              \
        return ((const struct kw_##name##_request *)rq->message)->timeout_ms;                      \
    }
TIMEOUT_READER(create_topics)
TIMEOUT_READER(delete_topics)
TIMEOUT_READER(create_partitions)
TIMEOUT_READER(elect_leaders)
TIMEOUT_READER(update_features)

static void fail_create_topics(struct node_request *rq, enum kw_error error, const char *text)
{
    const struct kw_create_topics_request *req = rq->message;
    struct kw_create_topics_response resp;
    kw_create_topics_response_init(&resp);
    resp.topics = api_new_array(rq, struct kw_create_topics_response_topic, req->topics_count);
    for (int32_t i = 0; resp.topics != NULL && i < req->topics_count; i++) {
        kw_create_topics_response_topic_init(&resp.topics[i]);
        resp.topics[i].name = req->topics[i].name;
        resp.topics[i].error_code = (int16_t)error;
        resp.topics[i].error_message = kw_str_of(text);
        resp.topics_count++;
    }
    node_request_respond(rq, &resp);
}

static void fail_delete_topics(struct node_request *rq, enum kw_error error, const char *text)
{
    const struct kw_delete_topics_request *req = rq->message;
    struct kw_delete_topics_response resp;
    bool named = rq->header.api_version < 6;
    int32_t count = named ? req->topic_names_count : req->topics_count;
    kw_delete_topics_response_init(&resp);
    resp.responses = api_new_array(rq, struct kw_delete_topics_response_topic, count);
    for (int32_t i = 0; resp.responses != NULL && i < count; i++) {
        kw_delete_topics_response_topic_init(&resp.responses[i]);
        resp.responses[i].name = named ? req->topic_names[i] : req->topics[i].name;
        if (!named)
            resp.responses[i].topic_id = req->topics[i].topic_id;
        resp.responses[i].error_code = (int16_t)error;
        resp.responses[i].error_message = kw_str_of(text);
        resp.responses_count++;
    }
    node_request_respond(rq, &resp);
}

static void fail_create_partitions(struct node_request *rq, enum kw_error error, const char *text)
{
    const struct kw_create_partitions_request *req = rq->message;
    struct kw_create_partitions_response resp;
    kw_create_partitions_response_init(&resp);
    resp.results = api_new_array(rq, struct kw_create_partitions_response_result,
                                 req->topics_count);
    for (int32_t i = 0; resp.results != NULL && i < req->topics_count; i++) {
        kw_create_partitions_response_result_init(&resp.results[i]);
        resp.results[i].name = req->topics[i].name;
        resp.results[i].error_code = (int16_t)error;
        resp.results[i].error_message = kw_str_of(text);
        resp.results_count++;
    }
    node_request_respond(rq, &resp);
}

static void fail_alter_configs(struct node_request *rq, enum kw_error error, const char *text)
{
    const struct kw_alter_configs_request *req = rq->message;
    struct kw_alter_configs_response resp;
    kw_alter_configs_response_init(&resp);
    resp.responses = api_new_array(rq, struct kw_alter_configs_response_topic,
                                   req->resources_count);
    for (int32_t i = 0; resp.responses != NULL && i < req->resources_count; i++) {
        kw_alter_configs_response_topic_init(&resp.responses[i]);
        resp.responses[i].resource_type = req->resources[i].resource_type;
        resp.responses[i].resource_name = req->resources[i].resource_name;
        resp.responses[i].error_code = (int16_t)error;
        resp.responses[i].error_message = kw_str_of(text);
        resp.responses_count++;
    }
    node_request_respond(rq, &resp);
}

static void fail_incremental(struct node_request *rq, enum kw_error error, const char *text)
{
    const struct kw_incremental_alter_configs_request *req = rq->message;
    struct kw_incremental_alter_configs_response resp;
    kw_incremental_alter_configs_response_init(&resp);
    resp.responses = api_new_array(rq, struct kw_incremental_alter_configs_response_topic,
                                   req->resources_count);
    for (int32_t i = 0; resp.responses != NULL && i < req->resources_count; i++) {
        kw_incremental_alter_configs_response_topic_init(&resp.responses[i]);
        resp.responses[i].resource_type = req->resources[i].resource_type;
        resp.responses[i].resource_name = req->resources[i].resource_name;
        resp.responses[i].error_code = (int16_t)error;
        resp.responses[i].error_message = kw_str_of(text);
        resp.responses_count++;
    }
    node_request_respond(rq, &resp);
}

static void fail_elect_leaders(struct node_request *rq, enum kw_error error, const char *text)
{
    const struct kw_elect_leaders_request *req = rq->message;
    struct kw_elect_leaders_response resp;
    if (meta_refuse_elections(req, &rq->arena, (int16_t)error, text, &resp) < 0) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (rq->header.api_version < 1)
        resp.error_code = KW_NONE; /* has no place for it */
    node_request_respond(rq, &resp);
}

static void fail_update_features(struct node_request *rq, enum kw_error error, const char *text)
{
    struct kw_update_features_response resp;
    kw_update_features_response_init(&resp);
    resp.error_code = (int16_t)error;
    resp.error_message = kw_str_of(text);
    node_request_respond(rq, &resp);
}

void api_admin_fail(struct node_request *rq, int error, const char *text)
{
    enum kw_error e = (enum kw_error)error;
    switch (rq->header.api_key) {
    case KW_API_CREATE_TOPICS:
        fail_create_topics(rq, e, text);
        break;
    case KW_API_DELETE_TOPICS:
        fail_delete_topics(rq, e, text);
        break;
    case KW_API_CREATE_PARTITIONS:
        fail_create_partitions(rq, e, text);
        break;
    case KW_API_ALTER_CONFIGS:
        fail_alter_configs(rq, e, text);
        break;
    case KW_API_INCREMENTAL_ALTER_CONFIGS:
        fail_incremental(rq, e, text);
        break;
    case KW_API_UPDATE_FEATURES:
        fail_update_features(rq, e, text);
        break;
    case KW_API_ELECT_LEADERS:
        fail_elect_leaders(rq, e, text);
        break;
    default:
        node_request_reject(rq, text);
        break;
    }
}
