#include "broker/cli/cmd/group/stuck.h"

#include "proto/base/scoped.h"

enum {
    SHOWN_MAX = 5,
    OPERANDS_BYTES_MAX = KW_COMMAND_BYTES / 2,
};

bool cli_group_has_age(const struct cli_group *g)
{
    for (size_t i = 0; i < g->count; i++) {
        if (g->rows[i].unread_offset >= 0)
            return true;
    }
    return false;
}

void cli_stuck_describe_row(const struct cli_group_row *row, json_t *object)
{
    (void)json_object_update_new(
        object, json_pack("{s:o, s:o, s:o, s:o}", "lag_ms", cli_known_json(row->lag_ms),
                          "unread_offset", cli_known_json(row->unread_offset), "stuck",
                          row->stuck_ms < 0 ? json_null() : json_boolean(row->stuck_ms > 0),
                          "stuck_ms", cli_number_json(row->stuck_ms > 0, row->stuck_ms)));
}

void cli_stuck_describe_group(const struct cli_group *g, json_t *object)
{
    struct cli_lag_time t = cli_group_lag_time(g, 0, g->count);
    (void)json_object_update_new(
        object, json_pack("{s:o, s:I, s:o}", "lag_ms", cli_known_json(t.lag_ms), "stuck_partitions",
                          (json_int_t)t.stuck, "longest_stuck", cli_group_stuck_json(t.longest)));
}

static void print_row(FILE *out, const struct cli_group_row *row)
{
    const struct kw_describe_groups_response_member *m = row->member;
    cli_print(out, "%.*s-%d has been stuck at offset %" PRId64 " for %s. ", CLI_STR(row->topic),
              row->partition, row->unread_offset, CLI_DURATION_TEXT(row->stuck_ms));
    if (m != NULL)
        cli_print(out, "Its member is %.*s at %.*s.\n",
                  CLI_STR(m->client_id.size > 0 ? m->client_id : m->member_id),
                  CLI_STR(cli_member_address(m)));
    else if (row->members > 0)
        cli_print(out, "Its members take no records. Check them, and the group's dead-letter topic "
                       "if it has one.\n");
    else
        cli_print(out, "No member has it.\n");
}

/* Appends " TOPIC:P,P" for each topic, as far as one command line can take them. Returns the number
 * of partitions. */
static size_t list_stuck(const struct cli_group *g, struct kb_buf *ret)
{
    size_t listed = 0, topics = 0;
    struct kw_str topic = {0};
    for (size_t i = 0; i < g->count && ret->size < OPERANDS_BYTES_MAX; i++) {
        const struct cli_group_row *row = &g->rows[i];
        if (row->stuck_ms <= 0)
            continue;
        const bool is_first = listed == 0 || !kw_str_equal(topic, row->topic);
        if (is_first && topics++ == CLI_OPERANDS_MAX)
            break;
        if (is_first) {
            topic = row->topic;
            kb_buf_append_str(ret, " ");
            kw_quote_word(topic, ret);
        }
        kb_buf_printf(ret, "%c%d", is_first ? ':' : ',', row->partition);
        listed++;
    }
    return listed;
}

/* Prints the command that shows the records at which a group is stuck. A broker cannot see which
 * partition holds the failing record, so the command covers all stuck partitions. In a share group,
 * a failing record does not stop other partitions. */
static void print_command(FILE *out, const struct cli_group *g)
{
    const struct cli_lag_time t = cli_group_lag_time(g, 0, g->count);
    const bool is_alone = t.stuck == 1 || (t.stuck > 1 && g->type == CLI_GROUP_SHARE);
    if (is_alone)
        cli_print(out, "  Print the record with: %s\n",
                  KW_COMMAND("kvorum consume %.*s:%d --offset %" PRId64 " --count 1 --exit -o json",
                             CLI_STR(t.longest->topic), t.longest->partition,
                             t.longest->unread_offset));
    if (is_alone || t.stuck == 0)
        return;
    KB_SCOPED_BUF operands = {0};
    const size_t listed = list_stuck(g, &operands);
    kb_buf_append(&operands, "", 1);
    cli_print(out,
              "  %zu partitions are stuck. One failing record stops a consumer in all its "
              "partitions, so check each before you skip any.\n"
              "  Print the %s%zu records with: %s%s%s\n",
              t.stuck, listed < t.stuck ? "first " : "", listed,
              KW_COMMAND("kvorum consume --group %s --dry-run --limit-per-partition 1 "
                         "--isolation read_committed -o jsonl",
                         g->name),
              strstr((const char *)operands.data, " -") != NULL ? " --" : "",
              (const char *)operands.data);
}

void cli_stuck_print_partitions(FILE *out, const struct cli_group *g)
{
    size_t stuck = 0;
    for (size_t i = 0; i < g->count; i++) {
        if (g->rows[i].stuck_ms > 0 && stuck++ < SHOWN_MAX)
            print_row(out, &g->rows[i]);
    }
    if (stuck > SHOWN_MAX)
        cli_print(out, "and %zu more\n", stuck - SHOWN_MAX);
    print_command(out, g);
}

static void print_longest(FILE *out, const struct cli_group *g, bool with_members, size_t *stuck)
{
    const struct cli_group_row *row = cli_group_lag_time(g, 0, g->count).longest;
    bool has_members = g->about != NULL && g->about->members_count > 0;
    if (row == NULL || has_members != with_members || (*stuck)++ >= SHOWN_MAX)
        return;
    cli_print(out, "group \"%s\": ", g->name);
    print_row(out, row);
    print_command(out, g);
}

/* A group without members has usually been stopped on purpose, so those come last. */
void cli_stuck_print_groups(FILE *out, const struct cli_group *groups, size_t count)
{
    size_t stuck = 0;
    for (size_t i = 0; i < count; i++)
        print_longest(out, &groups[i], true, &stuck);
    for (size_t i = 0; i < count; i++)
        print_longest(out, &groups[i], false, &stuck);
    if (stuck > SHOWN_MAX)
        cli_print(out, "and %zu more\n", stuck - SHOWN_MAX);
    if (stuck > 0)
        cli_print(out, "If a group commits or runs only now and then, give it more time: kvorum "
                       "config set group GROUP kvorum.stuck.after.ms=2h\n");
}

/* Apache Kafka never knows, which is no news. */
void cli_stuck_print_unknown(FILE *out, struct cli_ages ages)
{
    if (ages.unknown == 0 || (ages.unsupported && !ages.below_floor))
        return;
    cli_print(out, "It is not known whether %zu partition%s with lag %s stuck, because %s.\n",
              ages.unknown, CLI_PLURAL(ages.unknown), ages.unknown == 1 ? "is" : "are",
              ages.below_floor ? "this cluster needs the kvorum command of its own release"
                               : "a leader could not read the records in time");
}
