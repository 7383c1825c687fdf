#ifndef CLI_SETUP_OUTPUT_H
#define CLI_SETUP_OUTPUT_H

/* The files that a command is about to write. It collects them all first, so that a refusal or a
 * dry run writes nothing. */

#include <sys/types.h>

#include "broker/admin/util/util.h"

enum {
    SETUP_SECRET = 1,  /* only its owner may read it */
    SETUP_REPLACE = 2, /* otherwise it must not exist */
};

struct setup_file {
    char *path;
    struct kb_buf content;
    unsigned flags;
    bool written;
};

/* Set dir, and zero the rest. */
struct setup_output {
    const char *dir; /* borrowed */
    bool changes_owner;
    uid_t owner;
    gid_t group;
    struct setup_file *files;
    size_t count, capacity;
};
/* The content of a new, empty entry, which is valid until the next one is added. */
struct kb_buf *setup_output_add(struct setup_output *o, unsigned flags, const char *path_format,
                                ...) __attribute__((format(printf, 3, 4)));
/* Writes each file atomically, in the order in which they were added, unless args is a dry run.
 * After a failure, files without SETUP_REPLACE are removed again. Returns the exit code. */
int setup_output_write(struct setup_output *o, const struct cli_args *args);
/* Ends a successful command with "VERB TEXT" or, in a dry run, "would INFINITIVE TEXT". JSON has
 * the files. Returns whether advice for people should follow. */
bool setup_output_report(const struct setup_output *o, const struct cli_args *args,
                         const char *infinitive, const char *verb, const char *text);
/* Erases the contents. */
void setup_output_release(struct setup_output *o);

bool setup_exists(const char *dir, const char *name);

#endif
