#include "coordinator/metadata/registry/schema_ids.h"

#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/extension.h"
#include "coordinator/metadata/floor.h"
#include "coordinator/metadata/recover.h"
#include "proto/base/mutant.h"
#include "proto/base/siphash.h"
#include "proto/cluster/registry.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/error.h"

constexpr int64_t CLOCK_START_S = 1767225600; /* 2026-01-01 */
enum { CLOCK_PERIOD_S = 1 << 30 };            /* a wrong clock must not use up the ids */

int32_t meta_highest_schema_id(const struct meta_image *image)
{
    return image->highest_schema_id;
}

int32_t meta_highest_legacy_schema_id(const struct meta_image *image)
{
    return meta_kvorum_stored(image) >= META_STORED_V10 ? image->highest_legacy_schema_id
                                                        : INT32_MAX;
}

static int apply_record(const struct meta_replay *replay)
{
    if (replay->record->kind_case != KC__RECORD__KIND_SCHEMA_IDS)
        return -KB_EUNSUPPORTED;
    struct meta_image *image = replay->image;
    const Kc__SchemaIdsRecord *r = replay->record->schema_ids;
    if (r->highest < image->highest_schema_id || r->highest == 0)
        return -KB_ECORRUPT;
    image->highest_schema_id = r->highest;
    image->schema_ids_origin = r->origin;
    if (r->has_highest_legacy)
        image->highest_legacy_schema_id = r->highest_legacy;
    else if (meta_kvorum_stored(image) < META_STORED_V10)
        image->highest_legacy_schema_id = r->highest;
    return 0;
}

static Kc__Record record_of(Kc__SchemaIdsRecord *ids, int32_t highest, uint64_t origin)
{
    kc__schema_ids_record__init(ids);
    KC_SET(ids, highest, highest);
    KC_SET(ids, origin, origin);
    return *META_RECORD(SCHEMA_IDS, .schema_ids = ids);
}

static void emit_section(const struct meta_image *image, enum meta_section section,
                         const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    if (section != META_AFTER_TOPICS)
        return;
    Kc__SchemaIdsRecord ids;
    const Kc__Record record = record_of(&ids, image->highest_schema_id, image->schema_ids_origin);
    ids.highest_legacy = image->highest_legacy_schema_id;
    ids.has_highest_legacy = ids.highest_legacy > 0 && meta_kvorum_stored(image) >= META_STORED_V10;
    if (ids.highest > 0 && !KB_MUTANT("snapshot-forgets-schema-ids"))
        emit(arg, &record);
}

const struct meta_extension meta_registry_extension = {.apply = apply_record, .emit = emit_section};

/* Changes whenever ids may have been given that this metadata does not know: with each promotion
 * or restore of the topic, and each quorum recovery. 0 before the first. */
static uint64_t origin_of(const struct meta_image *image, const struct meta_partition *p)
{
    const struct meta_mirrored_partition *copy = meta_mirrored_partition(p);
    const uint64_t seed[2] = {(uint64_t)meta_recovery_epoch(image),
                              copy != NULL ? (uint64_t)copy->seal_epoch : 0};
    uint64_t hash[2];
    if (copy == NULL)
        return seed[0];
    kb_siphash(seed, kb_view_of(p->topic->id.bytes, sizeof(p->topic->id.bytes)), hash);
    return hash[0];
}

/* Two restores of one backup know nothing of each other, so only the time can part their ids. */
static int64_t skip_unknown_ids(int64_t highest, int64_t wall_ms)
{
    int64_t clock = (int64_t)((uint64_t)(wall_ms / 1000 - CLOCK_START_S) % CLOCK_PERIOD_S);
    int64_t least = highest + META_SCHEMA_IDS_GAP;
    if (KB_MUTANT("schemas-skip-without-clock"))
        return least;
    if (clock < least)
        clock += ((least - clock) / META_SCHEMA_IDS_GAP + 1) * META_SCHEMA_IDS_GAP;
    return clock;
}

int16_t meta_controller_schema_ids_update(struct meta_controller *c, const struct meta_update *u)
{
    const struct meta_image *image = c->image;
    const struct meta_partition *p =
        meta_topic_partition(meta_image_topic(image, KC_REGISTRY_TOPIC), 0);
    ProtobufCMessage *message = NULL;
    Kc__SchemaIdsRecord ids;
    if (kc_unpack(&kvorum__registry_ids_update__descriptor, u->arena, u->body, u->body.size,
                  &message) < 0)
        return KW_INVALID_REQUEST;
    const Kvorum__RegistryIdsUpdate *q = (const Kvorum__RegistryIdsUpdate *)message;
    if (p == NULL || p->leader != u->broker_id || p->leader_epoch != q->leader_epoch ||
        meta_topic_refuses_clients(p->topic))
        return KW_FENCED_LEADER_EPOCH;
    int64_t highest = q->highest > image->highest_schema_id ? q->highest : image->highest_schema_id;
    uint64_t origin = origin_of(image, p);
    /* Copied records may name schemas although _schemas was not copied with them. */
    bool came_without = image->highest_schema_id < META_SCHEMA_IDS_GAP &&
                        meta_mirrored_topics_count(image) > 0;
    if ((origin != image->schema_ids_origin || came_without) && !KB_MUTANT("schemas-no-skip"))
        highest = skip_unknown_ids(highest, u->wall_ms);
    highest += q->reserve != 0;
    const Kc__Record record = record_of(&ids, highest < INT32_MAX ? (int32_t)highest : INT32_MAX,
                                        origin);
    if (ids.highest > image->highest_schema_id)
        meta_records_add(&u->result->records, &record);
    (void)kc_pack(u->response, &ids.base);
    return KW_NONE;
}
