#ifndef SIM_TXN_H
#define SIM_TXN_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/sim_client.h"

/* What the transactional clients and their checkers agree on. */

/* The topics, with one partition each. */
enum sim_txn_topic {
    SIM_TXN_KEPT, /* never loses a record; the copier's input */
    SIM_TXN_COMPACTED,
    SIM_TXN_EXPIRING,
    SIM_TXN_OFFSETS,
    SIM_TXN_STATE,
    SIM_TXN_TOPICS,
    SIM_TXN_DATA_TOPICS = SIM_TXN_OFFSETS,
};
extern const struct sim_topics sim_txn_topics;

enum { SIM_TXN_WRITES_MAX = 4, SIM_TXN_KEYS = 3 };

/* One batch of one record. Its value is the transaction's serial number and the write's index,
 * four bytes each. */
struct sim_txn_write {
    uint32_t topic;
    int32_t sequence;
    uint8_t key;
    int64_t input; /* the offset in SIM_TXN_KEPT that it copies; -1 none */
};

/* A transaction as its producer planned it. */
struct sim_txn {
    uint32_t serial; /* from 1, over all producers; also the metadata of its offset commit */
    const char *id;
    int64_t producer_id;
    int16_t epoch;
    bool v2; /* the protocol of KIP-890 */
    bool commit;
    struct sim_txn_write writes[SIM_TXN_WRITES_MAX];
    uint32_t writes_count;
    int64_t next_input; /* the offset that it commits for the group; -1 none */
};

#endif
