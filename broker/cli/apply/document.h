#ifndef CLI_APPLY_DOCUMENT_H
#define CLI_APPLY_DOCUMENT_H

/* YAML, over libyaml. Every scalar stays text, so that `no` and `010` can be names. */

#include "broker/cli/apply/state.h"

/* Both also bound a file with its aliases written out. */
enum { APPLY_FILE_BYTES_MAX = 32 << 20, APPLY_VALUES_MAX = 2000000 };

struct apply_node {
    enum apply_node_type { APPLY_SCALAR, APPLY_LIST, APPLY_MAP } type;
    unsigned line;    /* of its key, if it has one */
    const char *key;  /* of a map's member */
    const char *text; /* of a scalar */
    bool is_null;     /* a scalar without quotes that is empty, ~ or null */
    size_t count;
    struct apply_node *first, *next;
};

struct apply_error {
    const char *path; /* set by the functions of file.h */
    unsigned line;
    char text[512];
};
/* Fills in the error and returns false. */
bool apply_fail(struct apply_error *e, unsigned line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The text's documents, linked by `next` in the arena, or NULL and the error. Aliases and merge
 * keys are resolved, so nodes may share children. Tags and repeated keys are errors. */
const struct apply_node *apply_document_parse(struct kb_arena *arena, struct kb_view text,
                                              struct apply_error *e);
/* Appends an object of arrays, with a line for each element. False if a text is not UTF-8. */
bool apply_document_print(json_t *root, struct kb_buf *to);

#endif
