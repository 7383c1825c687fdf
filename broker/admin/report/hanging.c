/* Finds hanging transactions within seconds, by comparing what partition leaders and coordinators
 * report. A node alone can only wait for transaction.max.timeout.ms to pass. */
#include "broker/admin/report/cluster.h"

#include "proto/base/map.h"

enum { SENTENCES_MAX = 5 };

/* NULL if the node is out of service. */
static const Kvorum__StatusTransactions *report_of(const struct cli_node *n)
{
    return cli_node_serves(n) && !n->fenced ? n->status->transactions : NULL;
}

/* The map's keys are the producers of all unfinished transactions. False: some coordinator has not
 * reported, so nothing can be said. */
static bool collect_unfinished(struct cli_cluster *c, struct kb_map *ret)
{
    size_t coordinators = 0;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusTransactions *r = report_of(&c->nodes[i]);
        for (size_t k = 0; r != NULL && k < r->n_unfinished_producer_ids; k++)
            (void)kb_map_put(ret, (uint64_t)r->unfinished_producer_ids[k], &c->nodes[i]);
        coordinators += r != NULL ? r->coordinators : 0;
    }
    return c->changes && c->best->transactions != NULL &&
           coordinators == c->best->transactions->coordinators_total;
}

/* Otherwise it is no news that a coordinator has not reported. */
static bool expects_all_coordinators(const struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (!c->nodes[i].controller_only && report_of(&c->nodes[i]) == NULL)
            return false;
    }
    return !c->local_ && c->verdict == CLI_HEALTHY;
}

void cli_hanging_suspect(struct cli_cluster *c)
{
    struct kb_map unfinished = {0};
    size_t capacity = 0;
    bool complete = collect_unfinished(c, &unfinished);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusTransactions *r = report_of(&c->nodes[i]);
        for (size_t k = 0; r != NULL && k < r->n_old; k++) {
            const Kvorum__StatusTransaction *t = r->old[k];
            if (t->topic == NULL || kb_map_get(&unfinished, (uint64_t)t->producer_id) != NULL)
                continue;
            kb_array_reserve(c->hanging, c->hanging_count, capacity);
            c->hanging[c->hanging_count++] = (struct cli_hanging){c->nodes[i].id, t};
        }
    }
    if (!complete && c->hanging_count > 0) {
        c->hanging_unknown = expects_all_coordinators(c);
        c->hanging_count = 0;
    }
    kb_map_release(&unfinished);
}

bool cli_hanging_includes(const struct cli_cluster *c, const Kvorum__StatusTransaction *t)
{
    for (size_t i = 0; t->topic != NULL && i < c->hanging_count; i++) {
        const Kvorum__StatusTransaction *h = c->hanging[i].transaction;
        if (h->partition == t->partition && h->start_offset == t->start_offset &&
            strcmp(h->topic, t->topic) == 0)
            return true;
    }
    return false;
}

/* A coordinator forgets a transaction only after its markers are written. So one that is still open
 * after its coordinator did not have it, hangs. */
void cli_hanging_confirm(struct cli_cluster *c, const struct cli_cluster *later)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->hanging_count; i++) {
        if (cli_hanging_includes(later, c->hanging[i].transaction))
            c->hanging[kept++] = c->hanging[i];
    }
    c->hanging_count = kept;
    c->hanging_unknown = kept == 0 && c->verdict == CLI_HEALTHY &&
                         (later->best == NULL || later->verdict != CLI_HEALTHY ||
                          later->hanging_unknown);
}

static void describe(const Kvorum__StatusTransaction *t, json_t *list)
{
    struct kb_buf text = {0};
    kb_buf_printf(&text,
                  "a transaction of producer %" PRId64
                  " hangs in %s-%d: no coordinator will end it, and read_committed consumers stop "
                  "at offset %" PRId64 ". First save its records (%s > FILE). "
                  "An abort discards them, even if it was committed: %s",
                  t->producer_id, t->topic, t->partition, t->start_offset,
                  KW_COMMAND("kvorum consume %s --partition %d -O %" PRId64 " -e -o jsonl",
                             t->topic, t->partition, t->start_offset),
                  KW_COMMAND("kvorum txn abort --topic %s:%d", t->topic, t->partition));
    cli_sentence_add(list, &text);
}

void cli_hanging_problems(const struct cli_cluster *c, json_t *list)
{
    size_t named = 0;
    if (c->hanging_unknown)
        (void)json_array_append_new(
            list,
            json_string(
                "an open transaction may hang: not all transaction coordinators have reported. "
                "This is normal during a leader change. See: kvorum txn find-hanging"));
    for (int internal = 0; internal <= 1; internal++) {
        for (size_t i = 0; i < c->hanging_count && named < SENTENCES_MAX; i++) {
            if (cli_topic_is_internal(c->hanging[i].transaction->topic) != (internal != 0))
                continue;
            describe(c->hanging[i].transaction, list);
            named++;
        }
    }
    if (named < c->hanging_count)
        (void)json_array_append_new(
            list, json_sprintf("%zu transactions hang in total. See: kvorum txn find-hanging",
                               c->hanging_count));
}
