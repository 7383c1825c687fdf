#ifndef CLI_APPLY_FILE_H
#define CLI_APPLY_FILE_H

/* The file format of deploy/docs/apply.md, in both directions. */

#include "broker/cli/apply/document.h"

enum { APPLY_FILE_BYTES_MAX = 32 << 20 };

/* Fills and sorts an empty state. False, with the first error: the state must not be used. */
bool apply_file_parse(struct kb_view text, struct apply_state *s, struct apply_error *e);
/* A new object with the sections of a sorted state. Bit n of `kinds` selects kind n. */
json_t *apply_file_json(struct apply_state *s, unsigned kinds);

#endif
