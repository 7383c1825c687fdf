#ifndef META_POLICY_H
#define META_POLICY_H

/* Who owns a topic, and what that owner allows everybody else to do with it. The owner follows from
 * the image, so nothing is stored. An owner does not ask for its own work: a mirror appends to its
 * copies and adds their partitions. */

#include "coordinator/metadata/image.h"
#include "proto/kafka/error.h"

enum meta_owner {
    META_OWNER_CLIENTS,
    META_OWNER_COORDINATOR, /* of groups, transactions or share groups */
    META_OWNER_MIRROR,
    META_OWNER_REVERSAL, /* has fenced it, to make it a copy (rule 14.30) */
    META_OWNER_RESTORE,
    META_OWNER_REGISTRY,
    META_OWNER_COUNT_
};

enum meta_operation {
    META_OP_PRODUCE,
    META_OP_BROKER_APPEND, /* transaction markers, and the records of coordinators */
    META_OP_JOIN_TRANSACTION,
    META_OP_DELETE_RECORDS,
    META_OP_ADD_PARTITIONS,
    META_OP_SET_CLEANUP, /* a change of cleanup.policy to anything but "compact" */
    META_OP_EXPIRE,      /* by retention.ms or retention.bytes */
    META_OP_COMPACT,
    META_OP_FREE_DISK, /* of records that are deleted, or in the bucket */
    META_OP_COUNT_
};

struct meta_permit {
    enum kw_error error; /* KW_NONE: it is allowed */
    const char *text;    /* static sentences for the client; NULL where no response carries them */
};

/* has_registry: the built-in registry owns _schemas. A broker that is asked to write knows that
 * from its configuration (rule 18.1), and everything else uses meta_has_registry. */
enum meta_owner meta_topic_owner(const struct meta_topic *t, bool has_registry);
struct meta_permit meta_owner_permits(enum meta_owner owner, enum meta_operation op);
/* The built-in registry has given or inherited a schema id. */
bool meta_has_registry(const struct meta_image *image);
/* All three in one. */
struct meta_permit meta_topic_permits(const struct meta_image *image, const struct meta_topic *t,
                                      enum meta_operation op);

#endif
