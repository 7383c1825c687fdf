#ifndef TESTS_NODE_TIERED_FLEET_H
#define TESTS_NODE_TIERED_FLEET_H

#include "broker/node/partition/partition.h"
#include "coordinator/metadata/tier/tier.h"
#include "replication/tier/object.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/node/fleet.h"

/* Three nodes with a bucket, and the tiered topic "orders" of one partition. Each record has a
 * batch of its own, and its value names its offset. */
enum { TIERED_INTERVAL_MS = 100, TIERED_BATCH_BYTES = 170, TIERED_WAIT_MS = 120000 };

extern struct sim_bucket *tiered_bucket;
extern struct sim_bucket_settings *tiered_faults;

void tiered_begin(uint64_t seed);
/* Waits for a condition, or fails the test. */
#define tiered_until(condition)                                                                    \
    for (int waited_ms_ = 0;; waited_ms_ += 20) {                                                  \
        if (condition)                                                                             \
            break;                                                                                 \
        ck_assert_msg(waited_ms_ < TIERED_WAIT_MS, "never: %s", #condition);                       \
        fleet_run_for(20);                                                                         \
    }

/* The following functions wait until there is a node with the role that they return. */
struct node *tiered_controller(void);
struct node_partition *tiered_leader(void);
/* Commits a command of that controller. */
void tiered_submit(struct meta_result *result);
void tiered_set(const char *name, const char *value);
/* In the active controller's image; valid until time passes. */
const struct meta_tier *tiered_record(void);

/* Appends and commits a batch, and takes the reference. */
void tiered_append(struct kb_block *batch);
/* A batch for the next offset. With a producer id above -1, it is part of a transaction. */
struct kb_block *tiered_batch(int64_t producer_id);
void tiered_produce(int count);
/* So many closed segments on the leader, each with so many records. Returns the log end offset. */
int64_t tiered_fill(int segments, int records);

/* What the committed record refers to. */
struct tiered_contents {
    size_t names, pages; /* names: with the manifest and the pages */
    size_t aborted;      /* in all footers */
};
/* Fails the test unless it is all there, intact and has the right records. */
struct tiered_contents tiered_verify(void);
/* The number of objects, without markers. A crash may leave an unused one. */
size_t tiered_stored(void);
/* Valid until the next call. */
const char *tiered_marker(void);
/* Waits until the bucket holds only that, and `others` more objects. */
void tiered_expect_tidy(size_t others);

#endif
