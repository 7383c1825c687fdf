#include "coordinator/metadata/backup/backup_admin.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "coordinator/metadata/backup/backup_private.h"
#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/update.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/error.h"

__attribute__((format(printf, 3, 4))) static void
refuse(struct meta_backup_verdict *v, enum kw_error error, const char *format, ...)
{
    va_list args;
    v->error = (int16_t)error;
    va_start(args, format);
    (void)vsnprintf(v->message, sizeof(v->message), format, args);
    va_end(args);
}

static void add_record(struct meta_result *result, const struct meta_backup *b)
{
    meta_backup_emit(b, meta_add_record, &result->records);
}

void meta_controller_backup_create(struct meta_controller *c, const struct meta_backup *wanted,
                                   int64_t wall_ms, struct meta_result *result,
                                   struct meta_backup_verdict *ret)
{
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(c->image, &all);
    int32_t without = meta_broker_without(c->image, META_ABILITY_BUCKET);
    const struct meta_backup *running = meta_backup_active(c->image);
    *ret = (struct meta_backup_verdict){0};
    for (size_t i = 0; wanted->token != 0 && i < count; i++) {
        if (all[i].token == wanted->token) {
            ret->backup = all[i];
            return;
        }
    }
    if (without >= 0 && wanted->token != 0) { /* a scheduled one fails, and so is seen */
        refuse(ret, KW_INVALID_CONFIG, "Broker %d has no bucket. " META_BACKUP_SET_BUCKET, without);
    } else if (running != NULL) {
        ret->backup = *running;
        refuse(ret, KW_CONCURRENT_TRANSACTIONS,
               "Backup %" PRIu64 " is still running. Wait for it, or cancel it with: kvorum backup "
               "rm %" PRIu64,
               running->sequence, running->sequence);
    } else if (count >= META_BACKUPS_MAX) {
        refuse(ret, KW_POLICY_VIOLATION,
               "The cluster has %d backups, which is the limit. Remove some with: kvorum backup rm",
               META_BACKUPS_MAX);
    } else {
        ret->backup = (struct meta_backup){.sequence = meta_backup_last_sequence(c->image) + 1,
                                           .state = META_BACKUP_RUNNING,
                                           .token = wanted->token,
                                           .full = wanted->full,
                                           .started_ms = wall_ms};
        add_record(result, &ret->backup);
    }
}

void meta_controller_backup_remove(struct meta_controller *c, uint64_t sequence, int64_t wall_ms,
                                   struct meta_result *result, struct meta_backup_verdict *ret)
{
    const struct meta_backup *b = meta_backup_find(c->image, sequence);
    *ret = (struct meta_backup_verdict){0};
    if (b == NULL) {
        refuse(ret, KW_RESOURCE_NOT_FOUND, META_BACKUP_NOT_FOUND);
        return;
    }
    ret->backup = *b;
    if (b->state == META_BACKUP_WRITTEN) {
        refuse(ret, KW_CONCURRENT_TRANSACTIONS, "The backup is about to finish. Try again.");
    } else if (b->state == META_BACKUP_RUNNING) {
        ret->backup.state = META_BACKUP_FAILED;
        ret->backup.finished_ms = wall_ms;
        ret->backup.error = kc_str("an operator cancelled it");
        add_record(result, &ret->backup);
    } else if (meta_restore_uses_backup(c->image, meta_bucket_folder(c->image), sequence)) {
        refuse(ret, KW_POLICY_VIOLATION, META_RESTORE_USES_BACKUP);
    } else if (b->state == META_BACKUP_DONE) {
        ret->backup.state = META_BACKUP_REMOVING;
        add_record(result, &ret->backup);
    }
}

static void move(const struct meta_backup *old, const struct meta_backup *wanted, int64_t wall_ms,
                 struct meta_result *result)
{
    char error[META_BACKUP_ERROR_BYTES];
    struct meta_backup b = *old;
    b.state = wanted->state;
    if (old->state == META_BACKUP_RUNNING)
        b.finished_ms = wall_ms;
    if (b.state == META_BACKUP_WRITTEN) {
        b.attempt = wanted->attempt;
        b.totals = wanted->totals;
    } else if (b.state == META_BACKUP_FAILED) {
        (void)snprintf(error, sizeof(error), "%s", wanted->error != NULL ? wanted->error : "");
        b.error = error;
    }
    add_record(result, &b);
}

int16_t meta_controller_backup_update(struct meta_controller *c, const struct meta_update *u)
{
    ProtobufCMessage *message = NULL;
    struct meta_backup_verdict verdict = {0};
    if (kc_unpack(&kc__backup_record__descriptor, u->arena, u->body, u->body.size, &message) < 0)
        return KW_INVALID_REQUEST;
    const Kc__BackupRecord *wanted = (const Kc__BackupRecord *)message;
    const struct meta_backup *old = meta_backup_find(c->image, wanted->sequence);
    if (wanted->state == META_BACKUP_RUNNING &&
        wanted->sequence == meta_backup_last_sequence(c->image) + 1) {
        meta_controller_backup_create(c, &(struct meta_backup){0}, u->wall_ms, u->result, &verdict);
    } else if (old != NULL && meta_backup_may_move(old->state, wanted->state)) {
        const struct meta_backup next = meta_backup_of_record(wanted);
        if (next.state == META_BACKUP_REMOVING)
            meta_controller_backup_remove(c, old->sequence, u->wall_ms, u->result, &verdict);
        else
            move(old, &next, u->wall_ms, u->result);
    }
    return verdict.error;
}

static void export_configs(const struct meta_resource_configs *from,
                           void (*emit)(void *, const Kc__Record *), void *arg)
{
    Kc__ConfigRecord config = KC__CONFIG_RECORD__INIT;
    KC_SET(&config, resource_type, from->type);
    config.resource_name = from->name;
    for (size_t i = 0; i < from->configs.count; i++) {
        config.name = from->configs.entries[i].name;
        config.value = from->configs.entries[i].value;
        emit(arg, META_RECORD(CONFIG, .config = &config));
    }
}

/* A snapshot's record without a user says that there are no credentials. */
struct sink {
    void (*emit)(void *, const Kc__Record *);
    void *arg;
};
static void export_user(void *arg, const Kc__Record *r)
{
    const struct sink *to = arg;
    if (r->scram->user != NULL)
        to->emit(to->arg, r);
}

void meta_backup_export(const struct meta_image *image,
                        void (*emit)(void *arg, const Kc__Record *r), void *arg)
{
    for (size_t i = 0; i < image->resources_count; i++) {
        const struct meta_resource_configs *r = &image->resources[i];
        if (r->type != META_RESOURCE_BROKER || r->name[0] == '\0')
            export_configs(r, emit, arg);
    }
    meta_scram_emit(&image->scram, export_user, &(struct sink){emit, arg});
    meta_quotas_emit(&image->quotas, emit, arg);
    for (size_t i = 0; i < image->acls.count; i++) {
        struct meta_acl_record r;
        emit(arg, meta_acl_record_fill(&r, image->acls.entries[i], false));
    }
}
