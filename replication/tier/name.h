#ifndef TIER_NAME_H
#define TIER_NAME_H

/* Names in the bucket, relative to its configured prefix:
 *
 *   BOOTSTRAP_ID/AREA/TOPIC_ID/PARTITION/SEQUENCE-EPOCH-RANDOM.KIND
 *
 * A name is never used twice, so a late write of a deposed leader replaces nothing. */

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/uuid.h"

enum { TIER_NAME_SIZE = 160 }; /* of any name, with the NUL */

enum tier_area {
    TIER_AREA_TIER,   /* "tier": written by the leaders of tiered partitions */
    TIER_AREA_BACKUP, /* "backup": written for backups */
};
enum tier_kind { TIER_KIND_OBJECT, TIER_KIND_PAGE, TIER_KIND_MANIFEST };

struct tier_name {
    uint64_t bootstrap_id;
    enum tier_area area;
    struct kb_uuid topic_id;
    int32_t partition;    /* not negative */
    uint64_t sequence;    /* the names of one partition sort by it */
    int32_t leader_epoch; /* not negative */
    uint64_t random;
    enum tier_kind kind;
};
void tier_name_format(const struct tier_name *name, char ret[TIER_NAME_SIZE]);
/* 0, or -KB_EINVAL unless tier_name_format gives exactly this text. */
int tier_name_parse(const char *text, struct tier_name *ret);

/* The order in which the leaders of one partition have chosen two names in one tier folder. */
int tier_name_order(const struct tier_name *a, const struct tier_name *b);

enum tier_name_depth { TIER_NAME_CLUSTER, TIER_NAME_AREA, TIER_NAME_TOPIC, TIER_NAME_PARTITION };
/* The beginning of the name, up to the slash after that part. Later fields are not read. */
void tier_name_prefix(const struct tier_name *name, enum tier_name_depth depth,
                      char ret[TIER_NAME_SIZE]);

/* Whether a manifest may hold this name: parts of letters, digits, '.', '_' and '-' between single
 * slashes, none of which begins with a dot. So it cannot lead out of the bucket. */
bool tier_name_is_safe(const char *text);

#endif
