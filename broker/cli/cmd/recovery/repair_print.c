/* The output of kvorum log repair. Offsets are shown as first and last, both included. */
#include <inttypes.h>

#include "broker/cli/cmd/recovery/log_repair.h"
#include "proto/base/scoped.h"

const char *cli_repair_outcome_name(uint32_t outcome)
{
    static const char *const names[KC_TXN_COUNT_] = {"unknown", "open", "commit", "abort"};
    return names[outcome < KC_TXN_COUNT_ ? outcome : KC_TXN_UNKNOWN];
}

/* What has become of a range that the scrub found. */
static const char *state_of(const struct cli_repair *r, const struct cli_repair_replica *replica,
                            const Kvorum__CorruptRange *range)
{
    if (replica->now == NULL)
        return "unknown";
    for (size_t i = 0; i < r->lost.count; i++)
        if (r->lost.items[i].from < range->to_offset && range->from_offset < r->lost.items[i].to)
            return cli_repair_all_responded(r) ? "no good copy" : "no copy found";
    for (size_t i = 0; i < replica->now->n_ranges; i++)
        if (replica->now->ranges[i]->from_offset < range->to_offset &&
            range->from_offset < replica->now->ranges[i]->to_offset)
            return "not repaired";
    return "repaired";
}

static void print_replicas(const struct cli_repair *r)
{
    const char *const columns[] = {">NODE", "CORRUPT OFFSETS", "STATE", "FILE", NULL};
    struct libscols_table *t = cli_table_new(r->args, columns);
    for (size_t i = 0; i < r->count; i++) {
        const struct cli_repair_replica *replica = &r->replicas[i];
        if (replica->found == NULL)
            cli_table_row(t, "%d\tunknown\tno response\t-", replica->node_id);
        else if (replica->found->n_ranges == 0)
            cli_table_row(t, "%d\tnone\tintact\t-", replica->node_id);
        for (size_t k = 0; replica->found != NULL && k < replica->found->n_ranges; k++) {
            const Kvorum__CorruptRange *range = replica->found->ranges[k];
            cli_table_row(t, "%d\t%" PRId64 "-%" PRId64 "\t%s\t%s", replica->node_id,
                          range->from_offset, range->to_offset - 1, state_of(r, replica, range),
                          range->file != NULL ? range->file : "-");
        }
    }
    cli_table_print(t);
}

static void print_transactions(FILE *out, const struct cli_repair_loss *loss)
{
    if (loss->response->restored)
        (void)fprintf(out,
                      "Only the header of offsets %" PRId64 " to %" PRId64
                      " is corrupt, so --accept-loss restores these records.\n",
                      loss->span.from, loss->span.to - 1);
    for (size_t i = 0; i < loss->response->n_transactions; i++) {
        const Kvorum__LostTransaction *t = loss->response->transactions[i];
        if (t->outcome == KC_TXN_OPEN)
            continue;
        (void)fprintf(out, "The transaction of producer %" PRId64 " from offset %" PRId64,
                      t->producer_id, t->first_offset);
        if (t->outcome == KC_TXN_UNKNOWN)
            (void)fprintf(
                out, " may have ended there. Decide with: --txn %" PRId64 "=commit|abort|open\n",
                t->producer_id);
        else
            cli_print(out, " gets a new %s marker.\n", cli_repair_outcome_name(t->outcome));
    }
}

static void print_tiered_plan(const struct cli_repair *r)
{
    const struct cli_spans *lost = &r->tiered_lost;
    for (size_t i = 0; i < lost->count; i++)
        cli_print(r->args->out,
                  "\nThe bucket has no intact object for offsets %" PRId64 " to %" PRId64
                  " of %s-%d.",
                  lost->items[i].from, lost->items[i].to - 1, r->topic, r->partition);
    if (lost->count > 0)
        (void)fprintf(
            r->args->out,
            "\n--accept-loss gives up those that it cannot read, and consumers then skip them. "
            "All other records keep their offsets.\n"
            "Look for a copy first. Afterwards the object is deleted, also if you put it back.\n");
    (void)fflush(r->args->out);
}

void cli_repair_print_plan(const struct cli_repair *r)
{
    FILE *out = r->args->out;
    if (r->args->json)
        return;
    print_replicas(r);
    print_tiered_plan(r);
    if (r->lost.count == 0 || !cli_repair_all_responded(r))
        return;
    (void)fprintf(out, "\n");
    for (size_t i = 0; i < r->lost.count; i++)
        cli_print(out, "No replica has offsets %" PRId64 " to %" PRId64 " of %s-%d.\n",
                  r->lost.items[i].from, r->lost.items[i].to - 1, r->topic, r->partition);
    for (size_t i = 0; i < r->planned.count; i++)
        print_transactions(out, &r->planned.items[i]);
    (void)fprintf(out,
                  "--accept-loss gives up at most %" PRId64
                  " offsets, and consumers then skip them. All other records keep their offsets.\n"
                  "In a compacted topic, a lost update or deletion leaves the key's earlier "
                  "value.\n",
                  cli_spans_offsets(&r->lost));
    (void)fflush(out);
}

void cli_repair_print_accepted(const struct cli_repair *r)
{
    for (size_t i = 0; !r->args->json && i < r->accepted.count; i++) {
        const struct cli_repair_loss *loss = &r->accepted.items[i];
        KB_SCOPED_BUF stray = {0};
        kw_escape_controls(kw_str_of(loss->response->stray_log), &stray);
        cli_print(r->args->out,
                  "%s offsets %" PRId64 " to %" PRId64
                  ". Node %d keeps the corrupt segment in %.*s\n",
                  loss->response->restored ? "Restored" : "Gave up", loss->span.from,
                  loss->span.to - 1, loss->node_id, (int)stray.size, (const char *)stray.data);
    }
}

void cli_repair_print_given_up(const struct cli_repair *r)
{
    for (size_t i = 0; !r->args->json && i < r->tiered_given_up.count; i++)
        (void)fprintf(r->args->out, "Gave up offsets %" PRId64 " to %" PRId64 ".\n",
                      r->tiered_given_up.items[i].from, r->tiered_given_up.items[i].to - 1);
}

static void print_tiered_remedy(const struct cli_repair *r, struct cli_span lost)
{
    const char *remedy =
        "The repair is not finished. See `kvorum status`, and run the command again.";
    if (!cli_repair_all_responded(r))
        remedy = "A replica that did not respond may have these records. Start its broker.";
    else if (cli_repair_has_copy(r, lost.to - 1))
        remedy = "A replica still has some of them, and uploads them if it leads.";
    else if (!r->args->accept_loss)
        remedy =
            "Put back the object that `kvorum status` names. To give them up, add --accept-loss.";
    cli_error("the bucket still lacks offsets %" PRId64 " to %" PRId64 ". %s", lost.from,
              lost.to - 1, remedy);
}

static void print_remedy(const struct cli_repair *r, const struct cli_repair_replica *replica)
{
    const Kvorum__CorruptRange *first = replica->now->ranges[0];
    const char *remedy = "The repair is not finished. Run the command again.";
    if (replica->now->obstacle == KC_REPAIR_INCOMPATIBLE)
        remedy = "The other copies were compacted differently. To use one anyway, add --from NODE.";
    else if (replica->now->obstacle == KC_REPAIR_NOT_WRITTEN)
        remedy = "The segment cannot be rewritten. Free as much disk space as that file takes.";
    else if (!cli_repair_all_responded(r))
        remedy = "A replica that did not respond may have these records. Start its broker.";
    else if (!r->args->accept_loss && !cli_repair_has_copy(r, first->from_offset))
        remedy = "To give them up, add --accept-loss.";
    cli_error("node %d still lacks offsets %" PRId64 " to %" PRId64 "%s. %s", replica->node_id,
              first->from_offset, first->to_offset - 1,
              replica->now->n_ranges > 1 ? " and others" : "", remedy);
}

void cli_repair_print_remedies(const struct cli_repair *r)
{
    struct cli_span lost = {0};
    if (cli_repair_next_tiered(r, 0, &lost))
        print_tiered_remedy(r, lost);
    else if (cli_repair_awaits_tier(r))
        cli_error("the leader is still repairing damage in the bucket. See: kvorum status");
    for (size_t i = 0; i < r->count; i++) {
        const struct cli_repair_replica *replica = &r->replicas[i];
        if (replica->now == NULL)
            cli_error("the replica on node %d is unknown: %s", replica->node_id, replica->problem);
        else if (replica->now->n_ranges != 0)
            print_remedy(r, replica);
    }
}

/* ---- JSON ---- */

static json_t *span_json(struct cli_span span)
{
    return json_pack("{s:I, s:I}", "first_offset", (json_int_t)span.from, "last_offset",
                     (json_int_t)(span.to - 1));
}

static json_t *spans_json(const struct cli_spans *spans)
{
    json_t *list = json_array();
    for (size_t i = 0; i < spans->count; i++)
        (void)json_array_append_new(list, span_json(spans->items[i]));
    return list;
}

static json_t *ranges_json(const Kvorum__LogRepairResponse *log)
{
    json_t *list = log != NULL ? json_array() : json_null();
    for (size_t i = 0; log != NULL && i < log->n_ranges; i++) {
        const Kvorum__CorruptRange *range = log->ranges[i];
        json_t *o = span_json((struct cli_span){range->from_offset, range->to_offset});
        (void)json_object_set_new(o, "file", cli_text_json(range->file));
        (void)json_object_set_new(o, "size_bytes", json_integer((json_int_t)range->size_bytes));
        (void)json_array_append_new(list, o);
    }
    return list;
}

static json_t *losses_json(const struct cli_repair_losses *losses)
{
    json_t *list = json_array();
    for (size_t i = 0; i < losses->count; i++) {
        const Kvorum__LogRepairResponse *response = losses->items[i].response;
        json_t *txns = json_array();
        for (size_t k = 0; k < response->n_transactions; k++) {
            const Kvorum__LostTransaction *t = response->transactions[k];
            cli_row_add(txns, "{s:I, s:I, s:s}", "producer_id", (json_int_t)t->producer_id,
                        "first_offset", (json_int_t)t->first_offset, "outcome",
                        cli_repair_outcome_name(t->outcome));
        }
        json_t *o = span_json(losses->items[i].span);
        (void)json_object_update_new(o, json_pack("{s:i, s:b, s:o, s:o}", "node_id",
                                                  losses->items[i].node_id, "restored",
                                                  response->restored, "transactions", txns,
                                                  "stray_log", cli_text_json(response->stray_log)));
        (void)json_array_append_new(list, o);
    }
    return list;
}

void cli_repair_print_json(const struct cli_repair *r)
{
    json_t *replicas = json_array();
    for (size_t i = 0; i < r->count; i++) {
        const struct cli_repair_replica *replica = &r->replicas[i];
        cli_row_add(replicas, "{s:i, s:o, s:o, s:o}", "node_id", replica->node_id, "found",
                    ranges_json(replica->found), "remaining", ranges_json(replica->now), "error",
                    cli_text_json(replica->problem));
    }
    bool complete = cli_repair_all_responded(r);
    cli_json_print(r->args,
                   json_pack("{s:o, s:i, s:b, s:o, s:b, s:o, s:o, s:o, s:o, s:o, s:b}", "topic",
                             cli_text_json(r->topic), "partition", r->partition, "dry_run",
                             r->args->dry_run, "replicas", replicas, "complete", complete,
                             "without_copy", spans_json(&r->lost), "planned",
                             losses_json(&r->planned), "accepted", losses_json(&r->accepted),
                             "tiered_lost", spans_json(&r->tiered_lost), "tiered_given_up",
                             spans_json(&r->tiered_given_up), "intact", cli_repair_is_intact(r)));
}
