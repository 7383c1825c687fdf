/* The calls of one link. The next fetch leaves once the last response is in the logs, so it travels
 * while that one is written and replicated. */
#include "broker/features/mirror/fetch_private.h"
#include "proto/base/mutant.h"

enum {
    WAIT_MS = 500,
    SHORT_WAIT_MS = 20,    /* while a partition is left out that will soon be ready */
    APPEND_GRACE_MS = 50,  /* a slow partition holds up the others for this long */
    COMMIT_GRACE_MS = 200, /* likewise, while the link yields */
    EMPTY_PAUSE_MS = 50,   /* after a response that came at once and had nothing */
    DRAINED_MS = 3000,
    KEEPALIVE_MS = 5000,
    LIST_OFFSETS_VERSION_MIN = 5, /* a new leader says that its high watermark lags */
    METADATA_VERSION_MIN = 10,    /* topic ids */
    /* Sources with it keep their last batch. Kvorum also returns nothing when memory is short. */
    FETCH_VERSION_KEEPS_LAST_BATCH = 18,
};

void mirror_link_wake(struct mirror_link *l)
{
    if (!mirror_call_pending(&l->call))
        kb_timer_arm(l->timer, 0);
}

static size_t copies_count(const struct mirror_link *l)
{
    size_t count = 0;
    for (enum copy_state s = COPY_FETCHING; s <= COPY_FINDING_END; s++)
        count += l->counts[s];
    return count;
}

/* The broker may have lost its partitions, so they all look for their leaders again. */
static void fail(struct mirror_link *l, const char *why)
{
    struct mirror_member *m = NULL;
    l->session_lost = true;
    l->connection_id = 0;
    l->unconfirmed = mirror_response_unref(l->unconfirmed);
    l->empty_since_ms = 0;
    TAILQ_FOREACH(m, &l->order, order)
    {
        if (m->copy != NULL)
            mirror_copy_retry(m->copy, "%s", why);
    }
    mirror_link_wake(l);
}

static void note_served(struct mirror_link *l, const struct mirror_response *response)
{
    if (l->connection_id != response->connection_id)
        l->connected_ms = node_now(l->feed->node);
    l->connection_id = response->connection_id;
    l->served_ms = l->called_ms;
}

static void send_call(struct mirror_link *l, struct mirror_call call)
{
    call.target = MIRROR_TO_BROKER;
    call.broker_id = l->broker_id;
    call.channel = l->backlog ? MIRROR_BACKLOG_CHANNEL : MIRROR_FETCH_CHANNEL;
    call.arg = l;
    l->call = call;
    l->called_ms = node_now(l->feed->node);
    mirror_call_send(l->feed->source, &l->call);
}

/* For a copy with a start offset, the source's log begins there at the earliest. */
static int64_t visible_start(const struct mirror_copy *c, int64_t log_start)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    int64_t chosen = m != NULL ? meta_mirror_start_offset(m) : 0;
    return log_start >= 0 && log_start < chosen ? chosen : log_start;
}

/* ---- taking a Fetch response ---- */

static int compare_names(const void *a, const void *b)
{
    const struct kw_str x = ((const struct kw_metadata_response_topic *)a)->name;
    const struct kw_str y = ((const struct kw_metadata_response_topic *)b)->name;
    if (x.size != y.size || x.size == 0)
        return (x.size > y.size) - (x.size < y.size);
    return memcmp(x.data, y.data, (size_t)x.size);
}

/* The topics of `metadata` are sorted. */
static bool has_id(const struct kw_metadata_response *metadata, struct kw_str name,
                   const struct kb_uuid *id)
{
    const struct kw_metadata_response_topic key = {.name = name};
    const struct kw_metadata_response_topic *t = metadata->topics_count == 0
                                                     ? NULL
                                                     : bsearch(&key, metadata->topics,
                                                               (size_t)metadata->topics_count,
                                                               sizeof(key), compare_names);
    return (t != NULL && t->error_code == KW_NONE && kb_uuid_equal(&t->topic_id, id)) ||
           KB_MUTANT("mirror-no-topic-id-check");
}

static void take_topic(struct mirror_link *l, const struct kw_fetch_response_topic *t,
                       const struct kw_metadata_response *metadata,
                       const struct mirror_response *response)
{
    const struct kb_uuid *id = metadata != NULL ? mirror_source_topic_id(l->feed->node, t->topic)
                                                : &t->topic_id;
    bool same_topic = metadata == NULL || (id != NULL && has_id(metadata, t->topic, id));
    for (int32_t i = 0; i < t->partitions_count; i++) {
        struct kw_fetch_response_partition *p = &t->partitions[i];
        struct mirror_member *m = mirror_session_find(l, id, p->partition_index);
        if (m == NULL || !m->in_session || m->changed)
            continue;
        p->log_start_offset = visible_start(m->copy, p->log_start_offset);
        if (p->records.size > 0) {
            TAILQ_REMOVE(&l->order, m, order);
            TAILQ_INSERT_TAIL(&l->order, m, order);
        }
        if (!mirror_proof_covers(m->copy, response->connection_id))
            mirror_copy_set_state(m->copy, COPY_UNROUTED);
        else if (same_topic)
            mirror_copy_fetched(m->copy, p, response->frame);
        else
            mirror_copy_retry_error(m->copy, KW_INCONSISTENT_TOPIC_ID);
    }
}

static void finish_drained(struct mirror_link *l)
{
    struct mirror_member *m = NULL;
    l->empty_since_ms = l->sent_ms;
    TAILQ_FOREACH(m, &l->order, order)
    {
        if (m->confirmed && m->in_session && !m->changed)
            mirror_copy_drained(m->copy);
    }
}

/* metadata is NULL if the response has topic ids. */
static void take_response(struct mirror_link *l, struct mirror_response *response,
                          const struct kw_metadata_response *metadata)
{
    const struct kw_fetch_response *m = response->message;
    for (int32_t i = 0; i < m->responses_count; i++)
        take_topic(l, &m->responses[i], metadata, response);
    if (m->throttle_time_ms <= 0) /* else the source may have left everything out */
        l->heard_ms = l->sent_wall_ms;
    l->responded_ms = node_now(l->feed->node);
    if (l->empty_since_ms != 0 && l->sent_ms - l->empty_since_ms >= DRAINED_MS)
        finish_drained(l);
    mirror_link_wake(l);
}

/* ---- topic ids of a source that fetches by name ----
 * A broker removes a deleted topic from its metadata before it can serve a new one of that name. So
 * if the id is the same after the fetch, the records were that topic's. */

static void on_topic_ids(struct mirror_call *call, struct mirror_response *response)
{
    struct mirror_link *l = call->arg;
    const struct kw_metadata_response *m = response->message;
    if (response->result != MIRROR_OK) {
        fail(l, response->error);
        return;
    }
    if (m->topics_count > 0)
        qsort(m->topics, (size_t)m->topics_count, sizeof(m->topics[0]), compare_names);
    take_response(l, l->unconfirmed, m);
    l->unconfirmed = mirror_response_unref(l->unconfirmed);
}

static void ask_topic_ids(struct mirror_link *l, struct mirror_response *response)
{
    const struct kw_fetch_response *m = response->message;
    kb_arena_reset(&l->arena);
    struct kw_metadata_request *rq = mirror_request_array(&l->arena, 1, sizeof(*rq));
    rq->topics = mirror_request_array(&l->arena, (size_t)m->responses_count, sizeof(rq->topics[0]));
    for (int32_t i = 0; i < m->responses_count; i++)
        rq->topics[rq->topics_count++].name = m->responses[i].topic;
    l->unconfirmed = mirror_response_ref(response);
    send_call(l, (struct mirror_call){.api_key = KW_API_METADATA,
                                      .version_min = METADATA_VERSION_MIN,
                                      .request = rq,
                                      .done = on_topic_ids});
}

/* ---- Fetch ---- */

/* Tracks the size of the largest batch. Only whole batches count, because a batch that is cut off
 * arrives whole in a later response. */
static void note_batches(struct mirror_link *l, struct kb_view records)
{
    struct kw_batch b;
    while (records.size > 0 && kw_batch_parse(records.data, records.size, &b) == KW_BATCH_WHOLE) {
        l->batch_bytes = kb_max(l->batch_bytes, b.size);
        records = kb_view_of(records.data + b.size, records.size - b.size);
    }
}

/* A response is quiet if it has no records, and nothing that could have kept the source from
 * sending some. */
static size_t measure(struct mirror_link *l, const struct kw_fetch_response *m, bool *ret_quiet)
{
    size_t size_bytes = 0;
    *ret_quiet = m->throttle_time_ms <= 0 && !l->offsets_changed;
    l->batch_bytes = l->batch_bytes * 3 / 4;
    for (int32_t i = 0; i < m->responses_count; i++) {
        for (int32_t k = 0; k < m->responses[i].partitions_count; k++) {
            const struct kw_fetch_response_partition *p = &m->responses[i].partitions[k];
            size_bytes += (size_t)p->records.size;
            note_batches(l, kw_bytes_view(p->records));
            *ret_quiet = *ret_quiet && p->records.size == 0 && p->error_code == KW_NONE;
        }
    }
    return size_bytes;
}

static void on_fetched(struct mirror_call *call, struct mirror_response *response)
{
    struct mirror_link *l = call->arg;
    const struct kw_fetch_response *m = response->message;
    uint64_t now_ms = node_now(l->feed->node);
    bool quiet = false;
    if (response->result != MIRROR_OK) {
        fail(l, response->error);
        return;
    }
    note_served(l, response);
    l->session_id = m->error_code == KW_NONE ? m->session_id : 0;
    if (m->error_code != KW_NONE && l->session_epoch == 0) {
        char *why = kb_asprintf("the source refused a fetch with %s", kw_error_name(m->error_code));
        fail(l, why);
        (void)kb_free(why);
        return;
    }
    if (m->error_code != KW_NONE) { /* the source has dropped the session */
        mirror_link_wake(l);
        return;
    }
    size_t size_bytes = measure(l, m, &quiet);
    if (size_bytes == 0 && !l->offsets_changed)
        l->not_before_ms = l->sent_ms + EMPTY_PAUSE_MS;
    l->took_ms = size_bytes > 0 ? now_ms - l->sent_ms : 0;
    mirror_window_fetched(&l->window, (uint64_t)l->fetch_bytes, size_bytes, l->took_ms, WAIT_MS);
    mirror_pace_fetched(l, size_bytes, m->throttle_time_ms);
    if (!quiet || response->version >= FETCH_VERSION_KEEPS_LAST_BATCH)
        l->empty_since_ms = 0;
    else if (l->empty_since_ms == 0)
        l->empty_since_ms = now_ms;
    if (response->version >= MIRROR_FETCH_VERSION_BY_ID || m->responses_count == 0)
        take_response(l, response, NULL);
    else
        ask_topic_ids(l, response);
}

static const void *prepare_fetch(struct mirror_call *call, int16_t version)
{
    struct mirror_link *l = call->arg;
    bool incomplete = copies_count(l) > l->counts[COPY_FETCHING];
    l->offsets_changed = !TAILQ_EMPTY(&l->changes);
    l->fetch_bytes = mirror_pace_bytes(l);
    l->sent_ms = node_now(l->feed->node);
    l->sent_wall_ms = node_wall_ms(l->feed->node);
    struct kw_fetch_request *rq = mirror_session_request(l, version);
    rq->max_wait_ms = incomplete ? SHORT_WAIT_MS : WAIT_MS;
    rq->min_bytes = 1;
    rq->max_bytes = l->fetch_bytes;
    return rq;
}

/* ---- ListOffsets ---- */

static void on_offsets(struct mirror_call *call, struct mirror_response *response)
{
    struct mirror_link *l = call->arg;
    const struct kw_list_offsets_response *m = response->message;
    struct mirror_member *member = NULL;
    if (response->result != MIRROR_OK) {
        fail(l, response->error);
        return;
    }
    for (int32_t i = 0; i < m->topics_count; i++) {
        const struct kw_list_offsets_response_topic *t = &m->topics[i];
        const struct kb_uuid *id = mirror_source_topic_id(l->feed->node, t->name);
        for (int32_t k = 0; k < t->partitions_count; k++) {
            member = mirror_session_find(l, id, t->partitions[k].partition_index);
            if (member != NULL && member->asked && member->copy->state == COPY_FINDING_START)
                t->partitions[k].offset = visible_start(member->copy, t->partitions[k].offset);
            if (member != NULL && member->asked)
                mirror_copy_found(member->copy, &t->partitions[k]);
        }
    }
    TAILQ_FOREACH(member, &l->order, order)
    {
        if (member->asked)
            mirror_copy_retry_error(member->copy, KW_OFFSET_OUT_OF_RANGE);
    }
    mirror_link_wake(l);
}

static const void *prepare_offsets(struct mirror_call *call, int16_t version)
{
    struct mirror_link *l = call->arg;
    return mirror_session_offsets_request(l, l->counts[COPY_FINDING_START] > 0 ? COPY_FINDING_START
                                                                               : COPY_FINDING_END);
}

/* ---- DescribeConfigs ---- */

static void on_configs(struct mirror_call *call, struct mirror_response *response)
{
    if (response->result == MIRROR_OK)
        mirror_gaps_take_configs(call->arg, response->message);
    else
        fail(call->arg, response->error);
    mirror_link_wake(call->arg);
}

static const void *prepare_configs(struct mirror_call *call, int16_t version)
{
    return mirror_gaps_request(call->arg);
}

/* ---- life ---- */

static void on_kept_alive(struct mirror_call *call, struct mirror_response *response)
{
    if (response->result != MIRROR_OK)
        fail(call->arg, response->error);
    else
        note_served(call->arg, response);
    mirror_link_wake(call->arg);
}

/* If the connection closed during each of a throttle's pauses, the link would fetch only proofs. */
static void wait_connected(struct mirror_link *l, uint64_t now_ms, uint64_t due_ms)
{
    static const struct kw_metadata_request no_topics;
    uint64_t keepalive_ms = l->called_ms + KEEPALIVE_MS;
    if (l->called_ms != 0 && now_ms < keepalive_ms)
        kb_timer_arm(l->timer, (due_ms < keepalive_ms ? due_ms : keepalive_ms) - now_ms);
    else
        send_call(l, (struct mirror_call){.api_key = KW_API_METADATA,
                                          .version_min = METADATA_VERSION_MIN,
                                          .request = &no_topics,
                                          .done = on_kept_alive});
}

static void on_hold_timer(void *arg)
{
    struct mirror_link *l = arg;
    struct mirror_member *m = NULL;
    uint64_t now_ms = node_now(l->feed->node);
    uint64_t next_ms = UINT64_MAX;
    TAILQ_FOREACH(m, &l->order, order)
    {
        struct mirror_copy *c = m->copy;
        if (c == NULL || c->state != COPY_NEW_EPOCH || c->held_frame == NULL)
            continue;
        if (now_ms >= c->fetched_ms + MIRROR_HOLD_MS)
            c->held_frame = kb_block_unref(c->held_frame);
        else if (c->fetched_ms + MIRROR_HOLD_MS < next_ms)
            next_ms = c->fetched_ms + MIRROR_HOLD_MS;
    }
    if (next_ms != UINT64_MAX)
        kb_timer_arm(l->hold_timer, next_ms - now_ms);
    mirror_link_wake(l);
}

void mirror_link_watch_holds(struct mirror_link *l)
{
    kb_timer_arm(l->hold_timer, 0);
}

static void fetch_when_due(struct mirror_link *l)
{
    uint64_t now_ms = node_now(l->feed->node);
    uint64_t due_ms = l->responded_ms + (l->yields ? COMMIT_GRACE_MS : APPEND_GRACE_MS);
    if (l->counts[COPY_APPENDING] + l->counts[COPY_COMPARING] == 0 || now_ms >= due_ms)
        due_ms = mirror_pace_time(l, now_ms);
    /* The next fetch waits while a response is held for its new source epoch. Each further response
     * could be held too, and take memory from clients' requests. */
    if (l->counts[COPY_NEW_EPOCH] > 0 && kb_timer_armed(l->hold_timer) &&
        due_ms < l->responded_ms + MIRROR_HOLD_MS)
        due_ms = l->responded_ms + MIRROR_HOLD_MS;
    if (now_ms < due_ms)
        wait_connected(l, now_ms, due_ms);
    else
        send_call(l, (struct mirror_call){.api_key = KW_API_FETCH,
                                          .version_min = MIRROR_FETCH_VERSION_MIN,
                                          .prepare = prepare_fetch,
                                          .done = on_fetched});
}

static void on_timer(void *arg)
{
    struct mirror_link *l = arg;
    uint64_t now_ms = node_now(l->feed->node);
    if (mirror_call_pending(&l->call))
        return;
    if (copies_count(l) == 0 && now_ms < l->expects_until_ms)
        wait_connected(l, now_ms, l->expects_until_ms);
    else if (copies_count(l) == 0)
        mirror_link_free(l);
    else if (l->counts[COPY_READING_CONFIGS] > 0)
        send_call(l, (struct mirror_call){.api_key = KW_API_DESCRIBE_CONFIGS,
                                          .version_min = 1,
                                          .prepare = prepare_configs,
                                          .done = on_configs});
    else if (l->counts[COPY_FINDING_START] + l->counts[COPY_FINDING_END] > 0)
        send_call(l, (struct mirror_call){.api_key = KW_API_LIST_OFFSETS,
                                          .version_min = LIST_OFFSETS_VERSION_MIN,
                                          .prepare = prepare_offsets,
                                          .done = on_offsets});
    else if (l->counts[COPY_FETCHING] > 0)
        fetch_when_due(l);
}

struct mirror_link *mirror_link_to(struct mirror_feed *f, int32_t broker_id, bool backlog)
{
    struct mirror_link *l = NULL;
    TAILQ_FOREACH(l, &f->links, entries)
    {
        if (l->broker_id == broker_id && l->backlog == backlog)
            return l;
    }
    l = kb_new(struct mirror_link);
    l->feed = f;
    l->broker_id = broker_id;
    l->backlog = backlog;
    l->hold_timer = kb_timer_new(f->node->env, on_hold_timer, l);
    l->timer = kb_timer_new(f->node->env, on_timer, l);
    kb_arena_init(&l->arena, SIZE_MAX / 2);
    TAILQ_INIT(&l->order);
    TAILQ_INIT(&l->changes);
    TAILQ_INSERT_TAIL(&f->links, l, entries);
    f->links_count++;
    return l;
}

void mirror_link_free(struct mirror_link *l)
{
    mirror_call_cancel(&l->call);
    mirror_session_release(l);
    TAILQ_REMOVE(&l->feed->links, l, entries);
    l->feed->links_count--;
    (void)mirror_response_unref(l->unconfirmed);
    (void)kb_timer_free(l->timer);
    (void)kb_timer_free(l->hold_timer);
    kb_arena_release(&l->arena);
    (void)kb_free(l);
}
