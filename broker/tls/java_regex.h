#ifndef TLS_JAVA_REGEX_H
#define TLS_JAVA_REGEX_H

/* Translates a pattern of java.util.regex into a PCRE2 pattern (for PCRE2_UTF) with the same
 * matches and groups. The two syntaxes look alike, but differ in character classes, properties,
 * flags and line ends. A pattern with another meaning would give a client another user's name. */

#include "proto/base/bytes.h"

enum tls_regex_result {
    TLS_REGEX_TRANSLATED,  /* PCRE2 may still refuse it */
    TLS_REGEX_NOT_JAVA,    /* Java refuses it */
    TLS_REGEX_UNSUPPORTED, /* Java accepts it, but there is no translation */
};
/* Appends to `to`, which is only meaningful with TLS_REGEX_TRANSLATED. */
enum tls_regex_result tls_translate_java_regex(struct kb_view pattern, struct kb_buf *to);

#endif
