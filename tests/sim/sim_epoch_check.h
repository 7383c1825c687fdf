#ifndef SIM_EPOCH_CHECK_H
#define SIM_EPOCH_CHECK_H

#include <stddef.h>

#include "tests/sim/sim_checks.h"

/* Judges what replicas do with their logs, by what each believes after every event and by the log
 * that each leader had when its epoch began: P6 (a leader never cuts, a follower only where it
 * parts from its leader, never below its high watermark, and before that rises), P8 (one life of
 * one broker leads in an epoch, and appends in it) and of P9 what needs no answer: acks=all is
 * refused before the append while the ISR is below its minimum (3.6), and whoever waits when an
 * epoch ends is told so (1.5). Equal (epoch, offset) is an equal batch (P2), so epochs stand for
 * batches. */
struct sim_epoch_check;

struct sim_epoch_entry {
    int32_t epoch;
    int64_t start; /* first offset of it */
};
/* One replica now. */
struct sim_replica_view {
    uint32_t life; /* of its process */
    bool open;     /* the log is; without it only life, damaged and member are known */
    bool removed;  /* its log is being deleted */
    bool leader;
    bool cutting;       /* it has decided to cut or empty its log, and has not finished */
    bool damaged;       /* it knows that it holds less than it should, and begins anew */
    bool member;        /* of ISR or ELR by the newest committed record */
    bool below_minimum; /* so it knows its ISR: too few to take appends with acks=all */
    bool waits_on;      /* an append of a former epoch still waits to be acknowledged */
    int32_t leader_epoch, partition_epoch;
    int64_t start, end, high_watermark;
    int64_t purged_below;           /* tombstones and markers (2.11) */
    int32_t compacted_bypass_epoch; /* of the last election without the last leader (4.18); 0 unless
                                       compacted */
    const struct sim_epoch_entry *epochs; /* of its log, borrowed for the call */
    size_t epoch_count;
};

/* In anything but member and epochs. Asked of each replica after every event, and seldom true. */
static inline bool sim_replica_view_differs(const struct sim_replica_view *a,
                                            const struct sim_replica_view *b)
{
    return a->life != b->life || a->open != b->open || a->removed != b->removed ||
           a->leader != b->leader || a->cutting != b->cutting || a->damaged != b->damaged ||
           a->below_minimum != b->below_minimum || a->waits_on != b->waits_on ||
           a->leader_epoch != b->leader_epoch || a->partition_epoch != b->partition_epoch ||
           a->start != b->start || a->end != b->end || a->high_watermark != b->high_watermark ||
           a->purged_below != b->purged_below;
}

struct sim_epoch_check *sim_epoch_check_new(struct sim_checks *checks, uint32_t nodes,
                                            uint32_t partitions);
/* NULL accepted; returns NULL. */
struct sim_epoch_check *sim_epoch_check_free(struct sim_epoch_check *c);
/* A recovery of the quorum has left the partition in this epoch, without a leader. */
void sim_epoch_check_recovered(struct sim_epoch_check *c, uint32_t partition, int32_t epoch);
/* The partition's topic is deleted; another one may get its number. */
void sim_epoch_check_forget(struct sim_epoch_check *c, uint32_t partition);
/* After an event of this node. */
void sim_epoch_check_step(struct sim_epoch_check *c, uint32_t node, uint32_t partition,
                          const struct sim_replica_view *view);
/* It is as it was when it was last judged; whether it is a member does not count. */
bool sim_epoch_check_knows(const struct sim_epoch_check *c, uint32_t node, uint32_t partition,
                           const struct sim_replica_view *view);
/* A batch was found on this node's disk (P8, P9). acks_all: it was sent so, as idempotent ones are.
 */
void sim_epoch_check_batch(struct sim_epoch_check *c, uint32_t node, uint32_t partition,
                           int64_t first, int64_t last, int32_t epoch, bool acks_all);

#endif
