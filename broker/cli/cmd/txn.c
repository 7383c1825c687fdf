/* kvorum txn ls, and describe and abort by transactional id. */
#include "broker/admin/report/txn.h"

#include "broker/cli/cmd/cmd.h"

int cli_txn_ls(struct cli_client *c, struct kb_arena *arena)
{
    static const struct cli_column columns[] = {{"TRANSACTIONAL-ID", "transactional_id"},
                                                {"STATE", "state"},
                                                {">PRODUCER-ID", "producer_id"},
                                                {">COORDINATOR", "coordinator_id"},
                                                {NULL}};
    struct cli_listed_txn *txns = NULL;
    size_t count = 0;
    int r = cli_txns_list(c, arena, -1, &txns, &count);
    if (r != CLI_OK && count == 0)
        return r;
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        const struct kw_list_transactions_response_transaction_state *a = txns[i].about;
        cli_row_add(list, "{s:o, s:o, s:I, s:i}", "transactional_id",
                    cli_str_json(a->transactional_id), "state", cli_str_json(a->transaction_state),
                    "producer_id", (json_int_t)a->producer_id, "coordinator_id",
                    txns[i].coordinator);
    }
    cli_list_print(c->args, "transactions", columns, list);
    return r;
}

static void partition_cell(const json_t *p, struct kb_buf *ret)
{
    kb_buf_printf(ret, "%s-%lld", cli_json_text(p, "topic"), cli_json_number(p, "partition"));
}

static void add_description(const struct cli_txn *txn, json_t *list)
{
    const struct kw_describe_transactions_response_transaction_state *a = txn->about;
    int64_t start_ms = a->transaction_start_time_ms;
    json_t *partitions = json_array();
    for (int32_t i = 0; i < a->topics_count; i++) {
        const struct kw_describe_transactions_response_topic *topic = &a->topics[i];
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            cli_row_add(partitions, "{s:o, s:i}", "topic", cli_str_json(topic->topic), "partition",
                        topic->partitions[k]);
        }
    }
    cli_row_add(list, "{s:o, s:o, s:I, s:i, s:i, s:i, s:o, s:o}", "transactional_id",
                cli_str_json(a->transactional_id), "state", cli_str_json(a->transaction_state),
                "producer_id", (json_int_t)a->producer_id, "producer_epoch", a->producer_epoch,
                "coordinator_id", txn->coordinator, "timeout_ms", a->transaction_timeout_ms,
                "start_time_ms", cli_known_json(start_ms), "partitions", partitions);
}

static int describe(struct cli_client *c, struct kb_arena *arena)
{
    static const struct cli_column columns[] = {{"TRANSACTIONAL-ID", "transactional_id"},
                                                {"STATE", "state"},
                                                {">PRODUCER-ID", "producer_id"},
                                                {">EPOCH", "producer_epoch"},
                                                {">COORDINATOR", "coordinator_id"},
                                                {">TIMEOUT-MS", "timeout_ms"},
                                                {"STARTED", "start_time_ms", cli_cell_time},
                                                {"PARTITIONS", "partitions", partition_cell},
                                                {NULL}};
    json_t *list = json_array();
    int first = CLI_OK;
    for (size_t i = 0; i < c->args->operands_count; i++) {
        struct cli_txn txn;
        int r = cli_txn_load(c, arena, c->args->operands[i], &txn);
        if (r == CLI_OK)
            add_description(&txn, list);
        first = first == CLI_OK ? r : first;
    }
    cli_list_print(c->args, "transactions", columns, list);
    return first;
}

/* The status is "fenced" and not "aborted", because the producer may commit just before. */
static int abort_by_id(struct cli_client *c, struct kb_arena *arena)
{
    static const struct cli_column columns[] = {
        {"TRANSACTIONAL-ID", "transactional_id"}, {"STATUS", "status"}, {NULL}};
    json_t *list = json_array();
    const char *done = c->args->dry_run ? "planned" : "fenced";
    int first = CLI_OK;
    for (size_t i = 0; i < c->args->operands_count; i++) {
        const char *id = c->args->operands[i];
        struct cli_txn txn;
        int r = cli_txn_load(c, arena, id, &txn);
        bool open = r == CLI_OK && kw_str_is(txn.about->transaction_state, "Ongoing");
        if (open && !c->args->dry_run)
            r = cli_txn_fence(c, arena, id, txn.about->transaction_timeout_ms);
        const char *status = r != CLI_OK ? "failed" : open ? done : "not open";
        cli_row_add(list, "{s:o, s:s}", "transactional_id", cli_text_json(id), "status", status);
        first = first == CLI_OK ? r : first;
    }
    cli_list_print(c->args, "transactions", columns, list);
    return first;
}

static bool has_one_selection(const struct cli_args *args)
{
    if ((args->operands_count > 0) != (args->topics_count > 0))
        return true;
    cli_error("give either transactional ids or --topic. List: kvorum txn ls");
    return false;
}

int cli_txn_describe(const struct cli_args *args)
{
    if (!has_one_selection(args))
        return CLI_USAGE;
    return cli_with_client(args, args->topics_count > 0 ? cli_txn_describe_open : describe);
}

int cli_txn_abort(const struct cli_args *args)
{
    bool by_id = args->topics_count == 0;
    if (!has_one_selection(args))
        return CLI_USAGE;
    int r = CLI_OK;
    if (!args->dry_run)
        r = cli_confirm(args,
                        by_id ? "This discards the open transactions and fences their producers."
                              : "This discards the records of hanging transactions, even of those "
                                "that were committed.");
    return r == CLI_OK ? cli_with_client(args, by_id ? abort_by_id : cli_txn_abort_hanging) : r;
}
