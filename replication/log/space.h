#ifndef LOG_SPACE_H
#define LOG_SPACE_H

#include "replication/log/log.h"

/* Sets whether the following appends take their disk space as a copy or, as they do initially, as
 * records (rule 9.17). A copy that is refused space marks the volume as crowded, and on_space is
 * called. The copy's writer must then stop, or append as records. */
void log_space_set_copying(struct log *log, bool copying);

#endif
