/* Kvorum's own request about backups (proto/cluster/backup.proto). */
#include "broker/api/access/access.h"
#include "broker/api/log_dirs.h"
#include "broker/api/private_api.h"
#include "broker/features/backup/backup.h"
#include "broker/features/backup/former.h"
#include "broker/features/backup/needs.h"
#include "broker/features/backup/verify.h"
#include "broker/node/base/image.h"
#include "broker/node/controller/controller.h"
#include "broker/node/quorum/quorum.h"
#include "broker/features/tier/folder.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/backup/backup_admin.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/bucket.h"

enum { MISSING_MAX = 1000, GROUPS_NAMED = 10 };

static void reply(struct node_request *rq, Kvorum__BackupResponse *resp)
{
    resp->has_error = true;
    api_respond(rq, resp);
}

/* Responds if it returns false. */
static bool read_id(struct node_request *rq, const Kvorum__BackupRequest *req,
                    struct meta_backup_id *ret)
{
    if (meta_backup_id_parse(req->id, meta_bucket_folder(rq->node->image), ret) == 0)
        return true;
    api_private_fail(rq, KW_RESOURCE_NOT_FOUND, "That is not a backup's id. See: kvorum backup ls");
    return false;
}

/* ---- status and list ---- */

static Kvorum__BackupProgress *progress_of(struct node_request *rq,
                                           const struct node_backup_report *report)
{
    Kvorum__BackupProgress *p = kb_arena_new(&rq->arena, Kvorum__BackupProgress);
    if (p == NULL)
        return NULL;
    kvorum__backup_progress__init(p);
    KC_SET(p, sequence, report->sequence);
    KC_SET(p, partitions, report->partitions);
    KC_SET(p, partitions_done, report->partitions_done);
    KC_SET(p, uploaded_bytes, report->uploaded_bytes);
    KC_SET(p, pending_bytes, report->pending_bytes);
    /* The obstacle's text may name any topic, so only a cluster administrator sees it. */
    p->obstacle = node_allows_cluster(rq, KW_ACL_ALTER) ? kc_str(report->obstacle) : NULL;
    return p;
}

static void reply_with_state(struct node_request *rq, Kvorum__BackupResponse *resp)
{
    struct node *n = rq->node;
    const struct node_backup_report report = node_backup_report(n);
    KC_SET(resp, coordinator, meta_bucket_broker(n->image));
    resp->progress = report.sequence != 0 ? progress_of(rq, &report) : NULL;
    KC_SET(resp, removals, report.removals);
    KC_SET(resp, swept_removals, report.swept_removals);
    KC_SET(resp, collecting, report.swept_removals != report.removals);
    resp->collect_error = kc_str(report.collect_error);
    KC_SET(resp, applied_index, node_quorum_applied(n));
    KC_SET(resp, interval_ms, n->config.backup.interval_ms);
    KC_SET(resp, folder, meta_bucket_folder(n->image));
    KC_SET(resp, folder_mismatch, node_folder_mismatch(n) != NULL);
    KC_SET(resp, keep,
           (uint32_t)node_dynamic_config(n, "kvorum.backup.keep", n->config.backup.keep));
    reply(rq, resp);
}

static void report_status(struct node_request *rq)
{
    Kvorum__BackupResponse resp = KVORUM__BACKUP_RESPONSE__INIT;
    const struct meta_backup *all = NULL;
    resp.n_backups = meta_image_backups(rq->node->image, &all);
    resp.backups = kb_arena_calloc(&rq->arena, resp.n_backups, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < resp.n_backups; i++)
        resp.backups[i] = backup_summary_new(rq->node->image, &all[i], &rq->arena);
    reply_with_state(rq, &resp);
}

static void fail_by_bucket(struct node_request *rq, const char *why)
{
    api_private_fail(rq, KW_KAFKA_STORAGE_ERROR,
                     kb_arena_printf(&rq->arena, "The bucket cannot be read: %s", why));
}

static void on_listed(void *arg, const struct node_backup_listing *listing)
{
    Kvorum__BackupResponse resp = KVORUM__BACKUP_RESPONSE__INIT;
    resp.backups = listing->backups;
    resp.n_backups = listing->count;
    resp.unreadable = listing->unreadable;
    resp.n_unreadable = listing->unreadable_count;
    if (listing->error != NULL)
        fail_by_bucket(arg, listing->error);
    else
        reply_with_state(arg, &resp);
}

static void cancel_task(struct node_request *rq)
{
    (void)node_task_free(rq->op);
}

static void on_needs(void *arg, Kvorum__BackupResponse *resp)
{
    reply(arg, resp);
}

static void report_folders(struct node_request *rq, const Kvorum__BackupRequest *req)
{
    struct meta_backup_id id;
    if (!api_private_admit(rq, KW_ACL_ALTER, "The request") ||
        (req->id != NULL && !read_id(rq, req, &id)))
        return;
    node_request_attach(
        rq, node_backup_needs(node_root_task(rq->node), req->id != NULL ? &id : NULL, on_needs, rq),
        cancel_task);
}

/* ---- describe and verify ---- */

struct inspection {
    struct node_request *rq;
    const Kvorum__BackupCursor *cursor; /* NULL: describe */
    struct node_backup_load *load;
    struct node_backup_verify *verify;
    Kvorum__BackupSummary *summary; /* of the index that verify holds */
};

static void cancel_inspection(struct node_request *rq)
{
    const struct inspection *op = rq->op;
    (void)node_task_free(op->load);
    (void)node_task_free(op->verify);
}

static bool may_describe(const struct node_request *rq, const char *topic)
{
    return node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, kw_str_of(topic));
}

static void summarize_topic(const Kvorum__BackupTopic *from, Kvorum__BackupTopicSummary *t)
{
    kvorum__backup_topic_summary__init(t);
    t->name = from->name;
    t->has_missing = t->has_data_bytes = true;
    KC_SET(t, partitions, (uint32_t)from->n_partitions);
    for (size_t i = 0; i < from->n_partitions; i++) {
        t->missing += from->partitions[i]->missing != 0;
        t->data_bytes += from->partitions[i]->data_bytes;
    }
}

/* Lists in d the groups whose committed offset lies in the deleted range, as far as the client may
 * describe them. d is about a partition of t. */
static void name_passed_groups(struct node_request *rq, const Kvorum__BackupIndex *index,
                               const Kvorum__BackupTopic *t, Kvorum__BackupDeletion *d)
{
    d->groups = api_new_array(rq, ProtobufCBinaryData, GROUPS_NAMED);
    for (size_t i = 0; d->groups != NULL && i < index->n_groups && d->n_groups < GROUPS_NAMED;
         i++) {
        const Kvorum__BackupGroup *g = index->groups[i];
        int64_t offset = backup_group_offset(g, t, d->partition);
        if (offset >= d->start_offset && offset < d->end_offset &&
            node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP,
                        (struct kw_str){(const char *)g->id.data, (int32_t)g->id.len}))
            d->groups[d->n_groups++] = g->id;
    }
}

static void add_deletions(struct node_request *rq, const Kvorum__BackupIndex *index,
                          const Kvorum__BackupTopic *t, Kvorum__BackupResponse *resp)
{
    for (size_t i = 0; i < t->n_partitions && resp->n_deletions < MISSING_MAX; i++) {
        const Kvorum__BackupPartition *p = t->partitions[i];
        Kvorum__BackupDeletion *d = p->has_initial_start
                                        ? kb_arena_new(&rq->arena, Kvorum__BackupDeletion)
                                        : NULL;
        if (d == NULL)
            continue;
        kvorum__backup_deletion__init(d);
        d->topic = t->name;
        KC_SET(d, partition, (int32_t)i);
        KC_SET(d, start_offset, p->initial_start);
        KC_SET(d, end_offset, p->start_offset);
        KC_SET(d, emptied, p->manifest == NULL);
        name_passed_groups(rq, index, t, d);
        resp->deletions[resp->n_deletions++] = d;
    }
}

static void describe(struct node_request *rq, const Kvorum__BackupIndex *index)
{
    Kvorum__BackupResponse resp = KVORUM__BACKUP_RESPONSE__INIT;
    Kvorum__BackupSummary *summary = index->summary;
    Kvorum__BackupTopicSummary *topics = api_new_array(rq, Kvorum__BackupTopicSummary,
                                                       index->n_topics);
    resp.backups = &summary;
    resp.n_backups = 1;
    resp.topics = kb_arena_calloc(&rq->arena, index->n_topics, sizeof(void *));
    resp.missing = kb_arena_calloc(&rq->arena, MISSING_MAX, sizeof(void *));
    resp.deletions = kb_arena_calloc(&rq->arena, MISSING_MAX, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < index->n_topics; i++) {
        if (!may_describe(rq, index->topics[i]->name))
            continue;
        summarize_topic(index->topics[i], &topics[i]);
        resp.topics[resp.n_topics++] = &topics[i];
        add_deletions(rq, index, index->topics[i], &resp);
    }
    for (size_t i = 0; !rq->arena.failed && i < index->n_missing; i++) {
        if (resp.n_missing < MISSING_MAX &&
            (node_allows_cluster(rq, KW_ACL_ALTER) || may_describe(rq, index->missing[i]->topic)))
            resp.missing[resp.n_missing++] = index->missing[i];
    }
    reply(rq, &resp);
}

static void on_verified(void *arg, const Kvorum__BackupVerifyStep *step, const char *why)
{
    struct inspection *op = arg;
    Kvorum__BackupResponse resp = KVORUM__BACKUP_RESPONSE__INIT;
    if (step == NULL) {
        fail_by_bucket(op->rq, why);
        return;
    }
    Kvorum__BackupVerifyStep copy = *step;
    resp.verify = &copy;
    resp.backups = &op->summary;
    resp.n_backups = 1;
    reply(op->rq, &resp);
}

static void on_loaded(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct inspection *op = arg;
    op->load = NULL;
    if (error != KW_NONE) {
        api_private_fail(op->rq, error, why);
    } else if (op->cursor == NULL) {
        describe(op->rq, index->contents);
    } else {
        op->summary = index->contents->summary;
        op->verify = node_backup_verify(node_root_task(op->rq->node), index, op->cursor, NULL,
                                        on_verified, op);
    }
    (void)backup_index_unref(index);
}

static void inspect(struct node_request *rq, const Kvorum__BackupRequest *req,
                    const Kvorum__BackupCursor *cursor)
{
    struct inspection *op = kb_arena_new(&rq->arena, struct inspection);
    struct meta_backup_id id;
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    if (!read_id(rq, req, &id))
        return;
    *op = (struct inspection){.rq = rq, .cursor = cursor};
    op->load = node_backup_load(node_root_task(rq->node), id, on_loaded, op);
    node_request_attach(rq, op, cancel_inspection);
}

/* ---- removing a former backup ---- */

static void on_former_removed(void *arg, enum kw_error error, const char *why, bool more)
{
    Kvorum__BackupResponse resp = KVORUM__BACKUP_RESPONSE__INIT;
    resp.error = error;
    resp.message = kc_str(why);
    resp.has_collecting = resp.collecting = more;
    reply(arg, &resp);
}

/* False if it is not a former backup, and so the controller's to remove. */
static bool remove_former(struct node_request *rq, const Kvorum__BackupRequest *req)
{
    const struct meta_image *image = rq->node->image;
    struct meta_backup_id id;
    if (meta_backup_id_parse(req->id, meta_bucket_folder(image), &id) < 0 ||
        !meta_backup_is_former(image, id.bootstrap_id))
        return false;
    if (!api_private_admit(rq, KW_ACL_ALTER, "The request"))
        return true;
    if (meta_restore_uses_backup(image, id.bootstrap_id, id.sequence)) {
        api_private_fail(rq, KW_POLICY_VIOLATION, META_RESTORE_USES_BACKUP);
        return true;
    }
    node_audit(rq, "remove_backup", "backup=%s", req->id);
    node_request_attach(
        rq, node_backup_former_remove(node_root_task(rq->node), id, on_former_removed, rq),
        cancel_task);
    return true;
}

/* ---- at any broker ---- */

/* Responds if it returns false. */
static bool is_available(struct node_request *rq)
{
    const struct node *n = rq->node;
    if (!node_image_is(n, NODE_IMAGE_CAUGHT_UP))
        api_private_fail(rq, KW_BROKER_NOT_AVAILABLE, "The broker is still starting. Try again.");
    else if (kb_bucket_name(n->env) == NULL)
        api_private_fail(rq, KW_INVALID_CONFIG,
                         kb_arena_printf(&rq->arena,
                                         "Broker %d has no bucket. " META_BACKUP_SET_BUCKET,
                                         n->config.node_id));
    else
        return true;
    return false;
}

/* Responds if it returns true. A running backup can still be cancelled. */
static bool refuse_for_mismatch(struct node_request *rq)
{
    const char *why = node_folder_mismatch(rq->node);
    if (why == NULL || meta_backup_active(rq->node->image) != NULL)
        return false;
    api_private_fail(
        rq, KW_POLICY_VIOLATION,
        kb_arena_printf(&rq->arena, "On broker %d, %s", rq->node->config.node_id, why));
    return true;
}

bool api_backup_locally(struct node_request *rq)
{
    const Kvorum__BackupRequest *req = rq->message;
    if (!api_private_admit(rq, KW_ACL_DESCRIBE, "The request") || !is_available(rq))
        return true;
    switch (req->action_case) {
    case KVORUM__BACKUP_REQUEST__ACTION_CREATE:
        return refuse_for_mismatch(rq);
    case KVORUM__BACKUP_REQUEST__ACTION_LEAVE_FOLDER:
        return false;
    case KVORUM__BACKUP_REQUEST__ACTION_REMOVE:
        return refuse_for_mismatch(rq) || remove_former(rq, req);
    case KVORUM__BACKUP_REQUEST__ACTION_STATUS:
        report_status(rq);
        break;
    case KVORUM__BACKUP_REQUEST__ACTION_LIST:
        node_request_attach(rq, node_backup_list(node_root_task(rq->node), on_listed, rq),
                            cancel_task);
        break;
    case KVORUM__BACKUP_REQUEST__ACTION_FOLDERS:
        report_folders(rq, req);
        break;
    case KVORUM__BACKUP_REQUEST__ACTION_DESCRIBE:
        inspect(rq, req, NULL);
        break;
    case KVORUM__BACKUP_REQUEST__ACTION_VERIFY:
        if (api_private_admit(rq, KW_ACL_ALTER, "The request"))
            inspect(rq, req, req->verify);
        break;
    default:
        api_private_fail(rq, KW_INVALID_REQUEST,
                         "The request has no action that this broker knows.");
    }
    return true;
}

/* ---- at the active controller ---- */

static void leave_folder(struct node_request *rq, uint64_t folder, struct meta_result *result)
{
    const struct meta_image *image = meta_controller_image(node_controller_get(rq->node));
    if (folder == meta_bucket_folder(image))
        meta_folder_leave(image, kb_env_random_u64(rq->node->env) | 1, result);
}

/* Responds if it returns false. */
static bool decide(struct node_request *rq, const Kvorum__BackupRequest *req,
                   struct meta_result *result, struct meta_backup_verdict *ret)
{
    struct meta_controller *c = node_controller_get(rq->node);
    int64_t wall_ms = node_wall_ms(rq->node);
    struct meta_backup_id id;
    if (req->action_case == KVORUM__BACKUP_REQUEST__ACTION_CREATE && req->create->token != 0) {
        meta_controller_backup_create(
            c, &(struct meta_backup){.token = req->create->token, .full = req->create->full != 0},
            wall_ms, result, ret);
        return true;
    }
    if (req->action_case == KVORUM__BACKUP_REQUEST__ACTION_LEAVE_FOLDER) {
        leave_folder(rq, req->leave_folder, result);
        return true;
    }
    if (req->action_case != KVORUM__BACKUP_REQUEST__ACTION_REMOVE) {
        api_private_fail(rq, KW_INVALID_REQUEST, "The request has no action, or no token.");
        return false;
    }
    if (!read_id(rq, req, &id))
        return false;
    if (id.bootstrap_id != meta_bucket_folder(rq->node->image)) {
        api_private_fail(
            rq, KW_POLICY_VIOLATION,
            "Another cluster made this backup, and only that cluster can remove it. If "
            "it no longer exists and no restored topic reads its objects, delete its "
            "folder from the bucket.");
        return false;
    }
    meta_controller_backup_remove(c, id.sequence, wall_ms, result, ret);
    /* An earlier attempt, whose response was lost, has removed it. */
    if (ret->error == KW_RESOURCE_NOT_FOUND && rq->first_attempt_index != 0)
        ret->error = KW_NONE;
    return true;
}

void api_backup(struct node_request *rq)
{
    struct meta_controller *c = node_controller_get(rq->node);
    struct meta_result result = {0};
    struct meta_backup_verdict verdict = {0};
    const Kvorum__BackupRequest *req = rq->message;
    Kvorum__BackupResponse *resp = api_admin_begin(rq);
    if (resp == NULL || !api_private_admit(rq, KW_ACL_ALTER, "The request") ||
        !decide(rq, req, &result, &verdict))
        return;
    KC_SET(resp, error, verdict.error);
    KC_SET(resp, coordinator, meta_bucket_broker(meta_controller_image(c)));
    if (verdict.error != KW_NONE)
        resp->message = kb_arena_printf(&rq->arena, "%s", verdict.message);
    resp->backups = kb_arena_calloc(&rq->arena, 1, sizeof(void *));
    if (resp->backups != NULL && verdict.backup.sequence != 0) {
        resp->backups[resp->n_backups++] = backup_summary_new(meta_controller_image(c),
                                                              &verdict.backup, &rq->arena);
    }
    api_admin_submit(rq, rq->arena.failed ? -KB_ENOMEM : 0, &result, resp);
}
