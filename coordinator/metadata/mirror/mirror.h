#ifndef META_MIRROR_H
#define META_MIRROR_H

/* Mirrors and their topics in the image (rules 14.x). Everything here is read-only, belongs to the
 * image and is valid until its next apply. A change sets meta_delta.mirrors, and enters the topic
 * (META_TOPIC_MIRROR) or the partition in the delta. Times are wall-clock times. */

#include "coordinator/metadata/copy.h"
#include "proto/kafka/acl.h"

enum {
    META_MIRRORS_MAX = 64,
    META_MIRROR_NAME_MAX = 64,
    META_MIRROR_TEXT_MAX = 8192,      /* the source's addresses, and each regular expression */
    META_MIRROR_TOPICS_MAX = 100000,  /* in one mirror, including deleted copies */
    META_MIRROR_GROUPS_MAX = 100000,  /* groups that one mirror hands over */
    META_MIRROR_HANDOVERS_MAX = 1000, /* groups in one `promote` */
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
    bool narrow_acls; /* ACLs are copied no wider than the selection */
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

/* A consumer group that `promote` has named for a handover (rule 14.16). */
struct meta_mirror_group {
    struct kw_str id;
    bool waits;
    struct meta_commits commits; /* the group's offsets at its last handover, if it has had one */
};
/* Sets *ret to the mirror's groups, sorted by id and borrowed from the image, and returns their
 * number. */
size_t meta_mirror_groups(const struct meta_mirror *m, const struct meta_mirror_group **ret);
/* Returns the mirror's group with this id, or NULL. */
const struct meta_mirror_group *meta_mirror_group_find(const struct meta_mirror *m,
                                                       struct kw_str id);

/* Whether applications may have moved here: a promotion, failover or handover has begun, and was
 * not undone. The mirror then changes no ACL (rule 14.11). Walks all topics. */
bool meta_mirror_has_switched(const struct meta_image *image, const struct meta_mirror *m);

/* The ACL entries that the mirror has made and that still exist. */
size_t meta_mirror_acls_count(const struct meta_mirror *m);
const struct kw_acl *meta_mirror_acl_at(const struct meta_mirror *m, size_t i);

/* ---- topics and partitions ---- */

/* The operator chose not to copy the records below this offset. 0 for most partitions. */
int64_t meta_mirror_start_offset(const struct meta_partition *p);
/* Whether m has made t writable by a promotion, after which the source should have received nothing
 * for t. False after a failover or a reversal. t may be NULL. */
bool meta_mirror_has_promoted(const struct meta_mirror *m, const struct meta_topic *t);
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
