#include "broker/features/mirror/sync_source.h"

struct sync_call {
    struct node_wait wait;
    struct mirror_call call;
    sync_source_fn *fn;
    void *arg;
};

static void cancel(void *arg)
{
    struct sync_call *c = arg;
    mirror_call_cancel(&c->call);
    (void)kb_free(c);
}

static void on_source_response(struct mirror_call *call, struct mirror_response *r)
{
    struct sync_call *c = call->arg;
    struct node_task *t = c->wait.task;
    node_wait_end(&c->wait);
    c->fn(t, c->arg, r);
    (void)kb_free(c);
}

void sync_ask_source(struct node_task *t, const struct sync_client *client,
                     struct sync_request request, sync_source_fn *fn, void *arg)
{
    struct sync_call *c = kb_new(struct sync_call);
    *c = (struct sync_call){.fn = fn, .arg = arg};
    node_wait_begin(&c->wait, t, cancel, c);
    c->call = (struct mirror_call){
        .target = request.broker_id == SYNC_ANY_BROKER ? MIRROR_TO_ANY : MIRROR_TO_BROKER,
        .broker_id = request.broker_id,
        .api_key = request.api_key,
        .version_min = request.version_min,
        .version_max = request.version_max,
        .request = request.message,
        .timeout_ms = client->timeout_ms,
        .done = on_source_response,
        .arg = c,
    };
    mirror_call_send(client->source, &c->call);
}

const void *sync_message(struct node_task *t, const struct mirror_response *r)
{
    if (r->result != MIRROR_OK)
        node_task_error(t, "%s", r->error);
    return r->message;
}

enum kw_error sync_failure_code(enum mirror_result result)
{
    switch (result) {
    case MIRROR_BAD_SETTINGS:
        return KW_INVALID_CONFIG;
    case MIRROR_REFUSED:
        return KW_SASL_AUTHENTICATION_FAILED;
    case MIRROR_UNSUPPORTED:
        return KW_UNSUPPORTED_VERSION;
    case MIRROR_OTHER_CLUSTER:
        return KW_INCONSISTENT_CLUSTER_ID;
    default:
        return KW_NETWORK_EXCEPTION;
    }
}

void sync_note_limit(struct node_task *t, enum node_task_limit limit)
{
    if (limit == NODE_TASK_TIMED_OUT) {
        node_task_error(t, "a node did not respond within %d s", NODE_TASK_TIMEOUT_MS / 1000);
        return;
    }
    t->error = kb_free(t->error);
    node_task_error(t,
                    "the source has too many topics, groups or ACLs for the memory of broker %d. "
                    "Raise kvorum.memory.max.bytes, or select fewer with --topics and --groups",
                    t->node->config.node_id);
}
