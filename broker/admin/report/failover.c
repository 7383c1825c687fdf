/* Describes a failover, and the replicas that are out of their ISR, from the events that the nodes
 * keep. */
#include "broker/admin/report/failover.h"

#include <string.h>
#include <time.h>

#include "broker/admin/report/causes.h"
#include "proto/base/scoped.h"

enum {
    /* A link that has worked again for longer than this was not part of the outage. */
    REJOIN_MS = 30000,
    /* Leader changes count for a failover until this long after the fencing, because leaders move
     * in the batch that fences or soon after it. */
    MOVED_AFTER_MS = 2000,
    /* A shorter silence is normal, because nodes hear from each other several times a second. */
    HEARD_MS = 1000,
    SILENT_MS = 2000, /* a link that closes after such a silence has only timed out */
    LEAVERS_MAX = 256,
};

bool cli_event_is(const Kvorum__StatusEvent *e, const char *kind, int32_t node_id)
{
    return e->kind != NULL && strcmp(e->kind, kind) == 0 && e->has_node_id &&
           (node_id < 0 || e->node_id == node_id);
}

/* The newest event of each kind about one node since it last came into service, or NULL. */
struct absence {
    const Kvorum__StatusEvent *fenced, *stopping, *lost, *dead, *back;
};

static struct absence absence_before(Kvorum__StatusEvent *const *events, size_t end,
                                     int32_t node_id)
{
    struct absence a = {0};
    for (size_t i = 0; i < end; i++) {
        const Kvorum__StatusEvent *e = events[i];
        if (cli_event_is(e, "unfenced", node_id)) {
            a = (struct absence){0};
        } else if (cli_event_is(e, "fenced", node_id) || cli_event_is(e, "registered", node_id)) {
            a.fenced = e;
        } else if (cli_event_is(e, "stopping", node_id)) {
            a.stopping = e;
        } else if (cli_event_is(e, "peer_dead", node_id)) {
            a.dead = e;
        } else if (cli_event_is(e, "peer_back", node_id)) {
            a.back = e;
        } else if (cli_event_is(e, "link_lost", node_id)) {
            /* A process that crashes again soon after its start prolongs the same outage, so the
             * earlier crash is forgotten only after REJOIN_MS. */
            if (a.back != NULL && a.back->age_ms > e->age_ms + REJOIN_MS)
                a.dead = NULL;
            if (a.dead == NULL)
                a.lost = e;
            a.back = NULL;
        }
    }
    return a;
}

bool cli_failover_ends_at(Kvorum__StatusEvent *const *events, size_t index)
{
    const Kvorum__StatusEvent *e = events[index];
    if (!cli_event_is(e, "registered", -1))
        return cli_event_is(e, "fenced", -1);
    const struct absence a = absence_before(events, index, e->node_id);
    /* A closed link alone does not show an outage, because links also close while a cluster forms,
     * before a node's first registration. */
    return a.fenced == NULL && a.lost != NULL && (a.dead != NULL || a.lost->silent_ms > 0);
}

static void begin_before(struct cli_failover *f, const Kvorum__StatusEvent *e, uint64_t ms)
{
    f->silent = ms > 0;
    f->wall_ms = e->wall_ms - (int64_t)ms;
    f->age_ms = e->age_ms + ms;
}

/* Whether the outage that ends with this event began when the link was lost. */
static bool began_with_link(const struct absence *a, const Kvorum__StatusEvent *end)
{
    if (a->lost == NULL)
        return false;
    if (a->back == NULL)
        return end->age_ms + end->silent_ms <= a->lost->age_ms + SILENT_MS;
    return end->silent_ms < HEARD_MS &&
           (a->dead != NULL || a->back->age_ms <= end->age_ms + REJOIN_MS);
}

/* Sets the start of the failover: the controlled stop, the loss of the link, or the time at which
 * the node fell silent. */
static void find_begin(const struct absence *a, const Kvorum__StatusEvent *end,
                       struct cli_failover *f)
{
    f->stopped = a->stopping != NULL;
    if (f->stopped) {
        begin_before(f, a->stopping, 0);
    } else if (began_with_link(a, end)) {
        begin_before(f, a->lost, a->lost->silent_ms);
    } else {
        f->start_unknown = end->silent_ms < HEARD_MS;
        begin_before(f, end, f->start_unknown ? 0 : end->silent_ms);
    }
}

static int64_t since(const struct cli_failover *f, const Kvorum__StatusEvent *e)
{
    return f->age_ms > e->age_ms ? (int64_t)(f->age_ms - e->age_ms) : 0;
}

static void take_event(struct cli_failover *f, const Kvorum__StatusEvent *e, bool after_end)
{
    if (f->detected_ms < 0 && !f->stopped &&
        (cli_event_is(e, "peer_dead", f->node_id) || cli_event_is(e, "fenced", f->node_id)))
        f->detected_ms = since(f, e);
    /* The last election counts, because the failed node itself can win one after a restart. */
    if (!after_end && cli_event_is(e, "controller", -1) && since(f, e) > 0) {
        f->controller_ms = since(f, e);
        f->controller_id = e->node_id;
    }
    if (cli_event_is(e, "leaders_moved", f->node_id) && e->has_other_id) {
        f->leaders_ms = since(f, e);
        f->leaders_moved += e->count;
    }
}

static struct cli_failover failover_of(int32_t node_id)
{
    return (struct cli_failover){.node_id = node_id,
                                 .detected_ms = -1,
                                 .controller_ms = -1,
                                 .leaders_ms = -1,
                                 .controller_id = -1};
}

struct cli_failover cli_failover_at(Kvorum__StatusEvent *const *events, size_t count, size_t end)
{
    struct cli_failover f = failover_of(events[end]->node_id);
    const struct absence a = absence_before(events, end, f.node_id);
    find_begin(&a, events[end], &f);
    for (size_t i = 0; i < count; i++) {
        const Kvorum__StatusEvent *e = events[i];
        if (i > end && (e->age_ms + MOVED_AFTER_MS < events[end]->age_ms ||
                        cli_event_is(e, "unfenced", f.node_id)))
            break;
        if (e->age_ms <= f.age_ms)
            take_event(&f, e, i > end);
    }
    if (f.start_unknown)
        f.detected_ms = f.controller_ms = f.leaders_ms = -1;
    return f;
}

struct cli_failover cli_failover_pending(const Kvorum__StatusResponse *witness,
                                         const struct cli_node *n, int64_t now_ms)
{
    struct cli_failover f = failover_of(n->id);
    const struct absence a = absence_before(witness->events, witness->n_events, n->id);
    const Kvorum__StatusEvent now = {
        .wall_ms = now_ms, .silent_ms = n->seen_age_ms > 0 ? (uint64_t)n->seen_age_ms : 0};
    find_begin(&a, &now, &f);
    if (a.dead != NULL && !f.start_unknown)
        take_event(&f, a.dead, false);
    return f;
}

static void add_step(struct kb_buf *b, const char *what, int64_t ms)
{
    if (ms >= 0)
        kb_buf_printf(b, " → %s +%.2f s", what, (double)ms / 1000);
}

char *cli_failover_text(const struct cli_failover *f)
{
    KB_SCOPED_BUF b = {0};
    char at[32] = "?";
    struct tm tm;
    time_t seconds = (time_t)(f->wall_ms / 1000);
    if (localtime_r(&seconds, &tm) != NULL)
        (void)strftime(at, sizeof(at), "%H:%M:%S", &tm);
    kb_buf_printf(&b, "node %d %s %s.%03d", f->node_id,
                  f->start_unknown ? "fenced"
                  : f->stopped     ? "stopped"
                  : f->silent      ? "silent since"
                                   : "lost",
                  at, (int)(f->wall_ms % 1000));
    if (f->start_unknown)
        kb_buf_append_str(&b, " (when it was lost is unknown)");
    add_step(&b, "detected", f->detected_ms <= f->controller_ms ? f->detected_ms : -1);
    add_step(&b, "new controller", f->controller_ms);
    add_step(&b, "detected", f->detected_ms > f->controller_ms ? f->detected_ms : -1);
    if (f->leaders_moved > 0)
        kb_buf_printf(&b, " → %u leader%s moved", f->leaders_moved, CLI_PLURAL(f->leaders_moved));
    if (f->leaders_ms >= 0)
        kb_buf_printf(&b, " +%.2f s", (double)f->leaders_ms / 1000);
    return kb_strndup((const char *)b.data, b.size);
}

json_t *cli_failover_json(const struct cli_failover *f)
{
    return json_pack(
        "{s:i, s:b, s:b, s:I, s:I, s:o, s:o, s:o, s:o, s:i, s:b}", "node_id", f->node_id, "stopped",
        f->stopped, "silent", f->silent, "wall_ms", (json_int_t)f->wall_ms, "age_ms",
        (json_int_t)f->age_ms, "detected_ms", cli_known_json(f->detected_ms), "controller_ms",
        cli_known_json(f->controller_ms), "controller_id", cli_known_json(f->controller_id),
        "leaders_moved_ms", cli_known_json(f->leaders_ms), "leaders_moved", (int)f->leaders_moved,
        "start_known", !f->start_unknown);
}

/* ---- who is out of an ISR, and why -------------------------------------------------------------
 */

struct leaver {
    int32_t node_id;
    const char *reason;
    size_t partitions;
    uint64_t age_ms; /* of the latest */
};

static void count_leaver(struct leaver *list, size_t *count, const Kvorum__StatusReplica *r)
{
    for (size_t i = 0; i < *count; i++) {
        if (list[i].node_id != r->node_id || strcmp(list[i].reason, r->left_reason) != 0)
            continue;
        list[i].partitions++;
        if (r->left_age_ms < list[i].age_ms)
            list[i].age_ms = r->left_age_ms;
        return;
    }
    if (*count < LEAVERS_MAX)
        list[(*count)++] = (struct leaver){r->node_id, r->left_reason, 1, r->left_age_ms};
}

/* Only the leader of a partition knows its replicas. */
static size_t find_leavers(const struct cli_cluster *c, struct leaver *list)
{
    size_t count = 0;
    for (size_t n = 0; n < c->nodes_count; n++) {
        const Kvorum__StatusResponse *s = c->nodes[n].status;
        for (size_t i = 0; s != NULL && i < s->n_partitions; i++) {
            const Kvorum__StatusPartition *p = s->partitions[i];
            for (size_t k = 0; k < p->n_peers; k++) {
                if (!p->peers[k]->in_isr && p->peers[k]->left_reason != NULL)
                    count_leaver(list, &count, p->peers[k]);
            }
        }
    }
    return count;
}

void cli_isr_leavers_print(const struct cli_cluster *c, FILE *out)
{
    struct leaver list[LEAVERS_MAX];
    size_t count = find_leavers(c, list);
    for (size_t i = 0; i < count; i++) {
        char age[32];
        cli_age_text((int64_t)list[i].age_ms, age);
        cli_print(out, "node %d left %zu ISR%s %s: %s\n", list[i].node_id, list[i].partitions,
                  list[i].partitions == 1 ? "" : "s", age, cli_left_reason_text(list[i].reason));
    }
}

json_t *cli_isr_leavers_json(const struct cli_cluster *c)
{
    struct leaver list[LEAVERS_MAX];
    size_t count = find_leavers(c, list);
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++)
        cli_row_add(array, "{s:i, s:s, s:I, s:I}", "node_id", list[i].node_id, "reason",
                    list[i].reason, "partitions", (json_int_t)list[i].partitions, "left_age_ms",
                    (json_int_t)list[i].age_ms);
    return array;
}
