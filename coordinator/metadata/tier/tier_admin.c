/* The controller's checks of what a leader has uploaded (rule 15.2). */
#include "coordinator/metadata/tier/tier_private.h"

#include "coordinator/metadata/bucket/folder_private.h"
#include "coordinator/metadata/update.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

enum { BODY_BYTES_MAX = 4096 };

/* A new object continues the old ones, or the log starts in it and they are gone. */
static bool is_contiguous(const struct meta_tier *old, const Kc__TierRecord *r)
{
    if (r->manifest == NULL || old->recoveries > 0)
        return true;
    if (r->appended_from < 0)
        return old->manifest != NULL && r->end_offset == old->end_offset;
    if (r->appended_from >= r->end_offset ||
        (old->manifest != NULL && r->appended_from < old->end_offset))
        return false;
    return r->start_offset >= r->appended_from ||
           (old->manifest != NULL && r->appended_from == old->end_offset);
}

static int16_t check_tier(const struct meta_image *image, int32_t sender, const Kc__TierRecord *r)
{
    struct kb_uuid id;
    if (kc_uuid_get(r->has_topic_id, &r->topic_id, &id) < 0)
        return KW_INVALID_REQUEST;
    const struct meta_partition *p = meta_image_partition(image, &id, r->partition);
    if (p == NULL)
        return KW_UNKNOWN_TOPIC_OR_PARTITION;
    if ((p->leader != sender || p->leader_epoch != r->leader_epoch) &&
        !KB_MUTANT("tier-deposed-leader-commits"))
        return KW_FENCED_LEADER_EPOCH;
    const struct meta_tier *old = meta_tier_state(p);
    if (r->sequence != old->sequence + 1)
        return KW_INVALID_UPDATE_VERSION;
    return meta_tier_may_follow(p, r) && is_contiguous(old, r) ? KW_NONE : KW_INVALID_REQUEST;
}

static int16_t check_cleanup(const struct meta_image *image, const Kc__TierCleanupRecord *r)
{
    const struct meta_cleanups *cleanups = &image->trash.cleanups;
    struct kb_uuid id;
    if (kc_uuid_get(r->has_topic_id, &r->topic_id, &id) < 0)
        return KW_INVALID_REQUEST;
    return meta_cleanups_find(cleanups, &id) < cleanups->count ? KW_NONE : KW_UNKNOWN_TOPIC_ID;
}

static int16_t check_bucket_id(const struct meta_image *image, uint64_t id)
{
    if (id == 0)
        return KW_INVALID_REQUEST;
    return image->bucket_id == 0 ? KW_NONE : KW_INVALID_UPDATE_VERSION;
}

static int16_t check_marker(const struct meta_image *image, const Kc__FolderRecord *r)
{
    return meta_folder_is_next_marker(image, r) ? KW_NONE : KW_INVALID_UPDATE_VERSION;
}

int16_t meta_controller_tier_update(struct meta_controller *c, const struct meta_update *u)
{
    ProtobufCMessage *message = NULL;
    int16_t error = KW_INVALID_REQUEST;
    if (kc_unpack(&kc__record__descriptor, u->arena, u->body, BODY_BYTES_MAX, &message) < 0)
        return error;
    const Kc__Record *record = (const Kc__Record *)message;
    if (record->kind_case == KC__RECORD__KIND_TIER)
        error = check_tier(c->image, u->broker_id, record->tier);
    else if (record->kind_case == KC__RECORD__KIND_TIER_CLEANUP)
        error = check_cleanup(c->image, record->tier_cleanup);
    else if (record->kind_case == KC__RECORD__KIND_BUCKET_ID)
        error = check_bucket_id(c->image, record->bucket_id);
    else if (record->kind_case == KC__RECORD__KIND_FOLDER)
        error = check_marker(c->image, record->folder);
    if (error == KW_NONE)
        meta_records_add(&u->result->records, record);
    return error;
}
