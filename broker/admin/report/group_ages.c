/* The lag in time: asks the leaders for the oldest unread record at each committed offset. */
#include <stdlib.h>
#include <sys/param.h>

#include "broker/admin/report/floor.h"
#include "broker/admin/report/group.h"
#include "proto/cluster/unpack.h"
#include "proto/cluster/unread.pb-c.h"

enum {
    TIME_MS_MIN = 1500,   /* even if a dead leader has used up the caller's time */
    REQUEST_ITEMS = 50000 /* far below the size limit of a request */
};

/* One committed offset in one partition, which the rows of several groups may share. */
struct lookup {
    struct item *items;
    size_t count;
    int32_t leader;
    int64_t changed_ms; /* the earliest of its rows */
};

struct item {
    const struct cli_group *group;
    struct cli_group_row *row;
};

static int64_t stuck_after_ms(const struct cli_args *args)
{
    return args->stuck_after_ms > 0 ? args->stuck_after_ms : CLI_STUCK_AFTER_MS;
}

static bool has_due_lag(const struct cli_group_row *row)
{
    return cli_group_lag(row) > cli_group_waiting(row);
}

/* ---- choosing the lookups ---- */

/* An idle partition is looked up too, so that its leader knows when the next record arrives,
 * whatever timestamp that has. */
static bool needs_lookup(const struct cli_group_row *row, int64_t idle_before_ms)
{
    return row->committed >= 0 && row->log_end >= row->committed &&
           (has_due_lag(row) || (row->changed_ms > 0 && row->changed_ms < idle_before_ms));
}

static int by_offset(const void *a, const void *b)
{
    const struct cli_group_row *x = ((const struct item *)a)->row;
    const struct cli_group_row *y = ((const struct item *)b)->row;
    int r = cli_partition_compare(x->topic, x->partition, y->topic, y->partition);
    return r != 0 ? r : (x->committed > y->committed) - (x->committed < y->committed);
}

static struct item *list_items(const struct cli_args *args, struct cli_group *groups,
                               size_t groups_count, size_t *ret_count)
{
    int64_t idle_before_ms = cli_wall_ms() - stuck_after_ms(args) / 2;
    size_t total = 0;
    for (size_t i = 0; i < groups_count; i++)
        total += groups[i].count;
    struct item *items = kb_new_array(struct item, total);
    *ret_count = 0;
    for (size_t i = 0; i < groups_count; i++) {
        for (size_t k = 0; k < groups[i].count; k++) {
            struct cli_group_row *row = &groups[i].rows[k];
            if (cli_group_lag(row) >= 0 && !has_due_lag(row))
                row->lag_ms = row->stuck_ms = 0;
            if (needs_lookup(row, idle_before_ms))
                items[(*ret_count)++] = (struct item){&groups[i], row};
        }
    }
    qsort(items, *ret_count, sizeof(*items), by_offset);
    return items;
}

/* Within a leader, the offsets that may be stuck come first. */
static int by_leader_and_urgency(const void *a, const void *b)
{
    const struct lookup *x = a;
    const struct lookup *y = b;
    int r = (x->leader > y->leader) - (x->leader < y->leader);
    if (r == 0)
        r = has_due_lag(y->items->row) - has_due_lag(x->items->row);
    return r != 0 ? r : (x->changed_ms > y->changed_ms) - (x->changed_ms < y->changed_ms);
}

static struct lookup *list_lookups(const struct cli_client *c, struct item *items, size_t count,
                                   size_t *ret_count)
{
    struct lookup *lookups = kb_new_array(struct lookup, count);
    const struct kw_metadata_response_topic *topic = NULL;
    struct lookup *l = NULL;
    *ret_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct cli_group_row *row = items[i].row;
        if (topic == NULL || !kw_str_equal(topic->name, row->topic))
            topic = cli_client_topic(c, row->topic);
        const struct kw_metadata_response_partition *p = cli_client_partition(topic,
                                                                              row->partition);
        if (p == NULL || p->leader_id < 0)
            continue;
        if (l == NULL || by_offset(l->items, &items[i]) != 0) {
            l = &lookups[(*ret_count)++];
            *l = (struct lookup){
                .items = &items[i], .leader = p->leader_id, .changed_ms = INT64_MAX};
        }
        l->count++;
        l->changed_ms = MIN(l->changed_ms, row->changed_ms > 0 ? row->changed_ms : INT64_MAX);
    }
    qsort(lookups, *ret_count, sizeof(*lookups), by_leader_and_urgency);
    return lookups;
}

/* ---- requests ---- */

/* Consecutive lookups for one leader. */
struct batch {
    struct lookup *lookups;
    size_t count;
};

static struct batch *list_batches(struct lookup *lookups, size_t count, size_t *ret_count)
{
    struct batch *batches = kb_new_array(struct batch, count);
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || lookups[i].leader != lookups[i - 1].leader ||
            batches[used - 1].count == REQUEST_ITEMS)
            batches[used++].lookups = &lookups[i];
        batches[used - 1].count++;
    }
    *ret_count = used;
    return batches;
}

/* Keeps the batches whose leader knows the request; any other would close the connection. */
static size_t keep_supported(struct cli_client *c, struct kb_arena *arena, struct batch *batches,
                             size_t count, struct cli_ages *ret)
{
    struct cli_request *calls = kb_new_array(struct cli_request, count);
    struct kw_api_versions_request request;
    size_t kept = 0;
    kw_api_versions_request_init(&request);
    request.client_software_name = KW_STR("kvorum");
    request.client_software_version = KW_STR("1");
    for (size_t i = 0; i < count; i++)
        calls[i] = (struct cli_request){.node_id = batches[i].lookups->leader,
                                        .api_key = KW_API_API_VERSIONS,
                                        .version_cap = 3,
                                        .request = &request};
    (void)cli_client_call(c, arena, calls, count);
    for (size_t i = 0; i < count; i++) {
        const int32_t level = cli_finalized_level(calls[i].response);
        ret->below_floor |= level > 0 && level < CLI_FLOOR;
        if (level >= CLI_FLOOR)
            batches[kept++] = batches[i];
        else if (calls[i].result == 0)
            ret->unsupported = true;
    }
    (void)kb_free(calls);
    return kept;
}

/* In the arena; NULL if that is full. */
static ProtobufCMessage *make_request(struct kb_arena *arena, const struct batch *b,
                                      ProtobufCBinaryData *groups, size_t groups_count)
{
    Kvorum__UnreadRequest *q = kb_arena_new(arena, Kvorum__UnreadRequest);
    if (q == NULL)
        return NULL;
    kvorum__unread_request__init(q);
    q->groups = groups;
    q->n_groups = groups_count;
    q->topics = kb_arena_calloc(arena, b->count, sizeof(void *));
    q->topic_indexes = kb_arena_new_array(arena, uint32_t, b->count);
    q->partitions = kb_arena_new_array(arena, int32_t, b->count);
    q->offsets = kb_arena_new_array(arena, int64_t, b->count);
    q->n_topic_indexes = q->n_partitions = q->n_offsets = b->count;
    json_auto_t *indexes = json_object();
    for (size_t i = 0; !arena->failed && i < b->count; i++) {
        const struct cli_group_row *row = b->lookups[i].items->row;
        const json_t *known = json_object_getn(indexes, row->topic.data, (size_t)row->topic.size);
        q->topic_indexes[i] = (uint32_t)(known != NULL ? (size_t)json_integer_value(known)
                                                       : q->n_topics);
        q->partitions[i] = row->partition;
        q->offsets[i] = row->committed;
        if (known != NULL)
            continue;
        (void)json_object_setn_new_nocheck(indexes, row->topic.data, (size_t)row->topic.size,
                                           json_integer(q->topic_indexes[i]));
        q->topics[q->n_topics++] = kb_arena_strndup(arena, row->topic.data,
                                                    (size_t)row->topic.size);
    }
    return arena->failed ? NULL : &q->base;
}

/* ---- results ---- */

int64_t cli_group_stuck_ms(const struct cli_group *g, const struct cli_group_row *row,
                           int64_t wait_ms, int64_t now_ms, int64_t after_ms)
{
    /* A stable group has given every partition that it still reads to a member. */
    bool is_left = row->members == 0 && g->about != NULL &&
                   kw_str_is(g->about->group_state, "Stable");
    if (after_ms < 0 || wait_ms < after_ms || is_left)
        return 0;
    if (row->changed_ms <= 0)
        return -1;
    int64_t stuck_ms = now_ms > row->changed_ms ? MIN(wait_ms, now_ms - row->changed_ms) : 0;
    return stuck_ms >= after_ms ? stuck_ms : 0;
}

static void take_response(const struct cli_args *args, const struct batch *b,
                          const Kvorum__UnreadResponse *got)
{
    if (got->n_offsets != b->count || got->n_ages_ms != b->count || got->n_waits_ms != b->count)
        return;
    for (size_t i = 0; i < b->count; i++) {
        for (size_t k = 0; got->ages_ms[i] >= 0 && k < b->lookups[i].count; k++) {
            const struct item *item = &b->lookups[i].items[k];
            if (!has_due_lag(item->row))
                continue;
            item->row->lag_ms = got->ages_ms[i];
            item->row->unread_offset = got->offsets[i];
            int64_t after_ms = item->group->stuck_after_ms != 0 ? item->group->stuck_after_ms
                                                                : stuck_after_ms(args);
            item->row->stuck_ms = cli_group_stuck_ms(item->group, item->row, got->waits_ms[i],
                                                     got->wall_ms, after_ms);
        }
    }
}

/* Whether the group id is one that Kafka's console consumer invents when it is given none. Such a
 * group is never used again. */
static bool is_one_off(struct kw_str id)
{
    static const char prefix[] = "console-consumer-";
    int32_t at = (int32_t)strlen(prefix);
    if (id.size <= at || memcmp(id.data, prefix, (size_t)at) != 0)
        return false;
    while (at < id.size && id.data[at] >= '0' && id.data[at] <= '9')
        at++;
    return at == id.size;
}

static void take_thresholds(struct cli_group *groups, size_t count,
                            const Kvorum__UnreadResponse *got)
{
    for (size_t i = 0; i < count; i++) {
        groups[i].stuck_after_ms = got->n_stuck_after_ms == count ? got->stuck_after_ms[i] : 0;
        if (groups[i].stuck_after_ms == 0 && is_one_off(groups[i].id))
            groups[i].stuck_after_ms = -1;
    }
}

/* Every broker knows the groups' thresholds for being stuck, so each request asks for them. A
 * leader that does not respond then leaves only its own partitions unknown. */
static void ask(struct cli_client *c, struct kb_arena *arena, const struct batch *batches,
                size_t count, struct cli_group *groups, size_t groups_count)
{
    struct cli_request *calls = kb_new_array(struct cli_request, count);
    ProtobufCBinaryData *ids = kb_new_array(ProtobufCBinaryData, groups_count);
    for (size_t i = 0; i < groups_count; i++)
        ids[i] = (ProtobufCBinaryData){(size_t)groups[i].id.size,
                                       (uint8_t *)kc_str(groups[i].id.data)};
    for (size_t i = 0; i < count; i++)
        calls[i] =
            (struct cli_request){.node_id = batches[i].lookups->leader,
                                 .message = make_request(arena, &batches[i], ids, groups_count)};
    if (!arena->failed)
        (void)cli_client_call(c, arena, calls, count);
    for (size_t i = 0; i < count; i++) {
        if (calls[i].response == NULL)
            continue;
        take_thresholds(groups, groups_count, calls[i].response);
        take_response(c->args, &batches[i], calls[i].response);
    }
    (void)kb_free(ids);
    (void)kb_free(calls);
}

struct cli_ages cli_groups_ages(struct cli_client *c, struct kb_arena *arena,
                                struct cli_group *groups, size_t groups_count)
{
    CLI_GAPS_EXCUSED; /* counted as unknown */
    struct cli_ages ages = {0};
    size_t items_count = 0, lookups_count = 0, count = 0;
    struct item *items = list_items(c->args, groups, groups_count, &items_count);
    struct lookup *lookups = list_lookups(c, items, items_count, &lookups_count);
    struct batch *batches = list_batches(lookups, lookups_count, &count);
    c->deadline_ms = MAX(c->deadline_ms, cli_now_ms() + TIME_MS_MIN);
    ask(c, arena, batches, keep_supported(c, arena, batches, count, &ages), groups, groups_count);
    for (size_t i = 0; i < items_count; i++)
        ages.unknown += items[i].row->lag_ms < 0 || items[i].row->stuck_ms < 0;
    (void)kb_free(batches);
    (void)kb_free(lookups);
    (void)kb_free(items);
    return ages;
}

/* ---- summaries ---- */

struct cli_lag_time cli_group_lag_time(const struct cli_group *g, size_t from_row, size_t to_row)
{
    struct cli_lag_time t = {.lag_ms = -1};
    bool known = true;
    for (size_t i = from_row; i < to_row; i++) {
        const struct cli_group_row *row = &g->rows[i];
        known &= !row->failed && (row->committed < 0 || row->lag_ms >= 0);
        t.lag_ms = MAX(t.lag_ms, row->lag_ms);
        t.stuck += row->stuck_ms > 0;
        if (row->stuck_ms > (t.longest != NULL ? t.longest->stuck_ms : 0))
            t.longest = row;
    }
    t.lag_ms = known ? t.lag_ms : -1;
    return t;
}

json_t *cli_group_stuck_json(const struct cli_group_row *row)
{
    if (row == NULL)
        return json_null();
    const struct kw_describe_groups_response_member *m = row->member;
    return json_pack("{s:o, s:i, s:I, s:I, s:o, s:o, s:o, s:i}", "topic", cli_str_json(row->topic),
                     "partition", row->partition, "unread_offset", (json_int_t)row->unread_offset,
                     "stuck_ms", (json_int_t)row->stuck_ms, "member_id",
                     m != NULL ? cli_str_json(m->member_id) : json_null(), "client_id",
                     m != NULL ? cli_str_json(m->client_id) : json_null(), "host",
                     m != NULL ? cli_str_json(cli_member_address(m)) : json_null(), "members",
                     row->members);
}
