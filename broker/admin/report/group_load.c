/* Groups as their coordinators know them. */
#include <errno.h>
#include <stdlib.h>

#include "broker/admin/report/broadcast.h"
#include "broker/admin/report/group.h"
#include "proto/base/crc32c.h"

enum { LIST_CAP = 5 };

/* ---- rows -------------------------------------------------------------------------------------
 */

struct cli_group_row *cli_group_row(struct cli_group *g, struct kw_str topic, int32_t partition)
{
    uint64_t hash = (uint64_t)kb_crc32c(0, topic.data, (size_t)topic.size) << 32 |
                    (uint32_t)partition;
    bool seen = kb_map_put(&g->seen_, hash, g) != NULL;
    for (size_t i = 0; seen && i < g->count; i++) {
        struct cli_group_row *row = &g->rows[g->found_++ % g->count];
        if (row->partition == partition && kw_str_equal(row->topic, topic))
            return row;
    }
    kb_array_reserve(g->rows, g->count, g->capacity);
    g->rows[g->count] = (struct cli_group_row){.topic = topic,
                                               .partition = partition,
                                               .committed = -1,
                                               .log_start = -1,
                                               .log_end = -1,
                                               .lag_ms = -1,
                                               .unread_offset = -1,
                                               .stuck_ms = -1};
    return &g->rows[g->count++];
}

void cli_group_assign(struct cli_group *g, const struct kw_describe_groups_response_member *member,
                      struct kw_str topic, const int32_t *partitions, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        struct cli_group_row *row = cli_group_row(g, topic, partitions[i]);
        row->member = member;
        row->members++;
    }
}

const char *cli_group_type_name(const struct cli_group *g)
{
    static const char *const names[] = {"classic", "consumer", "share", "streams"};
    return names[g->type];
}

static int by_partition(const void *a, const void *b)
{
    const struct cli_group_row *x = a;
    const struct cli_group_row *y = b;
    int r = kw_str_compare(x->topic, y->topic);
    return r != 0 ? r : (x->partition > y->partition) - (x->partition < y->partition);
}

void cli_group_sort(struct cli_group *g)
{
    if (g->count > 0)
        qsort(g->rows, g->count, sizeof(g->rows[0]), by_partition);
}

void cli_group_release(struct cli_group *g)
{
    g->rows = kb_free(g->rows);
    kb_map_release(&g->seen_);
    g->count = g->capacity = 0;
}

void cli_group_ends(struct cli_client *c, struct kb_arena *arena, struct cli_group *g, bool patient)
{
    static const int64_t kinds[] = {CLI_EARLIEST, CLI_LATEST};
    struct cli_offset *list = kb_new_array(struct cli_offset, g->count);
    for (size_t kind = 0; kind < 2; kind++) {
        for (size_t i = 0; i < g->count; i++)
            list[i] = (struct cli_offset){.topic = g->rows[i].topic,
                                          .partition = g->rows[i].partition,
                                          .timestamp = kinds[kind]};
        cli_offsets_fetch(c, arena, list, g->count, patient);
        for (size_t i = 0; i < g->count; i++) {
            if (list[i].result == 0 && kind == 0)
                g->rows[i].log_start = list[i].offset;
            else if (list[i].result == 0)
                g->rows[i].log_end = list[i].offset;
            g->rows[i].waiting = list[i].waiting;
        }
    }
    (void)kb_free(list);
}

/* ---- one group --------------------------------------------------------------------------------
 */

int cli_group_load(struct cli_client *c, struct kb_arena *arena, const char *name,
                   struct cli_group *ret)
{
    struct cli_request r;
    char what[320];
    int result = 0;
    *ret = (struct cli_group){0};
    do {
        cli_group_release(ret);
        *ret = (struct cli_group){.name = name, .id = kw_str_of(name)};
        r = (struct cli_request){.node_id = CLI_ANY_NODE, .api_key = KW_API_FIND_COORDINATOR};
        result = r.result = cli_client_coordinator(c, name, &ret->coordinator);
        if (result != 0)
            break;
        cli_groups_fetch(c, arena, ret, 1, false);
        r = (struct cli_request){.node_id = ret->coordinator, .api_key = ret->last_api};
        result = r.result = ret->result;
    } while (result != 0 && cli_retriable(result) && cli_client_pause(c));
    (void)snprintf(what, sizeof(what), "cannot describe group \"%s\"", name);
    if (result == 0)
        return CLI_OK;
    cli_group_release(ret);
    if (result > 0)
        return cli_kafka_fail(what, (int16_t)result, kw_str_null());
    return cli_client_fail(c, what, &r);
}

/* ---- all groups -------------------------------------------------------------------------------
 */

static int by_name(const void *a, const void *b)
{
    const struct cli_listed_group *x = a;
    const struct cli_listed_group *y = b;
    return kw_str_compare(x->group->group_id, y->group->group_id);
}

int cli_groups_list(struct cli_client *c, struct kb_arena *arena, struct cli_listed_group **ret,
                    size_t *ret_count)
{
    struct kw_list_groups_request request;
    struct cli_broadcast b = {
        .things = "groups",
        .request = {.api_key = KW_API_LIST_GROUPS, .version_cap = LIST_CAP, .request = &request}};
    size_t total = 0;
    *ret_count = 0;
    kw_list_groups_request_init(&request);
    int r = cli_broadcast(c, arena, &b);
    for (size_t i = 0; i < b.count; i++) {
        const struct kw_list_groups_response *got = b.calls[i].response;
        total += got != NULL ? (size_t)got->groups_count : 0;
    }
    *ret = kb_arena_new_array(arena, struct cli_listed_group, total + 1);
    for (size_t i = 0; *ret != NULL && i < b.count; i++) {
        const struct kw_list_groups_response *got = b.calls[i].response;
        for (int32_t k = 0; got != NULL && k < got->groups_count; k++)
            (*ret)[(*ret_count)++] = (struct cli_listed_group){&got->groups[k], b.calls[i].node_id};
    }
    if (*ret_count > 0)
        qsort(*ret, *ret_count, sizeof(**ret), by_name);
    return r;
}

int cli_group_missing(struct cli_client *c, struct kb_arena *arena, const char *name)
{
    struct cli_nearest near = {.word = name};
    struct cli_listed_group *list = NULL;
    size_t count = 0;
    if (cli_groups_list(c, arena, &list, &count) == CLI_OK) {
        for (size_t i = 0; i < count; i++) {
            struct kw_str id = list[i].group->group_id;
            const char *other = kb_arena_strndup(arena, id.data, (size_t)id.size);
            if (other != NULL)
                cli_nearest_offer(&near, other);
        }
    }
    cli_error("group \"%s\" does not exist (GROUP_ID_NOT_FOUND).%s List: kvorum group ls", name,
              cli_nearest_text(&near));
    return CLI_NOT_FOUND;
}

int64_t cli_group_lag(const struct cli_group_row *row)
{
    if (row->is_share)
        return row->share_lag;
    if (row->committed < 0 || row->log_end < 0)
        return -1;
    return row->log_end > row->committed ? row->log_end - row->committed : 0;
}

int64_t cli_group_total_lag(const struct cli_group *g)
{
    int64_t sum = 0;
    for (size_t i = 0; i < g->count; i++) {
        int64_t lag = cli_group_lag(&g->rows[i]);
        sum += lag > 0 ? lag : 0;
    }
    return sum;
}

int64_t cli_group_total_waiting(const struct cli_group *g)
{
    int64_t sum = 0;
    for (size_t i = 0; i < g->count; i++)
        sum += cli_group_waiting(&g->rows[i]);
    return sum;
}

bool cli_group_total_lag_is_known(const struct cli_group *g)
{
    bool any = false;
    for (size_t i = 0; i < g->count; i++) {
        const struct cli_group_row *row = &g->rows[i];
        bool has_lag = cli_group_lag(row) >= 0;
        if (row->failed || row->log_end < 0 || (row->committed >= 0 && !has_lag))
            return false;
        any |= has_lag;
    }
    return any;
}

json_t *cli_group_rebalance_json(const struct cli_group *g)
{
    if (g->rebalance_reason.size <= 0)
        return json_null();
    return json_pack("{s:o, s:I}", "reason", cli_str_json(g->rebalance_reason), "time_ms",
                     (json_int_t)g->rebalance_wall_ms);
}
