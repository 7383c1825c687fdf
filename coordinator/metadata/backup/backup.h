#ifndef META_BACKUP_H
#define META_BACKUP_H

/* This cluster's backups in the image. Their contents are only in the bucket; see
 * broker/features/backup/README.md. meta_bucket_broker coordinates them. Pointers are valid until
 * the next apply. */

#include "coordinator/metadata/bucket/folder.h"
#include "coordinator/metadata/image.h"

#define META_BACKUP_SET_BUCKET                                                                     \
    "Set kvorum.bucket.dir or rsm.config.storage.s3.bucket.name on every broker."
#define META_BACKUP_NOT_FOUND                                                                      \
    "There is no such backup. A backup of another cluster needs its full id. See: kvorum backup "  \
    "ls"

enum {
    META_BACKUPS_MAX = 10000,
    META_BACKUP_ERROR_BYTES = 768, /* all three with the NUL */
    META_BACKUP_ID_SIZE = 40,
    META_BACKUP_KEY_SIZE = 80,
};

/* RUNNING -> WRITTEN -> DONE -> REMOVING -> REMOVED, or RUNNING -> FAILED. The values are stored.
 */
enum meta_backup_state {
    META_BACKUP_RUNNING = 1,
    META_BACKUP_WRITTEN,  /* all is saved, but the summary may not be in the bucket yet */
    META_BACKUP_DONE,     /* the backup can be restored */
    META_BACKUP_REMOVING, /* the backup's summary may still be in the bucket */
    META_BACKUP_REMOVED,  /* only in records */
    META_BACKUP_FAILED,   /* the image keeps only the latest such backup */
};
/* "running" and so on; "unknown" for another number. */
const char *meta_backup_state_name(uint32_t state);

struct meta_backup_totals {
    uint32_t topics, partitions, groups;
    uint32_t missing; /* partitions; above 0, the backup is incomplete */
    uint64_t data_bytes, uploaded_bytes, index_bytes;
    /* `shortened` counts the partitions that lost their oldest records before they were saved, and
     * `emptied` those of them that lost all records. Both are 0 below kvorum.version 13. */
    uint32_t shortened, emptied;
};
struct meta_backup {
    uint64_t sequence;
    enum meta_backup_state state;
    uint64_t token; /* of the request that began it; 0 = the schedule */
    bool full;
    int64_t started_ms, finished_ms; /* the controller's wall clock */
    uint64_t attempt;                /* these two from WRITTEN on */
    struct meta_backup_totals totals;
    char *error; /* NULL unless it has failed */
};

/* Oldest first. Only the last one can be RUNNING or WRITTEN. */
size_t meta_image_backups(const struct meta_image *image, const struct meta_backup **ret);
/* The last sequence number that was used; 0 = none. */
uint64_t meta_backup_last_sequence(const struct meta_image *image);
/* Whether the backup lacked nothing when it was made, and none of its objects is known to be
 * missing or corrupt. */
bool meta_backup_is_complete(const struct meta_image *image, const struct meta_backup *b);
/* Each of these four returns NULL if there is none. */
const struct meta_backup *meta_backup_find(const struct meta_image *image, uint64_t sequence);
const struct meta_backup *meta_backup_active(const struct meta_image *image); /* RUNNING, WRITTEN */
const struct meta_backup *meta_backup_last_done(const struct meta_image *image, bool complete);
/* The failed backup, unless a later one is done. */
const struct meta_backup *meta_backup_last_failure(const struct meta_image *image);

/* A quorum recovery has replaced this bootstrap id of the cluster. Its *former* backups are not in
 * the image, because the lost history may have added or removed some. */
bool meta_backup_is_former(const struct meta_image *image, uint64_t bootstrap_id);
/* The first of the cluster's own folders. */
uint64_t meta_backup_origin_id(const struct meta_image *image);
/* This cluster has written no summary with that number. If its folder has one, the cluster is an
 * older copy of the one that wrote it. */
bool meta_backup_is_unwritten(const struct meta_image *image, uint64_t sequence);

/* ---- names ---- */

struct meta_backup_id {
    uint64_t bootstrap_id, sequence;
};
void meta_backup_id_format(struct meta_backup_id id, char ret[META_BACKUP_ID_SIZE]);
/* A sequence number alone gets own_bootstrap_id. Accepts NULL. 0 or -KB_EINVAL. */
int meta_backup_id_parse(const char *text, uint64_t own_bootstrap_id, struct meta_backup_id *ret);

enum meta_backup_file { META_BACKUP_SUMMARY, META_BACKUP_INDEX, META_BACKUP_PINS };
struct meta_backup_key {
    struct meta_backup_id id;
    uint64_t attempt; /* a summary's name has none */
    enum meta_backup_file file;
};
/* The folder of a cluster's summaries, indexes and pins. */
void meta_backup_key_prefix(uint64_t bootstrap_id, char ret[META_BACKUP_KEY_SIZE]);
void meta_backup_key_format(const struct meta_backup_key *key, char ret[META_BACKUP_KEY_SIZE]);
/* 0, or -KB_EINVAL unless meta_backup_key_format gives exactly this text. */
int meta_backup_key_parse(const char *text, struct meta_backup_key *ret);

#endif
