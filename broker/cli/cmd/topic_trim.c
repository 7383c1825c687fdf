/* kvorum topic trim: deletes the oldest records of partitions. */
#include <errno.h>
#include <stdckdint.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/configs.h"
#include "broker/cli/cmd/freed_space.h"
#include "broker/cli/cmd/group/changes.h"
#include "broker/cli/cmd/selection.h"
#include "proto/base/scoped.h"

static const char FAILURE[] = "cannot trim";

struct item {
    const struct cli_group_row *row; /* has log_start and log_end as the plan saw them */
    struct kb_uuid topic_id;
    int64_t target; /* the new log start offset */
    int32_t leader;
    int result; /* 0, a negative errno or a Kafka error; -EINPROGRESS before the first request */
};

struct trim {
    struct cli_client *client;
    struct kb_arena *arena;
    struct cli_group partitions;
    struct item *items; /* one for each of the partitions */
    int64_t time_ms;    /* -1: by offset */
    int64_t records;    /* to delete; offsets without a record count too */
    size_t affected;
    struct cli_freed freed;
    bool applied;
};

static int read_options(const struct cli_args *args, int64_t *ret_time_ms)
{
    *ret_time_ms = -1;
    if (CLI_GIVEN(args, records.offset) == CLI_GIVEN(args, records.from_timestamp)) {
        cli_error("give either --before-offset or --before-time");
        return CLI_USAGE;
    }
    const char *text = args->records.from_timestamp;
    return text == NULL || cli_read_time("--before-time", text, ret_time_ms) ? CLI_OK : CLI_USAGE;
}

static int fail_partition(const struct cli_group_row *row, int result)
{
    char what[320];
    struct kw_str remedy = kw_str_null();
    (void)snprintf(what, sizeof(what), "%s %.*s-%d", FAILURE, CLI_STR(row->topic), row->partition);
    if (result < 0) {
        cli_error("%s: the request to its leader failed (%s). Run the command again, or see: "
                  "kvorum status",
                  what, cli_result_text(result));
        return result == -ETIMEDOUT ? CLI_TIMEOUT : CLI_FAILED;
    }
    if (result == KW_POLICY_VIOLATION)
        remedy = KW_STR("the topic's cleanup.policy lacks delete, or the topic is read-only while "
                        "it is mirrored or restored");
    return cli_kafka_fail(what, (int16_t)result, remedy);
}

/* ---- the plan ---- */

static int64_t target_of(const struct trim *t, const struct cli_group_row *row, int64_t found)
{
    const struct cli_args *args = t->client->args;
    if (t->time_ms >= 0)
        return cli_reset_target(CLI_RESET_DATETIME, 0, found, row);
    if (args->records.last > 0)
        return cli_reset_target(CLI_RESET_OFFSET, row->log_end - args->records.last, -1, row);
    return args->records.offset == CLI_LATEST
               ? row->log_end
               : cli_reset_target(CLI_RESET_OFFSET, args->records.offset, -1, row);
}

static int plan_item(struct trim *t, struct item *item, const struct cli_offset *found)
{
    const struct cli_group_row *row = item->row;
    if (found->result != 0 || row->log_start < 0 || row->log_end < 0)
        return fail_partition(row, found->result != 0 ? found->result : KW_LEADER_NOT_AVAILABLE);
    /* A mistyped offset must not empty the partition. */
    if (t->client->args->records.offset > row->log_end) {
        cli_error("%s %.*s-%d: it ends at offset %" PRId64
                  " (OFFSET_OUT_OF_RANGE). To delete all records, use --before-offset end",
                  FAILURE, CLI_STR(row->topic), row->partition, row->log_end);
        return CLI_FAILED;
    }
    item->target = target_of(t, row, found->offset);
    if (item->target > row->log_start) {
        item->result = -EINPROGRESS;
        t->affected++;
        if (ckd_add(&t->records, t->records, item->target - row->log_start))
            t->records = INT64_MAX;
    }
    return CLI_OK;
}

/* False also if the user may not read the config: trimming needs only Delete on the topic. */
static bool is_only_compacted(const struct trim *t, struct kw_str topic)
{
    CLI_GAPS_EXCUSED; /* the leader refuses such a topic too */
    return kw_str_is(kw_str_of(cli_config_fetch(t->client, t->arena, topic, "cleanup.policy")),
                     "compact");
}

static int note_topics(struct trim *t)
{
    t->items = kb_new_array(struct item, t->partitions.count);
    for (size_t i = 0; i < t->partitions.count; i++) {
        const struct cli_group_row *row = &t->partitions.rows[i];
        const struct kw_metadata_response_topic *topic = cli_client_topic(t->client, row->topic);
        if (topic->is_internal) {
            cli_error("%s %.*s: it is an internal topic", FAILURE, CLI_STR(row->topic));
            return CLI_FAILED;
        }
        t->items[i] = (struct item){.row = row, .topic_id = topic->topic_id};
    }
    for (size_t i = 0; i < t->partitions.count; i++) {
        const struct cli_group_row *row = &t->partitions.rows[i];
        if ((i == 0 || !kw_str_equal(row[-1].topic, row->topic)) &&
            is_only_compacted(t, row->topic))
            return fail_partition(row, KW_POLICY_VIOLATION);
    }
    return CLI_OK;
}

/* The ends are read before the time is looked up, so that no record that arrives meanwhile goes. */
static int make_plan(struct trim *t)
{
    size_t count = t->partitions.count;
    struct cli_offset *found = kb_new_array(struct cli_offset, count);
    int r = CLI_OK;
    cli_group_ends(t->client, t->arena, &t->partitions, true);
    for (size_t i = 0; i < count; i++)
        found[i] = (struct cli_offset){.topic = t->items[i].row->topic,
                                       .partition = t->items[i].row->partition,
                                       .timestamp = t->time_ms};
    if (t->time_ms >= 0)
        cli_offsets_fetch(t->client, t->arena, found, count, true);
    for (size_t i = 0; r == CLI_OK && i < count; i++)
        r = plan_item(t, &t->items[i], &found[i]);
    (void)kb_free(found);
    return r;
}

static void estimate_space(struct trim *t)
{
    struct cli_deletion *list = kb_new_array(struct cli_deletion, t->affected + 1);
    size_t count = 0;
    for (const struct item *item = t->items; item < t->items + t->partitions.count; item++) {
        if (item->target > item->row->log_start)
            list[count++] = (struct cli_deletion){.topic = item->row->topic,
                                                  .partition = item->row->partition,
                                                  .start = item->row->log_start,
                                                  .target = item->target,
                                                  .end = item->row->log_end,
                                                  .sum = &t->freed};
    }
    cli_freed_estimate(t->client, t->arena, list, count);
    (void)kb_free(list);
}

static const char *status_of(const struct trim *t, const struct item *item)
{
    if (item->target <= item->row->log_start)
        return "not needed";
    if (!t->applied)
        return "planned";
    return item->result == 0  ? "done"
           : item->result < 0 ? "failed"
                              : kw_error_name((int16_t)item->result);
}

static void print_items(const struct trim *t)
{
    static const struct cli_column columns[] = {
        {"TOPIC", "topic"},      {">PARTITION", "partition"},
        {">LOG-START", "from"},  {">NEW-START", "to"},
        {">LOG-END", "log_end"}, {">DELETES"},
        {"STATUS", "status"},    {NULL}};
    json_t *list = json_array();
    for (size_t i = 0; i < t->partitions.count; i++) {
        const struct item *item = &t->items[i];
        const struct cli_group_row *row = item->row;
        json_t *o = cli_row_add(list, "{s:o, s:i, s:I, s:I, s:I, s:s}", "topic",
                                cli_str_json(row->topic), "partition", row->partition, "from",
                                (json_int_t)row->log_start, "to", (json_int_t)item->target,
                                "log_end", (json_int_t)row->log_end, "status", status_of(t, item));
        cli_row_cell(t->client->args, o, "DELETES", "%" PRId64, item->target - row->log_start);
    }
    json_t *report = json_pack("{s:b, s:o}", "applied", t->applied, "partitions", list);
    cli_freed_json(&t->freed, report);
    cli_report_print(t->client->args, "partitions", columns, report);
    if (t->applied || t->affected == 0 || t->client->args->json)
        return;
    KB_SCOPED_BUF text = {0};
    cli_freed_describe(&t->freed, &text);
    cli_say(t->client->args, "%.*s", (int)text.size, (const char *)text.data);
}

/* ---- carrying it out ---- */

static bool is_open(const struct item *item)
{
    return item->result != 0 && cli_retriable(item->result);
}

/* DeleteRecords names topics, and a name may have gone to a new topic since the plan. */
static void find_leader(const struct trim *t, struct item *item)
{
    const struct kw_metadata_response_topic *topic = cli_client_topic(t->client, item->row->topic);
    const struct kw_metadata_response_partition *p = cli_client_partition(topic,
                                                                          item->row->partition);
    item->leader = -1;
    if (!is_open(item))
        return;
    if (p == NULL || !kb_uuid_equal(&topic->topic_id, &item->topic_id))
        item->result = KW_UNKNOWN_TOPIC_ID;
    else if (p->leader_id < 0)
        item->result = KW_LEADER_NOT_AVAILABLE;
    else
        item->leader = p->leader_id;
}

/* NULL if the leader has nothing to do, or the arena is full. */
static const struct kw_delete_records_request *make_request(const struct trim *t, int32_t leader)
{
    size_t count = 0;
    for (size_t i = 0; i < t->partitions.count; i++)
        count += t->items[i].leader == leader;
    struct kw_delete_records_request *r = kb_arena_new(t->arena, struct kw_delete_records_request);
    struct kw_delete_records_request_topic *topics =
        kb_arena_new_array(t->arena, struct kw_delete_records_request_topic, count);
    struct kw_delete_records_request_partition *next =
        kb_arena_new_array(t->arena, struct kw_delete_records_request_partition, count);
    if (count == 0 || r == NULL || topics == NULL || next == NULL)
        return NULL;
    *r = (struct kw_delete_records_request){.topics = topics,
                                            .timeout_ms = cli_server_timeout_ms(t->client)};
    for (size_t i = 0; i < t->partitions.count; i++) {
        const struct item *item = &t->items[i];
        if (item->leader != leader)
            continue;
        if (r->topics_count == 0 ||
            !kw_str_equal(topics[r->topics_count - 1].name, item->row->topic))
            topics[r->topics_count++] = (struct kw_delete_records_request_topic){
                .name = item->row->topic, .partitions = next};
        *next++ = (struct kw_delete_records_request_partition){
            .partition_index = item->row->partition, .offset = item->target};
        topics[r->topics_count - 1].partitions_count++;
    }
    return r;
}

static int result_of(const struct cli_request *call, const struct cli_group_row *row)
{
    const struct kw_delete_records_response *got = call->response;
    for (int32_t i = 0; got != NULL && i < got->topics_count; i++) {
        const struct kw_delete_records_response_topic *topic = &got->topics[i];
        int32_t count = kw_str_equal(topic->name, row->topic) ? topic->partitions_count : 0;
        for (int32_t k = 0; k < count; k++) {
            if (topic->partitions[k].partition_index == row->partition)
                return topic->partitions[k].error_code;
        }
    }
    return call->result < 0 ? call->result : -EPROTO;
}

/* One request to each leader. Returns whether another attempt may help. */
static bool attempt(struct trim *t)
{
    const struct kw_metadata_response *m = t->client->metadata;
    struct cli_request *calls = kb_new_array(struct cli_request, (size_t)m->brokers_count);
    size_t count = 0;
    bool again = false;
    for (size_t i = 0; i < t->partitions.count; i++)
        find_leader(t, &t->items[i]);
    for (int32_t i = 0; i < m->brokers_count; i++) {
        int32_t id = m->brokers[i].node_id;
        calls[count] = (struct cli_request){.node_id = id,
                                            .api_key = KW_API_DELETE_RECORDS,
                                            .request = id >= 0 ? make_request(t, id) : NULL};
        count += calls[count].request != NULL;
    }
    (void)cli_client_call(t->client, t->arena, calls, count);
    for (size_t i = 0; i < t->partitions.count; i++) {
        struct item *item = &t->items[i];
        for (size_t k = 0; k < count; k++) {
            if (calls[k].node_id == item->leader)
                item->result = result_of(&calls[k], item->row);
        }
        if (item->result == -EINPROGRESS)
            item->result = KW_LEADER_NOT_AVAILABLE;
        again |= is_open(item);
    }
    (void)kb_free(calls);
    return again;
}

static int carry_out(struct trim *t)
{
    struct cli_client *c = t->client;
    const struct item *reported = NULL;
    cli_client_renew(c);
    int r = cli_refresh_for(c, FAILURE, NULL, 0);
    if (r != CLI_OK)
        return r;
    while (attempt(t) && cli_client_pause(c) && cli_client_refresh(c, NULL, -1) == 0)
        continue;
    t->applied = true;
    for (size_t i = 0; i < t->partitions.count; i++) {
        const struct item *item = &t->items[i];
        if (item->result == 0 || (reported != NULL && reported->result == item->result &&
                                  kw_str_equal(reported->row->topic, item->row->topic)))
            continue;
        int code = fail_partition(item->row, item->result);
        r = r == CLI_OK ? code : r;
        reported = item;
    }
    return r;
}

static int confirm_and_trim(struct trim *t)
{
    const struct cli_args *args = t->client->args;
    int r = CLI_OK;
    bool asks = !args->dry_run && t->affected > 0;
    bool shows_plan = asks && !args->yes && !args->json;
    if (shows_plan)
        print_items(t);
    if (asks)
        r = cli_confirm(args,
                        "This permanently deletes up to %" PRId64
                        " record%s from %zu partition%s. The trash does not keep them.",
                        t->records, CLI_PLURAL(t->records), t->affected, CLI_PLURAL(t->affected));
    if (asks && r == CLI_OK)
        r = carry_out(t);
    if (t->applied || !shows_plan)
        print_items(t);
    return r;
}

int cli_topic_trim(struct cli_client *c, struct kb_arena *arena)
{
    struct trim t = {.client = c, .arena = arena};
    int r = read_options(c->args, &t.time_ms);
    if (r == CLI_OK)
        r = cli_refresh_for(c, FAILURE, NULL, 0);
    if (r == CLI_OK)
        r = cli_select_partitions(c, arena, c->args->operands, c->args->operands_count,
                                  &t.partitions);
    if (r == CLI_OK)
        r = note_topics(&t);
    if (r == CLI_OK)
        r = make_plan(&t);
    if (r == CLI_OK) {
        estimate_space(&t);
        r = confirm_and_trim(&t);
    }
    (void)kb_free(t.items);
    cli_group_release(&t.partitions);
    return r;
}
