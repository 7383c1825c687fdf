#ifndef LOG_DIR_VERSION_H
#define LOG_DIR_VERSION_H

#include <stdbool.h>

#include "proto/base/bytes.h"

/* Recognises files that a newer release wrote, before recovery can mistake them for corrupt ones
 * and rebuild them. Pure; accepts any bytes. */

/* Every format has its version within this many leading bytes. */
enum { DIR_VERSION_HEAD_BYTES = 4096 };

struct dir_format {
    const char *name;
    const char *key; /* text before the decimal version; NULL: a leading big-endian int16 */
    int version;     /* the newest that this build reads */
    bool (*verify)(struct kb_view bytes); /* does its checksum hold? NULL: it has none */
};

/* The format of a file in the data directory or in a partition's. NULL: it has no version. */
const struct dir_format *dir_format_find(const char *name);
/* The version that the file states, or -1. */
int dir_format_version(const struct dir_format *f, struct kb_view head);
/* Does the whole file state a newer version? False if its checksum shows that it is a file of our
 * version with one flipped bit in the number. */
bool dir_format_is_newer(const struct dir_format *f, struct kb_view bytes);
/* Could a bit flip have turned the known version into this one? */
bool dir_format_is_one_bit_off(const struct dir_format *f, int version, int known);

#endif
