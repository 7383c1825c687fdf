/* Loads groups in steps of one API each, for the commands and the console. A step sends batches to
 * all coordinators at once, with the groups that the earlier steps have left to it. */
#include <errno.h>
#include <stdlib.h>

#include "broker/admin/report/group_types.h"
#include "proto/base/assert.h"

enum { BATCH_GROUPS = 500, DESCRIBE_CAP = 6, OFFSETS_OF_ONE_CAP = 7, OFFSETS_BY_NAME_CAP = 9 };

/* The groups of one request. Each has the result -EINPROGRESS until the response names it. */
struct batch {
    struct cli_group **groups;
    struct kw_str *ids;
    int32_t count;
    size_t next; /* where the next search starts */
    union {
        struct kw_describe_groups_request classic;
        struct kw_consumer_group_describe_request consumer;
        struct kw_share_group_describe_request share;
        struct kw_streams_group_describe_request streams;
        struct kw_offset_fetch_request offsets;
        struct kw_describe_share_group_offsets_request share_offsets;
    } body;
};

/* Brokers before Kafka 3.0 take only one group in OffsetFetch, so a single group uses that form. */
static void ask_offsets(struct kb_arena *arena, struct batch *b, struct cli_request *ret)
{
    struct kw_offset_fetch_request *q = &b->body.offsets;
    kw_offset_fetch_request_init(q);
    ret->version_cap = b->count == 1 ? OFFSETS_OF_ONE_CAP : OFFSETS_BY_NAME_CAP;
    if (b->count == 1) {
        q->group_id = b->ids[0];
        q->topics_count = -1;
        q->include_changed = true;
        return;
    }
    q->groups = kb_arena_calloc(arena, (size_t)b->count, sizeof(*q->groups));
    for (int32_t i = 0; q->groups != NULL && i < b->count; i++)
        q->groups[q->groups_count++] = (struct kw_offset_fetch_request_group){
            .group_id = b->ids[i], .member_epoch = -1, .topics_count = -1, .include_changed = true};
}

static void ask_share_offsets(struct kb_arena *arena, struct batch *b)
{
    struct kw_describe_share_group_offsets_request *q = &b->body.share_offsets;
    q->include_changed = true;
    q->groups = kb_arena_calloc(arena, (size_t)b->count, sizeof(*q->groups));
    for (int32_t i = 0; q->groups != NULL && i < b->count; i++)
        q->groups[q->groups_count++] = (struct kw_describe_share_group_offsets_request_group){
            .group_id = b->ids[i], .topics_count = -1};
}

static struct cli_request make_request(struct kb_arena *arena, int16_t api, struct batch *b)
{
    struct cli_request r = {
        .node_id = b->groups[0]->coordinator, .api_key = api, .request = &b->body};
    if (api == KW_API_DESCRIBE_GROUPS) {
        r.version_cap = DESCRIBE_CAP;
        b->body.classic = (struct kw_describe_groups_request){
            .groups = b->ids, .groups_count = b->count, .include_last_rebalance = true};
    } else if (api == KW_API_CONSUMER_GROUP_DESCRIBE) {
        b->body.consumer.group_ids = b->ids;
        b->body.consumer.group_ids_count = b->count;
    } else if (api == KW_API_SHARE_GROUP_DESCRIBE) {
        b->body.share.group_ids = b->ids;
        b->body.share.group_ids_count = b->count;
    } else if (api == KW_API_STREAMS_GROUP_DESCRIBE) {
        b->body.streams.group_ids = b->ids;
        b->body.streams.group_ids_count = b->count;
    } else if (api == KW_API_OFFSET_FETCH) {
        ask_offsets(arena, b, &r);
    } else {
        ask_share_offsets(arena, b);
    }
    return r;
}

/* Kvorum responds in the order of the request, and Kafka in any. NULL: no such group waits. */
static struct cli_group *find(struct batch *b, struct kw_str id)
{
    for (int32_t tried = 0; tried < b->count; tried++) {
        struct cli_group *g = b->groups[b->next++ % (size_t)b->count];
        if (g->result == -EINPROGRESS && kw_str_equal(g->id, id))
            return g;
    }
    return NULL;
}

static void set_offset(struct cli_group_row *row, int error, int64_t offset, struct kw_str metadata,
                       int64_t changed_ms)
{
    row->changed_ms = changed_ms;
    row->failed = error != KW_NONE;
    row->committed = row->failed ? -1 : offset;
    row->metadata = metadata;
}

static int take_offsets_of_one(struct cli_group *g, const struct kw_offset_fetch_response *from)
{
    for (int32_t i = 0; i < from->topics_count; i++) {
        for (int32_t k = 0; k < from->topics[i].partitions_count; k++) {
            const struct kw_offset_fetch_response_partition *p = &from->topics[i].partitions[k];
            set_offset(cli_group_row(g, from->topics[i].name, p->partition_index), p->error_code,
                       p->committed_offset, p->metadata, p->changed_ms);
        }
    }
    return from->error_code == KW_GROUP_ID_NOT_FOUND ? 0 : from->error_code;
}

static int take_offsets(struct cli_group *g, const struct kw_offset_fetch_response_group *from)
{
    for (int32_t i = 0; i < from->topics_count; i++) {
        const struct kw_offset_fetch_response_group_topic *t = &from->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kw_offset_fetch_response_group_topic_partition *p = &t->partitions[k];
            set_offset(cli_group_row(g, t->name, p->partition_index), p->error_code,
                       p->committed_offset, p->metadata, p->changed_ms);
        }
    }
    return from->error_code == KW_GROUP_ID_NOT_FOUND ? 0 : from->error_code;
}

static void take_response(struct cli_client *c, struct kb_arena *arena, struct batch *b,
                          const struct cli_request *r)
{
    struct cli_group *g = NULL;
    if (r->api_key == KW_API_OFFSET_FETCH && b->count == 1) {
        b->groups[0]->result = take_offsets_of_one(b->groups[0], r->response);
    } else if (r->api_key == KW_API_OFFSET_FETCH) {
        const struct kw_offset_fetch_response *got = r->response;
        for (int32_t i = 0; i < got->groups_count; i++)
            if ((g = find(b, got->groups[i].group_id)) != NULL)
                g->result = take_offsets(g, &got->groups[i]);
    } else if (r->api_key == KW_API_DESCRIBE_GROUPS) {
        const struct kw_describe_groups_response *got = r->response;
        for (int32_t i = 0; i < got->groups_count; i++)
            if ((g = find(b, got->groups[i].group_id)) != NULL)
                g->result = cli_classic_group_take(arena, g, &got->groups[i]);
    } else if (r->api_key == KW_API_CONSUMER_GROUP_DESCRIBE) {
        const struct kw_consumer_group_describe_response *got = r->response;
        for (int32_t i = 0; i < got->groups_count; i++)
            if ((g = find(b, got->groups[i].group_id)) != NULL)
                g->result = cli_consumer_group_take(arena, g, &got->groups[i]);
    } else if (r->api_key == KW_API_SHARE_GROUP_DESCRIBE) {
        const struct kw_share_group_describe_response *got = r->response;
        for (int32_t i = 0; i < got->groups_count; i++)
            if ((g = find(b, got->groups[i].group_id)) != NULL)
                g->result = cli_share_group_take(arena, g, &got->groups[i]);
    } else if (r->api_key == KW_API_STREAMS_GROUP_DESCRIBE) {
        const struct kw_streams_group_describe_response *got = r->response;
        for (int32_t i = 0; i < got->groups_count; i++)
            if ((g = find(b, got->groups[i].group_id)) != NULL)
                g->result = cli_streams_group_take(c, arena, g, &got->groups[i]);
    } else {
        const struct kw_describe_share_group_offsets_response *got = r->response;
        for (int32_t i = 0; i < got->groups_count; i++)
            if ((g = find(b, got->groups[i].group_id)) != NULL)
                g->result = cli_share_group_take_offsets(g, &got->groups[i]);
    }
}

/* ---- the steps ---- */

/* DescribeGroups comes first, because only it has the last rebalance. */
static const struct step {
    int16_t api;
    bool optional; /* a cluster without the API has no group of its type */
} steps[] = {
    {KW_API_DESCRIBE_GROUPS},
    {KW_API_CONSUMER_GROUP_DESCRIBE, true},
    {KW_API_SHARE_GROUP_DESCRIBE, true},
    {KW_API_STREAMS_GROUP_DESCRIBE, true},
    {KW_API_OFFSET_FETCH},
    {KW_API_DESCRIBE_SHARE_GROUP_OFFSETS},
};

static bool needs(const struct cli_group *g, int16_t api, bool only_offsets)
{
    /* Also for a group that seems not to exist: only this API proves that the coordinator leads. */
    if (api == KW_API_OFFSET_FETCH)
        return g->type != CLI_GROUP_SHARE;
    if (api == KW_API_DESCRIBE_SHARE_GROUP_OFFSETS)
        return g->type == CLI_GROUP_SHARE;
    return !only_offsets && g->about == NULL;
}

static int by_coordinator(const void *a, const void *b)
{
    const struct cli_group *x = *(void *const *)a;
    const struct cli_group *y = *(void *const *)b;
    return (x->coordinator > y->coordinator) - (x->coordinator < y->coordinator);
}

static void run_step(struct cli_client *c, struct kb_arena *arena, const struct step *step,
                     struct cli_group **groups, size_t count, int32_t batch_max)
{
    struct batch *batches = kb_new_array(struct batch, count);
    struct kw_str *ids = kb_new_array(struct kw_str, count);
    struct cli_request *requests = kb_new_array(struct cli_request, count);
    size_t used = 0;
    qsort((void *)groups, count, sizeof(void *), by_coordinator);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || groups[i]->coordinator != groups[i - 1]->coordinator ||
            batches[used - 1].count == batch_max) {
            batches[used].groups = &groups[i];
            batches[used++].ids = &ids[i];
        }
        batches[used - 1].count++;
        ids[i] = groups[i]->id;
        groups[i]->result = -EINPROGRESS;
        groups[i]->last_api = step->api;
    }
    for (size_t i = 0; i < used; i++)
        requests[i] = make_request(arena, step->api, &batches[i]);
    const uint64_t mark = cli_gaps_mark();
    (void)cli_client_call(c, arena, requests, used);
    if (step->optional)
        cli_gaps_expect(mark, -EPROTONOSUPPORT);
    for (size_t i = 0; i < used; i++) {
        int rest = requests[i].result < 0 ? requests[i].result : -EPROTO;
        if (requests[i].result == 0)
            take_response(c, arena, &batches[i], &requests[i]);
        for (int32_t k = 0; k < batches[i].count; k++) {
            if (batches[i].groups[k]->result == -EINPROGRESS)
                batches[i].groups[k]->result = step->optional && rest == -EPROTONOSUPPORT ? 0
                                                                                          : rest;
        }
    }
    (void)kb_free(requests);
    (void)kb_free(ids);
    (void)kb_free(batches);
}

void cli_groups_fetch(struct cli_client *c, struct kb_arena *arena, struct cli_group *groups,
                      size_t count, bool only_offsets)
{
    struct cli_group **chosen = kb_calloc(count + 1, sizeof(void *));
    for (size_t s = 0; s < sizeof(steps) / sizeof(steps[0]); s++) {
        size_t n = 0;
        for (size_t i = 0; i < count; i++) {
            if (groups[i].result == 0 && needs(&groups[i], steps[s].api, only_offsets))
                chosen[n++] = &groups[i];
        }
        /* The plan of an election must not lose groups to the size limit of a response. */
        if (n > 0)
            run_step(c, arena, &steps[s], chosen, n, only_offsets ? 1 : BATCH_GROUPS);
    }
    for (size_t i = 0; i < count; i++)
        cli_group_sort(&groups[i]);
    (void)kb_free((void *)chosen);
}

struct cli_group *cli_groups_load(struct cli_client *c, struct kb_arena *arena,
                                  const struct cli_listed_group *listed, size_t count,
                                  bool only_offsets)
{
    struct cli_group *groups = kb_new_array(struct cli_group, count + 1);
    for (size_t i = 0; i < count; i++) {
        struct cli_group *g = &groups[i];
        g->id = listed[i].group->group_id;
        g->name = kb_arena_strndup(arena, g->id.data, (size_t)g->id.size);
        g->coordinator = listed[i].node_id;
        g->result = g->name != NULL ? 0 : -ENOMEM;
    }
    cli_groups_fetch(c, arena, groups, count, only_offsets);
    return groups;
}

struct cli_group *cli_groups_free(struct cli_group *groups, size_t count)
{
    for (size_t i = 0; i < count; i++)
        cli_group_release(&groups[i]);
    return kb_free(groups);
}

/* ---- the ends of the logs ---- */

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
static struct cli_offset *list_partitions(const struct cli_group *groups, size_t groups_count,
                                          size_t *ret_count)
{
    size_t total = 0;
    size_t count = 0;
    for (size_t i = 0; i < groups_count; i++)
        total += groups[i].count;
    struct cli_offset *list = kb_new_array(struct cli_offset, total + 1);
    for (size_t i = 0; i < groups_count; i++) {
        for (size_t k = 0; k < groups[i].count; k++)
            list[count++] = log_end_of(&groups[i].rows[k]);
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

void cli_groups_ends(struct cli_client *c, struct kb_arena *arena, struct cli_group *groups,
                     size_t groups_count)
{
    size_t count = 0;
    struct cli_offset *ends = list_partitions(groups, groups_count, &count);
    cli_offsets_fetch(c, arena, ends, count, false);
    for (size_t i = 0; i < groups_count; i++) {
        for (size_t k = 0; k < groups[i].count; k++) {
            struct cli_group_row *row = &groups[i].rows[k];
            const struct cli_offset key = log_end_of(row);
            const struct cli_offset *end = bsearch(&key, ends, count, sizeof(key), by_partition);
            KB_ASSERT(end != NULL);
            row->log_end = end->result == 0 ? end->offset : -1;
            row->waiting = end->waiting;
        }
    }
    (void)kb_free(ends);
}
