#ifndef SIM_TXN_CHECK_PRIVATE_H
#define SIM_TXN_CHECK_PRIVATE_H

#include <inttypes.h>

#include "tests/sim/txn/sim_txn_check.h"

enum { TXN_IDS_MAX = 8, TXN_RECORD_BYTES_MAX = 1 << 20 };

enum txn_outcome { OUTCOME_OPEN, OUTCOME_ABORTED, OUTCOME_COMMITTED };

/* Kafka's numbers, and one for an id without a record. */
enum txn_status {
    STATUS_EMPTY,
    STATUS_ONGOING,
    STATUS_PREPARE_COMMIT,
    STATUS_PREPARE_ABORT,
    STATUS_COMPLETE_COMMIT,
    STATUS_COMPLETE_ABORT,
    STATUS_ABSENT,
};

/* One offset of the history. */
struct txn_entry {
    int64_t producer_id;
    int32_t coordinator_epoch; /* of a marker, else -1 */
    uint32_t serial;           /* 0: not a transaction's record */
    uint32_t write;
    enum txn_outcome outcome;
    int64_t marker;  /* the offset that ended it; INT64_MAX while open */
    uint32_t copies; /* committed ones */
};

struct txn_history {
    struct txn_entry *entries;
    size_t count, capacity;
};

struct txn_planned {
    struct sim_txn plan;
    size_t first_decision; /* earlier decisions belong to other transactions */
    bool ending, acknowledged;
    enum txn_outcome outcome;  /* by its first marker */
    uint32_t ended_topics;     /* as a mask */
    uint32_t committed_writes; /* as a mask */
};

/* The last record of a transactional id. */
struct txn_id {
    char name[32];
    enum txn_status status;
    int64_t producer_id;
    int16_t epoch;
    int16_t initialized_epoch; /* the highest that InitProducerId returned for producer_id */
    uint32_t topics;           /* as a mask */
};

/* A PrepareCommit or PrepareAbort record. */
struct txn_decision {
    int64_t producer_id;
    int16_t epoch;
    bool commit;
};

struct sim_txn_check {
    struct sim_checks *checks;
    struct txn_history topics[SIM_TXN_TOPICS];
    struct txn_planned *txns; /* by serial - 1 */
    size_t txns_count, txns_capacity;
    struct txn_id ids[TXN_IDS_MAX];
    size_t ids_count;
    struct txn_decision *decisions;
    size_t decisions_count, decisions_capacity;
    uint32_t commits;
    int64_t acknowledged_input;
};

/* NULL if no id has this producer now. */
struct txn_id *sim_txn_id_of(struct sim_txn_check *c, int64_t producer_id);
/* Whether a decision from index `first` on equals this one. */
bool sim_txn_decided(const struct sim_txn_check *c, size_t first, struct txn_decision wanted);
/* The serial number in an offset's metadata; 0 if there is no such transaction. */
uint32_t sim_txn_serial_of(const struct sim_txn_check *c, struct kw_str metadata);

static inline const char *sim_txn_topic_name(uint32_t topic)
{
    return sim_txn_topics.topic[topic].name;
}

#endif
