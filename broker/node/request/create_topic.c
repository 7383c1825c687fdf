#include "broker/node/request/create_topic.h"

#include "broker/node/peer/rpc.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/request/client.h"
#include "proto/kafka/call.h"

enum { RESPONSE_ARENA_BYTES = 1 << 20 };

static const struct kw_request_header header = {
    .api_key = KW_API_CREATE_TOPICS, .api_version = 6, .client_id = {"kvorum", 6}};

struct creation_call {
    struct node *node;
    void (*failed)(struct node *n, const char *topic);
    void (*refused)(struct node *n, const char *topic, struct kw_str why);
    char name[META_TOPIC_NAME_MAX + 1];
};

static void created(struct creation_call *c, bool failed)
{
    if (failed && c->failed != NULL && !c->node->freeing)
        c->failed(c->node, c->name);
    (void)kb_free(c);
}

/* frame is the controller's response, with its size prefix. */
static void report_refusal(const struct creation_call *c, struct kb_view frame)
{
    struct kb_arena arena;
    void *message = NULL;
    if (c->refused == NULL || c->node->freeing || frame.size <= 4)
        return;
    kb_arena_init(&arena, RESPONSE_ARENA_BYTES);
    int r = kw_call_read(&header, kb_view_of(frame.data + 4, frame.size - 4), &arena, &message);
    const struct kw_create_topics_response *resp = message;
    for (int32_t i = 0; r == 0 && i < resp->topics_count; i++) {
        const struct kw_create_topics_response_topic *t = &resp->topics[i];
        if (t->error_code != KW_NONE && t->error_code != KW_TOPIC_ALREADY_EXISTS)
            c->refused(c->node, c->name,
                       t->error_message.size > 0
                           ? t->error_message
                           : kw_str_of(kw_error_name((enum kw_error)t->error_code)));
    }
    kb_arena_release(&arena);
}

static void on_created_here(void *arg, struct kb_chain *frame, bool rejected, uint64_t commit_index)
{
    struct kb_buf bytes = {0};
    (void)rejected;
    (void)commit_index;
    for (size_t i = 0; frame != NULL && i < frame->count; i++) {
        const struct kb_slice *s = &frame->slices[i];
        kb_buf_append(&bytes, s->block->data + s->position, (size_t)s->size);
    }
    report_refusal(arg, kb_view_of(bytes.data, bytes.size));
    kb_buf_release(&bytes);
    created(arg, frame == NULL);
}

static void on_created_there(void *arg, const Kvorum__PeerMessage *answer, struct kb_block *frame,
                             struct kb_view payload)
{
    if (answer != NULL)
        report_refusal(arg, payload);
    created(arg, answer == NULL || answer->forward_response->error != KW_NONE);
}

static struct kb_block *creation_frame(const struct node_topic_spec *spec)
{
    struct kw_create_topics_request req;
    struct kw_create_topics_request_topic item;
    struct kb_chain chain = {0};
    struct kw_writer w;
    kw_create_topics_request_init(&req);
    kw_create_topics_request_topic_init(&item);
    item.name = kw_str_of(spec->name);
    item.num_partitions = spec->partitions;
    item.replication_factor = spec->replicas;
    item.configs = kb_new_array(struct kw_create_topics_request_config, spec->configs_count + 1);
    for (size_t i = 0; i < spec->configs_count; i++)
        item.configs[item.configs_count++] = (struct kw_create_topics_request_config){
            .name = kw_str_of(spec->configs[i].name), .value = kw_str_of(spec->configs[i].value)};
    if (spec->cleanup_policy != NULL)
        item.configs[item.configs_count++] = (struct kw_create_topics_request_config){
            .name = KW_STR("cleanup.policy"), .value = kw_str_of(spec->cleanup_policy)};
    req.topics = &item;
    req.topics_count = 1;
    req.timeout_ms = 30000;
    kw_writer_init(&w, &chain);
    kw_request_header_write(&w, &header);
    kw_create_topics_request_write(&w, header.api_version, &req);
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    (void)kb_free(item.configs);
    struct kb_block *b = kb_block_new((size_t)chain.size);
    for (size_t i = 0; i < chain.count; i++) {
        const struct kb_slice *s = &chain.slices[i];
        memcpy(b->data + b->size, s->block->data + s->position, (size_t)s->size);
        b->size += (uint32_t)s->size;
    }
    kb_chain_release(&chain);
    return b;
}

/* Kafka creates these topics by the broker's settings, so the configuration of a separate
 * controller usually lacks them. */
static void apply_own_defaults(const struct node_config *c, struct node_topic_spec *spec)
{
    bool internal = meta_topic_name_internal(spec->name);
    int32_t partitions = c->num_partitions > 1 ? c->num_partitions : 0;
    int32_t replicas = internal ? 0 : c->default_replication_factor;
    if (strcmp(spec->name, NODE_OFFSETS_TOPIC) == 0) {
        partitions = c->offsets_topic_partitions;
    } else if (strcmp(spec->name, "__transaction_state") == 0) {
        partitions = c->transaction_topic_partitions;
        replicas = c->transaction_topic_replication_factor;
    } else if (internal) {
        partitions = c->share_state_partitions;
        replicas = c->share_state_replication;
    }
    if (internal && replicas == 0)
        replicas = c->offsets_topic_replication_factor;
    if (spec->partitions < 0 && partitions > 0)
        spec->partitions = partitions;
    if (spec->replicas < 0 && replicas > 0)
        spec->replicas = (int16_t)replicas;
}

void node_create_topic(struct node *n, const struct node_topic_spec *spec,
                       void (*failed)(struct node *n, const char *topic))
{
    KB_ASSERT(strlen(spec->name) <= META_TOPIC_NAME_MAX);
    struct creation_call *c = kb_new(struct creation_call);
    struct node_topic_spec wanted = *spec;
    if (meta_image_broker_roles(n->image) < meta_image_brokers_count(n->image))
        apply_own_defaults(&n->config, &wanted);
    struct kb_block *frame = creation_frame(&wanted);
    Kvorum__ForwardRequest q = KVORUM__FORWARD_REQUEST__INIT;
    q.principal = kc_str(NODE_PRINCIPAL_BROKER);
    if (spec->creator != NULL)
        q = node_request_origin(spec->creator);
    q.listener = NULL; /* tells the controller that no client sees the response */
    c->node = n;
    c->failed = failed;
    c->refused = spec->refused;
    memcpy(c->name, spec->name, strlen(spec->name) + 1);
    if (node_quorum_is_leader(n)) {
        node_clients_forwarded(n, frame, kb_view_of(frame->data, frame->size), &q, on_created_here,
                               c);
    } else {
        Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
        m.body_case = KVORUM__PEER_MESSAGE__BODY_FORWARD_REQUEST;
        m.forward_request = &q;
        (void)node_call_send(n, (struct node_call){.node_id = node_quorum_leader_id(n),
                                                   .request = &m,
                                                   .payload = frame,
                                                   .done = on_created_there,
                                                   .arg = c});
    }
    (void)kb_block_unref(frame);
}
