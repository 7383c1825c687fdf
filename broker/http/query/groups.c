#include "broker/http/query/groups.h"

#include <sys/param.h>
#include <sys/resource.h>

#include "broker/admin/report/broadcast.h"
#include "proto/base/scoped.h"

enum {
    LOAD_GROUPS = 200,
    BUSY_STATES = 6, /* the number of states in which a group has members */
    /* More memory would only allow responses that are too large to be useful. */
    MEMORY_BYTES_MAX = 192 << 20,
    /* The memory budget per row; a loaded part uses about a quarter of it. */
    MEMORY_PER_ROW_BYTES = 2048,
    /* The text gets 1/6 of the memory, because it is copied once, and buffers grow by doubling. */
    TEXT_SHARE = 6,
    /* The time for all groups; Prometheus waits for 10 s by default. */
    TOTAL_MS = 6000,
};

struct walk {
    struct cli_client *client;
    struct http_groups *groups;
    uint64_t until_ms;
    uint64_t mark; /* of the gaps */
    bool ended;
    json_t *with_members; /* the ids from the first listing, which the second one repeats */
    /* The groups that are loaded, but not visited yet. */
    struct kb_arena arena;
    struct cli_group *list;
    size_t count, capacity, rows;
};

static size_t memory_bytes(void)
{
    struct rlimit data = {.rlim_cur = RLIM_INFINITY};
    (void)getrlimit(RLIMIT_DATA, &data);
    return (size_t)MIN(data.rlim_cur, MEMORY_BYTES_MAX);
}

size_t http_groups_text_bytes_max(void)
{
    return memory_bytes() / TEXT_SHARE;
}

/* Takes ownership of g, and keeps it for the visit unless it has failed, was deleted meanwhile, or
 * does not read the topic. */
static void keep(struct walk *w, struct cli_group *g)
{
    const char *topic = w->groups->topic;
    size_t rows = 0;
    w->rows += g->count + 2; /* all rows count, because the responses stay in the arena */
    for (size_t k = 0; k < g->count; k++) {
        if (topic == NULL || kw_str_is(g->rows[k].topic, topic))
            g->rows[rows++] = g->rows[k];
    }
    g->count = rows;
    bool failed = g->result != 0 || strlen(g->name) != (size_t)g->id.size;
    w->groups->incomplete |= failed;
    if (failed || g->about == NULL || (topic != NULL && rows == 0)) {
        cli_group_release(g);
        return;
    }
    /* The old id points into the listing, which may be released first. */
    g->id = kw_str_of(g->name);
    kb_array_reserve(w->list, w->count, w->capacity);
    w->list[w->count++] = *g;
}

static void visit_part(struct walk *w)
{
    struct http_groups *groups = w->groups;
    cli_groups_ends(w->client, &w->arena, w->list, w->count);
    groups->unknown_ages += cli_groups_ages(w->client, &w->arena, w->list, w->count).unknown;
    for (size_t i = 0; i < w->count && !w->ended; i++)
        w->ended = !groups->visit(groups->arg, &w->list[i]);
    groups->incomplete |= w->ended;
    w->list = cli_groups_free(w->list, w->count);
    w->count = w->capacity = w->rows = 0;
    kb_arena_release(&w->arena);
    kb_arena_init(&w->arena, CLI_ARENA_BYTES);
}

/* Call before each request, to renew the deadline. Returns false if the walk is over. */
static bool goes_on(struct walk *w)
{
    bool is_late = cli_now_ms() >= w->until_ms;
    w->groups->incomplete |= is_late;
    w->client->deadline_ms = cli_now_ms() + w->groups->timeout_ms;
    return !w->ended && !is_late;
}

static void load(struct walk *w, const struct cli_listed_group *listed, size_t count)
{
    if (count == 0 || !goes_on(w))
        return;
    if (w->client->metadata == NULL && cli_client_refresh(w->client, NULL, -1) < 0) {
        w->ended = true;
        return;
    }
    struct cli_group *loaded = cli_groups_load(w->client, &w->arena, listed, count, false);
    for (size_t i = 0; i < count; i++)
        keep(w, &loaded[i]);
    (void)kb_free(loaded);
    if (w->rows >= memory_bytes() / MEMORY_PER_ROW_BYTES)
        visit_part(w);
}

/* Loads the groups that one broker has listed. `got` is NULL if the request has failed. */
static void take_listing(struct walk *w, int32_t node_id, const struct kw_list_groups_response *got,
                         bool have_members)
{
    struct cli_listed_group listed[LOAD_GROUPS];
    size_t count = 0;
    for (int32_t i = 0; got != NULL && i < got->groups_count; i++) {
        const struct kw_str id = got->groups[i].group_id;
        if (json_object_getn(w->with_members, id.data, (size_t)id.size) != NULL)
            continue;
        if (have_members)
            (void)json_object_setn_new_nocheck(w->with_members, id.data, (size_t)id.size,
                                               json_true());
        listed[count++] = (struct cli_listed_group){&got->groups[i], node_id};
        if (count == LOAD_GROUPS) {
            load(w, listed, count);
            count = 0;
        }
    }
    load(w, listed, count);
}

static void init_request(struct kw_list_groups_request *request, struct kw_str states[BUSY_STATES],
                         bool have_members)
{
    static const char *const names[BUSY_STATES] = {
        "Stable",    "PreparingRebalance", "CompletingRebalance",
        "Assigning", "Reconciling",        "NotReady"};
    for (size_t i = 0; i < BUSY_STATES; i++)
        states[i] = kw_str_of(names[i]);
    kw_list_groups_request_init(request);
    request->states_filter = states;
    request->states_filter_count = have_members ? BUSY_STATES : 0;
}

/* Lists and loads one broker's groups. A listing can take a large part of the memory, so only one
 * is held at a time. */
static void list_at(struct walk *w, int32_t node_id, bool have_members)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct kw_list_groups_request request;
    struct kw_str states[BUSY_STATES];
    struct cli_request r = {.node_id = w->client->metadata != NULL ? node_id : CLI_ANY_NODE,
                            .api_key = KW_API_LIST_GROUPS,
                            .request = &request};
    if (!goes_on(w))
        return;
    init_request(&request, states, have_members);
    (void)cli_client_call(w->client, &arena, &r, 1);
    w->ended = r.result < 0 && w->client->metadata == NULL;
    take_listing(w, node_id, r.result == 0 ? r.response : NULL, have_members);
}

static struct walk begin(struct cli_client *c, struct http_groups *groups)
{
    struct walk w = {.client = c,
                     .groups = groups,
                     .mark = cli_gaps_mark(),
                     .until_ms = cli_now_ms() + TOTAL_MS,
                     .with_members = json_object()};
    kb_arena_init(&w.arena, CLI_ARENA_BYTES);
    return w;
}

static void end(struct walk *w)
{
    if (w->count > 0)
        visit_part(w);
    w->groups->incomplete |= cli_gaps_excuse(w->mark);
    kb_arena_release(&w->arena);
    json_decref(w->with_members);
}

void http_groups_visit_local(struct cli_client *c, int32_t node_id, struct http_groups *groups)
{
    struct walk w = begin(c, groups);
    list_at(&w, node_id, true);
    list_at(&w, node_id, false);
    end(&w);
}

int http_groups_visit_all(struct cli_client *c, struct http_groups *groups)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct kw_list_groups_request request;
    struct kw_str states[BUSY_STATES];
    struct cli_broadcast b = {.things = "groups",
                              .request = {.api_key = KW_API_LIST_GROUPS, .request = &request}};
    bool listed = false;
    init_request(&request, states, true);
    const uint64_t mark = cli_gaps_mark();
    int r = cli_broadcast(c, &arena, &b);
    groups->incomplete |= cli_gaps_excuse(mark);
    struct walk w = begin(c, groups);
    for (size_t i = 0; i < b.count; i++)
        take_listing(&w, b.calls[i].node_id, b.calls[i].response, true);
    for (size_t i = 0; i < b.count; i++) {
        listed |= b.calls[i].response != NULL && b.calls[i].error == KW_NONE;
        if (b.calls[i].response != NULL)
            list_at(&w, b.calls[i].node_id, false);
    }
    end(&w);
    return listed ? CLI_OK : r;
}

/* ---- sums ---- */

int64_t http_topic_lag(const struct cli_group *g, size_t *row)
{
    struct kw_str topic = g->rows[*row].topic;
    int64_t sum = 0;
    bool known = true;
    bool committed = false;
    bool written = false;
    for (; *row < g->count && kw_str_equal(g->rows[*row].topic, topic); ++*row) {
        const struct cli_group_row *r = &g->rows[*row];
        known = known && r->log_end >= 0 && !r->failed;
        committed |= r->committed >= 0;
        written |= r->log_end > 0;
        sum += r->committed >= 0 ? cli_group_lag(r) : 0;
    }
    return known && (committed || !written) ? sum : -1;
}

int64_t http_waiting_in(const struct cli_group *g, size_t from_row, size_t to_row)
{
    int64_t sum = 0;
    for (size_t i = from_row; i < to_row; i++)
        sum += cli_group_waiting(&g->rows[i]);
    return sum;
}
