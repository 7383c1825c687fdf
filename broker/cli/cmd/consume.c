/* kvorum consume TOPIC…: prints records, alone or as a member of a group. */
#include <signal.h>
#include <stdlib.h>

#include "broker/admin/client/consume_group.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/admin/report/group.h"
#include "broker/cli/cmd/records.h"
#include "broker/admin/report/causes.h"
#include "broker/admin/report/produce_words.h"
#include "broker/admin/search/filter.h"
#include "broker/admin/util/format.h"

enum { OUT_BYTES = 256 << 10, TOPIC_POLL_MS = 100 };
enum {
    PATIENCE_MS = 5000, /* of waiting without a message */
    REPEAT_MS = 30000,  /* between messages about waiting, however many partitions wait */
};

struct consume {
    const struct cli_args *args;
    const struct cli_consume_style *style;
    struct cli_loop loop;
    struct cli_wire *wire;
    struct cli_consumer *consumer;
    struct cli_membership *group; /* NULL without -G */
    struct cli_format *format;
    struct cli_decoding *decoding; /* NULL without --decode */
    struct cli_filter *filter;     /* NULL without --search */
    struct cli_decoder *decoder;   /* NULL unless the filter or the output needs it */
    uint64_t fetch;                /* identifies the fetch that returned the last record */
    int64_t end_ms;                /* of --to-timestamp */
    struct cli_start start;
    struct cli_group peeked; /* the offsets of -G in a dry run */
    struct kb_arena arena;   /* of those */
    size_t topics[CLI_OPERANDS_MAX];
    uint64_t began_ms;
    int64_t left; /* records to print; -1 = no limit */
    size_t failed;
    uint64_t joining_ms;      /* since when the group has not been stable; 0 = it is */
    uint64_t silent_until_ms; /* no message about waiting before then */
    uint64_t active_ms;       /* when the last record was written out, or the start */
    bool printed;             /* a record since active_ms was set */
    bool told_missing;        /* the message about waiting for a topic has been printed */
    bool begun;               /* the topics are there */
    bool corrupt;             /* a partition has stopped at a corrupt batch */
    bool ending;
    int code;
};

/* ---- records -----------------------------------------------------------------------------------
 */

static bool on_record(void *arg, const struct cli_consumed *r)
{
    struct consume *c = arg;
    const char *topic = cli_wire_topic_at(c->wire, r->topic)->name;
    if (c->decoder != NULL && r->fetch != c->fetch)
        cli_decoder_expire(c->decoder);
    c->fetch = r->fetch;
    if (c->filter != NULL && !cli_filter_passes(c->filter, topic, r->record))
        return true;
    c->printed = true;
    if (c->style->print != NULL)
        c->style->print(c->style->arg, r);
    else if (c->decoding != NULL)
        cli_decoding_print(c->decoding, topic, r);
    else if (c->args->json)
        cli_record_json_print(topic, r->partition, r->record, c->args->out);
    else
        cli_format_print(c->format, topic, r->partition, r->record, c->args->out);
    if (c->left > 0)
        c->left--;
    return c->left != 0;
}

static void on_error(void *arg, size_t topic, int32_t partition, int16_t error, const char *text)
{
    struct consume *c = arg;
    const char *name = cli_wire_topic_at(c->wire, topic)->name;
    if (error == KW_CORRUPT_MESSAGE)
        cli_error("cannot read %s-%d: %s (%s). To repair or give up corrupt records, run: %s", name,
                  partition, text, kw_error_name(error),
                  KW_COMMAND("kvorum log repair %s:%d", name, partition));
    else
        cli_error("cannot read %s-%d: %s (%s)", name, partition, text, kw_error_name(error));
    c->corrupt |= error == KW_CORRUPT_MESSAGE;
    c->failed++;
    c->code = cli_denied_or_failed(error);
}

static bool may_tell_of_wait(struct consume *c)
{
    if (cli_now_ms() < c->silent_until_ms)
        return false;
    c->silent_until_ms = cli_now_ms() + REPEAT_MS;
    return true;
}

static void on_stall(void *arg, size_t topic, int32_t partition, int16_t error)
{
    struct consume *c = arg;
    const char *name = cli_wire_topic_at(c->wire, topic)->name;
    if (!may_tell_of_wait(c))
        return;
    if (error == KW_KAFKA_STORAGE_ERROR)
        cli_error(
            "waiting for %s-%d: its leader is repairing corrupt records, or cannot read its disk "
            "or the bucket (KAFKA_STORAGE_ERROR). See kvorum health and kvorum status",
            name, partition);
    else if (error == KW_NONE)
        cli_error("waiting for %s-%d: its leader has more records but does not return them, as "
                  "when the bucket of a tiered topic is slow or down (see: kvorum status)",
                  name, partition);
    else
        cli_error("waiting for %s-%d: %s (%s). See: kvorum status", name, partition,
                  kw_error_message(error), kw_error_name(error));
    cli_print_causes(c->args);
}

static void on_gap(void *arg, size_t topic, int32_t partition, int64_t from, int64_t offset)
{
    struct consume *c = arg;
    cli_error("%s-%d: records %" PRId64 " to %" PRId64 " were removed before they were read",
              cli_wire_topic_at(c->wire, topic)->name, partition, from, offset - 1);
}

static void flush(void *arg)
{
    struct consume *c = arg;
    (void)fflush(c->args->out);
}

static void on_group_error(void *arg, int16_t error, const char *text)
{
    struct consume *c = arg;
    cli_error("cannot join group \"%s\": %s (%s)", c->args->records.group, text,
              kw_error_name(error));
    c->code = cli_denied_or_failed(error);
    c->loop.stop = true;
}

static void on_assigned(void *arg, size_t count, int32_t generation)
{
    struct consume *c = arg;
    if (!c->args->quiet)
        cli_error("group \"%s\": generation %d, %zu partition%s", c->args->records.group,
                  generation, count, count == 1 ? "" : "s");
}

/* ---- the course of things ----------------------------------------------------------------------
 */

/* The partitions that the operands name, each of them once. */
struct choice {
    struct consume *consume;
    size_t topic;
    struct kb_map added;
    int code;
};

static struct cli_start start_of(struct consume *c, struct kw_str topic, int32_t partition)
{
    int64_t offset = cli_group_row(&c->peeked, topic, partition)->committed;
    return offset >= 0 ? (struct cli_start){CLI_START_GROUP, offset} : c->start;
}

static void add_partition(void *arg, struct kw_str name, int32_t partition)
{
    struct choice *choice = arg;
    struct consume *c = choice->consume;
    const struct cli_topic *t = cli_wire_topic_at(c->wire, choice->topic);
    if (choice->code == CLI_OK && partition >= t->partitions_count)
        choice->code = cli_partition_missing(t->name, partition, t->partitions_count);
    int32_t last = partition < 0 ? t->partitions_count - 1 : partition;
    for (int32_t p = partition < 0 ? 0 : partition; choice->code == CLI_OK && p <= last; p++) {
        if (kb_map_put(&choice->added, (uint64_t)choice->topic << 32 | (uint32_t)p, c) == NULL)
            cli_consumer_add(c->consumer, choice->topic, p, start_of(c, name, p));
    }
}

static const char *partitions_of(const struct consume *c, size_t operand)
{
    return c->style->partitions != NULL ? c->style->partitions[operand]
                                        : c->args->records.partitions;
}

static int add_partitions(struct consume *c)
{
    struct choice choice = {.consume = c};
    for (size_t i = 0; i < c->args->operands_count; i++) {
        choice.topic = c->topics[i];
        (void)cli_parse_partitions(kw_str_of(c->args->operands[i]), partitions_of(c, i),
                                   add_partition, &choice);
    }
    kb_map_release(&choice.added);
    return choice.code;
}

static bool waits_for(struct consume *c, const struct cli_topic *t)
{
    if (!c->style->wait_for_topics || t->error != KW_UNKNOWN_TOPIC_OR_PARTITION)
        return false;
    if (!c->told_missing)
        cli_error("topic \"%s\" does not exist yet; waiting for it", t->name);
    c->told_missing = true;
    c->began_ms = cli_now_ms();
    cli_wire_refresh(c->wire);
    cli_wire_poke_in(c->wire, TOPIC_POLL_MS);
    return true;
}

/* Are all topics there? Reading begins when they are. */
static void begin(struct consume *c)
{
    int code = CLI_OK;
    for (size_t i = 0; i < c->args->operands_count && code == CLI_OK; i++) {
        const struct cli_topic *t = cli_wire_topic_at(c->wire, c->topics[i]);
        if (waits_for(c, t))
            return;
        code = cli_topic_wait(c->args, c->wire, c->topics[i], c->began_ms);
    }
    if (code == CLI_OK && c->group == NULL)
        code = add_partitions(c);
    if (code < 0)
        return;
    if (code != CLI_OK) {
        c->code = code;
        c->loop.stop = true;
        return;
    }
    c->begun = true;
}

static void end(struct consume *c)
{
    c->ending = true;
    /* Output must be complete before the time for the last commit starts. */
    cli_consumer_stop(c->consumer);
    flush(c);
    if (c->group == NULL || !c->begun)
        c->loop.stop = true;
    else
        cli_membership_close(c->group);
}

/* With --exit, the wait for a leader ends at --timeout, or else after a failover's time. */
static void look_for_leaders(struct consume *c)
{
    size_t topic = 0;
    int32_t partition = 0;
    uint64_t away_ms = cli_consumer_away_ms(c->consumer, &topic, &partition);
    bool late = away_ms >= (uint64_t)c->args->timeout_ms;
    bool may_fail_over = !CLI_GIVEN(c->args, timeout_ms) && away_ms < CLI_FAILOVER_MS;
    bool gives_up = late && c->args->records.stop_at_end && !may_fail_over;
    if (!gives_up && !((late || away_ms >= PATIENCE_MS) && may_tell_of_wait(c)))
        return;
    cli_error("%s-%d has no leader that can be reached%s. See: kvorum status",
              cli_wire_topic_at(c->wire, topic)->name, partition,
              gives_up ? "" : "; waiting for one");
    cli_print_causes(c->args);
    if (gives_up) {
        c->code = CLI_TIMEOUT;
        end(c);
    }
}

static void watch_group(struct consume *c, bool stable)
{
    uint64_t now_ms = cli_now_ms();
    if (stable || c->joining_ms == 0)
        c->joining_ms = stable ? 0 : now_ms;
    if (stable)
        return;
    cli_wire_poke_in(c->wire, PATIENCE_MS / 5);
    int16_t error = cli_membership_obstacle(c->group);
    if (now_ms - c->joining_ms < PATIENCE_MS || (error == KW_NONE && c->args->quiet) ||
        !may_tell_of_wait(c))
        return;
    if (error == KW_NONE)
        cli_error("waiting for group \"%s\" to rebalance. See: %s", c->args->records.group,
                  KW_COMMAND("kvorum group describe %s", c->args->records.group));
    else
        cli_error("waiting to join group \"%s\": %s (%s). See: kvorum status",
                  c->args->records.group, kw_error_message(error), kw_error_name(error));
    cli_print_causes(c->args);
}

static void end_if_idle(struct consume *c)
{
    if (c->printed) {
        flush(c); /* time spent on a blocked stdout is not idle time */
        c->active_ms = cli_now_ms();
        c->printed = false;
    }
    int64_t left_ms = c->style->idle_ms - (int64_t)(cli_now_ms() - c->active_ms);
    if (left_ms > 0) {
        cli_wire_poke_in(c->wire, (uint64_t)left_ms);
        return;
    }
    if (!cli_wire_reached(c->wire))
        c->code = cli_unreachable_fail(c->wire);
    end(c);
}

static void on_change(void *arg)
{
    struct consume *c = arg;
    if (cli_wire_is_locked_out(c->wire) && !c->ending) {
        c->code = cli_unreachable_fail(c->wire);
        end(c);
        return;
    }
    if (c->style->idle_ms >= 0 && !c->ending)
        end_if_idle(c);
    if (!c->begun)
        begin(c);
    if (!c->begun || c->loop.stop)
        return;
    if (c->group != NULL)
        cli_membership_pump(c->group);
    bool stable = c->group == NULL || cli_membership_is_stable(c->group);
    /* All that was read is committed before partitions go to others: no more until then. */
    if (stable)
        cli_consumer_pump(c->consumer);
    flush(c);
    if (c->group != NULL && cli_membership_is_closed(c->group)) {
        c->loop.stop = true;
        return;
    }
    bool at_end = stable && c->args->records.stop_at_end && cli_consumer_at_end(c->consumer);
    bool broken = stable && c->failed > 0 && c->failed == cli_consumer_count(c->consumer);
    /* With --exit, the other partitions are read to their ends first. */
    broken |= c->corrupt && !c->args->records.stop_at_end;
    if (!c->ending && (c->left == 0 || at_end || broken))
        end(c);
    if (!c->ending)
        look_for_leaders(c);
    if (!c->ending)
        watch_group(c, stable);
}

static void on_signal(void *arg, int number)
{
    struct consume *c = arg;
    (void)number;
    if (c->loop.interrupted || !c->begun)
        c->loop.stop = true; /* the second time it does not wait for the group */
    c->loop.interrupted = true;
    end(c);
}

/* ---- options -----------------------------------------------------------------------------------
 */

static int take_start(struct consume *c)
{
    const struct cli_args *args = c->args;
    if (args->records.from_timestamp != NULL) {
        c->start.kind = CLI_START_TIMESTAMP;
        if (!cli_read_time("--from-timestamp", args->records.from_timestamp, &c->start.value))
            return CLI_USAGE;
    } else if (args->records.last > 0) {
        c->start = (struct cli_start){CLI_START_LAST, args->records.last};
    } else if (args->records.offset >= 0) {
        c->start = (struct cli_start){CLI_START_OFFSET, args->records.offset};
    } else {
        c->start.kind = args->records.offset == -1 ? CLI_START_END : CLI_START_BEGINNING;
    }
    return CLI_OK;
}

static int take_end(struct consume *c)
{
    const char *text = c->args->records.to_timestamp;
    if (text != NULL && !cli_read_time("--to-timestamp", text, &c->end_ms))
        return CLI_USAGE;
    if (text == NULL || c->start.kind != CLI_START_TIMESTAMP || c->start.value < c->end_ms)
        return CLI_OK;
    cli_error("--to-timestamp must be later than --from-timestamp");
    return CLI_USAGE;
}

static struct cli_decoder *decoder_of(struct consume *c)
{
    if (c->decoder == NULL)
        c->decoder = cli_decoder_new(c->args, c->args->timeout_ms);
    return c->decoder;
}

static int take_search(struct consume *c)
{
    const struct cli_records_options *o = &c->args->records;
    if (o->search == NULL && (o->search_in != NULL || o->match != NULL)) {
        cli_error("--search-in and --match need --search TEXT");
        return CLI_USAGE;
    }
    if (o->search == NULL)
        return CLI_OK;
    if (o->group != NULL && !c->args->dry_run) {
        cli_error("with --group, a search would commit the records that it leaves out. Add "
                  "--dry-run to search from the group's offsets");
        return CLI_USAGE;
    }
    c->filter = cli_filter_new(o->search, o->search_in, o->match != NULL ? o->match : "ignore-case",
                               decoder_of(c));
    return c->filter != NULL ? CLI_OK : CLI_USAGE;
}

static void end_search(struct consume *c)
{
    json_auto_t *undecoded = c->filter != NULL ? cli_filter_undecoded_json(c->filter) : NULL;
    long long count = cli_json_number(undecoded, "count");
    if (count > 0 && !c->args->quiet)
        cli_error("warning: %lld record%s could not be decoded, and may match too: %s", count,
                  CLI_PLURAL(count), cli_json_text(undecoded, "error"));
    c->filter = cli_filter_free(c->filter);
    c->decoder = cli_decoder_free(c->decoder);
}

static int take_options(struct consume *c)
{
    const struct cli_args *args = c->args;
    for (size_t i = 0; args->records.group != NULL && i < args->operands_count; i++) {
        if (partitions_of(c, i) == NULL || args->dry_run)
            continue;
        cli_error("TOPIC:P or --partition cannot be used with --group, because the group assigns "
                  "the partitions");
        return CLI_USAGE;
    }
    if (CLI_GIVEN(args, records.offset) && args->records.from_timestamp != NULL) {
        cli_error("give either --offset or --from-timestamp, not both");
        return CLI_USAGE;
    }
    c->format = cli_format_new(args->records.format != NULL ? args->records.format : "%v\\n");
    int code = c->format == NULL ? CLI_USAGE : take_start(c);
    code = code == CLI_OK ? take_end(c) : code;
    return code == CLI_OK ? take_search(c) : code;
}

static void start(struct consume *c)
{
    static const int signals[] = {SIGINT, SIGTERM, 0};
    /* Brokers exempt the console from delivery delays. */
    const char *client_id = c->args->records.include_waiting ? "kvorum-console"
                                                             : c->args->client_id;
    const struct cli_wire_options wo = {.loop = &c->loop,
                                        .bootstrap = c->args->bootstrap,
                                        .client_id = client_id,
                                        .security = c->args->security,
                                        .auto_create = c->style->auto_create,
                                        .connect_timeout_ms = CLI_NODE_TIMEOUT_MS,
                                        .on_change = on_change,
                                        .arg = c};
    c->wire = cli_wire_new(&wo);
    if (c->wire == NULL) {
        c->code = cli_bootstrap_fail(c->args->bootstrap);
        return;
    }
    for (size_t i = 0; i < c->args->operands_count; i++)
        c->topics[i] = cli_wire_topic(c->wire, c->args->operands[i]);
    const struct cli_consumer_options co = {
        .loop = &c->loop,
        .wire = c->wire,
        .on_record = on_record,
        .on_error = on_error,
        .on_gap = on_gap,
        .on_stall = on_stall,
        .read_committed = c->args->records.read_committed,
        .records_max = c->args->records.partition_limit,
        .end_ms = c->args->records.to_timestamp != NULL ? &c->end_ms : NULL,
        .arg = c};
    c->consumer = cli_consumer_new(&co);
    const struct cli_membership_options go = {.loop = &c->loop,
                                              .wire = c->wire,
                                              .consumer = c->consumer,
                                              .name = c->args->records.group,
                                              .topics = c->topics,
                                              .topics_count = c->args->operands_count,
                                              .start = c->start,
                                              .no_commit = c->style->no_commit,
                                              .consumer_protocol = c->style->consumer_protocol,
                                              .on_error = on_group_error,
                                              .on_assigned = on_assigned,
                                              .before_commit = flush,
                                              .arg = c};
    if (c->args->records.group != NULL && !c->args->dry_run)
        c->group = cli_membership_new(&go);
    cli_loop_signals(&c->loop, signals);
    cli_loop_run(&c->loop);
}

/* Joining would take partitions from the group's members. */
static int peek_at_group(struct consume *c)
{
    struct cli_client client;
    int code = cli_client_init(&client, c->args);
    if (code == CLI_OK)
        code = cli_group_load(&client, &c->arena, c->args->records.group, &c->peeked);
    cli_client_release(&client);
    c->began_ms = cli_now_ms();
    return code;
}

int cli_consume_with(const struct cli_args *args, const struct cli_consume_style *style)
{
    struct consume c = {.args = args,
                        .style = style,
                        .active_ms = cli_now_ms(),
                        .began_ms = cli_now_ms(),
                        .left = args->count};
    kb_arena_init(&c.arena, CLI_ARENA_BYTES);
    int code = take_options(&c);
    if (code == CLI_OK && args->dry_run && args->records.group != NULL)
        code = peek_at_group(&c);
    if (code == CLI_OK) {
        (void)setvbuf(args->out, NULL, _IOFBF, OUT_BYTES);
        cli_loop_init(&c.loop);
        c.loop.on_signal = on_signal;
        c.loop.arg = &c;
        c.decoding = args->records.decode ? cli_decoding_new(args, c.format, decoder_of(&c)) : NULL;
        start(&c);
        code = c.loop.interrupted ? CLI_INTERRUPTED : c.code;
        (void)cli_wire_free(c.wire);
        (void)cli_membership_free(c.group);
        (void)cli_consumer_free(c.consumer);
        (void)cli_decoding_free(c.decoding);
        cli_loop_release(&c.loop);
    }
    end_search(&c);
    (void)cli_format_free(c.format);
    cli_group_release(&c.peeked);
    kb_arena_release(&c.arena);
    return code;
}

int cli_consume(const struct cli_args *args)
{
    struct cli_args plain = *args;
    char *names[CLI_OPERANDS_MAX] = {0};
    const char *lists[CLI_OPERANDS_MAX] = {0};
    const struct cli_consume_style style = {.partitions = lists, .idle_ms = -1};
    bool valid = true;
    plain.records.stop_at_end |= args->records.to_timestamp != NULL ||
                                 args->records.partition_limit > 0;
    for (size_t i = 0; valid && i < args->operands_count; i++) {
        plain.operands[i] = names[i] = cli_split_topic(args, args->operands[i], &lists[i]);
        valid = names[i] != NULL;
    }
    int code = valid ? cli_consume_with(&plain, &style) : CLI_USAGE;
    if (code == CLI_OK && args->records.stop_at_end && !args->records.include_waiting &&
        !args->quiet)
        cli_report_waiting(&plain, lists);
    for (size_t i = 0; i < args->operands_count; i++)
        (void)kb_free(names[i]);
    return code;
}
