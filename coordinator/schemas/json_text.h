#ifndef REG_JSON_TEXT_H
#define REG_JSON_TEXT_H

/* The large members of a record, without jansson. That reads about 20 MB/s and allocates each
 * value, which would hold up the state thread. The readers know only the usual spelling, and return
 * NULL for any other, valid or not. They do not check UTF-8. */

#include "proto/base/bytes.h"

/* Returns the end of the string at `at`. Unless `to` is NULL, it gets the text without a NUL. */
const uint8_t *reg_json_read_string(const uint8_t *at, const uint8_t *end, char *to);
/* Returns the end of the object at `at`, if jansson would print it just so: compact and sorted. */
const uint8_t *reg_json_skip_object(const uint8_t *at, const uint8_t *end);
/* Appends a string as jansson prints it. */
void reg_json_write_string(const char *text, struct kb_buf *to);

#endif
