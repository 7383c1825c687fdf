#ifndef LOG_NAMES_H
#define LOG_NAMES_H

#include <stdbool.h>

/* The names of the files in a partition's directory. FORMAT.md describes their contents. */

#define LOG_FILE_METADATA "partition.metadata"
#define LOG_FILE_OFFSETS "log-offsets"
#define LOG_FILE_EPOCHS "leader-epoch-checkpoint"
#define LOG_FILE_EPOCHS_COPY "leader-epoch-copy"
#define LOG_FILE_CUT_LIMIT "cut-limit"
#define LOG_FILE_CUT_TAIL "cut-tail"
#define LOG_FILE_JOURNAL_FENCE "journal-fence"
#define LOG_FILE_JOURNAL_FENCE_COPY "journal-fence-copy"
#define LOG_FILE_ABORTED "aborted-transactions"
#define LOG_FILE_ORIGIN "origin"
#define LOG_FILE_ORIGIN_COPY "origin-copy"
#define LOG_FILE_SET_ASIDE "set-aside"
#define LOG_FILE_SAVEPOINT "savepoint"
#define LOG_FILE_SUSPECT "suspect"
#define LOG_FILE_RESET_PRODUCERS "reset-producers"

/* Does a broker create files of this name there, temporary ones included? Code that finds files by
 * listing the directory may remove only these. */
bool log_file_is_ours(const char *name);

#endif
