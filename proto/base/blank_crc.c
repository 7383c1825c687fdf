#include "proto/base/blank_crc.h"

#include "proto/base/crc32c.h"

enum { BITS = 32 };

void kb_blank_crc_format(struct kb_view body, struct kb_buf *ret)
{
    uint32_t crc = kb_crc32c(0, body.data, body.size);
    for (int i = 0; i < BITS; i++)
        kb_buf_append_str(ret, (crc >> i & 1) != 0 ? "\t" : " ");
    kb_buf_append_str(ret, "\n");
    kb_buf_append(ret, body.data, body.size);
}

bool kb_blank_crc_holds(struct kb_view text)
{
    uint32_t crc = 0;
    for (size_t i = 0; i < BITS && i < text.size; i++) {
        if (text.data[i] != ' ' && text.data[i] != '\t')
            return true;
        crc |= (uint32_t)(text.data[i] == '\t') << i;
    }
    if (text.size <= BITS)
        return text.size == 0;
    return text.data[BITS] == '\n' &&
           crc == kb_crc32c(0, text.data + BITS + 1, text.size - BITS - 1);
}
