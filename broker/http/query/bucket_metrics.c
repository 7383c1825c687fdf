/* The metrics of the bucket, tiered topics and backups. A node without a bucket has none. */
#include "broker/http/query/exposition.h"
#include "broker/http/query/private.h"

static void print_requests(FILE *out, const Kvorum__StatusBucket *b)
{
    for (int failures = 0; failures <= 1; failures++) {
        const char *name = failures ? "kvorum_bucket_failures_total"
                                    : "kvorum_bucket_requests_total";
        http_metric_family(out, name, "counter",
                           failures ? "Requests to the bucket that failed."
                                    : "Requests to the bucket.");
        for (size_t i = 0; i < b->n_requests; i++) {
            const Kvorum__StatusBucket__Requests *r = b->requests[i];
            char *label = http_metric_label("operation", kw_str_of(r->operation));
            (void)fprintf(out, "%s{%s} %" PRIu64 "\n", name, label,
                          failures ? r->failures : r->count);
            (void)kb_free(label);
        }
    }
}

static void print_totals(FILE *out, const Kvorum__StatusBucket *b)
{
    const struct {
        const char *name;
        uint64_t value;
        const char *help;
    } counters[] = {
        {"kvorum_bucket_sent_bytes_total", b->put_bytes, "Bytes written to the bucket."},
        {"kvorum_bucket_received_bytes_total", b->got_bytes, "Bytes read from the bucket."},
        {"kvorum_bucket_corrupt_downloads_total", b->corrupt_downloads,
         "Downloads that failed their checks."},
        {"kvorum_tier_uploaded_bytes_total", b->uploaded_bytes, "Tiered records uploaded."},
        {"kvorum_tier_errors_total", b->tier_errors, "Failed attempts to upload or delete."},
        {"kvorum_tier_fetched_bytes_total", b->fetched_bytes, "Bytes downloaded for consumers."},
        {"kvorum_tier_fetch_errors_total", b->fetch_errors, "Failed downloads for consumers."},
    };
    for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
        http_metric_single(out, counters[i].name, "counter", counters[i].help,
                           (double)counters[i].value);
    http_metric_single(out, "kvorum_bucket_up", "gauge", "0 while requests to the bucket fail.",
                       b->last_error == NULL);
    http_metric_single(out, "kvorum_tier_upload_lag_seconds", "gauge",
                       "The longest time that an upload has been due.", (double)b->lag_ms / 1000);
}

/* Topic names need no escaping: the controller accepts only letters, digits and ".-_". */
static void print_topics(FILE *out, const Kvorum__StatusMetrics *m)
{
    static const struct {
        const char *name;
        const char *help;
    } families[] = {
        {"kvorum_tier_local_bytes", "Size of this node's replicas of a tiered topic."},
        {"kvorum_tier_remote_bytes", "Size of the led partitions in the bucket."},
        {"kvorum_tier_upload_lag_bytes", "Bytes of the led partitions that are due for upload."},
    };
    for (size_t f = 0; f < sizeof(families) / sizeof(families[0]); f++) {
        http_metric_family(out, families[f].name, "gauge", families[f].help);
        for (size_t i = 0; i < m->n_topics; i++) {
            const Kvorum__StatusTopic *t = m->topics[i];
            const uint64_t values[] = {t->size_bytes, t->remote_bytes, t->upload_lag_bytes};
            if (t->has_remote_bytes)
                (void)fprintf(out, "%s{topic=\"%s\"} %" PRIu64 "\n", families[f].name, t->name,
                              values[f]);
        }
    }
}

static void print_scrub(FILE *out, const Kvorum__StatusBackups *b)
{
    http_metric_single(out, "kvorum_bucket_damaged_objects", "gauge",
                       "Needed objects that are known to be missing or corrupt.",
                       b->damaged_objects);
    http_metric_single(out, "kvorum_tier_lost_objects", "gauge",
                       "Damaged objects of tiered topics that cannot be uploaded again.",
                       b->lost_objects);
    http_metric_single(out, "kvorum_backups_damaged", "gauge",
                       "Backups that need a damaged object.", b->damaged_backups);
    if (b->has_scrub_age_ms)
        http_metric_single(out, "kvorum_bucket_scrub_age_seconds", "gauge",
                           "Time since the scrub last finished a pass.",
                           (double)b->scrub_age_ms / 1000);
}

static void print_backups(FILE *out, const Kvorum__StatusBackups *b, uint64_t interval_ms)
{
    http_metric_single(out, "kvorum_backup_interval_seconds", "gauge",
                       "Time between scheduled backups, or 0.", (double)interval_ms / 1000);
    http_metric_single(out, "kvorum_backup_running", "gauge", "1 while a backup runs.",
                       b->has_running_sequence);
    http_metric_single(out, "kvorum_backup_failed", "gauge",
                       "1 if the latest backup has failed or is incomplete.",
                       b->has_failed_sequence);
    http_metric_single(out, "kvorum_restore_running", "gauge", "1 while a backup is restored.",
                       b->restore != NULL);
    print_scrub(out, b);
    if (!b->has_last_sequence)
        return;
    http_metric_single(out, "kvorum_backup_age_seconds", "gauge",
                       "Time since the last complete backup began.", (double)b->last_age_ms / 1000);
    http_metric_single(out, "kvorum_backup_bytes", "gauge", "Size of the last complete backup.",
                       (double)b->last_bytes);
}

void http_bucket_metrics(FILE *out, const Kvorum__StatusResponse *s)
{
    if (s->bucket == NULL)
        return;
    print_requests(out, s->bucket);
    print_totals(out, s->bucket);
    print_topics(out, s->metrics);
    if (s->backups != NULL && s->backups->coordinator == s->node_id)
        print_backups(out, s->backups, s->bucket->backup_interval_ms);
}
