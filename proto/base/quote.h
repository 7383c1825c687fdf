#ifndef KB_QUOTE_H
#define KB_QUOTE_H

/* Untrusted text as a value in a log line. */

#include <stddef.h>

enum { KB_QUOTED_BYTES = 400 };
struct kb_quoted {
    char text[KB_QUOTED_BYTES];
};

/* The bytes in double quotes. Quotes, backslashes and everything outside printable ASCII become
 * \xNN, so the result cannot end its value or its line, or control a terminal. Text that does not
 * fit ends with "...". Returns to->text. */
const char *kb_quote_into(struct kb_quoted *to, const char *data, size_t size);
const char *kb_quote_text_into(struct kb_quoted *to, const char *text);

/* The result lives until the end of the enclosing block. */
#define KB_QUOTE(text) kb_quote_text_into(&(struct kb_quoted){{0}}, (text))
#define KB_QUOTE_BYTES(data, size) kb_quote_into(&(struct kb_quoted){{0}}, (data), (size_t)(size))

#endif
