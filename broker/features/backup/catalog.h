#ifndef FEATURES_BACKUP_CATALOG_H
#define FEATURES_BACKUP_CATALOG_H

/* Finds and loads backups. Those of this cluster are known from the image, its former ones
 * and those of other clusters from the bucket alone. Nothing is written. The broker must have a
 * bucket.
 *
 * A list or a load is a child task, which ends with its callback. */

#include "broker/features/backup/index.h"
#include "proto/kafka/error.h"

struct node;
struct node_task;

/* Borrowed for the callback. */
struct node_backup_listing {
    const char *error;               /* not NULL: the bucket failed, and the lists are empty */
    Kvorum__BackupSummary **backups; /* by start time; only META_BACKUP_DONE can be loaded */
    size_t count;
    char **unreadable; /* a sentence for each summary that is corrupt or of a later release */
    size_t unreadable_count;
};
typedef void node_backup_list_fn(void *arg, const struct node_backup_listing *listing);
struct node_backup_list *node_backup_list(struct node_task *parent, node_backup_list_fn *fn,
                                          void *arg);

/* A loaded index. It is counted, read-only, and charged to the node's background_budget. It
 * contains SCRAM keys. A partition's manifest is loaded with node_tier_load_manifest. */
struct backup_index {
    const Kvorum__BackupIndex *contents; /* with its whole summary */
    /* Private. */
    struct kb_arena arena_;
    struct kb_budget *budget_;
    unsigned refs_;
};
struct backup_index *backup_index_ref(struct backup_index *index);
/* NULL accepted; returns NULL. */
struct backup_index *backup_index_unref(struct backup_index *index);
/* A copy whose partitions the caller may change, and memory that lasts as long as such a copy. */
struct backup_index *backup_index_copy(const struct backup_index *index);
void *backup_index_alloc(struct backup_index *copy, size_t size_bytes);
/* A deep copy of the message, in such memory. */
void *backup_index_clone(struct backup_index *copy, const ProtobufCMessage *message);

/* With KW_NONE, the callee owns a reference to the index. Otherwise why is a borrowed sentence, and
 * error is one of BackupResponse's; only KAFKA_STORAGE_ERROR is worth a retry. The last index stays
 * cached for a short time, so repeated loads are cheap. */
typedef void node_backup_load_fn(void *arg, enum kw_error error, const char *why,
                                 struct backup_index *index);
struct node_backup_load *node_backup_load(struct node_task *parent, struct meta_backup_id id,
                                          node_backup_load_fn *fn, void *arg);

/* Drops the cached index. Also for node_free. */
void node_backup_catalog_free(struct node *n);

#endif
