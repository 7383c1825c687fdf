/* ListOffsets: each question goes to the leader of its partition. */
#include <errno.h>
#include <stdlib.h>

#include "broker/admin/client/client.h"

/* A search by time may read from a bucket. In small requests, the responses show progress. */
enum { SEARCHES_PER_REQUEST = 16 };

static int32_t leader_of(const struct cli_client *c, const struct cli_offset *o)
{
    const struct kw_metadata_response_partition *p =
        cli_client_partition(cli_client_topic(c, o->topic), o->partition);
    return p != NULL ? p->leader_id : -1;
}

/* Still without an answer? */
static bool open_of(const struct cli_offset *o)
{
    return o->result == -EINPROGRESS;
}

/* The questions whose entry in `routes` is `route`, as one request in the arena. */
static struct kw_list_offsets_request *make_request(struct kb_arena *arena, struct cli_offset *list,
                                                    const int32_t *routes, size_t count,
                                                    int32_t route, size_t size)
{
    struct kw_list_offsets_request *r = kb_arena_new(arena, struct kw_list_offsets_request);
    if (r == NULL)
        return NULL;
    kw_list_offsets_request_init(r);
    r->replica_id = -1;
    r->include_waiting = true;
    r->topics = kb_arena_new_array(arena, struct kw_list_offsets_request_topic, size);
    struct kw_list_offsets_request_partition *p =
        kb_arena_new_array(arena, struct kw_list_offsets_request_partition, size);
    for (size_t i = 0; r->topics != NULL && p != NULL && i < count; i++) {
        struct kw_list_offsets_request_topic *t = &r->topics[r->topics_count - 1];
        if (routes[i] != route)
            continue;
        if (r->topics_count == 0 || !kw_str_equal(t->name, list[i].topic)) {
            t = &r->topics[r->topics_count++];
            kw_list_offsets_request_topic_init(t);
            t->name = list[i].topic;
            t->partitions = p;
        }
        kw_list_offsets_request_partition_init(p);
        p->partition_index = list[i].partition;
        p->timestamp = list[i].timestamp == CLI_LAST_STABLE ? CLI_LATEST : list[i].timestamp;
        r->isolation_level = (int8_t)(list[i].timestamp == CLI_LAST_STABLE);
        t->partitions_count++;
        p++;
    }
    return arena->failed ? NULL : r;
}

struct cursor {
    int32_t topic;
    int32_t partition;
};

/* Starts at the previous match, because responses usually keep the order of the request. */
static const struct kw_list_offsets_response_partition *
find_answer(const struct kw_list_offsets_response *r, const struct cli_offset *o, struct cursor *at)
{
    for (int32_t i = 0; i < r->topics_count; i++) {
        const struct kw_list_offsets_response_topic *t = &r->topics[at->topic];
        for (int32_t k = 0; kw_str_equal(t->name, o->topic) && k < t->partitions_count; k++) {
            if (t->partitions[at->partition].partition_index == o->partition)
                return &t->partitions[at->partition];
            at->partition = (at->partition + 1) % t->partitions_count;
        }
        *at = (struct cursor){.topic = (at->topic + 1) % r->topics_count};
    }
    return NULL;
}

static void take_answers(struct cli_offset *list, const int32_t *routes, size_t count,
                         int32_t route, const struct cli_request *r)
{
    struct cursor at = {0};
    for (size_t i = 0; i < count; i++) {
        struct cli_offset *o = &list[i];
        const struct kw_list_offsets_response_partition *p = NULL;
        if (routes[i] != route)
            continue;
        if (r->result == 0)
            p = find_answer(r->response, o, &at);
        o->result = r->result < 0 ? r->result : p == NULL ? -EPROTO : p->error_code;
        if (o->result != 0)
            continue;
        o->offset = p->offset;
        o->waiting = p->waiting;
    }
}

static void fetch_once(struct cli_client *c, struct kb_arena *arena, struct cli_offset *list,
                       size_t count)
{
    int32_t *routes = kb_new_array(int32_t,
                                   count); /* the index of each question's request, or -1 */
    size_t *sizes = kb_new_array(size_t, count);
    struct cli_request *requests = kb_new_array(struct cli_request, count);
    int32_t n = 0;
    for (size_t i = 0; i < count; i++) {
        const int32_t leader = open_of(&list[i]) ? leader_of(c, &list[i]) : -1;
        int32_t k = leader >= 0 ? n - 1 : -1;
        while (k >= 0 && requests[k].node_id != leader)
            k--;
        if (leader >= 0 && (k < 0 || (list[i].timestamp >= 0 && sizes[k] >= SEARCHES_PER_REQUEST)))
            requests[k = n++] = (struct cli_request){.node_id = leader,
                                                     .api_key = KW_API_LIST_OFFSETS};
        routes[i] = k;
        if (k >= 0)
            sizes[k]++;
    }
    for (int32_t k = 0; k < n; k++)
        requests[k].request = make_request(arena, list, routes, count, k, sizes[k]);
    n = arena->failed ? 0 : n;
    (void)cli_client_call(c, arena, requests, (size_t)n);
    for (int32_t k = 0; k < n; k++)
        take_answers(list, routes, count, k, &requests[k]);
    for (size_t i = 0; i < count; i++) {
        const bool is_open = open_of(&list[i]);
        list[i].result = is_open ? KW_LEADER_NOT_AVAILABLE : list[i].result;
        if (is_open || list[i].result == -EPROTO)
            cli_gap_add(KW_API_LIST_OFFSETS, list[i].result,
                        "No leader has told the offsets of %.*s-%d. See: kvorum status",
                        CLI_STR(list[i].topic), list[i].partition);
    }
    (void)kb_free(requests);
    (void)kb_free(sizes);
    (void)kb_free(routes);
}

void cli_offsets_fetch(struct cli_client *c, struct kb_arena *arena, struct cli_offset *list,
                       size_t count, bool patient)
{
    bool again = false;
    for (size_t i = 0; i < count; i++)
        list[i].result = -EINPROGRESS;
    do {
        fetch_once(c, arena, list, count);
        again = false;
        for (size_t i = 0; patient && i < count; i++)
            again = again || (list[i].result != 0 && cli_retriable(list[i].result));
        again = again && cli_client_pause(c) && cli_client_refresh(c, NULL, -1) == 0;
        for (size_t i = 0; again && i < count; i++) {
            if (list[i].result != 0 && cli_retriable(list[i].result))
                list[i].result = -EINPROGRESS;
        }
    } while (again);
}
