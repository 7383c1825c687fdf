#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/directories.h"
#include "broker/cli/cmd/trash.h"
#include "broker/cli/dump/dump.h"
#include "broker/cli/scale/scale.h"
#include "broker/cli/table/table.h"

static CLI_OPTION(opt_deep, 0, "deep", NULL, CLI_SWITCH, log.deep,
                  "print records as well as batches");
static CLI_OPTION(opt_verify, 0, "verify", NULL, CLI_SWITCH, log.verify,
                  "print only problems and totals; exit with 1 if there are problems");
static CLI_OPTION(opt_txn, 0, "txn", "PRODUCER=OUTCOME", CLI_TXNS, log.txns,
                  "commit, abort or open, if a lost marker is unknown; may be repeated");
static CLI_OPTION(opt_from, 0, "from", "ID", CLI_NUMBER, log.from_node,
                  "use this node's records even if it was compacted differently", 0, INT32_MAX);

static const struct cli_command commands[] = {
    {.noun = "dir",
     .verb = "ls",
     .alias = "list",
     .run = cli_dir_ls,
     .operands = {"[NODE]", 0, 1},
     .summary = "list the brokers' log directories with their state, replicas and space",
     .description = "A directory is online, slow, stalled, full or offline. The command also works "
                    "without a quorum.",
     .examples = {"kvorum dir ls", "kvorum dir ls 2 -o json"}},
    {.noun = "dir",
     .verb = "move",
     .run = cli_dir_move,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run, &cli_opt_throttle},
     .operands = {"NODE PATH TOPIC[:P,…]…", 3, CLI_OPERANDS_MAX},
     .summary = "move a broker's replicas to another of its log directories",
     .description =
         "The broker copies each replica while it stays in service, and deletes the old log once "
         "the copy is verified. Naming a replica's own directory cancels its move.",
     .examples = {"kvorum dir move 2 /mnt/disk2/kvorum orders:0,3"},
     .option_docs = {{&cli_opt_throttle, "average bytes per second, such as 50M"}}},
    {.noun = "dir",
     .verb = "cordon",
     .run = cli_dir_cordon,
     .options = {&cli_opt_dry_run},
     .operands = {"NODE PATH", 2, 2},
     .summary = "keep new replicas out of a log directory",
     .description = "It adds the path to the broker's cordoned.log.dirs. The next rebalance moves "
                    "the directory's replicas to the broker's other directories.",
     .examples = {"kvorum dir cordon 2 /mnt/disk2/kvorum"}},
    {.noun = "dir",
     .verb = "uncordon",
     .run = cli_dir_uncordon,
     .options = {&cli_opt_dry_run},
     .operands = {"NODE PATH", 2, 2},
     .summary = "let a log directory get new replicas again",
     .description = "It removes the path from the broker's cordoned.log.dirs.",
     .examples = {"kvorum dir uncordon 2 /mnt/disk2/kvorum"}},
    {.noun = "dir",
     .verb = "remove",
     .alias = "rm",
     .run = cli_dir_remove,
     .options = {&cli_opt_yes, &cli_opt_force, &cli_opt_dry_run},
     .operands = {"NODE PATH", 2, 2},
     .summary = "give up an offline log directory, and copy its replicas to the others",
     .description = "The broker fetches the replicas from their leaders without a restart. Check "
                    "first that its other directories have room.",
     .examples = {"kvorum dir remove 2 /mnt/disk2/kvorum"},
     .option_docs = {{&cli_opt_force, "also if it has the last eligible copy of a partition"}}},
    {.noun = "dir",
     .verb = "replace",
     .run = cli_dir_replace,
     .offline = true,
     .options = {&cli_opt_dry_run},
     .operands = {"PATH", 1, 1},
     .summary = "mark an empty directory on this host as the replacement of a lost disk",
     .description =
         "A broker takes an empty path that it has used before for a disk that is not "
         "mounted. After this command, it formats the path at its next start and fetches "
         "the lost replicas into it.",
     .examples = {"kvorum dir replace /mnt/disk2/kvorum"}},
    {.noun = "stray",
     .verb = "ls",
     .alias = "list",
     .run = cli_stray_ls,
     .options = {&cli_opt_local},
     .operands = {"[TOPIC|NAME…]", 0, CLI_OPERANDS_MAX},
     .summary = "list logs that brokers renamed as stray, with their size",
     .description =
         "A stray log holds records that a broker cannot use, such as those that an unclean "
         "election has truncated. It may be their last copy, so the broker never deletes it.",
     .examples = {"kvorum stray ls"}},
    {.noun = "stray",
     .verb = "restore",
     .with_client = cli_stray_restore,
     .options = {&cli_opt_yes, &cli_opt_as, &cli_opt_node, &cli_opt_dry_run},
     .operands = {"TOPIC|NAME…", 1, CLI_OPERANDS_MAX},
     .summary = "create a topic from stray logs",
     .description = "The records keep their partitions and offsets. They may include records that "
                    "were never acknowledged.",
     .examples = {"kvorum stray restore orders --as orders-recovered"},
     .option_docs = {{&cli_opt_node, "use only the stray logs on this node"}}},
    {.noun = "stray",
     .verb = "rm",
     .alias = "delete",
     .run = cli_stray_rm,
     .options = {&cli_opt_local, &cli_opt_yes, &cli_opt_dry_run},
     .operands = {"[TOPIC|NAME…]", 0, CLI_OPERANDS_MAX},
     .summary = "delete stray logs; all of them if none is named",
     .description = "It lists them and asks. This cannot be undone. It also works without a quorum "
                    "and on a full disk.",
     .examples = {"kvorum stray rm orders"}},
    {.noun = "log",
     .verb = "dump",
     .run = cli_log_dump,
     .offline = true,
     .options = {&opt_deep, &opt_verify},
     .operands = {"PATH…", 1, SIZE_MAX},
     .summary = "decode segments, indexes and snapshots offline; --verify also takes directories",
     .description = "It needs no broker and changes no file.",
     .examples = {"kvorum log dump --deep /var/lib/kvorum/orders-0/00000000000000000000.log",
                  "kvorum log dump --verify /mnt/backup"}},
    {.noun = "log",
     .verb = "repair",
     .run = cli_log_repair,
     .options = {&cli_opt_yes, &cli_opt_accept_loss, &opt_txn, &opt_from, &cli_opt_dry_run},
     .operands = {"TOPIC:P", 1, 1},
     .summary = "repair or give up corrupt records; replicas repair each other even with --dry-run",
     .description = "It reads every replica in full and shows which offsets no replica has intact. "
                    "After --accept-loss, consumers skip those offsets.",
     .examples = {"kvorum log repair orders:0 --dry-run",
                  "kvorum log repair orders:0 --accept-loss"}},
};

const struct cli_section cli_section_storage = {"Logs on disk", commands,
                                                sizeof(commands) / sizeof(commands[0])};
