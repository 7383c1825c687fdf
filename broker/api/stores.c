#include "broker/api/stores.h"

#include "broker/api/access/access.h"
#include "broker/api/configs.h"
#include "broker/node/base/state.h"
#include "coordinator/metadata/config/dynamic_config.h"

enum { OP_SET = 0, OP_DELETE = 1 };

/* A config of either request that names a store. */
struct change {
    const char *name;
    const char *value; /* NULL: it is deleted */
};

struct stores_op {
    struct node_request *rq;
    bool replaces; /* AlterConfigs deletes what it does not name */
    struct change *changes;
    size_t count;
    bool sets;
    struct kw_str node; /* the name of the only resource; null if there are several */
    size_t next_listener;
    void *check;
};

void api_stores_attach(struct node *n, const struct api_store_checker *checker)
{
    struct api_state *s = api_state(n);
    KB_ASSERT(s->store_checker == NULL);
    s->store_checker = kb_new(struct api_store_checker);
    *s->store_checker = *checker;
}

/* ---- reading the request ---- */

/* Values are trimmed as the controller will store them. It also refuses null and other operations.
 */
static void add_change(struct stores_op *op, struct kw_str name, int8_t operation,
                       struct kw_str value)
{
    struct node_request *rq = op->rq;
    const char *key = api_text(rq, name);
    int index = key != NULL ? meta_store_key_find(key, NULL) : -1;
    if (index < 0 || op->changes == NULL)
        return;
    const char *text = operation != OP_DELETE ? api_text(rq, value) : NULL;
    op->changes[op->count++] = (struct change){
        key, text != NULL ? meta_key_tidy(meta_store_key(index), text, &rq->arena) : NULL};
    op->sets |= operation != OP_DELETE;
}

/* Of several resources, only op->sets is of use. */
static void read_incremental(struct stores_op *op,
                             const struct kw_incremental_alter_configs_request *req)
{
    for (int32_t i = 0; i < req->resources_count; i++) {
        const struct kw_incremental_alter_configs_request_resource *r = &req->resources[i];
        if (r->resource_type != META_RESOURCE_BROKER || r->resource_name.size == 0)
            continue;
        op->node = req->resources_count == 1 ? r->resource_name : kw_str_null();
        op->changes = api_new_array(op->rq, struct change, r->configs_count);
        op->count = 0;
        for (int32_t k = 0; k < r->configs_count; k++)
            add_change(op, r->configs[k].name, r->configs[k].config_operation, r->configs[k].value);
    }
}

static void read_replacement(struct stores_op *op, const struct kw_alter_configs_request *req)
{
    for (int32_t i = 0; i < req->resources_count; i++) {
        const struct kw_alter_configs_request_resource *r = &req->resources[i];
        if (r->resource_type != META_RESOURCE_BROKER || r->resource_name.size == 0)
            continue;
        op->node = req->resources_count == 1 ? r->resource_name : kw_str_null();
        op->changes = api_new_array(op->rq, struct change, r->configs_count);
        op->count = 0;
        for (int32_t k = 0; k < r->configs_count; k++)
            add_change(op, r->configs[k].name, OP_SET, r->configs[k].value);
    }
}

/* ---- checking ---- */

/* The listener's values after the request. False if the request does not concern them. */
static bool next_values(const struct stores_op *op, const struct node_listener_config *l,
                        struct meta_store_values *ret)
{
    const struct node *n = op->rq->node;
    bool concerned = false;
    if (!node_protocol_has_tls(l->protocol))
        return false;
    *ret = meta_store_values(meta_broker_configs(n->image, n->config.node_id), l->name);
    for (int i = 0; op->replaces && i < META_STORE_KEYS; i++) {
        concerned |= ret->of[i] != NULL;
        ret->of[i] = NULL;
    }
    for (size_t i = 0; i < op->count; i++) {
        int index = meta_store_key_find(op->changes[i].name, l->name);
        if (index >= 0)
            ret->of[index] = op->changes[i].value;
        concerned |= index >= 0;
    }
    return concerned;
}

static bool concerns_a_listener(const struct stores_op *op)
{
    const struct node_config *config = &op->rq->node->config;
    struct meta_store_values values;
    for (size_t i = 0; i < config->listeners_count; i++) {
        if (next_values(op, &config->listeners[i], &values))
            return true;
    }
    return false;
}

/* The first config that is set for a listener which this broker does not have with TLS, or NULL. */
static const char *unknown_listener(const struct stores_op *op)
{
    const struct node_config *config = &op->rq->node->config;
    for (size_t i = 0; i < op->count; i++) {
        bool found = op->changes[i].value == NULL;
        for (size_t k = 0; k < config->listeners_count && !found; k++)
            found = node_protocol_has_tls(config->listeners[k].protocol) &&
                    meta_store_key_find(op->changes[i].name, config->listeners[k].name) >= 0;
        if (!found)
            return op->changes[i].name;
    }
    return NULL;
}

static void cancel(struct node_request *rq)
{
    const struct stores_op *op = rq->op;
    api_state(rq->node)->store_checker->cancel(op->check);
}

static void on_checked(void *arg, const char *why);

static void check_next(struct stores_op *op)
{
    struct node_request *rq = op->rq;
    const struct node_config *config = &rq->node->config;
    const struct api_store_checker *checker = api_state(rq->node)->store_checker;
    for (; op->next_listener < config->listeners_count; op->next_listener++) {
        const struct node_listener_config *l = &config->listeners[op->next_listener];
        struct meta_store_values values;
        if (!next_values(op, l, &values))
            continue;
        node_request_attach(rq, op, cancel);
        op->check = checker->check(checker->owner, l->name, &values, on_checked, op);
        return;
    }
    rq->checked_locally = true;
    node_request_dispatch(rq);
}

static void on_checked(void *arg, const char *why)
{
    struct stores_op *op = arg;
    struct node_request *rq = op->rq;
    const char *listener = rq->node->config.listeners[op->next_listener++].name;
    if (why == NULL)
        check_next(op);
    else
        api_admin_fail(
            rq, KW_INVALID_REQUEST,
            kb_arena_printf(&rq->arena, "listener %s cannot use these stores: %s", listener, why));
}

/* Kafka's tools send the configs of every controller to the active one. Such a node tries its
 * stores when it sees the change, and again after each start. */
static bool is_dedicated_controller(struct node_request *rq, struct kw_str name)
{
    const char *text = api_text(rq, name);
    int64_t id = 0;
    if (text == NULL || !meta_parse_long(text, &id) || id < 0 || id > INT32_MAX)
        return false;
    const struct meta_broker *b = meta_image_broker(rq->node->image, (int32_t)id);
    return b != NULL && b->controller_only;
}

/* A deletion may also go through another broker, so that it can repair one that is unreachable. */
bool api_check_stores(struct node_request *rq)
{
    struct stores_op read = {.rq = rq, .replaces = rq->header.api_key == KW_API_ALTER_CONFIGS};
    if (read.replaces)
        read_replacement(&read, rq->message);
    else
        read_incremental(&read, rq->message);
    bool own = read.node.data != NULL && api_is_own_id(rq->node, read.node);
    if (!own && is_dedicated_controller(rq, read.node))
        return false;
    if (!rq->arena.failed && !read.sets && !(own && concerns_a_listener(&read)))
        return false;
    struct stores_op *op = kb_arena_memdup(&rq->arena, &read, sizeof(read));
    if (op == NULL)
        node_request_reject_no_memory(rq);
    else if (!node_authorize_cluster(rq, KW_ACL_ALTER_CONFIGS)) /* before any file is opened */
        api_admin_fail(rq, KW_CLUSTER_AUTHORIZATION_FAILED,
                       kw_error_message(KW_CLUSTER_AUTHORIZATION_FAILED));
    else if (!own)
        api_admin_fail(rq, KW_INVALID_REQUEST,
                       "a broker must try its new stores: send them to that broker, in a request "
                       "of their own");
    else if (unknown_listener(op) != NULL)
        api_admin_fail(rq, KW_INVALID_REQUEST,
                       kb_arena_printf(&rq->arena, "%.200s names no TLS listener of this broker",
                                       unknown_listener(op)));
    else if (api_state(rq->node)->store_checker == NULL)
        api_admin_fail(rq, KW_INVALID_REQUEST,
                       "this broker has no TLS listener, so it has no key store to change");
    else
        check_next(op);
    return true;
}
