#include "broker/cli/cmd/backup/backup.h"
#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/cli/table/table.h"

static CLI_OPTION(opt_source, 0, "source", "LIST", CLI_TEXT, mirror.source,
                  "brokers of the cluster to copy from, as this cluster's brokers reach them");
static CLI_OPTION(opt_topic_pattern, 0, "topics", "REGEX", CLI_TEXT, mirror.topic_pattern,
                  "only the topics whose whole name matches");
static CLI_OPTION(opt_exclude_topics, 0, "exclude-topics", "REGEX", CLI_ANY_TEXT,
                  mirror.exclude_topics, "leave out the topics whose whole name matches");
static CLI_OPTION(opt_exclude_groups, 0, "exclude-groups", "REGEX", CLI_ANY_TEXT,
                  mirror.exclude_groups, "leave out the groups whose whole name matches");
static CLI_OPTION(
    opt_start, 0, "start", "WHEN", CLI_TEXT, mirror.start,
    "where the added topics begin: earliest (default), latest, or a time" CLI_TIME_FORMS);
static CLI_OPTION(opt_deletions, 0, "deletions", "MODE", CLI_TEXT, mirror.deletions,
                  "when the source deletes a topic: halt its copy, or follow into the trash");
static CLI_OPTION(opt_group_pattern, 0, "groups", "REGEX", CLI_TEXT, mirror.group_pattern,
                  "only the groups whose whole name matches");
static CLI_OPTION(opt_acls, 0, "acls", NULL, CLI_SWITCH, mirror.acls,
                  "also copy ACLs, no wider than the selection");
static CLI_OPTION(opt_wide_acls, 0, "wide-acls", NULL, CLI_SWITCH, mirror.wide_acls,
                  "like --acls, but keep wildcards, prefixes and the cluster's ACLs");
static CLI_OPTION(opt_no_acls, 0, "no-acls", NULL, CLI_SWITCH, mirror.no_acls,
                  "copy no ACLs, even from a whole cluster into an empty one");
static CLI_OPTION(opt_despite_errors, 0, "force", NULL, CLI_SWITCH, force,
                  "continue although the check finds errors");
static CLI_OPTION(opt_skip_deleted, 0, "skip-deleted", NULL, CLI_SWITCH, mirror.skip_deleted,
                  "these topics skip what the source deletes before it is copied, until they are "
                  "resumed without this");
static CLI_OPTION(opt_quick, 0, "quick", NULL, CLI_SWITCH, mirror.quick,
                  "compare ends, retention and group offsets, but read no records");
static CLI_OPTION(opt_source_config, 0, "source-config", "FILE", CLI_TEXT, mirror.source_config,
                  "client properties for the old primary; by default, this cluster's login");
static CLI_OPTION(opt_address, 0, "address", "LIST", CLI_TEXT, mirror.address,
                  "this cluster's brokers, as the old primary's brokers reach them");
static CLI_OPTION(opt_latest, 0, "latest", NULL, CLI_SWITCH, backup.latest,
                  "the newest backup, instead of an id");
static CLI_OPTION(opt_full, 0, "full", NULL, CLI_SWITCH, backup.full,
                  "reuse no object of the previous backup");
static CLI_OPTION(opt_one_topic, 0, "topic", "TOPIC", CLI_TOPICS, topics,
                  "only this topic, into a cluster that may be in use");
static CLI_OPTION(opt_with_groups, 0, "groups", NULL, CLI_SWITCH, backup.with_groups,
                  "with --topic: also the groups' offsets for it");
static CLI_OPTION(opt_skip_existing, 0, "skip-existing", NULL, CLI_SWITCH, backup.skip_existing,
                  "accept a cluster that has topics, and leave those as they are");
static CLI_OPTION(opt_copy_history, 0, "copy-history", NULL, CLI_SWITCH, backup.copy_history,
                  "copy tiered records instead of reading the old cluster's objects");
static CLI_OPTION(opt_unlimited_retention, 0, "unlimited-retention", NULL, CLI_SWITCH,
                  backup.unlimited_retention,
                  "set retention.ms=-1, so that old records do not expire");
static CLI_OPTION(
    opt_until, 0, "until", "WHEN", CLI_TEXT, backup.until,
    "end each partition before its first batch with a later timestamp" CLI_TIME_FORMS);
static CLI_OPTION(opt_roll_forward, 0, "roll-forward", NULL, CLI_SWITCH, backup.roll_forward,
                  "add the records that were tiered after the backup");
static CLI_OPTION(opt_despite_schemas, 0, "force", NULL, CLI_SWITCH, force,
                  "with --skip-existing: restore although this cluster has another _schemas");
static CLI_OPTION(opt_from_place, 0, "from", "PLACE", CLI_TEXT, backup.from,
                  "the cluster's bucket; in a broker's container, that is the default");
static CLI_OPTION(opt_to_place, 0, "to", "PLACE", CLI_TEXT, backup.to, "where the copy goes");
static CLI_OPTION(opt_folder, 0, "folder", "FOLDER", CLI_TEXT, backup.folder,
                  "only the backups whose ids begin with this folder");
static CLI_OPTION(opt_cancel_restore, 0, "cancel", NULL, CLI_SWITCH, cancel,
                  "end the running restore and delete its unfinished topics");

static const struct cli_command commands[] = {
    {.noun = "mirror",
     .verb = "create",
     .run = cli_mirror_create,
     .options = {&cli_opt_yes, &opt_source, &opt_topic_pattern, &opt_group_pattern,
                 &opt_exclude_topics, &opt_exclude_groups, &opt_start, &opt_deletions, &opt_acls,
                 &opt_wide_acls, &opt_no_acls, &opt_despite_errors, &cli_opt_dry_run,
                 &cli_opt_throttle},
     .operands = {"NAME", 1, 1},
     .summary = "check another cluster, then copy its topics and groups with the same offsets",
     .description = "This cluster's brokers do the copying. The copied topics are read-only until "
                    "kvorum mirror promote or kvorum mirror failover.",
     .examples = {"kvorum mirror create old --source kafka-1:9092 --acls --dry-run",
                  "kvorum mirror create old --source kafka-1:9092 --topics 'orders|payments.*'"},
     .option_docs = {{&cli_opt_throttle,
                      "bytes per second that the whole mirror may copy; 0 is no limit"},
                     {&cli_opt_dry_run, "only check the source"}}},
    {.noun = "mirror",
     .verb = "ls",
     .alias = "list",
     .run = cli_mirror_ls,
     .options = {&cli_opt_watch},
     .summary = "list mirrors with their state and lag",
     .description = "It queries every broker, so it also works without a quorum.",
     .examples = {"kvorum mirror ls -o json"}},
    {.noun = "mirror",
     .verb = "status",
     .alias = "describe",
     .run = cli_mirror_status,
     .options = {&cli_opt_watch},
     .operands = {"[NAME]", 0, 1},
     .summary = "show progress and lag, and what is halted or skipped",
     .description = "LAG counts offsets. BEHIND is the time since the copy last had everything.",
     .examples = {"kvorum mirror status old --watch"}},
    {.noun = "mirror",
     .verb = "alter",
     .run = cli_mirror_alter,
     .options = {&cli_opt_yes, &opt_source, &opt_topic_pattern, &opt_group_pattern,
                 &opt_exclude_topics, &opt_exclude_groups, &opt_start, &opt_deletions, &opt_acls,
                 &opt_wide_acls, &opt_despite_errors, &cli_opt_dry_run, &cli_opt_throttle},
     .operands = {"NAME", 1, 1},
     .summary = "change a mirror's address, filters, deletions or throttle",
     .description = "It checks the source for a new address or filter. The throttle must be above "
                    "the source's produce rate, or the copy never catches up.",
     .examples = {"kvorum mirror alter old --throttle 50M",
                  "kvorum mirror alter old --source kafka-7:9092"},
     .option_docs = {{&cli_opt_throttle,
                      "bytes per second that the whole mirror may copy; 0 is no limit"},
                     {&cli_opt_dry_run, "only check the source"}}},
    {.noun = "mirror",
     .verb = "pause",
     .run = cli_mirror_pause,
     .options = {&cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "stop copying; the topics stay read-only",
     .description =
         "The copy continues after kvorum mirror resume, if the source still has the records.",
     .examples = {"kvorum mirror pause old"}},
    {.noun = "mirror",
     .verb = "resume",
     .run = cli_mirror_resume,
     .options = {&opt_topic_pattern, &opt_skip_deleted, &cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "end a pause, retry halted topics, and cancel a promotion that still waits",
     .description = "A partition halts again if the cause remains; kvorum mirror status names it.",
     .examples = {"kvorum mirror resume old",
                  "kvorum mirror resume old --topics '.*-repartition' --skip-deleted"},
     .option_docs = {{&opt_topic_pattern,
                      "also end the halts of the topics whose whole name matches"}}},
    {.noun = "mirror",
     .verb = "verify",
     .run = cli_mirror_verify,
     .options = {&cli_opt_quiet, &opt_topic_pattern, &opt_quick, &cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "compare records, retention and group offsets; exit with 1 if they differ",
     .description = "The brokers read both sides. It waits up to 20 s for a copy that is behind. "
                    "Without --timeout, it gives up after a minute without progress. A partition "
                    "whose records differ halts, if you have Alter on the cluster.",
     .examples = {"kvorum mirror verify old", "kvorum mirror verify old --topics orders --quick"},
     .option_docs = {{&cli_opt_dry_run, "compare, but halt nothing"}}},
    {.noun = "mirror",
     .verb = "promote",
     .run = cli_mirror_promote,
     .options = {&cli_opt_quiet, &cli_opt_yes, &opt_topic_pattern, &opt_group_pattern,
                 &cli_opt_dry_run, &cli_opt_force},
     .operands = {"NAME", 1, 1},
     .summary = "wait until everything is copied, then make the topics writable",
     .description = "Stop the source's producers and consumers first. After a timeout or Ctrl-C "
                    "the promotion continues, and the same command waits for it again.",
     .examples = {"kvorum mirror promote old --timeout 10m",
                  "kvorum mirror promote old --topics invoices --groups billing"},
     .option_docs = {{&opt_group_pattern, "hand over the groups whose whole name matches; the "
                                          "topics that they read can stay copies"},
                     {&cli_opt_force, "switch without the skipped topics and groups or what the "
                                      "source got after an earlier promotion, and keep "
                                      "halted partitions as they are"}}},
    {.noun = "mirror",
     .verb = "failover",
     .run = cli_mirror_failover,
     .options = {&cli_opt_quiet, &cli_opt_yes, &opt_topic_pattern, &cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "make the topics writable at once, without the records that are not copied yet",
     .description = "Use it when the source is lost. While the source works, kvorum mirror promote "
                    "loses nothing.",
     .examples = {"kvorum mirror failover old --dry-run"}},
    {.noun = "mirror",
     .verb = "reverse",
     .run = cli_mirror_reverse,
     .options = {&cli_opt_quiet, &cli_opt_yes, &opt_source, &opt_source_config, &opt_address,
                 &opt_despite_errors, &cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "make this cluster the primary, and the mirror's source its standby",
     .description = "Use it for a planned switch, or after a failover. The old primary keeps the "
                    "common history and refuses writes. If the command is interrupted, repeat it.",
     .examples = {"kvorum mirror reverse standby --dry-run"},
     .option_docs =
         {{&opt_source, "the old primary's brokers, as this command reaches them"},
          {&opt_despite_errors,
           "continue despite the check's errors, halts, skips and groups with members"}}},
    {.noun = "mirror",
     .verb = "recopy",
     .run = cli_mirror_recopy,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"NAME TOPIC", 2, 2},
     .summary = "move a topic's copy to the trash and copy it again",
     .description = "Use it when a topic has halted because the source no longer matches the copy.",
     .examples = {"kvorum mirror recopy old orders"}},
    {.noun = "mirror",
     .verb = "rm",
     .alias = "delete",
     .run = cli_mirror_rm,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "remove a mirror that has no mirrored topics left",
     .description = "Promote or fail over its topics first. They stay as ordinary topics.",
     .examples = {"kvorum mirror rm old"}},
    {.noun = "backup",
     .verb = "create",
     .run = cli_backup_create,
     .options = {&cli_opt_quiet, &opt_full, &cli_opt_dry_run},
     .summary = "back up all topics, groups, users and ACLs to the bucket, and wait for it",
     .description = "Clients keep working meanwhile. Only what the previous backup lacks is "
                    "uploaded. The backup continues after a timeout or Ctrl-C.",
     .examples = {"kvorum backup create --timeout 1h"}},
    {.noun = "backup",
     .verb = "ls",
     .alias = "list",
     .run = cli_backup_ls,
     .operands = {"[ID]", 0, 1},
     .summary = "list the backups in the bucket, or the topics in one",
     .description =
         "SIZE is that of all records in a backup, and UPLOADED what it has added to the bucket.",
     .examples = {"kvorum backup ls", "kvorum backup ls 12"}},
    {.noun = "backup",
     .verb = "status",
     .run = cli_backup_status,
     .summary = "show the schedule, and the progress of a backup or a restore",
     .description = "It also works while the bucket is down.",
     .examples = {"kvorum backup status -o json"}},
    {.noun = "backup",
     .verb = "verify",
     .run = cli_backup_verify,
     .options = {&cli_opt_quiet, &opt_latest},
     .operands = {"[ID]", 0, 1},
     .summary = "read a whole backup and check it; exit with 1 if something is corrupt or missing",
     .description = "The brokers download every object of the backup and check its checksums.",
     .examples = {"kvorum backup verify --latest"}},
    {.noun = "backup",
     .verb = "restore",
     .run = cli_backup_restore,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_as, &opt_latest, &opt_one_topic,
                 &opt_with_groups, &opt_skip_existing, &opt_copy_history, &opt_unlimited_retention,
                 &opt_until, &opt_roll_forward, &opt_despite_schemas, &opt_cancel_restore,
                 &cli_opt_dry_run},
     .operands = {"[ID]", 0, 1},
     .summary = "fill an empty cluster from a backup, or bring one topic back",
     .description =
         "It shows a plan, asks and waits. The restore continues after a timeout or Ctrl-C.",
     .examples = {"kvorum backup restore --latest --dry-run",
                  "kvorum backup restore --latest --topic orders --as orders-old"}},
    {.noun = "backup",
     .verb = "copy",
     .run = cli_backup_copy,
     .offline = true,
     .options = {&cli_opt_quiet, &opt_latest, &opt_from_place, &opt_to_place, &opt_folder,
                 &opt_full, &cli_opt_dry_run},
     .operands = {"[ID]", 0, 1},
     .summary = "copy a backup and its tiered objects to a second bucket or directory",
     .description =
         "A PLACE is a directory, s3://NAME/PREFIX, or a properties file with a bucket's "
         "settings. Only what the destination lacks is copied. Repeat the command after an "
         "interruption.",
     .examples = {"kvorum backup copy --latest --from server.properties --to /mnt/vault"},
     .option_docs = {{&opt_full, "also verify the objects of earlier copies again"}}},
    {.noun = "backup",
     .verb = "folders",
     .run = cli_backup_folders,
     .summary = "show which folders of the bucket this cluster needs",
     .description =
         "After a restore, tiered topics and their backups may read the old cluster's folder.",
     .examples = {"kvorum backup folders"}},
    {.noun = "backup",
     .verb = "rm",
     .alias = "delete",
     .run = cli_backup_rm,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run},
     .operands = {"ID…", 1, CLI_OPERANDS_MAX},
     .summary = "remove backups of this cluster, or cancel a running one",
     .description = "Objects that another backup still uses stay in the bucket.",
     .examples = {"kvorum backup rm 12"}},
    {.noun = "backup",
     .verb = "new-folder",
     .run = cli_backup_new_folder,
     .options = {&cli_opt_quiet, &cli_opt_yes, &cli_opt_dry_run},
     .summary = "continue in a new folder of the bucket, when status advises it",
     .description = "Backups and tiered topics then write there. Nothing is deleted.",
     .examples = {"kvorum backup new-folder"}},
};

const struct cli_section cli_section_copies = {"Mirrors and backups", commands,
                                               sizeof(commands) / sizeof(commands[0])};
