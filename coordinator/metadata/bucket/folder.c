#include "coordinator/metadata/bucket/folder_private.h"

#include "coordinator/metadata/backup/backup_private.h"
#include "coordinator/metadata/controller.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"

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
    return image->folder_marker;
}

/* ---- replay ---- */

bool meta_folder_is_next_marker(const struct meta_image *image, const Kc__FolderRecord *r)
{
    return r->folder == meta_bucket_folder(image) && r->generation > 0 &&
           r->generation == image->folder_marker.generation + 1;
}

int meta_folder_apply(struct meta_image *image, const Kc__FolderRecord *r, bool snapshot,
                      struct meta_delta *delta)
{
    if (r->generation > 0) {
        if (snapshot ? r->folder != meta_bucket_folder(image)
                     : !meta_folder_is_next_marker(image, r))
            return -KB_ECORRUPT;
        image->folder_marker = (struct meta_folder_marker){r->generation, r->token};
        return 0;
    }
    if (r->folder == 0 || r->history > image->recoveries ||
        (!snapshot && r->history != image->recoveries))
        return -KB_ECORRUPT;
    image->new_folders[r->history] = r->folder;
    image->folder_marker = (struct meta_folder_marker){0};
    meta_backups_recover(image);
    if (delta != NULL)
        delta->backups = true;
    return 0;
}

/* ---- records ---- */

static Kc__Record record_of(Kc__FolderRecord *r, uint64_t folder, size_t history,
                            struct meta_folder_marker marker)
{
    Kc__Record record = KC__RECORD__INIT;
    kc__folder_record__init(r);
    r->has_folder = r->has_history = r->has_generation = r->has_token = true;
    r->folder = folder;
    r->history = (uint32_t)history;
    r->generation = marker.generation;
    r->token = marker.token;
    record.kind_case = KC__RECORD__KIND_FOLDER;
    record.folder = r;
    return record;
}

void meta_folder_leave(const struct meta_image *image, uint64_t id, struct meta_result *result)
{
    Kc__FolderRecord r;
    const Kc__Record record = record_of(&r, id, image->recoveries, (struct meta_folder_marker){0});
    KB_ASSERT(id != 0);
    meta_records_add(&result->records, &record);
}

void meta_folders_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg)
{
    Kc__FolderRecord r;
    Kc__Record record;
    for (size_t i = 0; i <= image->recoveries; i++) {
        record = record_of(&r, image->new_folders[i], i, (struct meta_folder_marker){0});
        if (r.folder != 0)
            emit(arg, &record);
    }
    record = record_of(&r, meta_bucket_folder(image), 0, image->folder_marker);
    if (r.generation > 0)
        emit(arg, &record);
}
