#ifndef CLI_APPLY_FILE_H
#define CLI_APPLY_FILE_H

/* The file format of deploy/docs/apply.md, in both directions. */

#include "broker/cli/apply/document.h"

/* The following functions return false at the first error, and the state must then not be used. */

/* Adds the items of the file s->path. */
bool apply_file_parse(struct kb_view text, struct apply_state *s, struct apply_error *e);
/* Sorts the state after its last file, and checks that no entries conflict. */
bool apply_files_finish(struct apply_state *s, struct apply_error *e);

/* A new object with the sections of a sorted state. Bit n of `kinds` selects kind n. */
json_t *apply_file_json(struct apply_state *s, unsigned kinds);

#endif
