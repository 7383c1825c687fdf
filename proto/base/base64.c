#include "proto/base/base64.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static const char *const alphabets[] = {
    [KB_BASE64] = ALPHANUMERIC "+/",
    [KB_BASE64_URL] = ALPHANUMERIC "-_",
};

size_t kb_base64_format(enum kb_alphabet alphabet, struct kb_view bytes, char *ret)
{
    size_t size = 0;
    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t count = bytes.size - i < 3 ? bytes.size - i : 3;
        uint8_t group[4] = {0};
        memcpy(group + 1, bytes.data + i, count);
        for (size_t k = 0; k <= count; k++)
            ret[size++] = alphabets[alphabet][kb_get_be32(group) >> (18 - 6 * k) & 63];
    }
    while (alphabet == KB_BASE64 && size % 4 != 0)
        ret[size++] = '=';
    ret[size] = '\0';
    return size;
}

void kb_base64_encode(enum kb_alphabet alphabet, struct kb_view bytes, struct kb_buf *to)
{
    kb_buf_reserve(to, KB_BASE64_SIZE(bytes.size));
    to->size += kb_base64_format(alphabet, bytes, (char *)to->data + to->size);
}

bool kb_base64_decode(enum kb_alphabet alphabet, struct kb_view text, struct kb_buf *to)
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
