#ifndef SIM_METADATA_CHECK_H
#define SIM_METADATA_CHECK_H

#include "proto/base/bytes.h"
#include "tests/sim/sim_checks.h"

/* R16: the partition records the quorum commits, in order, move every partition only legally. R17:
 * brokers register with rising epochs, are changed by their newest one, and are in no new ISR while
 * fenced. R18: no epoch, topic id or producer id is given twice. Reads the bytes of the metadata
 * log, without the broker's image. */
struct sim_metadata_check;

struct sim_metadata_check *sim_metadata_check_new(struct sim_checks *checks);
struct sim_metadata_check *sim_metadata_check_free(struct sim_metadata_check *c);
/* A partition as the last committed record has it; bit n of isr and elr stands for
 * node id n. */
struct sim_metadata_partition {
    int32_t leader, leader_epoch, partition_epoch;
    uint32_t isr, elr;
};
/* False: no record yet. */
bool sim_metadata_check_find(const struct sim_metadata_check *c, const uint8_t topic_id[16],
                             int32_t partition, struct sim_metadata_partition *ret);
/* The 16 bytes of the directory that is assigned to this node id's replica; NULL: it has none.
 * Borrowed until the next batch. */
const uint8_t *sim_metadata_check_directory(const struct sim_metadata_check *c,
                                            const uint8_t topic_id[16], int32_t partition,
                                            int32_t id);
/* A committed record gives a replica another directory, and it stays eligible. */
struct sim_directory_move {
    int32_t id;
    int32_t partition;
    const uint8_t *topic_id, *from, *to; /* 16 bytes each */
};
/* Whether the new directory has the whole log. Without such a function, none has. */
typedef bool sim_has_copy_fn(void *arg, const struct sim_directory_move *move);
void sim_metadata_check_on_move(struct sim_metadata_check *c, sim_has_copy_fn *fn, void *arg);
/* A partition whose topic goes to the trash and returns. */
struct sim_metadata_deletions {
    uint32_t count;
    uint32_t elections;   /* restores that have ended in an election */
    int32_t first_leader; /* of the last of these */
    uint32_t
        eligible; /* the ISR and ELR at the last deletion before which it had two such replicas */
    bool in_trash;
    bool at_risk; /* it has not had two eligible replicas since the last deletion */
};
/* False: no record yet. */
bool sim_metadata_check_deletions(const struct sim_metadata_check *c, const uint8_t topic_id[16],
                                  int32_t partition, struct sim_metadata_deletions *ret);
/* By the committed records up to this index the topic is there. */
bool sim_metadata_check_has_topic(const struct sim_metadata_check *c, const uint8_t topic_id[16],
                                  uint64_t index);
/* Some topic that ever was; NULL there is none. */
const uint8_t *sim_metadata_check_any_topic(const struct sim_metadata_check *c, uint64_t chance);
/* One committed batch of the metadata log, whole; batches come in order, each once. */
void sim_metadata_check_batch(struct sim_metadata_check *c, struct kb_view batch);
/* For a new checker: the snapshot file that a recovery of the quorum has written. */
void sim_metadata_check_snapshot(struct sim_metadata_check *c, struct kb_view snapshot);
/* Partitions of that snapshot that have had no leader since. */
size_t sim_metadata_check_unelected(const struct sim_metadata_check *c);
/* What it knows of returning brokers; to be told what they ask for. */
struct sim_return_check *sim_metadata_check_returns(const struct sim_metadata_check *c);
/* Producer ids below this one are given. */
int64_t sim_metadata_check_producer_ids(const struct sim_metadata_check *c);
/* A topic was made with this id; it may be gone. */
bool sim_metadata_check_topic(const struct sim_metadata_check *c, const uint8_t topic_id[16]);
/* Of its newest registration; 0 = none. ret_incarnation may be NULL. */
uint64_t sim_metadata_check_broker_epoch(const struct sim_metadata_check *c, int32_t id,
                                         uint64_t *ret_incarnation);
/* Every partition of every topic there is has a leader, and all its replicas are in the ISR.
 * Otherwise false, and the first that has not. */
bool sim_metadata_check_whole(const struct sim_metadata_check *c, char text[96]);
/* Some partition has had no eligible replica but this node's since it was made. */
bool sim_metadata_check_alone(const struct sim_metadata_check *c, int32_t id);
/* This batch, which is not committed yet, would make such a partition. */
bool sim_metadata_check_makes_alone(const struct sim_metadata_check *c, struct kb_view batch,
                                    int32_t id);

/* Changes of leader so far. */
uint64_t sim_metadata_check_elections(const struct sim_metadata_check *c);
/* The committed voters, by node id. */
struct sim_votes {
    uint32_t voters;      /* a mask */
    uint32_t seats;       /* those, and nodes whose directory is being replaced */
    uint32_t changes[32]; /* records that changed the node's bit in either */
};
const struct sim_votes *sim_metadata_check_votes(const struct sim_metadata_check *c);
/* The committed kvorum.version. */
int32_t sim_metadata_check_level(const struct sim_metadata_check *c);

#endif
