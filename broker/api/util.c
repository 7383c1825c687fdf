#include "broker/api/initial_topics.h"
#include "broker/api/internal.h"
#include "broker/node/controller/controller.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/quorum.h"

enum {
    CREATIONS_MAX = 64,
    CREATION_FORGET_MS = 100,
    REFUSAL_LOG_MS = 10000,
    PROOF_WAIT_MS = 50,    /* a leader's sign of life */
    CREATE_WAIT_MS = 1000, /* a topic made on demand is waited for this long */
    CREATE_AGAIN_MS = 50,  /* its creation may have been refused: ask again */
};

enum kw_error api_no_partition(const struct node *n)
{
    return n->broker_epoch == 0 ? KW_NOT_LEADER_OR_FOLLOWER : KW_UNKNOWN_TOPIC_OR_PARTITION;
}

struct kw_str api_copy(struct node_request *rq, struct kw_str s)
{
    return (struct kw_str){
        kb_arena_strndup(&rq->arena, s.data != NULL ? s.data : "", (size_t)s.size), s.size};
}

const char *api_text(struct node_request *rq, struct kw_str s)
{
    bool is_text = s.data != NULL && memchr(s.data, '\0', (size_t)s.size) == NULL;
    return is_text ? api_copy(rq, s).data : NULL;
}

struct kw_str api_member_host(struct node_request *rq, struct kw_str address)
{
    if (address.size == 0)
        return address;
    return kw_str_of(kb_arena_printf(&rq->arena, "/%.*s", address.size, address.data));
}

struct kw_str api_str(const char *s)
{
    return s != NULL ? kw_str_of(s) : KW_STR("");
}

bool api_topic_name(struct kw_str name, char ret[META_TOPIC_NAME_MAX + 1])
{
    if (meta_topic_name_check(name.data, (size_t)name.size, NULL) < 0)
        return false;
    memcpy(ret, name.data, (size_t)name.size);
    ret[name.size] = '\0';
    return true;
}

const struct meta_topic *api_topic(struct node_request *rq, struct kw_str name,
                                   const struct kb_uuid *id)
{
    if (name.data == NULL)
        return meta_image_topic_by_id(rq->node->image, id);
    return meta_find_topic(rq->node->image, name);
}

const struct meta_endpoint *api_broker_endpoint(struct node_request *rq, int32_t broker_id)
{
    const struct meta_broker *b = meta_image_broker(rq->node->image, broker_id);
    return b != NULL && rq->listener_name != NULL ? meta_broker_endpoint(b, rq->listener_name)
                                                  : NULL;
}

static bool is_reachable(struct node_request *rq, int32_t broker_id)
{
    const struct meta_broker *b = meta_image_broker(rq->node->image, broker_id);
    return b != NULL && !b->fenced && api_broker_endpoint(rq, broker_id) != NULL &&
           !node_leader_dead(rq->node, broker_id);
}

int32_t api_controller_id(struct node_request *rq)
{
    struct node *n = rq->node;
    int32_t leader = node_quorum_leader_id(n);
    if (is_reachable(rq, leader))
        return leader;
    if (is_reachable(rq, n->config.node_id))
        return n->config.node_id;
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        int32_t id = meta_image_broker_at(n->image, i)->id;
        if (is_reachable(rq, id))
            return id;
    }
    return -1;
}

/* ---- creating a topic because somebody asked for it
 * ------------------------------------------------- */

struct creation {
    char name[META_TOPIC_NAME_MAX + 1];
    uint64_t until_ms;
};
struct api_creations {
    struct creation items[CREATIONS_MAX];
    struct kb_log_rate refusal_rate;
};

static bool creation_begin(struct node *n, const char *topic)
{
    uint64_t now_ms = node_now(n);
    struct creation *free_slot = NULL;
    if (api_state(n)->creations == NULL)
        api_state(n)->creations = kb_new(struct api_creations);
    for (size_t i = 0; i < CREATIONS_MAX; i++) {
        struct creation *c = &api_state(n)->creations->items[i];
        if (c->until_ms > now_ms && strcmp(c->name, topic) == 0)
            return false;
        if (c->until_ms <= now_ms)
            free_slot = c;
    }
    if (free_slot == NULL)
        return false;
    memcpy(free_slot->name, topic, strlen(topic) + 1);
    free_slot->until_ms = now_ms + CREATION_FORGET_MS;
    return true;
}

static void creation_end(struct node *n, const char *topic)
{
    for (size_t i = 0; api_state(n)->creations != NULL && i < CREATIONS_MAX; i++) {
        if (strcmp(api_state(n)->creations->items[i].name, topic) == 0)
            api_state(n)->creations->items[i].until_ms = 0;
    }
}

struct creation_call {
    struct node *node;
    char name[META_TOPIC_NAME_MAX + 1];
};

static void created(struct creation_call *c, bool failed)
{
    if (failed && !c->node->freeing)
        creation_end(c->node, c->name);
    (void)kb_free(c);
}

static void on_created_here(void *arg, struct kb_chain *frame, bool rejected, uint64_t commit_index)
{
    (void)rejected;
    (void)commit_index;
    created(arg, frame == NULL);
}

static void on_created_there(void *arg, const Kvorum__PeerMessage *answer, struct kb_block *frame,
                             struct kb_view payload)
{
    (void)frame;
    (void)payload;
    created(arg, answer == NULL ||
                     answer->body_case != KVORUM__PEER_MESSAGE__BODY_FORWARD_RESPONSE ||
                     answer->forward_response->error != KW_NONE);
}

static struct kb_block *creation_frame(const struct api_topic_spec *spec)
{
    struct kw_create_topics_request req;
    struct kw_create_topics_request_topic item;
    struct kw_request_header header = {
        .api_key = KW_API_CREATE_TOPICS, .api_version = 6, .client_id = KW_STR("kvorum")};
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

void api_auto_create(struct node *n, const char *topic)
{
    api_create_topic(n, &(struct api_topic_spec){.name = topic, .partitions = -1, .replicas = -1});
}

/* Kafka creates these topics by the broker's settings, so the configuration of a separate
 * controller usually lacks them. */
static void apply_own_defaults(const struct node_config *c, struct api_topic_spec *spec)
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

void api_create_topic(struct node *n, const struct api_topic_spec *spec)
{
    const char *topic = spec->name;
    if (strlen(topic) > META_TOPIC_NAME_MAX || !creation_begin(n, topic))
        return;
    struct creation_call *c = kb_new(struct creation_call);
    struct api_topic_spec wanted = *spec;
    if (meta_image_broker_roles(n->image) < meta_image_brokers_count(n->image))
        apply_own_defaults(&n->config, &wanted);
    struct kb_block *frame = creation_frame(&wanted);
    Kvorum__ForwardRequest q = KVORUM__FORWARD_REQUEST__INIT;
    q.principal = kc_str(NODE_PRINCIPAL_BROKER);
    if (spec->creator != NULL)
        q = node_request_origin(spec->creator);
    q.listener = NULL; /* tells the controller that no client sees the response */
    c->node = n;
    memcpy(c->name, topic, strlen(topic) + 1);
    if (node_quorum_is_leader(n)) {
        node_clients_forwarded(n, frame, kb_view_of(frame->data, frame->size), &q, on_created_here,
                               c);
    } else {
        Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
        struct kb_chain payload = {0};
        m.body_case = KVORUM__PEER_MESSAGE__BODY_FORWARD_REQUEST;
        m.forward_request = &q;
        kb_chain_add_block(&payload, frame, 0, frame->size);
        if (node_controller_call(n, &m, &payload, on_created_there, c) < 0)
            created(c, true);
    }
    (void)kb_block_unref(frame);
}

static const char *key_behind(const char *topic, int16_t error)
{
    bool offsets = strcmp(topic, NODE_OFFSETS_TOPIC) == 0;
    if (error != KW_INVALID_REPLICATION_FACTOR)
        return "none";
    if (strcmp(topic, "__transaction_state") == 0)
        return "transaction.state.log.replication.factor";
    if (strcmp(topic, "__share_group_state") == 0)
        return "share.coordinator.state.topic.replication.factor";
    return offsets ? "offsets.topic.replication.factor" : "default.replication.factor";
}

void api_auto_create_decided(struct node *n, const struct kw_create_topics_response_topic *result)
{
    char topic[META_TOPIC_NAME_MAX + 1];
    uint64_t suppressed = 0;
    if (result->error_code == KW_NONE || result->error_code == KW_TOPIC_ALREADY_EXISTS ||
        !api_topic_name(result->name, topic))
        return;
    if (api_state(n)->creations == NULL)
        api_state(n)->creations = kb_new(struct api_creations);
    if (!kb_log_rate_allow(&api_state(n)->creations->refusal_rate, node_now(n), REFUSAL_LOG_MS,
                           &suppressed))
        return;
    char *why = kb_strndup(result->error_message.data, (size_t)result->error_message.size);
    for (char *quote = strchr(why, '"'); quote != NULL; quote = strchr(quote, '"'))
        *quote = '\'';
    kb_log_warn("controller",
                "event=auto_create_refused topic=%s error=%s key=%s why=\"%s\" similar=%llu", topic,
                kw_error_name((enum kw_error)result->error_code),
                key_behind(topic, result->error_code), why, (unsigned long long)suppressed);
    (void)kb_free(why);
}

/* ---- answers that name leaders
 * ---------------------------------------------------------------------- */

void api_question_init(struct api_question *q, struct node *n)
{
    *q = (struct api_question){
        .node = n, .started_ms = node_now(n), .proof_since = node_proof_sequence(n)};
}

uint64_t api_leader_until(const struct api_question *q, int32_t leader)
{
    uint64_t until_ms = node_image_held_until(q->node, q->started_ms);
    if (until_ms != 0 || leader < 0)
        return until_ms;
    if (node_leader_held(q->node, leader, &until_ms))
        return until_ms;
    until_ms = q->started_ms + PROOF_WAIT_MS;
    return node_now(q->node) < until_ms && node_leader_unproven(q->node, leader, q->proof_since)
               ? until_ms
               : 0;
}

uint64_t api_creation_until(const struct api_question *q, const char *topic)
{
    uint64_t now_ms = node_now(q->node);
    if (now_ms >= q->started_ms + CREATE_WAIT_MS)
        return 0;
    api_create_topic(q->node,
                     &(struct api_topic_spec){
                         .name = topic, .partitions = -1, .replicas = -1, .creator = q->creator});
    return now_ms + CREATE_AGAIN_MS;
}

/* ---- answers that wait
 * ------------------------------------------------------------------------------ */

static void cancel_wait(struct node_request *rq)
{
    struct api_wait *w = rq->op;
    node_hold_remove(&w->hold);
    node_request_free(rq);
}

static void try_answer(struct api_wait *w)
{
    uint64_t until_ms = w->until(w);
    if (until_ms == 0 || w->rq->node->state == NODE_STOPPING) {
        w->answer(w);
        return;
    }
    w->hold.deadline_ms = until_ms;
    node_hold_add(w->rq->node, &w->hold);
}

static void on_hold(struct node_hold *h)
{
    try_answer((struct api_wait *)h);
}

void api_wait_start(struct api_wait *w, struct node_request *rq,
                    uint64_t (*until)(struct api_wait *), void (*answer)(struct api_wait *))
{
    w->rq = rq;
    w->until = until;
    w->answer = answer;
    w->hold.fn = on_hold;
    rq->op = w;
    rq->cancel = cancel_wait;
    try_answer(w);
}
