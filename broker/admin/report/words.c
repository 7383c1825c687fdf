/* What is wrong with a cluster, in sentences: what failed, why, what still works, what to do. */
#include <stdlib.h>

#include "broker/admin/report/conditions.h"
#include "broker/admin/report/rejoin.h"
#include "broker/admin/report/directories.h"

enum { NAMES_MAX = 5 };

static bool serves(const struct cli_cluster *c, int32_t id)
{
    return cli_node_is_in_service(cli_cluster_node(c, id));
}

static bool is_down(const struct cli_cluster *c, int32_t id)
{
    const struct cli_node *n = cli_cluster_node(c, id);
    return n == NULL || !cli_node_is_up(n);
}

/* Without a controller, a leader refuses writes unless it hears all who could have replaced it
 * (replication rule 3.7). */
static bool is_isolated(const struct cli_cluster *c, const Kvorum__StatusPartition *p)
{
    bool hears_all = true;
    for (size_t i = 0; i < p->n_isr; i++)
        hears_all = hears_all && serves(c, p->isr[i]);
    for (size_t i = 0; i < p->n_elr; i++)
        hears_all = hears_all && serves(c, p->elr[i]);
    return !hears_all && c->controller_id < 0;
}

/* ---- sets of nodes ----------------------------------------------------------------------------
 */

/* Marks nodes by their place in c->nodes. */
static void mark(const struct cli_cluster *c, bool *marks, int32_t id)
{
    for (size_t i = 0; i < c->nodes_count; i++)
        marks[i] |= c->nodes[i].id == id;
}

/* "node 1", "nodes 1 and 2", "nodes 1, 2 and 3"; a choice: "node 1 or node 2". Returns how many. */
static size_t list_nodes(const struct cli_cluster *c, const bool *marks, const char *with,
                         struct kb_buf *ret)
{
    size_t count = 0;
    size_t at = 0;
    for (size_t i = 0; i < c->nodes_count; i++)
        count += marks[i];
    bool choice = strcmp(with, "or") == 0;
    kb_buf_append_str(ret, count == 1 || choice ? "node " : "nodes ");
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (!marks[i])
            continue;
        if (at > 0)
            kb_buf_printf(ret, at + 1 == count ? " %s %s" : ", %.0s%s", with,
                          choice ? "node " : "");
        kb_buf_printf(ret, "%d", c->nodes[i].id);
        at++;
    }
    return count;
}

/* " (down 42 s)" when anybody knows since when. */
static void down_since(const struct cli_cluster *c, const bool *marks, struct kb_buf *ret)
{
    int64_t age_ms = -1;
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (marks[i] && !cli_node_is_up(&c->nodes[i]) && c->nodes[i].seen_age_ms > age_ms)
            age_ms = c->nodes[i].seen_age_ms;
    }
    if (age_ms >= 0)
        kb_buf_printf(ret, " (down %.*f s)", age_ms < 10000 ? 1 : 0, (double)age_ms / 1000);
}

/* ---- the quorum -------------------------------------------------------------------------------
 */

/* Nobody can shrink the ISR, so every member must be able to write. */
static bool accepts_writes(const struct cli_cluster *c, const Kvorum__StatusPartition *p)
{
    for (size_t i = 0; i < p->n_isr; i++) {
        const struct cli_node *n = cli_cluster_node(c, p->isr[i]);
        if (!cli_node_is_in_service(n) || (n->status != NULL && n->status->disk_full))
            return false;
    }
    return serves(c, p->leader) && !is_isolated(c, p) && (int32_t)p->n_isr >= p->min_isr;
}

static void still_works(const struct cli_cluster *c, struct kb_buf *ret)
{
    size_t readable = 0;
    size_t writable = 0;
    for (size_t i = 0; i < c->best->n_partitions; i++) {
        const Kvorum__StatusPartition *p = c->best->partitions[i];
        readable += serves(c, p->leader) ? (size_t)p->folded + 1 : 0;
        writable += accepts_writes(c, p) ? (size_t)p->folded + 1 : 0;
    }
    if (c->partitions == 0 || c->best->partitions_cut)
        return;
    if (readable == 0) {
        kb_buf_append_str(ret, " No partition can be read or written.");
        return;
    }
    kb_buf_printf(ret, " %zu of %zu partitions can be read, and ", readable, c->partitions);
    if (writable == 0)
        kb_buf_append_str(ret, "none can be written.");
    else
        kb_buf_printf(ret, "%zu can be written, but new producers may get no producer id.",
                      writable);
}

/* Nodes with a voter's id and another data directory. */
static void replaced_voters(const struct cli_cluster *c, bool continues, struct kb_buf *ret)
{
    bool *marks = kb_new_array(bool, c->nodes_count);
    for (size_t i = 0; i < c->nodes_count; i++)
        marks[i] = c->nodes[i].voter && c->nodes[i].status != NULL && !c->nodes[i].unreachable &&
                   !cli_node_votes(&c->nodes[i]);
    if (memchr(marks, true, c->nodes_count) != NULL) {
        kb_buf_append_str(ret, continues ? " The " : "the ");
        kb_buf_append_str(ret, "data directory has changed on ");
        (void)list_nodes(c, marks, "and", ret);
        kb_buf_append_str(ret, c->changes
                                   ? ", which cannot vote yet. A node with an empty directory "
                                     "regains its vote within seconds. If the directory is an "
                                     "older one that was already replaced, move it aside and keep "
                                     "it: it may have records that no other node has."
                                   : ", and only the original directory can vote.");
    }
    (void)kb_free(marks);
}

/* The voter with the newest metadata log. Without one, any node that has this log will do. */
static int32_t survivor_of(const struct cli_cluster *c)
{
    const struct cli_node *best = NULL;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (cli_node_votes(n) &&
            (best == NULL || (n->status != NULL && best->status != NULL &&
                              n->status->last_index > best->status->last_index)))
            best = n;
    }
    return best != NULL ? best->id : c->best->node_id;
}

/* A voter that runs under another identity, fails a handshake or is cut off has not lost its disk.
 * Nor is a majority lost while it keeps a controller in office. */
static void advise_recovery(const struct cli_cluster *c, struct kb_buf *ret)
{
    size_t running = 0;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        const bool has_process = n->status == NULL &&
                                 (n->refusal != NULL || n->tls_failure != NULL);
        running += cli_node_votes(n) ||
                   (n->voter && (has_process || (n->unreachable && cli_node_is_up(n))));
    }
    if (c->conflicts == 0 && c->controller_id < 0 && running <= c->voters / 2 &&
        c->best->last_index > 0)
        kb_buf_printf(ret,
                      " Only if the other voters' disks are permanently lost, stop node %d and run "
                      "there: kvorum quorum recover --config FILE",
                      survivor_of(c));
}

void cli_words_no_quorum(const struct cli_cluster *c, struct kb_buf *ret)
{
    size_t needed = c->voters / 2 + 1;
    size_t with_space = 0;
    bool *up = kb_new_array(bool, c->nodes_count);
    bool *down = kb_new_array(bool, c->nodes_count);
    for (size_t i = 0; i < c->nodes_count; i++) {
        up[i] = cli_node_votes(&c->nodes[i]);
        /* With a conflict, a missing node may be running under another identity. */
        down[i] = c->nodes[i].voter && !cli_node_is_up(&c->nodes[i]) && c->conflicts == 0 &&
                  c->nodes[i].refusal == NULL;
        with_space += up[i] && !(c->nodes[i].status != NULL && c->nodes[i].status->disk_full);
    }
    if (c->best->cluster_id == NULL) {
        kb_buf_append_str(ret, "metadata changes are stopped: the cluster has not formed yet. It "
                               "forms when all of controller.quorum.voters are up.");
        if (memchr(down, true, c->nodes_count) != NULL) {
            kb_buf_append_str(ret, " Start ");
            (void)list_nodes(c, down, "and", ret);
            kb_buf_append_str(ret, ".");
        }
    } else if (c->voters_up >= needed && with_space < needed) {
        kb_buf_append_str(ret, "metadata changes are stopped: no controller can be elected until a "
                               "majority of the voters has disk space.");
    } else if (c->voters_up >= needed) {
        kb_buf_printf(ret,
                      "metadata changes are stopped: no controller is elected, though %zu of %zu "
                      "are up and %zu are needed. An election usually takes less than 2 s. If "
                      "this persists, look for disk_stalled in their logs, and check that they "
                      "reach each other: kvorum quorum status",
                      c->voters_up, c->voters, needed);
    } else {
        kb_buf_printf(ret, "metadata changes are stopped: only %zu of %zu controllers %s up",
                      c->voters_up, c->voters, c->voters_up == 1 ? "is" : "are");
        if (c->voters_up > 0) {
            kb_buf_append_str(ret, " (");
            (void)list_nodes(c, up, "and", ret);
            kb_buf_append_str(ret, ")");
        }
        kb_buf_printf(ret, ", %zu are needed.", needed);
        still_works(c, ret);
        if (memchr(down, true, c->nodes_count) != NULL) {
            kb_buf_append_str(ret, " Start ");
            (void)list_nodes(c, down, "or", ret);
            kb_buf_append_str(ret, ".");
        }
        replaced_voters(c, true, ret);
        advise_recovery(c, ret);
    }
    (void)kb_free(up);
    (void)kb_free(down);
}

/* ---- partitions -------------------------------------------------------------------------------
 */

enum trouble {
    NO_LEADER,
    LEADER_AWAITED,
    NO_COMPLETE_REPLICA,
    LEADER_DOWN,
    UNDER_MIN_ISR,
    TROUBLES_
};

static enum trouble trouble_of(const struct cli_cluster *c, const Kvorum__StatusPartition *p)
{
    int32_t isr_up = 0;
    if (p->has_awaited_leader)
        return LEADER_AWAITED;
    if (p->leader < 0)
        return p->n_isr + p->n_elr > 0 ? NO_LEADER : NO_COMPLETE_REPLICA;
    if (!serves(c, p->leader))
        return LEADER_DOWN;
    for (size_t i = 0; i < p->n_isr; i++)
        isr_up += serves(c, p->isr[i]);
    return isr_up < p->min_isr ? UNDER_MIN_ISR : TROUBLES_;
}

struct gathered {
    size_t count;
    size_t named;
    struct kb_buf names;
    struct kb_buf topics; /* of --unclean */
    const char *topic;    /* last of topics */
    size_t topics_count;
    bool dashed;   /* topics has "--" */
    bool isolated; /* the leader of one of them is */
    bool offsets;  /* one of them belongs to __consumer_offsets */
    bool *nodes;   /* to blame */
};

static void blame(const struct cli_cluster *c, enum trouble t, const Kvorum__StatusPartition *p,
                  struct gathered *g)
{
    if (t == LEADER_DOWN)
        mark(c, g->nodes, p->leader);
    if (t == LEADER_AWAITED)
        mark(c, g->nodes, p->awaited_leader);
    for (size_t i = 0; t == NO_LEADER && i < p->n_isr; i++)
        mark(c, g->nodes, p->isr[i]);
    for (size_t i = 0; t == NO_LEADER && i < p->n_elr; i++)
        mark(c, g->nodes, p->elr[i]);
    for (size_t i = 0; (t == UNDER_MIN_ISR || t == NO_COMPLETE_REPLICA) && i < p->n_replicas; i++) {
        if (is_down(c, p->replicas[i]))
            mark(c, g->nodes, p->replicas[i]);
    }
}

/* An unclean election needs a replica that is running. */
static bool has_replica_up(const struct cli_cluster *c, const Kvorum__StatusPartition *p)
{
    for (size_t i = 0; i < p->n_replicas; i++) {
        if (!is_down(c, p->replicas[i]))
            return true;
    }
    return false;
}

static void gather_partition(const struct cli_cluster *c, enum trouble t,
                             const Kvorum__StatusPartition *p, struct gathered *g)
{
    if (g->named < NAMES_MAX)
        kb_buf_printf(&g->names, "%s%s-%d", g->named++ > 0 ? ", " : "", p->topic, p->index);
    if ((p->n_replicas > 1 || t == NO_COMPLETE_REPLICA) && has_replica_up(c, p) &&
        (g->topic == NULL || strcmp(g->topic, p->topic) != 0)) {
        g->topic = p->topic;
        g->topics_count++;
        /* Of the characters in a topic's name, only a leading '-' needs care. */
        kb_buf_printf(&g->topics, " %s%s", p->topic[0] == '-' && !g->dashed ? "-- " : "", p->topic);
        g->dashed |= p->topic[0] == '-';
    }
    g->count += (size_t)p->folded + 1;
    g->isolated |= is_isolated(c, p);
    g->offsets |= strcmp(p->topic, "__consumer_offsets") == 0;
    blame(c, t, p, g);
}

static void gather(const struct cli_cluster *c, enum trouble t, struct gathered *g)
{
    *g = (struct gathered){.nodes = kb_new_array(bool, c->nodes_count)};
    for (int internal = 0; internal <= 1; internal++) {
        for (size_t i = 0; i < c->best->n_partitions; i++) {
            const Kvorum__StatusPartition *p = c->best->partitions[i];
            if (cli_topic_is_internal(p->topic) == (internal != 0) && trouble_of(c, p) == t)
                gather_partition(c, t, p, g);
        }
    }
    if (g->count > g->named)
        kb_buf_printf(&g->names, " and %zu more", g->count - g->named);
    if (g->topics_count > NAMES_MAX) {
        g->topics.size = 0;
        kb_buf_append_str(&g->topics, " --all");
    }
}

static void advise_start(const struct cli_cluster *c, const struct gathered *g, struct kb_buf *ret)
{
    bool *start = kb_new_array(bool, c->nodes_count);
    bool *rejoin = kb_new_array(bool, c->nodes_count);
    for (size_t i = 0; i < c->nodes_count; i++) {
        rejoin[i] = g->nodes[i] && cli_predates_recovery(c->best, c->nodes[i].id);
        start[i] = g->nodes[i] && !rejoin[i];
    }
    if (memchr(rejoin, true, c->nodes_count) != NULL) {
        kb_buf_append_str(ret, " The quorum was recovered without ");
        (void)list_nodes(c, rejoin, "and", ret);
        kb_buf_append_str(ret, ". On each node that still has its data, first run `kvorum quorum "
                               "rejoin --config FILE` and start it; start lost nodes empty.");
    }
    if (memchr(start, true, c->nodes_count) != NULL) {
        kb_buf_append_str(ret, " Start ");
        (void)list_nodes(c, start, "or", ret);
        kb_buf_append_str(ret, ".");
    }
    (void)kb_free(rejoin);
    (void)kb_free(start);
}

#define GROUPS_STOP "cannot join or commit, so their consumers may read nothing."

static bool all_brokers_are_full(const struct cli_cluster *c)
{
    bool any = false;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (n->controller_only)
            continue;
        if (n->status == NULL || !n->status->disk_full)
            return false;
        any = true;
    }
    return any;
}

static bool all_run_without_a_directory(const struct cli_cluster *c, const bool *marks)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (marks[i] && (!cli_node_is_in_service(n) || !cli_directories_hide_replicas(c, n)))
            return false;
    }
    return true;
}

/* The controller replaces a dead leader at once, but waits for a silent one. */
static const char *election_outlook(const struct cli_cluster *c, const bool *leaders)
{
    if (!c->changes)
        return ". No controller can elect new leaders.";
    for (size_t i = 0; i < c->nodes_count; i++) {
        int result = c->nodes[i].result;
        if (leaders[i] && (result == -ETIMEDOUT || result == -EHOSTUNREACH))
            return ". New leaders are elected if the silence lasts for broker.session.timeout.ms.";
    }
    return ". New leaders are being elected.";
}

static void tell(const struct cli_cluster *c, enum trouble t, const struct gathered *g,
                 struct kb_buf *ret)
{
    const char *are = g->count == 1 ? "is" : "are";
    const char *have = g->count == 1 ? "has" : "have";
    const char *their = g->count == 1 ? "its" : "their";
    kb_buf_printf(ret, "%zu of %zu partitions ", g->count, c->partitions);
    if (t == UNDER_MIN_ISR)
        kb_buf_printf(ret, "%s below min.insync.replicas: ", are);
    else
        kb_buf_printf(ret, "%s no leader: ", have);
    kb_buf_append(ret, g->names.data, g->names.size);
    switch (t) {
    case NO_LEADER:
        kb_buf_printf(ret, ". All %s in-sync replicas were on ", their);
        (void)list_nodes(c, g->nodes, "and", ret);
        down_since(c, g->nodes, ret);
        kb_buf_append_str(ret, all_run_without_a_directory(c, g->nodes)
                                   ? ". Bring back the offline log directory of "
                                   : ". Start ");
        (void)list_nodes(c, g->nodes, "or", ret);
        kb_buf_append_str(ret, g->topics.size > 0
                                   ? ", or accept data loss: kvorum leader elect --unclean"
                                   : ". No other replica is available.");
        kb_buf_append(ret, g->topics.data, g->topics.size);
        break;
    case LEADER_AWAITED:
        kb_buf_printf(ret, ". The election waits up to 30 s for %s last leader, ", their);
        (void)list_nodes(c, g->nodes, "or", ret);
        kb_buf_append_str(ret, ", which may have the only copy of records written with acks=1.");
        advise_start(c, g, ret);
        if (g->topics.size > 0)
            kb_buf_append_str(ret, " To continue without those: kvorum leader elect --unclean");
        kb_buf_append(ret, g->topics.data, g->topics.size);
        break;
    case NO_COMPLETE_REPLICA:
        kb_buf_printf(ret,
                      ". All %s in-sync replicas may have lost records, for example because a disk "
                      "was replaced.",
                      their);
        advise_start(c, g, ret);
        if (g->topics.size > 0)
            kb_buf_append_str(ret,
                              " To accept data loss and continue: kvorum leader elect --unclean");
        kb_buf_append(ret, g->topics.data, g->topics.size);
        break;
    case LEADER_DOWN:
        kb_buf_append_str(ret, ". They were led by ");
        (void)list_nodes(c, g->nodes, "and", ret);
        down_since(c, g->nodes, ret);
        kb_buf_append_str(ret, election_outlook(c, g->nodes));
        break;
    default:
        kb_buf_append_str(
            ret, g->isolated
                     ? ". All writes to them fail."
                     : ". Writes with acks=all to them fail (NOT_ENOUGH_REPLICAS), but reads of "
                       "committed records continue.");
        if (g->offsets && !all_brokers_are_full(c))
            kb_buf_append_str(ret, " Groups that keep their offsets there " GROUPS_STOP);
        advise_start(c, g, ret);
    }
}

static void tell_stall(const struct cli_cluster *c, const struct cli_node *n, bool refusing,
                       json_t *list)
{
    const Kvorum__StatusStall *stall = cli_node_stall(c, n, refusing);
    struct kb_buf text = {0};
    if (stall == NULL)
        return;
    bool *marks = kb_new_array(bool, c->nodes_count);
    for (size_t i = 0; i < stall->n_followers; i++)
        mark(c, marks, stall->followers[i]);
    kb_buf_printf(&text, "writes with acks=all %s in %u of %zu partitions: ",
                  refusing ? "fail" : "have been waiting for seconds", stall->partitions,
                  c->partitions);
    for (size_t i = 0; i < stall->n_names; i++)
        kb_buf_printf(&text, "%s%s", i > 0 ? ", " : "", stall->names[i]);
    if (stall->partitions > stall->n_names)
        kb_buf_printf(&text, " and %zu more", stall->partitions - stall->n_names);
    kb_buf_printf(&text, ". The link from their leader, node %d, to ", n->id);
    (void)list_nodes(c, marks, "and", &text);
    kb_buf_append_str(&text, refusing
                                 ? " carries no data. Check the network between them, also its MTU."
                                 : " carries no data or too little. Check the network between "
                                   "them, also its MTU, and the followers' disks.");
    cli_sentence_add(list, &text);
    (void)kb_free(marks);
}

json_t *cli_words_problems(const struct cli_cluster *c)
{
    json_t *list = json_array();
    struct kb_buf text = {0};
    cli_identity_problems(c, list);
    cli_reach_problems(c, list);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (n->status != NULL)
            cli_node_problems(n->status, list);
        cli_directories_report(c, n, true, list);
        if (cli_refusal_is_problem(c, n))
            kb_buf_printf(&text, "the handshake of node %d with node %d fails: %s.", n->refusal_by,
                          n->id, n->refusal);
        cli_sentence_add(list, &text);
    }
    if (all_brokers_are_full(c))
        kb_buf_append_str(&text, "no broker has space. Groups " GROUPS_STOP);
    cli_sentence_add(list, &text);
    if (!c->changes)
        cli_words_no_quorum(c, &text);
    else
        replaced_voters(c, false, &text);
    if (text.size > 0)
        (void)json_array_append_new(list, json_stringn((const char *)text.data, text.size));
    if (cli_cluster_is_outdated(c))
        (void)json_array_append_new(list, json_string(CLI_OUTDATED_TEXT "."));
    for (int t = 0; t < TROUBLES_ && !cli_cluster_is_outdated(c); t++) {
        struct gathered g;
        gather(c, (enum trouble)t, &g);
        text.size = 0;
        if (g.count > 0) {
            tell(c, (enum trouble)t, &g, &text);
            (void)json_array_append_new(list, json_stringn((const char *)text.data, text.size));
        }
        kb_buf_release(&g.names);
        kb_buf_release(&g.topics);
        (void)kb_free(g.nodes);
    }
    kb_buf_release(&text);
    for (size_t i = 0; i < c->nodes_count; i++) {
        tell_stall(c, &c->nodes[i], true, list);
        tell_stall(c, &c->nodes[i], false, list);
    }
    cli_hanging_problems(c, list);
    return list;
}
