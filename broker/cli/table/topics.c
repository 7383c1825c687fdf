#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/trash.h"
#include "broker/cli/scale/scale.h"
#include "broker/cli/table/table.h"

static CLI_OPTION(opt_before_offset, 0, "before-offset", "end|N|-N", CLI_OFFSET, records.offset,
                  "delete the records before this offset; -N keeps the last N");
static CLI_OPTION(opt_before_time, 0, "before-time", "WHEN", CLI_TEXT, records.from_timestamp,
                  "delete up to the first record at or after this time" CLI_TIME_FORMS);
static CLI_OPTION(opt_partitions, 'p', "partitions", "N", CLI_NUMBER, topic.partitions,
                  "number of partitions", 1, INT32_MAX);
static CLI_OPTION(opt_replication, 'r', "replication-factor", "N", CLI_NUMBER, topic.replication,
                  "number of replicas", 1, INT16_MAX);
static CLI_OPTION(opt_if_not_exists, 0, "if-not-exists", NULL, CLI_SWITCH, topic.if_not_exists,
                  "succeed if the topic exists");
static CLI_OPTION(opt_if_exists, 0, "if-exists", NULL, CLI_SWITCH, topic.if_exists,
                  "succeed if the topic does not exist");
static CLI_OPTION(opt_purge, 0, "purge", NULL, CLI_SWITCH, topic.purge,
                  "erase the records at once instead of moving them to the trash");
static CLI_OPTION(opt_internal, 'i', "internal", NULL, CLI_SWITCH, internal,
                  "include internal topics");
static CLI_OPTION(opt_under_replicated, 0, "under-replicated", NULL, CLI_SWITCH,
                  topic.under_replicated, "only partitions with replicas out of the ISR");
static CLI_OPTION(opt_unavailable, 0, "unavailable", NULL, CLI_SWITCH, topic.unavailable,
                  "only partitions without a leader");
static CLI_OPTION(opt_under_min_isr, 0, "under-min-isr", NULL, CLI_SWITCH, topic.under_min_isr,
                  "only partitions below min.insync.replicas");
static CLI_OPTION(opt_at_min_isr, 0, "at-min-isr", NULL, CLI_SWITCH, topic.at_min_isr,
                  "only partitions at min.insync.replicas");
static CLI_OPTION(opt_partition, 'p', "partition", "P,…", CLI_PARTITIONS, records.partitions,
                  "only these partitions, like TOPIC:0,2,5-7; also -P");
static CLI_OPTION(opt_offset, 'O', "offset", "beginning|end|N|-N", CLI_OFFSET, records.offset,
                  "where to start; -N is N records before the end (default beginning)");
static CLI_OPTION(opt_count, 'n', "count", "N", CLI_NUMBER, count, "exit after this many records",
                  1, INT64_MAX);
static CLI_OPTION(opt_partition_limit, 0, "limit-per-partition", "N", CLI_NUMBER,
                  records.partition_limit,
                  "read at most this many records of each partition, then exit", 1, INT64_MAX);
static CLI_OPTION(opt_exit, 'e', "exit", NULL, CLI_SWITCH, records.stop_at_end,
                  "exit at the end of the partitions");
static CLI_OPTION(opt_format, 'f', "format", "TEXT", CLI_TEXT, records.format,
                  "%t topic, %p partition, %o offset, %k key, %v value, %d time, %h headers");
static CLI_OPTION(opt_key, 0, "key", "TEXT", CLI_ANY_TEXT, records.key,
                  "the key for --value or --tombstone; without them, the same as -K");
static CLI_OPTION(opt_fixed_key, 0, "fixed-key", "TEXT", CLI_ANY_TEXT, records.fixed_key,
                  "give every record this key");
static CLI_OPTION(opt_input, 0, "input", "lines|jsonl|keys", CLI_TEXT, records.input,
                  "jsonl reads what consume -o jsonl prints; keys are for --tombstone");
static CLI_OPTION(opt_partitioner, 0, "partitioner", "java|librdkafka|sarama", CLI_TEXT,
                  records.partitioner, "hash keys as this client does (default java)");
static CLI_OPTION(opt_all_partitions, 0, "all-partitions", NULL, CLI_SWITCH, records.all_partitions,
                  "with --tombstone: write to every partition instead of searching");
static CLI_OPTION(opt_keep_partition, 0, "keep-partition", NULL, CLI_SWITCH, records.keep_partition,
                  "with --input jsonl: use each record's partition, whatever its key");
static CLI_OPTION(opt_keep_timestamp, 0, "keep-timestamp", NULL, CLI_SWITCH, records.keep_timestamp,
                  "with --input jsonl: use each record's timestamp instead of the present");
static CLI_OPTION(opt_value, 0, "value", "TEXT", CLI_ANY_TEXT, records.value,
                  "write one record with this value instead of reading stdin");
static CLI_OPTION(opt_tombstone, 0, "tombstone", NULL, CLI_SWITCH, records.tombstone,
                  "write a null value to each partition that holds --key, or a key of --input");
static CLI_OPTION(opt_key_separator, 'K', "key-separator", "TEXT", CLI_TEXT, records.key_separator,
                  "split lines into key and value at this text; \\t, \\0 and \\xHH work");
static CLI_OPTION(opt_raw, 0, "raw", NULL, CLI_SWITCH, records.raw,
                  "keep a CR at the end of a line and a byte order mark");
static CLI_OPTION(opt_acks, 'a', "acks", "all|1|0", CLI_ACKS, records.acks,
                  "replicas that must acknowledge (default all; only all is idempotent)");
static CLI_OPTION(opt_into, 'p', "partition", "P", CLI_PARTITIONS, records.partitions,
                  "write to this partition, like TOPIC:P; also -P");
static CLI_OPTION(opt_codec, 0, "codec", "none|gzip|snappy|lz4|zstd", CLI_TEXT, records.codec,
                  "compression (default none)");
static CLI_OPTION(opt_header, 'H', "header", "NAME=VALUE", CLI_HEADERS, records.headers,
                  "add this header to every record; may be repeated");
static CLI_OPTION(opt_from_timestamp, 0, "from-timestamp", "WHEN", CLI_TEXT, records.from_timestamp,
                  "start at the first record at or after this time" CLI_TIME_FORMS);
static CLI_OPTION(
    opt_to_timestamp, 0, "to-timestamp", "WHEN", CLI_TEXT, records.to_timestamp,
    "end each partition before its first record at or after this time; implies --exit");
static CLI_OPTION(opt_search, 0, "search", "TEXT", CLI_TEXT, records.search,
                  "print only the records that match this text");
static CLI_OPTION(opt_search_in, 0, "search-in", "any|key|value|header", CLI_TEXT,
                  records.search_in, "where --search looks (default any)");
static CLI_OPTION(opt_match, 0, "match", "HOW", CLI_TEXT, records.match,
                  "ignore-case (default), contains, equals, hex, or field for conditions on JSON");
static CLI_OPTION(opt_group, 'G', "group", "GROUP", CLI_TEXT, records.group,
                  "join this consumer group and commit offsets");
static CLI_OPTION(opt_isolation, 0, "isolation", "read_uncommitted|read_committed", CLI_ISOLATION,
                  records.read_committed, "read_committed skips aborted and open transactions");
static CLI_OPTION(opt_include_waiting, 0, "include-waiting", NULL, CLI_SWITCH,
                  records.include_waiting,
                  "also print the records of a delayed topic that are not due yet");
static CLI_OPTION(opt_decode, 0, "decode", NULL, CLI_SWITCH, records.decode,
                  "print keys and values that have a registered schema as JSON");
static CLI_OPTION(opt_schema, 0, "schema", "SUBJECT", CLI_TEXT, records.schema,
                  "encode JSON values with this schema: SUBJECT[:VERSION[:MESSAGE]]");
static CLI_OPTION(opt_schema_key, 0, "schema-key", "SUBJECT", CLI_TEXT, records.key_schema,
                  "the same for keys");
static CLI_OPTION(opt_rate, 0, "rate", "0..100000000", CLI_NUMBER, perf.rate,
                  "records per second; 0 is as fast as possible (default 1000)", 0, 100000000);
static CLI_OPTION(opt_size, 0, "size", "0..16777216", CLI_NUMBER, perf.size_bytes,
                  "bytes in each record's value (default 1024)", 0, 16777216);
static CLI_OPTION(opt_duration, 0, "duration", "TIME", CLI_MILLIS, perf.duration_ms,
                  "stop producing after this time, such as 30s or 5m");
static CLI_OPTION(opt_consume, 0, "consume", NULL, CLI_SWITCH, perf.consume,
                  "read the records back and measure end-to-end latency");

static const struct cli_command commands[] = {
    {.noun = "topic",
     .verb = "ls",
     .alias = "list",
     .with_client = cli_topic_ls,
     .options = {&opt_internal},
     .operands = {"[PATTERN…]", 0, CLI_OPERANDS_MAX},
     .summary = "list topics",
     .description = "It shows each topic's partitions, replication factor, problems and the size "
                    "of all its replicas. A pattern may have the wildcards *, ? and [a-z].",
     .examples = {"kvorum topic ls", "kvorum topic ls 'orders*'",
                  "kvorum topic ls --internal -o json"}},
    {.noun = "topic",
     .verb = "create",
     .run = cli_topic_create,
     .options = {&opt_partitions, &opt_replication, &cli_opt_config, &opt_if_not_exists,
                 &cli_opt_dry_run},
     .operands = {"TOPIC…", 1, CLI_OPERANDS_MAX},
     .summary = "create topics",
     .description =
         "Without -p and -r, the brokers' num.partitions and default.replication.factor apply.",
     .examples = {"kvorum topic create orders -p 6 -r 3",
                  "kvorum topic create prices -c cleanup.policy=compact --if-not-exists"}},
    {.noun = "topic",
     .verb = "describe",
     .alias = "info",
     .run = cli_topic_describe,
     .options = {&cli_opt_watch, &opt_internal, &opt_under_replicated, &opt_unavailable,
                 &opt_under_min_isr, &opt_at_min_isr},
     .operands = {"[TOPIC…]", 0, CLI_OPERANDS_MAX},
     .summary = "show leaders, replicas, offsets and configs of topics",
     .description = "Without a name, it describes all topics. A table shows the configs that "
                    "differ from the default, and JSON has all of them.",
     .examples = {"kvorum topic describe orders", "kvorum topic describe --under-replicated"}},
    {.noun = "topic",
     .verb = "sizes",
     .with_client = cli_partition_sizes,
     .options = {&opt_internal, &cli_opt_node},
     .operands = {"[TOPIC…]", 0, CLI_OPERANDS_MAX},
     .summary = "list the disk space of partitions, the largest first",
     .description = "SIZE is that of the largest replica, and TOTAL that of all replicas on "
                    "running brokers. Records in the bucket do not count.",
     .examples = {"kvorum topic sizes orders", "kvorum topic sizes --node 2 --internal | head"},
     .option_docs = {{&cli_opt_node, "only partitions with a replica on this node"}}},
    {.noun = "topic",
     .verb = "alter",
     .run = cli_topic_alter,
     .options = {&cli_opt_quiet, &cli_opt_yes, &opt_partitions, &opt_replication, &cli_opt_config,
                 &cli_opt_all, &cli_opt_dry_run, &cli_opt_throttle, &cli_opt_cancel},
     .operands = {"[TOPIC…]", 0, CLI_OPERANDS_MAX},
     .summary = "add partitions, set configs or change the replication factor",
     .description = "More partitions change the partition of most keys, and cannot be removed "
                    "again. A new replication factor copies data, so the command shows a plan, "
                    "asks and waits. It also asks before it changes all topics, and on a terminal "
                    "before it adds partitions or deletes records.",
     .examples = {"kvorum topic alter orders -p 12",
                  "kvorum topic alter orders payments -c retention.ms=86400000",
                  "kvorum topic alter --all -r 3 --throttle 50M"},
     .option_docs = {{&opt_partitions, "the new total number of partitions"},
                     {&cli_opt_all, "all topics; internal ones only get more replicas"}}},
    {.noun = "topic",
     .verb = "trim",
     .with_client = cli_topic_trim,
     .options = {&opt_before_offset, &opt_before_time, &cli_opt_yes, &cli_opt_dry_run},
     .operands = {"TOPIC[:P,…]…", 1, CLI_OPERANDS_MAX},
     .summary = "delete the oldest records of partitions",
     .description = "It shows the new start offsets and the disk space that this frees, and asks. "
                    "The records do not go to the trash, and the others keep their offsets. Space "
                    "is freed in whole segments, unless the disk is over 85 % full.",
     .examples = {"kvorum topic trim orders --before-time 2026-01-31T00:00:00Z --dry-run",
                  "kvorum topic trim orders:3 --before-offset 5000",
                  "kvorum topic trim scratch --before-offset end --yes"}},
    {.noun = "topic",
     .verb = "rm",
     .alias = "delete",
     .run = cli_topic_rm,
     .options = {&cli_opt_yes, &opt_if_exists, &opt_purge, &cli_opt_dry_run},
     .operands = {"TOPIC…", 1, CLI_OPERANDS_MAX},
     .summary = "delete topics with all their records",
     .description =
         "It shows the size and the groups of each topic, and asks. A deleted topic stays in the "
         "trash for kvorum.trash.retention.ms, from where kvorum topic restore brings it back.",
     .examples = {"kvorum topic rm orders", "kvorum topic rm scratch --if-exists --purge --yes"}},
    {.noun = "topic",
     .verb = "restore",
     .with_client = cli_topic_restore,
     .options = {&cli_opt_yes, &cli_opt_as, &cli_opt_accept_loss, &cli_opt_dry_run},
     .operands = {"TOPIC|ID", 1, 1},
     .summary = "bring a deleted topic back from the trash",
     .description = "The topic returns with its records, configs and the offsets of its groups. If "
                    "several deleted topics have the name, give the topic id from kvorum trash ls. "
                    "If records or replicas would be missing, it needs --accept-loss.",
     .examples = {"kvorum topic restore orders", "kvorum topic restore orders --as orders-old"}},
    {.noun = "trash",
     .verb = "ls",
     .alias = "list",
     .with_client = cli_trash_ls,
     .operands = {"[TOPIC|ID…]", 0, CLI_OPERANDS_MAX},
     .summary = "list deleted topics that can be restored",
     .description = "It shows what is left of each topic and when it expires.",
     .examples = {"kvorum trash ls"}},
    {.noun = "trash",
     .verb = "rm",
     .alias = "delete",
     .run = cli_trash_rm,
     .options = {&cli_opt_yes, &cli_opt_all, &cli_opt_dry_run},
     .operands = {"[TOPIC|ID…]", 0, CLI_OPERANDS_MAX},
     .summary = "erase deleted topics permanently",
     .description = "This frees their disk space at once, and cannot be undone.",
     .examples = {"kvorum trash rm orders", "kvorum trash rm --all --dry-run"},
     .option_docs = {{&cli_opt_all, "all topics in the trash"}}},
    {.noun = "config",
     .verb = "get",
     .alias = "describe",
     .with_client = cli_config_get,
     .operands = {"KIND NAME [KEY…]", 2, CLI_OPERANDS_MAX},
     .summary = "show the configs of: topic NAME, broker ID|all, logger ID or group NAME",
     .description = "It shows each value and where it comes from. Secrets are not shown. The kind "
                    "client-metrics is a subscription to the metrics of clients.",
     .examples = {"kvorum config get topic orders", "kvorum config get broker 2 max.connections"}},
    {.noun = "config",
     .verb = "set",
     .with_client = cli_config_set,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"KIND NAME KEY=VALUE…", 3, CLI_OPERANDS_MAX},
     .summary = "change configs of: topic NAME, broker ID|all, logger ID or group NAME",
     .description = "The change needs no restart. A value for one broker overrides the value for "
                    "all. Durations and sizes take units, as in 7d or 10GiB. On a terminal, a "
                    "change that deletes records shows how many and asks. The kind client-metrics "
                    "subscribes to the metrics of clients.",
     .examples = {"kvorum config set topic orders retention.ms=1d --dry-run",
                  "kvorum config set broker all log.retention.ms=7d",
                  "kvorum config set logger 2 raft=DEBUG"}},
    {.noun = "config",
     .verb = "unset",
     .with_client = cli_config_unset,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"KIND NAME KEY…", 3, CLI_OPERANDS_MAX},
     .summary = "reset configs to their defaults",
     .description = "It removes values that kvorum config set has stored. A broker then uses the "
                    "value for all brokers, or the one it was started with. On a terminal, a "
                    "change that deletes records shows how many and asks.",
     .examples = {"kvorum config unset topic orders retention.ms"}},
    {.noun = "config",
     .verb = "explain",
     .with_client = cli_config_explain,
     .operands = {"KEY [KIND NAME]", 1, 3},
     .summary = "show the meaning, default and value of a config; works without a cluster",
     .description =
         "With a topic or a broker, it also shows the value there and where that comes from.",
     .examples = {"kvorum config explain log.retention.hours",
                  "kvorum config explain max.connections broker 2"}},
    {.noun = "produce",
     .run = cli_produce,
     .options = {&cli_opt_quiet, &opt_key, &opt_value, &opt_tombstone, &opt_key_separator,
                 &opt_fixed_key, &opt_input, &opt_keep_partition, &opt_keep_timestamp, &opt_raw,
                 &opt_acks, &opt_into, &opt_partitioner, &opt_all_partitions, &opt_codec,
                 &opt_header, &opt_schema, &opt_schema_key, &cli_opt_dry_run},
     .operands = {"TOPIC[:P]", 1, 1},
     .summary = "write each line of stdin as a record",
     .description =
         "Keys map to the same partitions as in Kafka's Java client. Without --partitioner, a "
         "replayed record returns to the partition that it came from. --tombstone reads the topic "
         "to find the key, and fails if the topic is not compacted or could not be read whole. "
         "That search, and the retries "
         "of a record, end after 30 s without progress, or after --timeout if given.",
     .examples = {"echo 'id1:hello' | kvorum produce orders -K :",
                  "kvorum produce orders --input jsonl --codec zstd < dead-letters.jsonl",
                  "kvorum produce users --key id1 --tombstone"},
     .option_docs = {{&cli_opt_dry_run,
                      "check and count the records, but send none; the topic must exist"}}},
    {.noun = "consume",
     .run = cli_consume,
     .options = {&cli_opt_quiet, &opt_partition, &opt_offset, &opt_count, &opt_partition_limit,
                 &opt_exit, &opt_format, &opt_from_timestamp, &opt_to_timestamp, &opt_search,
                 &opt_search_in, &opt_match, &opt_group, &opt_isolation, &opt_include_waiting,
                 &opt_decode, &cli_opt_dry_run},
     .operands = {"TOPIC[:P,…]…", 1, CLI_OPERANDS_MAX},
     .summary = "print records, alone or as a member of a group",
     .description = "It starts at the beginning, or at the group's offsets, and waits for new "
                    "records until Ctrl-C, --exit or --count.",
     .examples = {"kvorum consume orders -e -f '%k %v\\n' --search customer-17",
                  "kvorum consume orders:0,3 -O -10 -o jsonl", "kvorum consume orders -G billing"},
     .option_docs = {{&cli_opt_dry_run,
                      "with --group: start at its offsets, but do not join or commit"}}},
    {.noun = "perf",
     .run = cli_perf,
     .options = {&cli_opt_quiet, &opt_partitions, &opt_replication, &cli_opt_config, &opt_count,
                 &opt_acks, &opt_codec, &opt_rate, &opt_size, &opt_duration, &opt_consume,
                 &cli_opt_interval, &cli_opt_dry_run},
     .operands = {"TOPIC", 1, 1},
     .summary = "write generated records and measure throughput and latency",
     .description = "It writes random letters, so give it a topic of its own. With -p, -r or -c it "
                    "creates the topic if necessary. It runs until --duration, --count or Ctrl-C.",
     .examples = {"kvorum perf load-test -p 6 --rate 5000 --size 200 --duration 1m --consume"}},
};

const struct cli_section cli_section_topics = {"Topics and records", commands,
                                               sizeof(commands) / sizeof(commands[0])};
