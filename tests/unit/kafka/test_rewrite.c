/* The streaming rewrite against the batch builder, which holds all records in memory, and the
 * limits that protect against decompression bombs. */
#include <zstd.h>

#include "proto/base/mem.h"
#include "proto/kafka/record_source.h"
#include "tests/unit/unit.h"

enum { MIB = 1 << 20, HORIZON_MS = 999999 };

static struct kw_batch head_of(const struct kb_block *block)
{
    struct kw_batch b;
    ck_assert_int_eq(kw_batch_parse(block->data, block->size, &b), KW_BATCH_WHOLE);
    return b;
}

/* Keys and values cross the decoder's buffer, and one of each crosses the encoder's. */
static struct kb_block *mixed_batch(int codec)
{
    static uint8_t bytes[MIB + 5000];
    const struct kw_record_header header = {KW_STR("h"), {bytes, 3}};
    struct kw_batch_builder builder;
    struct kb_block *block = NULL;
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (uint8_t)(i % 251);
    kw_batch_builder_init(&builder);
    builder.codec = codec;
    for (int i = 0; i < 20000; i++) {
        struct kw_bytes key = {bytes + i % 100, i == 1 ? MIB + 1 : i % 13};
        struct kw_bytes value = {bytes + i % 90, i == 2 ? MIB + 1 : i % 17};
        struct kw_bytes null = {NULL, 0};
        ck_assert_int_eq(kw_batch_builder_add_headers(&builder, i * 37 % 9000,
                                                      i % 7 == 0 ? null : key,
                                                      i % 5 == 0 ? null : value, &header, i % 2),
                         0);
    }
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
    kw_batch_builder_release(&builder);
    return block;
}

static bool keep(void *arg, const struct kw_record *record)
{
    return record->offset % 3 != 0;
}

static struct kb_block *by_builder(const struct kw_batch *b, bool filter)
{
    struct kw_batch_builder builder;
    struct kw_records *it = NULL;
    struct kw_record record;
    struct kb_block *block = NULL;
    kw_batch_builder_init_like(&builder, b, filter ? HORIZON_MS : -1);
    builder.codec = KW_CODEC_NONE;
    int r = kw_records_open(b, KW_BATCH_BYTES_MAX, &it);
    while (r == 0 && (r = kw_records_next(it, &record)) == 1)
        r = !filter || keep(NULL, &record) ? kw_batch_builder_keep(&builder, &record) : 0;
    ck_assert_int_eq(r, 0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &block), 0);
    kw_batch_builder_release(&builder);
    (void)kw_records_close(it);
    return block;
}

START_TEST(rewrite__agrees_with_the_builder)
{
    for (int codec = 0; codec < KW_CODEC_COUNT; codec++) {
        struct kw_rewrite how = {.codec = codec,
                                 .batch_bytes_max = KW_BATCH_BYTES_MAX,
                                 .set_horizon = true,
                                 .delete_horizon_ms = HORIZON_MS,
                                 .keep = keep};
        struct kb_block *input = mixed_batch((codec + 1) % KW_CODEC_COUNT);
        struct kb_block *output = NULL;
        struct kw_batch in = head_of(input);
        ck_assert_int_eq(kw_batch_rewrite(&in, &how, &output), 0);
        struct kw_batch out = head_of(output);
        struct kb_block *wanted = by_builder(&in, true);
        struct kb_block *found = by_builder(&out, false);
        ck_assert(kw_batch_crc_ok(&out));
        ck_assert_int_eq(kw_batch_codec(&out), codec);
        ck_assert_int_eq(out.max_timestamp, head_of(wanted).max_timestamp);
        ck_assert(kb_view_equal(kb_view_of(found->data, found->size),
                                kb_view_of(wanted->data, wanted->size)));
        if (codec == KW_CODEC_ZSTD)
            ck_assert_uint_eq(ZSTD_getFrameContentSize(out.data + KW_BATCH_HEAD_BYTES,
                                                       out.size - KW_BATCH_HEAD_BYTES),
                              wanted->size - KW_BATCH_HEAD_BYTES);
        how.batch_bytes_max = output->size - 1;
        ck_assert_int_eq(kw_batch_rewrite(&in, &how, &output), -KB_ETOOBIG);
        (void)kb_block_unref(input);
        (void)kb_block_unref(output);
        (void)kb_block_unref(wanted);
        (void)kb_block_unref(found);
    }
}
END_TEST

/* Check one record whose key or value is this many MiB of zeros, as a row of zstd frames. */
static enum kw_error check_bomb(int64_t mib, bool in_key)
{
    static uint8_t zeros[MIB];
    struct kb_buf start = {0}, frame = {0}, batch = {0};
    struct kw_batch_rules rules;
    struct kw_batch_verdict verdict;
    int64_t size = mib * MIB;
    kw_record_put_varlong(&start, 5 + (int64_t)kw_record_varlong_size(size) + size);
    kb_buf_append(&start, zeros, in_key ? 3 : 4);
    kw_record_put_varlong(&start, size);
    kb_buf_append(&batch, zeros, KW_BATCH_HEAD_BYTES);
    ck_assert_int_eq(kw_compress(KW_CODEC_ZSTD, start.data, start.size, &batch), 0);
    ck_assert_int_eq(kw_compress(KW_CODEC_ZSTD, zeros, MIB, &frame), 0);
    for (int64_t i = 0; i < mib; i++)
        kb_buf_append(&batch, frame.data, frame.size);
    ck_assert_int_eq(kw_compress(KW_CODEC_ZSTD, zeros, in_key ? 2 : 1, &batch), 0);
    struct kw_batch head = {
        .size = batch.size, .attributes = KW_CODEC_ZSTD, .producer_id = -1, .record_count = 1};
    kw_batch_write_head(batch.data, &head);
    kw_batch_rules_init(&rules);
    ck_assert_int_eq(kw_batch_check(batch.data, batch.size, &rules, &verdict), 0);
    kb_buf_release(&start);
    kb_buf_release(&frame);
    kb_buf_release(&batch);
    return verdict.error;
}

START_TEST(check__limits_bombs)
{
    ck_assert_int_eq(check_bomb(1023, false), KW_NONE);
    ck_assert_int_eq(check_bomb(1024, false), KW_MESSAGE_TOO_LARGE);
    ck_assert_int_eq(check_bomb(128, true), KW_NONE);
    ck_assert_int_eq(check_bomb(129, true), KW_INVALID_RECORD);
}
END_TEST

UNIT_MAIN("rewrite", rewrite__agrees_with_the_builder, check__limits_bombs)
