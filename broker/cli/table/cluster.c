#include "broker/cli/cmd/cmd.h"
#include "broker/cli/demo/demo.h"
#include "broker/cli/scale/scale.h"
#include "broker/cli/setup/setup.h"
#include "broker/cli/table/table.h"

static CLI_OPTION(opt_to_node, 0, "to", "ID", CLI_NUMBER, node_id, "the new leader", 0, INT32_MAX);
static CLI_OPTION(opt_in_sync, 0, "in-sync", NULL, CLI_SWITCH, cluster.in_sync,
                  "with --local: it must also be back in its ISRs, and have any signing keys");
static CLI_OPTION(opt_wait, 0, "wait", NULL, CLI_SWITCH, wait,
                  "wait until the check passes, at most for --timeout");
static CLI_OPTION(opt_unclean, 0, "unclean", NULL, CLI_SWITCH, cluster.unclean,
                  "allow a leader that may lack acknowledged records");
static CLI_OPTION(opt_config_file, 'c', "config", "FILE", CLI_TEXT, cluster.config_file,
                  "the node's server.properties; KAFKA_ variables apply too");
static CLI_OPTION(opt_set, 's', "set", "KEY=VALUE", CLI_CONFIGS, configs,
                  "a setting that the node is started with; may be repeated");
static CLI_OPTION(opt_undo, 0, "undo", NULL, CLI_SWITCH, cluster.undo,
                  "return to the old metadata, unless the node has run with the new one");
static CLI_OPTION(opt_script, 0, "script", "kill-leader", CLI_TEXT, demo.script,
                  "run this scenario without the screen and check the result");
static CLI_OPTION(opt_rounds, 0, "rounds", "N", CLI_NUMBER, demo.rounds,
                  "how often the script kills a leader (default 3)", 1, 10000);
static CLI_OPTION(opt_max_failover, 0, "max-failover-ms", "N", CLI_NUMBER, demo.max_failover_ms,
                  "fail the script if a failover takes longer (default 500)", 1, INT32_MAX);
static CLI_OPTION(opt_keep, 0, "keep", "DIR", CLI_TEXT, demo.keep,
                  "keep the brokers' data and logs in this directory");
static CLI_OPTION(opt_samples, 'n', "count", "N", CLI_NUMBER, count, "exit after this many reports",
                  1, INT64_MAX);
static CLI_OPTION(opt_follow, 'f', "follow", NULL, CLI_SWITCH, cluster.follow,
                  "keep running and print new events");

static const struct cli_command commands[] = {
    {.noun = "status",
     .run = cli_status,
     .options = {&cli_opt_watch},
     .summary = "show the state of every node and the cluster's health",
     .description = "It queries every node directly, so it also works without a quorum. For each "
                    "problem it names the command that helps.",
     .examples = {"kvorum status", "kvorum status --watch -b broker-1:9092"}},
    {.noun = "health",
     .run = cli_health,
     .options = {&cli_opt_quiet, &cli_opt_local, &opt_in_sync, &cli_opt_watch, &opt_wait},
     .summary = "exit with 0 if healthy, 10 if not, 4 if no node responds",
     .description = "It prints the verdict of kvorum status with its reasons, for scripts and "
                    "health checks. Warnings go to stderr and do not change the verdict.",
     .examples = {"kvorum health --wait --timeout 2m", "kvorum health --local --in-sync -q"}},
    {.noun = "top",
     .run = cli_top,
     .options = {&opt_samples, &cli_opt_interval},
     .summary = "show live throughput and latency per node, and the busiest topics and clients",
     .description = "It shows request, record and byte rates, and the 99th percentile of Produce "
                    "and disk sync times.",
     .examples = {"kvorum top", "kvorum top -n 1 -o json"}},
    {.noun = "events",
     .run = cli_events,
     .options = {&opt_follow},
     .summary = "list recent elections, lost nodes, leader moves and ISR changes",
     .description = "The controller keeps the last 256 events in memory. Without a controller, "
                    "they come from the node with the newest metadata.",
     .examples = {"kvorum events --follow"}},
    {.noun = "rebalance",
     .run = cli_rebalance_hosts,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run, &cli_opt_throttle,
                 &cli_opt_cancel},
     .operands = {"[TOPIC…]", 0, CLI_OPERANDS_MAX},
     .summary = "spread replicas and leaders evenly over brokers and racks",
     .description =
         "It shows a plan that copies little, asks, and waits for the moves. They continue after "
         "Ctrl-C; run the command again to follow them. With topic names, only those topics move. "
         "Otherwise a quorum of fewer than three voters also gets three, if enough nodes with the "
         "controller role run.",
     .examples = {"kvorum rebalance --dry-run", "kvorum rebalance orders --throttle 50M"}},
    {.noun = "node",
     .verb = "drain",
     .run = cli_node_drain,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run, &cli_opt_throttle,
                 &cli_opt_cancel},
     .operands = {"ID…", 1, CLI_OPERANDS_MAX},
     .summary = "cordon brokers and move their replicas away; --cancel uncordons",
     .description = "A cordoned broker gets no new replicas. A restart needs no drain, because a "
                    "broker hands over its leaderships on SIGTERM.",
     .examples = {"kvorum node drain 4 --throttle 50M", "kvorum node drain 4 --cancel"},
     .option_docs = {{&cli_opt_cancel,
                      "lift the cordon and undo the moves that have not finished"}}},
    {.noun = "node",
     .verb = "remove",
     .alias = "rm",
     .run = cli_node_remove_hosts,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run, &cli_opt_throttle,
                 &cli_opt_cancel},
     .operands = {"ID…", 1, CLI_OPERANDS_MAX},
     .summary = "drain nodes, remove them from the quorum, and unregister them once stopped",
     .description = "Running nodes with the controller role and no vote take over their votes. "
                    "After the moves, it asks you to stop the nodes and waits until you have. Name "
                    "all nodes at once, so that no data moves from one of them to another.",
     .examples = {"kvorum node remove 4 5"}},
    {.noun = "node",
     .verb = "can-stop",
     .run = cli_node_can_stop,
     .options = {&cli_opt_quiet, &opt_wait},
     .operands = {"ID…", 1, CLI_OPERANDS_MAX},
     .summary = "exit with 0 if the cluster works without these nodes, 10 if not",
     .description = "It checks that the quorum keeps its majority and every partition its "
                    "min.insync.replicas. Run it before each step of a rolling restart.",
     .examples = {"kvorum node can-stop 2 --wait --timeout 10m"}},
    {.noun = "leader",
     .verb = "elect",
     .run = cli_leader_elect,
     .options = {&cli_opt_yes, &opt_unclean, &cli_opt_all, &cli_opt_node, &cli_opt_dry_run},
     .operands = {"[TOPIC[:P,…]…]", 0, CLI_OPERANDS_MAX},
     .summary = "elect preferred leaders, or with --unclean the best live replica",
     .description = "The preferred leader is the first replica of a partition. An unclean election "
                    "is for partitions without a leader: it loses the records that only absent "
                    "replicas have, so it shows a plan and asks.",
     .examples = {"kvorum leader elect", "kvorum leader elect --unclean orders:0,3 --dry-run"},
     .option_docs = {{&cli_opt_all, "with --unclean: all partitions without a leader"},
                     {&cli_opt_node, "with --unclean: elect the replica on this node"}}},
    {.noun = "leader",
     .verb = "move",
     .run = cli_leader_move,
     .options = {&opt_to_node, &cli_opt_dry_run},
     .operands = {"TOPIC:P", 1, 1},
     .summary = "make another in-sync replica the leader of a partition",
     .description = "That replica becomes the preferred leader, so the choice lasts until the next "
                    "kvorum rebalance. No data is copied.",
     .examples = {"kvorum leader move orders:3 --to 2"}},
    {.noun = "quorum",
     .verb = "status",
     .run = cli_quorum_status,
     .options = {&cli_opt_watch},
     .summary = "show each node's view of the metadata log; works without a quorum",
     .description = "It queries every node directly. Use it to find the node with the newest "
                    "metadata before kvorum quorum recover.",
     .examples = {"kvorum quorum status"}},
    {.noun = "quorum",
     .verb = "replication",
     .with_client = cli_quorum_replication,
     .summary = "show how far voters and observers have replicated the metadata log",
     .description = "The figures come from the active controller, so this command needs a quorum.",
     .examples = {"kvorum quorum replication"}},
    {.noun = "quorum",
     .verb = "add",
     .run = cli_quorum_add,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run},
     .operands = {"ID…", 1, CLI_OPERANDS_MAX},
     .summary = "make running nodes voters",
     .description = "Each node needs the controller role. Three voters survive the loss of one, "
                    "and five the loss of two.",
     .examples = {"kvorum quorum add 2 3"}},
    {.noun = "quorum",
     .verb = "remove",
     .alias = "rm",
     .run = cli_quorum_remove,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run},
     .operands = {"ID…", 1, CLI_OPERANDS_MAX},
     .summary = "turn voters into observers",
     .description = "The nodes keep running and keep their partitions. The command refuses if no "
                    "running majority would be left.",
     .examples = {"kvorum quorum remove 5"}},
    {.noun = "quorum",
     .verb = "recover",
     .run = cli_quorum_recover,
     .offline = true,
     .options = {&cli_opt_yes, &opt_config_file, &opt_set, &opt_undo, &cli_opt_force,
                 &cli_opt_dry_run},
     .summary = "make this stopped node the only voter, after a majority is permanently lost",
     .description = "It works on the node's data directory. Metadata changes that this node had "
                    "missed are lost. If the other voters are only down, start them instead.",
     .examples = {"kvorum quorum recover --config node1.properties --dry-run"}},
    {.noun = "quorum",
     .verb = "rejoin",
     .run = cli_quorum_rejoin,
     .offline = true,
     .options = {&cli_opt_yes, &opt_config_file, &opt_set, &opt_undo, &cli_opt_dry_run},
     .summary = "let this stopped node join a recovered quorum with its partitions",
     .description = "After kvorum quorum recover, run it on every other node that still has its "
                    "data. The node's old metadata log is kept as a stray log.",
     .examples = {"kvorum quorum rejoin --config node2.properties"}},
    {.noun = "feature",
     .verb = "ls",
     .alias = "list",
     .run = cli_feature_ls,
     .summary = "list finalized and supported feature levels",
     .description = "After a rolling upgrade, it shows whether all nodes support a higher level "
                    "than the finalized one.",
     .examples = {"kvorum feature ls"}},
    {.noun = "feature",
     .verb = "upgrade",
     .with_client = cli_feature_upgrade,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"[FEATURE=LEVEL…]", 0, CLI_OPERANDS_MAX},
     .summary = "finalize an upgrade; by default to the newest levels",
     .description = "Run it when all nodes have the new release. Afterwards, they cannot return to "
                    "a release that lacks these levels.",
     .examples = {"kvorum feature upgrade", "kvorum feature upgrade kvorum.version=14 --yes"}},
    {.noun = "demo",
     .run = cli_demo,
     .offline = true,
     .options = {&cli_opt_quiet, &opt_script, &opt_rounds, &opt_max_failover, &opt_keep},
     .summary = "run three local brokers under load, with keys to kill them",
     .description = "The screen shows each failover, and counts lost and duplicated records. The "
                    "brokers and their files are removed at the end.",
     .examples = {"kvorum demo", "kvorum demo --script kill-leader --rounds 5"}},
};

const struct cli_section cli_section_cluster = {"The cluster", commands,
                                                sizeof(commands) / sizeof(commands[0])};
