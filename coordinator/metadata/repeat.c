#include "coordinator/metadata/repeat.h"

#include "coordinator/metadata/extension.h"
#include "coordinator/metadata/image_private.h"
#include "coordinator/metadata/trash.h"
#include "proto/cluster/unpack.h"

static uint64_t created_index(const struct meta_topic *t)
{
    return t != NULL ? t->created_index : 0;
}

static uint64_t created_index_by_id(const struct meta_image *image,
                                    const ProtobufCBinaryData *field)
{
    struct kb_uuid id;
    if (kc_uuid_get(true, field, &id) < 0)
        return 0;
    const struct meta_topic *t = meta_image_topic_by_id(image, &id);
    return created_index(t != NULL ? t : meta_trash_find(image, &id));
}

/* Since which index the thing that the record changes has been there; 0 if that does not matter. */
static uint64_t target_index(const struct meta_image *image, const Kc__Record *r)
{
    switch (r->kind_case) {
    case KC__RECORD__KIND_TOPIC:
        return created_index_by_id(image, &r->topic->topic_id);
    case KC__RECORD__KIND_TOPIC_REMOVE:
        return created_index_by_id(image, &r->topic_remove->topic_id);
    case KC__RECORD__KIND_PARTITION:
        return created_index_by_id(image, &r->partition->topic_id);
    case KC__RECORD__KIND_CONFIG:
        return r->config->resource_type == META_RESOURCE_TOPIC
                   ? created_index(meta_image_topic(image, r->config->resource_name))
                   : 0;
    case KC__RECORD__KIND_ACL:
        return image->acls_changed_index;
    default:
        META_EACH_EXTENSION (changed_index) {
            uint64_t index = (*e)->changed_index(image, r);
            if (index != 0)
                return index;
        }
        return 0;
    }
}

bool meta_repeat_is_outdated(const struct meta_image *image, const struct meta_records *records,
                             uint64_t index)
{
    struct kb_arena arena;
    bool outdated = false;
    kb_arena_init(&arena, (size_t)4 * META_RECORD_BYTES_MAX);
    for (size_t i = 0; i < records->count && !outdated; i++) {
        ProtobufCMessage *record = NULL;
        outdated = kc_unpack(&kc__record__descriptor, &arena, meta_records_at(records, i),
                             META_RECORD_BYTES_MAX, &record) == 0 &&
                   target_index(image, (const Kc__Record *)record) > index;
        kb_arena_reset(&arena);
    }
    kb_arena_release(&arena);
    return outdated;
}
