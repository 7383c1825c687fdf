/* kvorum group reset: the plan first, and only --yes carries it out. */
#include <errno.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <time.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/admin/report/group_types.h"
#include "broker/cli/cmd/group/changes.h"
#include "broker/cli/cmd/group/offsets_file.h"
#include "broker/cli/cmd/selection.h"
#include "broker/admin/util/files.h"
#include "proto/base/crc32c.h"
#include "proto/base/scoped.h"

enum { COMMIT_CAP = 9, FINGERPRINT_SIZE = 9 };

/* ---- what does not need a cluster -------------------------------------------------------------
 */

static int64_t clamp(int64_t v, const struct cli_group_row *row)
{
    if (v > row->log_end)
        v = row->log_end;
    return v < row->log_start ? row->log_start : v;
}

int64_t cli_reset_target(enum cli_reset_kind kind, int64_t argument, int64_t found,
                         const struct cli_group_row *row)
{
    int64_t target = 0;
    if (row->log_start < 0 || row->log_end < 0)
        return -1;
    switch (kind) {
    case CLI_RESET_EARLIEST:
        return row->log_start;
    case CLI_RESET_LATEST:
        return row->log_end;
    case CLI_RESET_OFFSET:
        return clamp(argument, row);
    case CLI_RESET_DATETIME:
        return found < 0 ? row->log_end : clamp(found, row);
    case CLI_RESET_SHIFT:
        if (row->committed < 0)
            return -1;
        if (ckd_add(&target, row->committed, argument))
            target = argument < 0 ? 0 : INT64_MAX;
        return clamp(target, row);
    }
    return -1;
}

/* ---- the command line -------------------------------------------------------------------------
 */

struct reset {
    enum cli_reset_kind kind;
    int64_t argument;
    int64_t time_ms;
    struct cli_group source; /* of --to-group or --to-file; without them its name is NULL */
};

static int read_kind(const struct cli_args *args, struct reset *ret)
{
    const bool kinds[] = {args->reset.to_earliest, args->reset.to_latest,
                          CLI_GIVEN(args, reset.to_offset), args->reset.to_datetime != NULL,
                          CLI_GIVEN(args, reset.shift_by)};
    size_t count = (size_t)(args->reset.to_group != NULL) + (args->reset.to_file != NULL);
    *ret = (struct reset){.kind = CLI_RESET_OFFSET};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (kinds[i]) {
            ret->kind = (enum cli_reset_kind)i;
            count++;
        }
    }
    if (count != 1) {
        cli_error("give exactly one of --to-earliest, --to-latest, --to-offset N, --to-datetime "
                  "WHEN, --shift-by N, --to-group GROUP or --to-file FILE");
        return CLI_USAGE;
    }
    ret->argument = ret->kind == CLI_RESET_SHIFT ? args->reset.shift_by : args->reset.to_offset;
    if (ret->kind == CLI_RESET_DATETIME &&
        !cli_read_time("--to-datetime", args->reset.to_datetime, &ret->time_ms))
        return CLI_USAGE;
    return CLI_OK;
}

static int load_file(struct cli_client *c, struct kb_arena *arena, struct cli_group *ret)
{
    ret->name = c->args->reset.to_file;
    char *text = cli_read_text(ret->name);
    if (text == NULL)
        return CLI_USAGE;
    const char *why = cli_offsets_parse(text, arena, ret);
    (void)kb_free(text);
    if (why != NULL)
        cli_error("%s: %s", ret->name, why);
    cli_client_renew(c); /* standard input may have been slow */
    return why == NULL ? CLI_OK : CLI_USAGE;
}

static int load_source(struct cli_client *c, struct kb_arena *arena, struct cli_group *ret)
{
    const struct cli_reset_options *o = &c->args->reset;
    if (o->to_group == NULL)
        return o->to_file != NULL ? load_file(c, arena, ret) : CLI_OK;
    int r = cli_group_load(c, arena, o->to_group, ret);
    return r == CLI_OK && ret->about == NULL ? cli_group_missing(c, arena, o->to_group) : r;
}

/* ---- which partitions -------------------------------------------------------------------------
 */

/* The partitions for which the source has an offset, within those of --topic. */
static int choose_copied(struct cli_client *c, struct kb_arena *arena, struct cli_group *source,
                         struct cli_group *to)
{
    struct cli_group named = {0};
    const struct cli_group *wanted = c->args->topics_count > 0 ? &named : source;
    int r = cli_select_partitions(c, arena, c->args->topics, c->args->topics_count, &named);
    for (size_t i = 0; r == CLI_OK && i < wanted->count; i++) {
        const struct cli_group_row *row = cli_group_row(source, wanted->rows[i].topic,
                                                        wanted->rows[i].partition);
        const char *text = kb_arena_printf(arena, "%.*s:%d", CLI_STR(row->topic), row->partition);
        if (row->committed >= 0) {
            r = cli_select_text(c, arena, text, to);
        } else if (row->failed) {
            cli_error("cannot read the offset of \"%s\" for %s. See: kvorum status", source->name,
                      text);
            r = CLI_FAILED;
        }
        if (r == CLI_USAGE)
            cli_error("%s: \"%.*s\" is not a topic", source->name, CLI_STR(row->topic));
    }
    cli_group_release(&named);
    if (r != CLI_OK || to->count > 0)
        return r;
    cli_error("\"%s\" has no offsets%s", source->name,
              c->args->topics_count > 0 ? " for these partitions" : "");
    return CLI_NOT_FOUND;
}

/* from has the committed offsets, and to gets the chosen rows. */
static int choose_rows(struct cli_client *c, struct kb_arena *arena, struct cli_group *from,
                       struct cli_group *source, struct cli_group *to)
{
    bool copies = source->name != NULL;
    int r = copies ? choose_copied(c, arena, source, to)
                   : cli_select_partitions(c, arena, c->args->topics, c->args->topics_count, to);
    if (r != CLI_OK)
        return r;
    for (size_t i = 0; !copies && c->args->topics_count == 0 && i < from->count; i++) {
        if (from->rows[i].committed >= 0)
            (void)cli_group_row(to, from->rows[i].topic, from->rows[i].partition);
    }
    for (size_t i = 0; i < to->count; i++)
        to->rows[i].committed =
            cli_group_row(from, to->rows[i].topic, to->rows[i].partition)->committed;
    if (to->count == 0) {
        cli_error("group \"%s\" has no committed offsets. Name a topic with --topic", from->name);
        return CLI_NOT_FOUND;
    }
    cli_group_sort(to);
    return CLI_OK;
}

/* ---- the plan ---------------------------------------------------------------------------------
 */

struct plan {
    struct cli_group group; /* the chosen rows */
    int64_t *targets;       /* -1: cannot be told */
    int16_t *errors;        /* of carrying it out */
    bool in_use;            /* the group has members */
};

/* A checksum of the chosen partitions and their committed offsets, in hexadecimal. */
static const char *fingerprint_of(const struct cli_group *g, char text[FINGERPRINT_SIZE])
{
    KB_SCOPED_BUF rows = {0};
    for (size_t i = 0; i < g->count; i++)
        kb_buf_printf(&rows, "%.*s %d %" PRId64 "\n", CLI_STR(g->rows[i].topic),
                      g->rows[i].partition, g->rows[i].committed);
    (void)snprintf(text, FINGERPRINT_SIZE, "%08" PRIx32, kb_crc32c(0, rows.data, rows.size));
    return text;
}

static int check_expectation(const struct cli_expectation *expected, const struct cli_group *g)
{
    char text[FINGERPRINT_SIZE];
    if (expected->fingerprint == NULL ||
        (expected->offsets_count == g->count &&
         strcmp(expected->fingerprint, fingerprint_of(g, text)) == 0))
        return CLI_OK;
    cli_error("group \"%s\" has committed since the preview, or its partitions have changed. "
              "Nothing was reset. Preview it again",
              g->name);
    return CLI_FAILED;
}

static void find_times(struct cli_client *c, struct kb_arena *arena, const struct reset *reset,
                       const struct cli_group *g, struct cli_offset *found)
{
    for (size_t i = 0; i < g->count; i++)
        found[i] = (struct cli_offset){.topic = g->rows[i].topic,
                                       .partition = g->rows[i].partition,
                                       .timestamp = reset->time_ms,
                                       .offset = -1};
    if (reset->kind == CLI_RESET_DATETIME)
        cli_offsets_fetch(c, arena, found, g->count, true);
}

static int64_t given_target(int64_t wanted, const struct cli_group_row *row)
{
    int64_t target = cli_reset_target(CLI_RESET_OFFSET, wanted, -1, row);
    if (target >= 0 && target != wanted)
        cli_error("warning: offset %" PRId64 " is outside %.*s-%d, so the group gets %" PRId64,
                  wanted, CLI_STR(row->topic), row->partition, target);
    return target;
}

static int64_t target_of(struct reset *reset, int64_t found, const struct cli_group_row *row)
{
    if (reset->source.name == NULL)
        return cli_reset_target(reset->kind, reset->argument, found, row);
    return given_target(cli_group_row(&reset->source, row->topic, row->partition)->committed, row);
}

static int make_plan(struct cli_client *c, struct kb_arena *arena, struct reset *reset,
                     struct plan *p)
{
    struct cli_offset *found = kb_new_array(struct cli_offset, p->group.count);
    const struct cli_expectation *expected = &c->args->expected;
    int r = CLI_OK;
    if (expected->fingerprint != NULL)
        reset->kind = CLI_RESET_OFFSET;
    size_t unknown = 0;
    cli_group_ends(c, arena, &p->group, true);
    find_times(c, arena, reset, &p->group, found);
    p->targets = kb_new_array(int64_t, p->group.count);
    p->errors = kb_new_array(int16_t, p->group.count);
    for (size_t i = 0; i < p->group.count; i++) {
        const struct cli_group_row *row = &p->group.rows[i];
        if (expected->fingerprint != NULL)
            p->targets[i] = given_target(expected->offsets[i], row);
        else
            p->targets[i] = found[i].result == 0 ? target_of(reset, found[i].offset, row) : -1;
        if (p->targets[i] >= 0)
            continue;
        const bool is_unknown = row->log_start < 0 || row->log_end < 0 || found[i].result != 0;
        unknown += is_unknown;
        if (!is_unknown)
            cli_error("%.*s-%d: the group has no offset to shift from. Use --to-offset",
                      CLI_STR(row->topic), row->partition);
        r = CLI_FAILED;
    }
    if (unknown > 0) {
        cli_error("the offsets of %zu partition%s are unknown, so nothing can be reset", unknown,
                  CLI_PLURAL(unknown));
        (void)cli_gaps_verdict(c->args, CLI_OK); /* says why */
    }
    (void)kb_free(found);
    return r;
}

static void print_plan(const struct cli_args *args, const struct plan *p, bool applied)
{
    static const struct cli_column columns[] = {{"TOPIC", "topic"},   {">PARTITION", "partition"},
                                                {">FROM", "from"},    {">TO", "to"},
                                                {"STATUS", "status"}, {NULL}};
    char fingerprint[FINGERPRINT_SIZE];
    json_t *list = json_array();
    for (size_t i = 0; i < p->group.count; i++) {
        const struct cli_group_row *row = &p->group.rows[i];
        const char *status = p->targets[i] < 0         ? "not possible"
                             : !applied                ? "planned"
                             : p->errors[i] == KW_NONE ? "done"
                                                       : kw_error_name(p->errors[i]);
        cli_row_add(list, "{s:o, s:i, s:I, s:I, s:s, s:o, s:o}", "topic", cli_str_json(row->topic),
                    "partition", row->partition, "log_start", (json_int_t)row->log_start, "log_end",
                    (json_int_t)row->log_end, "status", status, "from",
                    cli_known_json(row->committed), "to", cli_known_json(p->targets[i]));
    }
    cli_report_print(args, "partitions", columns,
                     json_pack("{s:o, s:b, s:b, s:b, s:s, s:o}", "group",
                               cli_text_json(p->group.name), "new_group", p->group.about == NULL,
                               "applied", applied, "in_use", p->in_use, "fingerprint",
                               fingerprint_of(&p->group, fingerprint), "partitions", list));
}

/* ---- carrying it out --------------------------------------------------------------------------
 */

static struct kw_offset_commit_request *make_commit(struct kb_arena *arena, const struct plan *p)
{
    struct kw_offset_commit_request *r = kb_arena_new(arena, struct kw_offset_commit_request);
    struct kw_offset_commit_request_partition *w =
        kb_arena_new_array(arena, struct kw_offset_commit_request_partition, p->group.count);
    if (r == NULL || w == NULL)
        return NULL;
    kw_offset_commit_request_init(r);
    r->group_id = kw_str_of(p->group.name);
    r->topics = kb_arena_new_array(arena, struct kw_offset_commit_request_topic, p->group.count);
    for (size_t i = 0; r->topics != NULL && i < p->group.count; i++) {
        const struct cli_group_row *row = &p->group.rows[i];
        struct kw_offset_commit_request_topic *t = &r->topics[r->topics_count - 1];
        if (r->topics_count == 0 || !kw_str_equal(t->name, row->topic)) {
            t = &r->topics[r->topics_count++];
            kw_offset_commit_request_topic_init(t);
            t->name = row->topic;
            t->partitions = &w[i];
        }
        kw_offset_commit_request_partition_init(&w[i]);
        w[i].partition_index = row->partition;
        w[i].committed_offset = p->targets[i];
        w[i].committed_metadata = KW_STR("");
        t->partitions_count++;
    }
    return r->topics != NULL ? r : NULL;
}

/* The first error, which is retried when it can be; each partition's is kept. */
static int take_commit(struct plan *p, const struct kw_offset_commit_response *got)
{
    int first = KW_NONE;
    size_t at = 0;
    for (int32_t i = 0; i < got->topics_count; i++) {
        for (int32_t k = 0; k < got->topics[i].partitions_count && at < p->group.count; k++) {
            p->errors[at] = got->topics[i].partitions[k].error_code;
            if (first == KW_NONE)
                first = p->errors[at];
            at++;
        }
    }
    return at == p->group.count ? first : KW_UNKNOWN_SERVER_ERROR;
}

static int carry_out(struct cli_client *c, struct kb_arena *arena, struct plan *p)
{
    struct cli_request r = {.api_key = KW_API_OFFSET_COMMIT, .version_cap = COMMIT_CAP};
    char what[320];
    int result = 0;
    r.request = make_commit(arena, p);
    (void)snprintf(what, sizeof(what), "cannot reset group \"%s\"", p->group.name);
    do {
        r.node_id = CLI_ANY_NODE;
        result = r.result = r.request == NULL
                                ? -ENOMEM
                                : cli_client_coordinator(c, p->group.name, &r.node_id);
        if (result != 0)
            break;
        p->group.coordinator = r.node_id;
        if (p->group.type == CLI_GROUP_SHARE) {
            result = cli_share_group_reset(c, arena, &p->group, p->targets, p->errors, &r);
        } else {
            result = cli_client_call(c, arena, &r, 1);
            result = result == 0 ? take_commit(p, r.response) : result;
        }
    } while (result != 0 && cli_retriable(result) && cli_client_pause(c));
    if (result < 0)
        return cli_client_fail(c, what, &r);
    print_plan(c->args, p, true);
    if (result == KW_UNKNOWN_MEMBER_ID || result == KW_ILLEGAL_GENERATION ||
        result == KW_REBALANCE_IN_PROGRESS) {
        cli_error("%s: a consumer has just joined the group (%s). Stop it first", what,
                  kw_error_name((int16_t)result));
        return CLI_FAILED;
    }
    return cli_kafka_check(what, (int16_t)result, kw_str_null());
}

static bool is_in_use(const struct cli_group *g)
{
    return g->about != NULL &&
           (g->about->members_count > 0 || !kw_str_is(g->about->group_state, "Empty"));
}

/* A group with members owns its offsets. */
static void tell_in_use(const struct cli_group *g, bool only_plan)
{
    const struct kw_describe_groups_response_group *a = g->about;
    KB_SCOPED_BUF who = {0};
    for (int32_t i = 0; i < a->members_count && i < 5; i++)
        kb_buf_printf(&who, "%s%.*s at %.*s", i > 0 ? ", " : ": ", CLI_STR(a->members[i].client_id),
                      CLI_STR(cli_member_address(&a->members[i])));
    cli_error(
        "%sgroup \"%s\" is in use (NON_EMPTY_GROUP): state %.*s, %d member%s%.*s%s. They would "
        "overwrite the new offsets; stop them, then reset",
        only_plan ? "warning: " : "", g->name, CLI_STR(a->group_state), a->members_count,
        a->members_count == 1 ? "" : "s", (int)who.size, (const char *)who.data,
        a->members_count > 5 ? ", …" : "");
}

static int reset_group(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    struct reset reset;
    struct cli_group g = {0};
    struct plan p = {.group = {.name = args->operands[0]}};
    int r = read_kind(args, &reset);
    if (r == CLI_OK)
        r = load_source(c, arena, &reset.source);
    if (r == CLI_OK)
        r = cli_group_load(c, arena, args->operands[0], &g);
    if (r == CLI_OK && g.about == NULL && args->topics_count == 0 && reset.source.name == NULL)
        r = cli_group_missing(c, arena, args->operands[0]);
    p.in_use = r == CLI_OK && is_in_use(&g);
    if (p.in_use && args->reset.needs_empty) {
        tell_in_use(&g, false);
        r = CLI_FAILED;
    }
    if (r == CLI_OK)
        r = cli_refresh_for(c, "cannot reset", NULL, 0);
    if (r == CLI_OK)
        r = choose_rows(c, arena, &g, &reset.source, &p.group);
    if (r == CLI_OK)
        r = check_expectation(&args->expected, &p.group);
    if (r == CLI_OK) {
        p.group.type = g.type;
        p.group.about = g.about;
        r = make_plan(c, arena, &reset, &p);
        if (r != CLI_OK || !args->yes)
            print_plan(args, &p, false);
        if (r == CLI_OK && p.in_use)
            tell_in_use(&g, true);
        else if (r == CLI_OK && !args->yes && !args->quiet && !args->dry_run)
            (void)fprintf(stderr, "this is only the plan; add --yes to commit the offsets\n");
        else if (r == CLI_OK && args->yes)
            r = carry_out(c, arena, &p);
        if (r == CLI_OK && g.about == NULL && !args->quiet)
            cli_error(
                args->yes
                    ? "created group \"%s\", which did not exist. List: kvorum group ls"
                    : "group \"%s\" does not exist, so --yes creates it. List: kvorum group ls",
                g.name);
    }
    (void)kb_free(p.targets);
    (void)kb_free(p.errors);
    cli_group_release(&p.group);
    cli_group_release(&g);
    cli_group_release(&reset.source);
    return r;
}

int cli_group_reset(const struct cli_args *args)
{
    struct cli_args own = *args;
    own.reset.needs_empty |= args->yes; /* with --yes, a dry run fails as the real run would */
    own.yes &= !args->dry_run;
    return cli_with_client(&own, reset_group);
}
