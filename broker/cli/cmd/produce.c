/* kvorum produce TOPIC: lines of stdin become records. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/admin/client/partitioner.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/produce_check.h"
#include "broker/cli/cmd/records.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/produce_words.h"
#include "broker/admin/util/record_reader.h"

enum {
    READ_BYTES = 64 << 10,
    LINE_BYTES_MAX = 64 << 20,
    BUFFERED_BYTES_MAX = 32 << 20, /* of records: then stdin waits */
    WARNINGS_MAX = 10,             /* lines without a key that are named; the rest are counted */
    UNSENT_POLL_MS = 2,
    LAST_CALL_MS = 1000, /* after Ctrl-C: what is under way may still be acknowledged */
};

/* What stands between two lines of output. */
struct produce {
    const struct cli_args *args;
    const struct cli_produce_style *style;
    struct cli_loop loop;
    struct cli_wire *wire;
    struct cli_producer *producer;
    size_t topic;
    int64_t partition; /* -1: not chosen */
    struct cli_watch input;
    struct cli_timer last_call;
    struct kb_buf line; /* read, but not ended yet */
    struct kw_record_header headers[CLI_CONFIGS_MAX];
    struct cli_record_limits limits; /* known only in a dry run */
    uint64_t began_ms;
    uint64_t lines;
    uint64_t records; /* that the lines gave */
    bool reading;     /* the topic is there */
    bool at_end;      /* of stdin */
    bool warned;
    uint64_t failed; /* records */
    bool explained;  /* a failure with a message from the broker was printed */
    int code;
};

/* ---- outcomes ----------------------------------------------------------------------------------
 */

static void print_acks(struct produce *p, const struct cli_delivery *d)
{
    for (uint32_t i = 0; i < d->count; i++) {
        json_t *o = json_pack("{s:i, s:I, s:s, s:i, s:o}", "schema_version", CLI_SCHEMA_VERSION,
                              "line", (json_int_t)d->tags[i], "topic", p->args->operands[0],
                              "partition", (int)d->partition, "offset",
                              d->base_offset >= 0 ? json_integer(d->base_offset + i) : json_null());
        (void)json_dumpf(o, p->args->out, JSON_COMPACT);
        (void)fputc('\n', p->args->out);
        json_decref(o);
    }
}

static void on_delivery(void *arg, const struct cli_delivery *d)
{
    struct produce *p = arg;
    if (d->error == KW_NONE) {
        if (p->args->json)
            print_acks(p, d);
        return;
    }
    /* The first failure may be a bare timeout, and a later one may name the cause. */
    if (p->failed == 0 || (d->text != NULL && !p->explained))
        cli_produce_tell(p->args, p->wire, d);
    p->explained |= d->text != NULL;
    p->failed += d->count;
    p->code = cli_denied_or_failed(d->error);
}

static void on_retry(void *arg, size_t topic, int32_t partition, int16_t error)
{
    struct produce *p = arg;
    if (p->warned || error != KW_NOT_ENOUGH_REPLICAS || p->args->quiet)
        return;
    p->warned = true;
    cli_error("write to %s-%d waits for in-sync replicas (NOT_ENOUGH_REPLICAS); retrying",
              cli_wire_topic_at(p->wire, topic)->name, partition);
}

/* ---- lines -------------------------------------------------------------------------------------
 */

/* Remove what editors add to a line. False, with a message, if the input is UTF-16. */
static bool trim_line(uint64_t number, struct kw_bytes *line)
{
    if (number == 1 && line->size >= 2 &&
        (memcmp(line->data, "\xff\xfe", 2) == 0 || memcmp(line->data, "\xfe\xff", 2) == 0)) {
        cli_error("the input is UTF-16; nothing was sent. Convert it with: iconv -f UTF-16 -t "
                  "UTF-8. To send the bytes as they are: kvorum produce --raw");
        return false;
    }
    if (number == 1 && line->size >= 3 && memcmp(line->data, "\xef\xbb\xbf", 3) == 0)
        *line = kw_bytes_of(line->data + 3, (size_t)line->size - 3);
    if (line->size > 0 && line->data[line->size - 1] == '\r')
        line->size--;
    if (number == 1 && memchr(line->data, '\r', (size_t)line->size) != NULL)
        cli_error("warning: line 1 contains a CR, but only LF and CRLF end a record. To split at "
                  "CR, pipe the input through: tr '\\r' '\\n'");
    return true;
}

static void prompt(const struct produce *p)
{
    if (p->style->prompt == NULL)
        return;
    (void)fputs(p->style->prompt, p->args->out);
    (void)fflush(p->args->out);
}

static bool is_blank(struct kw_bytes line)
{
    while (line.size > 0 && isspace(line.data[line.size - 1]))
        line.size--;
    return line.size == 0;
}

static int take_line(struct produce *p, const char *text, size_t size)
{
    const struct cli_topic *t = cli_wire_topic_at(p->wire, p->topic);
    struct cli_input_record in = {.value = kw_bytes_of(text, size),
                                  .headers = p->headers,
                                  .partition = (int32_t)p->partition,
                                  .timestamp_ms = cli_wall_ms(),
                                  .headers_count = (int32_t)p->args->records.headers_count};
    p->lines++;
    if (!p->args->records.raw && !trim_line(p->lines, &in.value))
        return -KB_EINVAL;
    if (p->style->skips_blank && is_blank(in.value))
        return 0;
    if (!p->style->parse(p->style->arg, p->lines, &in))
        return -KB_EINVAL;
    int32_t partition = in.partition;
    if (partition >= t->partitions_count) {
        cli_error("line %" PRIu64 " is for partition %d, which \"%s\" does not have. It and the "
                  "following lines were not sent",
                  p->lines, partition, t->name);
        return -KB_EINVAL;
    }
    const char *refusal = cli_record_refusal(&p->limits, p->args, &in);
    if (refusal != NULL) {
        cli_error("line %" PRIu64 " would be refused: %s", p->lines, refusal);
        return -KB_EINVAL;
    }
    p->records++;
    if (p->args->dry_run)
        return 0;
    if (partition < 0)
        partition = in.key.data != NULL
                        ? cli_key_partition(in.key.data, (size_t)in.key.size, t->partitions_count)
                        : cli_producer_pick(p->producer, p->topic, t->partitions_count);
    int r = cli_producer_add(p->producer, p->topic, partition, in.timestamp_ms, in.key, in.value,
                             in.headers, in.headers_count, p->lines);
    if (r < 0)
        cli_error("line %" PRIu64
                  " is too long for a record. It and the following lines were not sent",
                  p->lines);
    prompt(p);
    return r;
}

static void end_input(struct produce *p)
{
    cli_watch_remove(&p->loop, &p->input);
    p->at_end = true;
    cli_producer_flush(p->producer);
}

static void fail_input(struct produce *p, int code)
{
    p->code = code;
    end_input(p);
}

static void take_lines(struct produce *p)
{
    size_t used = 0;
    const char *text = (const char *)p->line.data;
    while (used < p->line.size) {
        const char *end = memchr(text + used, '\n', p->line.size - used);
        if (end == NULL)
            break;
        if (take_line(p, text + used, (size_t)(end - text) - used) < 0) {
            fail_input(p, CLI_FAILED);
            return;
        }
        used = (size_t)(end - text) + 1;
    }
    if (used > 0) {
        memmove(p->line.data, p->line.data + used, p->line.size - used);
        p->line.size -= used;
    }
    if (p->line.size > LINE_BYTES_MAX) {
        cli_error("line %" PRIu64
                  " is longer than the limit of %d MB. It and the following lines were not sent",
                  p->lines + 1, LINE_BYTES_MAX >> 20);
        fail_input(p, CLI_FAILED);
    }
}

static void on_input(void *arg, short revents)
{
    struct produce *p = arg;
    (void)revents;
    kb_buf_reserve(&p->line, READ_BYTES);
    ssize_t n = read(STDIN_FILENO, p->line.data + p->line.size, READ_BYTES);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (n < 0) {
        cli_error("cannot read the records from stdin: %s", strerror(errno));
        fail_input(p, CLI_FAILED);
        return;
    }
    p->line.size += (size_t)n;
    if (n > 0) {
        take_lines(p);
    } else {
        if (p->line.size > 0 && take_line(p, (const char *)p->line.data, p->line.size) < 0)
            p->code = CLI_FAILED;
        end_input(p);
    }
    if (cli_producer_bytes(p->producer) > BUFFERED_BYTES_MAX)
        cli_watch_remove(&p->loop, &p->input);
    cli_wire_poke(p->wire);
}

/* ---- the course of things ----------------------------------------------------------------------
 */

/* Is the topic there? Reading begins when it is. */
static void begin(struct produce *p)
{
    const struct cli_topic *t = cli_wire_topic_at(p->wire, p->topic);
    int code = cli_topic_wait(p->args, p->wire, p->topic, p->began_ms);
    if (code < 0)
        return;
    if (code == CLI_OK && p->partition >= t->partitions_count)
        code = cli_partition_missing(t->name, p->partition, t->partitions_count);
    if (code != CLI_OK) {
        p->code = code;
        p->loop.stop = true;
        return;
    }
    p->reading = true;
    if (p->style->one_record) {
        p->code = take_line(p, "", 0) < 0 ? CLI_FAILED : CLI_OK;
        end_input(p);
        cli_wire_poke(p->wire);
        return;
    }
    prompt(p);
    cli_watch_add(&p->loop, &p->input);
}

static void on_change(void *arg)
{
    struct produce *p = arg;
    if (cli_wire_is_locked_out(p->wire)) {
        p->code = cli_unreachable_fail(p->wire);
        p->loop.stop = true;
        return;
    }
    if (!p->reading) {
        begin(p);
        return;
    }
    cli_producer_pump(p->producer);
    if (!p->at_end && cli_producer_bytes(p->producer) <= BUFFERED_BYTES_MAX / 2)
        cli_watch_add(&p->loop, &p->input);
    if (p->at_end && cli_producer_pending(p->producer) == 0) {
        /* With acks=0 the bytes are still ours until the kernel has them. */
        p->loop.stop = cli_wire_unsent_all(p->wire) == 0;
        cli_wire_poke_in(p->wire, UNSENT_POLL_MS);
    }
    if (p->args->json)
        (void)fflush(p->args->out);
}

static void on_last_call(void *arg)
{
    struct produce *p = arg;
    size_t open = cli_producer_pending(p->producer);
    if (open > 0)
        cli_error("interrupted with unacknowledged records (%zu), which may have been written",
                  open);
    p->loop.stop = true;
}

static void on_signal(void *arg, int number)
{
    struct produce *p = arg;
    (void)number;
    bool again = p->loop.interrupted;
    p->loop.interrupted = true;
    if (!p->at_end)
        end_input(p);
    if (again || cli_producer_pending(p->producer) == 0)
        on_last_call(p);
    else
        cli_timer_arm(&p->loop, &p->last_call, LAST_CALL_MS);
}

static int take_options(struct produce *p, struct cli_producer_options *o)
{
    const struct cli_args *args = p->args;
    o->acks = (int16_t)args->records.acks;
    o->idempotent = p->style->idempotent && !args->dry_run;
    o->codec = args->records.codec != NULL ? kw_codec_parse(args->records.codec) : KW_CODEC_NONE;
    o->linger_ms = p->style->linger_ms;
    o->delivery_timeout_ms = p->style->delivery_ms;
    const char *list = args->records.partitions;
    p->partition = -1;
    if (list != NULL && !cli_parse_number(list, 0, INT32_MAX, &p->partition)) {
        cli_error("produce takes one partition, not the list %s", list);
        return CLI_USAGE;
    }
    if (o->codec < 0) {
        cli_error("codec \"%s\" is not none, gzip, snappy, lz4 or zstd", args->records.codec);
        return CLI_USAGE;
    }
    for (size_t i = 0; i < args->records.headers_count; i++) {
        const char *equals = strchr(args->records.headers[i], '=');
        size_t size = (size_t)(equals - args->records.headers[i]);
        p->headers[i].key = (struct kw_str){args->records.headers[i], (int32_t)size};
        p->headers[i].value = kw_bytes_of(equals + 1, strlen(equals + 1));
    }
    return CLI_OK;
}

static void start(struct produce *p, struct cli_producer_options *o)
{
    static const int signals[] = {SIGINT, SIGTERM, 0};
    const struct cli_wire_options wo = {.loop = &p->loop,
                                        .bootstrap = p->args->bootstrap,
                                        .client_id = p->args->client_id,
                                        .security = p->args->security,
                                        .connect_timeout_ms = CLI_NODE_TIMEOUT_MS,
                                        .auto_create = !p->args->dry_run,
                                        .on_change = on_change,
                                        .arg = p};
    p->wire = cli_wire_new(&wo);
    if (p->wire == NULL) {
        p->code = cli_bootstrap_fail(p->args->bootstrap);
        return;
    }
    cli_loop_signals(&p->loop, signals);
    o->loop = &p->loop;
    o->wire = p->wire;
    o->on_delivery = on_delivery;
    o->on_retry = on_retry;
    o->arg = p;
    p->producer = cli_producer_new(o);
    p->topic = cli_wire_topic(p->wire, p->args->operands[0]);
    cli_loop_run(&p->loop);
}

int cli_produce_with(const struct cli_args *args, const struct cli_produce_style *style)
{
    struct produce p = {.args = args, .style = style, .began_ms = cli_now_ms()};
    struct cli_producer_options o = {0};
    int code = take_options(&p, &o);
    if (code == CLI_OK && args->dry_run)
        code = cli_record_limits_load(args, &p.limits);
    if (code != CLI_OK)
        return code;
    cli_loop_init(&p.loop);
    p.loop.on_signal = on_signal;
    p.loop.arg = &p;
    p.input = (struct cli_watch){.fd = STDIN_FILENO, .events = POLLIN, .fn = on_input, .arg = &p};
    p.last_call = (struct cli_timer){.fn = on_last_call, .arg = &p};
    start(&p, &o);
    if (p.failed > 1)
        cli_error("%" PRIu64 " records were not acknowledged", p.failed);
    code = p.loop.interrupted ? CLI_INTERRUPTED : p.code;
    if (code == CLI_OK && args->dry_run)
        code = cli_would(args, json_pack("{s:I}", "records", (json_int_t)p.records),
                         "write %" PRIu64 " record%s to %s", p.records, CLI_PLURAL(p.records),
                         args->operands[0]);
    else if (args->dry_run && p.records > 0)
        cli_error("this is a dry run, so the earlier lines were not sent either");
    p.failed = 0;
    (void)cli_wire_free(p.wire);
    (void)cli_producer_free(p.producer);
    cli_loop_release(&p.loop);
    kb_buf_release(&p.line);
    return code;
}

/* ---- --key-separator ---- */

struct keys {
    const struct cli_args *args;
    const char *written;     /* the separator as the user wrote it */
    struct kb_buf separator; /* empty: lines have no key */
    uint64_t missing;        /* lines without the separator */
    struct cli_record_reader reader;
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

static bool is_jsonl(const struct cli_records_options *o)
{
    return o->input != NULL && strcmp(o->input, "jsonl") == 0;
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
    if (why != NULL) {
        cli_error(
            "line %" PRIu64
            " is not a record of consume -o jsonl: %s. It and the following lines were not sent",
            number, why);
        return false;
    }
    for (int32_t i = 0; i < record->headers_count; i++) { /* those of --header */
        kb_array_reserve(r->headers, r->headers_count, r->headers_capacity);
        r->headers[r->headers_count++] = record->headers[i];
    }
    record->key = r->key;
    record->value = r->value;
    record->headers = r->headers;
    record->headers_count = (int32_t)r->headers_count;
    if (o->keep_partition)
        record->partition = (int32_t)r->partition;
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

/* NULL, or why the options contradict each other. */
static const char *conflict_of(const struct cli_args *args, bool one_record)
{
    const struct cli_records_options *o = &args->records;
    bool has_keys = o->key != NULL || o->key_separator != NULL;
    if (o->input != NULL && !is_jsonl(o) && strcmp(o->input, "lines") != 0)
        return "--input must be lines or jsonl";
    if (is_jsonl(o) && (has_keys || one_record))
        return "--input jsonl cannot be used with --key, --key-separator, --value or --tombstone";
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
    if (o->key_schema != NULL && !has_keys && o->fixed_key == NULL && !is_jsonl(o))
        return "--schema-key needs keys. Give --key-separator, or --key with --value";
    return NULL;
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
    bool one_record = args->records.value != NULL || args->records.tombstone;
    const char *conflict = conflict_of(args, one_record);
    if (conflict != NULL) {
        cli_error("%s", conflict);
        return CLI_USAGE;
    }
    const struct cli_produce_style style = {
        .parse = one_record                 ? fill_record
                 : is_jsonl(&args->records) ? read_json
                                            : split_key,
        .skips_blank = is_jsonl(&args->records),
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
