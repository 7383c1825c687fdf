#ifndef NODE_CATCH_UP_H
#define NODE_CATCH_UP_H

/* Paces what a leader sends to a follower that lacks committed records. At full speed those
 * records fill the follower's disk queue, and the partitions where it is in sync wait behind them.
 * So while such partitions are written, the leader sends one read at a time, and after the follower
 * has stored it, pauses for a multiple of the time that took.
 *
 * The structs start zeroed and own nothing. Times are monotonic ms. */

#include <stdbool.h>
#include <stdint.h>

/* One partition of one follower. */
struct node_catch_up {
    bool behind;         /* the last read ended below the high watermark */
    int64_t from_offset; /* the follower's position when it fell behind */
    int64_t from_hw;
    int64_t end_offset; /* of the last read */
};

/* All partitions of one follower. */
struct node_catch_up_pace {
    uint64_t live_until_ms;              /* producers are waiting for this follower until then */
    const struct node_catch_up *sending; /* whose read is not stored yet; only compared */
    uint64_t sent_ms;
    uint64_t resume_ms; /* when the next paced read may begin */
};

/* Whether a read from offset must wait for resume_ms. Never while the follower copies at less than
 * twice the rate of the partition's producers, so pacing cannot keep it out of the ISR. */
bool node_catch_up_is_paced(const struct node_catch_up_pace *pace, const struct node_catch_up *c,
                            int64_t offset, int64_t hw, uint64_t now_ms);
/* A paced read begins. */
void node_catch_up_begin(struct node_catch_up_pace *pace, struct node_catch_up *c, uint64_t now_ms);
/* The records from offset up to end_offset were sent, paced or not. */
void node_catch_up_sent(struct node_catch_up_pace *pace, struct node_catch_up *c, int64_t offset,
                        int64_t end_offset, int64_t hw, uint64_t now_ms);
/* The follower has stored everything below offset. True if that changed resume_ms. */
bool node_catch_up_stored(struct node_catch_up_pace *pace, const struct node_catch_up *c,
                          int64_t offset, uint64_t now_ms);

#endif
