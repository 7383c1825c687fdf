/* Histograms, traffic and offsets for the status response. This only copies numbers: the client
 * formats them, off the state thread. */
#include "broker/api/status_metrics.h"

#include "broker/node/base/expiries.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "broker/node/request/quota.h"
#include "broker/node/request/stats.h"

static Kvorum__StatusHistogram *make_histogram(struct kb_arena *arena, const char *name,
                                               const struct kb_histogram *from)
{
    Kvorum__StatusHistogram *w = kb_arena_new(arena, Kvorum__StatusHistogram);
    uint64_t *counts = kb_arena_new_array(arena, uint64_t, KB_HISTOGRAM_BUCKETS);
    if (w == NULL || counts == NULL)
        return NULL;
    kvorum__status_histogram__init(w);
    w->name = kc_str(name);
    w->counts = memcpy(counts, from->counts, sizeof(from->counts));
    w->n_counts = KB_HISTOGRAM_BUCKETS;
    KC_SET(w, sum_us, from->sum_us);
    return w;
}

static void fill_histograms(struct node *n, struct kb_arena *arena, Kvorum__StatusMetrics *m)
{
    struct kb_histogram syncs;
    m->requests = kb_arena_calloc(arena, NODE_TIMED_APIS, sizeof(void *));
    for (int key = 0; m->requests != NULL && key < NODE_TIMED_APIS; key++) {
        const struct kw_api *api = kw_api_find((int16_t)key);
        const struct kb_histogram *h = &n->counters.request_times[key];
        if (api != NULL && (h->count > 0 || key == KW_API_PRODUCE || key == KW_API_FETCH))
            m->requests[m->n_requests++] = make_histogram(arena, api->name, h);
    }
    kb_lane_sync_times(n->env, kb_lane_of(0, KB_LANE_DATA), &syncs);
    m->data_syncs = make_histogram(arena, NULL, &syncs);
    kb_lane_sync_times(n->env, kb_lane_of(0, KB_LANE_RAFT), &syncs);
    m->metadata_syncs = make_histogram(arena, NULL, &syncs);
    m->failovers = make_histogram(arena, NULL, &n->counters.failover_times);
    m->throttles = kb_arena_calloc(arena, META_THROTTLE_KINDS, sizeof(void *));
    for (enum meta_quota_kind kind = 0; m->throttles != NULL && (int)kind < META_THROTTLE_KINDS;
         kind++)
        m->throttles[m->n_throttles++] = make_histogram(arena, meta_quota_key(kind),
                                                        node_quota_throttles(n, kind));
}

static void fill_errors(const struct node *n, struct kb_arena *arena, Kvorum__StatusMetrics *m)
{
    const struct node_client_stats stats = node_client_stats(n);
    Kvorum__StatusErrors *all = kb_arena_new_array(arena, Kvorum__StatusErrors, stats.errors_count);
    m->errors = kb_arena_calloc(arena, stats.errors_count, sizeof(void *));
    for (size_t i = 0; all != NULL && m->errors != NULL && i < stats.errors_count; i++) {
        Kvorum__StatusErrors *w = m->errors[m->n_errors++] = &all[i];
        kvorum__status_errors__init(w);
        KC_SET(w, api_key, stats.errors[i].api_key);
        KC_SET(w, error, stats.errors[i].error);
        KC_SET(w, count, stats.errors[i].count);
    }
}

static void add_certificate(struct kb_arena *arena, const struct node_expiry *e,
                            Kvorum__StatusMetrics *m)
{
    Kvorum__StatusCertificate *w = kb_arena_new(arena, Kvorum__StatusCertificate);
    if (w == NULL || m->certificates == NULL || e->expiry_ms == 0)
        return;
    kvorum__status_certificate__init(w);
    KC_SET(w, node_id, e->node_id);
    w->listener = kc_str(e->listener);
    KC_SET(w, expiry_ms, e->expiry_ms);
    m->certificates[m->n_certificates++] = w;
}

static void fill_certificates(struct node *n, struct kb_arena *arena, Kvorum__StatusMetrics *m)
{
    size_t count = n->config.listeners_count;
    for (const struct node_expiry *e = n->expiries; e != NULL; e = e->next)
        count++;
    m->certificates = kb_arena_calloc(arena, count, sizeof(void *));
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        const char *name = n->config.listeners[i].name;
        const struct node_expiry own = {.node_id = n->config.node_id,
                                        .listener = name,
                                        .expiry_ms = kb_env_certificate_expiry_ms(n->env, name)};
        add_certificate(arena, &own, m);
    }
    for (const struct node_expiry *e = n->expiries; e != NULL; e = e->next)
        add_certificate(arena, e, m);
}

static void fill_log(Kvorum__StatusLog *w, const struct meta_partition *p,
                     const struct node_partition *local)
{
    kvorum__status_log__init(w);
    KC_SET(w, index, p->index);
    KC_SET(w, log_start, node_partition_log_start(local));
    KC_SET(w, log_end, node_partition_log_end(local));
    KC_SET(w, size_bytes, node_partition_size_bytes(local));
    if (p->leader != node_partition_node(local)->config.node_id)
        return;
    KC_SET(w, high_watermark, node_partition_high_watermark(local));
    KC_SET(w, replicas, (uint32_t)meta_replication_factor(p));
    KC_SET(w, isr, (uint32_t)p->isr_count);
    KC_SET(w, min_isr, (uint32_t)meta_min_isr(node_partition_node(local)->image, p));
}

static Kvorum__StatusTopic *make_topic(struct node_request *rq, const struct meta_topic *topic,
                                       bool with_logs)
{
    size_t capacity = with_logs ? topic->partitions_count : 0;
    Kvorum__StatusTopic *w = kb_arena_new(&rq->arena, Kvorum__StatusTopic);
    Kvorum__StatusLog *logs = kb_arena_new_array(&rq->arena, Kvorum__StatusLog, capacity);
    Kvorum__StatusLog **list = kb_arena_calloc(&rq->arena, capacity, sizeof(void *));
    if (w == NULL || logs == NULL || list == NULL)
        return NULL;
    kvorum__status_topic__init(w);
    w->name = topic->name;
    w->logs = list;
    w->has_size_bytes = w->has_not_preferred = true;
    w->has_produce_bytes = w->has_produce_records = w->has_fetch_bytes = true;
    KC_SET(w, partitions, (uint32_t)topic->partitions_count);
    for (size_t i = 0; i < topic->partitions_count; i++) {
        const struct meta_partition *p = topic->partitions[i];
        const struct node_partition *local = node_partition_find(rq->node, &topic->id, p->index);
        w->not_preferred += p->leader != p->replicas[0];
        if (local == NULL)
            continue;
        struct node_partition_status status = node_partition_status(local);
        w->produce_bytes += status.traffic.produce_bytes;
        w->produce_records += status.traffic.produce_records;
        w->fetch_bytes += status.traffic.fetch_bytes;
        if (!status.has_log)
            continue;
        w->size_bytes += node_partition_size_bytes(local);
        if (with_logs) {
            fill_log(&logs[i], p, local);
            w->logs[w->n_logs++] = &logs[i];
        }
    }
    return w;
}

Kvorum__StatusMetrics *api_status_metrics(struct node_request *rq, const Kvorum__StatusRequest *req)
{
    const struct meta_image *image = rq->node->image;
    size_t count = req->topic_metrics ? meta_image_topics_count(image) : 0;
    Kvorum__StatusMetrics *m = kb_arena_new(&rq->arena, Kvorum__StatusMetrics);
    if (m == NULL)
        return NULL;
    kvorum__status_metrics__init(m);
    KC_SET(m, topics_total, (uint32_t)meta_image_topics_count(image));
    fill_histograms(rq->node, &rq->arena, m);
    fill_errors(rq->node, &rq->arena, m);
    fill_certificates(rq->node, &rq->arena, m);
    m->topics = kb_arena_calloc(&rq->arena, count, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < count; i++)
        m->topics[m->n_topics++] = make_topic(rq, meta_image_topic_at(image, i), req->log_metrics);
    return rq->arena.failed ? NULL : m;
}

void api_status_threads(struct node_request *rq, Kvorum__StatusResponse *r)
{
    struct kb_thread_group groups[KB_THREAD_GROUPS_MAX];
    size_t count = kb_env_thread_groups(rq->node->env, groups);
    Kvorum__StatusThreads *all = kb_arena_new_array(&rq->arena, Kvorum__StatusThreads, count);
    r->threads = kb_arena_calloc(&rq->arena, count, sizeof(void *));
    for (size_t i = 0; all != NULL && r->threads != NULL && i < count; i++) {
        Kvorum__StatusThreads *w = r->threads[r->n_threads++] = &all[i];
        kvorum__status_threads__init(w);
        w->name = kc_str(groups[i].name);
        KC_SET(w, count, groups[i].threads);
        KC_SET(w, busy_us, groups[i].busy_us);
        KC_SET(w, busiest_percent, groups[i].busiest_percent);
    }
}

void api_status_add_counter(struct node_request *rq, Kvorum__StatusResponse *r, const char *name,
                            uint64_t value)
{
    enum { COUNTERS_MAX = 64 };
    Kvorum__StatusCounter *w = kb_arena_new(&rq->arena, Kvorum__StatusCounter);
    if (r->counters == NULL)
        r->counters = kb_arena_calloc(&rq->arena, COUNTERS_MAX, sizeof(void *));
    if (w == NULL || r->counters == NULL)
        return;
    KB_ASSERT(r->n_counters < COUNTERS_MAX);
    kvorum__status_counter__init(w);
    w->name = kc_str(name);
    KC_SET(w, value, value);
    r->counters[r->n_counters++] = w;
}
