/* kvorum leader move: makes a replica the preferred leader of a partition, and elects it. An
 * election alone would be undone by the controller's leader rebalancing. */
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/moving.h"
#include "broker/cli/cmd/selection.h"

static const char FAILURE[] = "cannot move the leader";

struct move {
    struct kw_str topic; /* a C string too */
    int32_t partition;
    int32_t from;
    int32_t to;
    int32_t *replicas; /* in the new order; owned */
    int32_t replicas_count;
    bool reorders;
};

static const struct kw_metadata_response_partition *find(const struct cli_client *c,
                                                         const struct move *m)
{
    return cli_client_partition(cli_client_topic(c, m->topic), m->partition);
}

static bool has(const int32_t *nodes, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++) {
        if (nodes[i] == id)
            return true;
    }
    return false;
}

static int choose_partition(struct cli_client *c, struct kb_arena *arena, struct move *m)
{
    struct cli_group named = {0};
    int r = cli_select_partitions(c, arena, c->args->operands, 1, &named);
    if (r == CLI_OK && named.count != 1) {
        cli_error(
            "name one partition, as in orders:0. To spread all leaders evenly: kvorum rebalance");
        r = CLI_USAGE;
    } else if (r == CLI_OK) {
        m->topic = named.rows[0].topic;
        m->partition = named.rows[0].partition;
    }
    cli_group_release(&named);
    return r;
}

static int make_plan(struct cli_client *c, struct kb_arena *arena, struct move *m)
{
    const struct kw_metadata_response_partition *p = find(c, m);
    const char *topic = m->topic.data;
    if (!has(p->replica_nodes, p->replica_nodes_count, m->to)) {
        cli_error("%s: node %d has no replica of %s-%d. See: %s", FAILURE, m->to, topic,
                  m->partition, KW_COMMAND("kvorum topic describe %s", topic));
        return CLI_NOT_FOUND;
    }
    if (!has(p->isr_nodes, p->isr_nodes_count, m->to)) {
        cli_error("%s: node %d is not in the ISR of %s-%d. Wait until it is; see: %s", FAILURE,
                  m->to, topic, m->partition, KW_COMMAND("kvorum topic describe %s", topic));
        return CLI_FAILED;
    }
    /* A new order of the replicas would replace the target of a reassignment. */
    struct cli_moving moving = cli_moving_load(c, arena);
    if (p->isr_nodes_count < p->replica_nodes_count &&
        (moving.response == NULL || moving.response->error_code != KW_NONE ||
         cli_moving_find(moving, m->topic, m->partition)->replicas_count > 0)) {
        cli_error("%s: replicas of %s-%d may be moving. Wait until all are in sync; see: %s",
                  FAILURE, topic, m->partition, KW_COMMAND("kvorum topic describe %s", topic));
        return CLI_FAILED;
    }
    m->from = p->leader_id;
    m->reorders = p->replica_nodes[0] != m->to;
    m->replicas = kb_new_array(int32_t, (size_t)p->replica_nodes_count);
    m->replicas[m->replicas_count++] = m->to;
    for (int32_t i = 0; i < p->replica_nodes_count; i++) {
        if (p->replica_nodes[i] != m->to)
            m->replicas[m->replicas_count++] = p->replica_nodes[i];
    }
    return CLI_OK;
}

static int reorder(struct cli_client *c, struct kb_arena *arena, const struct move *m)
{
    struct kw_alter_partition_reassignments_request_partition partition = {
        .partition_index = m->partition,
        .replicas = m->replicas,
        .replicas_count = m->replicas_count};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = m->topic, .partitions = &partition, .partitions_count = 1};
    /* Version 0, the only one before Kafka 4.1, cannot forbid a change of the factor. */
    const struct kw_alter_partition_reassignments_request request = {
        .timeout_ms = cli_server_timeout_ms(c),
        .allow_replication_factor_change = true,
        .topics = &topic,
        .topics_count = 1};
    struct cli_request call = {.api_key = KW_API_ALTER_PARTITION_REASSIGNMENTS,
                               .request = &request};
    return cli_admin_checked(c, arena, FAILURE, &call);
}

static int elect(struct cli_client *c, struct kb_arena *arena, const struct move *m)
{
    int32_t partition = m->partition;
    struct kw_elect_leaders_request_topic_partition topic = {
        .topic = m->topic, .partitions = &partition, .partitions_count = 1};
    const struct kw_elect_leaders_request request = {.timeout_ms = cli_server_timeout_ms(c),
                                                     .topic_partitions = &topic,
                                                     .topic_partitions_count = 1};
    struct cli_request call = {.api_key = KW_API_ELECT_LEADERS, .request = &request};
    return cli_admin_checked(c, arena, FAILURE, &call);
}

static int await_leader(struct cli_client *c, const struct move *m)
{
    do {
        const struct kw_metadata_response_partition *p =
            cli_client_refresh(c, &m->topic.data, 1) == 0 ? find(c, m) : NULL;
        if (p != NULL && p->leader_id == m->to)
            return CLI_OK;
    } while (cli_client_pause(c));
    cli_error("node %d is the preferred leader of %s-%d now, but does not lead it yet. See: %s",
              m->to, m->topic.data, m->partition,
              KW_COMMAND("kvorum topic describe %s", m->topic.data));
    return CLI_TIMEOUT;
}

static void print_move(const struct cli_args *args, const struct move *m, const char *status)
{
    static const struct cli_column columns[] = {{"TOPIC", "topic"},
                                                {">PARTITION", "partition"},
                                                {">FROM", "from"},
                                                {">TO", "to"},
                                                {"REPLICAS", "replicas"},
                                                {"STATUS", "status"},
                                                {NULL}};
    json_t *row = json_pack("{s:o, s:i, s:i, s:i, s:o, s:s}", "topic", cli_str_json(m->topic),
                            "partition", m->partition, "from", m->from, "to", m->to, "replicas",
                            cli_ids_json(m->replicas, m->replicas_count), "status", status);
    if (args->json)
        cli_json_print(args, row);
    else
        cli_rows_print(args, json_pack("[o]", row), columns);
}

static int move(struct cli_client *c, struct kb_arena *arena)
{
    struct move m = {.to = (int32_t)c->args->node_id};
    int r = cli_refresh_for(c, FAILURE, NULL, 0);
    if (r == CLI_OK)
        r = choose_partition(c, arena, &m);
    if (r == CLI_OK)
        r = make_plan(c, arena, &m);
    bool needed = m.reorders || m.from != m.to;
    bool acts = needed && !c->args->dry_run;
    if (r == CLI_OK && acts && m.reorders)
        r = reorder(c, arena, &m);
    if (r == CLI_OK && acts)
        r = elect(c, arena, &m);
    if (r == CLI_OK && acts)
        r = await_leader(c, &m);
    if (r == CLI_OK)
        print_move(c->args, &m, acts ? "moved" : needed ? "planned" : "not needed");
    (void)kb_free(m.replicas);
    return r;
}

int cli_leader_move(const struct cli_args *args)
{
    if (args->node_id >= 0)
        return cli_with_client(args, move);
    cli_error("name the new leader with --to ID");
    return CLI_USAGE;
}
