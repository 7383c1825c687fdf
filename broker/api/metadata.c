/* Metadata: from the committed image. Unknown topics may be created; a leader whose link closed is
 * not named until the controller has decided (rule 10.5). */
#include "broker/api/access/access.h"
#include "broker/node/base/image.h"
#include "coordinator/metadata/policy.h"
#include "proto/base/assert.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/request/isolation.h"
#include "broker/node/partition/partition.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/workarounds.h"
#include "proto/cluster/registry.h"

enum {
    IMAGE_WAIT_MS = 5000, /* a node that has not joined yet */
    GRACE_PER_TOPIC_MS = 40,
    GRACE_TOPICS_MAX = 100,
    CREATIONS_WAIT_MS = 15000, /* below the request timeout of clients */
};

struct metadata_op {
    struct node_request *rq;
    struct kw_metadata_request *req;
    struct api_question question;
    struct api_question creation; /* starts again whenever one of the missing topics appears */
    uint64_t grace_ms;            /* prolongs that wait */
    int missing;
    bool all;
    struct kb_map named; /* topics seen so far, during one pass over the request */
};

/* The latest time until which some leader of this topic must not be named; 0 = answer. */
static uint64_t held_until(struct metadata_op *op, const struct meta_topic *t)
{
    uint64_t until = 0;
    for (size_t i = 0; i < t->partitions_count; i++) {
        uint64_t u = api_leader_until(&op->question, t->partitions[i]->leader);
        until = u > until ? u : until;
    }
    return until;
}

static bool needs_live_brokers(const struct metadata_op *op)
{
    return node_request_needs(op->rq, KW_WORKAROUND_LIVE_BROKERS_ONLY);
}

static uint64_t brokers_held_until(const struct metadata_op *op)
{
    struct node *n = op->rq->node;
    uint64_t until = 0;
    for (size_t i = 0; needs_live_brokers(op) && i < meta_image_brokers_count(n->image); i++) {
        uint64_t u = 0;
        if (node_leader_held(n, meta_image_broker_at(n->image, i)->id, &u) && u > until)
            until = u;
    }
    return until;
}

static bool may_create(const struct metadata_op *op)
{
    struct node *n = op->rq->node;
    return !op->all && n->config.auto_create_topics && op->req->allow_auto_topic_creation;
}

/* The registry creates its own topic. An empty one would hide a deleted one that can be restored.
 */
static bool is_reserved(const struct node *n, const char *name)
{
    return strcmp(name, KC_REGISTRY_TOPIC) == 0 &&
           (node_writes_schemas(n) || meta_has_registry(n->image));
}

/* t: the topic that q names, or NULL. A missing topic needs Create too if it would be created. */
static bool is_denied(const struct metadata_op *op, const struct kw_metadata_request_topic *q,
                      const struct meta_topic *t)
{
    struct node_request *rq = op->rq;
    if (t == NULL && q->name.data == NULL)
        return false;
    return api_check_topic(rq, KW_ACL_DESCRIBE, q->name, &q->topic_id) != KW_NONE ||
           (t == NULL && may_create(op) && !api_may_create_topic(rq, q->name));
}

/* Whether something is asked for that a node which has not caught up since its start cannot deny:
 * clients take "no such topic" for the truth and drop what they have of it. */
static bool asks_too_much(const struct metadata_op *op)
{
    struct node *n = op->rq->node;
    if (node_image_is(n, NODE_IMAGE_CAUGHT_UP))
        return false;
    if (op->all)
        return true;
    for (int32_t i = 0; i < op->req->topics_count; i++) {
        const struct kw_metadata_request_topic *q = &op->req->topics[i];
        if (api_topic(op->rq, q->name, &q->topic_id) == NULL)
            return true;
    }
    return false;
}

/* Only a few topics are created at a time, so the wait lasts while they keep appearing. */
static void extend_creation_wait(struct metadata_op *op, uint64_t now_ms)
{
    int missing = 0;
    for (int32_t i = 0; i < op->req->topics_count; i++) {
        const struct kw_metadata_request_topic *q = &op->req->topics[i];
        missing += api_topic(op->rq, q->name, &q->topic_id) == NULL;
    }
    if (op->missing == 0 && missing > 1) /* each waits behind the others' syncs */
        op->grace_ms = GRACE_PER_TOPIC_MS *
                       (uint64_t)(missing < GRACE_TOPICS_MAX ? missing : GRACE_TOPICS_MAX);
    if (missing != op->missing && now_ms < op->question.started_ms + CREATIONS_WAIT_MS)
        op->creation.started_ms = now_ms + op->grace_ms;
    op->missing = missing;
}

/* When all that is asked for can be answered: 0; else the time to look again at the latest. */
static uint64_t wait_until(struct metadata_op *op)
{
    struct node *n = op->rq->node;
    uint64_t now_ms = node_now(n);
    uint64_t until = brokers_held_until(op);
    int creations = 0; /* only a few run at once, so asking for all would be wasted */
    bool none_lives = api_controller_id(op->rq) < 0;
    if ((none_lives || asks_too_much(op)) && now_ms < op->question.started_ms + IMAGE_WAIT_MS)
        return op->question.started_ms + IMAGE_WAIT_MS;
    if (meta_image_brokers_count(n->image) == 0)
        return 0;
    if (op->all) {
        for (size_t i = 0; i < meta_image_topics_count(n->image); i++) {
            uint64_t u = held_until(op, meta_image_topic_at(n->image, i));
            until = u > until ? u : until;
        }
        return until;
    }
    if (may_create(op))
        extend_creation_wait(op, now_ms);
    for (int32_t i = 0; i < op->req->topics_count; i++) {
        const struct kw_metadata_request_topic *q = &op->req->topics[i];
        const struct meta_topic *t = api_topic(op->rq, q->name, &q->topic_id);
        uint64_t u = 0;
        char name[META_TOPIC_NAME_MAX + 1];
        if (is_denied(op, q, t))
            continue;
        if (t != NULL && kb_map_put(&op->named, (uint64_t)(uintptr_t)t, op) != NULL)
            continue; /* named before */
        if (t != NULL)
            u = held_until(op, t);
        else if (q->name.data != NULL && may_create(op) && api_topic_name(q->name, name) &&
                 !is_reserved(n, name) && creations++ < NODE_SLICE_ITEMS)
            u = api_creation_until(&op->creation, name);
        until = u > until ? u : until;
    }
    kb_map_release(&op->named);
    return until;
}

/* Rule 10.5: a dead leader is -1 with LEADER_NOT_AVAILABLE. So is one that may lead no more,
 * except for readers of this broker (10.7). */
static void hide_leaders(struct node_request *rq, const struct meta_topic *topic,
                         struct kw_metadata_response_topic *t)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        struct kw_metadata_response_partition *p = &t->partitions[i];
        const struct meta_partition *m = meta_topic_partition(topic, p->partition_index);
        if (p->leader_id >= 0 && !node_leader_dead(rq->node, p->leader_id) &&
            !node_leader_doubtful(rq->node, m))
            continue;
        node_request_note_no_leader(rq);
        if (p->leader_id >= 0 && !node_isolated_leader_serves(rq, m)) {
            p->leader_id = -1;
            p->error_code = KW_LEADER_NOT_AVAILABLE;
        }
    }
}

static int fill_topic(struct metadata_op *op, const struct meta_query *q,
                      const struct meta_topic *topic, struct kw_metadata_response_topic *ret)
{
    kw_metadata_response_topic_init(ret);
    int r = meta_query_metadata_topic(q, topic, op->rq->header.api_version, ret);
    if (r == 0)
        hide_leaders(op->rq, topic, ret);
    return r;
}

static void fill_unknown(struct metadata_op *op, const struct kw_metadata_request_topic *q,
                         struct kw_metadata_response_topic *ret)
{
    KB_ASSERT(q != NULL); /* all that are known are known */
    kw_metadata_response_topic_init(ret);
    ret->name = q->name;
    ret->topic_id = q->topic_id;
    if (!node_image_is(op->rq->node, NODE_IMAGE_CAUGHT_UP)) { /* asked again, and not forgotten */
        ret->error_code = KW_LEADER_NOT_AVAILABLE;
        return;
    }
    if (q->name.data == NULL) {
        ret->error_code = KW_UNKNOWN_TOPIC_ID;
        return;
    }
    char name[META_TOPIC_NAME_MAX + 1];
    bool valid = api_topic_name(q->name, name);
    ret->is_internal = valid && meta_topic_name_internal(name);
    ret->error_code = valid ? KW_UNKNOWN_TOPIC_OR_PARTITION : KW_INVALID_TOPIC_EXCEPTION;
}

/* Repeats what the client sent, which gives away neither the id of a name nor the name of an id. */
static void fill_denied(const struct kw_metadata_request_topic *q,
                        struct kw_metadata_response_topic *ret)
{
    kw_metadata_response_topic_init(ret);
    ret->name = q->name;
    ret->topic_id = q->topic_id;
    ret->error_code = KW_TOPIC_AUTHORIZATION_FAILED;
}

/* Versions 10 and 11 have a field for topic ids, but a topic cannot be asked for by one. */
static void refuse_ids(struct node_request *rq, const struct kw_metadata_request *req)
{
    struct kw_metadata_response resp;
    kw_metadata_response_init(&resp);
    resp.topics = api_new_array(rq, struct kw_metadata_response_topic, req->topics_count);
    if (resp.topics == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct kw_metadata_response_topic *t = &resp.topics[resp.topics_count++];
        kw_metadata_response_topic_init(t);
        t->error_code = KW_INVALID_REQUEST;
        t->name = req->topics[i].name.data != NULL ? req->topics[i].name : KW_STR("");
        t->topic_id = req->topics[i].topic_id;
    }
    node_request_respond(rq, &resp);
}

/* The list of all topics omits those that the client may not describe. A topic that a request names
 * twice appears once, as in Kafka. */
static bool is_left_out(struct metadata_op *op, const struct meta_topic *t)
{
    if (op->all)
        return !node_allows(op->rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, kw_str_of(t->name));
    return kb_map_put(&op->named, (uint64_t)(uintptr_t)t, op) != NULL;
}

static int fill_topics(struct metadata_op *op, const struct meta_query *q,
                       struct kw_metadata_response *resp)
{
    struct node *n = op->rq->node;
    size_t count = op->all ? meta_image_topics_count(n->image) : (size_t)op->req->topics_count;
    resp->topics = api_new_array(op->rq, struct kw_metadata_response_topic, count);
    if (resp->topics == NULL)
        return -KB_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        struct kw_metadata_response_topic *t = &resp->topics[resp->topics_count++];
        const struct kw_metadata_request_topic *asked = op->all ? NULL : &op->req->topics[i];
        const struct meta_topic *topic = op->all ? meta_image_topic_at(n->image, i)
                                                 : api_topic(op->rq, asked->name, &asked->topic_id);
        if (asked != NULL && is_denied(op, asked, topic)) {
            fill_denied(asked, t);
            continue;
        }
        if (topic == NULL) {
            KB_ASSERT(asked != NULL); /* those of the image are there */
            fill_unknown(op, asked, t);
        } else if (is_left_out(op, topic)) {
            resp->topics_count--;
            continue;
        } else if (fill_topic(op, q, topic, t) < 0) {
            return -KB_ENOMEM;
        }
        if (op->req->include_topic_authorized_operations)
            t->topic_authorized_operations = node_allowed_operations(op->rq, KW_ACL_TOPIC, t->name);
    }
    return 0;
}

/* The live brokers. Who names topics, as producers and consumers do, is also told of one that was
 * just replaced: when one answer moves a partition and drops its former leader, a thread of
 * librdkafka 2.16 may undo the move, and the client waits for its scan of each second. Tools ask
 * for no topics or all, and would go on to ask every broker listed. */
static int fill_brokers(struct metadata_op *op, const struct meta_query *q,
                        struct kw_metadata_response *resp)
{
    struct node *n = op->rq->node;
    bool replaced_too = op->req->topics_count > 0 && !needs_live_brokers(op) &&
                        api_controller_id(op->rq) >= 0;
    int32_t kept = 0;
    int r = meta_query_metadata_brokers(q, replaced_too, resp);
    if (r < 0)
        return r;
    for (int32_t i = 0; i < resp->brokers_count; i++) {
        int32_t id = resp->brokers[i].node_id;
        if (!meta_image_broker(n->image, id)->fenced || node_leader_just_replaced(n, id))
            resp->brokers[kept++] = resp->brokers[i];
    }
    resp->brokers_count = kept;
    return 0;
}

static bool names_as_leader(const struct kw_metadata_response *resp, int32_t id)
{
    for (int32_t t = 0; t < resp->topics_count; t++) {
        for (int32_t p = 0; p < resp->topics[t].partitions_count; p++) {
            if (resp->topics[t].partitions[p].leader_id == id)
                return true;
        }
    }
    return false;
}

/* The controller that the response names must be one of its brokers. */
static void omit_leaving_brokers(const struct node *n, struct kw_metadata_response *resp)
{
    int32_t kept = 0;
    bool controller_omitted = false;
    for (int32_t i = 0; i < resp->brokers_count; i++) {
        int32_t id = resp->brokers[i].node_id;
        if (!meta_image_broker(n->image, id)->stopping || names_as_leader(resp, id))
            resp->brokers[kept++] = resp->brokers[i];
        else
            controller_omitted |= id == resp->controller_id;
    }
    if (kept == 0)
        return;
    resp->brokers_count = kept;
    if (controller_omitted)
        resp->controller_id = resp->brokers[0].node_id;
}

static void answer(struct node_request *rq)
{
    struct metadata_op *op = rq->op;
    if (api_waits_until(rq, wait_until(op), answer))
        return;
    struct node *n = rq->node;
    struct kw_metadata_response resp;
    struct meta_query q = {
        .image = n->image,
        .arena = &rq->arena,
        .listener = rq->listener_name,
    };
    kw_metadata_response_init(&resp);
    bool good = fill_brokers(op, &q, &resp) == 0;
    /* Told of topics and of no broker, librdkafka 2.16 drops all brokers it knows and does not
     * always find back. Told of neither, it asks again. */
    if (good && resp.brokers_count > 0)
        good = fill_topics(op, &q, &resp) == 0;
    kb_map_release(&op->named);
    if (!good) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (op->req->include_cluster_authorized_operations)
        resp.cluster_authorized_operations = node_allowed_operations(rq, KW_ACL_CLUSTER,
                                                                     KW_ACL_CLUSTER_NAME);
    resp.cluster_id = kw_str_of(n->cluster_id);
    resp.controller_id = api_controller_id(rq);
    if (op->req->topics_count > 0 &&
        (needs_live_brokers(op) || node_request_needs(rq, KW_WORKAROUND_OMIT_LEAVING_BROKER)))
        omit_leaving_brokers(n, &resp);
    node_request_respond(rq, &resp);
}

/* In a request with a topic id the id decides, whatever the name: the Java client sends an empty
 * name, not a null one. False if the version has no lookup by id. */
static bool prefer_ids(struct kw_metadata_request *req, int16_t version)
{
    for (int32_t i = 0; i < req->topics_count; i++) {
        struct kw_metadata_request_topic *q = &req->topics[i];
        if (q->name.data != NULL && kb_uuid_is_zero(&q->topic_id))
            continue;
        if (version < 12)
            return false;
        q->name = kw_str_null();
    }
    return true;
}

void api_metadata(struct node_request *rq)
{
    struct metadata_op *op = kb_arena_new(&rq->arena, struct metadata_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->req = rq->message;
    if (!prefer_ids(op->req, rq->header.api_version)) {
        refuse_ids(rq, op->req);
        return;
    }
    op->rq = rq;
    api_question_init(&op->question, rq->node);
    op->creation = op->question;
    op->creation.creator = rq;
    op->all = op->req->topics_count < 0 ||
              (rq->header.api_version == 0 && op->req->topics_count == 0);
    rq->op = op;
    answer(rq);
}
