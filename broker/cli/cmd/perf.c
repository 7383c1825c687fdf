/* kvorum perf TOPIC: generate load, and measure throughput and latency. */
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/admin/client/consumer.h"
#include "broker/admin/util/capture.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/records.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/meter.h"
#include "broker/admin/report/produce_words.h"
#include "proto/base/prng.h"
#include "proto/base/scoped.h"

enum {
    BUFFERED_BYTES_MAX = 32 << 20,
    POOL_BYTES = 4 << 20,    /* values are slices of this much random text */
    STEP_RECORDS_MAX = 1024, /* then the sockets get their turn */
    IDLE_MS = 10,
    LAST_CALL_MS = 1000, /* for outstanding records after a signal */
    STAMP_BYTES = 64,
};
/* With --consume. Its value is "RUN:MICROSECONDS", so other producers' records can be skipped. */
#define STAMP_HEADER "kvorum-perf"

struct period {
    uint64_t began_us;
    struct cli_meter produced, consumed;
};

struct perf {
    const struct cli_args *args;
    uint64_t patience_ms; /* for one record */
    struct cli_loop loop;
    /* Separate connections, so that no Produce request queues behind a waiting Fetch. */
    struct cli_wire *write_wire, *read_wire;
    size_t write_topic, read_topic;
    struct cli_producer *producer;
    struct cli_consumer *consumer; /* NULL without --consume */
    int32_t partitions;
    struct kb_prng prng;
    char *pool;
    char run[20]; /* "RUN:" */
    uint64_t sent, failed, retries;
    bool explained;          /* a failure with a message from the broker was printed */
    uint64_t progress_ms;    /* when a record was last acknowledged or read */
    uint64_t interrupted_ms; /* 0 = not yet */
    struct period total, interval;
    int code;
};

static void fail(struct perf *p, int code)
{
    p->code = code;
    p->loop.stop = true;
}

/* ---- callbacks ---- */

static void on_delivery(void *arg, const struct cli_delivery *d)
{
    struct perf *p = arg;
    uint64_t now_us = cli_now_us();
    p->progress_ms = now_us / 1000;
    if (d->error == KW_NONE) {
        for (uint32_t i = 0; i < d->count; i++) {
            cli_meter_add(&p->total.produced, now_us - d->tags[i]);
            cli_meter_add(&p->interval.produced, now_us - d->tags[i]);
        }
        return;
    }
    /* A timeout ends with the outage, but a rejection would repeat for every record. */
    bool rejected = d->result == 0;
    /* The first failure may be a bare timeout, and a later one may name the cause. */
    bool explains = d->text != NULL && !p->explained;
    if (!p->loop.stop && (p->failed == 0 || rejected || explains))
        cli_produce_tell(p->args, p->write_wire, d);
    p->explained |= explains;
    p->failed += d->count;
    p->code = cli_denied_or_failed(d->error);
    p->loop.stop |= rejected;
}

static void on_retry(void *arg, size_t topic, int32_t partition, int16_t error)
{
    struct perf *p = arg;
    (void)topic;
    (void)partition;
    (void)error;
    p->retries++;
}

static bool on_record(void *arg, const struct cli_consumed *c)
{
    struct perf *p = arg;
    struct kw_reader reader;
    struct kw_record_header header = {0};
    char stamp[STAMP_BYTES] = {0};
    size_t prefix = strlen(p->run);
    uint64_t now_us = cli_now_us();
    int64_t sent_us = 0;
    kw_reader_init(&reader, c->record->headers.data, (size_t)c->record->headers.size);
    if (c->record->header_count != 1 || kw_record_header_next(&reader, &header) < 0 ||
        header.value.data == NULL || header.value.size >= STAMP_BYTES)
        return true;
    memcpy(stamp, header.value.data, (size_t)header.value.size);
    if (strncmp(stamp, p->run, prefix) == 0 &&
        cli_parse_number(stamp + prefix, 0, (int64_t)now_us, &sent_us)) {
        cli_meter_add(&p->total.consumed, now_us - (uint64_t)sent_us);
        cli_meter_add(&p->interval.consumed, now_us - (uint64_t)sent_us);
        p->progress_ms = now_us / 1000;
    }
    return true;
}

static void on_read_error(void *arg, size_t topic, int32_t partition, int16_t error,
                          const char *text)
{
    struct perf *p = arg;
    if (!p->loop.stop)
        cli_error("cannot read %s-%d: %s (%s)", cli_wire_topic_at(p->read_wire, topic)->name,
                  partition, text, kw_error_name(error));
    fail(p, cli_denied_or_failed(error));
}

static void on_gap(void *arg, size_t topic, int32_t partition, int64_t from, int64_t offset)
{
    struct perf *p = arg;
    cli_error("warning: offsets %" PRId64 " to %" PRId64
              " of %s-%d were deleted before they were read",
              from, offset - 1, cli_wire_topic_at(p->read_wire, topic)->name, partition);
}

static void on_write_change(void *arg)
{
    struct perf *p = arg;
    if (cli_wire_is_locked_out(p->write_wire))
        fail(p, cli_unreachable_fail(p->write_wire));
    else
        cli_producer_pump(p->producer);
}

static void on_read_change(void *arg)
{
    struct perf *p = arg;
    if (cli_wire_is_locked_out(p->read_wire))
        fail(p, cli_unreachable_fail(p->read_wire));
    else
        cli_consumer_pump(p->consumer);
}

static void on_signal(void *arg, int number)
{
    struct perf *p = arg;
    (void)number;
    p->loop.stop |= p->interrupted_ms > 0 || p->sent == 0;
    p->interrupted_ms = cli_now_ms();
}

/* ---- reports ---- */

static void print_period(const struct perf *p, const struct period *period, FILE *out)
{
    uint64_t elapsed_us = cli_now_us() - period->began_us;
    cli_meter_print(&period->produced, elapsed_us, p->args->perf.size_bytes, "produced", out);
    if (p->consumer != NULL)
        cli_meter_print(&period->consumed, elapsed_us, p->args->perf.size_bytes, "consumed", out);
}

static void print_summary(const struct perf *p)
{
    const struct cli_args *args = p->args;
    uint64_t elapsed_us = cli_now_us() - p->total.began_us;
    size_t pending = cli_producer_pending(p->producer);
    if (!args->json) {
        (void)fprintf(args->out,
                      "total: %" PRIu64 " records sent in %.1f s, %" PRIu64
                      " failed, %zu pending, %" PRIu64 " batch retries\n",
                      p->sent, (double)elapsed_us / 1e6, p->failed, pending, p->retries);
        print_period(p, &p->total, args->out);
        return;
    }
    json_t *o = json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "topic", args->operands[0],
                          "record_bytes", (json_int_t)args->perf.size_bytes, "elapsed_ms",
                          (json_int_t)(elapsed_us / 1000), "sent", (json_int_t)p->sent, "failed",
                          (json_int_t)p->failed, "pending", (json_int_t)pending, "retries",
                          (json_int_t)p->retries);
    (void)json_object_set_new(
        o, "produced", cli_meter_json(&p->total.produced, elapsed_us, args->perf.size_bytes));
    if (p->consumer != NULL)
        (void)json_object_set_new(
            o, "consumed", cli_meter_json(&p->total.consumed, elapsed_us, args->perf.size_bytes));
    cli_json_print(args, o);
}

/* Run the loop once, and print the progress if it is due. */
static void step(struct perf *p, uint64_t wait_ms)
{
    (void)cli_loop_step(&p->loop, cli_now_ms() + wait_ms);
    if (p->args->quiet ||
        (cli_now_us() - p->interval.began_us) / 1000 < (uint64_t)p->args->interval_ms)
        return;
    print_period(p, &p->interval, stderr);
    memset(&p->interval, 0, sizeof(p->interval));
    p->interval.began_us = cli_now_us();
}

/* ---- the load ---- */

static void send_record(struct perf *p)
{
    char stamp[STAMP_BYTES];
    struct kw_record_header header = {.key = KW_STR(STAMP_HEADER)};
    uint64_t now_us = cli_now_us();
    if (p->consumer != NULL) {
        (void)snprintf(stamp, sizeof(stamp), "%s%" PRIu64, p->run, now_us);
        header.value = kw_bytes_of(stamp, strlen(stamp));
    }
    struct kw_bytes value = kw_bytes_of(p->pool + kb_prng_below(&p->prng, POOL_BYTES),
                                        (size_t)p->args->perf.size_bytes);
    /* Round robin, also to partitions without a leader: a failover must show in the latency. */
    int32_t partition = (int32_t)(p->sent % (uint64_t)p->partitions);
    if (cli_producer_add(p->producer, p->write_topic, partition, cli_wall_ms(),
                         (struct kw_bytes){0}, value, &header, p->consumer != NULL, now_us) < 0) {
        cli_error("the record does not fit into a batch. Use a smaller --size");
        fail(p, CLI_FAILED);
        return;
    }
    p->sent++;
}

static bool wants_more(const struct perf *p)
{
    uint64_t limit_ms = (uint64_t)p->args->perf.duration_ms;
    return !p->loop.stop && p->interrupted_ms == 0 && (int64_t)p->sent != p->args->count &&
           (limit_ms == 0 || (cli_now_us() - p->total.began_us) / 1000 < limit_ms);
}

static bool has_room(const struct perf *p)
{
    return cli_producer_bytes(p->producer) + cli_wire_unsent_all(p->write_wire) <
           BUFFERED_BYTES_MAX;
}

static void generate(struct perf *p)
{
    double gap_ms = p->args->perf.rate > 0 ? 1000 / (double)p->args->perf.rate : 0;
    double due_ms = 0; /* of the next record, since the start */
    p->total.began_us = p->interval.began_us = cli_now_us();
    while (wants_more(p)) {
        double now_ms = (double)(cli_now_us() - p->total.began_us) / 1000;
        if (due_ms < now_ms - 1000) /* after a stall, catch up by one second at most */
            due_ms = now_ms - 1000;
        for (int i = 0; i < STEP_RECORDS_MAX && due_ms <= now_ms && has_room(p) && wants_more(p);
             i++) {
            send_record(p);
            due_ms += gap_ms;
        }
        uint64_t wait_ms = due_ms > now_ms ? (uint64_t)(due_ms - now_ms) + 1 : 0;
        step(p, wait_ms < IDLE_MS && has_room(p) ? wait_ms : IDLE_MS);
    }
}

/* Wait until every record is acknowledged or has failed, and has been read back. */
static void drain(struct perf *p)
{
    const struct period *t = &p->total;
    while (!p->loop.stop &&
           (p->interrupted_ms == 0 || cli_now_ms() - p->interrupted_ms < LAST_CALL_MS)) {
        bool unread = p->consumer != NULL && t->consumed.records < t->produced.records;
        bool unsent = p->args->records.acks == 0 && cli_wire_unsent_all(p->write_wire) > 0;
        if (cli_producer_pending(p->producer) == 0) {
            if (!unread && !unsent)
                return;
            if (cli_now_ms() - p->progress_ms > p->patience_ms) {
                cli_error("some records were not %s in time. See: kvorum status",
                          unsent ? "sent" : "read back");
                fail(p, CLI_TIMEOUT);
                return;
            }
        }
        step(p, IDLE_MS);
    }
}

/* ---- setting up ---- */

static struct cli_wire *open_wire(struct perf *p, void (*on_change)(void *arg))
{
    const struct cli_wire_options options = {.loop = &p->loop,
                                             .bootstrap = p->args->bootstrap,
                                             .client_id = "kvorum-perf",
                                             .security = p->args->security,
                                             .connect_timeout_ms = CLI_NODE_TIMEOUT_MS,
                                             .auto_create = true,
                                             .on_change = on_change,
                                             .arg = p};
    return cli_wire_new(&options);
}

static void start_producer(struct perf *p, int codec)
{
    uint64_t began_ms = cli_now_ms();
    int code = -1;
    p->write_wire = open_wire(p, on_write_change);
    if (p->write_wire == NULL) {
        fail(p, cli_bootstrap_fail(p->args->bootstrap));
        return;
    }
    const struct cli_producer_options options = {.loop = &p->loop,
                                                 .wire = p->write_wire,
                                                 .acks = (int16_t)p->args->records.acks,
                                                 .codec = codec,
                                                 .idempotent = p->args->records.acks == -1,
                                                 .delivery_timeout_ms = (uint32_t)p->patience_ms,
                                                 .on_delivery = on_delivery,
                                                 .on_retry = on_retry,
                                                 .arg = p};
    p->producer = cli_producer_new(&options);
    p->write_topic = cli_wire_topic(p->write_wire, p->args->operands[0]);
    while (!p->loop.stop && code < 0) {
        (void)cli_loop_step(&p->loop, cli_now_ms() + IDLE_MS);
        if (!p->loop.stop)
            code = cli_topic_wait(p->args, p->write_wire, p->write_topic, began_ms);
    }
    if (code > 0)
        fail(p, code);
    p->partitions = cli_wire_topic_at(p->write_wire, p->write_topic)->partitions_count;
}

/* Waits until the consumer has found the end of every partition, so that it misses no record. */
static void start_consumer(struct perf *p)
{
    uint64_t deadline_ms = cli_now_ms() + p->patience_ms;
    p->read_wire = open_wire(p, on_read_change);
    const struct cli_consumer_options options = {.loop = &p->loop,
                                                 .wire = p->read_wire,
                                                 .on_record = on_record,
                                                 .on_error = on_read_error,
                                                 .on_gap = on_gap,
                                                 .arg = p};
    p->consumer = cli_consumer_new(&options);
    p->read_topic = cli_wire_topic(p->read_wire, p->args->operands[0]);
    for (int32_t i = 0; i < p->partitions; i++)
        cli_consumer_add(p->consumer, p->read_topic, i, (struct cli_start){.kind = CLI_START_END});
    for (size_t i = 0; !p->loop.stop && i < (size_t)p->partitions;) {
        size_t topic = 0;
        int32_t partition = 0;
        if (cli_consumer_position(p->consumer, i, &topic, &partition) >= 0) {
            i++;
        } else if (!cli_loop_step(&p->loop, deadline_ms)) {
            cli_error("cannot reach the leader of %s-%d. See: kvorum status", p->args->operands[0],
                      partition);
            fail(p, CLI_TIMEOUT);
        }
    }
}

/* `topic create --if-not-exists`, without its table. */
static int create_topic(const struct cli_args *args)
{
    struct cli_args inner = *args;
    KB_SCOPED_BUF text = {0};
    inner.topic.if_not_exists = true;
    inner.out = cli_capture(&text);
    int r = cli_topic_create(&inner);
    (void)fclose(inner.out);
    return r;
}

static struct perf *perf_new(const struct cli_args *args)
{
    static const int signals[] = {SIGINT, SIGTERM, 0};
    struct perf *p = kb_new(struct perf);
    size_t pool_bytes = POOL_BYTES + (size_t)args->perf.size_bytes;
    p->args = args;
    p->patience_ms = CLI_GIVEN(args, timeout_ms) ? (uint64_t)args->timeout_ms : CLI_DELIVERY_MS;
    if (p->patience_ms > UINT32_MAX)
        p->patience_ms = UINT32_MAX;
    kb_prng_init(&p->prng, cli_now_us() ^ (uint64_t)getpid() << 40);
    (void)snprintf(p->run, sizeof(p->run), "%016" PRIx64 ":", kb_prng_next(&p->prng));
    p->pool = kb_alloc(pool_bytes);
    for (size_t i = 0; i < pool_bytes; i++)
        p->pool[i] = (char)('a' + kb_prng_next(&p->prng) % 26);
    cli_loop_init(&p->loop);
    p->loop.on_signal = on_signal;
    p->loop.arg = p;
    cli_loop_signals(&p->loop, signals);
    return p;
}

static struct perf *perf_free(struct perf *p)
{
    p->loop.stop = true; /* cancelled requests print nothing */
    (void)cli_wire_free(p->write_wire);
    (void)cli_wire_free(p->read_wire);
    (void)cli_producer_free(p->producer);
    (void)cli_consumer_free(p->consumer);
    cli_loop_release(&p->loop);
    (void)kb_free(p->pool);
    return kb_free(p);
}

int cli_perf(const struct cli_args *args)
{
    int codec = args->records.codec != NULL ? kw_codec_parse(args->records.codec) : KW_CODEC_NONE;
    if (codec < 0) {
        cli_error("codec \"%s\" is not none, gzip, snappy, lz4 or zstd", args->records.codec);
        return CLI_USAGE;
    }
    bool create = args->topic.partitions > 0 || args->topic.replication > 0 ||
                  args->configs_count > 0;
    int code = create ? create_topic(args) : CLI_OK;
    if (code != CLI_OK)
        return code;
    if (args->dry_run)
        return cli_would(args, NULL, "write random records of %" PRId64 " bytes to %s",
                         args->perf.size_bytes, args->operands[0]);
    struct perf *p = perf_new(args);
    start_producer(p, codec);
    if (!p->loop.stop && args->perf.consume)
        start_consumer(p);
    if (!p->loop.stop) {
        generate(p);
        drain(p);
        print_summary(p);
    }
    code = p->code == CLI_OK && p->interrupted_ms > 0 ? CLI_INTERRUPTED : p->code;
    (void)perf_free(p);
    return code;
}
