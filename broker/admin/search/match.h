#ifndef CLI_MATCH_H
#define CLI_MATCH_H

#include "proto/kafka/batch.h"

/* What a search looks for. Matching takes time linear in the record's size. */

enum { CLI_MATCH_BYTES_MAX = 1024 };

struct cli_match;

/* where: "any", "key", "value" or "header". A header matches by its name, its value, or both as
 * NAME=VALUE. how: "contains", "ignore-case", "equals", or "hex" for the bytes
 * that the text's digits stand for. NULL means the first of each. Text that is a whole number also
 * matches a field that is exactly this number in 4 or 8 big-endian bytes. Except with "hex", a
 * field also matches if it does so once its JSON escapes are replaced.
 * Returns NULL and a static sentence in *ret_error if an argument is invalid. */
struct cli_match *cli_match_new(const char *text, const char *where, const char *how,
                                const char **ret_error);
/* Accepts NULL and returns NULL. */
struct cli_match *cli_match_free(struct cli_match *m);
bool cli_match_record(struct cli_match *m, const struct kw_record *record);
/* The same for a text, wherever it is from. */
bool cli_match_text(struct cli_match *m, struct kb_view text);

#endif
