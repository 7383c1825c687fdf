#include "coordinator/metadata/bucket/folder_private.h"

#include "coordinator/metadata/backup/backup_private.h"
#include "coordinator/metadata/extension.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/cluster/field.h"

uint64_t meta_history_folder(const struct meta_image *image, size_t history)
{
    KB_ASSERT(history <= image->recoveries);
    if (image->new_folders[history] != 0)
        return image->new_folders[history];
    return history < image->recoveries ? image->previous_founding_ids[history] : image->founding_id;
}

uint64_t meta_bucket_folder(const struct meta_image *image)
{
    return meta_history_folder(image, image->recoveries);
}

size_t meta_folder_first_history(const struct meta_image *image)
{
    size_t history = image->recoveries;
    while (history > 0 && image->new_folders[history] == 0)
        history--;
    return history;
}

struct meta_folder_marker meta_folder_marker(const struct meta_image *image)
{
    return (struct meta_folder_marker){image->marker_generation, image->marker_token};
}

/* ---- replay ---- */

bool meta_folder_is_next_marker(const struct meta_image *image, const Kc__FolderRecord *r)
{
    return r->folder == meta_bucket_folder(image) && r->generation > 0 &&
           r->generation == image->marker_generation + 1;
}

static void forget_marker(struct meta_image *image)
{
    image->marker_generation = image->marker_token = 0;
}

static int apply_record(const struct meta_replay *replay)
{
    if (replay->record->kind_case != KC__RECORD__KIND_FOLDER)
        return -KB_EUNSUPPORTED;
    struct meta_image *image = replay->image;
    const Kc__FolderRecord *r = replay->record->folder;
    if (r->generation > 0) {
        if (replay->snapshot ? r->folder != meta_bucket_folder(image)
                             : !meta_folder_is_next_marker(image, r))
            return -KB_ECORRUPT;
        image->marker_generation = r->generation;
        image->marker_token = r->token;
        return 0;
    }
    if (r->folder == 0 || r->history > image->recoveries ||
        (!replay->snapshot && r->history != image->recoveries))
        return -KB_ECORRUPT;
    image->new_folders[r->history] = r->folder;
    forget_marker(image);
    meta_backups_recover(image);
    if (replay->delta != NULL)
        replay->delta->backups = true;
    return 0;
}

/* ---- records ---- */

static void emit_folder(uint64_t folder, size_t history, struct meta_folder_marker marker,
                        meta_emit_fn *emit, void *arg)
{
    Kc__FolderRecord r = KC__FOLDER_RECORD__INIT;
    KC_SET(&r, folder, folder);
    KC_SET(&r, history, (uint32_t)history);
    KC_SET(&r, generation, marker.generation);
    KC_SET(&r, token, marker.token);
    emit(arg, META_RECORD(FOLDER, .folder = &r));
}

void meta_folder_leave(const struct meta_image *image, uint64_t id, struct meta_result *result)
{
    KB_ASSERT(id != 0);
    emit_folder(id, image->recoveries, (struct meta_folder_marker){0}, meta_add_record,
                &result->records);
}

static void emit_section(const struct meta_image *image, enum meta_section section,
                         const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    if (section != META_AFTER_TOPICS)
        return;
    for (size_t i = 0; i <= image->recoveries; i++) {
        if (image->new_folders[i] != 0)
            emit_folder(image->new_folders[i], i, (struct meta_folder_marker){0}, emit, arg);
    }
    if (image->marker_generation > 0)
        emit_folder(meta_bucket_folder(image), 0, meta_folder_marker(image), emit, arg);
}

const struct meta_extension meta_bucket_extension = {
    .apply = apply_record,
    .recover = forget_marker,
    .emit = emit_section,
};
