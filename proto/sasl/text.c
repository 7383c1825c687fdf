#include "proto/sasl/text.h"

bool ks_name_copy(struct kb_view name, char ret[KS_NAME_BYTES_MAX + 1])
{
    if (name.size == 0 || name.size > KS_NAME_BYTES_MAX)
        return false;
    for (size_t i = 0; i < name.size; i++) {
        bool c1_control = i > 0 && name.data[i - 1] == 0xc2 && name.data[i] < 0xa0;
        if (name.data[i] < ' ' || name.data[i] == 0x7f || c1_control)
            return false;
    }
    memcpy(ret, name.data, name.size);
    ret[name.size] = '\0';
    return true;
}

struct kb_view ks_next_field(struct kb_view *rest, char separator)
{
    struct kb_view field = *rest;
    const uint8_t *end = field.size > 0 ? memchr(field.data, separator, field.size) : NULL;
    if (end == NULL) {
        *rest = kb_view_of(NULL, 0);
        return field;
    }
    field.size = (size_t)(end - field.data);
    *rest = kb_view_of(end + 1, rest->size - field.size - 1);
    return field;
}

bool ks_skip_prefix(struct kb_view *text, const char *prefix)
{
    size_t size = strlen(prefix);
    if (text->data == NULL || text->size < size || memcmp(text->data, prefix, size) != 0)
        return false;
    *text = kb_view_of(text->data + size, text->size - size);
    return true;
}
