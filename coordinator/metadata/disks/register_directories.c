#include <string.h>

#include "coordinator/metadata/disks/register_directories_private.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/error.h"

/* Whether the broker has only one log directory, which also holds its metadata log. */
static bool is_plain(const struct meta_register_request *req)
{
    return req->directories_count == 0 ||
           (req->directories_count == 1 && kb_uuid_equal(&req->directories[0].id, &req->directory));
}

const char *meta_arrivals_check(const struct meta_register_request *req, int16_t *ret_error)
{
    bool has_online = req->directories_count == 0;
    *ret_error = KW_INVALID_REGISTRATION;
    if (req->directories_count > META_LIST_MAX / 2)
        return "the node has too many log directories";
    for (size_t i = 0; i < req->directories_count; i++) {
        const struct meta_directory_report *r = &req->directories[i];
        has_online |= !r->offline;
        if (r->path == NULL || r->path[0] == '\0' || (!r->offline && kb_uuid_is_zero(&r->id)))
            return "each log directory needs a path and an id";
        for (size_t k = 0; k < i && !kb_uuid_is_zero(&r->id); k++) {
            if (kb_uuid_equal(&r->id, &req->directories[k].id))
                return "two log directories have the same id; remove the copy from log.dirs";
        }
    }
    return has_online ? NULL : "all log directories are offline; mount or replace one";
}

static size_t position_of(const struct meta_arrivals *a, const struct kb_uuid *id)
{
    size_t i = 0;
    while (i < a->count && !kb_uuid_equal(&a->directories[i].id, id))
        i++;
    return i;
}

const struct meta_arrival *meta_arrival_find(const struct meta_arrivals *a,
                                             const struct kb_uuid *id)
{
    size_t i = position_of(a, id);
    return i < a->count ? &a->arrivals[i] : NULL;
}

const struct meta_arrival *meta_arrival_of_log(const struct meta_arrivals *a,
                                               const struct meta_log_report *log)
{
    if (a->req->directories_count == 0)
        return &a->arrivals[0];
    if (log->directory >= a->req->directories_count || a->req->directories[log->directory].offline)
        return NULL;
    return meta_arrival_find(a, &a->req->directories[log->directory].id);
}

const struct meta_arrival *meta_arrival_replacing(const struct meta_arrivals *a,
                                                  const struct meta_directory *old)
{
    for (size_t i = 0; old != NULL && old->path != NULL && i < a->count; i++) {
        const struct meta_arrival *x = &a->arrivals[i];
        if (x->is_new && x->report != NULL && x->report->path != NULL &&
            meta_path_equal(old->path, strlen(old->path), x->report->path))
            return x;
    }
    return NULL;
}

static void add_reported(struct meta_arrivals *a, const struct meta_broker *old,
                         const struct meta_directory_report *r)
{
    const struct meta_directory *known = meta_broker_directory(old, &r->id);
    bool same_boot = old != NULL && old->boot_id[0] != '\0' && a->req->boot_id != NULL &&
                     strcmp(old->boot_id, a->req->boot_id) == 0;
    bool restarted = old != NULL && old->incarnation != a->req->incarnation;
    /* The page cache survives a process, but not the failure or the unmounting of its disk. */
    bool cached = same_boot && (known == NULL || !known->failed);
    a->directories[a->count] = (struct meta_directory){
        .id = r->id,
        .path = kc_str(r->path),
        .last_unfenced_epoch = known != NULL ? known->last_unfenced_epoch : 0,
        .failed = r->offline};
    a->arrivals[a->count++] =
        (struct meta_arrival){.report = r->offline ? NULL : r,
                              .is_new = known == NULL,
                              .rolled_back = !r->offline && known != NULL && restarted &&
                                             r->previous_broker_epoch < known->last_unfenced_epoch,
                              .unclean = !r->clean && !cached};
}

/* A typing error in log.dirs must lose nothing, so a directory that is no longer listed stays on
 * record as offline. Only a node that has nothing of its former life starts over (rule 11.3). */
static void add_absent(struct meta_arrivals *a, const struct meta_broker *old)
{
    bool continues = !is_plain(a->req) && a->req->previous_broker_epoch > 0;
    for (size_t i = 0; i < a->count; i++)
        continues |= !a->arrivals[i].is_new;
    if (!continues || KB_MUTANT("unlisted-directory-counts-as-lost"))
        return;
    for (size_t i = 0; i < old->directories_count; i++) {
        const struct meta_directory *d = &old->directories[i];
        if (meta_arrival_find(a, &d->id) != NULL || meta_arrival_replacing(a, d) != NULL)
            continue;
        a->arrivals[a->count].emptied = true;
        a->directories[a->count++] =
            (struct meta_directory){.id = d->id,
                                    .path = d->path,
                                    .last_unfenced_epoch = d->last_unfenced_epoch,
                                    .failed = true};
    }
}

/* A new disk takes over the replicas at its path only in the registration that first records it.
 * If it has failed by then, it stays unknown until it works. */
static bool is_failed_replacement(const struct meta_broker *old,
                                  const struct meta_directory_report *r)
{
    if (old == NULL || !r->offline || meta_broker_directory(old, &r->id) != NULL)
        return false;
    for (size_t i = 0; i < old->directories_count; i++) {
        const char *path = old->directories[i].path;
        if (path != NULL && meta_path_equal(path, strlen(path), r->path))
            return true;
    }
    return false;
}

void meta_arrivals_init(struct meta_arrivals *a, const struct meta_image *image,
                        const struct meta_register_request *req)
{
    const struct meta_broker *old = meta_image_broker(image, req->broker_id);
    size_t capacity = req->directories_count + 1 + (old != NULL ? old->directories_count : 0);
    *a = (struct meta_arrivals){.req = req,
                                .only = {.id = req->directory,
                                         .clean = req->clean,
                                         .previous_broker_epoch = req->previous_broker_epoch,
                                         .creations_synced_index = req->creations_synced_index},
                                .directories = kb_new_array(struct meta_directory, capacity),
                                .arrivals = kb_new_array(struct meta_arrival, capacity)};
    if (req->directories_count == 0)
        add_reported(a, old, &a->only);
    for (size_t i = 0; i < req->directories_count; i++) {
        const struct meta_directory_report *r = &req->directories[i];
        if (!kb_uuid_is_zero(&r->id) && !is_failed_replacement(old, r))
            add_reported(a, old, r);
    }
    KB_ASSERT(a->count > 0);
    if (old != NULL)
        add_absent(a, old);
}

void meta_arrivals_note_replica(struct meta_arrivals *a, const struct kb_uuid *directory)
{
    size_t i = position_of(a, directory);
    if (i < a->count)
        a->arrivals[i].emptied = false;
}

void meta_arrivals_drop_emptied(struct meta_arrivals *a)
{
    size_t kept = 0;
    for (size_t i = 0; i < a->count; i++) {
        if (a->arrivals[i].emptied)
            continue;
        a->directories[kept] = a->directories[i];
        a->arrivals[kept++] = a->arrivals[i];
    }
    a->count = kept;
}

void meta_arrivals_release(struct meta_arrivals *a)
{
    a->directories = kb_free(a->directories);
    a->arrivals = kb_free(a->arrivals);
}
