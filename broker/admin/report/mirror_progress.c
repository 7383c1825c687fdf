/* Lag, progress and state of a mirror, of its topics and of their partitions. */
#include <sys/param.h>

#include "broker/admin/report/mirrors.h"

enum { RECENT_MS = 5000, RECENT_WITHOUT_LAG_MS = 2000 };

/* A leader learns the source's end only by fetching, which a throttle can delay for minutes. A lag
 * of 0 invites a failover, so it expires when the leader no longer reports "caught up". */
static bool has_old_end(const Kvorum__MirrorPartitionStatus *p)
{
    return p->activity == CLI_FETCH_COPYING &&
           p->source_age_ms >= (p->lag_records > 0 ? RECENT_MS : RECENT_WITHOUT_LAG_MS);
}

static void add_clamped(int64_t *sum, int64_t value)
{
    if (value > 0)
        *sum = value < INT64_MAX - *sum ? *sum + value : INT64_MAX;
}

/* Adds an estimate of the partition's lag in bytes. The difference between the sizes of source and
 * copy is exact for a first copy. That difference is useless if the copy starts at a later offset,
 * if the source has tiered or compacted more, or if the source's size is older than the lag; the
 * estimate then uses the average record size. */
static void add_lag_bytes(struct cli_copy_progress *sum, const Kvorum__MirrorPartitionStatus *p)
{
    int64_t lag = p->has_lag_records ? p->lag_records : p->recorded_lag_records;
    bool has_lag = p->has_lag_records || p->has_recorded_lag_records;
    double held = (double)p->high_watermark - (double)p->log_start;
    double bytes = 0;
    if (p->sealed || (has_lag && lag <= 0))
        return;
    if (p->source_bytes > p->size_bytes && p->start_offset == 0)
        bytes = (double)(p->source_bytes - p->size_bytes);
    else if (p->has_source_bytes && held > 0)
        bytes = (double)lag * (double)p->size_bytes / held;
    else if (p->has_source_bytes)
        bytes = (double)lag * (double)p->source_bytes / MAX((double)p->source_end, 1);
    sum->unsized += !p->has_source_bytes;
    add_clamped(&sum->lag_bytes, bytes < (double)(INT64_MAX / 2) ? (int64_t)bytes : INT64_MAX);
}

void cli_copy_add(struct cli_copy_progress *sum, const Kvorum__MirrorPartitionStatus *p)
{
    bool is_retrying = p->halt_reason == NULL && p->activity == CLI_FETCH_RETRYING;
    sum->partitions++;
    sum->halted += p->halt_reason != NULL;
    sum->retrying += is_retrying;
    const bool is_stopped = p->halt_reason != NULL || p->activity >= CLI_FETCH_RETRYING ||
                            (!p->has_lag_records && p->has_recorded_lag_records);
    sum->stale += !p->sealed && (is_stopped || has_old_end(p));
    sum->slow += !p->sealed && !is_stopped && has_old_end(p) && p->lag_records > 0;
    sum->size_bytes += p->size_bytes;
    sum->unmeasured += !p->led;
    add_lag_bytes(sum, p);
    if (is_retrying && sum->error == NULL)
        sum->error = p->error;
    if (p->log_start >= 0 && p->high_watermark > p->log_start)
        add_clamped(&sum->offsets, p->high_watermark - p->log_start);
    if (p->has_lag_records && !p->sealed) {
        add_clamped(&sum->lag_records, p->lag_records);
        sum->lag_ms = MAX(sum->lag_ms, p->lag_ms);
        return;
    }
    sum->unreported += !p->sealed;
    sum->unknown += !p->has_recorded_lag_records;
    add_clamped(&sum->lag_records, p->recorded_lag_records);
    /* Nothing is known about what the source has received since then. */
    if (!p->sealed && p->recorded_ms > 0)
        sum->lag_ms = MAX(sum->lag_ms, p->has_lag_ms ? p->lag_ms : cli_wall_ms() - p->recorded_ms);
}

static void add_topic(struct cli_copy_progress *sum, const Kvorum__MirrorTopicStatus *t)
{
    for (size_t i = 0; i < t->n_partitions; i++)
        cli_copy_add(sum, t->partitions[i]);
}

struct cli_copy_progress cli_topic_progress(const Kvorum__MirrorTopicStatus *t)
{
    struct cli_copy_progress sum = {0};
    add_topic(&sum, t);
    return sum;
}

/* No topic has been created, and the source has not said that there is none. */
static bool is_starting(const Kvorum__MirrorStatus *m)
{
    return m->phase == CLI_MIRROR_OPEN && m->n_topics + m->hidden_topics == 0 &&
           (m->sync == NULL || !m->sync->has_age_ms);
}

struct cli_copy_progress cli_mirror_progress(const Kvorum__MirrorStatus *m)
{
    struct cli_copy_progress sum = {0};
    for (size_t i = 0; i < m->n_topics; i++) {
        if (m->topics[i]->state != CLI_COPY_WRITABLE)
            add_topic(&sum, m->topics[i]);
    }
    /* The partitions of these topics are not listed. */
    size_t unlisted = is_starting(m) + m->n_recopied_topics;
    unlisted += m->phase != CLI_MIRROR_ENDED ? m->hidden_topics : 0;
    sum.unreported += unlisted;
    sum.unknown += unlisted;
    return sum;
}

int64_t cli_topic_not_copied(const Kvorum__MirrorTopicStatus *t)
{
    return t->state == CLI_COPY_WRITABLE && t->failed_over ? cli_topic_progress(t).lag_records : -1;
}

int64_t cli_mirror_not_copied(const Kvorum__MirrorStatus *m)
{
    int64_t sum = 0;
    bool any = false;
    for (size_t i = 0; i < m->n_topics; i++) {
        int64_t records = cli_topic_not_copied(m->topics[i]);
        any |= records >= 0;
        add_clamped(&sum, records);
    }
    return any ? sum : -1;
}

static size_t count_topics(const Kvorum__MirrorStatus *m, uint32_t state)
{
    size_t count = 0;
    for (size_t i = 0; i < m->n_topics; i++)
        count += m->topics[i]->state == state;
    return count;
}

size_t cli_mirror_read_only_topics(const Kvorum__MirrorStatus *m)
{
    return m->n_topics - count_topics(m, CLI_COPY_WRITABLE);
}

uint32_t cli_mirror_skipped_topics(const Kvorum__MirrorStatus *m)
{
    return m->sync != NULL ? m->sync->skipped_topics_count : 0;
}

uint32_t cli_mirror_late_topics(const Kvorum__MirrorStatus *m)
{
    return m->sync != NULL && m->sync->promoted != NULL ? m->sync->promoted->late_count : 0;
}

/* Prefers the rate of the partitions that have a backlog, because the traffic of partitions that
 * have caught up does not shorten it. */
int64_t cli_mirror_time_left_ms(const Kvorum__MirrorStatus *m, const struct cli_copy_progress *p)
{
    uint64_t rate = m->backlog_bytes_per_s > m->bytes_per_s / 100 ? m->backlog_bytes_per_s
                                                                  : m->bytes_per_s;
    if (m->settings->throttle_bytes > 0) /* one large batch can exceed it for a while */
        rate = MIN(rate, m->settings->throttle_bytes);
    if (p->unsized > 0 || cli_copy_percent(p) < 0 || rate == 0)
        return -1;
    return (int64_t)MIN((double)p->lag_bytes * 1000 / (double)rate, (double)(INT64_MAX / 2));
}

int64_t cli_copy_percent(const struct cli_copy_progress *p)
{
    double done = p->unsized == 0 ? (double)p->size_bytes : (double)p->offsets;
    double total = done + (double)(p->unsized == 0 ? p->lag_bytes : p->lag_records);
    /* A backlog fills its link, so that each fetch takes long. Its estimates are still of use,
     * until they would say that the copy is about done. */
    if (p->stale > p->slow || (p->stale > 0 && done >= 0.99 * total))
        return -1;
    if (p->lag_records == 0 && p->unknown == 0)
        return 100;
    return total > 0 ? (int64_t)(done * 99 / total) : 0;
}

static const char *copying_state(const Kvorum__MirrorStatus *m, const struct cli_copy_progress *p,
                                 bool is_promoting)
{
    if (m->paused)
        return "paused";
    if (p->halted > 0)
        return "halted";
    if (p->retrying > 0)
        return "retrying";
    if (is_promoting)
        return "promoting";
    /* A leader that waits for its throttle does not know what the source has received meanwhile. */
    return p->lag_records > 0 || p->lag_ms > 0 || p->unreported > 0 ? "copying" : "caught_up";
}

const char *cli_copy_state(const Kvorum__MirrorStatus *m, const Kvorum__MirrorTopicStatus *t,
                           const struct cli_copy_progress *p)
{
    if (t->state == CLI_COPY_WRITABLE)
        return t->failed_over ? "failed_over" : "promoted";
    if (t->state == CLI_COPY_SEALING)
        return "sealing";
    return copying_state(m, p, t->state == CLI_COPY_PROMOTING);
}

const char *cli_mirror_error(const Kvorum__MirrorStatus *m)
{
    if (m->paused || m->phase == CLI_MIRROR_ENDED)
        return NULL;
    const char *error = cli_mirror_progress(m).error;
    return error == NULL && m->sync != NULL ? m->sync->error : error;
}

const char *cli_mirror_state(const Kvorum__MirrorStatus *m)
{
    if (m->reversal != CLI_REVERSAL_NONE)
        return m->reversal == CLI_REVERSAL_PREPARING ? "reversing" : "reversed";
    if (m->phase == CLI_MIRROR_ENDED) {
        size_t failed_over = 0;
        for (size_t i = 0; i < m->n_topics; i++)
            failed_over += m->topics[i]->failed_over != 0;
        if (cli_mirror_read_only_topics(m) > 0)
            return "sealing";
        return failed_over == 0             ? "promoted"
               : failed_over == m->n_topics ? "failed_over"
                                            : "writable";
    }
    struct cli_copy_progress p = cli_mirror_progress(m);
    p.retrying += cli_mirror_error(m) != NULL;
    if (is_starting(m) && !m->paused && p.retrying == 0)
        return "starting";
    bool is_promoting = m->phase == CLI_MIRROR_PROMOTING || count_topics(m, CLI_COPY_PROMOTING) > 0;
    if (cli_mirror_skipped_topics(m) > 0 && !m->paused && p.halted + p.retrying == 0 &&
        !is_promoting)
        return "incomplete";
    /* Only a poll shows that the source has no other topics. */
    p.unreported += m->sync == NULL || !m->sync->has_age_ms;
    return copying_state(m, &p, is_promoting);
}

json_t *cli_copy_lag_json(json_t *object, const struct cli_copy_progress *p)
{
    (void)json_object_set_new(object, "lag_records",
                              p->unknown + p->stale == 0 ? json_integer(p->lag_records)
                                                         : json_null());
    (void)json_object_set_new(object, "min_lag_records", json_integer(p->lag_records));
    (void)json_object_set_new(object, "size_known", json_boolean(p->unmeasured == 0));
    (void)json_object_set_new(
        object, "lag_bytes",
        cli_number_json(p->unknown + p->unsized == 0 && cli_copy_percent(p) >= 0, p->lag_bytes));
    (void)json_object_set_new(object, "lag_ms",
                              p->unknown == 0 ? json_integer(p->lag_ms) : json_null());
    return object;
}

static json_t *pattern_json(const char *pattern)
{
    return pattern != NULL && *pattern != '\0' ? cli_text_json(pattern) : json_null();
}

json_t *cli_mirror_summary_json(const Kvorum__MirrorStatus *m)
{
    const Kvorum__MirrorSettings *s = m->settings;
    const struct cli_copy_progress p = cli_mirror_progress(m);
    json_t *o = json_pack(
        "{s:o, s:s, s:o, s:o, s:o, s:o, s:b, s:I, s:I, s:I, s:I, s:o, s:I, s:I, s:o}", "name",
        cli_text_json(m->name), "state", cli_mirror_state(m), "source", cli_text_json(s->source),
        "source_cluster_id", cli_text_json(s->source_cluster_id), "topic_pattern",
        pattern_json(s->topics), "group_pattern", pattern_json(s->groups), "copies_acls", s->acls,
        "throttle_bytes", (json_int_t)s->throttle_bytes, "created_ms", (json_int_t)m->created_ms,
        "mirrored_topics", (json_int_t)cli_mirror_read_only_topics(m), "halted_partitions",
        (json_int_t)p.halted, "progress_percent", cli_known_json(cli_copy_percent(&p)),
        "size_bytes", (json_int_t)p.size_bytes, "copied_bytes", (json_int_t)m->copied_bytes,
        "error", cli_text_json(cli_mirror_error(m)));
    (void)json_object_update_new(
        o, json_pack("{s:o, s:o, s:s, s:o, s:o}", "excluded_topic_pattern",
                     pattern_json(s->exclude_topics), "excluded_group_pattern",
                     pattern_json(s->exclude_groups), "deletions",
                     s->follows_deletions ? "follow" : "halt", "source_brokers",
                     cli_text_json(m->source_brokers), "address_error",
                     cli_text_json(m->sync != NULL ? m->sync->address_error : NULL)));
    (void)json_object_update_new(
        o, json_pack("{s:s, s:I, s:o}", "progress_unit", p.unsized == 0 ? "bytes" : "offsets",
                     "bytes_per_second", (json_int_t)m->bytes_per_s, "time_left_ms",
                     cli_known_json(cli_mirror_time_left_ms(m, &p))));
    (void)json_object_set_new(o, "pending_start_ms", cli_number_json(s->has_start_ms, s->start_ms));
    (void)json_object_set_new(o, "not_copied_records", cli_known_json(cli_mirror_not_copied(m)));
    return cli_copy_lag_json(o, &p);
}
