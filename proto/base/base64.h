#ifndef KB_BASE64_H
#define KB_BASE64_H

#include "proto/base/bytes.h"

enum kb_alphabet { KB_BASE64, KB_BASE64_URL /* written without padding */ };

/* Enough for the text of so many bytes, and its NUL. */
#define KB_BASE64_SIZE(bytes) (((bytes) + 2) / 3 * 4 + 1)

/* Writes the text and a NUL. Returns the length of the text. */
size_t kb_base64_format(enum kb_alphabet alphabet, struct kb_view bytes, char *ret);
/* Both append to `to`. Padding is optional when decoding; false if the text is malformed. */
void kb_base64_encode(enum kb_alphabet alphabet, struct kb_view bytes, struct kb_buf *to);
bool kb_base64_decode(enum kb_alphabet alphabet, struct kb_view text, struct kb_buf *to);

#endif
