#ifndef KB_BLANK_CRC_H
#define KB_BLANK_CRC_H

#include "proto/base/bytes.h"

/* A checksum for text files that earlier releases must still read: a first line with a space or a
 * tab for each bit of the CRC-32C of the rest. It comes first so that a truncated file keeps it. */

/* Appends that line and then body. */
void kb_blank_crc_format(struct kb_view body, struct kb_buf *ret);
/* False if text begins with such a line, or is a part of one, and the rest does not match it. */
bool kb_blank_crc_holds(struct kb_view text);

#endif
