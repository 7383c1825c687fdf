#include "broker/http/query/groups.h"

#include <stdlib.h>

#include "broker/cli/cmd/group/group_types.h"
#include "proto/base/assert.h"

enum { BATCH_GROUPS = 500, DESCRIBE_CAP = 6, OFFSETS_BY_NAME_CAP = 9 };

/* Groups of one coordinator, in one request. */
struct batch {
    struct cli_group *groups[BATCH_GROUPS];
    struct kw_str ids[BATCH_GROUPS];
    int32_t count;
};

struct load {
    struct cli_client *client;
    struct kb_arena *arena;
    struct http_groups *all;
};

/* One request for each group that it wants. */
struct step {
    int16_t api_key;
    int16_t version_cap;
    bool (*wants)(const struct cli_group *g);
    /* In the arena; NULL if that is full. */
    const void *(*request)(struct kb_arena *arena, struct batch *b);
    /* Takes the response's i-th group. 0, a negative errno or a Kafka error. */
    int (*take)(const struct load *l, struct cli_group *g, const void *response, int32_t i);
};

/* ---- describing: DescribeGroups first, because only it has the last rebalance ---- */

static bool is_undescribed(const struct cli_group *g)
{
    return g->about == NULL;
}

static const void *classic_request(struct kb_arena *arena, struct batch *b)
{
    const struct kw_describe_groups_request r = {
        .groups = b->ids, .groups_count = b->count, .include_last_rebalance = true};
    return kb_arena_memdup(arena, &r, sizeof(r));
}

static const void *consumer_request(struct kb_arena *arena, struct batch *b)
{
    const struct kw_consumer_group_describe_request r = {.group_ids = b->ids,
                                                         .group_ids_count = b->count};
    return kb_arena_memdup(arena, &r, sizeof(r));
}

static const void *share_request(struct kb_arena *arena, struct batch *b)
{
    const struct kw_share_group_describe_request r = {.group_ids = b->ids,
                                                      .group_ids_count = b->count};
    return kb_arena_memdup(arena, &r, sizeof(r));
}

static const void *streams_request(struct kb_arena *arena, struct batch *b)
{
    const struct kw_streams_group_describe_request r = {.group_ids = b->ids,
                                                        .group_ids_count = b->count};
    return kb_arena_memdup(arena, &r, sizeof(r));
}

/* Kvorum's responses have the groups in the order of the request. */
static int take_classic(const struct load *l, struct cli_group *g, const void *response, int32_t i)
{
    const struct kw_describe_groups_response *got = response;
    return i < got->groups_count ? cli_classic_group_take(l->arena, g, &got->groups[i]) : -EPROTO;
}

static int take_consumer(const struct load *l, struct cli_group *g, const void *response, int32_t i)
{
    const struct kw_consumer_group_describe_response *got = response;
    return i < got->groups_count ? cli_consumer_group_take(l->arena, g, &got->groups[i]) : -EPROTO;
}

static int take_share(const struct load *l, struct cli_group *g, const void *response, int32_t i)
{
    const struct kw_share_group_describe_response *got = response;
    return i < got->groups_count ? cli_share_group_take(l->arena, g, &got->groups[i]) : -EPROTO;
}

static int take_streams(const struct load *l, struct cli_group *g, const void *response, int32_t i)
{
    const struct kw_streams_group_describe_response *got = response;
    return i < got->groups_count ? cli_streams_group_take(l->client, l->arena, g, &got->groups[i])
                                 : -EPROTO;
}

/* ---- offsets ---- */

static bool commits_offsets(const struct cli_group *g)
{
    return g->about != NULL && g->type != CLI_GROUP_SHARE;
}

static const void *offsets_request(struct kb_arena *arena, struct batch *b)
{
    struct kw_offset_fetch_request r = {.groups_count = b->count};
    r.groups = kb_arena_new_array(arena, struct kw_offset_fetch_request_group, (size_t)b->count);
    for (int32_t i = 0; r.groups != NULL && i < b->count; i++) {
        kw_offset_fetch_request_group_init(&r.groups[i]);
        r.groups[i].group_id = b->ids[i];
        r.groups[i].topics_count = -1;
    }
    return kb_arena_memdup(arena, &r, sizeof(r));
}

static int take_offsets(const struct load *l, struct cli_group *g, const void *response, int32_t i)
{
    const struct kw_offset_fetch_response *got = response;
    if (i >= got->groups_count)
        return -EPROTO;
    for (int32_t t = 0; t < got->groups[i].topics_count; t++) {
        const struct kw_offset_fetch_response_group_topic *topic = &got->groups[i].topics[t];
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            const struct kw_offset_fetch_response_group_topic_partition *p = &topic->partitions[k];
            struct cli_group_row *row = cli_group_row(g, topic->name, p->partition_index);
            row->failed = p->error_code != KW_NONE;
            row->committed = row->failed ? -1 : p->committed_offset;
        }
    }
    return got->groups[i].error_code == KW_GROUP_ID_NOT_FOUND ? 0 : got->groups[i].error_code;
}

static bool is_share_group(const struct cli_group *g)
{
    return g->about != NULL && g->type == CLI_GROUP_SHARE;
}

static const void *share_offsets_request(struct kb_arena *arena, struct batch *b)
{
    struct kw_describe_share_group_offsets_request r = {.groups_count = b->count};
    r.groups = kb_arena_new_array(arena, struct kw_describe_share_group_offsets_request_group,
                                  (size_t)b->count);
    for (int32_t i = 0; r.groups != NULL && i < b->count; i++) {
        r.groups[i].group_id = b->ids[i];
        r.groups[i].topics_count = -1;
    }
    return kb_arena_memdup(arena, &r, sizeof(r));
}

static int take_share_offsets(const struct load *l, struct cli_group *g, const void *response,
                              int32_t i)
{
    const struct kw_describe_share_group_offsets_response *got = response;
    return i < got->groups_count ? cli_share_group_take_offsets(g, &got->groups[i]) : -EPROTO;
}

/* ---- running the steps ---- */

static const struct step steps[] = {
    {KW_API_DESCRIBE_GROUPS, DESCRIBE_CAP, is_undescribed, classic_request, take_classic},
    {KW_API_CONSUMER_GROUP_DESCRIBE, 0, is_undescribed, consumer_request, take_consumer},
    {KW_API_SHARE_GROUP_DESCRIBE, 0, is_undescribed, share_request, take_share},
    {KW_API_STREAMS_GROUP_DESCRIBE, 0, is_undescribed, streams_request, take_streams},
    {KW_API_OFFSET_FETCH, OFFSETS_BY_NAME_CAP, commits_offsets, offsets_request, take_offsets},
    {KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, is_share_group, share_offsets_request,
     take_share_offsets},
};

/* A group without a name is left out. */
static void fail(const struct load *l, struct cli_group *g)
{
    g->name = NULL;
    l->all->incomplete = true;
}

/* A new array. */
static struct batch *make_batches(const struct http_groups *all, const struct step *step,
                                  size_t *ret_count)
{
    struct batch *batches = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct cli_group *g = &all->list[i];
        size_t at = count;
        if (g->name == NULL || !step->wants(g))
            continue;
        while (at > 0 && batches[at - 1].groups[0]->coordinator != g->coordinator)
            at--;
        if (at == 0 || batches[at - 1].count == BATCH_GROUPS) {
            kb_array_reserve(batches, count, capacity);
            batches[count].count = 0;
            at = ++count;
        }
        struct batch *b = &batches[at - 1];
        b->groups[b->count] = g;
        b->ids[b->count++] = kw_str_of(g->name);
    }
    *ret_count = count;
    return batches;
}

static void run_step(const struct load *l, const struct step *step)
{
    size_t count = 0;
    struct batch *batches = make_batches(l->all, step, &count);
    struct cli_request *requests = kb_new_array(struct cli_request, count + 1);
    for (size_t i = 0; i < count; i++)
        requests[i] = (struct cli_request){.node_id = batches[i].groups[0]->coordinator,
                                           .api_key = step->api_key,
                                           .version_cap = step->version_cap,
                                           .request = step->request(l->arena, &batches[i]),
                                           .result = -ENOMEM};
    if (!l->arena->failed)
        (void)cli_client_call(l->client, l->arena, requests, count);
    for (size_t i = 0; i < count; i++) {
        /* A cluster with a lower feature level has no group of that type. */
        if (requests[i].result == -EPROTONOSUPPORT && step->wants == is_undescribed)
            continue;
        for (int32_t k = 0; k < batches[i].count; k++) {
            struct cli_group *g = batches[i].groups[k];
            if (requests[i].result != 0 || step->take(l, g, requests[i].response, k) != 0)
                fail(l, g);
        }
    }
    (void)kb_free(requests);
    (void)kb_free(batches);
}

/* Drops the groups that failed or were deleted meanwhile, and what is not about the topic. */
static void prune(struct http_groups *all, const char *topic)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct cli_group *g = &all->list[i];
        size_t rows = 0;
        for (size_t k = 0; k < g->count; k++) {
            if (topic == NULL || kw_str_is(g->rows[k].topic, topic))
                g->rows[rows++] = g->rows[k];
        }
        g->count = rows;
        cli_group_sort(g);
        if (g->name == NULL || g->about == NULL || (topic != NULL && rows == 0))
            cli_group_release(g);
        else
            all->list[kept++] = *g;
    }
    all->count = kept;
}

static int by_partition(const void *a, const void *b)
{
    const struct cli_offset *x = a;
    const struct cli_offset *y = b;
    return cli_partition_compare(x->topic, x->partition, y->topic, y->partition);
}

static struct cli_offset log_end_of(const struct cli_group_row *row)
{
    return (struct cli_offset){
        .topic = row->topic, .partition = row->partition, .timestamp = CLI_LATEST};
}

/* Each partition once, however many groups read it. A new, sorted array. */
static struct cli_offset *list_partitions(const struct http_groups *all, size_t *ret_count)
{
    size_t total = 0;
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++)
        total += all->list[i].count;
    struct cli_offset *list = kb_new_array(struct cli_offset, total + 1);
    for (size_t i = 0; i < all->count; i++) {
        for (size_t k = 0; k < all->list[i].count; k++)
            list[count++] = log_end_of(&all->list[i].rows[k]);
    }
    qsort(list, total, sizeof(*list), by_partition);
    count = 0;
    for (size_t i = 0; i < total; i++) {
        if (count == 0 || by_partition(&list[count - 1], &list[i]) != 0)
            list[count++] = list[i];
    }
    *ret_count = count;
    return list;
}

static void load_log_ends(const struct load *l)
{
    struct http_groups *all = l->all;
    size_t count = 0;
    struct cli_offset *ends = list_partitions(all, &count);
    cli_offsets_fetch(l->client, l->arena, ends, count, false);
    for (size_t i = 0; i < all->count; i++) {
        for (size_t k = 0; k < all->list[i].count; k++) {
            struct cli_group_row *row = &all->list[i].rows[k];
            const struct cli_offset key = log_end_of(row);
            const struct cli_offset *end = bsearch(&key, ends, count, sizeof(key), by_partition);
            KB_ASSERT(end != NULL);
            row->log_end = end->result == 0 ? end->offset : -1;
            all->incomplete |= row->log_end < 0 || row->failed;
        }
    }
    (void)kb_free(ends);
}

void http_groups_load(struct cli_client *c, struct kb_arena *arena,
                      const struct cli_listed_group *listed, size_t count, const char *topic,
                      struct http_groups *all)
{
    const struct load l = {.client = c, .arena = arena, .all = all};
    all->list = kb_new_array(struct cli_group, count + 1);
    all->count = count;
    for (size_t i = 0; i < count; i++) {
        struct kw_str id = listed[i].group->group_id;
        struct cli_group *g = &all->list[i];
        g->name = kb_arena_strndup(arena, id.data, (size_t)id.size);
        g->coordinator = listed[i].node_id;
        if (g->name == NULL || strlen(g->name) != (size_t)id.size)
            fail(&l, g);
    }
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
        run_step(&l, &steps[i]);
    prune(all, topic);
    load_log_ends(&l);
}

void http_groups_release(struct http_groups *all)
{
    for (size_t i = 0; i < all->count; i++)
        cli_group_release(&all->list[i]);
    all->list = kb_free(all->list);
    all->count = 0;
}
