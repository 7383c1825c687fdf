/* OffsetCommit, OffsetFetch, OffsetDelete. */
#include "broker/api/access/access.h"
#include "coordinator/groups/effects.h"
#include "coordinator/groups/offsets.h"
#include "coordinator/groups/shard.h"
#include "broker/node/coord/group.h"
#include "broker/node/coord/gather.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/request/postpone.h"
#include "broker/node/request/workarounds.h"

/* ---- OffsetCommit
 * ------------------------------------------------------------------------------------------ */

static void fail_commit(struct node_request *rq, enum kw_error error)
{
    struct kw_offset_commit_response resp;
    if (!node_request_decode(rq)) /* denied topics were taken out */
        return;
    kw_offset_commit_response_init(&resp);
    if (group_commit_refuse(rq->message, error, &rq->arena, &resp) < 0)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}

/* TCP still delivers what a client gave up during a cut or behind a JoinGroup, to commit further
 * on another connection. But a client may also mean to go back (rule 10.10). */
static bool is_overtaken(struct node_request *rq, struct coord_shard *g,
                         const struct kw_offset_commit_request *req)
{
    struct group_shard *s = coord_machine(g);
    bool was_away = node_request_missed_a_leader(rq, coord_partition(g));
    return (was_away || group_shard_has_moved_on(s, req, node_request_connection(rq))) &&
           group_shard_rewinds(s, rq->header.api_version, req);
}

/* The shard that takes the commit now. NULL: the request has been taken over. Earlier commits of
 * the connection may be in progress. They decide what this one rewinds, and it must not wait
 * beside them, so it is refused or doubted only after their responses. */
static struct coord_shard *find_shard(struct node_request *rq,
                                      const struct kw_offset_commit_request *req)
{
    enum kw_error error = KW_NONE;
    struct coord_shard *g = coord_find_writable(rq->node, &coord_groups, req->group_id, &error);
    bool doubted = g != NULL && is_overtaken(rq, g, req);
    if ((g == NULL || doubted) && node_request_wait_until_first(rq))
        return NULL;
    if (g == NULL) {
        if (!coord_wait_for_load(rq, &coord_groups, req->group_id, error))
            fail_commit(rq, error);
        return NULL;
    }
    node_request_note_commit(rq, coord_partition(g));
    if (doubted)
        node_request_confirm_sender(rq);
    return doubted ? NULL : g;
}

static enum kw_error check_committed_topic(struct node_request *rq, void *item)
{
    const struct kw_offset_commit_request_topic *t = item;
    return api_check_topic(rq, KW_ACL_READ, rq->header.api_version >= 10 ? kw_str_null() : t->name,
                           &t->topic_id);
}

static int add_denied_commits(struct node_request *rq, const struct api_denied *denied,
                              struct kw_offset_commit_response *resp)
{
    struct kw_offset_commit_request one = {.topics = denied->items, .topics_count = 1};
    struct kw_offset_commit_response refusal;
    API_GROW(rq, resp->topics, denied->count);
    for (int32_t i = 0; !rq->arena.failed && i < denied->count; i++, one.topics++) {
        if (group_commit_refuse(&one, (enum kw_error)denied->errors[i], &rq->arena, &refusal) == 0)
            resp->topics[resp->topics_count++] = refusal.topics[0];
    }
    return rq->arena.failed ? -KB_ENOMEM : 0;
}

/* Call it before the commit's records are replayed. resp starts with the request's topics. */
static void audit_set_offsets(const struct node_request *rq, struct group_shard *s,
                              const struct kw_offset_commit_response *resp)
{
    const struct kw_offset_commit_request *req = rq->message;
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct kw_offset_commit_request_topic *t = &req->topics[i];
        const struct meta_topic *by_id = meta_image_topic_by_id(rq->node->image, &t->topic_id);
        struct kw_str name = by_id != NULL ? kw_str_of(by_id->name) : t->name;
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kw_offset_commit_request_partition *p = &t->partitions[k];
            if (resp->topics[i].partitions[k].error_code != KW_NONE)
                continue;
            int64_t previous = group_shard_offset(s, req->group_id, name, p->partition_index);
            if (previous != p->committed_offset)
                node_audit(rq, "set_offset",
                           "group=%s topic=%.*s partition=%d previous_offset=%lld offset=%lld",
                           KB_QUOTE_BYTES(req->group_id.data, req->group_id.size), name.size,
                           name.data, p->partition_index, (long long)previous,
                           (long long)p->committed_offset);
        }
    }
}

void api_offset_commit(struct node_request *rq)
{
    struct kw_offset_commit_request *req = rq->message;
    struct kw_offset_commit_response *resp = kb_arena_new(&rq->arena,
                                                          struct kw_offset_commit_response);
    struct coord_effects fx;
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (!api_admit_group(rq, KW_ACL_READ, req->group_id, fail_commit))
        return;
    struct api_denied denied = API_TAKE_DENIED(rq, req->topics, check_committed_topic);
    if (denied.count > 0 && req->topics_count == 0) {
        if (add_denied_commits(rq, &denied, resp) < 0)
            node_request_reject_no_memory(rq);
        else
            node_request_respond(rq, resp);
        return;
    }
    struct coord_shard *g = find_shard(rq, req);
    if (g == NULL)
        return;
    group_shard_note_connection(coord_machine(g), req, node_request_connection(rq));
    kw_offset_commit_response_init(resp);
    struct coord_now now = coord_time(g);
    coord_effects_init(&fx);
    if (group_shard_commit(coord_group_for(g, rq, req->group_id), now, rq->header.api_version, req,
                           &rq->arena, resp, &fx) < 0 ||
        add_denied_commits(rq, &denied, resp) < 0) {
        coord_effects_release(&fx);
        node_request_reject_no_memory(rq);
        return;
    }
    if (req->generation_id_or_member_epoch < 0 && fx.records_count > 0 &&
        node_audit_wants_commit(rq, req->group_id))
        audit_set_offsets(rq, coord_machine(g), resp);
    node_request_admit_next(rq, 0, false);
    coord_respond(g, &fx, rq, resp, fail_commit);
}

/* ---- OffsetFetch
 * --------------------------------------------------------------------------------------------- */

/* Topics that the client may not describe get an error if it named them, or else are left out. */
static void hide_denied_offsets(struct node_request *rq, bool named,
                                struct kw_offset_fetch_response_group *group)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < group->topics_count; i++) {
        struct kw_offset_fetch_response_group_topic *t = &group->topics[i];
        bool by_id = named && rq->header.api_version >= 10;
        if (!named && !node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, t->name))
            continue;
        enum kw_error error = api_check_topic(rq, KW_ACL_DESCRIBE, by_id ? kw_str_null() : t->name,
                                              &t->topic_id);
        for (int32_t k = 0; error != KW_NONE && k < t->partitions_count; k++)
            t->partitions[k] = (struct kw_offset_fetch_response_group_topic_partition){
                .partition_index = t->partitions[k].partition_index,
                .committed_offset = -1,
                .committed_leader_epoch = -1,
                .metadata = KW_STR(""),
                .error_code = (int16_t)error};
        group->topics[kept++] = *t;
    }
    group->topics_count = kept;
}

/* A librdkafka consumer does not repeat an OffsetFetch that misses the coordinator, and then reads
 * nothing until the next rebalance. Only KAFKA_STORAGE_ERROR makes it both look for the coordinator
 * and retry. Its admin client retries nothing, and by default does not set require_stable. */
static enum kw_error error_for_client(const struct node_request *rq, enum kw_error error)
{
    const struct kw_offset_fetch_request *req = rq->message;
    if (!req->require_stable ||
        (error != KW_NOT_COORDINATOR && error != KW_COORDINATOR_NOT_AVAILABLE))
        return error;
    return node_request_needs(rq, KW_WORKAROUND_RETRY_OFFSET_FETCH) ? KW_KAFKA_STORAGE_ERROR
                                                                    : error;
}

/* *ret: its shard, when it was asked. */
static int fetch_one(struct node_request *rq, const struct kw_offset_fetch_request_group *q,
                     bool require_stable, struct kw_offset_fetch_response_group *answer,
                     struct coord_shard **ret)
{
    enum kw_error error = api_check(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP, q->group_id);
    *ret = error == KW_NONE ? coord_find_readable(rq->node, &coord_groups, q->group_id, &error)
                            : NULL;
    kw_offset_fetch_response_group_init(answer);
    answer->group_id = q->group_id;
    answer->error_code = (int16_t)error_for_client(rq, error);
    if (*ret == NULL)
        return 0;
    bool by_id = rq->header.api_version >= 10;
    int r = group_shard_fetch(coord_machine(*ret), q, by_id, &rq->arena, answer);
    if (r == 0 && require_stable && group_shard_hide_unstable(coord_machine(*ret), by_id, answer))
        node_lifecycle_keep_groups(rq->node);
    if (r == 0 && node_request_is_restricted(rq))
        hide_denied_offsets(rq, q->topics_count >= 0, answer);
    return r;
}

/* Versions below 8 ask for one group, in fields of their own. */
static bool old_request(struct node_request *rq, const struct kw_offset_fetch_request *req,
                        struct kw_offset_fetch_request_group *ret)
{
    kw_offset_fetch_request_group_init(ret);
    ret->group_id = req->group_id;
    ret->include_changed = req->include_changed;
    ret->topics_count = req->topics_count;
    if (req->topics_count < 0)
        return true;
    ret->topics = api_new_array(rq, struct kw_offset_fetch_request_group_topic, req->topics_count);
    for (int32_t i = 0; ret->topics != NULL && i < req->topics_count; i++) {
        ret->topics[i].name = req->topics[i].name;
        ret->topics[i].partition_indexes = req->topics[i].partition_indexes;
        ret->topics[i].partition_indexes_count = req->topics[i].partition_indexes_count;
    }
    return ret->topics != NULL;
}

/* Version 1 has no top-level error: each partition that was asked for carries it. */
static bool old_refusal(struct node_request *rq, const struct kw_offset_fetch_request *req,
                        int16_t error, struct kw_offset_fetch_response *resp)
{
    resp->error_code = rq->header.api_version >= 2 ? error : KW_NONE;
    if (req->topics_count <= 0 || rq->header.api_version >= 2)
        return true;
    resp->topics = api_new_array(rq, struct kw_offset_fetch_response_topic, req->topics_count);
    for (int32_t i = 0; resp->topics != NULL && i < req->topics_count; i++) {
        int32_t count = req->topics[i].partition_indexes_count;
        struct kw_offset_fetch_response_topic *t = &resp->topics[i];
        t->name = req->topics[i].name;
        t->partitions = api_new_array(rq, struct kw_offset_fetch_response_partition, count);
        if (t->partitions == NULL)
            return false;
        for (int32_t k = 0; k < count; k++) {
            kw_offset_fetch_response_partition_init(&t->partitions[k]);
            t->partitions[k].partition_index = req->topics[i].partition_indexes[k];
            t->partitions[k].committed_offset = -1;
            t->partitions[k].metadata = KW_STR("");
            t->partitions[k].error_code = error;
        }
        t->partitions_count = count;
        resp->topics_count++;
    }
    return resp->topics != NULL;
}

static bool old_answer(struct node_request *rq, const struct kw_offset_fetch_request *req,
                       const struct kw_offset_fetch_response_group *g,
                       struct kw_offset_fetch_response *resp)
{
    if (g->error_code != KW_NONE)
        return old_refusal(rq, req, g->error_code, resp);
    resp->topics = api_new_array(rq, struct kw_offset_fetch_response_topic, g->topics_count);
    for (int32_t i = 0; resp->topics != NULL && i < g->topics_count; i++) {
        int32_t count = g->topics[i].partitions_count;
        struct kw_offset_fetch_response_topic *t = &resp->topics[i];
        t->name = g->topics[i].name;
        t->partitions = api_new_array(rq, struct kw_offset_fetch_response_partition, count);
        if (t->partitions == NULL)
            return false;
        for (int32_t k = 0; k < count; k++) {
            const struct kw_offset_fetch_response_group_topic_partition *p =
                &g->topics[i].partitions[k];
            kw_offset_fetch_response_partition_init(&t->partitions[k]);
            t->partitions[k].partition_index = p->partition_index;
            t->partitions[k].committed_offset = p->committed_offset;
            if (rq->header.api_version >= 5)
                t->partitions[k].committed_leader_epoch = p->committed_leader_epoch;
            t->partitions[k].metadata = p->metadata;
            t->partitions[k].changed_ms = p->changed_ms;
            t->partitions[k].error_code = p->error_code;
        }
        t->partitions_count = count;
        resp->topics_count++;
    }
    return resp->topics != NULL;
}

static void fail_fetch(struct node_request *rq, enum kw_error error)
{
    const struct kw_offset_fetch_request *req = rq->message;
    struct kw_offset_fetch_response resp;
    bool good = true;
    error = error_for_client(rq, error);
    kw_offset_fetch_response_init(&resp);
    if (rq->header.api_version < 8) {
        good = old_refusal(rq, req, (int16_t)error, &resp);
    } else {
        resp.groups = api_new_array(rq, struct kw_offset_fetch_response_group, req->groups_count);
        for (int32_t i = 0; resp.groups != NULL && i < req->groups_count; i++) {
            kw_offset_fetch_response_group_init(&resp.groups[i]);
            resp.groups[i].group_id = req->groups[i].group_id;
            resp.groups[i].error_code = (int16_t)error;
            resp.groups_count++;
        }
        good = resp.groups != NULL;
    }
    if (good)
        node_request_respond(rq, &resp);
    else
        node_request_reject_no_memory(rq);
}

static int fetch_part(struct node_request *rq, const struct coord_gather *s, int32_t i,
                      struct coord_shard **ret)
{
    const struct kw_offset_fetch_request *req = s->request;
    struct kw_offset_fetch_response *resp = s->body;
    struct kw_offset_fetch_request_group q;
    struct kw_offset_fetch_response_group g;
    if (rq->header.api_version >= 8)
        return fetch_one(rq, &req->groups[i], req->require_stable, &resp->groups[i], ret);
    if (!old_request(rq, req, &q) || fetch_one(rq, &q, req->require_stable, &g, ret) < 0 ||
        !old_answer(rq, req, &g, resp))
        return -KB_ENOMEM;
    return 0;
}

static struct kw_str fetch_group_id(const void *request, int32_t i)
{
    return ((const struct kw_offset_fetch_request *)request)->groups[i].group_id;
}

/* What was read may rest on commits that are not durable yet, and a new coordinator may know newer
 * ones: the answer waits until neither can be (rules 6.3, 6.10). */
static bool fetch_waits(struct node_request *rq, const struct kw_offset_fetch_request *req)
{
    bool many = rq->header.api_version >= 8;
    int32_t count = many ? req->groups_count : 1;
    for (int32_t i = 0; i < count; i++) {
        enum kw_error error = KW_NONE;
        struct kw_str id = many ? req->groups[i].group_id : req->group_id;
        if (coord_find_writable(rq->node, &coord_groups, id, &error) == NULL &&
            coord_wait_for_load(rq, &coord_groups, id, error))
            return true;
    }
    return false;
}

void api_offset_fetch(struct node_request *rq)
{
    const struct kw_offset_fetch_request *req = rq->message;
    struct kw_offset_fetch_response *resp = kb_arena_new(&rq->arena,
                                                         struct kw_offset_fetch_response);
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (fetch_waits(rq, req))
        return;
    kw_offset_fetch_response_init(resp);
    if (rq->header.api_version >= 8) {
        resp->groups_count = req->groups_count;
        resp->groups = api_new_array(rq, struct kw_offset_fetch_response_group, req->groups_count);
        if (resp->groups == NULL) {
            node_request_reject_no_memory(rq);
            return;
        }
    }
    struct coord_gather s = {.type = &coord_groups,
                             .count = rq->header.api_version >= 8 ? req->groups_count : 1,
                             .confirm = true,
                             .part = fetch_part,
                             .key = rq->header.api_version >= 8 ? fetch_group_id : NULL,
                             .request = req,
                             .body = resp,
                             .fail = fail_fetch};
    coord_gather(rq, &s);
}

/* ---- OffsetDelete
 * ---------------------------------------------------------------------------------------------- */

static void fail_delete(struct node_request *rq, enum kw_error error)
{
    struct kw_offset_delete_response resp;
    kw_offset_delete_response_init(&resp);
    resp.error_code = (int16_t)error;
    node_request_respond(rq, &resp);
}

/* The request without partitions that do not exist: their offsets are not the group's to delete.
 * Topics keep their places. -KB_ENOMEM. */
static int take_known(struct node_request *rq, const struct kw_offset_delete_request *req,
                      struct kw_offset_delete_request *ret)
{
    *ret = *req;
    ret->topics = api_new_array(rq, struct kw_offset_delete_request_topic, req->topics_count);
    if (ret->topics == NULL)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct kw_offset_delete_request_topic *q = &req->topics[i];
        bool allowed = node_authorize(rq, KW_ACL_READ, KW_ACL_TOPIC, q->name);
        const struct meta_topic *t = allowed ? api_topic(rq, q->name, NULL) : NULL;
        struct kw_offset_delete_request_topic *w = &ret->topics[i];
        w->name = q->name;
        w->partitions = api_new_array(rq, struct kw_offset_delete_request_partition,
                                      q->partitions_count);
        if (w->partitions == NULL)
            return -KB_ENOMEM;
        for (int32_t k = 0; k < q->partitions_count; k++) {
            if (meta_topic_partition(t, q->partitions[k].partition_index) != NULL)
                w->partitions[w->partitions_count++] = q->partitions[k];
        }
    }
    return 0;
}

/* The group's answers at their places, and those of partitions it was not asked about. */
static int add_unknown(struct node_request *rq, const struct kw_offset_delete_request *req,
                       const struct kw_offset_delete_request *known,
                       struct kw_offset_delete_response *resp)
{
    for (int32_t i = 0; i < resp->topics_count; i++) {
        const struct kw_offset_delete_request_topic *q = &req->topics[i];
        const struct kw_offset_delete_response_partition *answered = resp->topics[i].partitions;
        struct kw_offset_delete_response_partition *list =
            api_new_array(rq, struct kw_offset_delete_response_partition, q->partitions_count);
        bool allowed = node_allows(rq, KW_ACL_READ, KW_ACL_TOPIC, q->name);
        int32_t next = 0;
        if (list == NULL)
            return -KB_ENOMEM;
        for (int32_t k = 0; k < q->partitions_count; k++) {
            int32_t index = q->partitions[k].partition_index;
            if (next < known->topics[i].partitions_count &&
                known->topics[i].partitions[next].partition_index == index) {
                list[k] = answered[next++];
                continue;
            }
            kw_offset_delete_response_partition_init(&list[k]);
            list[k].partition_index = index;
            list[k].error_code = allowed ? KW_UNKNOWN_TOPIC_OR_PARTITION
                                         : KW_TOPIC_AUTHORIZATION_FAILED;
        }
        resp->topics[i].partitions = list;
        resp->topics[i].partitions_count = q->partitions_count;
    }
    return 0;
}

static void audit_deleted_offsets(const struct node_request *rq, struct kw_str group,
                                  const struct kw_offset_delete_response_topic *t)
{
    int32_t count = 0;
    for (int32_t k = 0; k < t->partitions_count; k++)
        count += t->partitions[k].error_code == KW_NONE;
    if (count > 0)
        node_audit(rq, "delete_offsets", "group=%s topic=%s partitions=%d",
                   KB_QUOTE_BYTES(group.data, group.size),
                   KB_QUOTE_BYTES(t->name.data, t->name.size), count);
}

void api_offset_delete(struct node_request *rq)
{
    const struct kw_offset_delete_request *req = rq->message;
    struct kw_offset_delete_request known;
    struct kw_offset_delete_response *resp = kb_arena_new(&rq->arena,
                                                          struct kw_offset_delete_response);
    struct coord_effects fx;
    enum kw_error error = KW_NONE;
    if (resp == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (!api_admit_group(rq, KW_ACL_DELETE, req->group_id, fail_delete))
        return;
    if (req->group_id.size == 0) {
        fail_delete(rq, KW_INVALID_GROUP_ID);
        return;
    }
    struct coord_shard *g = coord_find_writable(rq->node, &coord_groups, req->group_id, &error);
    if (g == NULL) {
        if (!coord_wait_for_load(rq, &coord_groups, req->group_id, error))
            fail_delete(rq, error);
        return;
    }
    kw_offset_delete_response_init(resp);
    coord_effects_init(&fx);
    if (take_known(rq, req, &known) < 0 ||
        group_shard_delete_offsets(coord_machine(g), &known, &rq->arena, resp, &fx) < 0 ||
        add_unknown(rq, req, &known, resp) < 0) {
        coord_effects_release(&fx);
        node_request_reject_no_memory(rq);
        return;
    }
    for (int32_t i = 0; i < resp->topics_count; i++)
        audit_deleted_offsets(rq, req->group_id, &resp->topics[i]);
    coord_respond(g, &fx, rq, resp, fail_delete);
}
