#ifndef CLI_VERIFY_H
#define CLI_VERIFY_H

#include "broker/cli/dump/dump.h"
#include "replication/log/journal/reach.h"

/* `kvorum log dump --verify` on directories. It only reads. */

/* Set args and zero the rest. */
struct cli_verify {
    const struct cli_args *args;
    uint64_t logs, files, records, problems;
    struct cli_data_dir *data; /* the parent of the last log */
};

/* ---- verify.c ---- */

/* A partition's directory, a data directory, or one that holds those. Returns the exit code. */
int cli_verify_directory(struct cli_verify *v, const char *path);
/* Print the totals if there were directories, and release v. */
void cli_verify_finish(struct cli_verify *v);
/* Report a problem of a whole file or directory. */
void cli_verify_problem(struct cli_verify *v, const char *path, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Append the file DIRECTORY/NAME and a NUL that ret->size does not count. False if it does not
 * exist, or after reporting why it cannot be read. */
bool cli_verify_read(struct cli_verify *v, const char *directory, const char *name,
                     struct kb_buf *ret);

/* ---- data_dir.c: what a data directory says about its logs ---- */

/* Reads and checks the checkpoints, the journal and the node's identity. Any of them may be
 * missing, as in a directory that is no data directory. Never NULL. */
struct cli_data_dir *cli_data_dir_load(struct cli_verify *v, const char *path);
struct cli_data_dir *cli_data_dir_free(struct cli_data_dir *d);
const char *cli_data_dir_path(const struct cli_data_dir *d);
bool cli_data_dir_is_clean(const struct cli_data_dir *d); /* after a clean shutdown */
/* Of the log in the directory `name`; -1: not known. */
int64_t cli_data_dir_recovery_point(const struct cli_data_dir *d, const char *name);
int64_t cli_data_dir_log_start(const struct cli_data_dir *d, const char *name);
/* Report the logs that a clean shutdown has listed but that are not there. */
void cli_data_dir_check_complete(struct cli_verify *v, const struct cli_data_dir *d);
/* What a start would copy from the journal into this segment of a log, and a problem for what
 * it could not. The caller frees the array, whose data is borrowed from d. */
struct cli_dump_patch *cli_data_dir_patches(struct cli_verify *v, const struct cli_data_dir *d,
                                            const char *name, int64_t base_offset,
                                            size_t *ret_count);
bool cli_data_dir_spans_rolls(const struct cli_data_dir *d);
/* The base offset of a segment of this log that exists only in the journal, or -1. */
int64_t cli_data_dir_journaled_segment(struct cli_verify *v, const struct cli_data_dir *d,
                                       const char *name, const struct log_journal_reach *reach);

#endif
