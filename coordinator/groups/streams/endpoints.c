/* For interactive queries: which input partitions each application.server has the state of. */
#include <stdlib.h>

#include "coordinator/groups/streams/internal.h"

static int compare_endpoints(const void *a, const void *b)
{
    const struct kw_streams_group_member_metadata_value_endpoint *x =
        (*(const struct streams_member *const *)a)->info.user_endpoint;
    const struct kw_streams_group_member_metadata_value_endpoint *y =
        (*(const struct streams_member *const *)b)->info.user_endpoint;
    int c = kw_str_compare(x->host, y->host);
    return c != 0 ? c : x->port - y->port;
}

static struct kw_streams_group_heartbeat_response_topic *
partitions_of(const struct streams_topology *t, const struct consumer_set *set,
              enum streams_role role, struct kb_arena *arena, int32_t *count)
{
    struct streams_runs runs = streams_runs_of(t, set, role, arena);
    size_t capacity = 0;
    for (size_t i = 0; i < runs.count; i++)
        capacity += (size_t)runs.items[i].subtopology->inputs_count;
    struct kw_streams_group_heartbeat_response_topic *topics = kb_arena_calloc(arena, capacity,
                                                                               sizeof(*topics));
    for (size_t i = 0; !arena->failed && i < runs.count; i++) {
        const struct streams_run *run = &runs.items[i];
        for (int32_t k = 0; !arena->failed && k < run->subtopology->inputs_count; k++) {
            const struct streams_topic *input = run->subtopology->inputs[k];
            int32_t existing = 0; /* an input may have fewer partitions than there are tasks */
            while (existing < run->count && run->partitions[existing] < input->existing)
                existing++;
            /* A copy, so that the arena's limit bounds the response. */
            if (existing > 0)
                topics[(*count)++] = (struct kw_streams_group_heartbeat_response_topic){
                    group_str_copy(arena, input->name),
                    kb_arena_memdup(arena, run->partitions, (size_t)existing * sizeof(int32_t)),
                    existing};
        }
    }
    return topics;
}

/* One entry for all threads of an endpoint, because clients before Kafka 4.4 keep only the last. */
static struct kw_streams_group_heartbeat_response_location
locate(const struct streams_topology *t, const struct streams_member *const *members, size_t count,
       struct kb_arena *arena)
{
    const struct kw_streams_group_member_metadata_value_endpoint *e =
        members[0]->info.user_endpoint;
    struct kw_streams_group_heartbeat_response_location l = {
        .user_endpoint = {group_str_copy(arena, e->host), e->port}};
    struct consumer_set set = {0};
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < members[i]->current.assigned.count; k++)
            consumer_set_add(&set, members[i]->current.assigned.items[k]);
    }
    consumer_set_sort(&set);
    l.active_partitions = partitions_of(t, &set, STREAMS_ACTIVE, arena, &l.active_partitions_count);
    l.standby_partitions = partitions_of(t, &set, STREAMS_STANDBY, arena,
                                         &l.standby_partitions_count);
    consumer_set_release(&set);
    return l;
}

void streams_add_endpoints(struct streams_heartbeat *h)
{
    const struct streams_group *sg = h->cmd.sg;
    struct kw_streams_group_heartbeat_response *resp = &h->result->response;
    size_t count = 0;
    /* Clients only send the epoch back. A hash stays right across a failover without a record. */
    uint64_t hash = sg->endpoints_hash != 0 ? sg->endpoints_hash + sg->topology->topics_hash : 0;
    resp->endpoint_information_epoch = (int32_t)(hash >> 33);
    if (resp->endpoint_information_epoch == h->req->endpoint_information_epoch)
        return;
    const struct streams_member **members = kb_calloc(HASH_COUNT(sg->members), sizeof(void *));
    for (const struct streams_member *m = sg->members; m != NULL; m = m->hh.next) {
        if (m->info.user_endpoint != NULL)
            members[count++] = m;
    }
    qsort(members, count, sizeof(void *), compare_endpoints);
    resp->partitions_by_user_endpoint = kb_arena_calloc(h->arena, count,
                                                        sizeof(*resp->partitions_by_user_endpoint));
    resp->partitions_by_user_endpoint_count = 0;
    for (size_t first = 0, end = 0; first < count && !h->arena->failed; first = end) {
        while (end < count && compare_endpoints(&members[first], &members[end]) == 0)
            end++;
        resp->partitions_by_user_endpoint[resp->partitions_by_user_endpoint_count++] =
            locate(sg->topology, members + first, end - first, h->arena);
    }
    (void)kb_free(members);
}
