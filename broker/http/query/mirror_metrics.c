/* The metrics of mirrors. Each node reports the partitions that it leads. */
#include "broker/admin/report/mirrors.h"
#include "broker/http/query/exposition.h"
#include "broker/http/query/private.h"

enum value {
    LAG_RECORDS,
    LAG_SECONDS,
    UNKNOWN,
    HALTED,
    RETRYING,
    BYTES,
    RECORDS,
    ERRORS,
    HIDDEN,
    POLL_AGE, /* from here on only from the polling broker */
    SKIPPED,
    SKIPPED_GROUPS,
    OFFSETS_HELD,
    VALUES,
};

static const struct {
    const char *name;
    const char *type;
    const char *help;
} families[VALUES] = {
    [LAG_RECORDS] = {"kvorum_mirror_lag_records", "gauge", "Offsets that are not copied yet."},
    [LAG_SECONDS] = {"kvorum_mirror_lag_seconds", "gauge",
                     "The longest time that a partition is behind the source."},
    [UNKNOWN] = {"kvorum_mirror_unknown_lag_partitions", "gauge",
                 "Partitions whose lag in records is only a lower bound."},
    [HALTED] = {"kvorum_mirror_halted_partitions", "gauge", "Partitions that need an operator."},
    [RETRYING] = {"kvorum_mirror_retrying_partitions", "gauge",
                  "Partitions whose last fetch from the source failed."},
    [BYTES] = {"kvorum_mirror_copied_bytes_total", "counter", "Bytes copied from the source."},
    [RECORDS] = {"kvorum_mirror_copied_records_total", "counter",
                 "Records copied from the source."},
    [ERRORS] = {"kvorum_mirror_errors_total", "counter", "Failed fetches from the source."},
    [HIDDEN] = {"kvorum_mirror_hidden_topics", "gauge",
                "Topics that the scraping user may not describe, and that the lag leaves out."},
    [POLL_AGE] = {"kvorum_mirror_poll_age_seconds", "gauge",
                  "Time since topics and group offsets were read from the source."},
    [SKIPPED] = {"kvorum_mirror_skipped_topics", "gauge", "Topics that match but are not copied."},
    [SKIPPED_GROUPS] = {"kvorum_mirror_skipped_groups", "gauge",
                        "Groups that match but get no offsets."},
    [OFFSETS_HELD] = {"kvorum_mirror_offsets_wait_seconds", "gauge",
                      "Time for which group offsets have waited for their records."},
};

/* Unlike cli_mirror_state, it is the same on all nodes. */
static const char *state_of(const Kvorum__MirrorStatus *m)
{
    if (m->phase == CLI_MIRROR_ENDED)
        return "ended";
    if (m->paused)
        return "paused";
    return m->phase == CLI_MIRROR_PROMOTING ? "promoting" : "running";
}

/* A negative value is left out. */
static void measure(const Kvorum__MirrorStatus *m, int32_t node_id, double ret[VALUES])
{
    struct cli_copy_progress p = {0};
    size_t unknown = 0;
    bool polls = m->sync != NULL && !m->paused && m->phase != CLI_MIRROR_ENDED;
    for (size_t i = 0; i < m->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = m->topics[i];
        for (size_t k = 0; t->state < CLI_COPY_SEALING && k < t->n_partitions; k++) {
            size_t before = p.unknown + p.stale - p.slow;
            if (t->partitions[k]->leader == node_id)
                cli_copy_add(&p, t->partitions[k]);
            unknown += p.unknown + p.stale - p.slow > before;
        }
    }
    ret[LAG_RECORDS] = (double)p.lag_records;
    ret[LAG_SECONDS] = (double)p.lag_ms / 1000;
    ret[UNKNOWN] = (double)unknown;
    ret[HALTED] = (double)p.halted;
    ret[RETRYING] = (double)p.retrying;
    ret[BYTES] = (double)m->copied_bytes;
    ret[RECORDS] = (double)m->copied_records;
    ret[ERRORS] = (double)m->errors;
    ret[HIDDEN] = m->hidden_topics;
    ret[POLL_AGE] = polls && m->sync->has_age_ms ? (double)m->sync->age_ms / 1000 : -1;
    ret[SKIPPED] = polls ? (double)m->sync->skipped_topics_count : -1;
    ret[SKIPPED_GROUPS] = polls ? (double)m->sync->skipped_groups_count : -1;
    ret[OFFSETS_HELD] = polls ? (double)m->sync->offsets_held_ms / 1000 : -1;
}

/* Names of mirrors need no escaping: the controller accepts only letters, digits and ".-_". */
static void print_mirrors(FILE *out, const Kvorum__MirrorResponse *all, int32_t node_id)
{
    double *values = kb_new_array(double, all->n_mirrors *VALUES + 1);
    http_metric_family(out, "kvorum_mirror_info", "gauge", "The state of each mirror.");
    for (size_t i = 0; i < all->n_mirrors; i++) {
        measure(all->mirrors[i], node_id, &values[i * VALUES]);
        (void)fprintf(out, "kvorum_mirror_info{mirror=\"%s\",state=\"%s\"} 1\n",
                      all->mirrors[i]->name, state_of(all->mirrors[i]));
    }
    for (size_t f = 0; f < VALUES; f++) {
        http_metric_family(out, families[f].name, families[f].type, families[f].help);
        for (size_t i = 0; i < all->n_mirrors; i++) {
            if (values[i * VALUES + f] >= 0)
                (void)fprintf(out, "%s{mirror=\"%s\"} %.15g\n", families[f].name,
                              all->mirrors[i]->name, values[i * VALUES + f]);
        }
    }
    (void)kb_free(values);
}

void http_mirror_metrics(const struct cli_args *args, const Kvorum__StatusResponse *s)
{
    struct cli_cluster c = {.with_mirrors = true};
    struct cli_args quiet = *args;
    if (!cli_node_has_mirrors(s))
        return;
    quiet.quiet = true;
    if (cli_cluster_gather(&quiet, true, &c) == CLI_OK && c.mirrors != NULL)
        print_mirrors(args->out, c.mirrors, s->node_id);
    cli_cluster_release(&c);
}
