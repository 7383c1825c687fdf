#ifndef SIM_MIRROR_CHECK_H
#define SIM_MIRROR_CHECK_H

#include "proto/kafka/messages.h"
#include "tests/sim/sim_checks.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_ledger.h"

/* Checks P32 to P36 and P38 on the ledgers of a source's partitions and of their copies. It owns
 * both kinds, and they stay valid until it is freed. */
struct sim_mirror_check;

/* Both clusters number the partitions alike. */
enum sim_mirror_partition {
    SIM_MIRROR_EVENTS,
    SIM_MIRROR_ADDED,   /* the second partition of that topic */
    SIM_MIRROR_KEYED,   /* compacted */
    SIM_MIRROR_TRIMMED, /* a topic whose log start offset rises */
    SIM_MIRROR_LATE,    /* created during the run, and perhaps truncated or created again */
    SIM_MIRROR_PARTITIONS,
};
extern const struct sim_topics sim_mirror_topics;

/* A partition of the source. A new topic id or an unclean election begins another one. */
struct sim_origin {
    struct sim_ledger ledger;
    uint32_t partition;
    struct kb_uuid topic_id;
    int32_t first_epoch; /* the origin's leader epochs begin here */
    bool replaced;       /* by a later one, or deleted */
    int64_t promised;    /* the origin's end when `promote` was first requested; -1 before */
};

struct sim_copy {
    struct sim_ledger ledger;
    uint32_t partition;
    struct kb_uuid topic_id;
    const struct sim_origin *origin; /* of which it is a prefix */
    bool doubted;                    /* the source has diverged since it was created */
    int64_t copied_end;              /* behind the last batch that the mirror wrote */
    int32_t seal_epoch;              /* -1 while it is copying */
    bool writable, failed_over;
};

/* With short_retention, tombstones expire so soon that a copy of them may halt at any time. */
struct sim_mirror_check *sim_mirror_check_new(struct sim_checks *checks, bool short_retention);
/* Accepts NULL. Returns NULL. */
struct sim_mirror_check *sim_mirror_check_free(struct sim_mirror_check *c);

/* ---- the source ---- */

/* The one that this leader epoch belongs to; made if the topic id is new. */
struct sim_origin *sim_mirror_origin(struct sim_mirror_check *c, uint32_t partition,
                                     const struct kb_uuid *topic_id, int32_t leader_epoch);
/* The one that has not been replaced, or NULL. */
struct sim_origin *sim_mirror_current(const struct sim_mirror_check *c, uint32_t partition);
/* The current one is deleted, or with first_epoch >= 0 continues from an unclean election. */
void sim_mirror_check_diverged(struct sim_mirror_check *c, uint32_t partition, int32_t first_epoch);
/* The next batch below the high watermark. */
void sim_mirror_check_origin_batch(struct sim_mirror_check *c, struct sim_origin *o,
                                   const struct kw_batch *b);

/* ---- the copy ---- */

/* NULL if there is none. */
struct sim_copy *sim_mirror_find_copy(const struct sim_mirror_check *c, uint32_t partition,
                                      const struct kb_uuid *topic_id);
/* Made if the topic id is new. */
struct sim_copy *sim_mirror_copy(struct sim_mirror_check *c, uint32_t partition,
                                 const struct kb_uuid *topic_id, const struct kb_uuid *source_id);
/* The next batch below the high watermark. */
void sim_mirror_check_copy_batch(struct sim_mirror_check *c, struct sim_copy *copy,
                                 const struct kw_batch *b);
/* A replica has this log start offset. */
void sim_mirror_check_copy_start(struct sim_mirror_check *c, struct sim_copy *copy, int64_t start);
/* The metadata says so. */
void sim_mirror_check_halted(struct sim_mirror_check *c, const struct sim_copy *copy,
                             const char *reason);
void sim_mirror_check_writable(struct sim_mirror_check *c, struct sim_copy *copy, bool failed_over);
/* Whether the copy agrees, up to its own end, with the source as that is now. */
bool sim_mirror_is_current(const struct sim_mirror_check *c, const struct sim_copy *copy);
/* ... and lacks nothing below this offset that it needs. */
bool sim_mirror_has_copied(const struct sim_mirror_check *c, const struct sim_copy *copy,
                           int64_t end);

/* ---- the target's clients ---- */

/* The record with this serial number was acknowledged. copy may be NULL. */
void sim_mirror_check_acked(struct sim_mirror_check *c, const struct sim_copy *copy, int64_t offset,
                            uint32_t serial);
/* A response to a fetch from this offset, or the one that a replica would give. Returns the
 * consumer's next position. */
int64_t sim_mirror_check_read(struct sim_mirror_check *c, const struct sim_copy *copy, int64_t from,
                              bool read_committed, const struct kw_fetch_response_partition *rs);

#endif
