/* Creating the internal topics of a streams group. A heartbeat does not wait for the controller: a
 * later one finds the topics, or the reason why they were refused. */
#include <stdio.h>

#include "broker/api/access/access.h"
#include "broker/api/group/streams_groups.h"
#include "broker/node/request/create_topic.h"
#include "coordinator/groups/streams/streams.h"

enum { REFUSALS_MAX = 16, REFUSAL_KEPT_MS = 30000, WHY_BYTES = 400 };

struct refusal {
    char topic[META_TOPIC_NAME_MAX + 1];
    char why[WHY_BYTES];
    uint64_t until_ms;
};
struct api_topic_refusals {
    struct refusal items[REFUSALS_MAX];
};

static void on_refused(struct node *n, const char *topic, struct kw_str why)
{
    struct api_state *state = api_state(n);
    if (state->topic_refusals == NULL)
        state->topic_refusals = kb_new(struct api_topic_refusals);
    struct refusal *slot = state->topic_refusals->items;
    for (size_t i = 1; i < REFUSALS_MAX && strcmp(slot->topic, topic) != 0; i++) {
        struct refusal *r = &state->topic_refusals->items[i];
        if (r->until_ms < slot->until_ms || strcmp(r->topic, topic) == 0)
            slot = r;
    }
    (void)snprintf(slot->topic, sizeof(slot->topic), "%s", topic);
    (void)snprintf(slot->why, sizeof(slot->why), "%.*s", why.size, why.data);
    slot->until_ms = node_now(n) + REFUSAL_KEPT_MS;
}

/* NULL unless the controller has refused the topic recently. */
static const char *why_refused(struct node *n, const char *topic)
{
    const struct api_topic_refusals *all = api_state(n)->topic_refusals;
    for (size_t i = 0; all != NULL && i < REFUSALS_MAX; i++) {
        if (all->items[i].until_ms > node_now(n) && strcmp(all->items[i].topic, topic) == 0)
            return all->items[i].why;
    }
    return NULL;
}

static void create(struct node_request *rq,
                   const struct kw_streams_group_describe_response_topic *t)
{
    size_t count = (size_t)t->topic_configs_count;
    struct meta_config_entry *configs = kb_new_array(struct meta_config_entry, count);
    struct node_topic_spec spec = {.name = t->name.data,
                                   .partitions = t->partitions,
                                   .replicas = -1,
                                   .creator = rq,
                                   .configs = configs,
                                   .configs_count = count,
                                   .refused = on_refused};
    if (t->replication_factor > 0)
        spec.replicas = t->replication_factor;
    for (size_t i = 0; i < count; i++) {
        configs[i].name = (char *)t->topic_configs[i].key.data;
        configs[i].value = (char *)t->topic_configs[i].value.data;
    }
    api_create_topic(rq->node, &spec);
    (void)kb_free(configs);
}

static void add_detail(struct node_request *rq, struct kw_streams_group_heartbeat_response *resp,
                       const char *topic, const char *why)
{
    for (int32_t i = 0; i < resp->status_count; i++) {
        struct kw_str *detail = &resp->status[i].status_detail;
        if (resp->status[i].status_code != STREAMS_MISSING_INTERNAL_TOPICS)
            continue;
        const char *text = kb_arena_printf(&rq->arena, "%.*s; %s cannot be created: %s",
                                           detail->size, detail->data, topic, why);
        if (text != NULL)
            *detail = kw_str_of(text);
    }
}

void api_streams_create_topics(struct node_request *rq, struct streams_heartbeat_result *result)
{
    const char *why = NULL;
    /* As in Kafka, one denial stops all of them. */
    for (int32_t i = 0; i < result->missing_count; i++) {
        if (!api_may_create_topic(rq, result->missing[i].name)) {
            add_detail(rq, &result->response, result->missing[i].name.data,
                       "the client needs Create on the topic or on the cluster.");
            return;
        }
    }
    for (int32_t i = 0; i < result->missing_count; i++) {
        const char *topic = result->missing[i].name.data;
        create(rq, &result->missing[i]);
        if (why == NULL && (why = why_refused(rq->node, topic)) != NULL)
            add_detail(rq, &result->response, topic, why);
    }
}
