/* kafka-console-consumer. */
#include <strings.h>

#include "broker/cli/cmd/records.h"
#include "broker/cli/compat/private.h"

#define STRING_DESERIALIZER "org.apache.kafka.common.serialization.StringDeserializer"

static const struct compat_flag flags[] = {
    {{"topic"}, "TOPIC", "the topic to read"},
    {{"include", "whitelist"}, "REGEX", "read the topics that match at the start"},
    {{"from-beginning"}, NULL, "start at the first record unless the group has an offset"},
    {{"group"}, "GROUP", "join this group and commit offsets", .property = "group.id"},
    {{"partition"}, "N", "read only this partition"},
    {{"offset"}, "earliest|latest|N", "where to start in that partition"},
    {{"max-messages"}, "N", "exit after this many records"},
    {{"timeout-ms"}, "MS", "exit when no record arrives for this long"},
    {{"formatter-property", "property"},
     "KEY=VALUE",
     "how records are printed; may be repeated",
     COMPAT_REPEATED},
    {{"command-property", "consumer-property"},
     "KEY=VALUE",
     "a client property; may be repeated",
     COMPAT_REPEATED},
    {{"command-config", "consumer.config"}, "FILE", "read client properties from this file"},
    {{"isolation-level"}, "LEVEL", "sets isolation.level", .property = "isolation.level"},
    {{"formatter"}, "CLASS", "only Kafka's DefaultMessageFormatter"},
    {{"key-deserializer"}, "CLASS", "only Kafka's StringDeserializer"},
    {{"value-deserializer"}, "CLASS", "only Kafka's StringDeserializer"},
    {{"new-consumer"}, NULL, "connect to brokers, not ZooKeeper (always the case)"},
    {{NULL}},
};

static const struct compat_property format[] = {
    {"print.timestamp", "true|false", "print the timestamp and its type"},
    {"print.partition", "true|false", "print the partition"},
    {"print.offset", "true|false", "print the offset"},
    {"print.headers", "true|false", "print the headers"},
    {"print.key", "true|false", "print the key"},
    {"print.value", "true|false", "print the value (default true)"},
    {"key.separator", "TEXT", "separates fields (default tab)"},
    {"line.separator", "TEXT", "ends a record (default newline)"},
    {"headers.separator", "TEXT", "separates headers (default comma)"},
    {"null.literal", "TEXT", "printed for null (default null)"},
    {"key.deserializer", STRING_DESERIALIZER, "the only deserializer"},
    {"value.deserializer", STRING_DESERIALIZER, "the only deserializer"},
    {NULL},
};
/* In the order of the first rows above, which is the order on a line. */
enum field { TIMESTAMP, PARTITION, OFFSET, HEADERS, KEY, VALUE, FIELDS };

struct formatter {
    enum field fields[FIELDS];
    size_t fields_count;
    const char *field_separator;
    const char *line_separator;
    const char *headers_separator;
    const char *null_literal;
    uint64_t records;
};

static void print_bytes(const struct formatter *f, struct kw_bytes b)
{
    if (b.data == NULL)
        (void)fputs(f->null_literal, stdout);
    else
        (void)fwrite(b.data, 1, (size_t)b.size, stdout);
}

static void print_headers(const struct formatter *f, const struct kw_record *record)
{
    struct kw_reader rd;
    struct kw_record_header h;
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    if (record->header_count == 0)
        (void)fputs("NO_HEADERS", stdout);
    for (int32_t i = 0; i < record->header_count && kw_record_header_next(&rd, &h) == 0; i++) {
        (void)printf("%s%.*s:", i > 0 ? f->headers_separator : "", CLI_STR(h.key));
        print_bytes(f, h.value);
    }
}

static void print_field(const struct formatter *f, enum field field, const struct cli_consumed *c)
{
    switch (field) {
    case TIMESTAMP:
        (void)printf("%s:%" PRId64, c->log_append_time ? "LogAppendTime" : "CreateTime",
                     c->record->timestamp);
        break;
    case PARTITION:
        (void)printf("Partition:%d", c->partition);
        break;
    case OFFSET:
        (void)printf("Offset:%" PRId64, c->record->offset);
        break;
    case HEADERS:
        print_headers(f, c->record);
        break;
    default:
        print_bytes(f, field == KEY ? c->record->key : c->record->value);
    }
}

static void print_record(void *arg, const struct cli_consumed *c)
{
    struct formatter *f = arg;
    for (size_t i = 0; i < f->fields_count; i++) {
        print_field(f, f->fields[i], c);
        (void)fputs(i + 1 < f->fields_count ? f->field_separator : f->line_separator, stdout);
    }
    f->records++;
}

static void formatter_init(struct formatter *f, const struct compat_line *line)
{
    *f = (struct formatter){.field_separator = compat_text(line, "key.separator", "\t"),
                            .line_separator = compat_text(line, "line.separator", "\n"),
                            .headers_separator = compat_text(line, "headers.separator", ","),
                            .null_literal = compat_text(line, "null.literal", "null")};
    for (enum field field = TIMESTAMP; field < FIELDS; field++) {
        if (compat_bool(line, format[field].key, field == VALUE))
            f->fields[f->fields_count++] = field;
    }
}

/* The package is not compared: it differs between Kafka releases. */
static bool check_class(const struct compat_line *line, const char *flag, const char *supported)
{
    const char *name = compat_value(line, flag);
    const char *dot = name != NULL ? strrchr(name, '.') : NULL;
    if (name == NULL || (dot != NULL && strcmp(dot + 1, supported) == 0))
        return true;
    cli_error("--%s %s is not supported: only Kafka's %s is built in", flag, name, supported);
    return false;
}

static bool translate_start(const struct compat_line *line, struct cli_args *args)
{
    bool beginning = compat_has(line, "from-beginning");
    const char *start = compat_value(line, "offset");
    if (start != NULL &&
        (!compat_require(line, "partition") || !compat_exclusive(line, "offset", "from-beginning")))
        return false;
    if (start == NULL)
        start = compat_text(line, "auto.offset.reset", beginning ? "earliest" : "latest");
    args->records.offset = strcasecmp(start, "earliest") == 0 ? CLI_EARLIEST : CLI_LATEST;
    if (beginning && args->records.offset != CLI_EARLIEST) {
        cli_error("--from-beginning cannot be used with auto.offset.reset=%s", start);
        return false;
    }
    return args->records.offset == CLI_EARLIEST || strcasecmp(start, "latest") == 0 ||
           compat_number(line, "offset", 0, INT64_MAX, &args->records.offset);
}

static bool translate(const struct compat_line *line, struct cli_args *args)
{
    int64_t partition = 0;
    args->records.partitions = compat_has(line, "partition") ? compat_value(line, "partition")
                                                             : NULL;
    args->quiet = true;
    args->records.read_committed = strcmp(compat_text(line, "isolation.level", ""),
                                          "read_committed") == 0;
    args->records.group = compat_text(line, "group.id", NULL);
    if (compat_has(line, "topic"))
        args->operands[args->operands_count++] = compat_value(line, "topic");
    return (compat_has(line, "include") || compat_require(line, "topic")) &&
           compat_exclusive(line, "include", "topic") &&
           compat_exclusive(line, "include", "partition") &&
           compat_number(line, "partition", 0, INT32_MAX, &partition) &&
           compat_number(line, "max-messages", -1, INT32_MAX, &args->count) &&
           check_class(line, "formatter", "DefaultMessageFormatter") &&
           check_class(line, "key-deserializer", "StringDeserializer") &&
           check_class(line, "value-deserializer", "StringDeserializer") &&
           translate_start(line, args);
}

/* The operands borrow from names. */
static int include_topics(const char *pattern, struct cli_args *args, json_t *names)
{
    struct cli_client c;
    int r = compat_connect(&c, args);
    if (r == CLI_OK)
        r = compat_match_topics(&c, pattern, false, names);
    cli_client_release(&c);
    if (r != CLI_OK)
        return r;
    size_t count = json_array_size(names);
    if (count == 0 || count > CLI_OPERANDS_MAX) {
        cli_error("--include: %zu topics match \"%s\"; it must match 1 to %d existing topics",
                  count, pattern, CLI_OPERANDS_MAX);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < count; i++)
        args->operands[args->operands_count++] = json_string_value(json_array_get(names, i));
    return CLI_OK;
}

static int run(const struct compat_line *line, struct cli_args *args)
{
    struct formatter formatter;
    struct cli_consume_style style = {
        .print = print_record,
        .arg = &formatter,
        .idle_ms = -1,
        .wait_for_topics = true,
        .no_commit = !compat_bool(line, "enable.auto.commit", true),
        .consumer_protocol = strcmp(compat_text(line, "group.protocol", ""), "consumer") == 0,
        .auto_create = compat_has(line, "topic") &&
                       compat_bool(line, "allow.auto.create.topics", true),
    };
    const char *pattern = compat_value(line, "include");
    if (!translate(line, args) || !compat_number(line, "timeout-ms", -1, INT32_MAX, &style.idle_ms))
        return CLI_USAGE;
    formatter_init(&formatter, line);
    json_t *names = json_array();
    int r = pattern != NULL ? include_topics(pattern, args, names) : CLI_OK;
    if (r == CLI_OK && args->count != 0)
        r = cli_consume_with(args, &style);
    json_decref(names);
    (void)fflush(stdout);
    if (r != CLI_USAGE)
        (void)fprintf(stderr, "Processed a total of %" PRIu64 " messages\n", formatter.records);
    return r;
}

const struct compat_tool compat_consumer = {
    "kafka-console-consumer", "Print records, by default only new ones.", run, flags, format,
    "formatter-property"};
