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
#include "broker/cli/cmd/produce_erase.h"
#include "broker/cli/cmd/records.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/produce_words.h"

enum {
    READ_BYTES = 64 << 10,
    LINE_BYTES_MAX = 64 << 20,
    BUFFERED_BYTES_MAX = 32 << 20, /* of records: then stdin waits */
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
    enum cli_partitioner partitioner;
    struct cli_erasure *erasure; /* NULL until a tombstone needs a search */
    bool erased;                 /* the producer has all of its tombstones */
    json_t *acks;                /* of the one key of the command line, for one report */
    struct cli_watch input;
    struct cli_timer last_call;
    struct kb_buf line; /* read, but not ended yet */
    struct kw_record_header headers[CLI_CONFIGS_MAX];
    struct cli_record_limits limits; /* known only in a dry run */
    uint64_t began_ms;
    uint64_t lines;
    uint64_t records; /* records made from the input lines */
    bool reading;     /* the topic is there */
    bool at_end;      /* of stdin */
    bool warned;
    uint64_t failed; /* records */
    bool explained;  /* a failure with a message from the broker was printed */
    int code;
};

/* ---- outcomes ----------------------------------------------------------------------------------
 */

static void print_line(const struct produce *p, json_t *taken)
{
    (void)json_dumpf(taken, p->args->out, JSON_COMPACT);
    (void)fputc('\n', p->args->out);
    json_decref(taken);
}

static void print_acks(struct produce *p, const struct cli_delivery *d)
{
    for (uint32_t i = 0; i < d->count; i++) {
        json_t *o = json_pack("{s:i, s:I, s:s, s:i, s:o}", "schema_version", CLI_SCHEMA_VERSION,
                              "line", (json_int_t)d->tags[i], "topic", p->args->operands[0],
                              "partition", (int)d->partition, "offset",
                              d->base_offset >= 0 ? json_integer(d->base_offset + i) : json_null());
        if (p->acks != NULL)
            (void)json_array_append_new(p->acks, o);
        else
            print_line(p, o);
    }
}

/* Programs expect one object, so it is the first acknowledgement with a list of all. */
static void print_erasure(const struct produce *p)
{
    json_t *list = json_array();
    for (size_t i = 0; i < json_array_size(p->acks); i++) {
        const json_t *ack = json_array_get(p->acks, i);
        cli_row_add(list, "{s:O, s:O}", "partition", json_object_get(ack, "partition"), "offset",
                    json_object_get(ack, "offset"));
    }
    json_t *o = json_incref(json_array_get(p->acks, 0));
    (void)json_object_set_new(o, "partitions", list);
    (void)json_object_set_new(o, "complete",
                              json_boolean(p->erased && p->records == json_array_size(p->acks) &&
                                           cli_erasure_is_complete(p->erasure)));
    print_line(p, o);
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

static int keep_for_search(struct produce *p, struct kw_bytes key)
{
    if (p->erasure == NULL)
        p->erasure =
            cli_erasure_new(&(struct cli_erasure_options){.args = p->args,
                                                          .loop = &p->loop,
                                                          .wire = p->wire,
                                                          .topic = p->topic,
                                                          .partitioner = p->partitioner,
                                                          .search_ms = p->style->delivery_ms});
    if (p->style->one_record)
        p->acks = json_array();
    if (cli_erasure_add(p->erasure, key, p->lines))
        return 0;
    cli_error("the keys exceed the limit of %d MB at line %" PRIu64
              ". It and the following lines were not sent",
              CLI_ERASURE_BYTES_MAX >> 20, p->lines);
    return -KB_ETOOBIG;
}

static int32_t choose_partition(struct produce *p, const struct cli_input_record *in, int32_t count)
{
    if (in->origin >= 0 && in->origin < count)
        return in->origin;
    if (in->key.data == NULL)
        return cli_producer_pick(p->producer, p->topic, count);
    return cli_key_partition(p->partitioner, in->key.data, (size_t)in->key.size, count);
}

static int take_line(struct produce *p, const char *text, size_t size)
{
    const struct cli_topic *t = cli_wire_topic_at(p->wire, p->topic);
    struct cli_input_record in = {.value = kw_bytes_of(text, size),
                                  .headers = p->headers,
                                  .partition = (int32_t)p->partition,
                                  .origin = -1,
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
    if (p->style->erases && partition < 0 && in.key.data != NULL)
        return keep_for_search(p, in.key);
    p->records++;
    if (p->args->dry_run)
        return 0;
    if (partition < 0)
        partition = choose_partition(p, &in, t->partitions_count);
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

static bool is_erasing(const struct produce *p)
{
    return p->erasure != NULL && !p->erased && !p->loop.interrupted;
}

/* After the input has ended: the search, and then as many tombstones as the producer may buffer. */
static void erase(struct produce *p)
{
    struct cli_tombstone t;
    if (!cli_erasure_search(p->erasure))
        return;
    while (cli_producer_bytes(p->producer) <= BUFFERED_BYTES_MAX) {
        p->erased = !cli_erasure_next(p->erasure, &t);
        if (p->erased)
            break;
        p->records++;
        if (!p->args->dry_run &&
            cli_producer_add(p->producer, p->topic, t.partition, cli_wall_ms(), t.key,
                             (struct kw_bytes){0}, p->headers,
                             (int32_t)p->args->records.headers_count, t.line) < 0) {
            cli_error("line %" PRIu64 " is too long for a record", t.line);
            p->code = CLI_FAILED;
        }
    }
    cli_producer_flush(p->producer);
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
    if (p->at_end && is_erasing(p))
        erase(p);
    cli_producer_pump(p->producer);
    if (!p->at_end && cli_producer_bytes(p->producer) <= BUFFERED_BYTES_MAX / 2)
        cli_watch_add(&p->loop, &p->input);
    if (p->at_end && !is_erasing(p) && cli_producer_pending(p->producer) == 0) {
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
    if (p->erasure != NULL && !p->erased)
        cli_error("interrupted before all tombstones were sent");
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
    const char *partitioner = args->records.partitioner;
    if (partitioner != NULL && !cli_partitioner_parse(partitioner, &p->partitioner)) {
        cli_error("partitioner \"%s\" is not java, librdkafka or sarama", partitioner);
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
    /* Brokers exempt the console from delivery delays, and a search must see waiting records. */
    const char *client_id = p->style->erases ? "kvorum-console" : p->args->client_id;
    const struct cli_wire_options wo = {.loop = &p->loop,
                                        .bootstrap = p->args->bootstrap,
                                        .client_id = client_id,
                                        .security = p->args->security,
                                        .connect_timeout_ms = CLI_NODE_TIMEOUT_MS,
                                        .auto_create = !p->args->dry_run &&
                                                       p->args->expected.target != CLI_MUST_EXIST,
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
    if (code == CLI_OK && style->erases)
        code = cli_check_erasable(args);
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
    if (json_array_size(p.acks) > 0)
        print_erasure(&p);
    if (p.failed > 1)
        cli_error("%" PRIu64 " records were not acknowledged", p.failed);
    code = p.loop.interrupted ? CLI_INTERRUPTED : p.code;
    if (code == CLI_OK && args->dry_run)
        code = cli_would(args, json_pack("{s:I}", "records", (json_int_t)p.records),
                         "write %" PRIu64 " record%s to %s", p.records, CLI_PLURAL(p.records),
                         args->operands[0]);
    else if (args->dry_run && p.records > 0)
        cli_error("this is a dry run, so the earlier lines were not sent either");
    if (code == CLI_OK && p.erasure != NULL && !cli_erasure_is_complete(p.erasure))
        code = CLI_FAILED;
    p.failed = 0;
    (void)cli_wire_free(p.wire);
    (void)cli_producer_free(p.producer);
    (void)cli_erasure_free(p.erasure);
    json_decref(p.acks);
    cli_loop_release(&p.loop);
    kb_buf_release(&p.line);
    return code;
}
