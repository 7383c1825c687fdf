#include "tests/fuzz/input.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/log.h"
#include "proto/kafka/batch.h"

enum { BATCH_CRC_AT = 17, PRODUCERS_CRC_AT = 2, FRAME_CRC_AT = 4, CRC_BYTES = 4 };

uint8_t fuzz_take_byte(struct kb_view *in)
{
    return in->size > 0 ? fuzz_take_bytes(in, 1).data[0] : 0;
}

size_t fuzz_take_be16(struct kb_view *in)
{
    size_t high = fuzz_take_byte(in);
    return high << 8 | fuzz_take_byte(in);
}

struct kb_view fuzz_take_bytes(struct kb_view *in, size_t size)
{
    struct kb_view taken = kb_view_of(in->data, size < in->size ? size : in->size);
    in->data += taken.size;
    in->size -= taken.size;
    return taken;
}

bool fuzz_take_frame(struct kb_view *in, struct kb_view *ret_record)
{
    if (in->size < FUZZ_FRAME_HEAD || kb_get_be32(in->data) > in->size - FUZZ_FRAME_HEAD)
        return false;
    struct kb_view head = fuzz_take_bytes(in, FUZZ_FRAME_HEAD);
    *ret_record = fuzz_take_bytes(in, kb_get_be32(head.data));
    return true;
}

/* A CRC over all that follows it. */
static void seal(uint8_t *data, size_t size, size_t crc_at)
{
    size_t from = crc_at + CRC_BYTES;
    if (size >= from)
        kb_put_be32(data + crc_at, kb_crc32c(0, data + from, size - from));
}

void fuzz_seal_batches(uint8_t *data, size_t size)
{
    struct kw_batches it;
    struct kw_batch b;
    kw_batches_init(&it, data, size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE)
        seal(data + (b.data - data), b.size, BATCH_CRC_AT);
}

void fuzz_seal_frames(uint8_t *data, size_t size)
{
    struct kb_view in = kb_view_of(data, size), record;
    for (size_t at = 0; fuzz_take_frame(&in, &record); at = size - in.size)
        seal(data + at, FUZZ_FRAME_HEAD + record.size, FRAME_CRC_AT);
}

void fuzz_seal_producers(uint8_t *data, size_t size)
{
    seal(data, size, PRODUCERS_CRC_AT);
}

static void log_bugs(void *arg, enum kb_log_level level, const char *component, const char *text)
{
    if (strcmp(component, "bug") == 0)
        (void)fprintf(stderr, "%s\n", text);
}

void fuzz_quiet_log(void)
{
    if (getenv("KVORUM_FUZZ_LOG") == NULL)
        kb_log_set_sink(log_bugs, NULL, KB_LOG_ERROR);
}
