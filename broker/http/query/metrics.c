/* /metrics: one node's status under the names of Kafka's JMX exporter and of kafka_exporter.
 * Cluster-wide values come from the controller or the leader alone, so sums over nodes are right.
 */
#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "broker/admin/report/directories.h"
#include "broker/admin/report/weakness.h"
#include "broker/http/query/exposition.h"
#include "broker/http/query/private.h"
#include "broker/tls/certificate.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"
#include "proto/cluster/space.h"
#include "proto/cluster/status.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define CONTROLLER "kafka_controller_kafkacontroller_"
#define REPLICAS "kafka_server_replicamanager_"
#define RAFT "kafka_server_raft_metrics_"
#define TOPICS "kafka_server_brokertopicmetrics_"

struct family {
    const char *name;
    const char *type;
    const char *help;
};

static void gauge(FILE *out, const char *name, const char *help, int64_t value)
{
    http_metric_single(out, name, "gauge", help, (double)value);
}

/* Kafka's BrokerState. */
static int broker_state(const char *state)
{
    if (strcmp(state, "running") == 0)
        return 3;
    if (strcmp(state, "stopping") == 0)
        return 6;
    return strcmp(state, "fenced") == 0 ? 2 : 1;
}

static void print_node(FILE *out, const Kvorum__StatusResponse *s)
{
    char *version = http_metric_label("version", kw_str_of(s->version));
    char *cluster = http_metric_label("cluster_id", kw_str_of(s->cluster_id));
    http_metric_family(out, "kvorum_node_info", "gauge", "The node's identity.");
    (void)fprintf(out, "kvorum_node_info{node_id=\"%d\",%s,%s} 1\n", s->node_id, cluster, version);
    (void)kb_free(version);
    (void)kb_free(cluster);
    gauge(out, "kafka_server_kafkaserver_brokerstate",
          "1 joining, 2 catching up, 3 running, 6 shutting down.", broker_state(s->state));
    gauge(out, "kvorum_uptime_seconds", "Time since the process started.",
          (int64_t)s->uptime_ms / 1000);
    gauge(out, "kvorum_log_bytes", "Size of all local replicas.", (int64_t)s->disk_bytes);
    gauge(out, "kvorum_disk_slow", "1 if this disk has left the ISRs because it is slow.",
          s->disk_slow);
    gauge(out, "kvorum_disk_full", "1 if a write recently found no space.", s->disk_full);
    gauge(out, "kvorum_clock_error_seconds", "How far this clock is ahead of the majority's.",
          s->clock_error_ms / 1000);
    if (s->has_expiry_delay_ms)
        gauge(out, "kvorum_expiry_delay_seconds",
              "By how much clocks that jumped or differ delay expiry.", s->expiry_delay_ms / 1000);
    gauge(out, "kvorum_awaits_agreement",
          "1 if too few nodes have confirmed its clock and defaults.", s->awaits_agreement);
    gauge(out, "kvorum_held_defaults",
          "Settings by which this node keeps more than its properties file says.",
          s->held_defaults);
    gauge(out, RAFT "current_leader", "The metadata quorum's leader, or -1.", s->leader_id);
    gauge(out, RAFT "current_epoch", "The Raft term.", (int64_t)s->term);
    gauge(out, RAFT "high_watermark", "End of the committed metadata log.",
          (int64_t)s->commit_index + 1);
    gauge(out, RAFT "log_end_offset", "End of the local metadata log.", (int64_t)s->last_index + 1);
    http_metric_family(out, "kvorum_limit_hits_total", "counter",
                       "Times that a limit was reached.");
    for (size_t i = 0; i < s->n_limits; i++)
        (void)fprintf(out, "kvorum_limit_hits_total{limit=\"%s\"} %" PRIu64 "\n",
                      s->limits[i]->name, s->limits[i]->hits);
}

static void print_threads(FILE *out, const Kvorum__StatusResponse *s)
{
    static const struct family families[] = {
        {"kvorum_threads", "gauge", "Threads in the group."},
        {"kvorum_thread_busy_seconds_total", "counter", "CPU time of the group's threads."},
        {"kvorum_thread_busiest_ratio", "gauge",
         "Share of a core that the group's busiest thread recently used."},
    };
    for (size_t k = 0; k < COUNT(families); k++) {
        http_metric_family(out, families[k].name, families[k].type, families[k].help);
        for (size_t i = 0; i < s->n_threads; i++) {
            const Kvorum__StatusThreads *t = s->threads[i];
            double values[] = {t->count, (double)t->busy_us / 1e6, t->busiest_percent / 100.0};
            (void)fprintf(out, "%s{pool=\"%s\"} %.15g\n", families[k].name, t->name, values[k]);
        }
    }
}

/* The broker is our parent process, so we also share its working directory and mounts. */
static void print_resources(FILE *out, const Kvorum__StatusResponse *s)
{
    struct statvfs volume;
    struct timespec cpu;
    clockid_t clock = 0;
    char text[128];
    /* One of several disks may hang, so their figures come from the broker's last scan. */
    bool measured = s->n_volumes < 2 && s->log_dir != NULL && statvfs(s->log_dir, &volume) == 0;
    if (measured || s->has_volume_bytes) {
        gauge(out, "kvorum_volume_bytes", "Size of the fullest data volume.",
              (int64_t)(measured ? kc_space_add(volume.f_blocks * volume.f_frsize, 0)
                                 : s->volume_bytes));
        gauge(out, "kvorum_volume_free_bytes", "Free space on the fullest data volume.",
              (int64_t)(measured ? kc_space_add(volume.f_bavail * volume.f_frsize, 0)
                                 : s->volume_free_bytes));
    }
    if (clock_getcpuclockid(getppid(), &clock) == 0 && clock_gettime(clock, &cpu) == 0)
        http_metric_single(out, "process_cpu_seconds_total", "counter", "The broker's CPU time.",
                           (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9);
    (void)snprintf(text, sizeof(text), "/proc/%d/statm", (int)getppid());
    FILE *statm = fopen(text, "re");
    if (statm == NULL)
        return;
    if (fgets(text, sizeof(text), statm) != NULL)
        gauge(out, "process_resident_memory_bytes", "The broker's resident memory.",
              strtoll(text + strcspn(text, " "), NULL, 10) * sysconf(_SC_PAGESIZE));
    (void)fclose(statm);
}

enum dir_value { OFFLINE, FULL, STALLED, SLOW, CORDONED, DIR_REPLICAS, DIR_BYTES, TOTAL, FREE };

/* -1: unknown. */
static int64_t dir_value(const struct cli_directory *d, enum dir_value which)
{
    static const char *const states[] = {"offline", "full", "stalled", "slow"};
    const Kvorum__StatusVolume *v = d->volume;
    if (which <= SLOW)
        return cli_directory_is(d, states[which]);
    if (which <= DIR_REPLICAS)
        return which == CORDONED ? d->cordoned : (int64_t)d->replicas;
    if (which == DIR_BYTES)
        return v != NULL && v->has_log_bytes ? (int64_t)v->log_bytes : -1;
    if (v == NULL || !v->has_total_bytes)
        return -1;
    return (int64_t)(which == TOTAL ? v->total_bytes : v->free_bytes);
}

/* A disk that is no longer listed may have had the path of one that is. Only one can be a series.
 */
static bool is_repeated(const struct cli_directory *all, size_t i)
{
    for (size_t k = 0; k < i; k++) {
        if (all[k].path != NULL && strcmp(all[k].path, all[i].path) == 0)
            return true;
    }
    return false;
}

static void print_directories(FILE *out, const Kvorum__StatusResponse *s)
{
    static const struct family families[] = {
        [OFFLINE] = {"kvorum_log_dir_offline", "gauge",
                     "1 if the directory has failed or is gone."},
        [FULL] = {"kvorum_log_dir_full", "gauge", "1 if a write there recently found no space."},
        [STALLED] = {"kvorum_log_dir_stalled", "gauge", "1 if its writes make no progress."},
        [SLOW] = {"kvorum_log_dir_slow", "gauge", "1 if it has left the ISRs because it is slow."},
        [CORDONED] = {"kvorum_log_dir_cordoned", "gauge", "1 if it gets no new replicas."},
        [DIR_REPLICAS] = {"kvorum_log_dir_replicas", "gauge", "Replicas that are assigned to it."},
        [DIR_BYTES] = {"kvorum_log_dir_bytes", "gauge", "Size of those replicas."},
        [TOTAL] = {"kvorum_log_dir_volume_bytes", "gauge", "Size of its volume."},
        [FREE] = {"kvorum_log_dir_volume_free_bytes", "gauge", "Free space on its volume."},
    };
    size_t count = 0;
    struct cli_directory *all = cli_directories(s, s->node_id, s, &count);
    int64_t offline = 0;
    int64_t offline_replicas = 0;
    for (size_t i = 0; i < count; i++) {
        offline += dir_value(&all[i], OFFLINE);
        offline_replicas += dir_value(&all[i], OFFLINE) * all[i].replicas;
    }
    gauge(out, "kafka_log_logmanager_offlinelogdirectorycount", "Log directories that are offline.",
          offline);
    gauge(out, REPLICAS "offlinereplicacount", "Replicas in offline log directories.",
          offline_replicas);
    for (size_t f = 0; f < COUNT(families); f++) {
        http_metric_family(out, families[f].name, families[f].type, families[f].help);
        for (size_t i = 0; i < count; i++) {
            int64_t value = dir_value(&all[i], (enum dir_value)f);
            if (value < 0 || all[i].path == NULL || is_repeated(all, i))
                continue;
            char *label = http_metric_label("dir", kw_str_of(all[i].path));
            (void)fprintf(out, "%s{%s} %" PRId64 "\n", families[f].name, label, value);
            (void)kb_free(label);
        }
    }
    (void)kb_free(all);
}

static void print_counters(FILE *out, const Kvorum__StatusResponse *s)
{
    static const struct {
        const char *counter;
        struct family family;
    } table[] = {
        {"isr_shrinks", {REPLICAS "isrshrinkspersec", "counter", "Replicas that left an ISR."}},
        {"isr_expands", {REPLICAS "isrexpandspersec", "counter", "Replicas that joined an ISR."}},
        {"unclean_elections",
         {"kvorum_unclean_elections_total", "counter",
          "Unclean elections that this node held as the controller."}},
        {"corrupt_ranges", {"kvorum_corrupt_ranges", "gauge", "Corrupt ranges in local replicas."}},
        {"corrupt_offsets", {"kvorum_corrupt_offsets", "gauge", "Offsets in corrupt ranges."}},
        {"repairs", {"kvorum_repairs_total", "counter", "Ranges fetched from another replica."}},
        {"repaired_bytes", {"kvorum_repaired_bytes_total", "counter", "Bytes of those ranges."}},
        {"scrub_bytes", {"kvorum_scrub_bytes_total", "counter", "Bytes that the scrub has read."}},
        {"scrub_percent", {"kvorum_scrub_progress_percent", "gauge", "Progress of the scrub."}},
        {"requests_rejected",
         {"kvorum_requests_rejected_total", "counter", "Requests that closed their connection."}},
        {"connections", {"kvorum_connections", "gauge", "Open client connections."}},
        {"connections_accepted",
         {"kvorum_connections_accepted_total", "counter", "Accepted client connections."}},
        {"failed_handshakes",
         {"kvorum_failed_handshakes_total", "counter", "Incoming TLS handshakes that failed."}},
        {"failed_logins", {"kvorum_failed_logins_total", "counter", "SASL logins that failed."}},
        {"denials", {"kvorum_denials_total", "counter", "Operations that the ACLs denied."}},
        {"client_memory_bytes",
         {"kvorum_request_memory_bytes", "gauge", "Memory held by client requests."}},
        {"client_memory_limit_bytes",
         {"kvorum_request_memory_limit_bytes", "gauge", "The budget for client requests."}},
        {"producer_ids",
         {REPLICAS "produceridcount", "gauge", "Producer ids, once per local replica."}},
        {"producer_memory_bytes",
         {"kvorum_producer_memory_bytes", "gauge", "Memory held by producer ids."}},
        {"producer_memory_limit_bytes",
         {"kvorum_producer_memory_limit_bytes", "gauge", "The budget for producer ids."}},
        {"producer_ids_evicted",
         {"kvorum_producer_ids_evicted_total", "counter",
          "Producer ids forgotten to free memory."}},
        {"producer_ids_evicted_early",
         {"kvorum_producer_ids_evicted_early_total", "counter",
          "Producer ids forgotten before the minimum idle time."}},
        {"aborted_memory_bytes",
         {"kvorum_aborted_transactions_memory_bytes", "gauge",
          "Memory held by aborted transactions."}},
        {"registry_bytes",
         {"kvorum_registry_memory_bytes", "gauge", "Memory held by the registry's schemas."}},
        {"registry_limit_bytes",
         {"kvorum_registry_memory_limit_bytes", "gauge", "The size at which it refuses new ones."}},
        {"unrejoined_nodes",
         {"kvorum_unrejoined_nodes", "gauge",
          "Nodes refused because they have not rejoined after a quorum recovery."}},
    };
    for (size_t i = 0; i < COUNT(table); i++) {
        const struct family *f = &table[i].family;
        for (size_t k = 0; k < s->n_counters; k++) {
            if (kw_str_is(kw_str_of(s->counters[k]->name), table[i].counter))
                http_metric_single(out, f->name, f->type, f->help, (double)s->counters[k]->value);
        }
    }
}

static void print_failing_work(FILE *out, const Kvorum__StatusResponse *s)
{
    static const char *const works[] = {"compaction", "retention", "savepoint",
                                        "scrub",      "segments",  "upload"};
    static const char name[] = "kvorum_background_work_failing";
    http_metric_family(out, name, "gauge", "1 if this work keeps failing on a local replica.");
    for (size_t i = 0; i < sizeof(works) / sizeof(works[0]); i++) {
        char *key = kb_asprintf(KC_NOTICE_FAILING "%s", works[i]);
        bool failing = false;
        for (size_t k = 0; k < s->n_notices; k++)
            failing |= kw_str_is(kw_str_of(s->notices[k]->key), key);
        (void)fprintf(out, "%s{work=\"%s\"} %d\n", name, works[i], failing);
        (void)kb_free(key);
    }
}

static void print_conditions(FILE *out, const Kvorum__StatusResponse *s)
{
    int64_t cordoned = 0;
    int64_t problems = 0;
    int64_t corrupt = 0;
    for (size_t i = 0; i < s->n_brokers; i++)
        cordoned += s->brokers[i]->node_id == s->node_id && s->brokers[i]->cordoned;
    for (size_t i = 0; i < s->n_notices; i++) {
        problems += s->notices[i]->problem != 0;
        corrupt += kw_str_is(kw_str_of(s->notices[i]->key), "corrupt-log");
    }
    gauge(out, "kvorum_corrupt_logs", "Local replicas that are corrupt up to their end.", corrupt);
    gauge(out, "kvorum_cordoned", "1 if this broker gets no new replicas.", cordoned);
    gauge(out, "kvorum_node_problems", "Conditions of this node that need an operator.", problems);
    print_failing_work(out, s);
    gauge(out, "kvorum_trash_logs", "Logs of deleted topics.", s->trash_logs);
    gauge(out, "kvorum_trash_bytes", "Size of the logs of deleted topics.",
          (int64_t)s->trash_bytes);
    if (!s->has_stray_logs)
        return;
    gauge(out, "kvorum_stray_logs", "Logs that were renamed as stray.", s->stray_logs);
    gauge(out, "kvorum_stray_bytes", "Size of the stray logs.", (int64_t)s->stray_bytes);
}

/* Only the coordinators know whether an old transaction hangs, so this may ask the cluster. */
static int64_t count_hanging(const struct cli_args *args, const Kvorum__StatusResponse *s)
{
    struct cli_cluster c = {.summary = true};
    int64_t count = 0;
    if (s->transactions->n_old == 0)
        return 0;
    (void)cli_cluster_probe(args, &c);
    for (size_t i = 0; i < c.hanging_count; i++)
        count += c.hanging[i].leader_id == s->node_id;
    cli_cluster_release(&c);
    return count;
}

static void print_transactions(const struct cli_args *args, const Kvorum__StatusResponse *s)
{
    const Kvorum__StatusTransactions *t = s->transactions;
    uint64_t oldest_ms = 0;
    if (t == NULL)
        return;
    for (size_t i = 0; i < t->n_old; i++)
        oldest_ms = t->old[i]->age_ms > oldest_ms ? t->old[i]->age_ms : oldest_ms;
    gauge(args->out, "kvorum_open_transactions",
          "Unfinished transactions that this node coordinates.",
          (int64_t)t->n_unfinished_producer_ids);
    gauge(args->out, "kvorum_oldest_transaction_seconds",
          "The longest time that a transaction has held back a led partition.",
          (int64_t)oldest_ms / 1000);
    gauge(args->out, REPLICAS "partitionswithlatetransactionscount",
          "Led partitions with a transaction that is open past the longest timeout.",
          t->late_partitions);
    gauge(args->out, "kvorum_hanging_transactions",
          "Led partitions with a transaction that no coordinator will end.",
          count_hanging(args, s));
}

static void print_controller(FILE *out, const Kvorum__StatusResponse *s)
{
    int64_t active = s->in_office ? 1 : 0;
    int64_t fenced = 0;
    int64_t imbalance = 0;
    for (size_t i = 0; i < s->n_brokers; i++)
        fenced += s->brokers[i]->fenced;
    for (size_t i = 0; i < s->metrics->n_topics; i++)
        imbalance += s->metrics->topics[i]->not_preferred;
    int64_t unfenced = (int64_t)s->n_brokers - fenced;
    gauge(out, CONTROLLER "activecontrollercount", "1 on the active controller.", active);
    gauge(out, CONTROLLER "activebrokercount", "Unfenced brokers.", active * unfenced);
    gauge(out, CONTROLLER "fencedbrokercount", "Fenced brokers.", active * fenced);
    gauge(out, CONTROLLER "globaltopiccount", "Topics.", active * s->metrics->topics_total);
    gauge(out, CONTROLLER "globalpartitioncount", "Partitions.", active * s->partitions_total);
    gauge(out, CONTROLLER "offlinepartitionscount", "Partitions without a leader.",
          active * s->partitions_leaderless);
    gauge(out, CONTROLLER "preferredreplicaimbalancecount",
          "Partitions that their preferred replica does not lead.", active * imbalance);
    if (s->in_office)
        gauge(out, "kafka_brokers", "Unfenced brokers.", unfenced);
}

/* Every node reports its own view, because Prometheus may not scrape a dedicated controller. */
static void print_weaknesses(FILE *out, const Kvorum__StatusResponse *s)
{
    size_t brokers = cli_brokers_count(s);
    gauge(out, "kvorum_registered_brokers", "Registered nodes, except dedicated controllers.",
          (int64_t)brokers);
    gauge(out, "kvorum_missing_voters",
          "Running nodes that need a vote for the quorum to survive a failure.",
          (int64_t)cli_missing_voters(s));
    gauge(out, "kvorum_offsets_unreplicated",
          "1 if __consumer_offsets has one replica, although there are several brokers.",
          s->offsets_replicas == 1 && brokers > 1);
}

static void print_replicas(FILE *out, const Kvorum__StatusResponse *s)
{
    int64_t under_replicated = 0;
    int64_t under_min = 0;
    int64_t at_min = 0;
    for (size_t t = 0; t < s->metrics->n_topics; t++) {
        for (size_t i = 0; i < s->metrics->topics[t]->n_logs; i++) {
            const Kvorum__StatusLog *l = s->metrics->topics[t]->logs[i];
            under_replicated += l->isr < l->replicas;
            under_min += l->isr < l->min_isr;
            at_min += l->has_isr && l->isr == l->min_isr;
        }
    }
    gauge(out, REPLICAS "leadercount", "Partitions that this node leads.", s->partitions_led);
    gauge(out, REPLICAS "partitioncount", "Replicas on this node.", s->partitions_assigned);
    gauge(out, REPLICAS "underreplicatedpartitions", "Led partitions with an incomplete ISR.",
          under_replicated);
    gauge(out, REPLICAS "underminisrpartitioncount", "Led partitions below the minimum ISR.",
          under_min);
    gauge(out, REPLICAS "atminisrpartitioncount", "Led partitions at the minimum ISR.", at_min);
}

static void print_histograms(FILE *out, const Kvorum__StatusMetrics *m)
{
    const char *name = "kafka_network_requestmetrics_requestspersec";
    http_metric_family(out, name, "counter", "Completed client requests.");
    for (size_t i = 0; i < m->n_requests; i++) {
        const Kvorum__StatusHistogram *h = m->requests[i];
        uint64_t count = 0;
        for (size_t k = 0; k < h->n_counts; k++)
            count += h->counts[k];
        (void)fprintf(out, "%s{request=\"%s\"} %" PRIu64 "\n", name, h->name, count);
        if (kw_str_is(kw_str_of(h->name), "Fetch")) /* Kafka counts it under both names */
            (void)fprintf(out, "%s{request=\"FetchConsumer\"} %" PRIu64 "\n", name, count);
    }
    name = "kvorum_request_duration_seconds";
    http_metric_family(out, name, "histogram", "Time from a request to its response.");
    for (size_t i = 0; i < m->n_requests; i++) {
        char *label = http_metric_label("request", kw_str_of(m->requests[i]->name));
        http_metric_histogram(out, name, label, m->requests[i]);
        (void)kb_free(label);
    }
    name = "kvorum_sync_duration_seconds";
    http_metric_family(out, name, "histogram", "Time to make one round of writes durable.");
    http_metric_histogram(out, name, "log=\"data\"", m->data_syncs);
    http_metric_histogram(out, name, "log=\"metadata\"", m->metadata_syncs);
    name = "kvorum_failover_duration_seconds";
    http_metric_family(out, name, "histogram", "Time from losing a broker to new leaders.");
    http_metric_histogram(out, name, "", m->failovers);
    name = "kvorum_quota_throttle_seconds";
    http_metric_family(out, name, "histogram", "Throttle times of requests that exceeded a quota.");
    for (size_t i = 0; i < m->n_throttles; i++) {
        char *label = http_metric_label("quota", kw_str_of(m->throttles[i]->name));
        http_metric_histogram(out, name, label, m->throttles[i]);
        (void)kb_free(label);
    }
}

static void print_errors(FILE *out, const Kvorum__StatusMetrics *m)
{
    const char *name = "kafka_network_requestmetrics_errorspersec";
    http_metric_family(out, name, "counter", "Responses with errors, by their first one.");
    for (size_t i = 0; i < m->n_errors; i++) {
        const Kvorum__StatusErrors *e = m->errors[i];
        const struct kw_api *api = kw_api_find((int16_t)e->api_key);
        if (api != NULL)
            (void)fprintf(out, "%s{request=\"%s\",error=\"%s\"} %" PRIu64 "\n", name, api->name,
                          kw_error_name((int16_t)e->error), e->count);
    }
}

static void print_certificates(FILE *out, const Kvorum__StatusMetrics *m)
{
    const char *name = "kvorum_certificate_expiry_timestamp_seconds";
    http_metric_family(out, name, "gauge", "The earliest expiry in a certificate chain.");
    for (size_t i = 0; i < m->n_certificates; i++) {
        const Kvorum__StatusCertificate *c = m->certificates[i];
        char *listener = http_metric_label("listener", kw_str_of(c->listener));
        (void)fprintf(out, "%s{node_id=\"%d\",%s} %" PRId64 "\n", name, c->node_id, listener,
                      c->expiry_ms / 1000);
        (void)kb_free(listener);
    }
}

static void print_refused_stores(FILE *out, const Kvorum__StatusResponse *s)
{
    const char *name = "kvorum_certificate_refused";
    size_t skip = strlen(TLS_REFUSAL_NOTICE);
    http_metric_family(out, name, "gauge", "1 while a listener refuses its changed stores.");
    for (size_t i = 0; i < s->n_notices; i++) {
        const Kvorum__StatusNotice *notice = s->notices[i];
        if (notice->key == NULL || strncmp(notice->key, TLS_REFUSAL_NOTICE, skip) != 0)
            continue;
        char *listener = http_metric_label("listener", kw_str_of(notice->key + skip));
        char *reason = http_metric_label("reason", kw_str_of(notice->text));
        (void)fprintf(out, "%s{node_id=\"%d\",%s,%s} 1\n", name, s->node_id, listener, reason);
        (void)kb_free(listener);
        (void)kb_free(reason);
    }
}

/* Topic names need no escaping: the controller accepts only letters, digits and ".-_". */
static void print_topics(FILE *out, const Kvorum__StatusResponse *s)
{
    static const struct family families[] = {
        {TOPICS "bytesinpersec", "counter", "Bytes appended as leader."},
        {TOPICS "messagesinpersec", "counter", "Records appended as leader."},
        {TOPICS "bytesoutpersec", "counter", "Bytes read for consumers."},
        {"kafka_topic_partitions", "gauge", "Partitions of the topic."}, /* controller only */
    };
    for (size_t f = 0; f < COUNT(families) - !s->in_office; f++) {
        http_metric_family(out, families[f].name, families[f].type, families[f].help);
        for (size_t i = 0; i < s->metrics->n_topics; i++) {
            const Kvorum__StatusTopic *t = s->metrics->topics[i];
            const uint64_t values[COUNT(families)] = {t->produce_bytes, t->produce_records,
                                                      t->fetch_bytes, t->partitions};
            (void)fprintf(out, "%s{topic=\"%s\"} %" PRIu64 "\n", families[f].name, t->name,
                          values[f]);
        }
    }
}

enum log_value { SIZE, START, END, HIGH_WATERMARK, LEADER, ISR, UNDER_REPLICATED, UNDER_MIN_ISR };

static int64_t log_value(const Kvorum__StatusLog *l, enum log_value which, int32_t node_id)
{
    const int64_t values[] = {
        [SIZE] = (int64_t)l->size_bytes,
        [START] = l->log_start,
        [END] = l->log_end,
        [HIGH_WATERMARK] = l->high_watermark,
        [LEADER] = node_id,
        [ISR] = l->isr,
        [UNDER_REPLICATED] = l->isr < l->replicas,
        [UNDER_MIN_ISR] = l->isr < l->min_isr,
    };
    return values[which];
}

static void print_partitions(FILE *out, const Kvorum__StatusResponse *s)
{
    static const struct {
        const char *name;
        enum log_value value;
        bool leader_only;
        const char *help;
    } families[] = {
        {"kafka_log_log_size", SIZE, false, "Bytes in the replica."},
        {"kafka_log_log_logstartoffset", START, false, "The replica's first offset."},
        {"kafka_log_log_logendoffset", END, false, "The replica's next offset."},
        {"kafka_cluster_partition_underminisr", UNDER_MIN_ISR, true,
         "1 if the ISR is below its minimum."},
        {"kafka_topic_partition_current_offset", HIGH_WATERMARK, true, "The high watermark."},
        {"kafka_topic_partition_oldest_offset", START, true, "The first offset."},
        {"kafka_topic_partition_leader", LEADER, true, "The leader's node id."},
        {"kafka_topic_partition_in_sync_replica", ISR, true, "Size of the ISR."},
        {"kafka_topic_partition_under_replicated_partition", UNDER_REPLICATED, true,
         "1 if the ISR is incomplete."},
    };
    for (size_t f = 0; f < COUNT(families); f++) {
        http_metric_family(out, families[f].name, "gauge", families[f].help);
        for (size_t i = 0; i < s->metrics->n_topics; i++) {
            const Kvorum__StatusTopic *t = s->metrics->topics[i];
            for (size_t k = 0; k < t->n_logs; k++) {
                const Kvorum__StatusLog *l = t->logs[k];
                if (l->has_isr || !families[f].leader_only)
                    (void)fprintf(out, "%s{topic=\"%s\",partition=\"%d\"} %" PRId64 "\n",
                                  families[f].name, t->name, l->index,
                                  log_value(l, families[f].value, s->node_id));
            }
        }
    }
}

static int print_all(const struct cli_args *args, const Kvorum__StatusResponse *s, bool partitions)
{
    if (s->metrics == NULL) {
        cli_error("cannot read the metrics: %s",
                  s->denied != NULL ? s->denied : "the node reports none");
        return s->denied != NULL ? CLI_UNAUTHORIZED : CLI_FAILED;
    }
    print_node(args->out, s);
    print_resources(args->out, s);
    print_threads(args->out, s);
    print_directories(args->out, s);
    print_counters(args->out, s);
    print_conditions(args->out, s);
    print_transactions(args, s);
    print_controller(args->out, s);
    print_weaknesses(args->out, s);
    print_replicas(args->out, s);
    print_histograms(args->out, s->metrics);
    print_errors(args->out, s->metrics);
    print_certificates(args->out, s->metrics);
    print_refused_stores(args->out, s);
    print_topics(args->out, s);
    if (partitions)
        print_partitions(args->out, s);
    http_mirror_metrics(args, s);
    http_bucket_metrics(args->out, s);
    http_group_metrics(args, s->node_id, partitions);
    return CLI_OK;
}

int http_query_metrics(const struct cli_args *args, const json_t *params)
{
    Kvorum__StatusRequest request = KVORUM__STATUS_REQUEST__INIT;
    const Kvorum__StatusResponse *s = NULL;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    KC_SET(&request, metrics, true);
    KC_SET(&request, topic_metrics, true);
    KC_SET(&request, log_metrics, true);
    int r = http_local_status(args, &request, &arena, &s);
    if (r == CLI_OK)
        r = print_all(args, s, !kw_str_is(kw_str_of(http_param(params, "partitions")), "false"));
    return r;
}
