/* Backups in the image: replay, queries and names. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "coordinator/metadata/backup/backup_admin.h"
#include "coordinator/metadata/backup/backup_private.h"
#include "coordinator/metadata/backup/restore_state_private.h"
#include "coordinator/metadata/bucket/folder_private.h"
#include "coordinator/metadata/backup/scrub_private.h"
#include "coordinator/metadata/extension.h"
#include "proto/base/err.h"
#include "proto/cluster/unpack.h"

struct meta_backups {
    struct meta_backup *items; /* by sequence */
    size_t count, capacity;
    uint64_t last_sequence;
};

static const struct meta_backups *backups_of(const struct meta_image *image)
{
    static const struct meta_backups none;
    return image->backups != NULL ? image->backups : &none;
}

const char *meta_backup_state_name(uint32_t state)
{
    static const char *const names[] = {"unknown",  "running", "written", "done",
                                        "removing", "removed", "failed"};
    return names[state <= META_BACKUP_FAILED ? state : 0];
}

/* ---- queries ---- */

size_t meta_image_backups(const struct meta_image *image, const struct meta_backup **ret)
{
    *ret = backups_of(image)->items;
    return backups_of(image)->count;
}

uint64_t meta_backup_last_sequence(const struct meta_image *image)
{
    return backups_of(image)->last_sequence;
}

static struct meta_backup *find(const struct meta_backups *all, uint64_t sequence)
{
    for (size_t i = all->count; i > 0 && all->items[i - 1].sequence >= sequence; i--) {
        if (all->items[i - 1].sequence == sequence)
            return &all->items[i - 1];
    }
    return NULL;
}

const struct meta_backup *meta_backup_find(const struct meta_image *image, uint64_t sequence)
{
    return find(backups_of(image), sequence);
}

static const struct meta_backup *active(const struct meta_backups *all)
{
    const struct meta_backup *last = all->count > 0 ? &all->items[all->count - 1] : NULL;
    return last != NULL && last->state <= META_BACKUP_WRITTEN ? last : NULL;
}

const struct meta_backup *meta_backup_active(const struct meta_image *image)
{
    return active(backups_of(image));
}

bool meta_backup_is_complete(const struct meta_image *image, const struct meta_backup *b)
{
    return b->totals.missing == 0 && meta_backup_damage(image, b->sequence) == 0;
}

const struct meta_backup *meta_backup_last_done(const struct meta_image *image, bool complete)
{
    for (size_t i = backups_of(image)->count; i > 0; i--) {
        const struct meta_backup *b = &backups_of(image)->items[i - 1];
        if (b->state == META_BACKUP_DONE && (!complete || meta_backup_is_complete(image, b)))
            return b;
    }
    return NULL;
}

const struct meta_backup *meta_backup_last_failure(const struct meta_image *image)
{
    for (size_t i = backups_of(image)->count; i > 0; i--) {
        const struct meta_backup *b = &backups_of(image)->items[i - 1];
        if (b->state == META_BACKUP_DONE || b->state == META_BACKUP_FAILED)
            return b->state == META_BACKUP_FAILED ? b : NULL;
    }
    return NULL;
}

bool meta_backup_is_former(const struct meta_image *image, uint64_t bootstrap_id)
{
    for (size_t i = meta_folder_first_history(image); i < image->recoveries; i++) {
        if (meta_history_folder(image, i) == bootstrap_id)
            return true;
    }
    return false;
}

uint64_t meta_backup_origin_id(const struct meta_image *image)
{
    return meta_history_folder(image, meta_folder_first_history(image));
}

bool meta_backup_is_unwritten(const struct meta_image *image, uint64_t sequence)
{
    const struct meta_backup *b = meta_backup_find(image, sequence);
    return sequence > meta_backup_last_sequence(image) ||
           (b != NULL && b->state == META_BACKUP_FAILED);
}

/* ---- records ---- */

Kc__BackupRecord meta_backup_record(const struct meta_backup *b)
{
    Kc__BackupRecord r = KC__BACKUP_RECORD__INIT;
    KC_SET(&r, sequence, b->sequence);
    KC_SET(&r, state, b->state);
    KC_SET(&r, token, b->token);
    KC_SET(&r, full, b->full);
    KC_SET(&r, started_ms, b->started_ms);
    KC_SET(&r, finished_ms, b->finished_ms);
    KC_SET(&r, attempt, b->attempt);
    KC_SET(&r, topics, b->totals.topics);
    KC_SET(&r, partitions, b->totals.partitions);
    KC_SET(&r, groups, b->totals.groups);
    KC_SET(&r, missing, b->totals.missing);
    KC_SET(&r, data_bytes, b->totals.data_bytes);
    KC_SET(&r, uploaded_bytes, b->totals.uploaded_bytes);
    KC_SET(&r, index_bytes, b->totals.index_bytes);
    r.has_shortened = r.has_emptied = b->totals.shortened > 0;
    r.shortened = b->totals.shortened;
    r.emptied = b->totals.emptied;
    r.error = b->error;
    return r;
}

struct meta_backup meta_backup_of_record(const Kc__BackupRecord *r)
{
    return (struct meta_backup){
        .sequence = r->sequence,
        .state = (enum meta_backup_state)r->state,
        .token = r->token,
        .full = r->full,
        .started_ms = r->started_ms,
        .finished_ms = r->finished_ms,
        .attempt = r->attempt,
        .totals = {r->topics, r->partitions, r->groups, r->missing, r->data_bytes,
                   r->uploaded_bytes, r->index_bytes, r->shortened, r->emptied},
        .error = r->error,
    };
}

void meta_backup_emit(const struct meta_backup *b, meta_emit_fn *emit, void *arg)
{
    Kc__BackupRecord backup = meta_backup_record(b);
    struct kb_buf body = {0};
    (void)kc_pack(&body, &backup.base);
    emit(arg, META_RECORD(BACKUP, .backup = {body.size, body.data}));
    kb_buf_release(&body);
}

static void emit_backups(const struct meta_image *image, meta_emit_fn *emit, void *arg)
{
    const struct meta_backups *all = backups_of(image);
    const struct meta_backup last = {.sequence = all->last_sequence, .state = META_BACKUP_REMOVED};
    for (size_t i = 0; i < all->count; i++)
        meta_backup_emit(&all->items[i], emit, arg);
    if (last.sequence > 0 && find(all, last.sequence) == NULL)
        meta_backup_emit(&last, emit, arg);
}

/* ---- replay ---- */

static struct meta_backup copy_of(struct meta_backup b)
{
    b.error = b.state == META_BACKUP_FAILED ? kb_strdup(b.error) : NULL;
    return b;
}

static void append(struct meta_backups *all, struct meta_backup b)
{
    kb_array_reserve(all->items, all->count, all->capacity);
    all->items[all->count++] = copy_of(b);
}

static struct meta_backups *backups_copy(const struct meta_backups *from)
{
    if (from == NULL)
        return NULL;
    struct meta_backups *to = kb_new(struct meta_backups);
    to->last_sequence = from->last_sequence;
    for (size_t i = 0; i < from->count; i++)
        append(to, from->items[i]);
    return to;
}

static struct meta_backups *backups_free(struct meta_backups *all)
{
    if (all == NULL)
        return NULL;
    for (size_t i = 0; i < all->count; i++)
        (void)kb_free(all->items[i].error);
    (void)kb_free(all->items);
    return kb_free(all);
}

void meta_backups_recover(struct meta_image *image)
{
    image->backups = backups_free(image->backups);
    meta_scrub_forget_backups(image);
}

bool meta_backup_may_move(enum meta_backup_state from, uint32_t to)
{
    return (from < META_BACKUP_REMOVED && to == from + 1) ||
           (from == META_BACKUP_RUNNING && to == META_BACKUP_FAILED);
}

static void drop_ended(struct meta_backups *all, const Kc__BackupRecord *r)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct meta_backup *b = &all->items[i];
        if (b->state == META_BACKUP_REMOVED ||
            (b->state == META_BACKUP_FAILED && r->state == b->state && b->sequence < r->sequence))
            (void)kb_free(b->error);
        else
            all->items[kept++] = *b;
    }
    all->count = kept;
}

static int apply(struct meta_backups *all, const Kc__BackupRecord *r, bool snapshot)
{
    struct meta_backup *old = find(all, r->sequence);
    if (r->state < META_BACKUP_RUNNING || r->state > META_BACKUP_FAILED ||
        r->sequence > INT64_MAX || (r->state == META_BACKUP_FAILED && r->error == NULL))
        return -KB_ECORRUPT;
    if (old != NULL) {
        if (!meta_backup_may_move(old->state, r->state))
            return -KB_ECORRUPT;
        *old = copy_of(meta_backup_of_record(r));
    } else {
        if (r->sequence <= all->last_sequence || active(all) != NULL ||
            (!snapshot && r->state != META_BACKUP_RUNNING))
            return -KB_ECORRUPT;
        all->last_sequence = r->sequence;
        append(all, meta_backup_of_record(r));
    }
    if (r->state >= META_BACKUP_REMOVED)
        drop_ended(all, r);
    return 0;
}

static int apply_backup(struct meta_image *image, uint64_t index, struct kb_view body,
                        bool snapshot, struct meta_delta *delta)
{
    struct kb_arena arena;
    ProtobufCMessage *record = NULL;
    if (image->backups == NULL)
        image->backups = kb_new(struct meta_backups);
    kb_arena_init(&arena, META_RECORD_BYTES_MAX);
    int r = kc_unpack(&kc__backup_record__descriptor, &arena, body, META_RECORD_BYTES_MAX, &record);
    r = r < 0 ? -KB_ECORRUPT : apply(image->backups, (const Kc__BackupRecord *)record, snapshot);
    kb_arena_release(&arena);
    if (r == 0 && delta != NULL)
        delta->backups = true;
    return r;
}

/* ---- names ---- */

void meta_backup_id_format(struct meta_backup_id id, char ret[META_BACKUP_ID_SIZE])
{
    (void)snprintf(ret, META_BACKUP_ID_SIZE, "%016" PRIx64 "-%" PRIu64, id.bootstrap_id,
                   id.sequence);
}

int meta_backup_id_parse(const char *text, uint64_t own_bootstrap_id, struct meta_backup_id *ret)
{
    enum { HEX_DIGITS = 16, DIGITS_MAX = 18 };
    struct meta_backup_id id = {.bootstrap_id = own_bootstrap_id};
    if (text == NULL)
        return -KB_EINVAL;
    if (strspn(text, "0123456789abcdefABCDEF") == HEX_DIGITS && text[HEX_DIGITS] == '-') {
        id.bootstrap_id = strtoull(text, NULL, 16);
        text += HEX_DIGITS + 1;
    }
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > DIGITS_MAX || text[digits] != '\0')
        return -KB_EINVAL;
    id.sequence = strtoull(text, NULL, 10);
    *ret = id;
    return 0;
}

void meta_backup_key_prefix(uint64_t bootstrap_id, char ret[META_BACKUP_KEY_SIZE])
{
    (void)snprintf(ret, META_BACKUP_KEY_SIZE, "%016" PRIx64 "/catalog/", bootstrap_id);
}

void meta_backup_key_format(const struct meta_backup_key *key, char ret[META_BACKUP_KEY_SIZE])
{
    meta_backup_key_prefix(key->id.bootstrap_id, ret);
    size_t at = strlen(ret);
    at += (size_t)snprintf(ret + at, META_BACKUP_KEY_SIZE - at, "%020" PRIu64, key->id.sequence);
    size_t left = META_BACKUP_KEY_SIZE - at;
    if (key->file == META_BACKUP_SUMMARY)
        (void)snprintf(ret + at, left, ".summary");
    else
        (void)snprintf(ret + at, left, "-%016" PRIx64 ".%s", key->attempt,
                       key->file == META_BACKUP_INDEX ? "index" : "pins");
}

/* The parts are read leniently, because the text must equal what they format to. */
int meta_backup_key_parse(const char *text, struct meta_backup_key *ret)
{
    char formatted[META_BACKUP_KEY_SIZE];
    struct meta_backup_key key = {.id.bootstrap_id = strtoull(text, NULL, 16)};
    const char *slash = strrchr(text, '/');
    char *rest = NULL;
    if (slash == NULL)
        return -KB_EINVAL;
    key.id.sequence = strtoull(slash + 1, &rest, 10);
    if (*rest == '-') {
        key.attempt = strtoull(rest + 1, &rest, 16);
        key.file = strcmp(rest, ".index") == 0 ? META_BACKUP_INDEX : META_BACKUP_PINS;
    }
    meta_backup_key_format(&key, formatted);
    if (strcmp(formatted, text) != 0)
        return -KB_EINVAL;
    *ret = key;
    return 0;
}

/* ---- hooks, also of the scrub and of restores ---- */

static int apply_record(const struct meta_replay *r)
{
    switch (r->record->kind_case) {
    case KC__RECORD__KIND_BACKUP:
        return apply_backup(r->image, r->index, kc_view(&r->record->backup), r->snapshot, r->delta);
    case KC__RECORD__KIND_SCRUB:
        return meta_scrub_apply(r->image, kc_view(&r->record->scrub));
    case KC__RECORD__KIND_RESTORE:
        return meta_restore_apply(r->image, r->index, kc_view(&r->record->restore), r->snapshot,
                                  r->delta);
    default:
        return -KB_EUNSUPPORTED;
    }
}

static void emit_section(const struct meta_image *image, enum meta_section section,
                         const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    if (section != META_AFTER_TOPICS)
        return;
    emit_backups(image, emit, arg);
    meta_scrub_emit(image, emit, arg);
    meta_restores_emit(image, emit, arg);
}

static void copy_all(struct meta_image *to, const struct meta_image *from)
{
    to->backups = backups_copy(from->backups);
    to->scrub = meta_scrub_copy(from->scrub);
    to->restores = meta_restores_copy(from->restores);
}

static void release_all(struct meta_image *image)
{
    (void)backups_free(image->backups);
    (void)meta_scrub_free(image->scrub);
    (void)meta_restores_free(image->restores);
}

const struct meta_extension meta_backup_extension = {
    .apply = apply_record,
    .recover = meta_backups_recover,
    .emit = emit_section,
    .copy = copy_all,
    .release = release_all,
};
