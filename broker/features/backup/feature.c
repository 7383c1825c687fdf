#include "broker/api/feature.h"
#include "broker/features/backup/backup.h"
#include "broker/features/tier/findings.h"
#include "broker/node/request/audit.h"
#include "coordinator/metadata/backup/backup_admin.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/tier/tier.h"

static void fill_scrub(const struct node *n, int64_t now_ms, Kvorum__StatusBackups *w)
{
    const struct node_finding_counts counts = node_finding_counts(n);
    const struct meta_scrub_cursor *at = &node_findings(n)->cursor;
    KC_SET(w, damaged_objects, counts.objects);
    KC_SET(w, lost_objects, counts.lost);
    KC_SET(w, damaged_backups, counts.backups);
    KC_SET(w, scrub_running, at->phase != META_SCRUB_IDLE);
    if (at->finished_ms > 0)
        KC_SET(w, scrub_age_ms,
               now_ms > at->finished_ms ? (uint64_t)(now_ms - at->finished_ms) : 0);
}

static void status(struct node_request *rq, Kvorum__StatusResponse *ret)
{
    struct node *n = rq->node;
    if (ret->bucket == NULL && meta_backup_last_sequence(n->image) == 0 &&
        meta_restore_running(n->image) == NULL)
        return;
    const struct meta_backup *complete = meta_backup_last_done(n->image, true);
    const struct meta_backup *done = meta_backup_last_done(n->image, false);
    const struct meta_backup *failed = meta_backup_last_failure(n->image);
    const struct meta_backup *running = meta_backup_active(n->image);
    const int64_t now_ms = node_wall_ms(n);
    Kvorum__StatusBackups *w = ret->backups = kb_arena_new(&rq->arena, Kvorum__StatusBackups);
    if (w == NULL)
        return;
    kvorum__status_backups__init(w);
    KC_SET(w, coordinator, meta_bucket_broker(n->image));
    fill_scrub(n, now_ms, w);
    if (complete != NULL) {
        KC_SET(w, last_sequence, complete->sequence);
        KC_SET(w, last_age_ms,
               now_ms > complete->started_ms ? (uint64_t)(now_ms - complete->started_ms) : 0);
        KC_SET(w, last_bytes, complete->totals.data_bytes);
    }
    if (running != NULL)
        KC_SET(w, running_sequence, running->sequence);
    if (done != NULL && done->totals.emptied > 0) {
        KC_SET(w, emptied_sequence, done->sequence);
        KC_SET(w, emptied_partitions, done->totals.emptied);
    }
    if (failed != NULL) {
        KC_SET(w, failed_sequence, failed->sequence);
        w->failure = failed->error;
    } else if (done != NULL && done->totals.missing > 0) {
        KC_SET(w, failed_sequence, done->sequence);
        w->failure = kb_arena_printf(&rq->arena, "it lacks %u partition%s", done->totals.missing,
                                     done->totals.missing == 1 ? "" : "s");
    }
}

static void audit_backup(const struct node_request *rq, struct kb_view body)
{
    struct kb_arena arena;
    ProtobufCMessage *message = NULL;
    kb_arena_init(&arena, META_RECORD_BYTES_MAX);
    if (kc_unpack(&kc__backup_record__descriptor, &arena, body, body.size, &message) == 0) {
        const Kc__BackupRecord *r = (const Kc__BackupRecord *)message;
        const char *event = r->state == META_BACKUP_FAILED ? "cancel_backup" : "remove_backup";
        node_audit(rq, r->state == META_BACKUP_RUNNING ? "create_backup" : event, "backup=%llu",
                   (unsigned long long)r->sequence);
    }
    kb_arena_release(&arena);
}

static void audit(const struct node_request *rq, const Kc__Record *r)
{
    if (r->kind_case == KC__RECORD__KIND_FOLDER)
        node_audit(rq, "new_folder", "folder=%016llx", (unsigned long long)r->folder->folder);
    else if (r->kind_case == KC__RECORD__KIND_BACKUP)
        audit_backup(rq, kc_view(&r->backup));
}

static const struct node_message_type messages[] = {
    NODE_DATA_CALL(BACKUP_CALL, node_backups_serve, BACKUP_RESULT, 2),
};

static const struct node_api apis[] = {
    {.key = KW_API_KVORUM_BACKUP,
     .access = {NODE_CHECK_IN_HANDLER, KW_ACL_DESCRIBE, KW_ACL_CLUSTER,
                "to create, verify or remove a backup, also Alter"},
     .handle = api_backup,
     .handle_locally = api_backup_locally,
     .timeout_ms = api_private_timeout_ms,
     .forward = true,
     .fail = api_private_fail},
    {0},
};

const struct node_feature node_backup_feature = {
    .tick = node_backups_tick,
    .stop = node_backups_stop,
    .cancel = node_backups_free,
    .decide[NODE_UPDATE_BACKUP] = meta_controller_backup_update,
    .apis = apis,
    .messages = messages,
    .messages_count = sizeof(messages) / sizeof(messages[0]),
    .status = status,
    .audit = audit,
};
