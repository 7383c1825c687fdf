/* Prints the result of kvorum mirror verify. */
#include "broker/cli/cmd/mirror/mirror_verify.h"

static const char *outcome_name(enum outcome outcome)
{
    if (outcome == INCOMPLETE)
        return "incomplete";
    return outcome == EQUAL ? "equal" : outcome == DIFFERENT ? "different" : "unverified";
}

static const char *text_of(const struct partition *p)
{
    if (p->outcome != PENDING || p->text != NULL)
        return p->text;
    return p->leader < 0 ? "it has no leader"
                         : "the command timed out before it reached this partition";
}

static json_t *partition_json(const struct partition *p)
{
    json_t *o = json_pack("{s:o, s:i, s:s, s:o}", "topic", cli_text_json(p->topic), "partition",
                          p->index, "result", outcome_name(p->outcome), "message",
                          cli_text_json(text_of(p)));
    if (!p->verdict.has_begun)
        return o;
    (void)json_object_update_new(
        o, json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o}", "from_offset",
                     (json_int_t)p->verdict.from_offset, "end_offset",
                     (json_int_t)p->verdict.last.end_offset, "lag_records", (json_int_t)lag_of(p),
                     "records", (json_int_t)p->verdict.records, "size_bytes",
                     (json_int_t)p->verdict.size_bytes, "compacted_records",
                     (json_int_t)p->verdict.compacted_records, "source_checksum",
                     json_sprintf("%08x", p->verdict.last.source_checksum), "local_checksum",
                     json_sprintf("%08x", p->verdict.last.local_checksum), "differing_offset",
                     p->verdict.last.has_differing_offset
                         ? json_integer(p->verdict.last.differing_offset)
                         : json_null()));
    return o;
}

static enum outcome worse(enum outcome a, enum outcome b)
{
    return a > b ? a : b;
}

static const Kvorum__MirrorAccessStatus *access_of(const struct verification *v)
{
    return v->found != NULL ? v->found->access : NULL;
}

/* After a switch, the operator decides who has access here. */
static bool lacks_access(const struct verification *v)
{
    return access_of(v) != NULL && access_of(v)->differences_count > 0 && !access_of(v)->switched;
}

static void print_topics(const struct verification *v)
{
    static const char *const columns[] = {"TOPIC", "RESULT",      ">PARTITIONS", ">RECORDS",
                                          ">SIZE", ">NOT-COPIED", NULL};
    struct libscols_table *table = cli_table_new(v->run->args, columns);
    for (size_t first = 0, i = 0; first < v->count; first = i) {
        struct partition sum = {.outcome = EQUAL};
        uint64_t lag = 0;
        for (; i < v->count && v->partitions[i].topic == v->partitions[first].topic; i++) {
            sum.outcome = worse(sum.outcome, v->partitions[i].outcome);
            sum.verdict.records += v->partitions[i].verdict.records;
            sum.verdict.size_bytes += v->partitions[i].verdict.size_bytes;
            lag += (uint64_t)lag_of(&v->partitions[i]);
        }
        cli_table_row(table, "%s\t%s\t%zu\t%" PRIu64 "\t%s\t%" PRIu64, v->partitions[first].topic,
                      outcome_name(sum.outcome), i - first, sum.verdict.records,
                      CLI_BYTES_TEXT(sum.verdict.size_bytes), lag);
        cli_table_color(v->run->args, table, sum.outcome == EQUAL ? CLI_PLAIN : CLI_RED);
    }
    cli_table_print(table);
}

static void print_text(const struct verification *v, enum outcome outcome)
{
    const struct cli_args *args = v->run->args;
    const char *told = NULL;
    bool has_lag = false;
    bool can_recopy = false;
    if (args->mirror.quick)
        cli_say(args, "partitions whose ends were compared: %zu", v->count);
    else if (v->count > 0)
        print_topics(v);
    for (size_t i = 0; i < v->count; i++) {
        const struct partition *p = &v->partitions[i];
        if (p->outcome == DIFFERENT && p->text == NULL)
            continue; /* the partition's topic is reported with the late topics */
        has_lag = has_lag || lag_of(p) > 0;
        can_recopy = can_recopy || (p->outcome == DIFFERENT && !p->is_promoted);
        if (p->outcome == DIFFERENT)
            cli_say(args, "%s-%d differs at offset %" PRId64 ": %s", p->topic, p->index,
                    p->verdict.last.has_differing_offset ? p->verdict.last.differing_offset
                                                         : p->verdict.from_offset,
                    p->text);
        else if (p->outcome == INCOMPLETE && p->verdict.has_begun)
            cli_say(args, "%s-%d lacks %" PRId64 " records: %s", p->topic, p->index, lag_of(p),
                    p->text);
        else if (p->outcome != EQUAL && p->topic != told)
            cli_say(args, "%s-%d is not verified: %s", p->topic, p->index, text_of(p));
        if (p->outcome == PENDING || p->outcome == FAILED)
            told = p->topic;
        if (p->outcome == DIFFERENT && !p->is_promoted)
            cli_say(args, "%s-%d %s", p->topic, p->index,
                    p->halt_reason != NULL ? "has halted."
                                           : "has not halted, so a promotion would accept it.");
    }
    cli_mirror_print_reasons(args, "not compared", v->left_out);
    cli_mirror_print_reasons(args, "skipped topic", v->skipped);
    cli_mirror_print_reasons(args, "group", v->groups);
    if (json_array_size(v->groups) > 0)
        cli_mirror_print_held(v->run);
    if (v->inventory.outcome != EQUAL)
        cli_say(args, "topics and groups are not verified: %s", v->inventory.text);
    else if (v->compared_groups >= 0)
        cli_say(args, "groups with the source's offsets: %" PRId64, v->compared_groups);
    cli_mirror_print_late(v->run, v->promoted);
    cli_mirror_print_access(v->run, access_of(v));
    if (outcome == EQUAL && args->mirror.quick)
        cli_say(args,
                "The copy has the source's ends and group offsets%s. No records were compared.",
                json_array_size(v->left_out) > 0 ? ", apart from what was not compared" : "");
    else if (outcome == INCOMPLETE && lacks_access(v))
        cli_say(args,
                "The copy is incomplete: applications would have other rights than on the source.");
    else if (outcome == INCOMPLETE)
        cli_say(args, "The copy is incomplete. To verify only the other topics, use --topics.");
    else if (outcome == EQUAL)
        cli_say(args, "The copy equals the source%s%s.",
                has_lag ? " as it was when this command began" : "",
                json_array_size(v->left_out) > 0 ? ", apart from what was not compared" : "");
    else if (can_recopy)
        cli_say(args, "To copy a topic again: %s",
                KW_COMMAND("kvorum mirror recopy %s TOPIC", v->run->name));
}

static void print_json(const struct verification *v, enum outcome outcome, json_t *partitions)
{
    json_t *o = json_pack(
        "{s:s, s:s, s:b, s:O, s:O, s:O, s:O, s:o, s:o}", "mirror", v->run->name, "result",
        outcome_name(outcome), "compared_records", !v->run->args->mirror.quick, "partitions",
        partitions, "skipped_topics", v->skipped, "not_compared", v->left_out, "differing_groups",
        v->groups, "equal_groups", cli_number_json(v->compared_groups >= 0, v->compared_groups),
        "error", cli_text_json(v->inventory.text));
    cli_mirror_add_promoted_json(v->promoted, o);
    cli_mirror_add_access_json(access_of(v), o);
    cli_json_print(v->run->args, o);
}

int cli_verification_report(const struct verification *v)
{
    enum outcome outcome = v->inventory.outcome;
    int16_t error = v->inventory.error;
    json_t *list = json_array();
    for (size_t i = 0; i < v->count; i++) {
        const struct partition *p = &v->partitions[i];
        outcome = worse(outcome, p->outcome);
        if (p->outcome == FAILED)
            error = p->error;
        if (v->run->args->json)
            (void)json_array_append_new(list, partition_json(p));
    }
    if (json_array_size(v->skipped) + json_array_size(v->groups) > 0 || lacks_access(v))
        outcome = worse(outcome, INCOMPLETE);
    if (v->promoted->late_count > 0)
        outcome = DIFFERENT;
    if (v->run->args->json)
        print_json(v, outcome, list);
    else
        print_text(v, outcome);
    json_decref(list);
    if (outcome == EQUAL)
        return CLI_OK;
    if (outcome == PENDING)
        return CLI_TIMEOUT;
    return outcome == FAILED ? cli_denied_or_failed(error) : CLI_FAILED;
}
