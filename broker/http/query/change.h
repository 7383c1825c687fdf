#ifndef HTTP_CHANGE_H
#define HTTP_CHANGE_H

#include <jansson.h>

/* A change that a visitor asks for: one of a few admin commands, with its options and operands.
 *
 *   {"command": "topic create", "operands": ["orders"],
 *    "options": {"partitions": "3", "config": ["retention.ms=-1"]}, "id": "…"}
 *
 * An option is a string, an array of strings, or true for a switch. "options" and "id" may be
 * absent. Only "user set" has a "password", which is in neither its words nor its summary.
 * "expect" is optional. It is {"exists": BOOLEAN} for "produce" (only true) and "user set", and
 * {"fingerprint": "…", "offsets": [N, …]} for "group reset".
 * Nothing here does I/O. Functions that take a change need one from http_change_parse. */

enum { HTTP_CHANGE_BYTES_MAX = 64 << 10, HTTP_CHANGE_ID_BYTES_MAX = 64 };

/* A new object. Or NULL, and in *ret_why a new sentence that the caller frees. */
json_t *http_change_parse(const char *text, size_t size, char **ret_why);
/* Returns a new array with the command's words. Options are one word each and operands follow "--",
 * so no text from the visitor is read as an option. With `plan`, the command only reports what it
 * would do. The result is then NULL for a command without a dry run, and for a change with a
 * secret, because a plan's change is sent in its URL. */
json_t *http_change_words(const json_t *change, bool plan);
/* Whether the report of a command that has failed shows that it has changed something. */
bool http_change_had_effect(const json_t *change, const json_t *report);
/* A new string of KEY=VALUE pairs for one log line. It has no config values and no part of a
 * record. */
char *http_change_summary(const json_t *change);

#endif
