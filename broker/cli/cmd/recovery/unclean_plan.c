/* What the plan of unclean elections shows: the candidates, their losses, and affected groups. */
#include <stdlib.h>

#include "broker/admin/report/group.h"
#include "broker/cli/cmd/recovery/unclean_private.h"
#include "broker/admin/report/cluster.h"
#include "broker/admin/report/rejoin.h"
#include "proto/base/scoped.h"

enum { FOLD_MIN = 10 }; /* partitions of one topic */

int unclean_row_order(const void *a, const void *b)
{
    const struct cli_unclean_item *x = &((const struct unclean_row *)a)->item;
    const struct cli_unclean_item *y = &((const struct unclean_row *)b)->item;
    int order = strcmp(x->topic, y->topic);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

const Kvorum__ElectReplica *unclean_winner(const struct unclean_row *row)
{
    const Kvorum__ElectResponse__Item *plan = row->plan;
    for (size_t i = 0; plan->error == KW_NONE && i < plan->n_replicas; i++) {
        if (plan->replicas[i]->node_id == plan->leader)
            return plan->replicas[i];
    }
    return NULL;
}

/* ---- groups ---- */

static void take_offset(struct unclean_plan *plan, struct kw_str group,
                        const struct cli_group_row *p)
{
    char *name = kb_asprintf("%.*s", CLI_STR(p->topic));
    struct unclean_row key = {.item = {.topic = name, .partition = p->partition}};
    const struct unclean_row *row = bsearch(&key, plan->rows, plan->count, sizeof(key),
                                            unclean_row_order);
    const Kvorum__ElectReplica *winner = row != NULL ? unclean_winner(row) : NULL;
    (void)kb_free(name);
    if (winner == NULL || p->committed <= winner->log_end)
        return;
    kb_array_reserve(plan->groups, plan->groups_count, plan->groups_capacity);
    plan->groups[plan->groups_count++] = (struct unclean_group){row, group, p->committed};
}

static int group_order(const void *a, const void *b)
{
    const struct unclean_group *x = a;
    const struct unclean_group *y = b;
    if (x->row != y->row)
        return x->row < y->row ? -1 : 1;
    return kw_str_compare(x->name, y->name);
}

/* No broker lists the groups of a partition without a leader. */
static bool are_all_groups_online(const struct cli_client *c)
{
    const struct kw_metadata_response_topic *t = cli_client_topic(c, KW_STR("__consumer_offsets"));
    for (int32_t i = 0; t != NULL && i < t->partitions_count; i++) {
        if (t->partitions[i].leader_id < 0)
            return false;
    }
    return true;
}

void unclean_find_groups(struct cli_client *c, struct kb_arena *arena, struct unclean_plan *plan)
{
    struct cli_listed_group *list = NULL;
    size_t count = 0;
    cli_client_renew(c);
    const uint64_t mark = cli_gaps_mark();
    plan->groups_complete = cli_groups_list(c, arena, &list, &count) == CLI_OK;
    plan->coordinators_offline = !are_all_groups_online(c);
    plan->groups_complete &= !plan->coordinators_offline;
    cli_client_renew(c);
    struct cli_group *groups = cli_groups_load(c, arena, list, count, true);
    plan->groups_complete &= !cli_gaps_excuse(mark);
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < groups[i].count; k++)
            take_offset(plan, groups[i].id, &groups[i].rows[k]);
    }
    if (plan->groups_count > 0)
        qsort(plan->groups, plan->groups_count, sizeof(plan->groups[0]), group_order);
    (void)cli_groups_free(groups, count);
}

/* ---- tables ---- */

/* How a table shows the partitions. */
struct layout {
    bool (*can_fold)(const struct unclean_row *row);
    void (*add_row)(struct libscols_table *t, const struct unclean_row *row);
    /* One line for the `folded` partitions, among these of one topic, that can_fold accepts. */
    void (*add_folded)(struct libscols_table *t, const struct unclean_row *rows, size_t count,
                       size_t folded);
};

static void add_topic(struct libscols_table *t, const struct layout *layout,
                      const struct unclean_row *rows, size_t count, bool may_fold)
{
    size_t folded = 0;
    for (size_t i = 0; may_fold && i < count; i++)
        folded += layout->can_fold(&rows[i]);
    for (size_t i = 0; i < count; i++) {
        if (folded < FOLD_MIN || !layout->can_fold(&rows[i]))
            layout->add_row(t, &rows[i]);
    }
    if (folded >= FOLD_MIN)
        layout->add_folded(t, rows, count, folded);
}

/* The user's topics come first. A table without headers is for scripts, so it is not folded. */
static void fill_table(const struct cli_args *args, const struct unclean_plan *plan,
                       const struct layout *layout, struct libscols_table *t)
{
    for (int internal = 0; internal <= 1; internal++) {
        for (size_t first = 0, end = 0; first < plan->count; first = end) {
            const char *topic = plan->rows[first].item.topic;
            while (end < plan->count && strcmp(plan->rows[end].item.topic, topic) == 0)
                end++;
            if (cli_topic_is_internal(topic) == (internal != 0))
                add_topic(t, layout, &plan->rows[first], end - first, !args->no_headers);
        }
    }
}

/* ---- the plan ---- */

/* The choice makes no difference: all replicas that responded have the same intact log. */
static bool has_equal_replicas(const struct unclean_row *row)
{
    const Kvorum__ElectReplica *winner = unclean_winner(row);
    for (size_t i = 0; winner != NULL && i < row->plan->n_replicas; i++) {
        const Kvorum__ElectReplica *r = row->plan->replicas[i];
        if (r->responded && (r->last_epoch != winner->last_epoch || r->log_end != winner->log_end ||
                             r->loss > 0 || r->adding || r->corrupt_offsets > 0 || r->corrupt_end))
            return false;
    }
    return winner != NULL;
}

static void add_equal_partitions(struct libscols_table *t, const struct unclean_row *rows,
                                 size_t count, size_t folded)
{
    size_t absent = 0;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; has_equal_replicas(&rows[i]) && k < rows[i].plan->n_replicas; k++)
            absent += !rows[i].plan->replicas[k]->responded;
    }
    if (absent == 0)
        cli_table_row(t, "%s\t-\t-\t-\t-\t0\t%zu partitions with equal replicas", rows->item.topic,
                      folded);
    else
        cli_table_row(t,
                      "%s\t-\t-\t-\t-\t0\t%zu partitions with equal replicas, except %zu that did "
                      "not respond",
                      rows->item.topic, folded, absent);
}

static void add_candidate(struct libscols_table *t, const struct unclean_row *row,
                          const Kvorum__ElectReplica *r)
{
    if (!r->responded) {
        cli_table_row(t, "%s\t%d\t%d\t-\t-\t-\t%s", row->item.topic, row->item.partition,
                      r->node_id, r->live ? "no response" : "down");
        return;
    }
    cli_table_row(t, "%s\t%d\t%d\t%d\t%" PRId64 "\t%" PRId64 "\t%s%s%s%s", row->item.topic,
                  row->item.partition, r->node_id, r->last_epoch, r->log_end, r->loss,
                  r == unclean_winner(row) ? "chosen" : "candidate",
                  r->adding ? ", still being added" : "",
                  r->corrupt_offsets > 0 ? ", has corrupt records" : "",
                  r->corrupt_end ? ", corrupt from its log end on" : "");
}

static void add_candidates(struct libscols_table *t, const struct unclean_row *row)
{
    for (size_t i = 0; i < row->plan->n_replicas; i++)
        add_candidate(t, row, row->plan->replicas[i]);
}

static void print_groups(const struct cli_args *args, const struct unclean_plan *plan)
{
    static const char *const columns[] = {"GROUP",      "TOPIC",    ">PARTITION",
                                          ">COMMITTED", ">NEW-END", NULL};
    if (!plan->groups_complete)
        cli_print(
            args->out,
            "The offsets of some groups could not be checked, because %s. After the election, "
            "look for offsets beyond the log end with `kvorum group describe GROUP`, and move them "
            "back "
            "with `kvorum group reset`.\n",
            plan->coordinators_offline
                ? "their coordinators' partitions of __consumer_offsets have no leader"
                : "a request to their coordinators failed");
    if (plan->groups_count == 0)
        return;
    (void)fprintf(args->out, "\nThese groups have offsets beyond the new end. Reset them before "
                             "producers write again, or they skip records: kvorum group reset\n");
    struct libscols_table *t = cli_table_new(args, columns);
    for (size_t i = 0; i < plan->groups_count; i++) {
        const struct unclean_group *g = &plan->groups[i];
        KB_SCOPED_BUF name = {0};
        kw_escape_controls(g->name, &name);
        cli_table_row(t, "%.*s\t%s\t%d\t%" PRId64 "\t%" PRId64, (int)name.size,
                      name.size > 0 ? (const char *)name.data : "", g->row->item.topic,
                      g->row->item.partition, g->offset, unclean_winner(g->row)->log_end);
    }
    cli_table_print(t);
}

void unclean_print_plan(const struct cli_args *args, const struct unclean_plan *plan)
{
    static const char *const columns[] = {"TOPIC",    ">PARTITION", ">NODE",  ">EPOCH",
                                          ">LOG-END", ">LOSES",     "STATUS", NULL};
    static const struct layout layout = {has_equal_replicas, add_candidates, add_equal_partitions};
    struct libscols_table *t = cli_table_new(args, columns);
    size_t candidates = 0;
    bool unknown = false;
    bool must_rejoin = false;
    for (size_t i = 0; i < plan->count; i++) {
        const Kvorum__ElectResponse__Item *w = plan->rows[i].plan;
        for (size_t k = 0; k < w->n_replicas; k++, candidates++) {
            const Kvorum__ElectReplica *r = w->replicas[k];
            unknown |= !r->responded;
            must_rejoin |= !r->live && cli_predates_recovery(plan->status, r->node_id);
        }
    }
    fill_table(args, plan, &layout, t);
    cli_table_print(t);
    if (candidates == 0 || args->no_headers)
        return;
    (void)fprintf(args->out,
                  "\nLOSES counts the offsets that another replica truncates if this one "
                  "leads. It keeps them as a stray log.\n");
    if (unknown)
        (void)fprintf(args->out, "The loss on replicas that did not respond is unknown. If they "
                                 "can return, start them and wait.\n");
    if (must_rejoin)
        (void)fprintf(
            args->out,
            "The quorum was recovered without some of them. Before the election, run on each "
            "node that still has its data: kvorum quorum rejoin --config FILE\n");
    print_groups(args, plan);
    (void)fputc('\n', args->out);
}

/* ---- results ---- */

static const char *status_of(const struct unclean_row *row, int32_t *ret_leader)
{
    const Kvorum__ElectResponse__Item *w = row->result != NULL ? row->result : row->plan;
    bool planned = row->result == NULL && w->error == KW_NONE;
    *ret_leader = planned ? -1 : w->leader;
    if (w->error == KW_NONE)
        return planned ? "planned" : "elected";
    return w->error == KW_ELECTION_NOT_NEEDED ? "not needed" : kw_error_name((int16_t)w->error);
}

static bool was_elected_among_equals(const struct unclean_row *row)
{
    return row->result != NULL && row->result->error == KW_NONE && has_equal_replicas(row);
}

static void add_result(struct libscols_table *t, const struct unclean_row *row)
{
    int32_t leader = -1;
    const char *status = status_of(row, &leader);
    cli_table_row(t, "%s\t%d\t%d\t%s", row->item.topic, row->item.partition, leader, status);
}

static void add_elected_partitions(struct libscols_table *t, const struct unclean_row *rows,
                                   size_t count, size_t folded)
{
    (void)count;
    cli_table_row(t, "%s\t-\t-\telected in %zu partitions", rows->item.topic, folded);
}

void unclean_print_results(const struct cli_args *args, const struct unclean_plan *plan)
{
    static const char *const columns[] = {"TOPIC", ">PARTITION", ">LEADER", "STATUS", NULL};
    static const struct layout layout = {was_elected_among_equals, add_result,
                                         add_elected_partitions};
    if (plan->count == 0) {
        (void)fprintf(args->out, "no election is needed\n");
        return;
    }
    struct libscols_table *t = cli_table_new(args, columns);
    fill_table(args, plan, &layout, t);
    cli_table_print(t);
}

static json_t *candidate_json(const struct unclean_row *row, const Kvorum__ElectReplica *r)
{
    json_t *o = json_pack("{s:i, s:b, s:b, s:b, s:b}", "node_id", r->node_id, "live", r->live,
                          "responded", r->responded, "adding", r->adding, "chosen",
                          r == unclean_winner(row));
    if (r->responded)
        (void)json_object_update_new(
            o, json_pack("{s:i, s:I, s:I, s:I, s:I, s:I, s:b}", "last_epoch", r->last_epoch,
                         "log_start", (json_int_t)r->log_start, "log_end", (json_int_t)r->log_end,
                         "high_watermark", (json_int_t)r->high_watermark, "loses",
                         (json_int_t)r->loss, "corrupt_offsets", (json_int_t)r->corrupt_offsets,
                         "corrupt_end", r->corrupt_end));
    return o;
}

json_t *unclean_json(const struct unclean_plan *plan)
{
    json_t *list = json_array();
    size_t next = 0;
    for (size_t i = 0; i < plan->count; i++) {
        const struct unclean_row *row = &plan->rows[i];
        json_t *candidates = json_array();
        json_t *groups = json_array();
        int32_t leader = -1;
        const char *status = status_of(row, &leader);
        for (size_t k = 0; k < row->plan->n_replicas; k++)
            (void)json_array_append_new(candidates, candidate_json(row, row->plan->replicas[k]));
        for (; next < plan->groups_count && plan->groups[next].row == row; next++)
            cli_row_add(groups, "{s:o, s:I}", "group", cli_str_json(plan->groups[next].name),
                        "offset", (json_int_t)plan->groups[next].offset);
        cli_row_add(list, "{s:o, s:i, s:i, s:s, s:o, s:o}", "topic", cli_text_json(row->item.topic),
                    "partition", row->item.partition, "leader", leader, "status", status,
                    "candidates", candidates, "groups_beyond_end", groups);
    }
    return list;
}
