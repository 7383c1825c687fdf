#ifndef NODE_CATCH_UP_H
#define NODE_CATCH_UP_H

/* Paces what a leader sends to a follower that lacks committed records. At full speed those
 * records fill the link and the follower's disk queue, and the partitions where it is in sync wait
 * behind them. So while such partitions are written, the leader sends the backlog in turns. A turn
 * has what the link carries in a moment: one read, or several small backlogs. After the follower
 * has stored it, the leader pauses for a multiple of the time that took.
 *
 * The structs start zeroed and own nothing. Times are monotonic ms. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* One partition of one follower. */
struct node_catch_up {
    /* The follower has a backlog, and no read has reached the high watermark since. */
    bool behind;
    int64_t from_offset; /* the follower's position when it fell behind */
    int64_t from_hw;
    uint64_t backlog_bytes; /* as last estimated */
    /* Where the last read ended; INT64_MAX while a paced one has sent nothing. */
    int64_t end_offset;
    bool was_backlog; /* the last read began below the high watermark */
};

/* All partitions of one follower. */
struct node_catch_up_pace {
    uint64_t awaited_ms;    /* when the follower last lacked uncommitted records */
    uint64_t live_until_ms; /* producers are waiting for this follower until then */
    /* The partition of the turn's last read, until the follower has stored it. The pointer is only
     * compared. */
    const struct node_catch_up *sending;
    uint64_t sent_ms;              /* when the turn began */
    uint64_t resume_ms;            /* when the next turn may begin */
    uint64_t link_ms;              /* how long the last read of a backlog took to arrive */
    size_t turn_bytes;             /* 0: not measured yet */
    size_t left_bytes, sent_bytes; /* of this turn */
};

struct node_catch_up_arrival {
    uint64_t sent_ms, now_ms;
    uint64_t round_trip_ms; /* the least now_ms - sent_ms so far, plus 1 */
    size_t bytes_max;       /* the size limit of any read */
};

/* Call before a read, with an estimate of the bytes between offset and the high watermark. */
void node_catch_up_lacks(struct node_catch_up *c, int64_t offset, int64_t hw, uint64_t bytes);
/* The follower lacks uncommitted records of a partition, whether or not they can be sent yet. */
void node_catch_up_awaited(struct node_catch_up_pace *pace, uint64_t now_ms);
/* Whether a read from offset needs a turn. Once the backlog has grown by an eighth, it needs none
 * while the follower copies at less than twice the rate of the partition's producers. So pacing
 * cannot keep the follower out of the ISR. */
bool node_catch_up_is_paced(const struct node_catch_up_pace *pace, const struct node_catch_up *c,
                            int64_t offset, int64_t hw, uint64_t now_ms);
size_t node_catch_up_turn_bytes(const struct node_catch_up_pace *pace);
/* Begins a paced read, and returns the most bytes that it may have. 0: wait for resume_ms. */
size_t node_catch_up_begin(struct node_catch_up_pace *pace, struct node_catch_up *c,
                           uint64_t now_ms);
/* The records from offset up to end_offset were sent, paced or not. */
void node_catch_up_sent(struct node_catch_up_pace *pace, struct node_catch_up *c, int64_t offset,
                        int64_t end_offset, size_t size_bytes, int64_t hw);
/* Call when the follower has received the records that were last sent. */
void node_catch_up_arrived(struct node_catch_up_pace *pace, const struct node_catch_up *c,
                           struct node_catch_up_arrival a);
/* The follower has stored everything below offset. True if that changed resume_ms. */
bool node_catch_up_stored(struct node_catch_up_pace *pace, const struct node_catch_up *c,
                          int64_t offset, uint64_t now_ms);

#endif
