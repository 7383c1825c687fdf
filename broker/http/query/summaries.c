/* Columns that the console adds to the lists of the admin command, each for all rows at once. */
#include "broker/cli/cmd/configs.h"
#include "broker/admin/report/txn.h"
#include "broker/http/query/private.h"

bool http_lacks_coordinator(const struct cli_client *c, const char *topic)
{
    const struct kw_metadata_response_topic *t = cli_client_topic(c, kw_str_of(topic));
    for (int32_t i = 0; t != NULL && i < t->partitions_count; i++) {
        if (t->partitions[i].leader_id < 0)
            return true;
    }
    return false;
}

/* ---- topics ---- */

/* A new array, for all partitions in the order of the metadata. */
static struct cli_offset *list_offsets(struct cli_client *c, struct kb_arena *arena,
                                       int64_t timestamp)
{
    struct cli_offset *list = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (int32_t i = 0; i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            kb_array_reserve(list, count, capacity);
            list[count++] = (struct cli_offset){.topic = t->name,
                                                .partition = t->partitions[k].partition_index,
                                                .timestamp = timestamp};
        }
    }
    cli_offsets_fetch(c, arena, list, count, false); /* impatient, so the metadata stays */
    return list;
}

static int print_contents(struct cli_client *c, struct kb_arena *arena)
{
    int r = cli_refresh_for(c, "cannot list topics", NULL, 0);
    if (r != CLI_OK)
        return r;
    CLI_GAPS_EXCUSED; /* such values are null */
    struct cli_topic_config *policies = kb_new_array(struct cli_topic_config,
                                                     (size_t)c->metadata->topics_count);
    for (int32_t i = 0; i < c->metadata->topics_count; i++)
        policies[i].topic = c->metadata->topics[i].name;
    cli_configs_fetch(c, arena, policies, (size_t)c->metadata->topics_count, "cleanup.policy");
    struct cli_offset *starts = list_offsets(c, arena, CLI_EARLIEST);
    struct cli_offset *ends = list_offsets(c, arena, CLI_LATEST);
    json_t *topics = json_array();
    size_t at = 0;
    for (int32_t i = 0; i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        json_int_t offsets = 0;
        bool known = t->error_code == KW_NONE;
        for (int32_t k = 0; k < t->partitions_count; k++, at++) {
            known = known && starts[at].result == 0 && ends[at].result == 0;
            offsets += known && ends[at].offset > starts[at].offset
                           ? ends[at].offset - starts[at].offset
                           : 0;
        }
        (void)json_array_append_new(
            topics, json_pack("{s:o, s:o, s:o}", "name", cli_str_json(t->name), "offsets",
                              known ? json_integer(offsets) : json_null(), "cleanup_policy",
                              cli_text_json(policies[i].value)));
    }
    cli_json_print(c->args, json_pack("{s:o}", "topics", topics));
    (void)kb_free(policies);
    (void)kb_free(starts);
    (void)kb_free(ends);
    return CLI_OK;
}

int http_query_contents(const struct cli_args *args, const json_t *params)
{
    return cli_with_client(args, print_contents);
}

/* ---- transactions ---- */

static bool is_open(struct kw_str state)
{
    return kw_str_is(state, "Ongoing") || kw_str_is(state, "PrepareCommit") ||
           kw_str_is(state, "PrepareAbort");
}

static json_t *open_json(const struct kw_describe_transactions_response_transaction_state *t)
{
    int64_t age_ms = cli_wall_ms() - t->transaction_start_time_ms;
    json_t *topics = json_array();
    for (int32_t i = 0; i < t->topics_count; i++)
        (void)json_array_append_new(topics, cli_str_json(t->topics[i].topic));
    return json_pack("{s:o, s:I, s:i, s:o}", "transactional_id", cli_str_json(t->transactional_id),
                     "age_ms", (json_int_t)(age_ms > 0 ? age_ms : 0), "timeout_ms",
                     t->transaction_timeout_ms, "topics", topics);
}

/* Append the open transactions of one coordinator. */
static void describe_open(struct cli_client *c, struct kb_arena *arena, int32_t node_id,
                          const struct cli_listed_txn *txns, size_t count, json_t *list)
{
    struct kw_describe_transactions_request request = {
        .transactional_ids = kb_new_array(struct kw_str, count + 1)};
    struct cli_request r = {
        .node_id = node_id, .api_key = KW_API_DESCRIBE_TRANSACTIONS, .request = &request};
    for (size_t i = 0; i < count; i++) {
        if (txns[i].coordinator == node_id && is_open(txns[i].about->transaction_state))
            request.transactional_ids[request.transactional_ids_count++] =
                txns[i].about->transactional_id;
    }
    if (request.transactional_ids_count > 0)
        (void)cli_client_call(c, arena, &r, 1);
    const struct kw_describe_transactions_response *got = r.response;
    for (int32_t i = 0; got != NULL && i < got->transaction_states_count; i++) {
        const struct kw_describe_transactions_response_transaction_state *t =
            &got->transaction_states[i];
        if (is_open(t->transaction_state) && t->transaction_start_time_ms >= 0)
            (void)json_array_append_new(list, open_json(t));
    }
    (void)kb_free(request.transactional_ids);
}

static int print_open_transactions(struct cli_client *c, struct kb_arena *arena)
{
    struct cli_listed_txn *txns = NULL;
    size_t count = 0;
    const uint64_t mark = cli_gaps_mark();
    int r = cli_txns_list(c, arena, -1, &txns, &count);
    if (r != CLI_OK && count == 0)
        return r;
    bool complete = r == CLI_OK && !http_lacks_coordinator(c, "__transaction_state");
    json_t *list = json_array();
    for (int32_t i = 0; c->metadata != NULL && i < c->metadata->brokers_count; i++)
        describe_open(c, arena, c->metadata->brokers[i].node_id, txns, count, list);
    complete &= !cli_gaps_excuse(mark);
    cli_json_print(c->args, json_pack("{s:o, s:b}", "transactions", list, "complete", complete));
    return CLI_OK;
}

int http_query_open_transactions(const struct cli_args *args, const json_t *params)
{
    return cli_with_client(args, print_open_transactions);
}
