/* Any bytes as what a person types to `kvorum`: a command line (words end with a byte 0 or 10), and
 * each word as an address, a time, a number, a topic with partitions, a config, a format of consume
 * and what a record in that format looks like. If the first word names a Kafka front end, that
 * parses the line. The whole text is also a record in JSON and a file of offsets. Nothing is sent
 * anywhere. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/admin/client/client.h"
#include "broker/cli/cmd/group/offsets_file.h"
#include "broker/cli/cmd/topic.h"
#include "broker/cli/command.h"
#include "broker/cli/compat/acls_private.h"
#include "broker/cli/compat/configs_private.h"
#include "broker/admin/util/args.h"
#include "broker/admin/util/record_reader.h"
#include "broker/admin/util/units.h"
#include "broker/tls/pattern.h"
#include "proto/base/assert.h"
#include "proto/kafka/batch.h"
#include "tests/fuzz/input.h"

enum { WORDS_MAX = 80, OUTPUT_MAX = 1 << 20 };

static void count_partition(void *arg, struct kw_str topic, int32_t partition)
{
    size_t *count = arg;
    KB_ASSERT(topic.size >= 0);
    KB_ASSERT(partition >= -1);
    (*count)++;
}

static void check_address(const char *word)
{
    char *host = NULL;
    uint16_t port = 0;
    if (cli_address_parse(word, strlen(word), &host, &port) < 0)
        return;
    KB_ASSERT(port > 0);
    KB_ASSERT(host != NULL && *host != '\0');
    (void)kb_free(host);
}

static void check_format(const char *word, const struct kw_record *record, FILE *out)
{
    struct cli_format *f = cli_format_new(word);
    if (f == NULL)
        return;
    cli_format_print(f, "orders", 3, record, out);
    (void)cli_format_free(f);
}

/* The word is key, value and header of a record too. */
static void check_record(const char *word, FILE *out)
{
    struct kw_batch_builder b;
    struct kw_record_header header = {kw_str_of(word), kw_bytes_of(word, strlen(word))};
    struct kw_bytes bytes = kw_bytes_of(word, strlen(word));
    struct kb_block *block = NULL;
    struct kw_batch batch;
    struct kw_records *it = NULL;
    struct kw_record record;
    kw_batch_builder_init(&b);
    int r = kw_batch_builder_add_headers(&b, 1000, bytes, bytes, &header, 1);
    KB_ASSERT(r == 0);
    r = kw_batch_builder_finish(&b, &block);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    r = kw_batch_parse(block->data, block->size, &batch);
    KB_ASSERT(r == KW_BATCH_WHOLE);
    r = kw_records_open(&batch, OUTPUT_MAX, &it);
    KB_ASSERT(r == 0);
    r = kw_records_next(it, &record);
    KB_ASSERT(r == 1);
    check_format(word, &record, out);
    cli_record_json_print("orders", 3, &record, out);
    (void)kw_records_close(it);
    (void)kb_block_unref(block);
}

static void check_text(const char *word)
{
    struct kb_buf b = {0};
    cli_unescape(word, &b);
    KB_ASSERT(b.size <= strlen(word));
    b.size = 0;
    kw_escape_controls(kw_str_of(word), &b);
    for (size_t i = 0; i < b.size; i++)
        KB_ASSERT(b.data[i] >= ' ');
    (void)tls_pattern_free(compat_pattern_compile(word));
    kb_buf_release(&b);
}

static void check_translation(const struct compat_line *line)
{
    struct compat_configs_command command;
    struct cli_acl_list acls = {0};
    if (line->tool == &compat_configs) {
        if (compat_configs_translate(line, &command))
            KB_ASSERT(command.entities_count > 0 && command.entities[0].type != NULL);
        compat_configs_release(&command);
    }
    if (line->tool == &compat_acls && compat_acls_translate(line, &acls))
        KB_ASSERT(acls.count > 0 &&
                  (line->action != COMPAT_ACLS_ADD || acls.items[0].principal.size > 0));
    (void)kb_free(acls.items);
}

static void check_front_end(const struct compat_tool *tool, int argc, char **argv)
{
    struct compat_line line;
    if (compat_parse(tool, argc, argv, &line) == CLI_OK &&
        compat_properties_from_flags(&line) == CLI_OK) {
        KB_ASSERT(line.count < (size_t)argc);
        KB_ASSERT((line.action & (line.action - 1)) == 0);
        KB_ASSERT(compat_millis(&line, "default.api.timeout.ms", 0) >= 0);
        check_translation(&line);
    }
    compat_line_release(&line);
}

static void check_units(const char *word)
{
    static const char *const keys[] = {"", "retention.bytes=", "log.retention.hours=", "a.ratio="};
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 24);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        char *entry = kb_asprintf("%s%s", keys[i], word);
        const char *plain = cli_config_without_unit(&arena, entry);
        KB_ASSERT(cli_config_without_unit(&arena, plain) == plain);
        (void)kb_free(entry);
    }
    kb_arena_release(&arena);
}

static void check_word(const char *word, FILE *out)
{
    struct kw_str name;
    struct kw_str value;
    int64_t number = 0;
    size_t partitions = 0;
    check_address(word);
    if (cli_parse_millis(word, &number))
        KB_ASSERT(number >= 0);
    if (cli_parse_number(word, -5, 1000000, &number))
        KB_ASSERT(number >= -5 && number <= 1000000);
    if (cli_parse_time(word, 1000000, &number))
        KB_ASSERT(number >= 0);
    (void)cli_parse_topic(word, count_partition, &partitions);
    if (strchr(word, '=') != NULL)
        cli_split_config(word, &name, &value);
    check_units(word);
    json_t *text = cli_str_json(kw_str_of(word));
    KB_ASSERT(json_is_string(text));
    json_decref(text);
    check_record(word, out);
    check_text(word);
}

static void check_input_files(const char *text)
{
    struct cli_record_reader reader = {0};
    struct cli_group group = {0};
    struct kb_arena arena;
    char *copy = kb_strdup(text);
    if (!cli_record_read(&reader, kb_view_str(text)))
        KB_ASSERT(reader.error[0] != '\0');
    for (size_t i = 0; i < reader.headers_count; i++)
        KB_ASSERT(reader.headers[i].key.data != NULL);
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    (void)cli_offsets_parse(copy, &arena, &group);
    for (size_t i = 0; i < group.count; i++)
        KB_ASSERT(group.rows[i].committed >= 0 && group.rows[i].partition >= 0);
    cli_group_release(&group);
    kb_arena_release(&arena);
    cli_record_reader_release(&reader);
    (void)kb_free(copy);
}

static void check_line(int argc, char **argv)
{
    struct cli_args args;
    int words = 0;
    const struct cli_command *c = cli_command_find(argc, argv, &words);
    if (c == NULL)
        return;
    KB_ASSERT(words <= argc);
    if (cli_args_parse(c, argc - words + 1, argv + words - 1, &args) != 0)
        return;
    KB_ASSERT(args.help || args.operands_count + args.paths_count >= c->operands.min);
    KB_ASSERT(args.help || args.operands_count <= c->operands.max);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *argv[WORDS_MAX + 1] = {NULL};
    int argc = 0;
    char *shown = NULL;
    size_t shown_size = 0;
    static FILE *silence;
    if (silence == NULL && (silence = freopen("/dev/null", "w", stdout)) == NULL)
        abort();
    char *text = malloc(size + 1);
    FILE *out = open_memstream(&shown, &shown_size);
    if (text == NULL || out == NULL)
        abort();
    memcpy(text, data, size);
    text[size] = '\0';
    check_input_files(text);
    for (size_t at = 0; at < size && argc < WORDS_MAX; at += strlen(text + at) + 1) {
        char *end = strchr(text + at, '\n');
        if (end != NULL)
            *end = '\0';
        argv[argc++] = text + at;
    }
    for (int i = 0; i < argc; i++)
        check_word(argv[i], out);
    const struct compat_tool *tool = argc > 0 ? compat_find(argv[0]) : NULL;
    if (tool != NULL)
        check_front_end(tool, argc, argv);
    else if (argc > 0)
        check_line(argc, argv);
    (void)fclose(out);
    free(shown);
    free(text);
    return 0;
}
