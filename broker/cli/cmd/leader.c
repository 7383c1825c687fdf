/* kvorum leader elect. */
#include <errno.h>
#include <stdlib.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/recovery/unclean.h"
#include "broker/cli/cmd/selection.h"

enum { PREFERRED = 0, UNCLEAN = 1 };

static const char FAILURE[] = "cannot elect leaders";

static void add_partition(const struct cli_client *c, struct kb_arena *arena,
                          struct kw_elect_leaders_request *r, struct kw_str topic,
                          int32_t partition)
{
    struct kw_elect_leaders_request_topic_partition *t = NULL;
    for (int32_t i = 0; i < r->topic_partitions_count && t == NULL; i++) {
        if (kw_str_equal(r->topic_partitions[i].topic, topic))
            t = &r->topic_partitions[i];
    }
    if (t == NULL) {
        const struct kw_metadata_response_topic *m = cli_client_topic(c, topic);
        t = &r->topic_partitions[r->topic_partitions_count++];
        kw_elect_leaders_request_topic_partition_init(t);
        t->topic = topic;
        t->partitions = kb_arena_new_array(arena, int32_t, (size_t)m->partitions_count);
    }
    t->partitions[t->partitions_count++] = partition;
}

/* With --node, only the partitions that have a replica there. */
static bool needs_election(const struct cli_args *args,
                           const struct kw_metadata_response_partition *p)
{
    bool is_replica = args->node_id < 0;
    for (int32_t i = 0; i < p->replica_nodes_count; i++)
        is_replica |= p->replica_nodes[i] == args->node_id;
    return p->leader_id < 0 && is_replica;
}

/* A plan names each of its partitions. */
static void choose_leaderless(const struct cli_client *c, struct kb_arena *arena,
                              struct kw_elect_leaders_request *request)
{
    const struct kw_metadata_response *m = c->metadata;
    request->topic_partitions = kb_arena_new_array(
        arena, struct kw_elect_leaders_request_topic_partition, (size_t)m->topics_count + 1);
    for (int32_t i = 0; !arena->failed && i < m->topics_count; i++) {
        const struct kw_metadata_response_topic *from = &m->topics[i];
        struct kw_elect_leaders_request_topic_partition t;
        kw_elect_leaders_request_topic_partition_init(&t);
        t.topic = kw_str_of(kb_arena_printf(arena, "%.*s", CLI_STR(from->name)));
        t.partitions = kb_arena_new_array(arena, int32_t, (size_t)from->partitions_count + 1);
        for (int32_t k = 0; !arena->failed && k < from->partitions_count; k++) {
            if (needs_election(c->args, &from->partitions[k]))
                t.partitions[t.partitions_count++] = from->partitions[k].partition_index;
        }
        if (t.partitions_count > 0)
            request->topic_partitions[request->topic_partitions_count++] = t;
    }
}

static int choose_all(struct cli_client *c, struct kb_arena *arena,
                      struct kw_elect_leaders_request *request)
{
    const struct cli_args *args = c->args;
    struct cli_group named = {0};
    int r = CLI_OK;
    if (args->all && args->cluster.unclean) {
        choose_leaderless(c, arena, request);
        return CLI_OK;
    }
    if (args->operands_count == 0) {
        request->topic_partitions_count = -1;
        return CLI_OK;
    }
    request->topic_partitions = kb_arena_new_array(
        arena, struct kw_elect_leaders_request_topic_partition, args->operands_count);
    for (size_t i = 0; i < args->operands_count && r == CLI_OK; i++) {
        r = cli_select_text(c, arena, args->operands[i], &named);
        if (r == CLI_USAGE)
            (void)cli_topic_syntax_fail(args->operands[i]);
    }
    for (size_t i = 0; r == CLI_OK && i < named.count; i++)
        add_partition(c, arena, request, named.rows[i].topic, named.rows[i].partition);
    cli_group_release(&named);
    return r;
}

static int32_t leader_now(const struct cli_client *c, struct kw_str topic, int32_t partition)
{
    const struct kw_metadata_response_partition *p =
        cli_client_partition(cli_client_topic(c, topic), partition);
    return p != NULL ? p->leader_id : -1;
}

static void tell_failure(struct kw_str topic, const struct kw_elect_leaders_response_partition *p)
{
    char what[320];
    (void)snprintf(what, sizeof(what), "%.*s-%d: no leader was elected", CLI_STR(topic),
                   p->partition_id);
    (void)cli_kafka_fail(what, p->error_code, p->error_message);
}

static const struct cli_column columns[] = {{"TOPIC", "topic"},
                                            {">PARTITION", "partition"},
                                            {">LEADER", "leader"},
                                            {"STATUS", "status"},
                                            {NULL}};

static void print_rows(const struct cli_args *args, json_t *list)
{
    if (!args->json && json_array_size(list) == 0)
        cli_say(args, "no election is needed");
    cli_list_print(args, "partitions", columns, list);
}

static int print_results(struct cli_client *c, const struct kw_elect_leaders_response *got)
{
    const struct cli_args *args = c->args;
    json_t *list = json_array();
    int r = CLI_OK;
    for (int32_t i = 0; i < got->replica_election_results_count; i++) {
        const struct kw_elect_leaders_response_topic *topic = &got->replica_election_results[i];
        for (int32_t k = 0; k < topic->partition_result_count; k++) {
            const struct kw_elect_leaders_response_partition *p = &topic->partition_result[k];
            bool idle = p->error_code == KW_ELECTION_NOT_NEEDED;
            bool failed = p->error_code != KW_NONE && !idle;
            const char *status = idle     ? "not needed"
                                 : failed ? kw_error_name(p->error_code)
                                          : "elected";
            int32_t leader = leader_now(c, topic->topic, p->partition_id);
            if (failed)
                tell_failure(topic->topic, p);
            if (failed && r == CLI_OK)
                r = CLI_FAILED;
            if (idle && args->operands_count == 0)
                continue; /* nearly all of them */
            cli_row_add(list, "{s:o, s:i, s:i, s:s}", "topic", cli_str_json(topic->topic),
                        "partition", p->partition_id, "leader", leader, "status", status);
        }
    }
    print_rows(args, list);
    return r;
}

/* False if the election would fail. */
static bool plan_partition(const struct cli_args *args, struct kw_str topic,
                           const struct kw_metadata_response_partition *p, json_t *list)
{
    int32_t preferred = p->replica_nodes_count > 0 ? p->replica_nodes[0] : -1;
    bool idle = preferred == p->leader_id;
    bool in_sync = false;
    for (int32_t i = 0; p->leader_id >= 0 && i < p->isr_nodes_count; i++)
        in_sync |= p->isr_nodes[i] == preferred;
    const char *status = in_sync ? "planned" : kw_error_name(KW_PREFERRED_LEADER_NOT_AVAILABLE);
    if (!idle || args->operands_count > 0)
        cli_row_add(list, "{s:o, s:i, s:i, s:s}", "topic", cli_str_json(topic), "partition",
                    p->partition_index, "leader", in_sync ? preferred : p->leader_id, "status",
                    idle ? "not needed" : status);
    return idle || in_sync;
}

/* ElectLeaders cannot validate, so the plan comes from the metadata. */
static int plan_preferred(const struct cli_client *c,
                          const struct kw_elect_leaders_request *request)
{
    json_t *list = json_array();
    bool possible = true;
    for (int32_t i = 0; i < request->topic_partitions_count; i++) {
        const struct kw_elect_leaders_request_topic_partition *t = &request->topic_partitions[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            possible &= plan_partition(
                c->args, t->topic,
                cli_client_partition(cli_client_topic(c, t->topic), t->partitions[k]), list);
    }
    for (int32_t i = 0; request->topic_partitions_count < 0 && i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            possible &= plan_partition(c->args, t->name, &t->partitions[k], list);
    }
    print_rows(c->args, list);
    return possible ? CLI_OK : CLI_FAILED;
}

static int elect_with_plan(struct cli_client *c, struct kb_arena *arena,
                           const struct kw_elect_leaders_request *request)
{
    struct cli_unclean_item *items = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (int32_t i = 0; i < request->topic_partitions_count; i++) {
        const struct kw_elect_leaders_request_topic_partition *t = &request->topic_partitions[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            kb_array_reserve(items, count, capacity);
            /* Both ways of choosing copy the name as a C string. */
            items[count++] = (struct cli_unclean_item){t->topic.data, t->partitions[k],
                                                       (int32_t)c->args->node_id};
        }
    }
    int r = cli_unclean_elect(c, arena, &(struct cli_unclean){.items = items, .count = count},
                              NULL);
    (void)kb_free(items);
    return r;
}

static int elect_by_kafka_request(struct cli_client *c, struct kb_arena *arena,
                                  struct kw_elect_leaders_request *request)
{
    static const struct kw_elect_leaders_response nothing;
    struct cli_request r = {.api_key = KW_API_ELECT_LEADERS, .request = request};
    if (request->topic_partitions_count == 0)
        return print_results(c, &nothing);
    int result = c->args->cluster.unclean
                     ? cli_confirm(c->args,
                                   "An unclean election may lose acknowledged records permanently.")
                     : CLI_OK;
    if (result != CLI_OK)
        return result;
    cli_client_renew(c);
    request->timeout_ms = cli_server_timeout_ms(c);
    result = cli_admin(c, arena, FAILURE, &r);
    if (result != CLI_OK)
        return result;
    const struct kw_elect_leaders_response *got = r.response;
    if (got->error_code != KW_NONE)
        return cli_kafka_fail(FAILURE, got->error_code, kw_str_null());
    (void)cli_client_pause(c); /* until the nodes have heard of it */
    (void)cli_client_refresh(c, NULL, -1);
    return print_results(c, got);
}

static int elect(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    struct kw_elect_leaders_request request;
    kw_elect_leaders_request_init(&request);
    request.election_type = args->cluster.unclean ? UNCLEAN : PREFERRED;
    int r = cli_refresh_for(c, FAILURE, NULL, 0);
    if (r == CLI_OK)
        r = choose_all(c, arena, &request);
    if (r != CLI_OK)
        return r;
    if (args->dry_run && !args->cluster.unclean)
        return plan_preferred(c, &request);
    int has_plans = args->cluster.unclean ? cli_unclean_has_plans(c, arena) : 0;
    if (has_plans > 0)
        return elect_with_plan(c, arena, &request);
    if (!args->dry_run && args->node_id < 0)
        return elect_by_kafka_request(c, arena, &request);
    if (has_plans == -EACCES)
        return cli_kafka_fail(FAILURE, KW_CLUSTER_AUTHORIZATION_FAILED,
                              KW_STR("a plan needs the Describe permission on the cluster"));
    cli_error("%s: --dry-run and --node need a broker of Kvorum that responds", FAILURE);
    return CLI_FAILED;
}

int cli_leader_elect(const struct cli_args *args)
{
    const char *problem = NULL;
    if (args->all && args->operands_count > 0)
        problem = "give either topics or --all, not both";
    else if (args->cluster.unclean && !args->all && args->operands_count == 0)
        problem = "an unclean election needs its topics: name them as TOPIC[:P,…], or give --all";
    else if (!args->cluster.unclean && args->node_id >= 0)
        problem = "--node needs --unclean";
    if (problem == NULL)
        return cli_with_client(args, elect);
    cli_error("%s", problem);
    return CLI_USAGE;
}
