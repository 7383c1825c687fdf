#ifndef FEATURES_BACKUP_CHAIN_H
#define FEATURES_BACKUP_CHAIN_H

/* Which objects of the previous backup a new one keeps. No I/O. */

#include "replication/tier/manifest.h"

struct backup_chain_log {
    int64_t
        segment_base; /* of the segment that holds the chain's last offset; at least the start */
    int64_t purged_below; /* rep_purged_below */
    bool compacted;
    uint64_t size_bytes;
    size_t segment_count;
    uint64_t object_bytes; /* kvorum.tier.object.bytes */
};

/* The chain has only objects, and more are about to follow. Remove those that are better uploaded
 * again: a run of small ones at its end, or all if compaction has made the log much smaller. */
void backup_chain_shorten(struct tier_manifest *chain, const struct backup_chain_log *log);
/* If the chain does not begin at `from`, empties the chain and moves its objects to *rest, which
 * must be empty. An object that begins below `from` is dropped, because those records are deleted
 * or tiered. */
void backup_chain_split(struct tier_manifest *chain, int64_t from, struct tier_manifest *rest);
/* Moves them back once the chain has reached them. */
void backup_chain_join(struct tier_manifest *chain, struct tier_manifest *rest);
/* Whether the first `count` entries of b are all the entries of a. */
bool backup_chain_equals(const struct tier_manifest *a, const struct tier_manifest *b,
                         size_t count);

#endif
