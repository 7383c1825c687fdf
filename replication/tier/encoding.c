#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "replication/tier/private.h"

enum { SIZE_AT = 0, VERSION_AT = 4, MAGIC_AT = 6, CRC_AT = 12 };

void tier_put32(struct kb_buf *b, uint32_t value)
{
    uint8_t bytes[4];
    kb_put_be32(bytes, value);
    kb_buf_append(b, bytes, sizeof(bytes));
}

void tier_put64(struct kb_buf *b, uint64_t value)
{
    uint8_t bytes[8];
    kb_put_be64(bytes, value);
    kb_buf_append(b, bytes, sizeof(bytes));
}

void tier_put_name(struct kb_buf *b, const char *name)
{
    KB_ASSERT(strlen(name) < TIER_NAME_SIZE);
    uint8_t size = (uint8_t)strlen(name);
    kb_buf_append(b, &size, 1);
    kb_buf_append(b, name, size);
}

uint32_t tier_put_trailer(struct kb_buf *b, size_t from, const char *magic)
{
    return tier_put_versioned_trailer(b, from, magic, TIER_FORMAT_VERSION);
}

uint32_t tier_put_versioned_trailer(struct kb_buf *b, size_t from, const char *magic,
                                    uint16_t version)
{
    uint8_t head[CRC_AT];
    kb_put_be32(head + SIZE_AT, (uint32_t)(b->size - from + TIER_TRAILER_BYTES));
    kb_put_be16(head + VERSION_AT, version);
    memcpy(head + MAGIC_AT, magic, CRC_AT - MAGIC_AT);
    kb_buf_append(b, head, sizeof(head));
    uint32_t crc = kb_crc32c(0, b->data + from, b->size - from);
    tier_put32(b, crc);
    return crc;
}

uint16_t tier_trailer_version(struct kb_view bytes)
{
    return kb_get_be16(bytes.data + bytes.size - TIER_TRAILER_BYTES + VERSION_AT);
}

int tier_open_body(struct kb_view bytes, const char *magic, struct kw_reader *ret_body,
                   uint32_t *ret_crc)
{
    if (bytes.size < TIER_TRAILER_BYTES)
        return -KB_ECORRUPT;
    size_t body_bytes = bytes.size - TIER_TRAILER_BYTES;
    const uint8_t *trailer = bytes.data + body_bytes;
    uint32_t crc = kb_get_be32(trailer + CRC_AT);
    /* Before the version, so that a bit flip there does not look like a later release. */
    if ((crc != kb_crc32c(0, bytes.data, body_bytes + CRC_AT) &&
         !KB_MUTANT("tier-trailer-crc-ignored")) ||
        kb_get_be32(trailer + SIZE_AT) != bytes.size ||
        memcmp(trailer + MAGIC_AT, magic, CRC_AT - MAGIC_AT) != 0)
        return -KB_ECORRUPT;
    uint16_t version = tier_trailer_version(bytes);
    if (version != TIER_FORMAT_VERSION &&
        (version != TIER_LABELLED_VERSION || strcmp(magic, TIER_MANIFEST_MAGIC) != 0))
        return -KB_EUNSUPPORTED;
    kw_reader_init(ret_body, bytes.data, body_bytes);
    *ret_crc = crc;
    return 0;
}

void tier_get_name(struct kw_reader *rd, char ret[TIER_NAME_SIZE])
{
    size_t size = (uint8_t)kw_get_int8(rd);
    const uint8_t *text = kw_get_raw(rd, size);
    memset(ret, 0, TIER_NAME_SIZE);
    tier_require(rd, size < TIER_NAME_SIZE);
    if (!kw_reader_ok(rd))
        return;
    memcpy(ret, text, size);
    tier_require(rd, strlen(ret) == size);
}

size_t tier_get_count(struct kw_reader *rd, size_t item_bytes_min)
{
    int32_t count = kw_get_count(rd, false, false, item_bytes_min);
    return count > 0 ? (size_t)count : 0;
}
