#ifndef META_DELETION_H
#define META_DELETION_H

/* What a broker must know to delete on its own: the cluster's deletion defaults, those in each
 * node's properties file, and a confirmed time (rules 19.5 to 19.8). */

#include "coordinator/metadata/controller.h"

/* A higher value keeps more. Records and peer messages list the values in this order. */
enum meta_deletion_key {
    META_DELETION_RETENTION_MS,
    META_DELETION_RETENTION_BYTES,
    META_DELETION_DELETE_RETENTION_MS,
    META_DELETION_MIN_COMPACTION_LAG_MS,
    META_DELETION_POLICY_DELETE, /* these two are 0 if cleanup.policy has the word */
    META_DELETION_POLICY_COMPACT,
    META_DELETION_OFFSETS_MS,
    META_DELETION_TRANSACTIONAL_ID_MS,
    META_DELETION_PRODUCER_ID_MS,
    META_DELETION_BACKUPS,
    META_DELETION_APPEND_TIME, /* 0 for CreateTime, by which a new record may have expired */
    META_DELETION_TRASH_MS,
    META_DELETION_KEYS,
};
#define META_KEEP_ALL INT64_MAX

struct meta_deletion_defaults {
    int64_t values[META_DELETION_KEYS]; /* none is negative */
};

/* Whether this node's file has a say on the key: a voter's on the trash, a broker's on the rest. */
bool meta_deletion_key_concerns(const struct meta_image *image, const struct meta_broker *node,
                                enum meta_deletion_key key);

/* These two borrow from the image, and return NULL until the controller has recorded the values. */
const struct meta_deletion_defaults *meta_cluster_defaults(const struct meta_image *image);
const struct meta_deletion_defaults *meta_file_defaults(const struct meta_image *image, int32_t id);
/* Whether a node may ignore the other nodes' config files. Until that is so, those files may
 * protect records that the cluster's values do not (rule 19.7). */
bool meta_own_file_suffices(const struct meta_image *image);

/* The file of the node's registered incarnation, or NULL if the caller has not heard it. */
typedef const struct meta_deletion_defaults *meta_file_fn(void *arg,
                                                          const struct meta_broker *node);
/* Adds a record if a file is new or has changed, or if the cluster's defaults must change. */
void meta_controller_record_defaults(struct meta_controller *c, meta_file_fn *file_of, void *arg,
                                     struct meta_result *result);

/* A time that a majority had reached, in ms since 1970. 0: none is recorded. */
int64_t meta_confirmed_ms(const struct meta_image *image);
/* Adds a record only where a broker could have to delete without hearing a second clock. */
void meta_controller_confirm_time(struct meta_controller *c, int64_t wall_ms,
                                  struct meta_result *result);

#endif
