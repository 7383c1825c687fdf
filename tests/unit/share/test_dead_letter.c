/* The content of a dead letter. */
#include "coordinator/share/dead_letter.h"
#include "proto/kafka/batch.h"
#include "tests/unit/unit.h"

#define ERRORS                                                                                     \
    "__dlq.errors.topic __dlq.errors.partition __dlq.errors.offset __dlq.errors.group "            \
    "__dlq.errors.delivery.count __dlq.errors.message "

/* Returns the letter for the only record of `source`, which it releases. */
static struct kb_block *reject(struct kb_block *source, size_t bytes_max)
{
    struct kb_chain chain = {0};
    struct share_range range = {.state = SHARE_REJECTED, .deliveries = 1};
    kb_chain_add_block(&chain, source, 0, source->size);
    struct share_dead_letters d = {.group = KW_STR("workers"),
                                   .topic = "jobs",
                                   .offsets = {.items = &range, .count = 1},
                                   .source = &chain,
                                   .bytes_max = bytes_max};
    share_dead_letters_build(&d);
    kb_chain_release(&chain);
    (void)kb_block_unref(source);
    ck_assert_uint_le(d.batch->size, bytes_max);
    return d.batch;
}

static struct kb_block *job(void)
{
    static const char trace[1000];
    const struct kw_record_header headers[] = {
        {KW_STR("ce_type"), kw_bytes_of("order", 5)},
        {KW_STR("null"), {0}},
        {KW_STR("trace"), kw_bytes_of(trace, sizeof(trace))}};
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    ck_assert_int_eq(
        kw_batch_builder_add_headers(&b, 0, kw_bytes_of("k", 1), kw_bytes_of("v", 1), headers, 3),
        0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    kw_batch_builder_release(&b);
    return block;
}

/* Releases the letter. */
static void expect_headers(struct kb_block *letter, const char *keys)
{
    struct kw_batches batches;
    struct kw_batch batch;
    struct kw_records *it = NULL;
    struct kw_record record;
    struct kw_record_header header;
    struct kw_reader rd;
    struct kb_buf found = {0};
    kw_batches_init(&batches, letter->data, letter->size);
    ck_assert_int_eq(kw_batches_next(&batches, &batch), KW_BATCHES_ONE);
    ck_assert_int_eq(kw_records_open(&batch, 1 << 20, &it), 0);
    ck_assert_int_eq(kw_records_next(it, &record), 1);
    kw_reader_init(&rd, record.headers.data, (size_t)record.headers.size);
    for (int32_t i = 0; i < record.header_count; i++) {
        ck_assert_int_eq(kw_record_header_next(&rd, &header), 0);
        kb_buf_printf(&found, "%.*s ", header.key.size, header.key.data);
    }
    ck_assert_uint_eq(found.size, strlen(keys));
    ck_assert_mem_eq(found.data, keys, found.size);
    kb_buf_release(&found);
    (void)kw_records_close(it);
    (void)kb_block_unref(letter);
}

START_TEST(letter__has_the_headers_of_its_job_and_one_set_of_errors)
{
    expect_headers(reject(job(), 2000), "ce_type null trace " ERRORS);
    expect_headers(reject(reject(job(), 2000), 2000), "ce_type null trace " ERRORS);
}
END_TEST

START_TEST(letter__whose_headers_are_too_large_has_only_the_errors)
{
    expect_headers(reject(job(), 1000), ERRORS);
}
END_TEST

UNIT_MAIN("share_dead_letter", letter__has_the_headers_of_its_job_and_one_set_of_errors,
          letter__whose_headers_are_too_large_has_only_the_errors)
