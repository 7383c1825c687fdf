#include "replication/log/journal/entry.h"

#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

enum {
    AT_ID = 0,
    AT_SEQUENCE = 8,
    AT_BASE = 16,
    AT_POSITION = 24,
    AT_SIZE = 28,
    AT_DATA_CRC = 32,
    AT_IS_TRAILER = 36,
    AT_NAME_SIZE = 37,
    AT_NAME = 38,
    CRC_BYTES = 4,
    POINT_COPY_BYTES = LOG_JOURNAL_POINT_BYTES / 2,
};

static void put_crc(uint8_t *p, size_t size)
{
    kb_put_be32(p + size - CRC_BYTES, kb_crc32c(0, p, size - CRC_BYTES));
}

static bool crc_holds(const uint8_t *p, size_t size)
{
    return kb_get_be32(p + size - CRC_BYTES) == kb_crc32c(0, p, size - CRC_BYTES);
}

static void put_point(uint8_t *p, struct log_journal_point point)
{
    kb_put_be64(p + AT_ID, point.id);
    kb_put_be64(p + AT_SEQUENCE, point.sequence);
}

static struct log_journal_point get_point(const uint8_t *p)
{
    return (struct log_journal_point){kb_get_be64(p + AT_ID), kb_get_be64(p + AT_SEQUENCE)};
}

void log_journal_point_format(struct log_journal_point point, uint8_t ret[LOG_JOURNAL_POINT_BYTES])
{
    put_point(ret, point);
    put_crc(ret, POINT_COPY_BYTES);
    memcpy(ret + POINT_COPY_BYTES, ret, POINT_COPY_BYTES);
}

bool log_journal_point_parse(struct kb_view bytes, struct log_journal_point *ret)
{
    for (size_t at = 0; at + POINT_COPY_BYTES <= bytes.size; at += POINT_COPY_BYTES) {
        if (crc_holds(bytes.data + at, POINT_COPY_BYTES) ||
            KB_MUTANT("journal-point-crc-ignored")) {
            *ret = get_point(bytes.data + at);
            return true;
        }
    }
    return false;
}

size_t log_journal_header_size(size_t name_size)
{
    return AT_NAME + name_size + CRC_BYTES;
}

void log_journal_entry_format(const struct log_journal_entry *e, uint8_t *ret)
{
    KB_ASSERT(e->name.size <= LOG_JOURNAL_NAME_MAX);
    size_t size = log_journal_header_size(e->name.size);
    put_point(ret, e->point);
    kb_put_be64(ret + AT_BASE, (uint64_t)e->base_offset);
    kb_put_be32(ret + AT_POSITION, e->position);
    kb_put_be32(ret + AT_SIZE, (uint32_t)e->data.size);
    kb_put_be32(ret + AT_DATA_CRC, kb_crc32c(0, e->data.data, e->data.size));
    ret[AT_IS_TRAILER] = 0;
    ret[AT_NAME_SIZE] = (uint8_t)e->name.size;
    memcpy(ret + AT_NAME, e->name.data, e->name.size);
    put_crc(ret, size);
    memcpy(ret + size, ret, size);
    ret[size + AT_IS_TRAILER] = 1;
    put_crc(ret + size, size);
}

/* The entry whose header or trailer is at `at`. */
static bool parse(const struct log_journal_reader *r, size_t at, struct log_journal_entry *ret)
{
    const uint8_t *p = r->file.data + at;
    size_t left = r->file.size - at;
    if (left < AT_NAME)
        return false;
    size_t header = log_journal_header_size(p[AT_NAME_SIZE]);
    struct log_journal_point point = get_point(p);
    if (point.sequence < r->next.sequence || point.sequence == UINT64_MAX || left < header ||
        !crc_holds(p, header))
        return false;
    size_t size = kb_get_be32(p + AT_SIZE);
    bool trailer = p[AT_IS_TRAILER] != 0;
    bool fits = size <= (trailer ? at : left - header);
    if (!fits)
        size = 0;
    const uint8_t *data = trailer ? p - size : p + header;
    *ret = (struct log_journal_entry){
        .point = point,
        .name = kb_view_of(p + AT_NAME, p[AT_NAME_SIZE]),
        .base_offset = (int64_t)kb_get_be64(p + AT_BASE),
        .position = kb_get_be32(p + AT_POSITION),
        .data = kb_view_of(data, size),
        .intact = fits && (kb_crc32c(0, data, size) == kb_get_be32(p + AT_DATA_CRC) ||
                           KB_MUTANT("journal-crc-ignored")),
    };
    return true;
}

bool log_journal_read(struct log_journal_reader *r, struct log_journal_entry *ret)
{
    uint8_t id[8];
    kb_put_be64(id, r->next.id);
    while (r->position < r->file.size) {
        const uint8_t *p = memmem(r->file.data + r->position, r->file.size - r->position, id,
                                  sizeof(id));
        if (p == NULL)
            break;
        size_t at = (size_t)(p - r->file.data);
        r->position = at + 1;
        if (parse(r, at, ret)) {
            r->next.sequence = ret->point.sequence + 1;
            r->position = (size_t)(ret->data.data - r->file.data) + ret->data.size;
            return true;
        }
    }
    return false;
}
