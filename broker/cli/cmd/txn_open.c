/* kvorum txn find-hanging, and describe and abort with --topic. A transaction hangs if it is open
 * in a partition although no coordinator has it (KIP-664). Only such a one is aborted by a marker:
 * any other may still commit in its other partitions. */
#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/txn.h"
#include "broker/admin/report/mirrors.h"

struct scan {
    struct cli_client *client;
    struct kb_arena *arena;
    bool aborts;
    bool hides_open; /* omit the transactions that a coordinator has */
    json_t *list;
    json_t *mirrored; /* of cli_mirrored_topics_json; NULL until it is needed */
    int code;         /* of the first failure */
    /* The current partition. */
    struct kw_str topic;
    int32_t partition;
};

static int call_leader(struct scan *s, const char *verb, struct cli_request *r,
                       int16_t (*error_of)(const void *response))
{
    struct cli_client *c = s->client;
    char what[320];
    int result = 0;
    do {
        const struct kw_metadata_response_partition *p =
            cli_client_partition(cli_client_topic(c, s->topic), s->partition);
        r->node_id = p != NULL ? p->leader_id : -1;
        result = r->node_id < 0 ? KW_LEADER_NOT_AVAILABLE : cli_client_call(c, s->arena, r, 1);
        if (result == 0)
            result = error_of(r->response);
        /* After a lost response, a second marker could hit the producer's next transaction. */
        if (r->api_key == KW_API_WRITE_TXN_MARKERS)
            break;
    } while (result != 0 && cli_retriable(result) && cli_client_pause(c) &&
             cli_client_refresh(c, NULL, -1) == 0);
    (void)snprintf(what, sizeof(what), "cannot %s the transactions of %.*s-%d", verb,
                   CLI_STR(s->topic), s->partition);
    if (result > 0 || result == KW_UNKNOWN_SERVER_ERROR)
        return cli_kafka_fail(what, (int16_t)result, kw_str_null());
    return result < 0 ? cli_client_fail(c, what, r) : CLI_OK;
}

static int16_t producers_error(const void *response)
{
    const struct kw_describe_producers_response *rs = response;
    if (rs->topics_count != 1 || rs->topics[0].partitions_count != 1)
        return KW_UNKNOWN_SERVER_ERROR;
    return rs->topics[0].partitions[0].error_code;
}

static int load_producers(struct scan *s, struct kw_describe_producers_response_partition *ret)
{
    struct kw_describe_producers_request_topic topic = {
        .name = s->topic, .partition_indexes = &s->partition, .partition_indexes_count = 1};
    struct kw_describe_producers_request rq = {.topics = &topic, .topics_count = 1};
    struct cli_request call = {.api_key = KW_API_DESCRIBE_PRODUCERS, .request = &rq};
    int r = call_leader(s, "describe", &call, producers_error);
    const struct kw_describe_producers_response *rs = call.response;
    if (r == CLI_OK && rs != NULL)
        *ret = rs->topics[0].partitions[0];
    return r;
}

static int16_t marker_error(const void *response)
{
    const struct kw_write_txn_markers_response *rs = response;
    if (rs->markers_count != 1 || rs->markers[0].topics_count != 1 ||
        rs->markers[0].topics[0].partitions_count != 1)
        return KW_UNKNOWN_SERVER_ERROR;
    return rs->markers[0].topics[0].partitions[0].error_code;
}

static int write_abort_marker(struct scan *s,
                              const struct kw_describe_producers_response_producer *p)
{
    struct kw_write_txn_markers_request_topic topic = {
        .name = s->topic, .partition_indexes = &s->partition, .partition_indexes_count = 1};
    struct kw_write_txn_markers_request_marker marker = {
        .producer_id = p->producer_id,
        .producer_epoch = (int16_t)p->producer_epoch,
        .coordinator_epoch = p->coordinator_epoch > 0 ? p->coordinator_epoch : 0,
        .topics = &topic,
        .topics_count = 1};
    struct kw_write_txn_markers_request rq = {.markers = &marker, .markers_count = 1};
    struct cli_request call = {.api_key = KW_API_WRITE_TXN_MARKERS, .request = &rq};
    return call_leader(s, "abort", &call, marker_error);
}

/* No broker lists the transactions of a coordinator partition without a leader. */
static int require_all_coordinators(const struct cli_client *c)
{
    const struct kw_metadata_response_topic *t = cli_client_topic(c, KW_STR("__transaction_state"));
    for (int32_t i = 0; t != NULL && i < t->partitions_count; i++) {
        if (t->partitions[i].leader_id < 0) {
            cli_error("cannot tell whether a transaction hangs: __transaction_state-%d has no "
                      "leader. See: kvorum status",
                      t->partitions[i].partition_index);
            return CLI_FAILED;
        }
    }
    return CLI_OK;
}

static bool includes_partition(const struct scan *s, const struct cli_txn *txn)
{
    for (int32_t i = 0; i < txn->about->topics_count; i++) {
        const struct kw_describe_transactions_response_topic *t = &txn->about->topics[i];
        for (int32_t k = 0; kw_str_equal(t->topic, s->topic) && k < t->partitions_count; k++) {
            if (t->partitions[k] == s->partition)
                return true;
        }
    }
    return false;
}

/* *ret_id is left alone if the producer has no transactional id. */
static int find_owner(struct scan *s, int64_t producer_id, struct kw_str *ret_id, bool *ret_tracked)
{
    struct cli_listed_txn *list = NULL;
    struct cli_txn txn;
    size_t count = 0;
    int r = cli_txns_list(s->client, s->arena, producer_id, &list, &count);
    if (r != CLI_OK)
        return r;
    if (count == 0)
        return require_all_coordinators(s->client);
    *ret_id = list[0].about->transactional_id;
    r = cli_txn_load(s->client, s->arena, list[0].id, &txn);
    *ret_tracked = r == CLI_OK && includes_partition(s, &txn);
    return r;
}

static int check_still_open(struct scan *s, const struct kw_describe_producers_response_producer *p,
                            bool *ret)
{
    struct kw_describe_producers_response_partition now = {0};
    int r = load_producers(s, &now);
    *ret = false;
    for (int32_t i = 0; i < now.active_producers_count; i++) {
        if (now.active_producers[i].producer_id == p->producer_id)
            *ret = now.active_producers[i].current_txn_start_offset == p->current_txn_start_offset;
    }
    return r;
}

static void add_row(struct scan *s, const struct kw_describe_producers_response_producer *p,
                    struct kw_str id, const char *status)
{
    cli_row_add(s->list, "{s:o, s:i, s:I, s:I, s:i, s:o, s:s}", "topic", cli_str_json(s->topic),
                "partition", s->partition, "first_offset", (json_int_t)p->current_txn_start_offset,
                "producer_id", (json_int_t)p->producer_id, "producer_epoch", p->producer_epoch,
                "transactional_id", cli_str_json(id), "status", status);
}

static bool is_mirrored(struct scan *s)
{
    if (s->mirrored == NULL) {
        struct cli_cluster cluster = {.nodes_only = true, .with_mirrors = true};
        (void)cli_cluster_probe(s->client->args, &cluster); /* Apache Kafka does not answer it */
        s->mirrored = cli_mirrored_topics_json(&cluster);
        cli_cluster_release(&cluster);
    }
    return json_object_getn(s->mirrored, s->topic.data, (size_t)s->topic.size) != NULL;
}

/* Reports an open transaction in a mirrored partition. It cannot be aborted here, because its
 * coordinator is in the source cluster. */
static int note_mirrored(struct scan *s, const struct kw_describe_producers_response_producer *p)
{
    if (!s->hides_open)
        add_row(s, p, kw_str_null(), "mirrored");
    if (!s->aborts)
        return CLI_OK;
    cli_error("%.*s-%d is mirrored, so its transaction was left open. End it on the source",
              CLI_STR(s->topic), s->partition);
    return CLI_FAILED;
}

static int scan_transaction(struct scan *s, const struct kw_describe_producers_response_producer *p)
{
    struct kw_str id = kw_str_null();
    bool tracked = false, open = true;
    if (is_mirrored(s))
        return note_mirrored(s, p);
    int r = find_owner(s, p->producer_id, &id, &tracked);
    if (r == CLI_OK && !tracked) /* The transaction may have ended since the partition was asked. */
        r = check_still_open(s, p, &open);
    if (r != CLI_OK || !open || (tracked && s->hides_open))
        return r;
    /* ListTransactions silently omits the ids that the user may not describe. The age of the
     * records proves nothing either, because the producer chooses their timestamps. */
    if (id.data == NULL && !cli_acls_hide_nothing(s->client, s->arena, KW_ACL_TRANSACTIONAL_ID)) {
        if (s->aborts)
            cli_error(
                "%.*s-%d: the transaction of producer %" PRId64
                " was left open, because it may belong "
                "to a transactional id that you may not describe. Use a user with Describe on "
                "transactional-id:*",
                CLI_STR(s->topic), s->partition, p->producer_id);
        add_row(s, p, id, "unknown");
        return s->aborts ? CLI_UNAUTHORIZED : CLI_OK;
    }
    if (s->aborts && tracked) {
        cli_error("%.*s-%d: the transaction of \"%.*s\" does not hang and was left open. To end "
                  "it, give that id instead of --topic",
                  CLI_STR(s->topic), s->partition, CLI_STR(id));
        r = CLI_FAILED;
    } else if (s->aborts && s->client->args->dry_run) {
        add_row(s, p, id, "planned");
        return CLI_OK;
    } else if (s->aborts) {
        r = write_abort_marker(s, p);
    }
    add_row(s, p, id, tracked ? "open" : s->aborts && r == CLI_OK ? "aborted" : "hanging");
    return r;
}

static void note(struct scan *s, int code)
{
    s->code = s->code == CLI_OK ? code : s->code;
}

static void scan_partition(struct scan *s, int32_t partition)
{
    struct kw_describe_producers_response_partition got = {0};
    s->partition = partition;
    note(s, load_producers(s, &got));
    for (int32_t i = 0; i < got.active_producers_count; i++) {
        if (got.active_producers[i].current_txn_start_offset >= 0)
            note(s, scan_transaction(s, &got.active_producers[i]));
    }
}

/* Runs for all operands before anything is aborted. */
static void check_selected(void *arg, struct kw_str topic, int32_t partition)
{
    struct scan *s = arg;
    if (s->code != CLI_OK)
        return;
    char *name = kb_strndup(topic.data, (size_t)topic.size);
    s->code = cli_need_topic(s->client, name);
    if (s->code == CLI_OK && partition >= cli_client_topic(s->client, topic)->partitions_count) {
        cli_error("topic \"%s\" has no partition %d (UNKNOWN_TOPIC_OR_PARTITION)", name, partition);
        s->code = CLI_NOT_FOUND;
    }
    (void)kb_free(name);
}

static void scan_selected(void *arg, struct kw_str topic, int32_t partition)
{
    struct scan *s = arg;
    const struct kw_metadata_response_topic *t = cli_client_topic(s->client, topic);
    int32_t count = t != NULL ? t->partitions_count : 0;
    s->topic = topic;
    for (int32_t i = 0; i < count; i++) {
        if (partition < 0 || partition == i)
            scan_partition(s, i);
    }
}

static const struct cli_column columns[] = {{"TOPIC", "topic"},
                                            {">PARTITION", "partition"},
                                            {">FIRST-OFFSET", "first_offset"},
                                            {">PRODUCER-ID", "producer_id"},
                                            {">EPOCH", "producer_epoch"},
                                            {"TRANSACTIONAL-ID", "transactional_id"},
                                            {"STATUS", "status"},
                                            {NULL}};

static int scan(struct cli_client *c, struct kb_arena *arena, bool aborts)
{
    const struct cli_args *args = c->args;
    struct scan s = {.client = c, .arena = arena, .aborts = aborts};
    s.code = cli_refresh_for(c, "cannot list partitions", NULL, 0);
    for (size_t i = 0; i < args->topics_count && s.code == CLI_OK; i++) {
        if (!cli_parse_topic(args->topics[i], check_selected, &s))
            return cli_topic_syntax_fail(args->topics[i]);
    }
    if (s.code != CLI_OK)
        return s.code;
    s.list = json_array();
    for (size_t i = 0; i < args->topics_count; i++)
        (void)cli_parse_topic(args->topics[i], scan_selected, &s);
    cli_list_print(c->args, "transactions", columns, s.list);
    json_decref(s.mirrored);
    return s.code;
}

int cli_txn_describe_open(struct cli_client *c, struct kb_arena *arena)
{
    return scan(c, arena, false);
}

int cli_txn_abort_hanging(struct cli_client *c, struct kb_arena *arena)
{
    return scan(c, arena, true);
}

/* A new array, ordered by topic. The names are in the arena, since the metadata will change. */
static struct cli_offset *list_partitions(struct scan *s, size_t *ret_count)
{
    size_t topics_count = 0, count = 0, capacity = 0;
    const struct kw_metadata_response_topic **topics = cli_topics_sorted(s->client, true,
                                                                         &topics_count);
    struct cli_offset *list = NULL;
    for (size_t i = 0; i < topics_count; i++) {
        const struct kw_metadata_response_topic *t = topics[i];
        const char *name = kb_arena_strndup(s->arena, t->name.data, (size_t)t->name.size);
        for (int32_t k = 0; name != NULL && k < t->partitions_count; k++) {
            kb_array_reserve(list, count, capacity);
            list[count++] = (struct cli_offset){.topic = kw_str_of(name),
                                                .partition = t->partitions[k].partition_index,
                                                .timestamp = CLI_LATEST};
        }
    }
    (void)kb_free(topics);
    *ret_count = count;
    return list;
}

/* Two requests per broker rule out most partitions: if the last stable offset has reached an
 * earlier high watermark, nothing below it is open. */
static void scan_unstable(struct scan *s, struct cli_offset *list, size_t count)
{
    struct cli_client *c = s->client;
    int64_t *ends = kb_new_array(int64_t, count);
    const uint64_t mark = cli_gaps_mark();
    cli_offsets_fetch(c, s->arena, list, count, false);
    for (size_t i = 0; i < count; i++) {
        ends[i] = list[i].result == 0 ? list[i].offset : INT64_MAX;
        list[i].timestamp = CLI_LAST_STABLE;
    }
    cli_client_renew(c);
    cli_offsets_fetch(c, s->arena, list, count, false);
    (void)cli_gaps_excuse(mark); /* a partition without offsets is scanned */
    for (size_t i = 0; i < count; i++) {
        if (list[i].result == 0 && list[i].offset >= ends[i])
            continue;
        /* Each partition gets the whole timeout, until one has failed. */
        if (s->code == CLI_OK || list[i].result == 0)
            cli_client_renew(c);
        s->topic = list[i].topic;
        scan_partition(s, list[i].partition);
    }
    (void)kb_free(ends);
}

int cli_txn_find_hanging(struct cli_client *c, struct kb_arena *arena)
{
    struct scan s = {.client = c, .arena = arena, .hides_open = true};
    size_t count = 0;
    int r = cli_refresh_for(c, "cannot list partitions", NULL, 0);
    if (r != CLI_OK)
        return r;
    struct cli_offset *list = list_partitions(&s, &count);
    s.list = json_array();
    scan_unstable(&s, list, count);
    cli_list_print(c->args, "transactions", columns, s.list);
    json_decref(s.mirrored);
    (void)kb_free(list);
    return s.code;
}
