/* Plays transcripts: each line "> command" goes to a driver, and the lines below it must equal what
 * the driver prints. Usage of every driver: PROGRAM [--rewrite] FILE... */
#ifndef TRANSCRIPT_H
#define TRANSCRIPT_H

#include "proto/base/bytes.h"

enum { TRANSCRIPT_WORDS_MAX = 24 };

struct transcript {
    struct kb_buf out; /* the driver appends its lines */
    const char *path;
    int line;
    char *words[TRANSCRIPT_WORDS_MAX]; /* of the current command; the driver may change them */
    int n_words;
};

struct transcript_driver {
    struct transcript *(*open)(void); /* for each file; zeroed */
    void (*command)(struct transcript *t);
    void (*close)(struct transcript *t); /* releases `out` too */
};

/* Reports a mistake in the current line, and exits with 2. */
_Noreturn void transcript_fail(const struct transcript *t, const char *what);

/* Fails if the command has no such word. */
const char *transcript_word(const struct transcript *t, int index);

/* Returns the exit code: 0, 1 if a transcript differs, or 2 if a file cannot be rewritten. */
int transcript_main(int argc, char **argv, const struct transcript_driver *driver);

#endif
