/* kvorum doctor: gathers what the nodes report, and checks the nodes themselves. */
#include <stdlib.h>

#include "broker/admin/report/client_text.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/report/weakness.h"
#include "broker/cli/cmd/configs.h"
#include "broker/cli/setup/doctor_private.h"
#include "broker/cli/setup/folders.h"
#include "broker/cli/setup/settings.h"
#include "broker/cli/setup/setup.h"
#include "proto/cluster/field.h"
#include "proto/kafka/acl.h"

enum { NAMED_MAX = 5, CLOCK_TOLERANCE_MS = 2000 };

/* ---- tools of the checks ---- */

struct kw_str doctor_config(const struct kw_describe_configs_response_result *configs,
                            const char *key)
{
    for (int32_t i = 0; configs != NULL && i < configs->configs_count; i++) {
        const struct kw_describe_configs_response_config *w = &configs->configs[i];
        if (kw_str_is(w->name, key))
            return w->value.data != NULL || w->is_sensitive ? w->value : kw_str_of("");
    }
    return kw_str_null();
}

enum setup_result doctor_config_is(const struct doctor_node *n, const char *key, const char *value)
{
    struct kw_str text = doctor_config(n->configs, key);
    if (text.data == NULL)
        return SETUP_UNKNOWN;
    return (size_t)text.size == strlen(value) && strncasecmp(text.data, value, strlen(value)) == 0
               ? SETUP_OK
               : SETUP_FAILED;
}

void doctor_list_add(struct doctor_list *l, const char *format, ...)
{
    char *text = NULL;
    va_list list;
    if (l->count++ >= NAMED_MAX)
        return;
    va_start(list, format);
    if (vasprintf(&text, format, list) < 0)
        abort();
    va_end(list);
    kb_buf_printf(&l->text, "%s%s", l->count > 1 ? ", " : "", text);
    free(text);
}

const char *doctor_list_text(struct doctor_list *l)
{
    if (l->count > NAMED_MAX)
        kb_buf_printf(&l->text, " and %zu more", l->count - NAMED_MAX);
    return (const char *)l->text.data;
}

void doctor_apply(struct doctor *d, const struct doctor_rule *rule)
{
    struct doctor_list lists[SETUP_RESULTS] = {0};
    const char *if_unknown = "Repeat this when all nodes respond, as a user who may describe them.";
    for (size_t i = 0; i < d->nodes_count; i++) {
        const struct doctor_node *n = &d->nodes[i];
        if (rule->brokers_only && n->node->controller_only)
            continue;
        enum setup_result result = rule->judge(n);
        doctor_list_add(&lists[result], "%d", n->node->id);
        if (result == SETUP_UNKNOWN && n->configs != NULL)
            if_unknown = rule->remedy;
    }
    for (enum setup_result r = SETUP_WARNING; r <= SETUP_FAILED; r++) {
        if (lists[r].count > 0)
            setup_finding_add(d->findings, rule->check, r, rule->remedy, "%s on node%s %s",
                              rule->wrong, CLI_PLURAL(lists[r].count), doctor_list_text(&lists[r]));
    }
    struct doctor_list *unknown = &lists[SETUP_UNKNOWN];
    if (unknown->count > 0)
        setup_finding_add(d->findings, rule->check, SETUP_UNKNOWN, if_unknown,
                          "node%s %s did not show whether %s", CLI_PLURAL(unknown->count),
                          doctor_list_text(unknown), rule->ok);
    else if (lists[SETUP_WARNING].count + lists[SETUP_FAILED].count == 0)
        setup_finding_add(d->findings, rule->check, SETUP_OK, NULL, "%s", rule->ok);
    for (size_t i = 0; i < SETUP_RESULTS; i++)
        kb_buf_release(&lists[i].text);
}

/* ---- nodes ---- */

static void add_sentences(struct doctor *d, enum setup_result result, json_t *taken)
{
    for (size_t i = 0; i < json_array_size(taken); i++)
        setup_finding_add(d->findings, "health", result, NULL, "%s",
                          json_string_value(json_array_get(taken, i)));
    json_decref(taken);
}

/* The sentences of `kvorum status` carry their own remedies. */
static void check_health(struct doctor *d)
{
    const struct cli_cluster *c = &d->cluster;
    setup_finding_add(d->findings, "health", cli_cluster_passes(c) ? SETUP_OK : SETUP_FAILED,
                      "See: kvorum status", "the cluster is %s, and %zu of %zu nodes are up%s",
                      cli_verdict_name(c->verdict), c->nodes_up, d->nodes_count,
                      c->out_of_reach > 0 ? ", but not all are reachable from here" : "");
    add_sentences(d, SETUP_FAILED, cli_words_problems(c));
    add_sentences(d, SETUP_WARNING, cli_cluster_warnings(c));
}

static void check_voters(struct doctor *d)
{
    const Kvorum__StatusResponse *s = d->cluster.best;
    const Kvorum__StatusBroker *waiting = cli_next_voter(s, s->voters, s->n_voters, NULL, 0);
    size_t voters = d->cluster.voters;
    enum setup_result result = voters < CLI_VOTERS_MIN ? SETUP_FAILED
                               : voters % 2 == 0       ? SETUP_WARNING
                                                       : SETUP_OK;
    char *remedy = cli_missing_voters(s) > 1 ? kb_strdup("Run: kvorum rebalance")
                   : waiting != NULL && voters % 2 == 0
                       ? kb_asprintf("Run: kvorum quorum add %d", waiting->node_id)
                       : kb_strdup("Run three or five. Start another node, and run: kvorum quorum "
                                   "add ID");
    setup_finding_add(d->findings, "voters", result, remedy,
                      "the quorum has %zu voter%s, and survives the loss of %zu", voters,
                      CLI_PLURAL(voters), voters > 0 ? (voters - 1) / 2 : 0);
    (void)kb_free(remedy);
}

static bool lists_former_node(const struct doctor *d, const struct doctor_node *n)
{
    struct kw_str value = doctor_config(n->configs, SETUP_VOTERS_KEY);
    char *list = kb_strndup(value.size > 0 ? value.data : "", (size_t)value.size);
    char *rest = list;
    bool found = false;
    for (const char *entry = NULL; !found && (entry = strsep(&rest, ",")) != NULL;)
        found = strchr(entry, '@') != NULL &&
                cli_cluster_node(&d->cluster, (int32_t)strtol(entry, NULL, 10)) == NULL;
    (void)kb_free(list);
    return found;
}

/* Checks that the lists of voters name only present hosts. The hosts' folders are preferred as the
 * source, because a running node shows the list that it started with. */
static void check_lists(struct doctor *d)
{
    json_auto_t *differences = setup_folders_compare(d->client->args, &d->cluster);
    struct doctor_list outdated = {0};
    for (size_t i = 0; i < json_array_size(differences); i++) {
        const json_t *pair = json_array_get(differences, i);
        setup_finding_add(d->findings, "lists", SETUP_WARNING,
                          json_string_value(json_array_get(pair, 1)), "%s",
                          json_string_value(json_array_get(pair, 0)));
    }
    if (differences != NULL && json_array_size(differences) == 0)
        setup_finding_add(d->findings, "lists", SETUP_OK, NULL,
                          "every node has a folder, and they list only present hosts");
    for (size_t i = 0; differences == NULL && i < d->nodes_count; i++) {
        if (lists_former_node(d, &d->nodes[i]))
            doctor_list_add(&outdated, "%d", d->nodes[i].node->id);
    }
    if (outdated.count > 0)
        setup_finding_add(d->findings, "lists", SETUP_WARNING,
                          "List the present voters, or the settings cannot form a cluster for a "
                          "restore. A node shows a new list after its next start.",
                          SETUP_VOTERS_KEY " names a node that has left, on node%s %s",
                          CLI_PLURAL(outdated.count), doctor_list_text(&outdated));
    kb_buf_release(&outdated.text);
}

static const Kvorum__StatusBroker *registration_of(const struct doctor *d, int32_t id)
{
    for (size_t i = 0; i < d->cluster.best->n_brokers; i++) {
        if (d->cluster.best->brokers[i]->node_id == id)
            return d->cluster.best->brokers[i];
    }
    return NULL;
}

static bool is_loopback(const char *host)
{
    return host != NULL && (strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
                            strncmp(host, "127.", strlen("127.")) == 0);
}

static void check_addresses(struct doctor *d)
{
    struct doctor_list local = {0};
    for (size_t i = 0; i < d->cluster.best->n_brokers; i++) {
        const Kvorum__StatusBroker *b = d->cluster.best->brokers[i];
        for (size_t k = 0; !b->controller_only && k < b->n_endpoints; k++) {
            if (is_loopback(b->endpoints[k]->host))
                doctor_list_add(&local, "%s:%u", b->endpoints[k]->host, b->endpoints[k]->port);
        }
    }
    if (local.count > 0)
        setup_finding_add(d->findings, "addresses", SETUP_WARNING,
                          "Give advertised.listeners a name that all clients can reach.",
                          "only clients on a broker's own machine can use %s",
                          doctor_list_text(&local));
    else
        setup_finding_add(d->findings, "addresses", SETUP_OK, NULL,
                          "no broker advertises a loopback address");
    kb_buf_release(&local.text);
}

static const char *rack_of(const struct doctor *d, const struct doctor_node *n)
{
    const Kvorum__StatusBroker *b = registration_of(d, n->node->id);
    return b != NULL && b->rack != NULL && *b->rack != '\0' ? b->rack : NULL;
}

/* A host whose brokers may get several replicas of one partition, or NULL. A cluster on a single
 * host has no choice. */
static const char *host_without_one_rack(const struct doctor *d)
{
    const char *found = NULL;
    bool has_several = false;
    for (const struct doctor_node *a = d->nodes; a < d->nodes + d->nodes_count; a++) {
        for (const struct doctor_node *b = d->nodes; b < a; b++) {
            const Kvorum__StatusBroker *both[] = {registration_of(d, a->node->id),
                                                  registration_of(d, b->node->id)};
            if (both[0] == NULL || both[1] == NULL || both[0]->controller_only ||
                both[1]->controller_only)
                continue;
            const bool shares = strcmp(a->node->host, b->node->host) == 0;
            has_several |= !shares;
            if (shares &&
                (rack_of(d, a) == NULL || !kw_str_is(kw_str_of(rack_of(d, b)), rack_of(d, a))))
                found = a->node->host;
        }
    }
    return has_several ? found : NULL;
}

static void check_zones(struct doctor *d)
{
    json_auto_t *voters_in = json_object();
    const char *crowded = NULL;
    size_t without = 0;
    for (size_t i = 0; i < d->nodes_count; i++) {
        const char *rack = rack_of(d, &d->nodes[i]);
        without += rack == NULL;
        if (rack == NULL)
            continue;
        json_int_t voters = cli_json_number(voters_in, rack) + d->nodes[i].node->voter;
        (void)json_object_set_new_nocheck(voters_in, rack, json_integer(voters));
        crowded = 2 * (size_t)voters >= d->cluster.voters ? rack : crowded;
    }
    const char *shared = host_without_one_rack(d);
    if (shared != NULL)
        setup_finding_add(
            d->findings, "zones", SETUP_WARNING,
            "Set broker.rack on every node to its zone or its host, and run: kvorum rebalance",
            "the brokers on %s may have several replicas of one partition", shared);
    else if (without == d->nodes_count)
        setup_finding_add(d->findings, "zones", SETUP_UNKNOWN,
                          "If they are in several zones, set broker.rack on each.",
                          "the nodes do not name their zones");
    else if (without > 0)
        setup_finding_add(d->findings, "zones", SETUP_WARNING, "Set broker.rack on every node.",
                          "only %zu of %zu nodes name their zone", d->nodes_count - without,
                          d->nodes_count);
    else if (crowded != NULL)
        setup_finding_add(d->findings, "zones", SETUP_WARNING,
                          "Spread the voters over three zones.",
                          "the quorum does not survive the loss of zone %s", crowded);
    else
        setup_finding_add(d->findings, "zones", SETUP_OK, NULL,
                          "the quorum survives the loss of any zone");
}

/* Each node has read its clock at some moment of the gathering. */
static void check_clocks(struct doctor *d, int64_t gathering_ms)
{
    int64_t earliest_ms = INT64_MAX;
    int64_t latest_ms = INT64_MIN;
    size_t known = 0;
    for (size_t i = 0; i < d->nodes_count; i++) {
        const Kvorum__StatusResponse *s = d->nodes[i].status;
        if (s == NULL || !s->has_wall_ms || s->wall_ms < 0)
            continue;
        known++;
        earliest_ms = s->wall_ms < earliest_ms ? s->wall_ms : earliest_ms;
        latest_ms = s->wall_ms > latest_ms ? s->wall_ms : latest_ms;
    }
    int64_t spread_ms = known > 0 ? latest_ms - earliest_ms : 0;
    const char *remedy = "Synchronize the clocks of all machines with NTP.";
    if (spread_ms - gathering_ms > CLOCK_TOLERANCE_MS)
        setup_finding_add(d->findings, "clocks", SETUP_FAILED, remedy,
                          "the nodes' clocks differ by about %s", CLI_DURATION_TEXT(spread_ms));
    else if (known < d->nodes_count || spread_ms > CLOCK_TOLERANCE_MS - gathering_ms)
        setup_finding_add(d->findings, "clocks", SETUP_UNKNOWN, remedy,
                          "not all nodes responded in time for a comparison");
    else
        setup_finding_add(d->findings, "clocks", SETUP_OK, NULL, "the clocks agree within %d s",
                          CLOCK_TOLERANCE_MS / 1000);
}

static void add_unknowns(struct doctor *d)
{
    static const char *const items[][3] = {
        {"machines", "whether each node has its own machine, and restarts after a crash",
         "Use the package, Compose or the chart, and allow 131,072 open files."},
        {"disks", "whether the disks are dedicated, honour fsync and are encrypted",
         "See production.md in the manual, also for sizing."},
        {"clients", "whether producers wait for all replicas",
         "Give them acks=all, enable.idempotence=true and two or more bootstrap addresses."},
        {"alerts", "whether Prometheus scrapes every node, and someone gets its alerts",
         "Stop a node under load. Applications should continue, and KvorumNodeDown should fire."},
        {"restore", "whether you have rehearsed a restore, and have a copy of your settings",
         "See \"A rehearsal\" in backup.md."},
    };
    for (size_t i = 0; i < sizeof(items) / sizeof(items[0]); i++)
        setup_finding_add(d->findings, items[i][0], SETUP_UNKNOWN, items[i][2], "%s", items[i][1]);
}

/* ---- the command ---- */

static bool is_anonymous_on(struct doctor *d, int32_t node_id)
{
    Kvorum__AclCheckRequest request = KVORUM__ACL_CHECK_REQUEST__INIT;
    struct cli_request call = {.node_id = node_id, .message = &request.base};
    KC_SET(&request, operation, KW_ACL_DESCRIBE);
    KC_SET(&request, resource_type, KW_ACL_TOPIC);
    if (cli_client_call(d->client, d->arena, &call, 1) < 0)
        return false;
    const Kvorum__AclCheckResponse *response = call.response;
    return kw_str_is(kw_str_of(response->principal), "User:ANONYMOUS");
}

/* A failure is printed, and leaves that node's settings unknown. */
static void read_settings(struct doctor *d, struct doctor_node *n)
{
    char id[16];
    (void)snprintf(id, sizeof(id), "%d", n->node->id);
    const struct cli_config_resource broker = {CLI_CONFIG_BROKER, id, n->node->id};
    cli_client_renew(d->client);
    if (n->status == NULL || !cli_client_knows(d->client, n->node->id))
        return;
    (void)cli_configs_describe(d->client, d->arena, &broker, false, &n->configs);
    n->admits_anonymous = is_anonymous_on(d, n->node->id);
}

static void list_nodes(struct doctor *d)
{
    d->nodes = kb_new_array(struct doctor_node, d->cluster.nodes_count);
    cli_client_renew(d->client);
    (void)cli_client_refresh(d->client, NULL, -1);
    for (size_t i = 0; i < d->cluster.nodes_count; i++) {
        const struct cli_node *node = &d->cluster.nodes[i];
        if (node->id < 0)
            continue;
        struct doctor_node *n = &d->nodes[d->nodes_count++];
        *n = (struct doctor_node){node, cli_node_denies(node) ? NULL : node->status};
        read_settings(d, n);
    }
}

static void check_setup(struct doctor *d, int64_t gathering_ms)
{
    check_voters(d);
    check_lists(d);
    check_addresses(d);
    check_zones(d);
    check_clocks(d, gathering_ms);
    doctor_check_access(d);
    doctor_check_data(d);
}

int cli_doctor(struct cli_client *c, struct kb_arena *arena)
{
    CLI_GAPS_EXCUSED; /* each finding says whether it is unknown */
    struct doctor d = {c, arena, {.summary = true, .storage = true, .with_mirrors = true}};
    uint64_t start_ms = cli_now_ms();
    int r = cli_cluster_gather(c->args, false, &d.cluster);
    int64_t gathering_ms = (int64_t)(cli_now_ms() - start_ms);
    if (r == CLI_OK) {
        d.findings = json_array();
        list_nodes(&d);
        check_health(&d);
        if (cli_cluster_is_outdated(&d.cluster))
            setup_finding_add(d.findings, "metadata", SETUP_UNKNOWN,
                              "Start a majority of the voters, and repeat this.",
                              "no node has current metadata, so nothing else was checked");
        else
            check_setup(&d, gathering_ms);
        add_unknowns(&d);
        setup_findings_print(c->args, d.findings);
        r = setup_findings_count(d.findings, SETUP_FAILED) > 0 ? CLI_UNHEALTHY : CLI_OK;
    }
    json_decref(d.findings);
    (void)kb_free(d.nodes);
    cli_cluster_release(&d.cluster);
    return r;
}
