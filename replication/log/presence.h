#ifndef LOG_PRESENCE_H
#define LOG_PRESENCE_H

/* Appends to an open file succeed even if another program has deleted it. */

#include "replication/log/log.h"

/* Looks in the background whether the active segment's file exists. A segment that was found
 * missing is looked for instead, for as long as the log has it. The log must be open. */
void log_presence_check(struct log *log);
/* The result of the last check that has ended. It may be wrong once while the log replaces that
 * file, so it counts only if it repeats. */
bool log_segment_is_missing(const struct log *log);

#endif
