#ifndef LOG_SPACE_H
#define LOG_SPACE_H

#include "replication/log/log.h"

/* Whether the following appends take their space as a copy or, initially, as records (rule 9.17).
 * A copy that is refused space marks the volume as crowded, and on_space follows. Its writer must
 * then stop, or append as records. */
void log_space_set_copying(struct log *log, bool copying);

#endif
