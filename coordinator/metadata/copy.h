#ifndef META_COPY_H
#define META_COPY_H

/* A topic whose records come from another cluster or from a backup. The core reads this state to
 * decide who may write and what a replica keeps. Only mirror/ changes it. */

#include "coordinator/metadata/topic_config.h"

enum meta_mirrored_state {
    META_MIRRORED_COPYING = 0,
    META_MIRRORED_PROMOTING = 1, /* still copying, until the polling broker says that it is ready */
    META_MIRRORED_SEALING = 2,   /* nothing is copied any more; there is no way back */
    META_MIRRORED_WRITABLE = 3,  /* every partition has been sealed */
};
struct meta_mirror_halt {
    char *reason; /* a stable word; NULL = not halted */
    char *message;
};
struct meta_source_epoch {
    int32_t leader_epoch; /* of the local leader that committed the entry */
    int32_t source_epoch;
    int64_t offset;
};
/* How a reversal made an existing partition a copy (rule 14.31). */
struct meta_rewind {
    int32_t epoch; /* 0: it did not. Otherwise records of lower leader epochs end at `offset` */
    int64_t offset;
    struct kb_uuid tail_topic_id; /* the topic in the trash that gets the rest; zero = none */
    int64_t kept_below; /* the source never had earlier records, so such a start deletes nothing */
};
struct meta_mirrored_partition {
    struct meta_source_epoch *epochs; /* in the order of their commits */
    size_t epochs_count;
    struct meta_mirror_halt halt;
    int64_t source_end; /* these three as a leader recorded them last; -1 = never */
    int64_t lag_records;
    int64_t source_ms;
    int64_t complete_as_of_ms; /* at first, when the partition was created */
    /* The copy has caught up at least once; reported from kvorum.version 13 on. */
    bool caught_up;
    /* The leader epoch that began when copying stopped; -1 before. The mirror wrote only in lower
     * epochs, and the seal and clients write only from it on. */
    int32_t seal_epoch;
    bool sealed; /* a leader has reported it. An unclean election may still lose the seal */
    /* With `sealed`: the log end offset and last stable offset before the seal; 0 = unknown. */
    int64_t copied_end, stable_end;
    struct meta_rewind rewind;
};
/* A fingerprint of a set of committed offsets on a mirror's source. A later commit changes the
 * fingerprint. */
struct meta_commits {
    bool known;
    uint64_t count, sum;
};
/* meta_topic.mirrored. It stays for the topic's life, also after the mirror is removed. */
struct meta_mirrored {
    uint64_t mirror_id; /* 0 after a restore from the trash */
    char *mirror_name;  /* "": it comes from a backup, and mirror_id is 0 */
    struct kb_uuid source_topic_id;
    int64_t *start_offsets; /* see meta_mirror_start_offset */
    size_t start_offsets_count;
    enum meta_mirrored_state state;
    bool failed_over;
    int64_t state_ms;
    struct meta_commits commits; /* all groups' commits for this topic at its promotion */
    bool skips_deleted; /* records that the source deletes before they are copied cause no halt */
    /* Until that time, the source compacted with this lower delete.retention.ms. 0 = never. */
    int64_t former_delete_retention_ms, former_until_ms;
    struct meta_mirror_halt halt; /* of all partitions */
    struct meta_mirrored_partition *partitions;
    size_t partitions_count; /* partitions that clients added after the seal are not among them */
};

/* Live topics with meta_topic.mirrored. While it is 0, no partition needs any check below. */
size_t meta_mirrored_topics_count(const struct meta_image *image);
/* Whether the topic's records, partitions and configs come from a source, even if nothing is being
 * copied at this moment. */
static inline bool meta_topic_is_copying(const struct meta_topic *t)
{
    return t->mirrored != NULL && t->mirrored->state < META_MIRRORED_SEALING;
}
/* Clients may not change it. */
static inline bool meta_topic_is_read_only(const struct meta_topic *t)
{
    return t->mirrored != NULL && t->mirrored->state != META_MIRRORED_WRITABLE;
}
/* The same, or it takes only the markers of transactions that are open. */
static inline bool meta_topic_refuses_clients(const struct meta_topic *t)
{
    return meta_topic_is_read_only(t) || t->fenced_by != 0;
}
/* A restore (restore.h) has created it, not a mirror. t may be NULL. */
static inline bool meta_topic_is_from_backup(const struct meta_topic *t)
{
    return t != NULL && t->mirrored != NULL && t->mirrored->mirror_name[0] == '\0';
}
/* Whether a restore is still filling the topic, so that clients can neither read nor write it. t
 * may be NULL. */
static inline bool meta_topic_awaits_backup(const struct meta_topic *t)
{
    return meta_topic_is_from_backup(t) && meta_topic_is_copying(t);
}
/* NULL if no mirror has ever written to the partition. */
const struct meta_mirrored_partition *meta_mirrored_partition(const struct meta_partition *p);
/* Whether p is being filled by a restore, or by a mirror that has never caught up (rule 9.17). p
 * may be NULL. */
bool meta_partition_is_first_copy(const struct meta_partition *p);
/* The source decides this topic config, and clients cannot change it on a copy. */
bool meta_mirror_copies_config(enum meta_topic_key key);

#endif
