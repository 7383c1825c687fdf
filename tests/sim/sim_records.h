#ifndef SIM_RECORDS_H
#define SIM_RECORDS_H

#include "proto/base/uuid.h"
#include "tests/sim/sim_disk.h"

/* The records of all partition logs and stray logs of a data directory, copied from the disk. */

enum sim_record_kind {
    SIM_RECORD_VISIBLE, /* not transactional, or committed by a marker in the same log */
    SIM_RECORD_OPEN,
    SIM_RECORD_ABORTED,
    SIM_RECORD_MARKER,
};

struct sim_record {
    int64_t offset;
    int32_t epoch;
    uint32_t key, value; /* checksums */
    bool tombstone;
    enum sim_record_kind kind;
    int64_t producer_id;
    size_t marker; /* the index of the record that ended its transaction; 0 = none */
};

struct sim_record_log {
    char name[128]; /* of its directory */
    struct kb_uuid topic_id;
    int32_t index;
    uint32_t node;
    bool stray;
    int64_t start;              /* the log start offset, for the caller to fill in; -1 */
    struct sim_record *records; /* by offset */
    size_t count, capacity;
};

/* Zero-initialise to start. */
struct sim_record_logs {
    struct sim_record_log *logs;
    size_t count, capacity;
};

/* Appends the logs of this disk. `stopped`: only what the node's next start must find. */
void sim_record_logs_read(struct sim_record_logs *all, struct sim_disk *disk, uint32_t node,
                          bool stopped);
void sim_record_logs_release(struct sim_record_logs *all);
bool sim_record_logs_same_partition(const struct sim_record_log *a, const struct sim_record_log *b);
/* The log has a record with this offset, epoch, key and value. */
bool sim_record_log_has(const struct sim_record_log *log, const struct sim_record *r);
/* The last visible record with this key, or NULL. */
const struct sim_record *sim_record_log_latest(const struct sim_record_log *log, uint32_t key);

#endif
