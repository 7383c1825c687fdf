/* A step asks the source for the partition's leader and bounds, reads the same offsets on both
 * sides, and compares them in a job. */
#include "broker/features/mirror/verify.h"

#include <inttypes.h>
#include <stddef.h>

#include "broker/node/base/defaults.h"
#include "broker/features/mirror/fetch_window.h"
#include "broker/features/mirror/sync_private.h"
#include "broker/features/mirror/verify_compare.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/remote.h"
#include "proto/base/mutant.h"

enum { VERIFIES_MAX = 8, CLIENT_IDLE_MS = 30000 };
enum { REREAD_MS = 20, REREADS_MAX = 250 }; /* of records that come from a bucket */

/* Keeps a mirror's connections from one step to the next. */
struct verify_client {
    uint64_t mirror_id;
    struct mirror_source *source;
    size_t users;
    struct mirror_window window;
    struct kb_timer *idle;
    LIST_ENTRY(verify_client) entries;
};

struct mirror_verify {
    struct node_task task; /* first */
    const Kvorum__MirrorVerifyRequest *request;
    mirror_verify_fn *done; /* NULL: it is cancelled, and ends with its job */
    void *arg;
    struct verify_client *client;
    struct kb_uuid topic_id, source_topic_id;
    bool is_sealed, is_written; /* clients may write the copy; they have */
    int64_t start_offset;       /* the copy need not have the records below it */
    int64_t newest_end;         /* of either side, when its records were read */
    bool may_halt;
    unsigned rereads;
    struct sync_survey survey;
    struct kw_fetch_request fetch;
    uint64_t sent_ms;
    struct mirror_response *fetched;
    struct kb_view fetched_records;
    struct node_read_op read;
    struct node_wait reading;
    struct kb_job job;
    bool comparing; /* the job has the comparison, and reads both sides' records */
    struct verify_comparison comparison;
    enum kw_error error;
    Kvorum__MirrorVerifyResponse result;
    LIST_ENTRY(mirror_verify) entries;
};

static struct mirror_verify *verify_of(struct node_task *t)
{
    return (struct mirror_verify *)t;
}

/* ---- life ---- */

static void client_free(void *arg)
{
    struct verify_client *c = arg;
    KB_ASSERT(c->users == 0);
    LIST_REMOVE(c, entries);
    (void)mirror_source_free(c->source);
    (void)kb_timer_free(c->idle);
    (void)kb_free(c);
}

static struct verify_client *client_take(struct node *n, const struct meta_mirror *m)
{
    struct verify_client *c = LIST_FIRST(&sync_state(n)->verify_clients);
    while (c != NULL && c->mirror_id != m->id)
        c = LIST_NEXT(c, entries);
    if (c == NULL) {
        c = kb_new(struct verify_client);
        c->mirror_id = m->id;
        c->source = mirror_source_of(n, m);
        c->idle = kb_timer_new(n->env, client_free, c);
        LIST_INSERT_HEAD(&sync_state(n)->verify_clients, c, entries);
    }
    c->users++;
    kb_timer_cancel(c->idle);
    return c;
}

static void verify_free(struct mirror_verify *v)
{
    LIST_REMOVE(v, entries);
    node_task_release(&v->task);
    node_read_release(&v->read);
    if (v->client != NULL && --v->client->users == 0)
        kb_timer_arm(v->client->idle, CLIENT_IDLE_MS);
    (void)mirror_response_unref(v->fetched);
    kb_buf_release(&v->comparison.missing_keys);
    (void)kb_free(v);
}

void node_mirror_verify_cancel(struct mirror_verify *v)
{
    v->done = NULL;
    if (!v->comparing)
        verify_free(v);
}

/* No job runs any more when a node is freed. */
void verify_free_all(struct node *n)
{
    struct mirror_verify *v = NULL;
    struct verify_client *c = NULL;
    for (struct mirror_verify *next = LIST_FIRST(&n->mirror_sync->verifies); (v = next) != NULL;) {
        next = LIST_NEXT(v, entries);
        verify_free(v);
    }
    for (struct verify_client *next = LIST_FIRST(&n->mirror_sync->verify_clients);
         (c = next) != NULL;) {
        next = LIST_NEXT(c, entries);
        client_free(c);
    }
}

static void refuse(struct mirror_verify *v, enum kw_error error, const char *text)
{
    v->error = v->task.error != NULL ? v->error : error;
    node_task_error(&v->task, "%s", text);
}

static void respond(struct node_task *t)
{
    struct mirror_verify *v = verify_of(t);
    Kvorum__MirrorSourceResponse response = KVORUM__MIRROR_SOURCE_RESPONSE__INIT;
    response.has_error = t->error != NULL;
    response.error = v->error != KW_NONE ? v->error : sync_failure_code(v->survey.failure);
    response.message = response.has_error ? t->error : NULL;
    response.verify = response.has_error ? NULL : &v->result;
    node_task_complete(t);
    v->done(v->arg, &response);
    verify_free(v);
}

static void on_exceeded(struct node_task *t, enum node_task_limit limit)
{
    sync_note_limit(t, limit);
    respond(t);
}

/* NULL, and the step is refused, unless this broker leads the partition. */
static struct node_partition *find_partition(struct mirror_verify *v)
{
    struct node_partition *p = node_partition_find(v->task.node, &v->topic_id,
                                                   v->request->partition);
    int64_t end = 0;
    if (p != NULL && node_partition_check_leader(p, -1) == KW_NONE &&
        node_partition_latest(p, &end))
        return p;
    refuse(v, KW_NOT_LEADER_OR_FOLLOWER, "this broker does not lead the partition");
    return NULL;
}

/* ---- the result ---- */

static void end_pass(struct mirror_verify *v)
{
    struct verify_comparison *c = &v->comparison;
    if (v->is_written && verify_keys_await_records(&c->missing_keys))
        v->result.not_compared =
            kc_str("keys that clients may have written here since the promotion");
    struct verify_keys_result keys =
        verify_keys_end_pass(&c->missing_keys, v->is_written ? VERIFY_LOCAL : VERIFY_BOTH);
    c->difference = keys.difference;
    c->differing_offset = keys.offset;
    if (keys.again)
        c->next_offset = 0;
}

/* Where compaction has removed records, any record up to the present end may be the reason. */
static void extend_end(struct mirror_verify *v)
{
    const struct verify_comparison *c = &v->comparison;
    Kvorum__MirrorVerifyResponse *r = &v->result;
    if (v->is_sealed || !verify_keys_await_records(&c->missing_keys) ||
        c->records == (uint64_t)(c->next_offset - r->from_offset))
        return;
    r->wanted_end = node_max_offset(r->wanted_end, v->newest_end);
    r->end_offset = node_max_offset(r->end_offset, v->read.high_watermark);
}

/* The difference is reported even if the controller has not recorded it. */
static void on_halted(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    struct mirror_verify *v = arg;
    if (result->error == KW_NONE && result->n_refusals == 0)
        v->result.halt_reason = kc_str("diverged");
}

static void halt_partition(struct mirror_verify *v)
{
    const struct meta_partition *p = meta_image_partition(v->task.node->image, &v->topic_id,
                                                          v->request->partition);
    Kvorum__MirrorPartitionUpdate item = KVORUM__MIRROR_PARTITION_UPDATE__INIT;
    Kvorum__MirrorPartitionUpdate *items[] = {&item};
    Kvorum__MirrorUpdate update = KVORUM__MIRROR_UPDATE__INIT;
    if (p == NULL || !meta_topic_is_copying(p->topic) || v->result.halt_reason != NULL)
        return;
    KC_SET(&item, topic_id, kc_uuid_field(&v->topic_id));
    KC_SET(&item, partition, p->index);
    KC_SET(&item, leader_epoch, p->leader_epoch);
    item.halt_reason = kc_str("diverged");
    item.halt_message = kb_arena_printf(
        &v->task.arena, "A verification found a difference at offset %" PRId64 ": %s.",
        v->result.differing_offset, v->result.difference);
    update.partitions = items;
    update.n_partitions = 1;
    (void)node_mirror_update_send(&v->task, &update, on_halted, v);
}

static void conclude(struct node_task *t)
{
    struct mirror_verify *v = verify_of(t);
    struct verify_comparison *c = &v->comparison;
    Kvorum__MirrorVerifyResponse *r = &v->result;
    bool outlasts_source = r->end_offset > r->source_end;
    extend_end(v);
    if (!verify_keys_in_first_pass(&c->missing_keys)) { /* these records have been counted */
        c->batches = c->records = c->size_bytes = c->compacted_records = 0;
        c->source.checksum = v->request->source_checksum;
        c->local.checksum = v->request->local_checksum;
    }
    if (c->difference == NULL && c->next_offset >= r->end_offset) {
        c->next_offset = r->end_offset;
        if (r->end_offset >= r->wanted_end)
            end_pass(v);
    } else if (c->difference == NULL && outlasts_source && c->next_offset >= r->source_end) {
        c->differing_offset = r->source_end;
        c->difference = "the source's log ends here, but the copy has later records";
    } else if (c->difference == NULL && c->next_offset == r->from_offset) {
        refuse(v, KW_NETWORK_EXCEPTION, "the source sent no records; it may throttle the mirror");
    }
    r->has_from_offset = r->has_end_offset = r->has_source_end = true;
    r->has_source_start = r->has_local_start = true;
    r->has_wanted_end = true;
    KC_SET(r, next_offset, c->next_offset);
    KC_SET(r, source_checksum, c->source.checksum);
    KC_SET(r, local_checksum, c->local.checksum);
    KC_SET(r, batches, c->batches);
    KC_SET(r, records, c->records);
    KC_SET(r, size_bytes, c->size_bytes);
    KC_SET(r, compacted_records, c->compacted_records);
    r->has_differing_offset = c->difference != NULL;
    r->differing_offset = c->differing_offset;
    r->difference = kc_str(c->difference);
    r->has_missing_keys = c->missing_keys.size > 0;
    r->missing_keys = (ProtobufCBinaryData){c->missing_keys.size, c->missing_keys.data};
    if (c->difference != NULL && v->may_halt && !c->may_be_compaction &&
        !KB_MUTANT("mirror-difference-forgotten"))
        halt_partition(v);
    node_task_then(t, respond);
}

static struct mirror_verify *verify_of_job(struct kb_job *job)
{
    return (struct mirror_verify *)((char *)job - offsetof(struct mirror_verify, job));
}

static int run_comparison(struct kb_job *job, struct kb_fs *fs)
{
    (void)fs;
    verify_compare(&verify_of_job(job)->comparison);
    return 0;
}

static void on_compared(struct kb_job *job, int result)
{
    struct mirror_verify *v = verify_of_job(job);
    (void)result;
    v->comparing = false;
    if (v->done != NULL)
        conclude(&v->task);
    else
        verify_free(v);
}

static void read_copy(struct node_task *t);

static void compare(struct node_task *t)
{
    struct mirror_verify *v = verify_of(t);
    struct verify_comparison *c = &v->comparison;
    const struct kb_chain *records = &v->read.records;
    if (t->error != NULL) {
        respond(t);
        return;
    }
    if (v->read.downloading) {
        node_read_release(&v->read);
        node_task_after(t, REREAD_MS, read_copy);
        return;
    }
    for (size_t i = 0; i < v->read.aborted_count; i++)
        *NODE_PUSH(&t->arena, c->local.aborted, c->local.aborted_count) = (struct verify_aborted){
            v->read.aborted[i].producer_id, v->read.aborted[i].first_offset};
    struct kb_view *views = kb_arena_new_array(&t->arena, struct kb_view, records->count);
    for (size_t i = 0; i < records->count; i++)
        views[i] = kb_view_of(records->slices[i].block->data + records->slices[i].position,
                              (size_t)records->slices[i].size);
    c->local.views = views;
    c->local.views_count = records->count;
    c->local.complete = !v->read.more;
    c->source.views = &v->fetched_records;
    c->source.views_count = 1;
    v->comparing = true;
    v->job = (struct kb_job){.run = run_comparison, .done = on_compared};
    kb_env_job(t->node->env, &v->job);
}

/* ---- reading both sides ---- */

static void cancel_read(void *op)
{
    node_read_cancel(op);
}

static void on_read(struct node_read_op *op)
{
    struct mirror_verify *v =
        (struct mirror_verify *)((char *)op - offsetof(struct mirror_verify, read));
    node_wait_end(&v->reading);
    v->newest_end = node_max_offset(v->newest_end, op->high_watermark);
    if (op->error == KW_CORRUPT_MESSAGE)
        refuse(v, op->error, "the copy is corrupt here. See: kvorum log repair");
    else if (op->error == KW_KAFKA_STORAGE_ERROR)
        refuse(v, op->error, "the copy cannot be read here. See: kvorum log repair");
    else if (op->error != KW_NONE)
        refuse(v, KW_NOT_LEADER_OR_FOLLOWER,
               kb_arena_printf(&v->task.arena, "reading the copy fails with %s",
                               kw_error_name(op->error)));
    else if (op->downloading && ++v->rereads > REREADS_MAX)
        refuse(v, KW_THROTTLING_QUOTA_EXCEEDED, "the copy's records have not come from the bucket");
    else if (!op->downloading && op->high_watermark < v->comparison.end_offset)
        refuse(v, KW_NOT_LEADER_OR_FOLLOWER, "the partition's leader has moved");
    else if (op->no_memory)
        refuse(v, KW_THROTTLING_QUOTA_EXCEEDED, "this broker has no memory for reads now");
}

static void on_fetched(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_verify *v = arg;
    const struct kw_fetch_response *r = sync_message(t, response);
    v->survey.failure = response->result;
    if (r == NULL || r->responses_count != 1 || r->responses[0].partitions_count != 1)
        return; /* a source that throttles leaves the partition out */
    const struct kw_fetch_response_partition *p = &r->responses[0].partitions[0];
    if (p->error_code == KW_TOPIC_AUTHORIZATION_FAILED)
        refuse(v, KW_TOPIC_AUTHORIZATION_FAILED,
               "the source's records cannot be read. Grant Read on the topic there");
    else if (p->error_code != KW_NONE)
        refuse(v, KW_NETWORK_EXCEPTION,
               kb_arena_printf(&t->arena, "the source refuses the fetch with %s",
                               kw_error_name((enum kw_error)p->error_code)));
    v->fetched = mirror_response_ref(response);
    v->fetched_records = kw_bytes_view(p->records);
    mirror_window_fetched(&v->client->window, (uint64_t)v->fetch.max_bytes, v->fetched_records.size,
                          node_now(t->node) - v->sent_ms, 0);
    v->newest_end = node_max_offset(v->newest_end, p->high_watermark);
    struct verify_side *side = &v->comparison.source;
    for (int32_t i = 0; i < p->aborted_transactions_count; i++)
        *NODE_PUSH(&t->arena, side->aborted, side->aborted_count) = (struct verify_aborted){
            p->aborted_transactions[i].producer_id, p->aborted_transactions[i].first_offset};
}

static void read_both(struct mirror_verify *v, struct node_partition *p, int32_t source_leader)
{
    struct node_task *t = &v->task;
    size_t share = t->node->flow.reads.limit_bytes / VERIFIES_MAX;
    uint64_t window_bytes = mirror_window_bytes(&v->client->window);
    int32_t size_bytes = (int32_t)(share < window_bytes ? share : window_bytes);
    v->sent_ms = node_now(t->node);
    kw_fetch_request_init(&v->fetch);
    struct kw_fetch_request_topic *topic = NODE_PUSH(&t->arena, v->fetch.topics,
                                                     v->fetch.topics_count);
    struct kw_fetch_request_partition *asked = NODE_PUSH(&t->arena, topic->partitions,
                                                         topic->partitions_count);
    kw_fetch_request_partition_init(asked);
    topic->topic = kw_str_of(v->request->topic);
    topic->topic_id = v->source_topic_id;
    asked->partition = node_partition_index(p);
    asked->fetch_offset = v->comparison.next_offset;
    asked->partition_max_bytes = v->fetch.max_bytes = size_bytes;
    v->fetch.isolation_level = v->comparison.stable ? 1 : 0;
    sync_ask_source(t, &v->survey.client,
                    (struct sync_request){source_leader, KW_API_FETCH, 12, 13, &v->fetch},
                    on_fetched, v);
    read_copy(t);
}

static void read_copy(struct node_task *t)
{
    struct mirror_verify *v = verify_of(t);
    struct node_partition *p = find_partition(v);
    if (p == NULL) {
        respond(t);
        return;
    }
    v->read = (struct node_read_op){
        .partition = p,
        .offset = node_max_offset(v->comparison.next_offset, v->result.local_start),
        .max_bytes = (uint32_t)v->fetch.max_bytes,
        .read_committed = v->comparison.stable,
        .min_one = true,
        .parsed = true,
        .current_leader_epoch = -1,
        .last_fetched_epoch = -1,
        .done = on_read};
    node_wait_begin(&v->reading, t, cancel_read, &v->read);
    node_read(&v->read);
    node_task_then(t, compare);
}

/* Records that only the source still has are a difference, unless an operator chose that. */
static void skip_to_start(struct mirror_verify *v)
{
    struct verify_comparison *c = &v->comparison;
    Kvorum__MirrorVerifyResponse *r = &v->result;
    int64_t start = node_max_offset(r->source_start,
                                    v->is_sealed ? r->local_start : v->start_offset);
    int64_t first = node_max_offset(c->next_offset,
                                    node_min_offset(r->source_start, r->local_start));
    if (c->next_offset >= start)
        return;
    if (first < start && r->source_start != r->local_start)
        r->not_compared = kb_arena_printf(
            &v->task.arena, "the offsets below %" PRId64 ", which %s", start,
            start > r->source_start ? "only the source has" : "the source has deleted");
    c->next_offset = start;
    verify_keys_forget_values(&c->missing_keys);
}

/* Only committed records give a key its value, so both sides must know a transaction's outcome. */
static void stop_at_open_transaction(struct mirror_verify *v, int64_t source_stable,
                                     int64_t local_stable)
{
    struct verify_comparison *c = &v->comparison;
    c->stable = c->next_offset < node_min_offset(source_stable, c->end_offset);
    if (!c->stable)
        return;
    c->end_offset = node_min_offset(c->end_offset, node_min_offset(source_stable, local_stable));
    if (local_stable <= c->next_offset) /* the transaction's marker is not copied yet */
        v->result.end_offset = c->next_offset;
}

static void after_bounds(struct node_task *t)
{
    struct mirror_verify *v = verify_of(t);
    struct verify_comparison *c = &v->comparison;
    Kvorum__MirrorVerifyResponse *r = &v->result;
    const struct sync_topic *topic = sync_find_topic(&v->survey, kw_str_of(v->request->topic));
    const struct sync_partition *source = &topic->partitions[v->request->partition];
    struct node_partition *p = find_partition(v);
    if (source->start < 0 || source->end < 0 || (c->compacted && source->last_stable < 0))
        refuse(v, KW_NETWORK_EXCEPTION, "the source does not report the partition's offsets");
    if (p == NULL || t->error != NULL) {
        respond(t);
        return;
    }
    r->source_start = source->start;
    r->source_end = source->end;
    r->local_start = node_partition_log_start(p);
    r->wanted_end = v->request->has_end_offset ? v->request->end_offset
                                               : node_max_offset(r->end_offset, r->source_end);
    skip_to_start(v);
    r->from_offset = c->next_offset < r->end_offset ? c->next_offset : r->end_offset;
    c->end_offset = r->end_offset < r->source_end ? r->end_offset : r->source_end;
    if (c->compacted)
        stop_at_open_transaction(v, source->last_stable, node_partition_last_stable(p));
    if (c->next_offset < c->end_offset)
        read_both(v, p, source->leader);
    else
        conclude(t);
}

static void after_listing(struct node_task *t)
{
    struct mirror_verify *v = verify_of(t);
    struct sync_topic *topic = sync_find_topic(&v->survey, kw_str_of(v->request->topic));
    if (v->survey.listed && (topic == NULL || topic->problem != NULL))
        refuse(v, KW_UNKNOWN_TOPIC_OR_PARTITION,
               topic != NULL ? topic->problem : "the source does not have the topic");
    else if (v->survey.listed && (!kb_uuid_equal(&topic->id, &v->source_topic_id) ||
                                  v->request->partition >= topic->partitions_count))
        refuse(v, KW_INCONSISTENT_TOPIC_ID,
               "the source has deleted the topic and created it again. Use: kvorum mirror recopy");
    if (topic == NULL || t->error != NULL) {
        respond(t);
        return;
    }
    topic->selected = true;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        if (i != v->request->partition)
            topic->partitions[i].leader = -1;
    }
    sync_read_offsets(t, &v->survey, SYNC_START);
    if (v->comparison.compacted)
        sync_read_offsets(t, &v->survey, SYNC_LAST_STABLE);
    sync_read_offsets(t, &v->survey, SYNC_END);
    node_task_then(t, after_bounds);
}

/* ---- the request ---- */

/* The offset at which the mirror's records end in a sealed copy. After an unclean election, the
 * leader epochs give a better answer than the recorded end, but their answer rises once retention
 * has passed the seal. So the lower one counts. */
static int64_t copied_end(const struct node_partition *p, const struct meta_mirrored_partition *m)
{
    int64_t end = node_partition_high_watermark(p);
    int64_t sealed = m->seal_epoch > 0 ? node_partition_epoch_end(p, m->seal_epoch - 1).end_offset
                                       : -1;
    if (m->sealed && (m->copied_end > 0 || m->source_end == 0))
        end = node_min_offset(end, m->copied_end);
    return sealed >= 0 && sealed < end ? sealed : end;
}

static void take_request(struct mirror_verify *v, const struct node_partition *p,
                         const struct meta_partition *partition)
{
    const struct meta_mirror_halt *halt = meta_mirror_halt(partition);
    const Kvorum__MirrorVerifyRequest *q = v->request;
    struct verify_comparison *c = &v->comparison;
    struct meta_log_config config;
    node_topic_log_config(v->task.node, &v->topic_id, &config);
    c->compacted = config.cleanup_compact;
    c->next_offset = q->next_offset;
    c->source.checksum = q->source_checksum;
    c->local.checksum = q->local_checksum;
    if (q->missing_keys.len > 0)
        kb_buf_append(&c->missing_keys, q->missing_keys.data, q->missing_keys.len);
    v->result.end_offset = copied_end(p, meta_mirrored_partition(partition));
    v->result.halt_reason = halt != NULL ? kb_arena_printf(&v->task.arena, "%s", halt->reason)
                                         : NULL;
    v->start_offset = meta_mirror_start_offset(partition);
    v->is_sealed = !meta_topic_is_copying(partition->topic);
    /* The seal may have added a marker. */
    v->is_written = node_partition_high_watermark(p) - 1 > v->result.end_offset;
    if (q->has_end_offset && q->end_offset < v->result.end_offset)
        v->result.end_offset = q->end_offset;
}

static void begin(struct node_task *t)
{
    struct mirror_verify *v = verify_of(t);
    const Kvorum__MirrorVerifyRequest *q = v->request;
    const struct meta_mirror *m = meta_mirror_find(t->node->image, q->name);
    const struct meta_topic *copy = meta_image_topic(t->node->image, q->topic);
    const struct meta_partition *partition = meta_topic_partition(copy, q->partition);
    const struct node_partition *p = NULL;
    if (q->next_offset < 0 || q->end_offset < 0 || !verify_keys_valid(kc_view(&q->missing_keys))) {
        refuse(v, KW_INVALID_REQUEST, "the request does not continue an earlier step");
    } else if (m == NULL) {
        refuse(v, KW_RESOURCE_NOT_FOUND, "the mirror does not exist");
    } else if (partition == NULL || meta_mirrored_partition(partition) == NULL ||
               copy->mirrored->mirror_id != m->id) {
        refuse(v, KW_UNKNOWN_TOPIC_OR_PARTITION, "the mirror has not copied this partition");
    } else {
        v->topic_id = copy->id;
        v->source_topic_id = copy->mirrored->source_topic_id;
        p = find_partition(v);
    }
    if (p == NULL) {
        respond(t);
        return;
    }
    take_request(v, p, partition);
    v->client = client_take(t->node, m);
    v->survey.client.source = v->client->source;
    sync_list_topics(t, &v->survey, q->topic, false);
    node_task_then(t, after_listing);
}

struct mirror_verify *node_mirror_verify(struct node *n, const Kvorum__MirrorVerifyRequest *q,
                                         bool may_halt, mirror_verify_fn *done, void *arg)
{
    struct mirror_verify *v = NULL;
    size_t count = 0;
    LIST_FOREACH(v, &sync_state(n)->verifies, entries)
    {
        count++;
    }
    if (count == VERIFIES_MAX)
        return NULL;
    v = kb_new(struct mirror_verify);
    v->request = q;
    v->may_halt = may_halt;
    v->done = done;
    v->arg = arg;
    kvorum__mirror_verify_response__init(&v->result);
    LIST_INSERT_HEAD(&sync_state(n)->verifies, v, entries);
    node_task_init(&v->task, n);
    v->task.exceeded = on_exceeded;
    node_task_then(&v->task, begin);
    return v;
}
