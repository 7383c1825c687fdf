#include "proto/base/uuid.h"

#include "proto/base/base64.h"
#include "proto/base/err.h"

bool kb_uuid_is_zero(const struct kb_uuid *u)
{
    static const uint8_t zero[16];
    return memcmp(u->bytes, zero, 16) == 0;
}

void kb_uuid_format(const struct kb_uuid *u, char text[KB_UUID_TEXT_SIZE])
{
    (void)kb_base64_format(KB_BASE64_URL, kb_view_of(u->bytes, sizeof(u->bytes)), text);
}

int kb_uuid_parse(const char *text, struct kb_uuid *ret)
{
    struct kb_buf bytes = {0};
    if (strlen(text) != KB_UUID_TEXT_SIZE - 1)
        return -KB_EINVAL;
    /* Kafka ignores the four spare bits of the last digit. Two more digits make them data. */
    char *whole = kb_asprintf("%sAA", text);
    bool valid = kb_base64_decode(KB_BASE64_URL, kb_view_str(whole), &bytes);
    if (valid)
        memcpy(ret->bytes, bytes.data, sizeof(ret->bytes));
    kb_buf_release(&bytes);
    (void)kb_free(whole);
    return valid ? 0 : -KB_EINVAL;
}

void kb_uuid_from_random(struct kb_uuid *u, const uint8_t random[16])
{
    memcpy(u->bytes, random, 16);
    u->bytes[0] &= 0x7f; /* the first character is then never '-' or '_' */
    u->bytes[6] = (uint8_t)((u->bytes[6] & 0x0f) | 0x40);
    u->bytes[8] = (uint8_t)((u->bytes[8] & 0x3f) | 0x80);
}
