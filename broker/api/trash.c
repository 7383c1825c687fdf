#include "broker/api/trash.h"

#include <stdckdint.h>

#include "broker/node/base/defaults.h"
#include "broker/api/access/access.h"
#include "broker/api/log_dirs.h"
#include "broker/api/private_api.h"
#include "broker/node/base/controller_settings.h"
#include "broker/node/base/image.h"
#include "broker/node/controller/controller.h"
#include "broker/node/partition/trash.h"
#include "broker/node/request/quota.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/config/settings.h"
#include "coordinator/metadata/deletion.h"
#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/remote.h"
#include "coordinator/metadata/retention_pause.h"
#include "proto/cluster/trash.pb-c.h"
#include "replication/log/dir/trash.h"
#include "replication/log/ranges.h"

enum {
    INSPECTION_WAIT_MS = 600000,
    LIVE_TOPICS_MAX = 64,
    PURGE_TOPICS_MAX = 2 * META_TRASH_TOPICS_MAX,
};

/* A broker must not promise a time in the trash that the controller does not give. */
static uint64_t retention_in_effect(const struct node *n)
{
    static const char key[] = "kvorum.trash.retention.ms";
    int32_t node_id = -1;
    int64_t ms = 0;
    const char *value = node_setting_in_effect(n, key, &node_id)->value;
    if (node_id == n->config.node_id)
        return node_trash_retention_ms(n);
    (void)meta_parse_long(value != NULL ? value : meta_setting(key).info.default_value, &ms);
    ms = (int64_t)node_trash_default_ms(n, (uint64_t)ms);
    return (uint64_t)meta_broker_config_long(n->image, node_id, key, ms);
}

struct meta_trash_period api_trash_period(struct node *n)
{
    struct meta_trash_period p = {.deleted_ms = node_latest_ms(n)};
    uint64_t ms = retention_in_effect(n);
    if (ckd_add(&p.expires_ms, p.deleted_ms, ms))
        p.expires_ms = INT64_MAX;
    return p;
}

/* ---- at any broker ---- */

/* NULL if the arena refuses. */
static Kvorum__TrashRange *describe_range(struct node_request *rq, int64_t from, int64_t to)
{
    Kvorum__TrashRange *ret = kb_arena_new(&rq->arena, Kvorum__TrashRange);
    if (ret == NULL)
        return NULL;
    kvorum__trash_range__init(ret);
    KC_SET(ret, from_offset, from);
    KC_SET(ret, to_offset, to);
    return ret;
}

static size_t uncordoned_brokers(const struct meta_image *image)
{
    size_t count = 0;
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        const struct meta_broker *b = meta_image_broker_at(image, i);
        count += !b->controller_only && !meta_broker_cordoned(image, b->id);
    }
    return count;
}

static void describe_deleted(struct node_request *rq, const struct meta_partition *p,
                             size_t uncordoned, Kvorum__TrashPartition *ret)
{
    const struct meta_image *image = rq->node->image;
    KC_SET(ret, replication_factor, (uint32_t)meta_trash_replication(p));
    KC_SET(ret, possible_replicas, (uint32_t)uncordoned);
    ret->has_in_bucket = ret->in_bucket = meta_partition_tier(p) != NULL;
    ret->removed = api_new_array(rq, int32_t, p->replicas_count);
    for (size_t i = 0; ret->removed != NULL && i < p->replicas_count; i++) {
        if (meta_trash_replica_removed(image, p, i))
            ret->removed[ret->n_removed++] = p->replicas[i];
        else
            ret->possible_replicas += meta_broker_cordoned(image, p->replicas[i]);
    }
}

/* An only replica has led since the topic's last restore, so a log without such an epoch is a copy
 * from an earlier deletion. Only a restore that accepts a loss takes it. */
static bool is_outdated(const struct log_trash_entry *e, const struct meta_partition *p)
{
    return p->replicas_count == 1 && p->last_unclean_epoch >= p->topic->restored_epoch &&
           e->found_epoch >= 0 && e->found_epoch < p->topic->restored_epoch;
}

static void describe_partition(struct node_request *rq, const struct meta_partition *p,
                               Kvorum__TrashPartition *ret)
{
    const struct log_trash_entry *e = NULL;
    for (size_t i = 0; e == NULL && i < rq->node->dirs_count; i++) {
        if (rq->node->dirs[i].state == NODE_DIR_ONLINE)
            e = log_trash_find(rq->node->dirs[i].store, &p->topic->id, p->index);
    }
    kvorum__trash_partition__init(ret);
    ret->n_replicas = p->replicas_count;
    ret->replicas = p->replicas;
    ret->eligible = api_new_array(rq, int32_t, p->replicas_count);
    for (size_t i = 0; ret->eligible != NULL && i < p->replicas_count; i++) {
        if (meta_partition_in_isr(p, p->replicas[i]) || meta_partition_in_elr(p, p->replicas[i]))
            ret->eligible[ret->n_eligible++] = p->replicas[i];
    }
    ret->has_restoring = ret->restoring = meta_partition_is_restoring(p);
    if ((size_t)p->index < p->topic->strays_count)
        ret->stray = p->topic->strays[p->index];
    ret->has_size_bytes = e != NULL && e->state == LOG_TRASH_KEPT;
    /* An outdated copy lacks offsets, but which ones is unknown. */
    if (ret->has_size_bytes && is_outdated(e, p))
        ret->corrupt = describe_range(rq, 0, 0);
    ret->size_bytes = e != NULL ? e->size_bytes : 0;
    /* The replica's log had not diverged at the reversal, so it has no tail to keep and lacks
     * nothing. */
    ret->has_size_bytes |= p->topic->is_tail && ret->n_eligible == 0;
    /* The topic is not deleted, or its log is still on the way to the trash. */
    const struct node_partition *local = node_partition_find_any(rq->node, &p->topic->id, p->index);
    if (local == NULL)
        return;
    struct node_partition_status status = node_partition_status(local);
    if (status.to_trash || !status.leaving) {
        KC_SET(ret, size_bytes, node_partition_size_bytes(local));
    }
    if (status.leaving || !node_partition_is_open(local))
        return;
    struct log_range range;
    KC_SET(ret, end_offset, node_partition_usable_end(local));
    ret->has_deleted_end = status.deleted_end > 0;
    ret->deleted_end = status.deleted_end;
    ret->has_started_empty = ret->started_empty = status.deleted_end < 0;
    if (node_partition_corrupt_range(local, 0, &range))
        ret->corrupt = describe_range(rq, range.from, range.to);
}

/* NULL if the client may not know of it, or the arena refuses. */
static Kvorum__TrashTopic *describe_topic(struct node_request *rq, const struct meta_topic *t)
{
    if (!node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, kw_str_of(t->name)) &&
        !node_allows_cluster(rq, KW_ACL_DELETE))
        return NULL;
    Kvorum__TrashTopic *ret = kb_arena_new(&rq->arena, Kvorum__TrashTopic);
    Kvorum__TrashPartition *items = api_new_array(rq, Kvorum__TrashPartition, t->partitions_count);
    Kvorum__TrashPartition **list = kb_arena_calloc(&rq->arena, t->partitions_count,
                                                    sizeof(void *));
    if (rq->arena.failed)
        return NULL;
    kvorum__trash_topic__init(ret);
    KC_SET(ret, topic_id, kc_uuid_field(&t->id));
    ret->name = t->name;
    ret->has_restored = ret->restored = t->restored_epoch > 0;
    KC_SET(ret, deleted_ms, t->deleted_ms);
    KC_SET(ret, expires_ms, t->expires_ms);
    ret->n_partitions = t->partitions_count;
    ret->partitions = list;
    ret->has_unfinished = ret->unfinished = meta_topic_awaits_backup(t);
    int64_t retention_ms = meta_topic_retention_ms(rq->node->image, t);
    ret->has_retention_pause_ms = t->expires_ms != 0 && retention_ms != META_KEEP_ALL;
    ret->retention_pause_ms = meta_retention_pause_for(rq->node->image, retention_ms);
    size_t uncordoned = uncordoned_brokers(rq->node->image);
    for (size_t i = 0; i < t->partitions_count; i++) {
        list[i] = &items[i];
        describe_partition(rq, t->partitions[i], list[i]);
        if (t->expires_ms != 0)
            describe_deleted(rq, t->partitions[i], uncordoned, list[i]);
    }
    return ret;
}

static void list_trash(struct node_request *rq, const Kvorum__TrashList *req)
{
    struct node *n = rq->node;
    struct meta_trash_period period = api_trash_period(n);
    size_t count = req->only_live ? 0 : meta_trash_count(n->image);
    Kvorum__TrashResponse resp = KVORUM__TRASH_RESPONSE__INIT;
    resp.topics = kb_arena_calloc(&rq->arena, count, sizeof(void *));
    resp.live = kb_arena_calloc(&rq->arena, req->n_live, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < count; i++) {
        Kvorum__TrashTopic *item = describe_topic(rq, meta_trash_at(n->image, i));
        if (item != NULL)
            resp.topics[resp.n_topics++] = item;
    }
    for (size_t i = 0; !rq->arena.failed && i < req->n_live && i < LIVE_TOPICS_MAX; i++) {
        const struct meta_topic *t = meta_image_topic(n->image, req->live[i]);
        Kvorum__TrashTopic *item = t != NULL ? describe_topic(rq, t) : NULL;
        if (item != NULL)
            resp.live[resp.n_live++] = item;
    }
    KC_SET(&resp, retention_ms, period.expires_ms - period.deleted_ms);
    KC_SET(&resp, short_of_space, node_trash_is_short_of_space(n));
    api_respond(rq, &resp);
}

static void describe_stray(struct node_request *rq, const struct log_stray *s,
                           Kvorum__TrashStray *ret)
{
    kvorum__trash_stray__init(ret);
    ret->name = s->name;
    KC_SET(ret, partition, s->facts.partition);
    KC_SET(ret, last_epoch, s->facts.last_epoch);
    KC_SET(ret, topic_id, kc_uuid_field(&s->facts.topic_id));
    KC_SET(ret, start_offset, s->facts.start_offset);
    KC_SET(ret, end_offset, s->facts.end_offset);
    KC_SET(ret, corrupt_count, s->facts.corrupt_count);
    ret->corrupt = kb_arena_calloc(&rq->arena, LOG_STRAY_RANGES_MAX, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < s->facts.corrupt_count && i < LOG_STRAY_RANGES_MAX;
         i++)
        ret->corrupt[ret->n_corrupt++] = describe_range(rq, s->facts.corrupt[i].from,
                                                        s->facts.corrupt[i].to);
}

static void respond_inspected(struct node_request *rq, const void *arg, bool fresh)
{
    const Kvorum__TrashInspect *req = arg;
    Kvorum__TrashResponse resp = KVORUM__TRASH_RESPONSE__INIT;
    Kvorum__TrashStray *items = api_new_array(rq, Kvorum__TrashStray, req->n_strays);
    resp.strays = kb_arena_calloc(&rq->arena, req->n_strays, sizeof(void *));
    if (!fresh || api_scan_error(rq->node) < 0) {
        api_private_fail(
            rq, KW_KAFKA_STORAGE_ERROR,
            "The broker cannot read its data directory. Check the disk and the broker's log.");
        return;
    }
    for (size_t i = 0; i < req->n_strays && !rq->arena.failed; i++) {
        struct node_dir *d = NULL;
        const struct log_stray *s = api_stray_log(rq->node, req->strays[i], &d);
        if (s == NULL || !s->has_facts)
            continue;
        describe_stray(rq, s, &items[i]);
        KC_SET(&items[i], directory_id, kc_uuid_field(&d->id));
        resp.strays[resp.n_strays++] = &items[i];
    }
    api_respond(rq, &resp);
}

static void inspect_strays(struct node_request *rq, const Kvorum__TrashInspect *req)
{
    if (!api_private_admit(rq, KW_ACL_ALTER, "Restoring a stray log"))
        return;
    for (size_t i = 0; i < req->n_strays; i++) {
        for (size_t k = 0; k < rq->node->dirs_count; k++)
            node_storage_mark_for_inspection(&rq->node->dirs[k], req->strays[i]);
    }
    api_after_scan(rq, INSPECTION_WAIT_MS, respond_inspected, req);
}

bool api_trash_locally(struct node_request *rq)
{
    const Kvorum__TrashRequest *req = rq->message;
    if (req->kind_case == KVORUM__TRASH_REQUEST__KIND__NOT_SET)
        api_private_fail(rq, KW_INVALID_REQUEST,
                         "The request has no action that this broker knows.");
    else if (req->kind_case == KVORUM__TRASH_REQUEST__KIND_LIST)
        list_trash(rq, req->list);
    else if (req->kind_case == KVORUM__TRASH_REQUEST__KIND_INSPECT)
        inspect_strays(rq, req->inspect);
    else
        return false;
    return true;
}

/* ---- at the active controller ---- */

struct command {
    struct node_request *rq;
    struct meta_controller *c;
    struct meta_result result;
    struct kw_str why;
};

static int16_t refuse(struct command *k, int16_t error, const char *why)
{
    k->why = kw_str_of(why);
    return error;
}

static bool may_delete(const struct node_request *rq, const struct meta_topic *t)
{
    return node_allows_cluster(rq, KW_ACL_DELETE) ||
           node_authorize(rq, KW_ACL_DELETE, KW_ACL_TOPIC, kw_str_of(t->name));
}

static int16_t purge(struct command *k, const Kvorum__TrashPurge *req)
{
    const struct meta_image *image = meta_controller_image(k->c);
    struct kb_uuid *ids = api_new_array(k->rq, struct kb_uuid, req->n_topic_ids);
    if (ids == NULL || req->n_topic_ids > PURGE_TOPICS_MAX)
        return refuse(k, KW_POLICY_VIOLATION,
                      "The request names too many topics. Send several requests.");
    for (size_t i = 0; i < req->n_topic_ids; i++) {
        if (kc_uuid_get(true, &req->topic_ids[i], &ids[i]) < 0)
            return refuse(k, KW_INVALID_REQUEST, "A topic id has 16 bytes.");
        const struct meta_topic *live = meta_image_topic_by_id(image, &ids[i]);
        const struct meta_topic *t = live != NULL ? live : meta_trash_find(image, &ids[i]);
        if (t != NULL && !may_delete(k->rq, t))
            return refuse(k, KW_TOPIC_AUTHORIZATION_FAILED,
                          "Erasing a topic needs the Delete permission on it.");
        if (live != NULL && !req->live)
            return refuse(k, KW_INVALID_REQUEST, "The topic has been restored meanwhile.");
    }
    return meta_controller_purge(k->c, ids, req->n_topic_ids, &k->rq->arena, &k->result, &k->why);
}

/* Under another name, the records come under that name's ACLs. */
static int16_t restore(struct command *k, const Kvorum__TrashRestore *req)
{
    struct kb_uuid id;
    if (kc_uuid_get(req->has_topic_id, &req->topic_id, &id) < 0 || req->name == NULL)
        return refuse(k, KW_INVALID_REQUEST, "The request needs a topic id and a name.");
    const struct meta_topic *t = meta_trash_find(meta_controller_image(k->c), &id);
    if (!api_may_create_topic(k->rq, kw_str_of(req->name)) ||
        (t != NULL && !may_delete(k->rq, t)) ||
        (t != NULL && strcmp(t->name, req->name) != 0 &&
         !node_authorize(k->rq, KW_ACL_READ, KW_ACL_TOPIC, kw_str_of(t->name))))
        return refuse(k, KW_TOPIC_AUTHORIZATION_FAILED,
                      "Restoring needs Delete on the deleted topic and Create on its new name. If "
                      "the name changes, it also needs Read on the deleted topic.");
    const struct meta_trash_restore q = {id, req->name, node_latest_ms(k->rq->node),
                                         req->accept_loss};
    return meta_controller_restore(k->c, &q, &k->rq->arena, &k->result, &k->why);
}

static int16_t restore_strays(struct command *k, const Kvorum__TrashRestoreStrays *req)
{
    struct meta_stray_source *sources = api_new_array(k->rq, struct meta_stray_source,
                                                      req->n_strays);
    if (req->name == NULL || sources == NULL)
        return refuse(k, KW_INVALID_REQUEST, "The request needs a name and stray logs.");
    if (!node_authorize_cluster(k->rq, KW_ACL_ALTER))
        return refuse(k, KW_CLUSTER_AUTHORIZATION_FAILED,
                      "Restoring a stray log needs the Alter permission on the cluster.");
    if (!api_may_create_topic(k->rq, kw_str_of(req->name)))
        return refuse(k, KW_TOPIC_AUTHORIZATION_FAILED,
                      "Restoring a stray log needs the Create permission on the new topic.");
    for (size_t i = 0; i < req->n_strays; i++) {
        const Kvorum__TrashStray *s = req->strays[i];
        if (s->name == NULL || !log_stray_name_is_valid(s->name))
            return refuse(k, KW_INVALID_REQUEST, "That is not the name of a stray log.");
        sources[i] =
            (struct meta_stray_source){s->partition, s->node_id, s->last_epoch, s->name, {{0}}};
        (void)kc_uuid_get(s->has_directory_id, &s->directory_id, &sources[i].directory);
    }
    return meta_controller_restore_strays(k->c, req->name, sources, req->n_strays, &k->rq->arena,
                                          &k->result, &k->why);
}

void api_trash(struct node_request *rq)
{
    struct command k = {.rq = rq,
                        .c = node_controller_get(rq->node),
                        .result = {.mutations = node_quota_mutations(rq)}};
    const Kvorum__TrashRequest *req = rq->message;
    Kvorum__TrashResponse *resp = api_admin_begin(rq);
    if (resp == NULL)
        return;
    if (meta_controller_scanning(k.c)) {
        node_request_retry_later(rq);
        return;
    }
    resp->has_error = 1;
    if (req->kind_case == KVORUM__TRASH_REQUEST__KIND_PURGE)
        resp->error = purge(&k, req->purge);
    else if (req->kind_case == KVORUM__TRASH_REQUEST__KIND_RESTORE)
        resp->error = restore(&k, req->restore);
    else if (req->kind_case == KVORUM__TRASH_REQUEST__KIND_RESTORE_STRAYS)
        resp->error = restore_strays(&k, req->restore_strays);
    else
        resp->error = refuse(&k, KW_INVALID_REQUEST,
                             "The controller does not handle this action. Send it to a broker.");
    resp->message = kc_str(api_text(rq, k.why));
    api_admin_submit(rq, rq->arena.failed ? -KB_ENOMEM : 0, &k.result, resp);
}
