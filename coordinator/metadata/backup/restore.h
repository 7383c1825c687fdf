#ifndef META_RESTORE_H
#define META_RESTORE_H

/* The restore that is running, or else the last one; see broker/features/restore/README.md. Its
 * topics are copies as in mirror.h, without a mirror. Everything here is read-only, belongs to the
 * image and is valid until its next apply. A change sets meta_delta.restores. */

#include "coordinator/metadata/access/acl.h"
#include "coordinator/metadata/mirror/mirror.h"

#define META_RESTORE_IS_RUNNING "Another restore is running. Wait for it to finish, or cancel it."
#define META_RESTORE_USES_BACKUP                                                                   \
    "The backup is being restored. Wait for the restore to finish, or cancel it."

enum { META_RESTORE_TEXT_MAX = 1024, META_RESTORE_OMISSIONS_MAX = 100 };

/* In this order; any running phase may be cancelled. The values are stored. Leaders copy a topic as
 * soon as it exists, but it is sealed only in META_RESTORE_RECORDS. */
enum meta_restore_phase {
    META_RESTORE_SETTINGS, /* users, ACLs, quotas and dynamic configs */
    META_RESTORE_TOPICS,
    META_RESTORE_GROUPS,
    META_RESTORE_RECORDS,
    META_RESTORE_DONE,
    META_RESTORE_CANCELLED,
};
const char *meta_restore_phase_name(enum meta_restore_phase phase);

/* As in proto/cluster/restore.proto. */
struct meta_restore_options {
    char *backup;
    char *topic;    /* NULL: the whole cluster */
    char *new_name; /* may be NULL */
    bool groups, skip_existing, copy_history, unlimited_retention, roll_forward;
    int64_t until_ms; /* 0: none */
};
/* The results of both borrow from o. */
struct Kvorum__RestoreOptions;
struct meta_restore_options meta_restore_options_of(const struct Kvorum__RestoreOptions *o);
void meta_restore_options_fill(const struct meta_restore_options *o,
                               struct Kvorum__RestoreOptions *ret);

struct meta_restore_problem {
    char *text; /* NULL: none */
    bool lasting;
};
struct meta_restore_partition {
    uint64_t size_bytes, done_bytes; /* to download */
    /* The leader epoch whose leader reported all records as committed; -1 = none has. */
    int32_t complete_epoch;
    struct meta_restore_problem problem;
};
struct meta_restore_topic {
    struct kb_uuid id; /* the topic may have been deleted */
    struct meta_restore_partition *partitions;
    size_t partitions_count;
};
/* Of its topics that have not been deleted. */
struct meta_restore_totals {
    uint32_t topics, writable_topics, partitions, complete_partitions;
    uint64_t size_bytes, done_bytes;
};
struct meta_restore {
    uint64_t id; /* index of the record that began it */
    struct meta_restore_options options;
    uint64_t request_id;
    char *principal, *host; /* of the operator; NULL if no ACL restricts them */
    char *roles;            /* of the operator; may be NULL */
    enum meta_restore_phase phase;
    uint32_t next_item; /* in the backup's list for this phase */
    int64_t started_ms, ended_ms;
    struct meta_restore_problem problem;
    struct meta_restore_topic *topics; /* by id; none once it has ended */
    size_t topics_count;
    struct meta_restore_totals ended; /* use meta_restore_totals */
    char *omissions[META_RESTORE_OMISSIONS_MAX];
    size_t omissions_kept;
    uint32_t omissions_count;
};

/* Both return NULL if there is none. */
const struct meta_restore *meta_restore_last(const struct meta_image *image);
const struct meta_restore *meta_restore_running(const struct meta_image *image);
/* The running restore reads this backup, which therefore cannot be removed. */
bool meta_restore_uses_backup(const struct meta_image *image, uint64_t bootstrap_id,
                              uint64_t sequence);
/* This request began r, or r is running and restores the same. */
bool meta_restore_is_repeat(const struct meta_restore *r, const struct Kvorum__RestoreOptions *o,
                            uint64_t request_id);
struct meta_restore_totals meta_restore_totals(const struct meta_image *image,
                                               const struct meta_restore *r);

/* NULL unless its topic awaits records from the running restore. Accepts NULL. */
const struct meta_restore_partition *meta_restore_partition(const struct meta_image *image,
                                                            const struct meta_partition *p);
/* Whether the partition's present leader has reported that all restored records are committed. */
bool meta_restore_is_complete(const struct meta_image *image, const struct meta_partition *p);
/* The controller would seal a topic or end the restore, if asked to advance. */
bool meta_restore_can_advance(const struct meta_image *image);
/* The replication factor that a restored topic gets. */
int32_t meta_restore_replication(const struct meta_image *image, int32_t original);

/* ---- a backup's users, ACLs, quotas and dynamic configs ---- */

struct Kc__Record;
enum meta_restore_setting {
    META_SETTING_NEW,
    META_SETTING_PRESENT,   /* this cluster has that user, ACL, quota or config, and keeps it */
    META_SETTING_LOCKS_OUT, /* a Deny entry that would stop the operator */
    META_SETTING_INVALID,
};
/* admin is the operator, or NULL if no ACL restricts them. */
enum meta_restore_setting meta_restore_judge(const struct meta_image *image,
                                             const struct Kc__Record *record,
                                             const struct meta_acl_client *admin);
/* With the new ones of these settings, the operator would lose Alter on the cluster. */
bool meta_restore_needs_grant(const struct meta_image *image, struct Kc__Record *const *records,
                              size_t count, const struct meta_acl_client *admin);

#endif
