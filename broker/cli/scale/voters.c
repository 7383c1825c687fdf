/* Implements kvorum quorum add and remove, and the changes of voters in the plans of other
 * commands. Raft changes one voter at a time. */
#include <sys/param.h>

#include "broker/admin/report/weakness.h"
#include "broker/cli/scale/private.h"

static const struct cli_node *operand(const struct scale *s, int32_t i)
{
    return cli_cluster_node(&s->cluster, s->nodes.at[i]);
}

static size_t voting_operands(const struct scale *s)
{
    size_t count = 0;
    for (int32_t i = 0; i < s->nodes.count; i++)
        count += operand(s, i)->voter;
    return count;
}

/* A short election is no reason to refuse: the requests wait for it. */
static int require_majority(struct scale *s)
{
    const struct cli_cluster *c = &s->cluster;
    if (c->voters_up > c->voters / 2)
        return CLI_OK;
    return scale_fail(
        s, CLI_FAILED,
        "the quorum needs %zu of its %zu voters to change anything, and has %zu. See: "
        "kvorum status",
        c->voters / 2 + 1, c->voters, c->voters_up);
}

static void note_size(struct scale *s, size_t voters)
{
    if (voters != s->cluster.voters)
        scale_note(s, "Voters: %zu → %zu, of which %zu may fail.%s", s->cluster.voters, voters,
                   (voters - 1) / 2, voters % 2 == 0 ? " An odd number is better." : "");
}

/* After a lost response, the retry finds the change made, so the call expects that error. */
static int change_voter(struct scale *s, struct scale_call *call, struct scale_progress *progress)
{
    scale_progress(s, progress);
    int r = scale_call(s, &s->arena, call);
    progress->done += r == CLI_OK;
    if (progress->done == progress->total)
        scale_progress(s, progress);
    return r;
}

static void plan_vote(struct scale *s, int32_t id)
{
    if (s->new_voters.at == NULL)
        s->new_voters = scale_list_new(&s->arena, (int32_t)s->cluster.nodes_count);
    s->new_voters.at[s->new_voters.count++] = id;
    scale_step(s, SCALE_ADD_VOTER, id);
}

static int plan_additions(struct scale *s)
{
    for (int32_t i = 0; i < s->nodes.count; i++) {
        const struct cli_node *n = operand(s, i);
        if (n->voter)
            continue;
        if (!cli_node_is_up(n))
            return scale_fail(s, CLI_FAILED, "node %d is down. Start it first", n->id);
        plan_vote(s, n->id);
    }
    int r = require_majority(s);
    if (r == CLI_OK)
        note_size(s, s->cluster.voters + (size_t)s->new_voters.count);
    return r;
}

/* Plans new voters until the quorum, not counting s->nodes, has `wanted` voters, but never stops at
 * an even number. */
static void plan_votes_up_to(struct scale *s, size_t wanted)
{
    const struct cli_cluster *c = &s->cluster;
    int32_t *voters = kb_new_array(int32_t, c->nodes_count + wanted);
    int32_t *excluded = kb_new_array(int32_t, c->nodes_count);
    size_t count = 0, excluded_count = 0;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (n->voter && !plan_has(s->nodes, n->id))
            voters[count++] = n->id;
        else if (plan_has(s->nodes, n->id) || !cli_node_is_up(n))
            excluded[excluded_count++] = n->id;
    }
    const size_t staying = count;
    const Kvorum__StatusBroker *b = NULL;
    while (count < wanted &&
           (b = cli_next_voter(c->best, voters, count, excluded, excluded_count)) != NULL)
        voters[count++] = b->node_id;
    for (size_t i = staying; i + (count % 2 == 0) < count; i++)
        plan_vote(s, voters[i]);
    (void)kb_free(excluded);
    (void)kb_free(voters);
}

void scale_plan_successors(struct scale *s)
{
    if (voting_operands(s) > 0)
        plan_votes_up_to(s, MAX(s->cluster.voters, CLI_VOTERS_MIN));
}

void scale_plan_missing_voters(struct scale *s)
{
    scale_probe(s);
    if (s->cluster.best != NULL && s->cluster.changes && cli_missing_voters(s->cluster.best) > 0) {
        plan_votes_up_to(s, CLI_VOTERS_MIN);
        note_size(s, s->cluster.voters + (size_t)s->new_voters.count);
    }
}

int scale_add_voters(struct scale *s)
{
    struct scale_progress progress = {
        .things = "voters", .total = (size_t)s->new_voters.count, .waiting_for = -1};
    int r = CLI_OK;
    for (int32_t i = 0; r == CLI_OK && i < s->new_voters.count; i++) {
        /* The controller uses the directory id and the address that the node registered. */
        const struct kw_add_raft_voter_request request = {
            .cluster_id = kw_str_of(s->cluster.best->cluster_id),
            .timeout_ms = scale_request_timeout_ms(s),
            .voter_id = s->new_voters.at[i],
            .ack_when_committed = true};
        struct scale_call call = {KW_API_ADD_RAFT_VOTER, &request, {KW_DUPLICATE_VOTER}};
        r = change_voter(s, &call, &progress);
    }
    return r;
}

static int add(struct scale *s)
{
    int r = scale_load_nodes(s);
    if (r == CLI_OK)
        /* The refresh teaches the client other brokers to fall back on. */
        r = cli_refresh_for(&s->client, s->what, NULL, 0);
    if (r == CLI_OK)
        r = plan_additions(s);
    if (r == CLI_OK)
        r = scale_confirm(s);
    return r == CLI_OK && s->started ? scale_add_voters(s) : r;
}

int cli_quorum_add(const struct cli_args *args)
{
    return scale_run(args, "cannot add a voter", add);
}

static void advise_odd_number(struct scale *s, size_t voters)
{
    int32_t spare = -1;
    for (size_t i = 0; i < s->cluster.nodes_count; i++) {
        const struct cli_node *n = &s->cluster.nodes[i];
        if (n->voter && !plan_has(s->nodes, n->id) && (spare < 0 || !cli_node_is_up(n)))
            spare = n->id;
    }
    s->next_step = voters < CLI_VOTERS_MIN
                       ? kb_strdup(
                             "Two voters survive no failure. Give a vote to a third node with "
                             "the controller role: kvorum quorum add ID")
                       : kb_asprintf("%zu voters survive no more failures than %zu. Give another "
                                     "node a vote, or run: kvorum quorum remove %d",
                                     voters, voters - 1, spare);
}

int scale_plan_voter_removal(struct scale *s)
{
    size_t left = s->cluster.voters + (size_t)s->new_voters.count - voting_operands(s);
    size_t left_up = s->cluster.voters_up + (size_t)s->new_voters.count;
    int r = require_majority(s);
    if (r != CLI_OK)
        return r;
    for (int32_t i = 0; i < s->nodes.count; i++) {
        left_up -= cli_node_votes(operand(s, i));
        if (operand(s, i)->voter)
            scale_step(s, SCALE_REMOVE_VOTER, s->nodes.at[i]);
    }
    if (left == 0)
        return scale_fail(s, CLI_FAILED,
                          "no voter would be left. Add another first: kvorum quorum add ID");
    if (left_up <= left / 2)
        return scale_fail(
            s, CLI_FAILED,
            "the quorum would be lost, with %zu of the %zu remaining voters up. Start "
            "or remove those that are down first",
            left_up, left);
    note_size(s, left);
    if (left % 2 == 0 && voting_operands(s) > 0)
        advise_odd_number(s, left);
    return CLI_OK;
}

/* Voters that are down go first, so that every intermediate set has a running majority. */
int scale_remove_voters(struct scale *s)
{
    struct scale_progress progress = {
        .things = "voters", .total = voting_operands(s), .waiting_for = -1};
    int r = CLI_OK;
    for (int up = 0; up < 2; up++) {
        for (int32_t i = 0; r == CLI_OK && i < s->nodes.count; i++) {
            const struct kw_remove_raft_voter_request request = {
                .cluster_id = kw_str_of(s->cluster.best->cluster_id), .voter_id = s->nodes.at[i]};
            struct scale_call call = {KW_API_REMOVE_RAFT_VOTER, &request, {KW_VOTER_NOT_FOUND}};
            if (operand(s, i)->voter && cli_node_votes(operand(s, i)) == up)
                r = change_voter(s, &call, &progress);
        }
    }
    return r;
}

static int remove_voters(struct scale *s)
{
    int r = scale_load_nodes(s);
    if (r == CLI_OK)
        r = cli_refresh_for(&s->client, s->what, NULL, 0);
    if (r == CLI_OK)
        r = scale_plan_voter_removal(s);
    if (r == CLI_OK)
        r = scale_confirm(s);
    return r == CLI_OK && s->started ? scale_remove_voters(s) : r;
}

int cli_quorum_remove(const struct cli_args *args)
{
    return scale_run(args, "cannot remove a voter", remove_voters);
}
