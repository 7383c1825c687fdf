#ifndef LOG_DIR_COPIES_H
#define LOG_DIR_COPIES_H

/* A data directory copies each log's start, cleaner and purge offsets into that log's file
 * log-offsets, after the checkpoint that has them. log_dir_mark_flush and log_dir_close wait for
 * the copies too. See OFFSETS.md. */

#include "replication/log/dir/dir.h"

/* LOG_DIR_PURGED of a log whose purge offset is lost. Its owner sets a bound once it is open. */
#define LOG_DIR_PURGED_UNKNOWN INT64_MAX

/* Call it once no rollback is possible, as often as convenient: an earlier release would leave the
 * files stale. A directory in which the start has found one writes them without this call. */
void log_dir_enable_copies(struct log_dir *dir);
/* A reset has removed the log's file, or the log has come from elsewhere: write it again. */
void log_dir_copy_again(struct log_dir *dir, struct log_dir_log *log);

#endif
