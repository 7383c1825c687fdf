/* ShareFetch and ShareAcknowledge up to the list of their partitions: checks and the session. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/api/access/access.h"
#include "broker/api/initial_topics.h"
#include "broker/api/share/share_fetch_private.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/share/share.h"
#include "broker/node/share/state_topic.h"
#include "coordinator/metadata/copy.h"

enum { MEMBER_ID_BYTES_MAX = 36 };

/* ---- topics created on demand ---- */

void api_share_state_create(struct node *n)
{
    struct node_share_state_topic topic;
    if (meta_image_topic(n->image, NODE_SHARE_STATE_TOPIC) == NULL)
        api_create_topic(n, node_share_state_topic(n, &topic));
}

static void create_dead_letter_topic(struct node *n, const char *name)
{
    const struct meta_config_entry config = {kc_str("errors.deadletterqueue.group.enable"),
                                             kc_str("true")};
    const struct node_topic_spec spec = {
        .name = name, .partitions = -1, .replicas = -1, .configs = &config, .configs_count = 1};
    if (name != NULL && n->config.dead_letter_auto_create &&
        node_share_is_dead_letter_name(n, name) && meta_image_topic(n->image, name) == NULL)
        api_create_topic(n, &spec);
}

/* ---- checks ---- */

enum kw_error share_fetch_check(const struct share_fetch_item *it)
{
    const struct node_request *rq = it->fetch->rq;
    struct node *n = rq->node;
    const struct meta_topic *t = meta_image_topic_by_id(n->image, &it->key.topic_id);
    if (t == NULL)
        return KW_UNKNOWN_TOPIC_ID;
    if (!node_authorize(rq, KW_ACL_READ, KW_ACL_TOPIC, kw_str_of(t->name)))
        return KW_TOPIC_AUTHORIZATION_FAILED;
    if (meta_topic_partition(t, it->key.partition) == NULL)
        return api_no_partition(n);
    /* The share partition's start offset may not have been restored yet. */
    if (meta_topic_awaits_backup(t))
        return KW_NOT_LEADER_OR_FOLLOWER;
    struct node_partition *p = node_partition_find(n, &t->id, it->key.partition);
    enum kw_error error = p != NULL ? node_partition_check_leader(p, -1)
                                    : api_no_replica(n, t, it->key.partition);
    return error == KW_NONE && node_partition_is_cut_off(p) ? KW_NOT_LEADER_OR_FOLLOWER : error;
}

static bool has_acks(const struct kw_share_fetch_request *req)
{
    for (int32_t i = 0; i < req->topics_count; i++) {
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            if (req->topics[i].partitions[k].acknowledgement_batches_count > 0)
                return true;
        }
    }
    return false;
}

static enum kw_error invalid(struct share_fetch *f, const char *why)
{
    f->error_text = why;
    return KW_INVALID_REQUEST;
}

static enum kw_error check_request(struct share_fetch *f)
{
    const struct kw_share_fetch_request *req = &f->req;
    struct node *n = f->rq->node;
    bool opens = req->share_session_epoch == NODE_SHARE_EPOCH_OPEN;
    if (!node_share_enabled(n) && !node_image_is(n, NODE_IMAGE_FOLLOWING))
        return KW_SHARE_SESSION_NOT_FOUND;
    if (!node_share_enabled(n)) {
        f->error_text = "Share groups need share.version 1. Run: kvorum feature upgrade";
        return KW_UNSUPPORTED_VERSION;
    }
    if (req->group_id.size == 0 || req->group_id.size > INT16_MAX)
        return invalid(f, "The group id must have 1 to 32767 bytes.");
    if (!node_authorize(f->rq, KW_ACL_READ, KW_ACL_GROUP, req->group_id))
        return KW_GROUP_AUTHORIZATION_FAILED;
    if (req->member_id.size == 0 || req->member_id.size > MEMBER_ID_BYTES_MAX)
        return invalid(f, "The member id must have 1 to 36 bytes.");
    if (req->is_renew_ack && (req->max_bytes != 0 || req->min_bytes != 0 || req->max_records != 0 ||
                              req->max_wait_ms != 0))
        return invalid(f,
                       "A renewal must have 0 for MaxBytes, MinBytes, MaxRecords and MaxWaitMs.");
    if (req->share_acquire_mode != 0 && req->share_acquire_mode != 1)
        return invalid(f, "The acquire mode must be 0 (batch_optimized) or 1 (record_limit).");
    if (opens && f->rq->header.api_key == KW_API_SHARE_ACKNOWLEDGE)
        return KW_INVALID_SHARE_SESSION_EPOCH;
    if (opens && has_acks(req))
        return invalid(f, "The first request of a share session cannot acknowledge records.");
    return KW_NONE;
}

/* ---- the partitions ---- */

static bool update_session(struct node_share_session *s, const struct kw_share_fetch_request *req)
{
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct kw_share_fetch_request_topic *t = &req->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct share_key key = {t->topic_id, t->partitions[k].partition_index};
            if (!node_share_session_add(s, &key))
                return false;
        }
    }
    for (int32_t i = 0; i < req->forgotten_topics_data_count; i++) {
        const struct kw_share_fetch_request_forgotten_topic *t = &req->forgotten_topics_data[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            node_share_session_forget(s, &(struct share_key){t->topic_id, t->partitions[k]});
    }
    return true;
}

/* One occurrence of a partition: in the request, or without one, in the session. */
struct mention {
    struct share_key key;
    const struct kw_share_fetch_request_partition *request;
};

static int compare_keys(const void *left, const void *right)
{
    const struct share_key *a = left;
    const struct share_key *b = right;
    int order = kb_uuid_compare(&a->topic_id, &b->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Sorted by key. session may be NULL. NULL if the arena refuses. */
static struct mention *list_mentions(struct share_fetch *f,
                                     const struct node_share_session *session, size_t *ret_count)
{
    const struct node_share_partition *sp = NULL;
    size_t count = session != NULL ? node_share_session_count(session) : 0;
    size_t cursor = 0;
    for (int32_t i = 0; i < f->req.topics_count; i++)
        count += (size_t)f->req.topics[i].partitions_count;
    struct mention *list = api_new_array(f->rq, struct mention, count);
    struct mention *next = list;
    if (list == NULL || count > (size_t)2 * NODE_SHARE_SESSION_PARTITIONS_MAX)
        return NULL;
    while (session != NULL && (sp = node_share_session_next(session, &cursor)) != NULL)
        *next++ = (struct mention){*node_share_partition_key(sp), NULL};
    for (int32_t i = 0; i < f->req.topics_count; i++) {
        const struct kw_share_fetch_request_topic *t = &f->req.topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            *next++ = (struct mention){{t->topic_id, t->partitions[k].partition_index},
                                       &t->partitions[k]};
    }
    qsort(list, count, sizeof(list[0]), compare_keys);
    *ret_count = count;
    return list;
}

static void merge_mention(struct share_fetch_item *it, const struct mention *m)
{
    it->in_session |= m->request == NULL;
    it->in_request |= m->request != NULL;
    if (m->request == NULL || m->request->acknowledgement_batches_count == 0)
        return;
    bool repeated = it->acks.batches_count > 0;
    it->acks =
        (struct share_acks){.may_renew = it->fetch->req.is_renew_ack,
                            .batches = m->request->acknowledgement_batches,
                            .batches_count = (size_t)m->request->acknowledgement_batches_count};
    if (repeated || !share_acks_are_valid(&it->acks)) {
        it->share.ack_error = KW_INVALID_REQUEST;
        it->share.ack_error_text = "A partition takes one list of ascending batches, each with one "
                                   "valid type or one per offset. RENEW needs IsRenewAck.";
    }
}

/* False at a limit; the items so far must still be released. */
static bool list_items(struct share_fetch *f, struct node_share_session *s, bool fetches)
{
    size_t count = 0;
    const struct mention *mentions = list_mentions(f, fetches ? s : NULL, &count);
    f->items = api_new_array(f->rq, struct share_fetch_item, count);
    if (mentions == NULL || f->items == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct share_key *key = &mentions[i].key;
        if (i == 0 || compare_keys(key, &mentions[i - 1].key) != 0) {
            struct node_share_partition *sp = node_share_partition_get(f->rq->node, f->req.group_id,
                                                                       key);
            if (sp == NULL)
                return false;
            f->items[f->count++] = (struct share_fetch_item){
                .share = {.partition = sp, .owner = node_share_session_owner(s)},
                .fetch = f,
                .key = *key};
        }
        merge_mention(&f->items[f->count - 1], &mentions[i]);
    }
    if (fetches && f->count > 0)
        f->first = node_share_session_take_turn(s) % f->count;
    return true;
}

static bool has_readable_item(const struct share_fetch *f)
{
    for (size_t i = 0; i < f->count; i++) {
        if (share_fetch_check(&f->items[i]) == KW_NONE)
            return true;
    }
    return false;
}

static void serve(void *arg)
{
    struct share_fetch *f = arg;
    const struct kw_share_fetch_request *req = &f->req;
    struct node_share_session *s = NULL;
    bool closes = req->share_session_epoch == NODE_SHARE_EPOCH_CLOSE;
    bool updates = !closes && f->rq->header.api_key == KW_API_SHARE_FETCH;
    bool fetches = updates && req->max_records > 0;
    f->error = node_share_session_enter(f->rq, req->group_id, req->member_id,
                                        req->share_session_epoch, &s);
    if (s != NULL && ((updates && !update_session(s, req)) || !list_items(f, s, fetches))) {
        while (f->count > 0)
            node_share_partition_unref(f->items[--f->count].share.partition);
        f->error = KW_SHARE_SESSION_LIMIT_REACHED;
    }
    struct node_share_config config = node_share_config_of(f->rq->node, req->group_id);
    f->lock_ms = config.rules.lock_ms;
    if (has_readable_item(f)) {
        api_share_state_create(f->rq->node);
        create_dead_letter_topic(f->rq->node, config.dead_letter_topic);
    }
    share_fetch_begin(f);
    if (s != NULL && (closes || f->error != KW_NONE))
        node_share_session_close(s);
    /* Clients retry at the limit without a backoff, so that error waits as well. */
    bool waits = f->error == KW_NONE ? fetches && node_share_session_count(s) > 0
                                     : f->error == KW_SHARE_SESSION_LIMIT_REACHED;
    share_fetch_run(f, waits ? req->max_wait_ms : 0);
}

static void start(struct node_request *rq, const struct kw_share_fetch_request *req)
{
    struct share_fetch *f = kb_arena_new(&rq->arena, struct share_fetch);
    if (f == NULL || rq->arena.failed) {
        node_request_reject_no_memory(rq);
        return;
    }
    f->rq = rq;
    f->req = *req;
    f->error = check_request(f);
    if (f->error != KW_NONE) {
        share_fetch_respond(f);
        return;
    }
    api_leader_wait_init(&f->leaders, rq);
    for (int32_t i = 0; i < req->topics_count && req->max_wait_ms > 0; i++) {
        struct api_partition_ref ref = {.topic_id = req->topics[i].topic_id};
        for (int32_t k = 0; k < req->topics[i].partitions_count; k++) {
            ref.index = req->topics[i].partitions[k].partition_index;
            api_leader_wait_add(&f->leaders, ref);
        }
    }
    api_leader_wait_run(&f->leaders, req->max_wait_ms, serve, f);
}

void api_share_fetch(struct node_request *rq)
{
    start(rq, rq->message);
}

/* ---- ShareAcknowledge as a ShareFetch; start notices a full arena ---- */

static void convert_partition(struct node_request *rq,
                              const struct kw_share_acknowledge_request_partition *from,
                              struct kw_share_fetch_request_partition *to)
{
    to->partition_index = from->partition_index;
    to->acknowledgement_batches_count = from->acknowledgement_batches_count;
    to->acknowledgement_batches = api_new_array(
        rq, struct kw_share_fetch_request_acknowledgement_batch, to->acknowledgement_batches_count);
    for (int32_t i = 0; !rq->arena.failed && i < to->acknowledgement_batches_count; i++) {
        const struct kw_share_acknowledge_request_acknowledgement_batch *b =
            &from->acknowledgement_batches[i];
        to->acknowledgement_batches[i] = (struct kw_share_fetch_request_acknowledgement_batch){
            .first_offset = b->first_offset,
            .last_offset = b->last_offset,
            .acknowledge_types = b->acknowledge_types,
            .acknowledge_types_count = b->acknowledge_types_count};
    }
}

void api_share_acknowledge(struct node_request *rq)
{
    const struct kw_share_acknowledge_request *from = rq->message;
    struct kw_share_fetch_request req = {
        .group_id = from->group_id,
        .member_id = from->member_id,
        .share_session_epoch = from->share_session_epoch,
        .is_renew_ack = from->is_renew_ack,
        .topics = api_new_array(rq, struct kw_share_fetch_request_topic, from->topics_count),
        .topics_count = from->topics_count};
    for (int32_t i = 0; !rq->arena.failed && i < req.topics_count; i++) {
        struct kw_share_fetch_request_topic *t = &req.topics[i];
        t->topic_id = from->topics[i].topic_id;
        t->partitions_count = from->topics[i].partitions_count;
        t->partitions = api_new_array(rq, struct kw_share_fetch_request_partition,
                                      t->partitions_count);
        for (int32_t k = 0; !rq->arena.failed && k < t->partitions_count; k++)
            convert_partition(rq, &from->topics[i].partitions[k], &t->partitions[k]);
    }
    start(rq, &req);
}
