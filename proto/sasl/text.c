#include "proto/sasl/text.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static const char *const alphabets[] = {
    [KS_BASE64] = ALPHANUMERIC "+/",
    [KS_BASE64_URL] = ALPHANUMERIC "-_",
};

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

void ks_base64_encode(enum ks_alphabet alphabet, struct kb_view bytes, struct kb_buf *to)
{
    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t count = bytes.size - i < 3 ? bytes.size - i : 3;
        uint8_t group[4] = {0};
        char digits[] = "====";
        memcpy(group + 1, bytes.data + i, count);
        for (size_t k = 0; k <= count; k++)
            digits[k] = alphabets[alphabet][kb_get_be32(group) >> (18 - 6 * k) & 63];
        kb_buf_append(to, digits, alphabet == KS_BASE64 ? 4 : count + 1);
    }
}

bool ks_base64_decode(enum ks_alphabet alphabet, struct kb_view text, struct kb_buf *to)
{
    uint32_t bits = 0;
    unsigned count = 0;
    for (int i = 0; i < 2 && text.size > 0 && text.data[text.size - 1] == '='; i++)
        text.size--;
    kb_buf_reserve(to, text.size + 1);
    for (size_t i = 0; i < text.size; i++) {
        const char *digit = memchr(alphabets[alphabet], text.data[i], 64);
        if (digit == NULL)
            return false;
        bits = bits << 6 | (uint32_t)(digit - alphabets[alphabet]);
        count += 6;
        if (count >= 8) {
            count -= 8;
            to->data[to->size++] = (uint8_t)(bits >> count);
            bits &= (1U << count) - 1;
        }
    }
    return count < 6 && bits == 0;
}
