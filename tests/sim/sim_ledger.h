#ifndef SIM_LEDGER_H
#define SIM_LEDGER_H

#include "proto/base/uuid.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"

/* Every record that one partition has ever committed, whatever compaction and retention have done
 * to its log since. Checkers compare it with a mirror's copy, or with the bucket. */

enum sim_entry_kind { SIM_ENTRY_VALUE, SIM_ENTRY_TOMBSTONE, SIM_ENTRY_COMMIT, SIM_ENTRY_ABORT };
/* A record outside a transaction is visible. */
enum sim_entry_outcome { SIM_ENTRY_VISIBLE, SIM_ENTRY_OPEN, SIM_ENTRY_ABORTED };

/* A serial number is the value of a record's only header. Those of the target's clients have this
 * bit. */
#define SIM_SERIAL_LOCAL (UINT32_C(1) << 31)

struct sim_entry {
    int64_t offset;
    int64_t timestamp;
    int64_t producer_id;
    int64_t ended_at;   /* offset of its marker; INT64_MAX while open, -1 outside a transaction */
    uint32_t sum;       /* of all that a consumer can see of it, but the leader epoch */
    uint32_t batch_sum; /* of its batch's bytes, without epoch, CRC and check digit */
    uint32_t serial;    /* 0 for a marker */
    int32_t batch_records;
    int32_t key; /* the key's first byte; -1 none */
    enum sim_entry_kind kind;
    enum sim_entry_outcome outcome;
};

/* Zero-initialise to start. */
struct sim_ledger {
    struct sim_entry *entries; /* by offset */
    size_t count, capacity;
    int64_t start; /* the highest log start offset of any replica */
    int64_t end;   /* behind the last batch */
};

enum { SIM_BATCH_RECORDS_MAX = 8 };
/* The records of a batch, with the outcome that they have before a marker. Returns their count, or
 * -1 if they cannot be read or are too many. */
int sim_entries_of(const struct kw_batch *b, struct sim_entry ret[SIM_BATCH_RECORDS_MAX]);
static inline bool sim_entry_is_marker(const struct sim_entry *e)
{
    return e->kind == SIM_ENTRY_COMMIT || e->kind == SIM_ENTRY_ABORT;
}

/* Appends an entry, whose offset must be above all others. A marker ends its producer's open
 * records. */
void sim_ledger_add(struct sim_ledger *l, const struct sim_entry *e);
void sim_ledger_release(struct sim_ledger *l);
/* The index of the first entry at or above this offset; count if there is none. */
size_t sim_ledger_from(const struct sim_ledger *l, int64_t offset);
/* NULL if there is none. Valid until the next add. */
const struct sim_entry *sim_ledger_at(const struct sim_ledger *l, int64_t offset);
/* The last visible record with this key, or NULL. */
const struct sim_entry *sim_ledger_latest(const struct sim_ledger *l, int32_t key);
/* The first record whose transaction is open at this high watermark, or NULL. A producer_id of -1
 * stands for all. */
const struct sim_entry *sim_ledger_first_open(const struct sim_ledger *l, int64_t high_watermark,
                                              int64_t producer_id);
/* Compaction may have removed this entry of the ledger by now. */
bool sim_ledger_may_compact(const struct sim_ledger *l, const struct sim_entry *e);

/* A consumer drops a producer's batches from a listed first offset up to its next abort marker.
 * Call it for each batch of the response in turn, with its last record as sim_entries_of gives it.
 * `ended` has a flag for each aborted transaction, all false at first. */
bool sim_consumer_drops(const struct kw_fetch_response_partition *rs, bool *ended,
                        const struct sim_entry *last);

#endif
