#ifndef LOG_SEAL_H
#define LOG_SEAL_H

#include "replication/log/impl.h"

/* The data that a roll or a close writes to disk about the segment that ends. A disk job may use
 * the struct, because it owns its members. Only debt.sync_error points into the journal. */
struct log_seal {
    char *dir;
    int64_t base_offset;
    uint64_t size_bytes;
    int64_t end_offset;
    bool sync;
    struct log_journal_debt debt;
    struct kb_buf offsets, times;
    struct log_epochs epochs;
    struct kb_buf aborted;
    bool has_snapshot;
    struct kb_buf snapshot; /* the producer state at end_offset */
};

/* Fills a zeroed seal, except for its debt. No append may be under way. */
void log_seal_take(struct log *log, struct log_seal *s, bool sync);
void log_seal_release(struct log_seal *s);

#endif
