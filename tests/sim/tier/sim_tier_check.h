#ifndef SIM_TIER_CHECK_H
#define SIM_TIER_CHECK_H

/* Compares what the bucket holds and what consumers get with the ledger of a partition. */
#include "proto/kafka/messages.h"
#include "replication/tier/manifest.h"
#include "replication/tier/pins.h"
#include "tests/sim/sim_bucket.h"
#include "tests/sim/sim_checks.h"
#include "tests/sim/sim_ledger.h"

enum { SIM_TIER_EARLY_MS = 100 }; /* a broker's clock runs apart while it comes back from a jump */

/* The committed log of a partition. A new topic id or an unclean election begins another one. */
struct sim_tier_log {
    struct sim_ledger ledger; /* ledger.start is the highest local start of any replica */
    uint32_t partition;
    struct kb_uuid topic_id;
    int32_t first_epoch; /* the log's leader epochs begin here */
    bool begun;          /* false until the winner of that election leads */
    bool compacted;
    int64_t retention_ms; /* 0: unlimited */
    /* Borrowed: the last time at which some node might apply that retention. NULL: always. */
    const int64_t *expiry_ms;
    int64_t gone;         /* records below it may be deleted; read it with sim_tier_gone */
    int64_t verified_end; /* the tier's objects below it have been compared */
    int64_t backup_end;   /* the log's end when the last backup began */
};

/* The first offset that DeleteRecords, retention and compaction must have kept at this time. */
int64_t sim_tier_gone(struct sim_tier_log *log, int64_t wall_ms);

/* What a partition must give its consumers: a whole log, or the part that a backup has. */
struct sim_tier_range {
    struct sim_tier_log *log; /* NULL: nothing */
    bool restored;
    int64_t start, end; /* if restored */
};
/* A response to a fetch from this offset, with or without an error (P49; P50 if restored). Returns
 * the consumer's next position. */
int64_t sim_tier_check_fetch(struct sim_checks *checks, const struct sim_tier_range *range,
                             int64_t from, bool read_committed,
                             const struct kw_fetch_response_partition *rs, int64_t wall_ms);
/* A search for a timestamp has found this offset, or -1. Its leader had at least the records below
 * known_end (P49). */
void sim_tier_check_search(struct sim_checks *checks, struct sim_tier_log *log, int64_t timestamp,
                           int64_t found, int64_t known_end, int64_t wall_ms);
/* Only compaction may explain that [from, to) has no record. */
void sim_tier_check_gap(struct sim_checks *checks, enum sim_check_id id,
                        const struct sim_tier_log *log, int64_t from, int64_t to);

/* The objects of a manifest and its pages must be in the bucket, and be contiguous. Adds all names
 * to `names`, which may be NULL. The caller releases *ret, which is empty after a violation. */
void sim_tier_list(struct sim_checks *checks, enum sim_check_id id, const struct sim_bucket *bucket,
                   const char *manifest, struct tier_pins *names, struct tier_manifest *ret);
/* Checks that the listed objects that end above the offset `above` equal the log. With P45, they
 * must also have no open transaction. */
void sim_tier_check_objects(struct sim_checks *checks, enum sim_check_id id,
                            const struct sim_bucket *bucket, struct sim_tier_log *log,
                            const struct tier_manifest *objects, int64_t above);

#endif
