#include "broker/features/backup/index.h"

#include <stdlib.h>

#include "coordinator/metadata/backup/scrub.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"
#include "replication/tier/name.h"

enum { FORMAT_VERSION = 1, MAGIC_AT = 2, CRC_AT = 8, TRAILER_BYTES = 12 };

static const char *magic_of(enum meta_backup_file file)
{
    return file == META_BACKUP_INDEX ? "KVBIDX" : "KVBSUM";
}

void backup_file_finish(struct kb_buf *packed, enum meta_backup_file file)
{
    uint8_t trailer[TRAILER_BYTES];
    kb_put_be16(trailer, FORMAT_VERSION);
    memcpy(trailer + MAGIC_AT, magic_of(file), CRC_AT - MAGIC_AT);
    kb_buf_append(packed, trailer, CRC_AT);
    kb_put_be32(trailer + CRC_AT, kb_crc32c(0, packed->data, packed->size));
    kb_buf_append(packed, trailer + CRC_AT, TRAILER_BYTES - CRC_AT);
}

static int unpack(struct kb_view bytes, enum meta_backup_file file, struct kb_arena *arena,
                  ProtobufCMessage **ret)
{
    if (bytes.size < TRAILER_BYTES)
        return -KB_ECORRUPT;
    struct kb_view body = kb_view_of(bytes.data, bytes.size - TRAILER_BYTES);
    const uint8_t *trailer = body.data + body.size;
    if ((kb_get_be32(trailer + CRC_AT) != kb_crc32c(0, body.data, body.size + CRC_AT) &&
         !KB_MUTANT("catalog-crc-ignored")) ||
        memcmp(trailer + MAGIC_AT, magic_of(file), CRC_AT - MAGIC_AT) != 0)
        return -KB_ECORRUPT;
    if (kb_get_be16(trailer) != FORMAT_VERSION)
        return -KB_EUNSUPPORTED;
    return kc_unpack(file == META_BACKUP_INDEX ? &kvorum__backup_index__descriptor
                                               : &kvorum__backup_summary__descriptor,
                     arena, body, SIZE_MAX, ret);
}

/* ---- checks ---- */

static bool summary_is_valid(const Kvorum__BackupSummary *s, struct meta_backup_id id)
{
    char text[META_BACKUP_ID_SIZE];
    meta_backup_id_format(id, text);
    return s != NULL && s->bootstrap_id == id.bootstrap_id && s->sequence == id.sequence &&
           s->id != NULL && strcmp(s->id, text) == 0 && s->cluster_id != NULL &&
           s->state == META_BACKUP_DONE && s->index_bytes <= BACKUP_INDEX_BYTES_MAX;
}

static bool is_topic_id(bool has, const ProtobufCBinaryData *field)
{
    struct kb_uuid id;
    return kc_uuid_get(has, field, &id) == 0 && !kb_uuid_is_zero(&id);
}

static bool epochs_are_valid(const Kvorum__BackupPartition *p)
{
    if (p->n_tiered_epochs != p->n_tiered_epoch_starts)
        return false;
    for (size_t i = 0; i < p->n_tiered_epochs; i++) {
        if (p->tiered_epochs[i] <= (i > 0 ? p->tiered_epochs[i - 1] : -1) ||
            p->tiered_epochs[i] > p->leader_epoch ||
            p->tiered_epoch_starts[i] < (i > 0 ? p->tiered_epoch_starts[i - 1] : 0))
            return false;
    }
    return true;
}

bool backup_partition_is_valid(const Kvorum__BackupPartition *p)
{
    if (p->start_offset < 0 || p->end_offset < p->start_offset || p->leader_epoch < 0 ||
        p->last_epoch < -1 || p->last_epoch > p->leader_epoch || !epochs_are_valid(p) ||
        p->tiered_bytes > p->data_bytes || (p->missing && p->end_offset != 0) || p->has_saved_end ||
        p->later_manifest != NULL || p->initial_start < 0 || p->initial_start > p->start_offset)
        return false;
    if (p->has_tiered_end && (p->tiered_end <= p->start_offset || p->tiered_end > p->end_offset))
        return false;
    if (p->has_tiered_end != (p->tiered_manifest != NULL) ||
        (p->has_tiered_end && !tier_name_is_safe(p->tiered_manifest)))
        return false;
    if (p->start_offset == p->end_offset)
        return p->manifest == NULL;
    return p->manifest != NULL && tier_name_is_safe(p->manifest);
}

static bool topic_is_valid(const Kvorum__BackupTopic *t, size_t partitions)
{
    if (t->name == NULL || meta_topic_name_check(t->name, strlen(t->name), NULL) < 0 ||
        meta_topic_name_internal(t->name) || !is_topic_id(t->has_topic_id, &t->topic_id) ||
        t->replication_factor < 1 || t->replication_factor > META_REPLICAS_MAX || partitions < 1 ||
        partitions > META_PARTITIONS_MAX)
        return false;
    for (size_t i = 0; i < t->n_configs; i++) {
        if (t->configs[i]->name == NULL || t->configs[i]->value == NULL)
            return false;
    }
    for (size_t i = 0; i < t->n_partitions; i++) {
        if (!backup_partition_is_valid(t->partitions[i]))
            return false;
    }
    return true;
}

bool backup_group_is_valid(const Kvorum__BackupGroup *g)
{
    for (size_t i = 0; i < g->n_topics; i++) {
        const Kvorum__BackupGroup__Topic *t = g->topics[i];
        if (!is_topic_id(t->has_topic_id, &t->topic_id) || t->n_offsets != t->n_partitions ||
            t->n_metadata != t->n_partitions)
            return false;
        for (size_t k = 0; k < t->n_partitions; k++) {
            if (t->partitions[k] < 0 || t->offsets[k] < 0 || t->metadata[k].len > META_TEXT_MAX)
                return false;
        }
    }
    return g->has_id && g->id.len <= META_TEXT_MAX;
}

static int id_order(const void *a, const void *b)
{
    return kb_uuid_compare(a, b);
}

static bool topics_are_valid(const Kvorum__BackupIndex *index)
{
    struct kb_uuid *ids = kb_new_array(struct kb_uuid, index->n_topics);
    bool valid = true;
    for (size_t i = 0; valid && i < index->n_topics; i++) {
        const Kvorum__BackupTopic *t = index->topics[i];
        valid = topic_is_valid(t, t->n_partitions) &&
                (i == 0 || strcmp(index->topics[i - 1]->name, t->name) < 0);
        (void)kc_uuid_get(t->has_topic_id, &t->topic_id, &ids[i]);
    }
    qsort(ids, index->n_topics, sizeof(*ids), id_order);
    for (size_t i = 1; valid && i < index->n_topics; i++)
        valid = !kb_uuid_equal(&ids[i - 1], &ids[i]);
    (void)kb_free(ids);
    return valid;
}

static bool index_is_valid(const Kvorum__BackupIndex *index)
{
    for (size_t i = 0; i < index->n_groups; i++) {
        if (!backup_group_is_valid(index->groups[i]))
            return false;
    }
    for (size_t i = 0; i < index->n_missing; i++) {
        if (index->missing[i]->topic == NULL || index->missing[i]->reason == NULL)
            return false;
    }
    for (size_t i = 0; i < index->n_records; i++) {
        Kc__Record__KindCase kind = index->records[i]->kind_case;
        if (kind != KC__RECORD__KIND_SCRAM && kind != KC__RECORD__KIND_ACL &&
            kind != KC__RECORD__KIND_QUOTA && kind != KC__RECORD__KIND_CONFIG)
            return false;
    }
    return index->next_producer_id >= 0 && index->n_notes == 0 && topics_are_valid(index);
}

/* ---- parsing ---- */

int backup_index_parse(struct kb_view bytes, const struct meta_backup_key *key,
                       struct kb_arena *arena, Kvorum__BackupIndex **ret)
{
    ProtobufCMessage *message = NULL;
    int r = unpack(bytes, META_BACKUP_INDEX, arena, &message);
    if (r < 0)
        return r;
    Kvorum__BackupIndex *index = (Kvorum__BackupIndex *)message;
    if (!summary_is_valid(index->summary, key->id) || index->summary->attempt != key->attempt ||
        !index_is_valid(index))
        return -KB_ECORRUPT;
    *ret = index;
    return 0;
}

int backup_summary_parse(struct kb_view bytes, struct meta_backup_id id, struct kb_arena *arena,
                         Kvorum__BackupSummary **ret)
{
    ProtobufCMessage *message = NULL;
    int r = unpack(bytes, META_BACKUP_SUMMARY, arena, &message);
    if (r < 0)
        return r;
    if (!summary_is_valid((const Kvorum__BackupSummary *)message, id))
        return -KB_ECORRUPT;
    *ret = (Kvorum__BackupSummary *)message;
    return 0;
}

int backup_label_parse(struct kb_view bytes, struct kb_arena *arena,
                       const Kvorum__BackupTopic **ret)
{
    ProtobufCMessage *message = NULL;
    int r = bytes.size > 0
                ? kc_unpack(&kvorum__backup_topic__descriptor, arena, bytes, SIZE_MAX, &message)
                : -KB_ECORRUPT;
    if (r < 0)
        return r;
    const Kvorum__BackupTopic *t = (const Kvorum__BackupTopic *)message;
    if (t->n_partitions > 0 || !topic_is_valid(t, t->partition_count))
        return -KB_ECORRUPT;
    *ret = t;
    return 0;
}

static int name_order(const void *name, const void *topic)
{
    return strcmp(name, (*(Kvorum__BackupTopic *const *)topic)->name);
}

const Kvorum__BackupTopic *backup_index_topic(const Kvorum__BackupIndex *index, const char *name)
{
    if (index->n_topics == 0)
        return NULL;
    Kvorum__BackupTopic *const *found = bsearch(name, index->topics, index->n_topics,
                                                sizeof(void *), name_order);
    return found != NULL ? *found : NULL;
}

int64_t backup_group_offset(const Kvorum__BackupGroup *g, const Kvorum__BackupTopic *t,
                            int32_t partition)
{
    for (size_t i = 0; i < g->n_topics; i++) {
        const Kvorum__BackupGroup__Topic *of = g->topics[i];
        if (!kb_view_equal(kc_view(&of->topic_id), kc_view(&t->topic_id)))
            continue;
        for (size_t k = 0; k < of->n_partitions; k++) {
            if (of->partitions[k] == partition)
                return of->offsets[k];
        }
    }
    return -1;
}

Kvorum__BackupSummary *backup_summary_new(const struct meta_image *image,
                                          const struct meta_backup *b, struct kb_arena *arena)
{
    char id[META_BACKUP_ID_SIZE];
    Kvorum__BackupSummary *s = kb_arena_new(arena, Kvorum__BackupSummary);
    if (s == NULL)
        return NULL;
    kvorum__backup_summary__init(s);
    s->has_state = s->has_scheduled = true;
    s->has_started_ms = s->has_topics = s->has_partitions = s->has_groups = s->has_missing = true;
    s->has_data_bytes = s->has_uploaded_bytes = s->has_attempt = s->has_index_bytes = true;
    s->has_finished_ms = b->state != META_BACKUP_RUNNING;
    KC_SET(s, bootstrap_id, meta_bucket_folder(image));
    KC_SET(s, origin_id, meta_backup_origin_id(image));
    KC_SET(s, sequence, b->sequence);
    meta_backup_id_format((struct meta_backup_id){s->bootstrap_id, s->sequence}, id);
    s->id = kb_arena_printf(arena, "%s", id);
    s->cluster_id = kb_arena_printf(arena, "%s", meta_image_cluster_id(image));
    s->state = b->state;
    s->scheduled = b->token == 0;
    s->started_ms = b->started_ms;
    s->finished_ms = b->finished_ms;
    s->error = b->error != NULL ? kb_arena_printf(arena, "%s", b->error) : NULL;
    s->topics = b->totals.topics;
    s->partitions = b->totals.partitions;
    s->groups = b->totals.groups;
    s->missing = b->totals.missing;
    s->shortened = b->totals.shortened;
    s->has_shortened = s->shortened > 0;
    s->damaged = meta_backup_damage(image, b->sequence);
    s->has_damaged = s->damaged > 0;
    s->data_bytes = b->totals.data_bytes;
    s->uploaded_bytes = b->totals.uploaded_bytes;
    s->attempt = b->attempt;
    s->index_bytes = b->totals.index_bytes;
    return arena->failed ? NULL : s;
}
