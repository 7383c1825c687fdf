#ifndef TLS_LETTER_CASE_H
#define TLS_LETTER_CASE_H

#include <stdbool.h>

/* Java's toUpperCase or toLowerCase of UTF-8 text for an English locale, in a new string. NULL if
 * the text has one of the few letters whose mapping is not known here. */
char *tls_change_case(const char *text, bool upper);

#endif
