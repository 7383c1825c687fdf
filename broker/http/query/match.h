#ifndef HTTP_MATCH_H
#define HTTP_MATCH_H

#include "proto/kafka/batch.h"

/* What a search looks for. Matching takes time linear in the record's size. */

enum { HTTP_MATCH_BYTES_MAX = 1024 };

struct http_match;

/* where: "any", "key", "value" or "header". A header matches by its name, its value, or both as
 * NAME=VALUE. how: "contains", "ignore-case", "equals", or "hex" for the bytes
 * that the text's digits stand for. NULL means the first of each. Text that is a whole number also
 * matches a field that is exactly this number in 4 or 8 big-endian bytes.
 * Returns NULL and a static sentence in *ret_error if an argument is invalid. */
struct http_match *http_match_new(const char *text, const char *where, const char *how,
                                  const char **ret_error);
/* Accepts NULL and returns NULL. */
struct http_match *http_match_free(struct http_match *m);
bool http_match_record(struct http_match *m, const struct kw_record *record);
/* The same for a text, wherever it is from. */
bool http_match_text(struct http_match *m, struct kb_view text);

#endif
