/* The comparison behind `mirror verify`. A log is text: batches are separated by spaces, and each
 * letter is a record with that key. A capital is a tombstone, '.' a record that compaction has
 * removed, and '!' a record with another value. A batch of only '.' is absent, one of '_' a filler,
 * and one that begins with '(' is an aborted transaction. With '[' it is committed. */
#include <ctype.h>

#include "broker/features/mirror/verify_compare.h"
#include "proto/kafka/batch.h"
#include "replication/log/format/head.h"
#include "tests/unit/unit.h"

enum { BATCHES_MAX = 16 };

struct text_log {
    struct kb_block *blocks[BATCHES_MAX];
    struct kb_view views[BATCHES_MAX];
    struct verify_aborted aborted[BATCHES_MAX];
    size_t count, aborted_count;
    int64_t end;
};

struct batch_text {
    const char *letters;
    int64_t base_offset;
};

static bool keep(void *arg, const struct kw_record *record)
{
    const struct batch_text *text = arg;
    return strchr("._", text->letters[record->offset - text->base_offset]) == NULL;
}

static void add_batch(struct text_log *log, const char *letters, size_t count, int codec)
{
    struct kw_batch_builder b;
    struct kb_block *whole = NULL;
    struct kw_batch batch;
    kw_batch_builder_init(&b);
    if (*letters == '(' || *letters == '[') {
        b.attributes = KW_BATCH_TRANSACTIONAL;
        b.producer_id = log->end;
        if (*letters == '(')
            log->aborted[log->aborted_count++] = (struct verify_aborted){log->end, log->end};
        letters++;
        count--;
    }
    struct batch_text text = {letters, log->end};
    b.base_offset = log->end;
    for (size_t i = 0; i < count; i++, log->end++) {
        char key = (char)(letters[i] == '!' ? 'a' : tolower(letters[i]));
        const char *value = letters[i] == '!' ? "other" : "value";
        ck_assert_int_eq(kw_batch_builder_add(&b, 1000 + log->end, kw_bytes_of(&key, 1),
                                              isupper(letters[i]) ? (struct kw_bytes){0}
                                                                  : kw_bytes_of(value, 5)),
                         0);
    }
    ck_assert_int_eq(kw_batch_builder_finish(&b, &whole), 0);
    ck_assert_int_eq(kw_batch_parse(whole->data, whole->size, &batch), KW_BATCH_WHOLE);
    if (strspn(letters, ".") < count) {
        const struct kw_rewrite how = {
            .codec = codec, .batch_bytes_max = 1 << 20, .keep = keep, .arg = &text};
        struct kb_block **block = &log->blocks[log->count];
        ck_assert_int_eq(kw_batch_rewrite(&batch, &how, block), 0);
        log->views[log->count++] = kb_view_of((*block)->data, (*block)->size);
    }
    (void)kb_block_unref(whole);
    kw_batch_builder_release(&b);
}

static struct text_log log_of(const char *text, int codec)
{
    struct text_log log = {0};
    for (; *text != '\0'; text += strspn(text, " ")) {
        add_batch(&log, text, strcspn(text, " "), codec);
        text += strcspn(text, " ");
    }
    return log;
}

static void log_release(struct text_log *log)
{
    for (size_t i = 0; i < log->count; i++)
        (void)kb_block_unref(log->blocks[i]);
}

/* What a read of so many batches from this offset returns. */
static void read_log(struct text_log *log, int64_t offset, size_t count, struct verify_side *to)
{
    size_t i = 0;
    while (i < log->count && (int64_t)(kb_get_be64(log->views[i].data) +
                                       kb_get_be32(log->views[i].data + 23)) < offset)
        i++;
    to->aborted = log->aborted;
    to->aborted_count = log->aborted_count;
    to->views = &log->views[i];
    to->views_count = log->count - i < count ? log->count - i : count;
    to->complete = i + to->views_count == log->count;
}

static bool may_be_compaction; /* of the last comparison */

/* Returns the first differing offset, or -1. It must not depend on the size of the steps. */
static int64_t compare_logs(struct text_log source, struct text_log local, bool compacted,
                            int64_t from)
{
    int64_t first = -1;
    uint32_t checksum = 0;
    for (size_t step = 1; step <= 4; step++) {
        struct verify_comparison c = {
            .compacted = compacted, .stable = true, .next_offset = from, .end_offset = local.end};
        while (c.difference == NULL && c.next_offset < c.end_offset) {
            int64_t before = c.next_offset;
            read_log(&source, before, step, &c.source);
            read_log(&local, before, step == 4 ? 1 : step, &c.local);
            verify_compare(&c);
            ck_assert(c.difference != NULL || c.next_offset > before);
            if (c.difference != NULL || c.next_offset < c.end_offset)
                continue;
            struct verify_keys_result keys = verify_keys_end_pass(&c.missing_keys, VERIFY_BOTH);
            c.differing_offset = keys.offset;
            c.next_offset = keys.again ? from : c.next_offset;
        }
        int64_t found = c.differing_offset;
        ck_assert(step == 1 || (found == first && c.source.checksum == checksum));
        ck_assert(c.difference != NULL || c.source.checksum == c.local.checksum);
        first = found;
        may_be_compaction = c.may_be_compaction;
        checksum = c.source.checksum;
        kb_buf_release(&c.missing_keys);
    }
    log_release(&source);
    log_release(&local);
    return first;
}

static int64_t compare(const char *source, const char *local, bool compacted)
{
    return compare_logs(log_of(source, KW_CODEC_LZ4), log_of(local, KW_CODEC_LZ4), compacted, 0);
}

START_TEST(compare__ignores_epochs_check_digits_and_fillers)
{
    struct text_log local = log_of("abc d ... __ ef g", KW_CODEC_NONE);
    for (size_t i = 0; i < local.count; i++) {
        uint8_t *data = local.blocks[i]->data;
        kb_put_be32(data + 12, 99);
        log_head_set_digit(data, local.blocks[i]->size, log_head_digit((int64_t)kb_get_be64(data)));
    }
    ck_assert_int_eq(compare_logs(log_of("abc d ... .. ef g", KW_CODEC_NONE), local, false, 0), -1);
    ck_assert_int_eq(compare("ab cd ef gh", "ab cd", false), -1);
}
END_TEST

START_TEST(compare__names_the_first_differing_offset)
{
    ck_assert_int_eq(compare("ab caa d", "ab ca! x", false), 4);
    ck_assert_int_eq(compare("ab cde f", "ab cxe f", false), 3);
    ck_assert_int_eq(compare("ab cde f", "ab cdE f", true), 4);
    ck_assert_int_eq(compare("ab cd ef", "ab .. ef", false), 2);
    ck_assert_int_eq(compare("ab cd ef", "ab __ ef", false), 2);
    ck_assert_int_eq(compare("ab cd ef", "ab cd ..", false), 4);
    ck_assert_int_eq(compare("ab .. ef", "ab cd ef", false), 2);
    ck_assert_int_eq(compare("ab cd ef", "ab c. ef", false), 3);
    ck_assert_int_eq(compare("ab cd ef", "ab c d ef", false), 3);
    ck_assert_int_eq(compare("ab (cd ef", "ab cd ef", true), 2);
}
END_TEST

START_TEST(compare__wants_the_same_bytes_unless_compacted)
{
    for (int compacted = 0; compacted < 2; compacted++)
        ck_assert_int_eq(compare_logs(log_of("ab cd", KW_CODEC_LZ4), log_of("ab cd", KW_CODEC_GZIP),
                                      compacted, 0),
                         compacted ? -1 : 0);
}
END_TEST

START_TEST(compare__tells_what_an_earlier_compaction_explains)
{
    (void)compare_logs(log_of("ab", KW_CODEC_LZ4), log_of("ab", KW_CODEC_GZIP), false, 0);
    ck_assert(may_be_compaction);
    ck_assert_int_eq(compare("ab cd", "ab ce", false), 3);
    ck_assert(!may_be_compaction);
    ck_assert_int_eq(compare(".b ca", "ab ca", false), 0);
    ck_assert(may_be_compaction);
}
END_TEST

START_TEST(compare__finds_a_corrupt_batch)
{
    struct text_log source = log_of("ab cd ef", KW_CODEC_NONE);
    source.blocks[1]->data[17] ^= 1;
    ck_assert_int_eq(compare_logs(source, log_of("ab cd ef", KW_CODEC_NONE), false, 0), 2);
}
END_TEST

START_TEST(compare__accepts_what_either_cleaner_may_remove)
{
    ck_assert_int_eq(compare("ab ca b d", ".. ca b d", true), -1);
    ck_assert_int_eq(compare("a. ca b d", ".b ca b d", true), -1);
    ck_assert_int_eq(compare(".. .. b d", "ab bA b d", true), -1);
    ck_assert_int_eq(compare("ab A c", ".b . c", true), -1);
    ck_assert_int_eq(compare("a (bc d", "a (.. d", true), -1);
}
END_TEST

START_TEST(compare__finds_a_missing_record_without_a_successor)
{
    ck_assert_int_eq(compare("ab ca b d", "ab .a b d", true), 2);
    ck_assert_int_eq(compare("ab cd a e", "ab .. a e", true), 2);
    ck_assert_int_eq(compare("a b a c", "a b . c", true), 2);
    ck_assert_int_eq(compare("A b a c", ". b . c", true), 2);
}
END_TEST

START_TEST(compare__finds_a_key_that_is_live_on_one_side)
{
    const struct {
        const char *one, *other;
        int64_t offset;
    } cases[] = {{".b . c", "ab . c", 0}, {"[.b . c", "[ab . c", 0}, {"ab A c", "ab . c", 2},
                 {". (a c", "a (a c", 0}, {". [a c", "a [a c", -1},  {"a (A c", "a (. c", -1}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ck_assert_int_eq(compare(cases[i].one, cases[i].other, true), cases[i].offset);
        ck_assert_int_eq(compare(cases[i].other, cases[i].one, true), cases[i].offset);
    }
}
END_TEST

/* Each key is first only in the copy. All but one are then written again. */
START_TEST(keys__are_all_followed_beyond_the_limit)
{
    enum { KEYS = VERIFY_KEYS_MAX + 10 };
    for (int64_t lone = KEYS - 3; lone <= KEYS; lone++) {
        struct verify_keys_result r = {.again = true};
        struct kb_buf state = {0};
        while (r.again) {
            struct verify_keys k = verify_keys_load(&state);
            for (int64_t offset = 0; offset < KEYS + KEYS; offset++) {
                int64_t key = offset % KEYS;
                const struct kw_record record = {.offset = offset,
                                                 .key = kw_bytes_of(&key, sizeof(key)),
                                                 .value = kw_bytes_of("v", 1)};
                if (offset != KEYS + lone)
                    verify_keys_see(&k, offset < KEYS ? VERIFY_LOCAL : VERIFY_BOTH, &record);
            }
            verify_keys_save(&k, &state);
            r = verify_keys_end_pass(&state, VERIFY_BOTH);
        }
        ck_assert_int_eq(r.offset, lone < KEYS ? lone : -1);
        kb_buf_release(&state);
    }
}
END_TEST

START_TEST(compare__begins_inside_a_batch_at_the_log_start)
{
    const char *copies[] = {"abcd e", "..cd e", ".. cd e", "..cx e"};
    for (size_t i = 0; i < 4; i++)
        ck_assert_int_eq(compare_logs(log_of("abcd e", KW_CODEC_NONE),
                                      log_of(copies[i], KW_CODEC_NONE), false, 2),
                         i < 3 ? -1 : 3);
}
END_TEST

UNIT_MAIN("mirror_compare", compare__ignores_epochs_check_digits_and_fillers,
          compare__names_the_first_differing_offset, compare__wants_the_same_bytes_unless_compacted,
          compare__finds_a_corrupt_batch, compare__tells_what_an_earlier_compaction_explains,
          compare__accepts_what_either_cleaner_may_remove,
          compare__finds_a_missing_record_without_a_successor,
          compare__finds_a_key_that_is_live_on_one_side, keys__are_all_followed_beyond_the_limit,
          compare__begins_inside_a_batch_at_the_log_start)
