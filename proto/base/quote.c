#include "proto/base/quote.h"

#include <stdio.h>
#include <string.h>

const char *kb_quote_into(struct kb_quoted *to, const char *data, size_t size)
{
    const size_t last = sizeof(to->text) - sizeof("\\xNN...\"");
    size_t used = 0;
    size_t i = 0;
    to->text[used++] = '"';
    for (; i < size && used <= last; i++) {
        unsigned char c = (unsigned char)data[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\')
            used += (size_t)snprintf(to->text + used, sizeof("\\xNN"), "\\x%02x", c);
        else
            to->text[used++] = (char)c;
    }
    const char *end = i < size ? "...\"" : "\"";
    memcpy(to->text + used, end, strlen(end) + 1);
    return to->text;
}

const char *kb_quote_text_into(struct kb_quoted *to, const char *text)
{
    return kb_quote_into(to, text, strlen(text));
}
