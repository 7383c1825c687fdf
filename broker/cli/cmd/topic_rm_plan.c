/* What kvorum topic rm tells before it deletes. */
#include "broker/admin/report/floor.h"
#include "broker/admin/report/group.h"
#include "broker/cli/cmd/trash.h"
#include "proto/base/scoped.h"
#include "proto/cluster/registry.h"

enum {
    OFFSETS_BY_NAME_CAP = 9,
    PARTITIONS_PER_REQUEST = 50000,
    GROUPS_NAMED_MAX = 5,
};

/* ---- the groups with offsets in a topic ---- */

static void take_groups(const struct kw_offset_fetch_response *got, json_t *names)
{
    for (int32_t i = 0; i < got->groups_count; i++) {
        const struct kw_offset_fetch_response_group *g = &got->groups[i];
        bool committed = false;
        for (int32_t k = 0; g->topics_count == 1 && k < g->topics[0].partitions_count; k++)
            committed = committed || g->topics[0].partitions[k].committed_offset >= 0;
        if (committed)
            (void)json_array_append_new(names, cli_str_json(g->group_id));
    }
}

struct groups {
    struct cli_listed_group *list;
    size_t count;
    bool complete;
};

/* Asks one coordinator about its groups from *next on, and moves *next past them. */
static void ask_coordinator(struct cli_client *c, const struct groups *all, int32_t node_id,
                            struct kw_offset_fetch_request_group_topic *topic, size_t *next,
                            json_t *names)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct kw_offset_fetch_request request;
    struct cli_request r = {.node_id = node_id,
                            .api_key = KW_API_OFFSET_FETCH,
                            .version_cap = OFFSETS_BY_NAME_CAP,
                            .request = &request};
    int32_t most = PARTITIONS_PER_REQUEST / (topic->partition_indexes_count + 1) + 1;
    kw_offset_fetch_request_init(&request);
    request.groups = kb_arena_new_array(&arena, struct kw_offset_fetch_request_group, (size_t)most);
    for (; *next < all->count && request.groups_count < most; ++*next) {
        if (all->list[*next].node_id != node_id)
            continue;
        struct kw_offset_fetch_request_group *g = &request.groups[request.groups_count++];
        kw_offset_fetch_request_group_init(g);
        g->group_id = all->list[*next].group->group_id;
        g->topics = topic;
        g->topics_count = 1;
    }
    if (request.groups_count > 0 && cli_client_call(c, &arena, &r, 1) == 0)
        take_groups(r.response, names);
}

static json_t *groups_of(struct cli_client *c, struct kb_arena *arena, const struct groups *all,
                         const struct kw_metadata_response_topic *t)
{
    struct kw_offset_fetch_request_group_topic topic;
    json_t *names = json_array();
    kw_offset_fetch_request_group_topic_init(&topic);
    topic.name = t->name;
    topic.partition_indexes = kb_arena_new_array(arena, int32_t, (size_t)t->partitions_count);
    for (int32_t i = 0; i < t->partitions_count; i++)
        topic.partition_indexes[topic.partition_indexes_count++] = t->partitions[i].partition_index;
    for (int32_t i = 0; i < c->metadata->brokers_count; i++) {
        for (size_t next = 0; next < all->count;)
            ask_coordinator(c, all, c->metadata->brokers[i].node_id, &topic, &next, names);
    }
    return names;
}

/* ---- the text ---- */

static const char *what_else_is_lost(const char *topic)
{
    if (strcmp(topic, "__consumer_offsets") == 0)
        return "All groups lose their members and their offsets in every topic, so consumers start "
               "again by auto.offset.reset.";
    if (strcmp(topic, "__transaction_state") == 0)
        return "All transactional ids are forgotten. Their producers fail, and their open "
               "transactions hang and block read_committed consumers.";
    if (strcmp(topic, "__share_group_state") == 0)
        return "All share groups lose their positions and acknowledgements, so records are skipped "
               "or delivered again.";
    if (strcmp(topic, KC_REGISTRY_TOPIC) == 0)
        return "The schema registry loses all its schemas, so applications can no longer encode or "
               "decode the records of any topic that uses them.";
    return NULL;
}

static void describe_groups(const json_t *names, struct kb_buf *text)
{
    size_t count = json_array_size(names);
    if (count > 0)
        kb_buf_printf(text, "; %s", count == 1 ? "group" : "groups");
    for (size_t i = 0; i < count && i < GROUPS_NAMED_MAX; i++) {
        kb_buf_append_str(text, i > 0 ? ", " : " ");
        kw_escape_controls(kw_str_of(json_string_value(json_array_get(names, i))), text);
    }
    if (count > GROUPS_NAMED_MAX)
        kb_buf_printf(text, " and %zu more", count - GROUPS_NAMED_MAX);
}

static void describe_trash(const struct cli_args *args, const struct cli_trash *trash,
                           struct kb_buf *text)
{
    if (args->topic.purge || trash->listed == NULL || trash->listed->retention_ms == 0) {
        kb_buf_append_str(text, " This cannot be undone.");
        return;
    }
    int64_t minutes = trash->listed->retention_ms / 60000;
    if (minutes >= 120)
        kb_buf_printf(text, " For %" PRId64 " hours,", minutes / 60);
    else
        kb_buf_printf(text, " For %" PRId64 " seconds,", trash->listed->retention_ms / 1000);
    kb_buf_append_str(text, " kvorum topic restore can undo it");
    for (size_t i = 0; i < trash->count; i++) {
        if (trash->brokers[i] != NULL && trash->brokers[i]->short_of_space) {
            kb_buf_printf(text, ", but node %d is short of space and erases its copy at once",
                          trash->ids[i]);
            break;
        }
    }
    kb_buf_append_str(text, ".");
}

static json_t *describe_topic(struct cli_client *c, struct kb_arena *arena,
                              const struct cli_trash *trash, const struct groups *groups,
                              const char *name, struct kb_buf *text)
{
    const struct kw_metadata_response_topic *t = cli_client_topic(c, kw_str_of(name));
    const Kvorum__TrashTopic *live = trash->listed != NULL && !trash->partial
                                         ? cli_trash_live(trash->listed, name)
                                         : NULL;
    int32_t partitions = t != NULL ? t->partitions_count : 0;
    uint64_t bytes = live != NULL ? cli_trash_size(trash, live) : 0;
    const uint64_t mark = cli_gaps_mark();
    json_auto_t *names = t != NULL ? groups_of(c, arena, groups, t) : json_array();
    const bool is_known = c->metadata != NULL &&
                          (t != NULL ? t->error_code : c->metadata->error_code) == KW_NONE;
    const bool knows_groups = !cli_gaps_excuse(mark) && groups->complete && is_known;
    if (!is_known)
        kb_buf_printf(text, "\"%s\" (its partitions are unknown", name);
    else
        kb_buf_printf(text, "\"%s\" (%d partition%s", name, partitions, CLI_PLURAL(partitions));
    if (live != NULL)
        kb_buf_printf(text, "; %s on all replicas", CLI_BYTES_TEXT(bytes));
    describe_groups(names, text);
    kb_buf_append_str(text, knows_groups ? ")" : "; not all groups could be checked)");
    return json_pack("{s:o, s:o, s:O, s:b, s:s?}", "partitions",
                     cli_number_json(is_known, partitions), "size_bytes",
                     live != NULL ? json_integer((json_int_t)bytes) : json_null(), "groups", names,
                     "groups_complete", knows_groups, "also_lost", what_else_is_lost(name));
}

char *cli_topic_rm_plan(struct cli_client *c, struct kb_arena *arena, json_t **ret_json)
{
    const struct cli_args *args = c->args;
    struct cli_trash trash = {0};
    struct groups groups = {0};
    struct kb_buf text = {0};
    CLI_GAPS_EXCUSED; /* the plan says what is unknown */
    if (cli_is_kvorum(c, arena) &&
        cli_trash_load(c, arena, args->operands, args->operands_count, &trash) != CLI_OK)
        trash = (struct cli_trash){0};
    groups.complete = cli_groups_list(c, arena, &groups.list, &groups.count) == CLI_OK;
    cli_client_renew(c);
    groups.complete &= cli_client_refresh(c, NULL, -1) == 0;
    *ret_json = json_object();
    kb_buf_append_str(&text, "This deletes ");
    for (size_t i = 0; i < args->operands_count; i++) {
        kb_buf_append_str(&text, i > 0 ? ", " : "");
        (void)json_object_set_new(
            *ret_json, args->operands[i],
            describe_topic(c, arena, &trash, &groups, args->operands[i], &text));
    }
    kb_buf_append_str(&text, " with all records.");
    for (size_t i = 0; i < args->operands_count; i++) {
        if (what_else_is_lost(args->operands[i]) != NULL)
            kb_buf_printf(&text, " %s is an internal topic. %s", args->operands[i],
                          what_else_is_lost(args->operands[i]));
    }
    describe_trash(args, &trash, &text);
    kb_buf_append(&text, "", 1);
    return (char *)text.data;
}
