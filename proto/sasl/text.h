#ifndef KS_TEXT_H
#define KS_TEXT_H

/* The pieces that SASL messages are made of. */

#include "proto/base/base64.h"

enum { KS_NAME_BYTES_MAX = 255 };
#define KS_NAME_RULE "a user name must have 1 to 255 bytes and no control characters"
/* Copy a user name and terminate it. False, and ret is unchanged, if it breaks the rule. */
bool ks_name_copy(struct kb_view name, char ret[KS_NAME_BYTES_MAX + 1]);

static inline struct kb_view ks_view(const struct kb_buf *b)
{
    return kb_view_of(b->data, b->size);
}
/* Remove and return what precedes the next separator. After the last field rest->data is NULL, and
 * so is the data of further fields. */
struct kb_view ks_next_field(struct kb_view *rest, char separator);
/* Remove the prefix if the text starts with it. */
bool ks_skip_prefix(struct kb_view *text, const char *prefix);

#endif
