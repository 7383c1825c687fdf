#ifndef META_MIRROR_H
#define META_MIRROR_H

/* Mirrors and their topics in the image (rules 14.x). Everything here is read-only, belongs to the
 * image and is valid until its next apply. A change sets meta_delta.mirrors, and enters the topic
 * (META_TOPIC_MIRROR) or the partition in the delta. Times are wall-clock times. */

#include "coordinator/metadata/image.h"
#include "coordinator/metadata/topic_config.h"
#include "proto/kafka/acl.h"

enum {
    META_MIRRORS_MAX = 64,
    META_MIRROR_NAME_MAX = 64,
    META_MIRROR_TEXT_MAX = 8192,     /* the source's addresses, and each regular expression */
    META_MIRROR_TOPICS_MAX = 100000, /* of one mirror, with those whose copy was deleted */
    META_MIRROR_STOP_PARTITIONS_MAX = 50000, /* of one promote or failover, which is one batch */
    META_MIRROR_EPOCHS_MAX = 16,             /* source epochs that a partition remembers */
    META_MIRROR_REASON_MAX = 32,
    META_MIRROR_MESSAGE_MAX = 400,
};

/* ---- mirrors ---- */

enum meta_mirror_phase {
    META_MIRROR_OPEN = 0,
    META_MIRROR_PROMOTING = 1, /* all of it. New topics join the promotion; ACLs are not copied */
    META_MIRROR_ENDED = 2,     /* promoted or failed over as a whole: it needs no source any more */
};
enum meta_mirror_reversal {
    META_REVERSAL_NONE = 0,
    META_REVERSAL_PREPARING = 1, /* the new mirror: it is paused while it takes over topics */
    META_REVERSAL_RETIRED = 2,   /* the old mirror: its source now copies from this cluster */
};
struct meta_mirror {
    uint64_t id;            /* index of the record that created it; never 0 */
    uint64_t changed_index; /* of the last command of an operator that changed something */
    char *name;
    char *source;         /* host:port, separated by commas */
    char *source_brokers; /* likewise: addresses that the source has advertised; NULL = none */
    char *source_cluster_id;
    char *topics; /* regular expressions; "" = all */
    char *groups;
    char *exclude_topics; /* NULL = none */
    char *exclude_groups;
    /* New copies leave out the records before this time; 0 = none. It is cleared once the topics
     * that the operator's command selected have their copies. */
    int64_t start_ms;
    bool follows_deletions;
    bool acls;
    bool narrow_acls; /* they are copied no wider than the selection */
    bool paused;
    bool forced; /* the last `promote` does not wait for what is skipped or halted */
    enum meta_mirror_phase phase;
    uint64_t throttle_bytes; /* per second, for the whole mirror; 0 = no limit */
    int64_t created_ms;
    enum meta_mirror_reversal reversal;
    int64_t reverses_ms; /* created_ms of the source's mirror that this one replaces, or 0 */
};

/* By name. */
size_t meta_mirrors_count(const struct meta_image *image);
const struct meta_mirror *meta_mirror_at(const struct meta_image *image, size_t i);
/* NULL if there is none. */
const struct meta_mirror *meta_mirror_find(const struct meta_image *image, const char *name);
const struct meta_mirror *meta_mirror_by_id(const struct meta_image *image, uint64_t id);
/* Why this cannot be a mirror's name, as a static sentence, or NULL. A valid name has only
 * letters, digits, '.', '_' and '-', and begins with a letter or digit. Accepts NULL. */
const char *meta_mirror_name_problem(const char *name);
/* The broker that polls the sources: the unfenced one with the lowest id, or -1. */
int32_t meta_mirror_poller(const struct meta_image *image);

/* A topic whose copy was deleted. */
struct meta_mirror_absent {
    char *name;
    bool recopy; /* the mirror is to create it again, and nobody else may take the name */
    struct kb_uuid source_topic_id; /* zero = unknown, so it stands for any topic of that name */
};
/* By name. */
size_t meta_mirror_absent(const struct meta_mirror *m, const struct meta_mirror_absent **ret);
/* The mirror must not create this topic: it is internal, or its copy was deleted. */
bool meta_mirror_excludes(const struct meta_mirror *m, const char *topic,
                          const struct kb_uuid *source_id);

/* The ACL entries that the mirror has made and that still exist. */
size_t meta_mirror_acls_count(const struct meta_mirror *m);
const struct kw_acl *meta_mirror_acl_at(const struct meta_mirror *m, size_t i);
/* The source decides this topic config, and clients cannot change it on a copy. */
bool meta_mirror_copies_config(enum meta_topic_key key);

/* ---- topics and partitions ---- */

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
    /* The leader epoch that began when copying stopped; -1 before. The mirror wrote only in lower
     * epochs, and the seal and clients write only from it on. */
    int32_t seal_epoch;
    bool sealed; /* a leader has reported it. An unclean election may still lose the seal */
    /* With `sealed`: the log end offset and last stable offset before the seal; 0 = unknown. */
    int64_t copied_end, stable_end;
    struct meta_rewind rewind;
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
    bool skips_deleted; /* records that the source deletes before they are copied cause no halt */
    /* Until that time, the source compacted with this lower delete.retention.ms. 0 = never. */
    int64_t former_delete_retention_ms, former_until_ms;
    struct meta_mirror_halt halt; /* of all partitions */
    struct meta_mirrored_partition *partitions;
    size_t partitions_count; /* partitions that clients added after the seal are not among them */
};

/* Live topics with meta_topic.mirrored. While it is 0, no partition needs any check below. */
size_t meta_mirrored_topics_count(const struct meta_image *image);
/* Its records, partitions and configs come from a source, though maybe not at this moment. */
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
/* It may still lack records, so clients can neither read nor write it. t may be NULL. */
static inline bool meta_topic_awaits_backup(const struct meta_topic *t)
{
    return meta_topic_is_from_backup(t) && meta_topic_is_copying(t);
}
/* NULL if no mirror has ever written to the partition. */
const struct meta_mirrored_partition *meta_mirrored_partition(const struct meta_partition *p);
/* The operator chose not to copy the records below this offset. 0 for most partitions. */
int64_t meta_mirror_start_offset(const struct meta_partition *p);
/* The copy is not being promoted, and all of it has halted as `deleted` or `recreated`. */
bool meta_mirror_is_orphan(const struct meta_topic *t);
/* The topic's halt or else the partition's; NULL if there is none, or the topic is not copying. */
const struct meta_mirror_halt *meta_mirror_halt(const struct meta_partition *p);
/* The mirror for which the leader fetches now. NULL if p is not copying, halted or paused. */
const struct meta_mirror *meta_mirror_fetching(const struct meta_image *image,
                                               const struct meta_partition *p);

/* The source's epoch of the local record with this offset and local leader epoch. False if no
 * entry covers it: none was committed, or an unclean election has gone back behind the oldest.
 *
 * Before a leader appends a batch, it looks up the batch's last offset in its own leader epoch. If
 * the result differs from the batch's epoch, it waits until its high watermark has reached its log
 * end, commits the epoch with the batch's base offset, and appends when its image has that. */
bool meta_mirror_source_epoch(const struct meta_partition *p, int32_t leader_epoch, int64_t offset,
                              int32_t *ret);

/* The topic is being sealed, and waits for the report of this partition's leader. */
bool meta_mirror_needs_seal(const struct meta_partition *p);

#endif
