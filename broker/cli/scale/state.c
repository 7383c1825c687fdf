/* Reads brokers, partitions, moves in progress and log sizes. */
#include <stdlib.h>

#include "broker/cli/scale/private.h"
#include "proto/base/assert.h"

struct plan_list scale_list_new(struct kb_arena *arena, int32_t capacity)
{
    struct plan_list list = {kb_arena_new_array(arena, int32_t, (size_t)capacity + 1), 0};
    KB_ASSERT(list.at != NULL);
    return list;
}

bool scale_list_equal(struct plan_list a, struct plan_list b)
{
    return a.count == b.count &&
           (a.count == 0 || memcmp(a.at, b.at, (size_t)a.count * sizeof(a.at[0])) == 0);
}

int32_t scale_list_common(struct plan_list a, struct plan_list b)
{
    int32_t count = 0;
    for (int32_t i = 0; i < a.count; i++)
        count += plan_has(b, a.at[i]);
    return count;
}

static struct plan_list without(struct kb_arena *arena, struct plan_list a, struct plan_list b)
{
    struct plan_list rest = scale_list_new(arena, a.count);
    for (int32_t i = 0; i < a.count; i++) {
        if (!plan_has(b, a.at[i]))
            rest.at[rest.count++] = a.at[i];
    }
    return rest;
}

static int by_name(const void *a, const void *b)
{
    const struct scale_partition *x = a;
    const struct scale_partition *y = b;
    return cli_partition_compare(x->topic, x->index, y->topic, y->index);
}

struct scale_partition *scale_partition(const struct scale_state *state, struct kw_str topic,
                                        int32_t index)
{
    const struct scale_partition key = {.topic = topic, .index = index};
    return bsearch(&key, state->partitions, state->partitions_count, sizeof(key), by_name);
}

size_t scale_topic_end(const struct scale_state *state, size_t first)
{
    size_t end = first + 1;
    while (end < state->partitions_count &&
           kw_str_equal(state->partitions[end].topic, state->partitions[first].topic))
        end++;
    return end;
}

struct scale_broker *scale_broker(const struct scale_state *state, int32_t id)
{
    for (size_t i = 0; i < state->brokers_count; i++) {
        if (state->brokers[i].id == id)
            return &state->brokers[i];
    }
    return NULL;
}

static struct scale_broker *add_broker(struct scale_state *state, int32_t id)
{
    struct scale_broker *known = scale_broker(state, id);
    if (known != NULL)
        return known;
    kb_array_reserve(state->brokers, state->brokers_count, state->brokers_capacity);
    size_t at = state->brokers_count++;
    for (; at > 0 && state->brokers[at - 1].id > id; at--)
        state->brokers[at] = state->brokers[at - 1];
    state->brokers[at] = (struct scale_broker){.id = id};
    return &state->brokers[at];
}

/* ---- brokers ---- */

static int load_brokers(struct scale *s, struct scale_state *state)
{
    struct kw_describe_cluster_request request;
    struct scale_call call = {KW_API_DESCRIBE_CLUSTER, &request};
    kw_describe_cluster_request_init(&request);
    request.include_fenced_brokers = true;
    int r = scale_call(s, &state->responses, &call);
    const struct kw_describe_cluster_response *got = call.response;
    for (int32_t i = 0; r == CLI_OK && i < got->brokers_count; i++) {
        const struct kw_describe_cluster_response_broker *from = &got->brokers[i];
        struct scale_broker *b = add_broker(state, from->broker_id);
        b->rack = from->rack;
        b->registered = true;
        b->up = !from->is_fenced;
        cli_wire_learn_broker(s->client.wire, b->id, from->host, from->port);
    }
    return r;
}

/* ---- partitions ---- */

/* A broker that has just started knows no topics, which must not look as if all were deleted. */
static struct scale_error metadata_error(const void *response)
{
    const struct kw_metadata_response *got = response;
    if (got->brokers_count == 0)
        return (struct scale_error){KW_LEADER_NOT_AVAILABLE,
                                    KW_STR("the cluster has no running broker")};
    for (int32_t i = 0; i < got->topics_count; i++) {
        if (got->topics[i].error_code != KW_NONE && got->topics[i].partitions_count == 0)
            return (struct scale_error){.code = got->topics[i].error_code};
    }
    return (struct scale_error){.code = got->error_code};
}

static void take_partitions(struct scale_state *state, const struct kw_metadata_response *got)
{
    size_t count = 0;
    for (int32_t i = 0; i < got->topics_count; i++)
        count += (size_t)got->topics[i].partitions_count;
    state->partitions = kb_new_array(struct scale_partition, count);
    for (int32_t i = 0; i < got->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &got->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kw_metadata_response_partition *m = &t->partitions[k];
            struct plan_list replicas = {m->replica_nodes, m->replica_nodes_count};
            if (replicas.count == 0)
                continue;
            state->partitions[state->partitions_count++] = (struct scale_partition){
                .topic = t->name,
                .index = m->partition_index,
                .leader = m->leader_id,
                .internal = t->is_internal,
                .isr = {m->isr_nodes, m->isr_nodes_count},
                .all = replicas,
                .from = replicas,
                .to = replicas,
            };
        }
    }
    qsort(state->partitions, state->partitions_count, sizeof(state->partitions[0]), by_name);
}

static void take_moves(struct scale_state *state,
                       const struct kw_list_partition_reassignments_response_topic *t)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kw_list_partition_reassignments_response_partition *m = &t->partitions[i];
        struct scale_partition *p = scale_partition(state, t->name, m->partition_index);
        struct plan_list all = {m->replicas, m->replicas_count};
        struct plan_list adding = {m->adding_replicas, m->adding_replicas_count};
        struct plan_list removing = {m->removing_replicas, m->removing_replicas_count};
        state->moving_count++;
        state->incomplete |= p == NULL;
        if (p == NULL || scale_list_common(all, removing) == all.count)
            continue;
        p->moving = true;
        p->all = all;
        p->from = without(&state->memory, all, adding);
        p->to = without(&state->memory, all, removing);
    }
}

/* The moves are read first. In the other order, one that ends in between would leave its old and
 * new replicas looking like a higher replication factor. */
static int load_partitions(struct scale *s, struct scale_state *state)
{
    struct kw_list_partition_reassignments_request list;
    struct kw_metadata_request metadata;
    struct scale_call moves = {KW_API_LIST_PARTITION_REASSIGNMENTS, &list};
    struct scale_call topics = {KW_API_METADATA, &metadata, .error_of = metadata_error};
    kw_list_partition_reassignments_request_init(&list);
    list.timeout_ms = scale_request_timeout_ms(s);
    kw_metadata_request_init(&metadata);
    metadata.topics_count = -1;
    int r = scale_call(s, &state->responses, &moves);
    if (r == CLI_OK)
        r = scale_call(s, &state->responses, &topics);
    if (r != CLI_OK)
        return r;
    const struct kw_list_partition_reassignments_response *got = moves.response;
    take_partitions(state, topics.response);
    for (int32_t i = 0; i < got->topics_count; i++)
        take_moves(state, &got->topics[i]);
    for (size_t i = 0; i < state->partitions_count; i++) {
        struct scale_partition *p = &state->partitions[i];
        p->target = p->to;
        p->factor = p->to.count;
        p->sizes = kb_arena_new_array(&state->memory, int64_t, (size_t)p->all.count);
        p->directories = scale_list_new(&state->memory, p->all.count).at;
        p->copy_directories = scale_list_new(&state->memory, p->all.count).at;
        p->copied = kb_arena_new_array(&state->memory, int64_t, (size_t)p->all.count);
        KB_ASSERT(p->sizes != NULL);
        KB_ASSERT(p->copied != NULL);
        for (int32_t k = 0; k < p->all.count; k++) {
            p->directories[k] = -1;
            p->copied[k] = -1;
            (void)add_broker(state, p->all.at[k]);
        }
    }
    return CLI_OK;
}

/* ---- sizes ---- */

static void take_sizes(struct scale_state *state, int32_t id, int32_t directory,
                       const struct kw_describe_log_dirs_response_topic *t)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        struct scale_partition *p = scale_partition(state, t->name,
                                                    t->partitions[i].partition_index);
        for (int32_t k = 0; p != NULL && k < p->all.count; k++) {
            if (p->all.at[k] == id && t->partitions[i].is_future_key) {
                p->copied[k] = t->partitions[i].partition_size;
                p->copy_directories[k] = directory;
            } else if (p->all.at[k] == id) {
                p->sizes[k] = t->partitions[i].partition_size;
                p->directories[k] = directory;
            }
            if (p->sizes[k] > p->size_bytes)
                p->size_bytes = p->sizes[k];
        }
    }
}

static void take_directories(struct scale_state *state, struct scale_broker *b,
                             const struct kw_describe_log_dirs_response *got)
{
    b->directories_count = (size_t)got->results_count;
    b->directories = kb_arena_new_array(&state->memory, struct scale_directory,
                                        b->directories_count);
    KB_ASSERT(b->directories != NULL);
    b->cordoned = true;
    for (int32_t i = 0; i < got->results_count; i++) {
        const struct kw_describe_log_dirs_response_result *r = &got->results[i];
        b->directories[i] = (struct scale_directory){.path = r->log_dir,
                                                     .offline = r->error_code != KW_NONE,
                                                     .cordoned = r->is_cordoned,
                                                     .total_bytes = r->total_bytes,
                                                     .free_bytes = r->usable_bytes,
                                                     .volume_id = r->volume_id,
                                                     .margin_bytes = r->margin_bytes,
                                                     .copies_wait = r->copies_wait};
        for (int32_t k = 0; k < r->topics_count; k++)
            take_sizes(state, b->id, i, &r->topics[k]);
        b->cordoned &= r->error_code != KW_NONE || r->is_cordoned;
    }
}

static void count_missing(struct scale_partition *p)
{
    for (int32_t i = 0; p->moving && i < p->all.count; i++) {
        if (!plan_has(p->from, p->all.at[i]) && !plan_has(p->isr, p->all.at[i]))
            p->missing_bytes += p->size_bytes - p->sizes[i];
    }
}

/* A broker that does not respond counts as down. */
static void load_sizes(struct scale *s, struct scale_state *state)
{
    CLI_GAPS_EXCUSED; /* such a broker counts as down */
    const struct kw_describe_log_dirs_request request = {.topics_count = -1,
                                                         .include_volume_ids = true};
    struct cli_request *calls = kb_new_array(struct cli_request, state->brokers_count);
    size_t count = 0;
    for (size_t i = 0; i < state->brokers_count; i++) {
        if (state->brokers[i].up)
            calls[count++] = (struct cli_request){.node_id = state->brokers[i].id,
                                                  .api_key = KW_API_DESCRIBE_LOG_DIRS,
                                                  .request = &request};
    }
    s->client.deadline_ms = cli_now_ms() + (uint64_t)s->args->timeout_ms;
    (void)cli_client_call(&s->client, &state->responses, calls, count);
    for (size_t i = 0; i < count; i++) {
        const struct kw_describe_log_dirs_response *got = calls[i].response;
        struct scale_broker *b = add_broker(state, calls[i].node_id);
        b->up = got != NULL && got->results_count > 0;
        b->silent = !b->up;
        if (b->up)
            take_directories(state, b, got);
    }
    for (size_t i = 0; i < state->partitions_count; i++)
        count_missing(&state->partitions[i]);
    (void)kb_free(calls);
}

int scale_state_load(struct scale *s, struct scale_state *state)
{
    scale_state_release(state);
    kb_arena_init(&state->responses, CLI_ARENA_BYTES);
    kb_arena_init(&state->memory, SIZE_MAX / 2);
    int r = load_partitions(s, state);
    if (r == CLI_OK)
        r = load_brokers(s, state);
    if (r == CLI_OK)
        load_sizes(s, state);
    return r;
}

void scale_state_release(struct scale_state *state)
{
    kb_arena_release(&state->responses);
    kb_arena_release(&state->memory);
    (void)kb_free(state->brokers);
    (void)kb_free(state->partitions);
    *state = (struct scale_state){0};
}
