/* kvorum produce: the options that say how its input becomes records. */
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/produce_origin.h"
#include "broker/cli/cmd/records.h"

enum { WARNINGS_MAX = 10 }; /* lines without a key that are named; the rest are counted */

/* ---- --key-separator ---- */

struct keys {
    const struct cli_args *args;
    const char *written;     /* the separator as the user wrote it */
    struct kb_buf separator; /* empty: lines have no key */
    uint64_t missing;        /* lines without the separator */
    struct cli_record_reader reader;
    struct cli_origins origins;
    bool told_of_tombstones, told_of_schema_ids;
};

static void set_key(const char *key, struct cli_input_record *record)
{
    if (key != NULL)
        record->key = kw_bytes_of(key, strlen(key));
}

static bool split_key(void *arg, uint64_t number, struct cli_input_record *record)
{
    struct keys *k = arg;
    struct kw_str separator = {(const char *)k->separator.data, (int32_t)k->separator.size};
    static const char dump[] = "{\"schema_version\":1,\"topic\":";
    if (number == 1 && k->args->records.input == NULL && !k->args->quiet &&
        (size_t)record->value.size >= strlen(dump) &&
        memcmp(record->value.data, dump, strlen(dump)) == 0)
        cli_error("warning: each line is sent as a value. To replay the output of consume -o "
                  "jsonl, add --input jsonl");
    set_key(k->args->records.fixed_key, record);
    if (separator.size == 0 || cli_split_field(&record->value, separator, &record->key))
        return true;
    if (++k->missing <= WARNINGS_MAX && !k->args->quiet)
        cli_error("warning: line %" PRIu64 " has no key separator \"%s\"; it is sent without a key",
                  number, k->written);
    return true;
}

/* ---- --input jsonl ---- */

static bool input_is(const struct cli_records_options *o, const char *name)
{
    return o->input != NULL && strcmp(o->input, name) == 0;
}

static bool is_jsonl(const struct cli_records_options *o)
{
    return input_is(o, "jsonl");
}

/* A stream cannot wait for a search, and its tombstones must follow its values. */
static void place(struct keys *k, uint64_t number, struct cli_input_record *record)
{
    const struct cli_records_options *o = &k->args->records;
    if (record->partition >= 0 || o->partitioner != NULL || o->fixed_key != NULL)
        return;
    record->origin = cli_origin_of(&k->origins, k->args, &k->reader);
    if (record->origin >= 0 || record->key.data == NULL || record->value.data != NULL ||
        k->told_of_tombstones || k->args->quiet)
        return;
    k->told_of_tombstones = true;
    cli_error("warning: tombstones, as in line %" PRIu64
              ", follow Java's hash, without a search for their keys. To erase keys wherever they "
              "are, give only those lines and add --tombstone",
              number);
}

/* For --schema, replaces the field with the JSON to encode, and removes the header with its old id.
 * False: the line has only its encoded bytes. */
static bool take_decoded(struct keys *k, struct kb_view line, bool key)
{
    struct cli_record_reader *r = &k->reader;
    struct kw_bytes *field = key ? &r->key : &r->value;
    const bool encodes = (key ? k->args->records.key_schema : k->args->records.schema) != NULL;
    bool has_id = cli_record_has(r, key ? "key_schema_id" : "value_schema_id");
    size_t kept = 0;
    for (size_t i = 0; i < r->headers_count; i++) {
        const bool is_id = kw_str_is(r->headers[i].key,
                                     key ? "__key_schema_id" : "__value_schema_id");
        has_id |= is_id;
        if (!is_id || !encodes)
            r->headers[kept++] = r->headers[i];
    }
    r->headers_count = kept;
    if (!encodes && has_id && !k->told_of_schema_ids && !k->args->quiet) {
        k->told_of_schema_ids = true;
        cli_error("warning: the records keep their schema ids, which mean other schemas in another "
                  "registry. To encode them with this cluster's, add %s SUBJECT",
                  key ? "--schema-key" : "--schema");
    }
    if (!encodes || field->data == NULL)
        return true;
    const struct kw_bytes decoded = cli_record_member_text(line,
                                                           key ? "key_decoded" : "value_decoded");
    if (decoded.data != NULL)
        *field = decoded;
    return decoded.data != NULL || field->size == 0 || field->data[0] != '\0';
}

static bool read_json(void *arg, uint64_t number, struct cli_input_record *record)
{
    struct keys *k = arg;
    struct cli_record_reader *r = &k->reader;
    const struct cli_records_options *o = &k->args->records;
    const char *why = NULL;
    if (!cli_record_read(r, kw_bytes_view(record->value)))
        why = r->error;
    else if (o->keep_partition && r->partition == CLI_RECORD_ABSENT)
        why = "it has no valid \"partition\"";
    else if (o->keep_timestamp && r->timestamp_ms == CLI_RECORD_ABSENT)
        why = "it has no \"timestamp\" in milliseconds";
    else if (o->tombstone && r->key.data == NULL)
        why = "it has no \"key\"";
    else if (o->fixed_key == NULL && !take_decoded(k, kw_bytes_view(record->value), true))
        why = "it has no \"key_decoded\" for --schema-key. Add --decode to consume";
    else if (!o->tombstone && !take_decoded(k, kw_bytes_view(record->value), false))
        why = "it has no \"value_decoded\" for --schema. Add --decode to consume";
    if (why != NULL) {
        cli_error(
            "line %" PRIu64
            " is not a record of consume -o jsonl: %s. It and the following lines were not sent",
            number, why);
        return false;
    }
    if (o->keep_partition)
        record->partition = (int32_t)r->partition;
    record->key = r->key;
    if (o->tombstone) { /* the headers may be as personal as the value */
        record->value = (struct kw_bytes){0};
        return true;
    }
    record->value = r->value;
    place(k, number, record);
    for (int32_t i = 0; i < record->headers_count; i++) { /* the headers from --header */
        kb_array_reserve(r->headers, r->headers_count, r->headers_capacity);
        r->headers[r->headers_count++] = record->headers[i];
    }
    record->headers = r->headers;
    record->headers_count = (int32_t)r->headers_count;
    if (o->keep_timestamp)
        record->timestamp_ms = r->timestamp_ms;
    set_key(o->fixed_key, record);
    return true;
}

/* ---- --key, --value and --tombstone ---- */

static bool fill_record(void *arg, uint64_t number, struct cli_input_record *record)
{
    const struct cli_args *args = ((struct keys *)arg)->args;
    set_key(args->records.key != NULL ? args->records.key : args->records.fixed_key, record);
    record->value = args->records.tombstone
                        ? (struct kw_bytes){0}
                        : kw_bytes_of(args->records.value, strlen(args->records.value));
    return true;
}

static bool line_as_key(void *arg, uint64_t number, struct cli_input_record *record)
{
    record->key = record->value;
    record->value = (struct kw_bytes){0};
    return true;
}

static bool erases_input(const struct cli_records_options *o)
{
    return o->tombstone && (input_is(o, "keys") || is_jsonl(o));
}

static const char *placement_conflict_of(const struct cli_records_options *o)
{
    bool has_key = o->key != NULL || o->fixed_key != NULL;
    if (input_is(o, "keys") && !o->tombstone)
        return "--input keys needs --tombstone";
    if (erases_input(o) && (has_key || o->key_separator != NULL || o->keep_timestamp))
        return "--tombstone with --input cannot be used with --key, --fixed-key, --key-separator "
               "or --keep-timestamp";
    if (o->all_partitions && !(erases_input(o) || (o->tombstone && has_key)))
        return "--all-partitions needs --tombstone and a key";
    if ((o->partitions != NULL || o->keep_partition) + (o->partitioner != NULL) +
            o->all_partitions >
        1)
        return "give only one of a partition, --keep-partition, --partitioner and --all-partitions";
    return NULL;
}

/* NULL, or why the options contradict each other. */
static const char *conflict_of(const struct cli_args *args, bool one_record)
{
    const struct cli_records_options *o = &args->records;
    bool has_keys = o->key != NULL || o->key_separator != NULL;
    if (o->input != NULL && !is_jsonl(o) && !input_is(o, "lines") && !input_is(o, "keys"))
        return "--input must be lines, jsonl or keys";
    if (is_jsonl(o) && (has_keys || one_record))
        return "--input jsonl cannot be used with --key, --key-separator or --value";
    if (!is_jsonl(o) && (o->keep_partition || o->keep_timestamp))
        return "--keep-partition and --keep-timestamp need --input jsonl";
    if (o->keep_partition && o->partitions != NULL)
        return "give either a partition or --keep-partition, not both";
    if (o->fixed_key != NULL && has_keys)
        return "--fixed-key cannot be used with --key or --key-separator";
    if (args->records.value != NULL && args->records.tombstone)
        return "a tombstone has no value. Give either --value or --tombstone";
    if (args->records.key != NULL && !one_record &&
        (args->records.key_separator != NULL || *args->records.key == '\0'))
        return "--key needs --value or --tombstone. For keys on stdin, use --key-separator";
    if (args->records.key_separator != NULL && one_record)
        return "--key-separator applies only to stdin. With --value or --tombstone, use --key";
    if (o->key_schema != NULL && !has_keys && o->fixed_key == NULL && !is_jsonl(o) &&
        !erases_input(o))
        return "--schema-key needs keys. Give --key-separator, or --key with --value";
    return placement_conflict_of(o);
}

/* Earlier releases had no option --key, and took it as an abbreviation of --key-separator. */
static const char *separator_of(const struct cli_args *args)
{
    if (args->records.key == NULL)
        return args->records.key_separator;
    if (!args->quiet)
        cli_error("warning: to give each line this key, use --fixed-key. Without --value or "
                  "--tombstone, --key means --key-separator");
    return args->records.key;
}

static int produce(const struct cli_args *args)
{
    struct keys keys = {.args = args};
    bool one_record = args->records.value != NULL ||
                      (args->records.tombstone && !erases_input(&args->records));
    const char *conflict = conflict_of(args, one_record);
    if (conflict != NULL) {
        cli_error("%s", conflict);
        return CLI_USAGE;
    }
    const struct cli_produce_style style = {
        .parse = one_record                 ? fill_record
                 : is_jsonl(&args->records) ? read_json
                 : args->records.tombstone  ? line_as_key
                                            : split_key,
        .skips_blank = is_jsonl(&args->records) || erases_input(&args->records),
        .erases = args->records.tombstone,
        .one_record = one_record,
        .arg = &keys,
        .idempotent = args->records.acks == -1,
        .linger_ms = CLI_LINGER_MS,
        .delivery_ms = CLI_GIVEN(args, timeout_ms) ? (uint32_t)args->timeout_ms : CLI_DELIVERY_MS,
    };
    keys.written = one_record ? NULL : separator_of(args);
    if (keys.written != NULL)
        cli_unescape(keys.written, &keys.separator);
    bool encoded = args->records.schema != NULL || args->records.key_schema != NULL;
    int code = (encoded ? cli_produce_encoded : cli_produce_with)(args, &style);
    if (keys.missing > WARNINGS_MAX && !args->quiet)
        cli_error("warning: %" PRIu64 " lines in total had no key separator", keys.missing);
    kb_buf_release(&keys.separator);
    cli_record_reader_release(&keys.reader);
    cli_origins_release(&keys.origins);
    return code;
}

int cli_produce(const struct cli_args *args)
{
    struct cli_args plain = *args;
    char *topic = cli_split_topic(args, args->operands[0], &plain.records.partitions);
    plain.operands[0] = topic;
    int code = topic != NULL ? produce(&plain) : CLI_USAGE;
    (void)kb_free(topic);
    return code;
}
