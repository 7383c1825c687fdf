#include "broker/api/initial_topics.h"
#include "broker/api/internal.h"
#include "broker/node/controller/controller.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/base/crc32c.h"

enum {
    CREATIONS_MAX = 64,
    CREATION_FORGET_MS = 100,
    REFUSAL_LOG_MS = 10000,
    REFUSALS_MAX = 100000,
    REFUSALS_FORGET_MS = 10000, /* librdkafka asks again every second */
    PROOF_WAIT_MS = 50,         /* a leader's sign of life */
    CREATE_WAIT_MS = 1000,      /* a topic made on demand is waited for this long */
    CREATE_AGAIN_MS = 50,       /* its creation may have been refused: ask again */
};

enum kw_error api_no_partition(const struct node *n)
{
    return n->broker_epoch == 0 ? KW_NOT_LEADER_OR_FOLLOWER : KW_UNKNOWN_TOPIC_OR_PARTITION;
}

enum kw_error api_no_replica(const struct node *n, const struct meta_topic *t, int32_t index)
{
    const struct meta_partition *m = meta_topic_partition(t, index);
    const struct node_dir *d = node_dir_assigned(n, m);
    bool offline = d != NULL ? d->state == NODE_DIR_FAILED
                             : meta_replica_disk(n->image, m, n->config.node_id).offline;
    return offline ? KW_KAFKA_STORAGE_ERROR : KW_NOT_LEADER_OR_FOLLOWER;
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
    /* Maps the checksum of each name that the controller has refused to the time until which that
     * counts. A collision costs a client one retry. */
    struct kb_map refused;
    uint64_t refused_until_ms;
};

void api_creations_free(struct api_creations *all)
{
    if (all != NULL)
        kb_map_release(&all->refused);
    (void)kb_free(all);
}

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

static void on_refused(struct node *n, const char *topic, struct kw_str why)
{
    struct api_creations *all = api_state(n)->creations;
    if (node_now(n) >= all->refused_until_ms || all->refused.count >= REFUSALS_MAX)
        kb_map_release(&all->refused);
    all->refused_until_ms = node_now(n) + REFUSALS_FORGET_MS;
    (void)kb_map_put(&all->refused, kb_crc32c(0, topic, strlen(topic)),
                     (void *)(uintptr_t)all->refused_until_ms);
}

static bool was_refused(struct node *n, const char *topic)
{
    const struct api_creations *all = api_state(n)->creations;
    return node_now(n) < (uintptr_t)kb_map_get(&all->refused, kb_crc32c(0, topic, strlen(topic)));
}

void api_create_topic(struct node *n, const struct node_topic_spec *spec)
{
    if (strlen(spec->name) <= META_TOPIC_NAME_MAX && creation_begin(n, spec->name))
        node_create_topic(n, spec, creation_end);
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
    struct node_topic_spec spec = {
        .name = topic, .partitions = -1, .replicas = -1, .creator = q->creator};
    /* An internal topic is refused only until enough brokers have registered. */
    spec.refused = meta_topic_name_internal(topic) ? NULL : on_refused;
    api_create_topic(q->node, &spec);
    return was_refused(q->node, topic) ? 0 : now_ms + CREATE_AGAIN_MS;
}

/* ---- answers that wait
 * ------------------------------------------------------------------------------ */

bool api_waits_until(struct node_request *rq, uint64_t until_ms, node_request_fn *resume)
{
    if (until_ms == 0 || rq->node->state == NODE_STOPPING)
        return false;
    node_request_wait(rq, NODE_WAKE_CLUSTER, until_ms, resume);
    return true;
}

void api_respond(struct node_request *rq, const void *body)
{
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, body);
}
