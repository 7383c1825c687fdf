/* kafka-console-producer. A line is [HEADERS<delimiter>][KEY<separator>]VALUE. */
#include <unistd.h>

#include "broker/cli/cmd/records.h"
#include "broker/cli/compat/private.h"

static const struct compat_flag flags[] = {
    {{"topic"}, "TOPIC", "the topic to write to (required)"},
    {{"reader-property", "property"},
     "KEY=VALUE",
     "how lines are parsed; may be repeated",
     COMPAT_REPEATED},
    {{"command-property", "producer-property"},
     "KEY=VALUE",
     "a client property; may be repeated",
     COMPAT_REPEATED},
    {{"command-config", "producer.config"}, "FILE", "read client properties from this file"},
    {{"request-required-acks"}, "ACKS", "sets acks", .property = "acks"},
    {{"compression-codec"},
     "CODEC",
     "sets compression.type; gzip if no codec is named",
     COMPAT_OPTIONAL},
    {{"timeout"}, "MS", "sets linger.ms", .property = "linger.ms"},
    {{"max-block-ms"}, "MS", "sets max.block.ms", .property = "max.block.ms"},
    {{"batch-size"}, "N", "sets batch.size", .property = "batch.size"},
    {{NULL}},
};

static const struct compat_property format[] = {
    {"parse.key", "true|false", "each line has a key before the value"},
    {"key.separator", "TEXT", "ends the key (default tab)"},
    {"parse.headers", "true|false", "each line starts with headers"},
    {"headers.delimiter", "TEXT", "ends the headers (default tab)"},
    {"headers.separator", "TEXT", "separates headers (default comma)"},
    {"headers.key.separator", "TEXT", "ends the name of a header (default colon)"},
    {"null.marker", "TEXT", "a field with this text is null"},
    {"ignore.error", "true|false", "accept lines that lack a separator"},
    {NULL},
};

struct reader {
    const char *key_separator;     /* NULL: lines have no key */
    const char *headers_delimiter; /* NULL: lines have no headers */
    const char *headers_separator;
    const char *name_separator;
    const char *null_marker; /* or NULL */
    bool ignore_error;
    struct kw_record_header *headers; /* of the current line */
    size_t headers_capacity;
};

static struct kw_bytes nullable(const struct reader *r, struct kw_bytes field)
{
    bool null = r->null_marker != NULL &&
                kw_str_is((struct kw_str){(const char *)field.data, field.size}, r->null_marker);
    return null ? (struct kw_bytes){0} : field;
}

static bool tolerate_missing(const struct reader *r, uint64_t number, const char *property)
{
    if (!r->ignore_error)
        cli_error("line %" PRIu64 " has no %s; this line and the rest were not sent. To accept "
                  "such lines, add --property ignore.error=true",
                  number, property);
    return r->ignore_error;
}

static bool read_headers(struct reader *r, uint64_t number, struct kw_bytes rest,
                         struct cli_input_record *record)
{
    size_t count = 0;
    while (rest.size > 0) {
        struct kw_bytes value = rest;
        if (!cli_split_field(&rest, kw_str_of(r->headers_separator), &value))
            rest.size = 0;
        struct kw_bytes name = value;
        bool has_value = cli_split_field(&value, kw_str_of(r->name_separator), &name);
        if (!has_value && !tolerate_missing(r, number, "headers.key.separator"))
            return false;
        kb_array_reserve(r->headers, count, r->headers_capacity);
        r->headers[count++] = (struct kw_record_header){{(const char *)name.data, name.size},
                                                        has_value ? nullable(r, value)
                                                                  : (struct kw_bytes){0}};
    }
    record->headers = r->headers;
    record->headers_count = (int32_t)count;
    return true;
}

static bool read_line(void *arg, uint64_t number, struct cli_input_record *record)
{
    struct reader *r = arg;
    struct kw_bytes headers = {0};
    if (r->headers_delimiter != NULL &&
        !cli_split_field(&record->value, kw_str_of(r->headers_delimiter), &headers) &&
        !tolerate_missing(r, number, "headers.delimiter"))
        return false;
    if (r->key_separator != NULL &&
        !cli_split_field(&record->value, kw_str_of(r->key_separator), &record->key) &&
        !tolerate_missing(r, number, "key.separator"))
        return false;
    record->key = nullable(r, record->key);
    record->value = nullable(r, record->value);
    return read_headers(r, number, nullable(r, headers), record);
}

static bool reader_init(struct reader *r, const struct compat_line *line)
{
    *r = (struct reader){.headers_separator = compat_text(line, "headers.separator", ","),
                         .name_separator = compat_text(line, "headers.key.separator", ":"),
                         .null_marker = compat_text(line, "null.marker", NULL),
                         .ignore_error = compat_bool(line, "ignore.error", false)};
    if (compat_bool(line, "parse.key", false))
        r->key_separator = compat_text(line, "key.separator", "\t");
    if (compat_bool(line, "parse.headers", false))
        r->headers_delimiter = compat_text(line, "headers.delimiter", "\t");
    const char *all[] = {r->key_separator, r->headers_delimiter, r->headers_separator,
                         r->name_separator};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        if (all[i] != NULL && *all[i] == '\0') {
            cli_error("--reader-property: a separator or delimiter cannot be empty");
            return false;
        }
    }
    return true;
}

static int run(const struct compat_line *line, struct cli_args *args)
{
    struct reader reader;
    const char *codec = compat_value(line, "compression-codec");
    if (!compat_require(line, "topic") || !reader_init(&reader, line))
        return CLI_USAGE;
    args->operands[args->operands_count++] = compat_value(line, "topic");
    args->timeout_ms = compat_millis(line, "max.block.ms", args->timeout_ms);
    args->records.codec = compat_text(line, "compression.type", NULL);
    if (codec != NULL)
        args->records.codec = *codec != '\0' ? codec : "gzip";
    if (!cli_parse_number(compat_text(line, "acks", "all"), -1, 1, &args->records.acks))
        args->records.acks = -1;
    const struct cli_produce_style style = {
        .parse = read_line,
        .arg = &reader,
        .prompt = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) ? ">" : NULL,
        .idempotent = compat_bool(line, "enable.idempotence", args->records.acks == -1),
        .linger_ms = (uint32_t)compat_millis(line, "linger.ms", CLI_LINGER_MS),
        .delivery_ms = (uint32_t)compat_millis(line, "delivery.timeout.ms", CLI_DELIVERY_MS),
    };
    if (style.idempotent && args->records.acks != -1) {
        cli_error("enable.idempotence=true needs acks=all");
        return CLI_USAGE;
    }
    int r = cli_produce_with(args, &style);
    (void)kb_free(reader.headers);
    return r;
}

const struct compat_tool compat_producer = {
    "kafka-console-producer", "Write each line of stdin as a record.", run, flags, format,
    "reader-property"};
