#include "coordinator/metadata/copy.h"

#include "coordinator/metadata/image_private.h"

size_t meta_mirrored_topics_count(const struct meta_image *image)
{
    return image->mirrors.topics_count;
}

const struct meta_mirrored_partition *meta_mirrored_partition(const struct meta_partition *p)
{
    const struct meta_mirrored *m = p->topic->mirrored;
    return m != NULL && (size_t)p->index < m->partitions_count ? &m->partitions[p->index] : NULL;
}

/* What describes the data. Durability, replication and the use of the disk are this cluster's. */
bool meta_mirror_copies_config(enum meta_topic_key key)
{
    switch (key) {
    case META_CLEANUP_POLICY:
    case META_COMPRESSION_GZIP_LEVEL:
    case META_COMPRESSION_LZ4_LEVEL:
    case META_COMPRESSION_TYPE:
    case META_COMPRESSION_ZSTD_LEVEL:
    case META_DELETE_RETENTION_MS:
    case META_DEAD_LETTER_QUEUE_ENABLE:
    case META_DELIVERY_DELAY_MS:
    case META_INDEX_INTERVAL_BYTES:
    case META_MAX_COMPACTION_LAG_MS:
    case META_MAX_DECOMPRESSED_MESSAGE_BYTES:
    case META_MAX_MESSAGE_BYTES:
    case META_TIMESTAMP_AFTER_MAX_MS:
    case META_TIMESTAMP_BEFORE_MAX_MS:
    case META_TIMESTAMP_TYPE:
    case META_MIN_CLEANABLE_DIRTY_RATIO:
    case META_MIN_COMPACTION_LAG_MS:
    case META_RETENTION_BYTES:
    case META_RETENTION_MS:
    case META_SEGMENT_BYTES:
    case META_SEGMENT_INDEX_BYTES:
    case META_SEGMENT_JITTER_MS:
    case META_SEGMENT_MS:
        return true;
    default:
        return false;
    }
}

/* caught_up alone does not decide: a mirror from before kvorum.version 13 has recorded only its
 * last lag, and a reversed mirror began with its records in place. */
bool meta_partition_is_first_copy(const struct meta_partition *p)
{
    const struct meta_mirrored_partition *s = p != NULL ? meta_mirrored_partition(p) : NULL;
    if (s == NULL || !meta_topic_is_copying(p->topic))
        return false;
    return meta_topic_is_from_backup(p->topic) ||
           (!s->caught_up && s->lag_records != 0 && s->rewind.epoch == 0);
}
