/* Fetches a copy's corrupt offsets from the source again (rule 14.2). A restored source reuses
 * offsets and epochs, so it must also have the *anchor*: the copy's last intact batch. */
#include "broker/features/mirror/mirror.h"

#include <stddef.h>

#include "broker/features/mirror/sync_survey.h"
#include "broker/node/partition/remote.h"
#include "proto/base/mutant.h"
#include "replication/log/format/head.h"

enum {
    CALL_TIMEOUT_MS = 5000, /* other partitions' repairs wait meanwhile */
    FETCH_BYTES = 4 << 20,
    FETCH_WAIT_MS = 3000, /* the source may have to download them */
    AFTER_ATTRIBUTES = LOG_HEAD_CRC_FROM + 2,
};

struct fetch {
    struct kw_fetch_request request;
    struct mirror_response *response;
    struct kb_view records;
};

struct refetch {
    struct node_task task; /* first */
    struct node_partition *partition;
    int32_t leader_epoch;
    int64_t from, to;
    int64_t next; /* the end of batches */
    struct kb_buf batches;
    struct sync_survey survey;
    struct fetch range, anchor;
    struct node_read_op read; /* of the anchor; zeroed if all of the log is corrupt */
    struct node_wait reading;
    node_refetched_fn *fn;
    void *arg;
};

static void release(struct node_task *t)
{
    struct refetch *r = (struct refetch *)t;
    node_read_release(&r->read);
    kb_buf_release(&r->batches);
    (void)mirror_response_unref(r->range.response);
    (void)mirror_response_unref(r->anchor.response);
    (void)mirror_source_free(r->survey.client.source);
}

static void finish(struct refetch *r, const char *why)
{
    node_task_complete(&r->task);
    r->fn(r->arg, kb_view_of(r->batches.data, r->batches.size), r->next, why);
    (void)node_task_free(r);
}

/* NULL unless this broker leads it, and a mirror copies it. */
static const struct meta_mirror *mirror_of(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    if (m == NULL || !meta_topic_is_copying(m->topic) || !node_partition_leads(p))
        return NULL;
    return meta_mirror_by_id(node_partition_node(p)->image, m->topic->mirrored->mirror_id);
}

static const char *failure(const struct refetch *r)
{
    bool leads = mirror_of(r->partition) != NULL &&
                 node_partition_leader_epoch(r->partition) == r->leader_epoch;
    return leads ? r->task.error : "the copy's leader has changed";
}

/* ---- checking ---- */

static bool parse(struct kb_view bytes, size_t at, struct kw_batch *ret)
{
    return at < bytes.size &&
           kw_batch_parse(bytes.data + at, bytes.size - at, ret) == KW_BATCH_WHOLE &&
           kw_batch_crc_ok(ret);
}

/* NULL if both sides have the same anchor. */
static const char *check_anchor(const struct refetch *r)
{
    struct kw_batch own;
    struct kw_batch source;
    const struct kb_slice *s = r->read.records.slices;
    if (r->read.partition == NULL || KB_MUTANT("mirror-repair-trusts-source"))
        return NULL;
    if (r->read.records.count == 0 || !parse(r->anchor.records, 0, &source) ||
        !parse(kb_view_of(s->block->data + s->position, (size_t)s->size), 0, &own))
        return "the copy's last batch could not be compared with the source";
    bool equal = own.base_offset == source.base_offset && own.size == source.size &&
                 memcmp(own.data + AFTER_ATTRIBUTES, source.data + AFTER_ATTRIBUTES,
                        own.size - AFTER_ATTRIBUTES) == 0;
    return equal ? NULL : "the source has other records than the copy";
}

/* A missing record may be a purged tombstone or marker for records that the copy has (2.15). */
static bool is_next(const struct refetch *r, const struct kw_batch *b)
{
    if (kw_batch_last_offset(b) >= r->to)
        return false;
    return (b->base_offset == r->next && b->record_count > b->last_offset_delta) ||
           KB_MUTANT("mirror-repair-takes-gaps");
}

static void take_batches(struct node_task *t)
{
    struct refetch *r = (struct refetch *)t;
    const char *why = failure(r) != NULL ? failure(r) : check_anchor(r);
    struct kw_batch b;
    if (why == NULL && node_partition_purged_below(r->partition) > r->from)
        why = "the copy has purged later tombstones, so deleted keys might return";
    while (why == NULL && parse(r->range.records, r->batches.size, &b)) {
        if (!is_next(r, &b)) {
            why = "the source has compacted or replaced these records";
            break;
        }
        kb_buf_append(&r->batches, b.data, b.size);
        uint8_t *batch = r->batches.data + r->batches.size - b.size;
        bool may_have_gaps = node_partition_settings(r->partition)->cleanup_compact;
        log_head_set_digit(batch, b.size, may_have_gaps ? log_head_digit(b.base_offset) : 0);
        kw_batch_set_offset(batch, b.base_offset,
                            node_partition_epoch_at(r->partition, b.base_offset));
        r->next = kw_batch_last_offset(&b) + 1;
    }
    finish(r, why != NULL ? why : "the source sent no intact batch");
}

/* ---- reading both sides ---- */

static void on_fetched(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct fetch *f = arg;
    const struct kw_fetch_response *rs = sync_message(t, response);
    if (rs == NULL || rs->responses_count != 1 || rs->responses[0].partitions_count != 1)
        return;
    const struct kw_fetch_response_partition *p = &rs->responses[0].partitions[0];
    if (p->error_code != KW_NONE)
        node_task_error(t, "the source responded with %s", kw_error_name(p->error_code));
    f->response = mirror_response_ref(response);
    f->records = kw_bytes_view(p->records);
}

static void send_fetch(struct refetch *r, const struct sync_topic *source, struct fetch *f,
                       int64_t offset, int32_t max_bytes)
{
    struct kb_arena *arena = &r->task.arena;
    struct kw_fetch_request *q = &f->request;
    kw_fetch_request_init(q);
    struct kw_fetch_request_topic *topic = NODE_PUSH(arena, q->topics, q->topics_count);
    struct kw_fetch_request_partition *p = NODE_PUSH(arena, topic->partitions,
                                                     topic->partitions_count);
    kw_fetch_request_partition_init(p);
    topic->topic = kw_str_of(source->name);
    topic->topic_id = source->id;
    p->partition = node_partition_index(r->partition);
    p->current_leader_epoch = source->partitions[p->partition].leader_epoch;
    p->fetch_offset = offset;
    p->partition_max_bytes = q->max_bytes = max_bytes;
    q->min_bytes = 1;
    q->max_wait_ms = FETCH_WAIT_MS;
    int32_t leader = source->partitions[p->partition].leader;
    sync_ask_source(&r->task, &r->survey.client,
                    (struct sync_request){leader, KW_API_FETCH, 12, 13, q}, on_fetched, f);
}

static void cancel_read(void *op)
{
    node_read_cancel(op);
}

static void on_read(struct node_read_op *op)
{
    node_wait_end(&((struct refetch *)((char *)op - offsetof(struct refetch, read)))->reading);
}

/* An anchor below the range suffices only if no intact batch follows, committed or not. */
static void read_anchor(struct refetch *r, const struct sync_topic *source)
{
    struct node_partition *p = r->partition;
    int64_t committed = node_partition_high_watermark(p);
    int64_t offset = committed - 1;
    struct log_range range;
    while (offset >= 0 && log_range_at(node_partition_log(p), offset, &range))
        offset = range.from - 1;
    if (offset < r->to && committed < node_partition_log_end(p))
        node_task_error(&r->task, "the copy's later records are not committed");
    if (offset < node_partition_log_start(p))
        return;
    send_fetch(r, source, &r->anchor, offset, 1);
    r->read = (struct node_read_op){.partition = p,
                                    .offset = offset,
                                    .max_bytes = 1,
                                    .min_one = true,
                                    .parsed = true,
                                    .current_leader_epoch = -1,
                                    .last_fetched_epoch = -1,
                                    .done = on_read};
    node_wait_begin(&r->reading, &r->task, cancel_read, &r->read);
    node_read(&r->read);
}

static void after_listing(struct node_task *t)
{
    struct refetch *r = (struct refetch *)t;
    if (failure(r) != NULL) {
        finish(r, failure(r));
        return;
    }
    const struct meta_partition *m = node_partition_metadata(r->partition);
    const struct sync_topic *source = sync_find_topic(&r->survey, kw_str_of(m->topic->name));
    if (source == NULL || m->index >= source->partitions_count ||
        !kb_uuid_equal(&source->id, &m->topic->mirrored->source_topic_id)) {
        finish(r, "the source does not list the topic, or has created it again");
        return;
    }
    send_fetch(r, source, &r->range, r->from, FETCH_BYTES);
    read_anchor(r, source);
    node_task_then(t, take_batches);
}

void *node_mirror_refetch(struct node_task *parent, struct node_partition *p, int64_t from,
                          int64_t to, node_refetched_fn *fn, void *arg)
{
    const struct meta_mirror *m = mirror_of(p);
    if (m == NULL)
        return NULL;
    struct refetch *r = kb_new(struct refetch);
    *r = (struct refetch){.partition = p,
                          .leader_epoch = node_partition_leader_epoch(p),
                          .from = from,
                          .to = to,
                          .next = from,
                          .survey.client = {mirror_source_of(parent->node, m), CALL_TIMEOUT_MS},
                          .fn = fn,
                          .arg = arg};
    node_task_start(&r->task, parent, release);
    sync_list_topics(&r->task, &r->survey, node_partition_topic(p), false);
    node_task_then(&r->task, after_listing);
    return &r->task;
}
