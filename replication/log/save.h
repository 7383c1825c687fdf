#ifndef LOG_SAVE_H
#define LOG_SAVE_H

#include "replication/log/log.h"

/* Savepoints of an open partition log (DURABILITY.md). A start after a crash reads the active
 * segment only from the last one on, and log_scrub reads the part before it. */

/* How much of the active segment the savepoint covers. */
uint64_t log_saved_bytes(const struct log *log);

struct log_save_status {
    uint64_t unsaved_bytes; /* of the active segment */
    uint64_t cost_bytes;    /* about what a save writes */
    uint64_t duration_ms;   /* how long the last one took to write */
    int error;              /* why the last save wrote nothing, or 0 */
    bool running;
    bool possible;
};
struct log_save_status log_save_status(const struct log *log);
/* Starts a save, which must be possible. Appends go on. A roll, a truncation or a full disk may
 * leave it without effect, and a failed write fails the log. */
void log_save(struct log *log);

#endif
