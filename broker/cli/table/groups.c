#include "broker/cli/cmd/cmd.h"
#include "broker/cli/table/table.h"

static CLI_OPTION(opt_topic, 0, "topic", "TOPIC[:P,…]", CLI_TOPICS, topics,
                  "only this topic, or these partitions of it; may be repeated");
static CLI_OPTION(opt_to_earliest, 0, "to-earliest", NULL, CLI_SWITCH, reset.to_earliest,
                  "reset to the first record");
static CLI_OPTION(opt_to_latest, 0, "to-latest", NULL, CLI_SWITCH, reset.to_latest,
                  "reset to the end");
static CLI_OPTION(opt_to_offset, 0, "to-offset", "N", CLI_NUMBER, reset.to_offset,
                  "reset to this offset", 0, INT64_MAX);
static CLI_OPTION(opt_to_datetime, 0, "to-datetime", "WHEN", CLI_TEXT, reset.to_datetime,
                  "reset to a time" CLI_TIME_FORMS);
static CLI_OPTION(opt_shift_by, 0, "shift-by", "N", CLI_NUMBER, reset.shift_by,
                  "move forward by N records, or back if negative", INT64_MIN, INT64_MAX);
static CLI_OPTION(opt_to_group, 0, "to-group", "GROUP", CLI_TEXT, reset.to_group,
                  "copy the offsets of this group, which may have members");
static CLI_OPTION(opt_to_file, 0, "to-file", "FILE", CLI_TEXT, reset.to_file,
                  "read TOPIC,PARTITION,OFFSET lines, or the JSON of group describe; - is stdin");
static CLI_OPTION(
    opt_stuck_after, 0, "stuck-after", "DURATION", CLI_MILLIS, stuck_after_ms,
    "how long a record must wait at an unchanged offset to count as stuck (default 5m)");

static const struct cli_command commands[] = {
    {.noun = "group",
     .verb = "ls",
     .alias = "list",
     .with_client = cli_group_ls,
     .options = {&opt_stuck_after},
     .operands = {"[PATTERN…]", 0, CLI_OPERANDS_MAX},
     .summary = "list consumer, share and streams groups",
     .description = "It shows each group's state, type, coordinator, members, total lag, the age "
                    "of its oldest unread record, and its stuck partitions. A "
                    "pattern may have the wildcards *, ? and [a-z].",
     .examples = {"kvorum group ls", "kvorum group ls 'billing*'"}},
    {.noun = "group",
     .verb = "describe",
     .alias = "info",
     .run = cli_group_describe,
     .options = {&cli_opt_watch, &opt_stuck_after},
     .operands = {"GROUP…", 1, CLI_OPERANDS_MAX},
     .summary = "show members, offsets and lag of groups",
     .description = "Lag is the distance from the committed offset to the end of the partition. "
                    "Age is that of the oldest unread record. For a stuck partition, it names the "
                    "member and the command that prints the record.",
     .examples = {"kvorum group describe billing", "kvorum group describe billing --watch"}},
    {.noun = "group",
     .verb = "reset",
     .run = cli_group_reset,
     .options = {&cli_opt_yes, &opt_topic, &opt_to_earliest, &opt_to_latest, &opt_to_offset,
                 &opt_to_datetime, &opt_shift_by, &opt_to_group, &opt_to_file, &cli_opt_dry_run},
     .operands = {"GROUP", 1, 1},
     .summary = "plan new offsets for a group; --yes commits them",
     .description =
         "Stop the group's consumers before you commit. Without --topic, it covers every partition "
         "for which "
         "the group, or the source of a copy, has an offset. With --topic or a source, it creates "
         "a group that does not exist yet.",
     .examples = {"kvorum group reset billing --to-datetime 2026-01-31T12:00:00Z",
                  "kvorum group reset billing --topic orders:0,1 --to-earliest --yes",
                  "kvorum group reset billing-v2 --to-group billing --yes"},
     .option_docs = {{&cli_opt_yes, "commit the new offsets"}}},
    {.noun = "group",
     .verb = "rm",
     .alias = "delete",
     .run = cli_group_rm,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"GROUP…", 1, CLI_OPERANDS_MAX},
     .summary = "delete groups with their offsets",
     .description = "Stop the group's consumers first. If they return, they start where their "
                    "auto.offset.reset says.",
     .examples = {"kvorum group rm billing"}},
    {.noun = "group",
     .verb = "rm-offsets",
     .alias = "delete-offsets",
     .with_client = cli_group_rm_offsets,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"GROUP TOPIC[:P,…]…", 2, CLI_OPERANDS_MAX},
     .summary = "delete a group's offsets for some topics",
     .description = "Use it when a group no longer reads a topic but still shows lag for it. A "
                    "consumer group may keep running if no member subscribes to the topic.",
     .examples = {"kvorum group rm-offsets billing orders-v1"}},
    {.noun = "txn",
     .verb = "ls",
     .alias = "list",
     .with_client = cli_txn_ls,
     .summary = "list transactional ids",
     .description =
         "It shows the ids that you may describe, with the state of each one's latest transaction.",
     .examples = {"kvorum txn ls"}},
    {.noun = "txn",
     .verb = "describe",
     .alias = "info",
     .run = cli_txn_describe,
     .options = {&opt_topic},
     .operands = {"[ID…]", 0, CLI_OPERANDS_MAX},
     .summary = "show transactions, or with --topic those that are open in partitions",
     .description =
         "An open transaction holds back the read_committed consumers of its partitions.",
     .examples = {"kvorum txn describe payments-1", "kvorum txn describe --topic orders"}},
    {.noun = "txn",
     .verb = "find-hanging",
     .with_client = cli_txn_find_hanging,
     .summary = "list the hanging transactions of all topics",
     .description = "A transaction hangs if it is open in a partition although no coordinator has "
                    "it. No timeout ends it; kvorum txn abort --topic does.",
     .examples = {"kvorum txn find-hanging"}},
    {.noun = "txn",
     .verb = "abort",
     .run = cli_txn_abort,
     .options = {&cli_opt_yes, &opt_topic, &cli_opt_dry_run},
     .operands = {"[ID…]", 0, CLI_OPERANDS_MAX},
     .summary = "abort open transactions, or with --topic the hanging ones",
     .description = "With an id, it fences the producer, which must then restart. With --topic, it "
                    "can discard committed records if the lost marker was a commit.",
     .examples = {"kvorum txn abort payments-1", "kvorum txn abort --topic orders:0"}},
};

const struct cli_section cli_section_groups = {"Groups and transactions", commands,
                                               sizeof(commands) / sizeof(commands[0])};
