/* Reads the sizes of the source's partitions, for the check of a new mirror and for a mirror's
 * progress. */
#include "broker/features/mirror/sync_private.h"

/* The pause after the source has refused the request. It is long, because each refusal adds a line
 * to the source's log. */
enum { REFUSED_PAUSE_MS = 600000 };

void sync_read_sizes(struct node_task *t, const struct sync_survey *s, sync_source_fn *fn,
                     void *arg)
{
    static const struct kw_describe_log_dirs_request all = {.topics_count = -1};
    for (size_t i = 0; i < s->brokers_count; i++)
        sync_ask_source(t, &s->client,
                        (struct sync_request){s->brokers[i], KW_API_DESCRIBE_LOG_DIRS, 1, 4, &all},
                        fn, arg);
}

static void each_in_topic(const struct sync_topic *topic, int32_t broker_id,
                          const struct kw_describe_log_dirs_response_topic *from, sync_size_fn *fn,
                          void *arg)
{
    for (int32_t i = 0; topic != NULL && i < from->partitions_count; i++) {
        const struct kw_describe_log_dirs_response_partition *p = &from->partitions[i];
        if (!p->is_future_key && p->partition_size >= 0 && p->partition_index >= 0 &&
            p->partition_index < topic->partitions_count &&
            topic->partitions[p->partition_index].leader == broker_id)
            fn(arg, topic, p->partition_index, (uint64_t)p->partition_size);
    }
}

void sync_each_size(const struct sync_survey *s, const struct mirror_response *response,
                    sync_size_fn *fn, void *arg)
{
    const struct kw_describe_log_dirs_response *r = response->message;
    for (int32_t i = 0; i < r->results_count; i++) {
        for (int32_t k = 0; k < r->results[i].topics_count; k++)
            each_in_topic(sync_find_topic(s, r->results[i].topics[k].name), response->broker_id,
                          &r->results[i].topics[k], fn, arg);
    }
}

/* ---- a poll's ---- */

static uint64_t key_of(const struct meta_topic *copy, int32_t partition)
{
    return copy->created_index * META_PARTITIONS_MAX + (uint64_t)partition;
}

int64_t mirror_source_bytes(const struct mirror_sync_report *r, const struct meta_partition *p)
{
    const uint64_t *size_bytes = r != NULL ? kb_map_get(&r->sizes, key_of(p->topic, p->index))
                                           : NULL;
    return size_bytes != NULL ? (int64_t)*size_bytes : -1;
}

static void keep_size(void *arg, const struct sync_topic *topic, int32_t partition,
                      uint64_t size_bytes)
{
    struct sync_poll *p = arg;
    const struct meta_topic *copy = meta_image_topic_by_id(p->task.node->image, &topic->copy_id);
    if (copy != NULL)
        (void)kb_free(kb_map_put(&p->poller->report.sizes, key_of(copy, partition),
                                 kb_memdup(&size_bytes, sizeof(size_bytes))));
}

static void on_sizes(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct sync_poll *p = arg;
    const struct kw_describe_log_dirs_response *r = response->message;
    if (response->result == MIRROR_UNSUPPORTED || (r != NULL && r->results_count == 0))
        p->poller->sizes_due_ms = node_now(t->node) + REFUSED_PAUSE_MS;
    else if (r != NULL)
        sync_each_size(&p->survey, response, keep_size, p);
}

void sync_follow_sizes(struct sync_poll *p)
{
    struct kb_map *sizes = &p->poller->report.sizes;
    size_t partitions = 0;
    bool lags = false;
    for (size_t i = 0; i < p->survey.topics_count; i++) {
        const struct sync_topic *topic = &p->survey.topics[i];
        for (int32_t k = 0; topic->role == SYNC_TOPIC_COPIED && k < topic->partitions_count; k++) {
            lags |= topic->partitions[k].caught_up_at < 0;
            partitions++;
        }
    }
    if (sizes->count > 2 * partitions) /* most entries belong to former copies */
        sync_map_release(sizes);
    if ((lags || sizes->count < partitions) && !p->last_copy &&
        node_now(p->task.node) >= p->poller->sizes_due_ms)
        sync_read_sizes(&p->task, &p->survey, on_sizes, p);
}
