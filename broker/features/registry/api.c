/* The request behind the schema registry: finding its shard, ACLs and audit lines. */
#include "broker/features/registry/registry.h"

#include "broker/api/initial_topics.h"
#include "broker/api/private_api.h"
#include "broker/node/base/image.h"
#include "broker/node/quorum/freshness.h"
#include "broker/features/registry/lookup.h"
#include "broker/node/request/audit.h"
#include "broker/node/request/authorize.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/mirror/mirror.h"

enum { WAIT_MS = 1000, LOOK_AGAIN_MS = 50 };

struct registry_op {
    struct node_request *rq;
    Kvorum__RegistryResponse response;
};

static void serve(struct node_request *rq);

/* Nothing has been written. Serves the request again, or fails it with this reason. */
static void postpone(struct registry_op *op, const char *why)
{
    struct node_request *rq = op->rq;
    uint64_t now_ms = node_now(rq->node);
    if (now_ms >= rq->received_us / 1000 + WAIT_MS || rq->node->state == NODE_STOPPING) {
        api_private_fail(rq, KW_COORDINATOR_NOT_AVAILABLE, why);
        return;
    }
    node_request_wait(rq, NODE_WAKE_CLUSTER, now_ms + LOOK_AGAIN_MS, serve);
}

static void redirect(struct node_request *rq, int32_t leader_id)
{
    Kvorum__RegistryResponse response = KVORUM__REGISTRY_RESPONSE__INIT;
    kc_response_set_error(&response.base, KW_NOT_COORDINATOR,
                          "The topic " KC_REGISTRY_TOPIC " has no leader that can be reached.");
    KC_SET(&response, leader_id, leader_id);
    node_request_respond(rq, &response);
}

static bool allows(void *arg, enum kw_acl_operation operation, const char *subject, bool decisive)
{
    if (subject == NULL)
        return node_authorize_cluster(arg, operation);
    return decisive ? node_authorize(arg, operation, KW_ACL_TOPIC, reg_subject_topic(subject))
                    : node_allows(arg, operation, KW_ACL_TOPIC, reg_subject_topic(subject));
}

static struct reg_command command_of(struct registry_op *op, const struct meta_topic *t,
                                     struct coord_effects *fx)
{
    coord_effects_init(fx);
    return (struct reg_command){.request = op->rq->message,
                                .response = &op->response,
                                .arena = &op->rq->arena,
                                .fx = fx,
                                .allows = allows,
                                .arg = op->rq,
                                .read_only = node_registry_read_only(op->rq->node, t),
                                .bytes_max = (size_t)op->rq->node->config.registry_bytes_max,
                                .record_bytes_max = SIZE_MAX};
}

static void audit_setting(const struct node_request *rq, const char *event, const char *subject,
                          const char *value)
{
    if (value != NULL)
        node_audit(rq, event, "subject=%s value=%s", KB_QUOTE(subject != NULL ? subject : ""),
                   KB_QUOTE(value));
}

static void audit(const struct registry_op *op)
{
    const Kvorum__RegistryRequest *q = op->rq->message;
    Kvorum__RegistrySchema *const *list = op->response.schemas;
    if (q->kind_case == KVORUM__REGISTRY_REQUEST__KIND_ADD) {
        node_audit(op->rq, q->add->schema->has_id ? "import_schema" : "add_schema",
                   "subject=%s version=%d id=%d", KB_QUOTE(list[0]->subject), list[0]->version,
                   list[0]->id);
    } else if (q->kind_case == KVORUM__REGISTRY_REQUEST__KIND_REMOVE) {
        node_audit(op->rq, "delete_schema", "subject=%s versions=%d-%d permanent=%s",
                   KB_QUOTE(q->remove->subject), list[0]->version,
                   list[op->response.n_schemas - 1]->version,
                   q->remove->permanent ? "true" : "false");
    } else if (q->kind_case == KVORUM__REGISTRY_REQUEST__KIND_CONFIGURE) {
        audit_setting(op->rq, "set_schema_config", q->configure->subject, q->configure->config);
        audit_setting(op->rq, "set_schema_mode", q->configure->subject, q->configure->mode);
    }
}

/* The error tells the client that a repeat may be the second execution. */
static void fail_uncommitted(struct node_request *rq, enum kw_error error)
{
    api_private_fail(rq, KW_REQUEST_TIMED_OUT,
                     "A write to " KC_REGISTRY_TOPIC
                     " was not confirmed. It may still take effect.");
}

/* Whether the command has found a schema by its id or GUID. Such a response need not wait for the
 * records that confirm unknown ids. */
static bool is_known_id(const struct reg_command *c)
{
    return c->request->kind_case == KVORUM__REGISTRY_REQUEST__KIND_FIND &&
           (c->request->find->has_id || c->request->find->has_guid) &&
           c->response->code == KC_REGISTRY_OK;
}

static void serve_on_shard(struct registry_op *op, const struct meta_topic *t,
                           struct coord_shard *s)
{
    struct coord_effects fx;
    struct reg_command command = command_of(op, t, &fx);
    const char *why = node_registry_run(s, &command, op->rq->received_us);
    if (why != NULL) {
        postpone(op, why);
    } else if (op->rq->arena.failed) {
        node_request_reject_no_memory(op->rq);
    } else if (fx.records_count > 0 && !coord_is_writable(s)) {
        postpone(op, "The topic " KC_REGISTRY_TOPIC " takes no writes now. See: kvorum status");
    } else if (is_known_id(&command) && op->rq->listener == NULL &&
               protobuf_c_message_get_packed_size(&op->response.base) > NODE_LOOKUP_BYTES_MAX) {
        api_private_fail(op->rq, KW_MESSAGE_TOO_LARGE, NULL);
    } else if (is_known_id(&command) && node_registry_is_committed(s)) {
        api_respond(op->rq, &op->response);
    } else {
        if (fx.records_count > 0)
            audit(op);
        coord_respond(s, &fx, op->rq, &op->response, fail_uncommitted);
        return;
    }
    coord_effects_release(&fx);
}

/* The cluster's defaults must not make the topic less safe. Small segments keep its load short. */
static void create_topic(struct node *n)
{
    const struct meta_config_entry configs[] = {
        {kc_str("flush.messages"), kc_str("1")},
        {kc_str("unclean.leader.election.enable"), kc_str("false")},
        {kc_str("max.message.bytes"), kc_str("8388608")},
        {kc_str("segment.bytes"), kc_str("16777216")},
    };
    api_create_topic(
        n, &(struct node_topic_spec){.name = KC_REGISTRY_TOPIC,
                                     .partitions = 1,
                                     .replicas = meta_image_broker_roles(n->image) >= 3 ? 3 : -1,
                                     .cleanup_policy = "compact",
                                     .configs = configs,
                                     .configs_count = sizeof(configs) / sizeof(configs[0])});
}

/* Only a request that an empty registry would accept creates the topic. */
static void serve_without_topic(struct registry_op *op)
{
    struct coord_effects fx;
    struct reg_command command = command_of(op, NULL, &fx);
    struct reg_shard *empty = reg_shard_new();
    if (reg_shard_run(empty, &command) == REG_DONE && fx.records_count == 0) {
        /* The topic is in the trash. A client would take "not found" or an empty list as final. */
        if (command.request->kind_case == KVORUM__REGISTRY_REQUEST__KIND_FIND &&
            op->response.code != KC_REGISTRY_DENIED && command.read_only != NULL &&
            node_writes_schemas(op->rq->node)) {
            op->response.has_code = true;
            op->response.code = KC_REGISTRY_UNAVAILABLE;
            op->response.message = kc_str(command.read_only);
        }
        api_respond(op->rq, &op->response);
    } else {
        create_topic(op->rq->node);
        postpone(op,
                 "The topic " KC_REGISTRY_TOPIC " is not created yet. See the controller's log.");
    }
    (void)reg_shard_free(empty);
    coord_effects_release(&fx);
}

static void serve_with_topic(struct registry_op *op, const struct meta_topic *t)
{
    struct node *n = op->rq->node;
    int32_t leader = meta_topic_partition(t, 0)->leader;
    struct node_partition *p = node_partition_find(n, &t->id, 0);
    struct coord_shard *s = coord_open(p);
    if (leader != n->config.node_id)
        redirect(op->rq, leader);
    else if (s != NULL && node_partition_is_cut_off(p))
        redirect(op->rq, -1);
    else if (s == NULL || coord_machine(s) == NULL)
        postpone(op, "The schema registry is loading.");
    else
        serve_on_shard(op, t, s);
}

static void serve(struct node_request *rq)
{
    struct registry_op *op = rq->op;
    struct node *n = rq->node;
    const struct meta_topic *t = meta_image_topic(n->image, KC_REGISTRY_TOPIC);
    const struct meta_restore *restore = meta_restore_running(n->image);
    if (meta_topic_awaits_backup(t) ||
        (t == NULL && restore != NULL && restore->phase <= META_RESTORE_TOPICS))
        postpone(op, "The schema registry waits for a restore. See: kvorum status");
    else if (t != NULL)
        serve_with_topic(op, t);
    else if (n->fenced || !node_image_is(n, NODE_IMAGE_CURRENT))
        postpone(op, "This broker's metadata is not current.");
    else if (n->config.controller_only)
        redirect(rq, api_controller_id(rq));
    else
        serve_without_topic(op);
}

static void identify(struct node_request *rq)
{
    Kvorum__RegistryResponse response = KVORUM__REGISTRY_RESPONSE__INIT;
    response.principal = kc_str(rq->principal);
    response.roles = kc_str(rq->roles);
    node_request_respond(rq, &response);
}

void api_registry(struct node_request *rq)
{
    const Kvorum__RegistryRequest *q = rq->message;
    if (q->kind_case == KVORUM__REGISTRY_REQUEST__KIND_IDENTIFY) {
        identify(rq);
        return;
    }
    struct registry_op *op = kb_arena_new(&rq->arena, struct registry_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->rq = rq;
    rq->op = op;
    serve(rq);
}
