/* kvorum events: elections, lost nodes, leader moves and ISR changes, as the node with the best
 * view of the cluster recorded them. */
#include "broker/cli/cmd/cmd.h"
#include "broker/admin/report/events.h"
#include "proto/base/scoped.h"

enum {
    POLL_MS = 250,
    SETTLED_MS = 150, /* a node may still add partitions to the count of a younger event */
};

static void describe(const Kvorum__StatusEvent *e, struct kb_buf *ret)
{
    kb_buf_printf(ret, "%-13s ", e->kind != NULL ? e->kind : "unknown");
    if (e->has_node_id)
        kb_buf_printf(ret, " node=%d", e->node_id);
    if (e->has_other_id)
        kb_buf_printf(ret, " to=%d", e->other_id);
    if (e->has_term)
        kb_buf_printf(ret, " term=%" PRIu64, e->term);
    if (e->has_count)
        kb_buf_printf(ret, " partitions=%u", e->count);
    if (e->topic != NULL)
        kb_buf_printf(ret, " first=%s-%d", e->topic, e->partition);
    if (e->has_silent_ms)
        kb_buf_printf(ret, " silent_ms=%" PRIu64, e->silent_ms);
    if (e->reason != NULL)
        kb_buf_printf(ret, " reason=%s", e->reason);
}

/* Fixed widths, because --follow cannot know the rows to come. */
static void print_header(const struct cli_args *args)
{
    if (!args->json && !args->no_headers)
        cli_print(args->out, "%-24s  SEEN-BY  %-13s  DETAILS\n", "TIME", "EVENT");
}

static void print_row(void *arg, const Kvorum__StatusEvent *e, int32_t seen_by)
{
    const struct cli_args *args = arg;
    KB_SCOPED_BUF raw = {0};
    KB_SCOPED_BUF text = {0};
    describe(e, &raw);
    kw_escape_controls((struct kw_str){(const char *)raw.data, (int32_t)raw.size}, &text);
    cli_print(args->out, "%s  %7d  %.*s\n", CLI_TIME_TEXT(e->wall_ms), seen_by, (int)text.size,
              (const char *)text.data);
}

/* Print the events with a sequence number in (after, last], one per line. */
static void print_range(const struct cli_args *args, const struct cli_cluster *c, uint64_t after,
                        uint64_t last)
{
    for (size_t i = 0; i < c->best->n_events; i++) {
        const Kvorum__StatusEvent *e = c->best->events[i];
        if (e->sequence <= after || e->sequence > last)
            continue;
        if (args->json)
            cli_json_print(args, cli_event_json(e, c->best->node_id));
        else
            print_row((void *)(uintptr_t)args, e, c->best->node_id);
    }
}

/* Sequence numbers are per process. Every process's cursor advances, so that when another node
 * becomes the source, the output continues at the same moment of its history. */
static void print_new(const struct cli_args *args, const struct cli_cluster *c, json_t *cursors)
{
    for (size_t n = 0; n < c->nodes_count; n++) {
        const Kvorum__StatusResponse *s = c->nodes[n].status;
        char process[40];
        if (s == NULL)
            continue;
        (void)snprintf(process, sizeof(process), "%d/%" PRIu64, s->node_id, s->incarnation);
        uint64_t after = (uint64_t)json_integer_value(json_object_get(cursors, process));
        uint64_t last = after;
        for (size_t i = 0; i < s->n_events && s->events[i]->age_ms >= SETTLED_MS; i++)
            last = s->events[i]->sequence;
        (void)json_object_set_new(cursors, process, json_integer((json_int_t)last));
        if (s->node_id != c->best->node_id)
            continue;
        if (after > 0 && s->n_events > 0 && s->events[0]->sequence > after + 1)
            cli_error("warning: some events (%" PRIu64
                      ") were overwritten before they could be read",
                      s->events[0]->sequence - after - 1);
        print_range(args, c, after, last);
    }
}

static int follow(const struct cli_args *args)
{
    struct cli_args inner = *args;
    json_auto_t *cursors = json_object();
    int r = CLI_OK;
    inner.json_lines = true;
    print_header(args);
    while (r == CLI_OK || r == CLI_NO_NODE) {
        struct cli_cluster c = {.summary = true};
        inner.quiet = r == CLI_NO_NODE; /* report an outage once */
        r = cli_cluster_gather(&inner, false, &c);
        if (r == CLI_OK)
            print_new(&inner, &c, cursors);
        cli_cluster_release(&c);
        if (r == CLI_UNAUTHORIZED && inner.quiet)
            r = CLI_OK; /* ask again, to print the reason */
        if (fflush(args->out) != 0)
            r = CLI_FAILED;
        else if (!cli_pause(POLL_MS))
            r = CLI_INTERRUPTED;
    }
    return r;
}

static void print_all(const struct cli_args *args, const struct cli_cluster *c)
{
    print_header(args);
    if (args->json)
        cli_json_print(args, json_pack("{s:i, s:o}", "seen_by", c->best->node_id, "events",
                                       cli_events_json(c)));
    else
        cli_events_visit(c, print_row, (void *)(uintptr_t)args);
}

int cli_events(const struct cli_args *args)
{
    struct cli_cluster c = {.summary = true};
    int r = cli_cluster_gather(args, false, &c);
    if (r == CLI_OK && !args->cluster.follow)
        print_all(args, &c);
    cli_cluster_release(&c);
    return r == CLI_OK && args->cluster.follow ? follow(args) : r;
}
