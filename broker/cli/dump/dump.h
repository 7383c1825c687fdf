#ifndef CLI_DUMP_H
#define CLI_DUMP_H

#include "broker/admin/util/util.h"
#include "replication/log/format/epochs.h"

/* `kvorum log dump`: files of a partition, offline. Each line is one object that begins with its
 * "type": one JSON object a line, or TYPE NAME=VALUE… for people. */

/* A write to a segment that the journal holds. */
struct cli_dump_patch {
    uint64_t position;
    struct kb_view data;
};

/* What the other files of a log say about one of its segments. No CRC covers a batch's base offset
 * and leader epoch, and none shows that a batch is missing. */
struct cli_dump_context {
    int64_t gaps_below; /* from here on, each batch starts where the previous one ends */
    int64_t end_offset; /* the next segment's base offset; -1: not known */
    int64_t synced;     /* the log had all offsets below this one on disk; 0: not known */
    /* The segment was being written, so preallocated zeros may follow `synced`. */
    bool open;
    const struct log_epochs *epochs;      /* valid below `synced` */
    const struct cli_dump_patch *patches; /* by position; they do not overlap */
    size_t patches_count;
};

struct cli_dump {
    const struct cli_args *args;
    const char *path;
    char *directory;                        /* name of the folder: "orders-0" */
    int64_t base_offset;                    /* of the file's name; -1: the name has none */
    const struct cli_dump_context *context; /* NULL: the file stands alone */
    bool terse;                             /* print only problems */
    int fd;
    uint64_t size; /* with the patches */
    uint64_t records;
    uint64_t problems;
};

/* Print and free. With --verify only problems and summaries appear. */
void cli_dump_emit(struct cli_dump *d, json_t *line);
void cli_dump_problem(struct cli_dump *d, uint64_t position, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Open d->path and set its size. False with errno set. Close it in both cases. */
bool cli_dump_open(struct cli_dump *d);
void cli_dump_close(struct cli_dump *d);
/* Print a problem with more fields, and free them. */
void cli_dump_problem_with(struct cli_dump *d, uint64_t position, json_t *what, json_t *fields);
/* All bytes at position, or false with errno set, which is 0 if the file has become shorter. */
bool cli_dump_read(struct cli_dump *d, uint64_t position, void *data, size_t size);
/* The whole file; false when it is larger than size_max (told as a problem). */
bool cli_dump_read_all(struct cli_dump *d, size_t size_max, struct kb_buf *ret);

/* Is it named like a file that can be decoded? */
bool cli_dump_knows(const char *path);
/* Decode the file d->path. The caller sets args, context and terse, and zeroes the rest. Returns
 * the exit code. */
int cli_dump_file(struct cli_dump *d);

void cli_dump_segment(struct cli_dump *d);           /* NNN.log */
void cli_dump_index(struct cli_dump *d);             /* NNN.index */
void cli_dump_time_index(struct cli_dump *d);        /* NNN.timeindex */
void cli_dump_producers(struct cli_dump *d);         /* NNN.snapshot */
void cli_dump_aborted(struct cli_dump *d);           /* aborted-transactions */
void cli_dump_epochs(struct cli_dump *d);            /* leader-epoch-checkpoint, -copy */
void cli_dump_metadata_snapshot(struct cli_dump *d); /* *.checkpoint */

/* A metadata record in words: {"kind": "topic", …}; NULL when these bytes are none. */
json_t *cli_dump_metadata_record(struct kb_view bytes);
/* Key and value of __consumer_offsets; NULL when they are none. */
json_t *cli_dump_group_record(struct kw_bytes key, struct kw_bytes value);

/* The command. Returns the exit code. */
int cli_log_dump(const struct cli_args *args);

#endif
