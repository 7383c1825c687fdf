#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/trash.h"
#include "broker/cli/scale/scale.h"
#include "broker/cli/table/table.h"

static const struct cli_command commands[] = {
    {.noun = "topic",
     .verb = "ls",
     .alias = "list",
     .run = cli_topic_ls,
     .options = CLI_ONLINE | CLI_BIT(INTERNAL),
     .summary = "list topics",
     .description = "It shows each topic's partitions, replication factor, problems and the size "
                    "of all its replicas.",
     .examples = {"kvorum topic ls", "kvorum topic ls --internal -o json"}},
    {.noun = "topic",
     .verb = "create",
     .run = cli_topic_create,
     .options = CLI_ONLINE | CLI_BIT(PARTITIONS) | CLI_BIT(REPLICATION) | CLI_BIT(CONFIG) |
                CLI_BIT(IF_NOT_EXISTS),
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
     .options = CLI_ONLINE | CLI_BIT(WATCH) | CLI_BIT(INTERNAL) | CLI_BIT(UNDER_REPLICATED) |
                CLI_BIT(UNAVAILABLE) | CLI_BIT(UNDER_MIN_ISR) | CLI_BIT(AT_MIN_ISR),
     .operands = {"[TOPIC…]", 0, CLI_OPERANDS_MAX},
     .summary = "show leaders, replicas, offsets and configs of topics",
     .description = "Without a name, it describes all topics. A table shows the configs that "
                    "differ from the default, and JSON has all of them.",
     .examples = {"kvorum topic describe orders", "kvorum topic describe --under-replicated"}},
    {.noun = "topic",
     .verb = "sizes",
     .run = cli_partition_sizes,
     .options = CLI_ONLINE | CLI_BIT(INTERNAL) | CLI_BIT(NODE),
     .operands = {"[TOPIC…]", 0, CLI_OPERANDS_MAX},
     .summary = "list the disk space of partitions, the largest first",
     .description = "SIZE is that of the largest replica, and TOTAL that of all replicas on "
                    "running brokers. Records in the bucket do not count.",
     .examples = {"kvorum topic sizes orders", "kvorum topic sizes --node 2 --internal | head"},
     .option_docs = {{CLI_OPT_NODE, "only partitions with a replica on this node"}}},
    {.noun = "topic",
     .verb = "alter",
     .run = cli_topic_alter,
     .options = CLI_MOVES | CLI_BIT(PARTITIONS) | CLI_BIT(REPLICATION) | CLI_BIT(CONFIG) |
                CLI_BIT(ALL),
     .operands = {"[TOPIC…]", 0, CLI_OPERANDS_MAX},
     .summary = "add partitions, set configs or change the replication factor",
     .description = "More partitions change the partition of most keys, and cannot be removed "
                    "again. A new replication factor copies data, so the command shows a plan, "
                    "asks and waits. It also asks before it changes all topics, and on a terminal "
                    "before it adds partitions or deletes records.",
     .examples = {"kvorum topic alter orders -p 12",
                  "kvorum topic alter orders payments -c retention.ms=86400000",
                  "kvorum topic alter --all -r 3 --throttle 50M"},
     .option_docs = {{CLI_OPT_PARTITIONS, "the new total number of partitions"},
                     {CLI_OPT_ALL, "all topics; internal ones only get more replicas"}}},
    {.noun = "topic",
     .verb = "trim",
     .run = cli_topic_trim,
     .options = CLI_ONLINE | CLI_BIT(BEFORE_OFFSET) | CLI_BIT(BEFORE_TIME) | CLI_BIT(DRY_RUN) |
                CLI_BIT(YES),
     .operands = {"TOPIC[:P,…]…", 1, CLI_OPERANDS_MAX},
     .summary = "delete the oldest records of partitions",
     .description = "It shows the new start offsets and asks. The records do not go to the trash, "
                    "and the others keep their offsets. Disk space is freed in whole segments.",
     .examples = {"kvorum topic trim orders --before-time 2026-01-31T00:00:00Z --dry-run",
                  "kvorum topic trim orders:3 --before-offset 5000",
                  "kvorum topic trim scratch --before-offset end --yes"}},
    {.noun = "topic",
     .verb = "rm",
     .alias = "delete",
     .run = cli_topic_rm,
     .options = CLI_ONLINE | CLI_BIT(YES) | CLI_BIT(DRY_RUN) | CLI_BIT(IF_EXISTS) | CLI_BIT(PURGE),
     .operands = {"TOPIC…", 1, CLI_OPERANDS_MAX},
     .summary = "delete topics with all their records",
     .description =
         "It shows the size and the groups of each topic, and asks. A deleted topic stays in the "
         "trash for kvorum.trash.retention.ms, from where kvorum topic restore brings it back.",
     .examples = {"kvorum topic rm orders", "kvorum topic rm scratch --if-exists --purge --yes"}},
    {.noun = "topic",
     .verb = "restore",
     .run = cli_topic_restore,
     .options = CLI_ONLINE | CLI_BIT(YES) | CLI_BIT(DRY_RUN) | CLI_BIT(AS) | CLI_BIT(ACCEPT_LOSS),
     .operands = {"TOPIC|ID", 1, 1},
     .summary = "bring a deleted topic back from the trash",
     .description = "The topic returns with its records, configs and the offsets of its groups. If "
                    "several deleted topics have the name, give the topic id from kvorum trash ls. "
                    "If records or replicas would be missing, it needs --accept-loss.",
     .examples = {"kvorum topic restore orders", "kvorum topic restore orders --as orders-old"}},
    {.noun = "trash",
     .verb = "ls",
     .alias = "list",
     .run = cli_trash_ls,
     .options = CLI_ONLINE,
     .operands = {"[TOPIC|ID…]", 0, CLI_OPERANDS_MAX},
     .summary = "list deleted topics that can be restored",
     .description = "It shows what is left of each topic and when it expires.",
     .examples = {"kvorum trash ls"}},
    {.noun = "trash",
     .verb = "rm",
     .alias = "delete",
     .run = cli_trash_rm,
     .options = CLI_ONLINE | CLI_BIT(YES) | CLI_BIT(DRY_RUN) | CLI_BIT(ALL),
     .operands = {"[TOPIC|ID…]", 0, CLI_OPERANDS_MAX},
     .summary = "erase deleted topics permanently",
     .description = "This frees their disk space at once, and cannot be undone.",
     .examples = {"kvorum trash rm orders", "kvorum trash rm --all --dry-run"},
     .option_docs = {{CLI_OPT_ALL, "all topics in the trash"}}},
    {.noun = "config",
     .verb = "get",
     .alias = "describe",
     .run = cli_config_get,
     .options = CLI_ONLINE,
     .operands = {"KIND NAME [KEY…]", 2, CLI_OPERANDS_MAX},
     .summary = "show the configs of: topic NAME, broker ID|all, logger ID or group NAME",
     .description = "It shows each value and where it comes from. Secrets are not shown.",
     .examples = {"kvorum config get topic orders", "kvorum config get broker 2 max.connections"}},
    {.noun = "config",
     .verb = "set",
     .run = cli_config_set,
     .options = CLI_ONLINE | CLI_BIT(YES) | CLI_BIT(DRY_RUN),
     .operands = {"KIND NAME KEY=VALUE…", 3, CLI_OPERANDS_MAX},
     .summary = "change configs of: topic NAME, broker ID|all, logger ID or group NAME",
     .description = "The change needs no restart. A value for one broker overrides the value for "
                    "all. Durations and sizes take units, as in 7d or 10GiB. On a terminal, a "
                    "change that deletes records shows how many and asks.",
     .examples = {"kvorum config set topic orders retention.ms=1d --dry-run",
                  "kvorum config set broker all log.retention.ms=7d",
                  "kvorum config set logger 2 raft=DEBUG"}},
    {.noun = "config",
     .verb = "unset",
     .run = cli_config_unset,
     .options = CLI_ONLINE | CLI_BIT(YES) | CLI_BIT(DRY_RUN),
     .operands = {"KIND NAME KEY…", 3, CLI_OPERANDS_MAX},
     .summary = "reset configs to their defaults",
     .description = "It removes values that kvorum config set has stored. A broker then uses the "
                    "value for all brokers, or the one it was started with. On a terminal, a "
                    "change that deletes records shows how many and asks.",
     .examples = {"kvorum config unset topic orders retention.ms"}},
    {.noun = "config",
     .verb = "explain",
     .run = cli_config_explain,
     .options = CLI_ONLINE,
     .operands = {"KEY [KIND NAME]", 1, 3},
     .summary = "show the meaning, default and value of a config; works without a cluster",
     .description =
         "With a topic or a broker, it also shows the value there and where that comes from.",
     .examples = {"kvorum config explain log.retention.hours",
                  "kvorum config explain max.connections broker 2"}},
    {.noun = "produce",
     .run = cli_produce,
     .options = CLI_ONLINE | CLI_BIT(KEY) | CLI_BIT(VALUE) | CLI_BIT(TOMBSTONE) |
                CLI_BIT(KEY_SEPARATOR) | CLI_BIT(RAW) | CLI_BIT(INTO) | CLI_BIT(ACKS) |
                CLI_BIT(CODEC) | CLI_BIT(HEADER) | CLI_BIT(QUIET),
     .operands = {"TOPIC", 1, 1},
     .summary = "write each line of stdin as a record",
     .description = "Keys map to the same partitions as in Kafka's Java client. A record is "
                    "retried for 30 s, or for --timeout if given.",
     .examples = {"echo 'id1:hello' | kvorum produce orders -K :",
                  "kvorum produce orders --codec zstd < orders.jsonl",
                  "kvorum produce users --key id1 --tombstone"}},
    {.noun = "consume",
     .run = cli_consume,
     .options = CLI_ONLINE | CLI_BIT(OFFSET) | CLI_BIT(FROM_TIMESTAMP) | CLI_BIT(COUNT) |
                CLI_BIT(EXIT) | CLI_BIT(PARTITION) | CLI_BIT(GROUP) | CLI_BIT(ISOLATION) |
                CLI_BIT(FORMAT) | CLI_BIT(QUIET),
     .operands = {"TOPIC…", 1, CLI_OPERANDS_MAX},
     .summary = "print records, alone or as a member of a group",
     .description = "It starts at the beginning, or at the group's offsets, and waits for new "
                    "records until Ctrl-C, --exit or --count.",
     .examples = {"kvorum consume orders -e -f '%k %v\\n'", "kvorum consume orders -O -10 -o jsonl",
                  "kvorum consume orders -G billing"}},
    {.noun = "perf",
     .run = cli_perf,
     .options = CLI_ONLINE | CLI_BIT(RATE) | CLI_BIT(SIZE) | CLI_BIT(DURATION) | CLI_BIT(COUNT) |
                CLI_BIT(CONSUME) | CLI_BIT(INTERVAL) | CLI_BIT(ACKS) | CLI_BIT(CODEC) |
                CLI_BIT(PARTITIONS) | CLI_BIT(REPLICATION) | CLI_BIT(CONFIG) | CLI_BIT(QUIET),
     .operands = {"TOPIC", 1, 1},
     .summary = "write generated records and measure throughput and latency",
     .description = "It writes random letters, so give it a topic of its own. With -p, -r or -c it "
                    "creates the topic if necessary. It runs until --duration, --count or Ctrl-C.",
     .examples = {"kvorum perf load-test -p 6 --rate 5000 --size 200 --duration 1m --consume"}},
};

const struct cli_section cli_section_topics = {"Topics and records", commands,
                                               sizeof(commands) / sizeof(commands[0])};
