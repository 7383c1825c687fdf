#ifndef SIM_CHECKS_H
#define SIM_CHECKS_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* The promises a run is judged by, each with the number of times it was looked at. Names are those
 * of tests/evidence.md; a run that never looked at one has not shown it. */
enum sim_check_id {
    SIM_CHECK_P1,   /* acknowledged with acks=all: there for ever */
    SIM_CHECK_P2,   /* one value per (partition, offset) */
    SIM_CHECK_P3,   /* replicas are byte-identical below the smaller high watermark */
    SIM_CHECK_P4,   /* no high watermark is above what a member of the committed ISR has durably */
    SIM_CHECK_P7,   /* the epoch a replica knows of an offset is that of its batch */
    SIM_CHECK_P9,   /* acks=all is answered when min.insync.replicas disks hold it */
    SIM_CHECK_P10,  /* what a consumer has read stays */
    SIM_CHECK_P11,  /* an idempotent producer's order is the log's order, without gaps */
    SIM_CHECK_P12,  /* (producer id, epoch, sequence) at most once; a retry gets the first offset */
    SIM_CHECK_P13,  /* who joins the ISR has all below high watermark and epoch start */
    SIM_CHECK_P21,  /* within a time of heal: leaders everywhere, ISR = replicas, and it stays so */
    SIM_CHECK_P25,  /* no live replica outranks the winner of an unclean election */
    SIM_CHECK_P26,  /* what an unclean election truncates is durable in a stray log */
    SIM_CHECK_P22,  /* acks=1 is answered when the leader has it durably */
    SIM_CHECK_R1,   /* one leader per term */
    SIM_CHECK_R2,   /* durable term and vote only move forward, and before any answer */
    SIM_CHECK_R3,   /* a leader never truncates */
    SIM_CHECK_R4,   /* equal (index, term): equal bytes */
    SIM_CHECK_R5,   /* a new leader has every committed entry */
    SIM_CHECK_R6,   /* equal index: equal image */
    SIM_CHECK_R7,   /* commit is counted through an entry of the leader's own term */
    SIM_CHECK_R8,   /* commit never falls, and a majority has it durably */
    SIM_CHECK_R9,   /* no log is cut below its commit index while its process lives */
    SIM_CHECK_R10,  /* equal index: equal image, by replay or by snapshot */
    SIM_CHECK_R11,  /* who does not hear a majority does not raise its term */
    SIM_CHECK_R12,  /* a leader whose majority follows another one resigns */
    SIM_CHECK_R13,  /* a leader that a majority hears without a gap is not displaced */
    SIM_CHECK_R14,  /* within 10 election timeouts of heal: a leader, and a committed write */
    SIM_CHECK_R15,  /* only directories of the voter set vote and count; one change at a time */
    SIM_CHECK_R16,  /* partition epochs, ISR, ELR and leaders only move legally */
    SIM_CHECK_R17,  /* broker epochs rise, old ones are refused; who is fenced joins no ISR */
    SIM_CHECK_R18,  /* producer ids, topic ids and broker epochs are never given twice */
    SIM_CHECK_R19,  /* a finalized level never falls, and every registered broker supports it */
    SIM_CHECK_R20,  /* the two histories of a recovered cluster exchange only handshakes */
    SIM_CHECK_R21,  /* a copy with its own addresses sends nothing to its original */
    SIM_CHECK_P27,  /* a recovery keeps each record of a surviving disk in a log or a stray log */
    SIM_CHECK_LIVE, /* after the faults: leaders everywhere, ISRs full, writes go through */
    SIM_CHECK_RUN,  /* the run did enough to count; no leaks, no unexpected exits */

    /* After an acked OffsetCommit, every OffsetFetch returns it or one later in coordinator log
     * order; never -1, never older, on any coordinator. */
    SIM_CHECK_G1,
    /* No answer before load completes (COORDINATOR_LOAD_IN_PROGRESS), none after resign
     * (NOT_COORDINATOR). */
    SIM_CHECK_G2,
    /* Generation / member / assignment epoch never falls, also across failover. */
    SIM_CHECK_G3,
    /* At one generation a partition has <= 1 owner; accepted commits by two members with
     * overlapping ownership = violation. */
    SIM_CHECK_G4,
    /* Stale generation, member epoch, instance id => refused. */
    SIM_CHECK_G5,
    /* All members of a generation get the assignment the leader sent. */
    SIM_CHECK_G6,
    /* Nobody is expelled before its session timeout on the monotonic clock; everybody dead is by
     * 2x. */
    SIM_CHECK_G7,
    /* Offset expiry only after the group is empty for the retention time; wall-clock jumps don't
     * trigger it. */
    SIM_CHECK_G8,
    /* After heal, group consumers deliver every acked record >= 1 (EOS: exactly 1). */
    SIM_CHECK_G10,
    /* Compaction/tombstones of the offsets topic change no answer. */
    SIM_CHECK_G11,
    /* Static member returns inside its timeout with no rebalance; a duplicate instance is fenced.
     */
    SIM_CHECK_G12,
    SIM_CHECK_G13,

    /* No reader ever sees HW or LSO fall; a new leader answers OFFSET_NOT_AVAILABLE, not a smaller
     * offset, until HW reaches its epoch start (records and ListOffsets; a Fetch answer's HW field
     * may trail). */
    SIM_CHECK_P5,
    /* Topics are what the answers to admin calls allow: what was answered happened, what was
     * refused did not, nothing is half-created (fault row 17). */
    SIM_CHECK_ADMIN,
    /* A leader's LEO never falls inside its epoch; a follower truncates only to the
     * epoch-divergence point, never below its HW, and before it raises HW. */
    SIM_CHECK_P6,
    SIM_CHECK_P8,  /* all batches of an epoch were appended by one broker, in one life of it */
    SIM_CHECK_P14, /* what a follower reports as durable is */
    /* A stale or unknown leader epoch, or a wrong topic id, is answered by an error that says so;
     * never with data. */
    SIM_CHECK_P15,
    SIM_CHECK_P18, /* ListOffsets: earliest, latest and times agree with the log */
    SIM_CHECK_P19, /* OffsetForLeaderEpoch agrees with the log */
    /* recover(recover(d)) = recover(d); recovery drops nothing below the durable end silently. */
    SIM_CHECK_P20,
    /* A log's start never falls, never passes the high watermark, and survives failover after an
     * acknowledged DeleteRecords. */
    SIM_CHECK_P16,
    /* Retention deletes what is old or too much, and nothing else (fault row 48). */
    SIM_CHECK_RETENTION,
    /* Compaction keeps the last value of each key and all offsets, tombstones for their time and no
     * longer, and brings nothing back. */
    SIM_CHECK_P17,
    SIM_CHECK_P23, /* a committed record that is intact on a live replica becomes readable again */
    SIM_CHECK_P24, /* no consumer passes a lost record before an operator accepts the loss */
    SIM_CHECK_P30, /* records take neither the reserve nor the margin of free space */
    SIM_CHECK_P31, /* full nodes join, and a deletion or retention restores writes within 10 s */

    SIM_CHECK_P28, /* a restored topic has its committed records, configs and offsets */
    SIM_CHECK_P29, /* the trash gives way to a full disk, and keeps nothing that has expired */

    SIM_CHECK_P32, /* a copy has the source's records at their offsets, and skips none */
    SIM_CHECK_P33, /* read_committed gives the same result on a copy as on its source */
    SIM_CHECK_P34, /* a partition takes the mirror's writes or those of clients, never both */
    SIM_CHECK_P35, /* promote loses nothing */
    SIM_CHECK_P36, /* after a seal no transaction hangs, and no new write counts as a duplicate */
    SIM_CHECK_P37, /* a moved group skips nothing, and the mirror overwrites no local commit */
    SIM_CHECK_P38, /* only a diverged source halts its copy; otherwise the mirror catches up */

    SIM_CHECK_P39, /* a replica has one valid copy per broker, in its assigned directory */
    SIM_CHECK_P40, /* nothing is acknowledged from a failed directory */
    SIM_CHECK_P41, /* partitions in healthy directories keep their leaders and stay writable */
    SIM_CHECK_P42, /* an offline log never counts as new and empty */

    SIM_CHECK_P45, /* tiered ranges are contiguous, and equal to the stable part of the log */
    SIM_CHECK_P46, /* local retention never passes the committed remote end */
    SIM_CHECK_P47, /* no needed object is deleted, and none of another cluster */
    SIM_CHECK_P48, /* after the faults, all other objects are deleted */
    SIM_CHECK_P49, /* a bucket's failure changes or skips no record, and moves no leader */
    SIM_CHECK_P50, /* a backup and its restore have every record at its offset */
    SIM_CHECK_P51, /* a restored group skips nothing */
    SIM_CHECK_P52, /* a delayed record is never early, and arrives once it is due */
    SIM_CHECK_P53, /* short outages move no leader, and replicas route around broken links */
    SIM_CHECK_P54, /* clients that read make progress beside those that do not */

    SIM_CHECK_G9,  /* transactional offsets are visible from their commit on, and not before */
    SIM_CHECK_T1,  /* a transaction commits whole or not at all, and only if its producer asks */
    SIM_CHECK_T2,  /* read_committed delivers no aborted and no open record */
    SIM_CHECK_T3,  /* a commit that succeeded is durable */
    SIM_CHECK_T4,  /* a repeated EndTxn has the same result; only a fenced producer gets a fatal
                      error */
    SIM_CHECK_T5,  /* an epoch is given out once, and fences those below it */
    SIM_CHECK_T6,  /* a record belongs to its coordinator's transaction; protocol 2 bumps the epoch
                    */
    SIM_CHECK_T7,  /* the last stable offset is right, and no transaction hangs */
    SIM_CHECK_T8,  /* the coordinator's records make only legal transitions */
    SIM_CHECK_T9,  /* markers follow the decision, reach all partitions and agree */
    SIM_CHECK_T10, /* each replica's index of aborted transactions agrees with its log */
    SIM_CHECK_T11, /* each replica's open transactions agree with its log */
    SIM_CHECK_T12, /* expiry spares a producer with an open transaction */
    SIM_CHECK_T13, /* consume-transform-produce copies each input once */

    SIM_CHECK_S1, /* no record of a share group has two locks */
    SIM_CHECK_S2, /* none is delivered after a confirmed accept or reject */
    SIM_CHECK_S3, /* each ends either accepted or as a dead letter */
    SIM_CHECK_S4, /* read_committed share groups get no aborted and no open record */
    SIM_CHECK_S5, /* delivery counts rise, up to the limit */
    SIM_CHECK_S6, /* member epochs never fall, sessions hold, and all partitions get assigned */
    SIM_CHECK_MAX_
};

struct sim_check {
    uint64_t checks;
    uint64_t failures;
    char first[320]; /* the first failure, in words */
};
/* A committed record that changes a partition's leader. */
struct sim_election {
    const uint8_t *topic_id;
    int32_t leader; /* -1 = none */
    bool unclean;   /* it was in neither ISR nor ELR */
    uint32_t live;  /* bit n: node id n is unfenced, and its replica's directory is not offline */
};
struct sim_checks {
    /* Returns whether that partition may have unclean elections. May be NULL. */
    bool (*on_election)(void *arg, const struct sim_election *e);
    void *on_election_arg;
    struct sim_check check[SIM_CHECK_MAX_];
    bool unclean_asked; /* somebody asks for unclean elections by name */
    /* The offsets that an operator has last given up (sim_repair_accept_tails), and their log's
     * directory, such as "/data/orders-3". */
    char given_up_dir[128];
    int64_t given_up_from, given_up_to;
    /* The operator is asking for an unclean election in every partition that has no leader. */
    bool electing_all;
    /* Told of each failure; NULL = nobody. */
    void (*on_failure)(void *arg, enum sim_check_id id, const char *text);
    void *arg;
};

static inline bool sim_is_given_up(const struct sim_checks *c, const char *dir, int64_t offset)
{
    return c->given_up_from <= offset && offset < c->given_up_to &&
           strcmp(dir, c->given_up_dir) == 0;
}

const char *sim_check_name(enum sim_check_id id);
/* Count one look; with ok false also a failure, told by the format. Returns ok. */
bool sim_check(struct sim_checks *c, enum sim_check_id id, bool ok, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
uint64_t sim_checks_failures(const struct sim_checks *c);

#endif
