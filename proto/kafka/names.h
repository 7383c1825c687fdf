#ifndef KW_NAMES_H
#define KW_NAMES_H

/* Any client chooses names such as group ids, and an administrator reads them on a terminal and
 * pastes the commands that mention them. These functions keep such text from acting on either. */

#include <stdarg.h>

#include "proto/base/bytes.h"
#include "proto/kafka/codec.h"

/* Appends the text, with \xHH for each byte of a control character, of an invisible formatting
 * character and of invalid UTF-8. Escaping the result again does not change it. */
void kw_escape_controls(struct kw_str text, struct kb_buf *ret);
/* Appends like vprintf. Tabs and line breaks in the format stay, and the arguments are escaped. */
void kw_escape_arguments(struct kb_buf *ret, const char *format, va_list list)
    __attribute__((format(printf, 2, 0)));

/* A command line that is safe to paste into a shell:
 *
 *     KW_COMMAND("kvorum group reset %s --topic %s:%d", group, topic, 0)
 *
 * Spaces in the format separate words. Each word with a conversion is quoted if it needs that.
 * Operands must precede the first option; if one begins with '-', they move behind "--". If the
 * line is too long for a terminal, the placeholder NAME replaces its long words.
 * The text is valid until the enclosing block or branch ends. */
#define KW_COMMAND(...) kw_command_line((char[KW_COMMAND_BYTES]){0}, __VA_ARGS__)
enum { KW_COMMAND_BYTES = 4096 };
const char *kw_command_line(char text[KW_COMMAND_BYTES], const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends one word of such a line. */
void kw_quote_word(struct kw_str word, struct kb_buf *ret);

#endif
