#include "broker/cli/util/options.h"

#include "proto/sasl/scram.h"

#define AT(member) offsetof(struct cli_args, member)
const struct cli_option_row cli_option_rows[CLI_OPT_COUNT_] = {
    [CLI_OPT_OUTPUT] = {'o', "output", "table|json|jsonl", CLI_OUTPUT, 0, 0, 0,
                        "output format (default table)"},
    [CLI_OPT_NO_HEADERS] = {0, "no-headers", NULL, CLI_SWITCH, AT(no_headers), 0, 0,
                            "leave out the header row of tables"},
    [CLI_OPT_NO_COLOR] = {0, "no-color", NULL, CLI_SWITCH, AT(no_color), 0, 0,
                          "never use colours (or set NO_COLOR)"},
    [CLI_OPT_HELP] = {'h', "help", NULL, CLI_SWITCH, AT(help), 0, 0, "print this page"},
    [CLI_OPT_BOOTSTRAP] = {'b', "bootstrap-server", "LIST", CLI_TEXT, AT(bootstrap), 0, 0,
                           "brokers to connect to ($KVORUM_BOOTSTRAP; default localhost:9092)"},
    [CLI_OPT_PROFILE] = {0, "profile", "NAME", CLI_TEXT, AT(profile), 0, 0,
                         "connect with this saved profile ($KVORUM_PROFILE)"},
    [CLI_OPT_BEFORE_OFFSET] = {0, "before-offset", "end|N|-N", CLI_OFFSET, AT(offset), 0, INT64_MAX,
                               "delete the records before this offset; -N keeps the last N"},
    [CLI_OPT_BEFORE_TIME] = {0, "before-time", "MS|TIME", CLI_TEXT, AT(from_timestamp), 0, 0,
                             "delete up to the first record at or after this time"},
    [CLI_OPT_TO_NODE] = {0, "to", "ID", CLI_NUMBER, AT(node_id), 0, INT32_MAX, "the new leader"},
    [CLI_OPT_SAVE_PASSWORD] = {0, "save-password", NULL, CLI_SWITCH, AT(save_password), 0, 0,
                               "store the password, read from the terminal or stdin"},
    [CLI_OPT_NONE] = {0, "none", NULL, CLI_SWITCH, AT(none), 0, 0, "have no current profile"},
    [CLI_OPT_TIMEOUT] = {0, "timeout", "TIME", CLI_MILLIS, AT(timeout_ms), 0, 0,
                         "give up after this time, such as 500ms or 2m (default 5s)"},
    [CLI_OPT_QUIET] = {'q', "quiet", NULL, CLI_SWITCH, AT(quiet), 0, 0,
                       "print no progress or status messages"},
    [CLI_OPT_LOCAL] = {'L', "local", NULL, CLI_SWITCH, AT(local), 0, 0,
                       "only the local broker, or the first address of -b"},
    [CLI_OPT_IN_SYNC] = {0, "in-sync", NULL, CLI_SWITCH, AT(in_sync), 0, 0,
                         "with --local: its replicas must also be back in their ISRs"},
    [CLI_OPT_WATCH] = {'w', "watch", NULL, CLI_SWITCH, AT(watch), 0, 0,
                       "keep running and show changes"},
    [CLI_OPT_WAIT] = {0, "wait", NULL, CLI_SWITCH, AT(wait), 0, 0,
                      "wait until the check passes, at most for --timeout"},
    [CLI_OPT_YES] = {'y', "yes", NULL, CLI_SWITCH, AT(yes), 0, 0, "make the change without asking"},
    [CLI_OPT_PARTITIONS] = {'p', "partitions", "N", CLI_NUMBER, AT(partitions), 1, INT32_MAX,
                            "number of partitions"},
    [CLI_OPT_REPLICATION] = {'r', "replication-factor", "N", CLI_NUMBER, AT(replication), 1,
                             INT16_MAX, "number of replicas"},
    [CLI_OPT_CONFIG] = {'c', "config", "NAME=VALUE", CLI_CONFIGS, 0, 0, 0,
                        "a topic config; may be repeated"},
    [CLI_OPT_IF_NOT_EXISTS] = {0, "if-not-exists", NULL, CLI_SWITCH, AT(if_not_exists), 0, 0,
                               "succeed if the topic exists"},
    [CLI_OPT_IF_EXISTS] = {0, "if-exists", NULL, CLI_SWITCH, AT(if_exists), 0, 0,
                           "succeed if the topic does not exist"},
    [CLI_OPT_PURGE] = {0, "purge", NULL, CLI_SWITCH, AT(purge), 0, 0,
                       "erase the records at once instead of moving them to the trash"},
    [CLI_OPT_AS] = {0, "as", "TOPIC", CLI_TEXT, AT(as), 0, 0, "the name of the restored topic"},
    [CLI_OPT_INTERNAL] = {'i', "internal", NULL, CLI_SWITCH, AT(internal), 0, 0,
                          "include internal topics"},
    [CLI_OPT_UNDER_REPLICATED] = {0, "under-replicated", NULL, CLI_SWITCH, AT(under_replicated), 0,
                                  0, "only partitions with replicas out of the ISR"},
    [CLI_OPT_UNAVAILABLE] = {0, "unavailable", NULL, CLI_SWITCH, AT(unavailable), 0, 0,
                             "only partitions without a leader"},
    [CLI_OPT_UNDER_MIN_ISR] = {0, "under-min-isr", NULL, CLI_SWITCH, AT(under_min_isr), 0, 0,
                               "only partitions below min.insync.replicas"},
    [CLI_OPT_AT_MIN_ISR] = {0, "at-min-isr", NULL, CLI_SWITCH, AT(at_min_isr), 0, 0,
                            "only partitions at min.insync.replicas"},
    [CLI_OPT_TOPIC] = {0, "topic", "T[:P,…]", CLI_TOPICS, 0, 0, 0,
                       "only this topic, or these partitions of it; may be repeated"},
    [CLI_OPT_TO_EARLIEST] = {0, "to-earliest", NULL, CLI_SWITCH, AT(to_earliest), 0, 0,
                             "reset to the first record"},
    [CLI_OPT_TO_LATEST] = {0, "to-latest", NULL, CLI_SWITCH, AT(to_latest), 0, 0,
                           "reset to the end"},
    [CLI_OPT_TO_OFFSET] = {0, "to-offset", "N", CLI_NUMBER, AT(to_offset), 0, INT64_MAX,
                           "reset to this offset"},
    [CLI_OPT_TO_DATETIME] = {0, "to-datetime", "TIME", CLI_TEXT, AT(to_datetime), 0, 0,
                             "reset to a time: 2026-01-31T12:00:00[.123][Z|+01:00]"},
    [CLI_OPT_SHIFT_BY] = {0, "shift-by", "N", CLI_NUMBER, AT(shift_by), INT64_MIN, INT64_MAX,
                          "move forward by N records, or back if negative"},
    [CLI_OPT_UNCLEAN] = {0, "unclean", NULL, CLI_SWITCH, AT(unclean), 0, 0,
                         "allow a leader that may lack acknowledged records"},
    [CLI_OPT_ALL] = {0, "all", NULL, CLI_SWITCH, AT(all), 0, 0,
                     "all of them instead of named ones"},
    [CLI_OPT_NODE] = {0, "node", "ID", CLI_NUMBER, AT(node_id), 0, INT32_MAX,
                      "choose the replica on this node"},
    [CLI_OPT_CONFIG_FILE] = {'c', "config", "FILE", CLI_TEXT, AT(config_file), 0, 0,
                             "the node's server.properties; KAFKA_ variables apply too"},
    [CLI_OPT_SET] = {'s', "set", "KEY=VALUE", CLI_CONFIGS, 0, 0, 0,
                     "a setting that the node is started with; may be repeated"},
    [CLI_OPT_UNDO] = {0, "undo", NULL, CLI_SWITCH, AT(undo), 0, 0,
                      "return to the old metadata, unless the node has run with the new one"},
    [CLI_OPT_FORCE] = {0, "force", NULL, CLI_SWITCH, AT(force), 0, 0,
                       "treat a voter as stopped if it accepts connections but does not respond"},
    [CLI_OPT_CLIENT_HOST] = {0, "host", "ADDRESS", CLI_TEXT, AT(client_host), 0, 0,
                             "the client's IP address; in an ACL also a subnet such as 10.0.0.0/8"},
    [CLI_OPT_DEEP] = {0, "deep", NULL, CLI_SWITCH, AT(deep), 0, 0,
                      "print records as well as batches"},
    [CLI_OPT_VERIFY] = {0, "verify", NULL, CLI_SWITCH, AT(verify), 0, 0,
                        "print only problems and totals; exit with 1 if there are problems"},
    [CLI_OPT_ACCEPT_LOSS] = {0, "accept-loss", NULL, CLI_SWITCH, AT(accept_loss), 0, 0,
                             "go on without what cannot be recovered"},
    [CLI_OPT_TXN] = {0, "txn", "PRODUCER=OUTCOME", CLI_TXNS, 0, 0, 0,
                     "commit, abort or open, if a lost marker is unknown; may be repeated"},
    [CLI_OPT_FROM] = {0, "from", "ID", CLI_NUMBER, AT(from_node), 0, INT32_MAX,
                      "use this node's records even if it was compacted differently"},
    [CLI_OPT_ITERATIONS] = {0, "iterations", "4096..16384", CLI_NUMBER, AT(iterations),
                            KS_ITERATIONS_MIN, KS_ITERATIONS_MAX,
                            "rounds of password hashing (default 4096)"},
    [CLI_OPT_PARTITION] = {'P', "partition", "N", CLI_NUMBER, AT(partition), 0, INT32_MAX,
                           "only this partition"},
    [CLI_OPT_OFFSET] = {'O', "offset", "beginning|end|N|-N", CLI_OFFSET, AT(offset), 0, INT64_MAX,
                        "where to start; -N is N records before the end (default beginning)"},
    [CLI_OPT_COUNT] = {'n', "count", "N", CLI_NUMBER, AT(count), 1, INT64_MAX,
                       "exit after this many records"},
    [CLI_OPT_EXIT] = {'e', "exit", NULL, CLI_SWITCH, AT(stop_at_end), 0, 0,
                      "exit at the end of the partitions"},
    [CLI_OPT_FORMAT] = {'f', "format", "TEXT", CLI_TEXT, AT(format), 0, 0,
                        "%t topic, %p partition, %o offset, %k key, %v value, %d time, %h headers"},
    [CLI_OPT_KEY] = {0, "key", "TEXT", CLI_ANY_TEXT, AT(key), 0, 0,
                     "the key for --value or --tombstone; without them, the same as -K"},
    [CLI_OPT_VALUE] = {0, "value", "TEXT", CLI_ANY_TEXT, AT(value), 0, 0,
                       "write one record with this value instead of reading stdin"},
    [CLI_OPT_TOMBSTONE] = {0, "tombstone", NULL, CLI_SWITCH, AT(tombstone), 0, 0,
                           "write one record with a null value instead of reading stdin"},
    [CLI_OPT_KEY_SEPARATOR] =
        {'K', "key-separator", "TEXT", CLI_TEXT, AT(key_separator), 0, 0,
         "split lines into key and value at this text; \\t, \\0 and \\xHH work"},
    [CLI_OPT_RAW] = {0, "raw", NULL, CLI_SWITCH, AT(raw), 0, 0,
                     "keep a CR at the end of a line and a byte order mark"},
    [CLI_OPT_ACKS] = {'a', "acks", "all|1|0", CLI_ACKS, AT(acks), -1, 1,
                      "replicas that must acknowledge (default all; only all is idempotent)"},
    [CLI_OPT_INTO] = {'p', "partition", "N", CLI_NUMBER, AT(partition), 0, INT32_MAX,
                      "write to this partition"},
    [CLI_OPT_CODEC] = {0, "codec", "none|gzip|snappy|lz4|zstd", CLI_TEXT, AT(codec), 0, 0,
                       "compression (default none)"},
    [CLI_OPT_HEADER] = {'H', "header", "NAME=VALUE", CLI_HEADERS, 0, 0, 0,
                        "add this header to every record; may be repeated"},
    [CLI_OPT_FROM_TIMESTAMP] = {0, "from-timestamp", "MS|TIME", CLI_TEXT, AT(from_timestamp), 0, 0,
                                "start at the first record at or after this time"},
    [CLI_OPT_GROUP] = {'G', "group", "NAME", CLI_TEXT, AT(group), 0, 0,
                       "join this consumer group and commit offsets"},
    [CLI_OPT_ISOLATION] = {0, "isolation", "read_uncommitted|read_committed", CLI_ISOLATION, 0, 0,
                           0, "read_committed skips aborted and open transactions"},
    [CLI_OPT_SCRIPT] = {0, "script", "kill-leader", CLI_TEXT, AT(script), 0, 0,
                        "run this scenario without the screen and check the result"},
    [CLI_OPT_ROUNDS] = {0, "rounds", "N", CLI_NUMBER, AT(rounds), 1, 10000,
                        "how often the script kills a leader (default 3)"},
    [CLI_OPT_MAX_FAILOVER] = {0, "max-failover-ms", "N", CLI_NUMBER, AT(max_failover_ms), 1,
                              INT32_MAX,
                              "fail the script if a failover takes longer (default 500)"},
    [CLI_OPT_KEEP] = {0, "keep", "DIR", CLI_TEXT, AT(keep), 0, 0,
                      "keep the brokers' data and logs in this directory"},
    [CLI_OPT_SAMPLES] = {'n', "count", "N", CLI_NUMBER, AT(count), 1, INT64_MAX,
                         "exit after this many reports"},
    [CLI_OPT_FOLLOW] = {'f', "follow", NULL, CLI_SWITCH, AT(follow), 0, 0,
                        "keep running and print new events"},
    [CLI_OPT_RATE] = {0, "rate", "0..100000000", CLI_NUMBER, AT(rate), 0, 100000000,
                      "records per second; 0 is as fast as possible (default 1000)"},
    [CLI_OPT_SIZE] = {0, "size", "0..16777216", CLI_NUMBER, AT(size_bytes), 0, 16777216,
                      "bytes in each record's value (default 1024)"},
    [CLI_OPT_DURATION] = {0, "duration", "TIME", CLI_MILLIS, AT(duration_ms), 0, 0,
                          "stop producing after this time, such as 30s or 5m"},
    [CLI_OPT_CONSUME] = {0, "consume", NULL, CLI_SWITCH, AT(consume), 0, 0,
                         "read the records back and measure end-to-end latency"},
    [CLI_OPT_INTERVAL] = {0, "interval", "TIME", CLI_MILLIS, AT(interval_ms), 0, 0,
                          "time between reports (default 1s)"},
    [CLI_OPT_SOURCE] =
        {0, "source", "LIST", CLI_TEXT, AT(source), 0, 0,
         "brokers of the cluster to copy from, as this cluster's brokers reach them"},
    [CLI_OPT_TOPIC_PATTERN] = {0, "topics", "REGEX", CLI_TEXT, AT(topic_pattern), 0, 0,
                               "only the topics whose whole name matches"},
    [CLI_OPT_GROUP_PATTERN] = {0, "groups", "REGEX", CLI_TEXT, AT(group_pattern), 0, 0,
                               "only the groups whose whole name matches"},
    [CLI_OPT_ACLS] = {0, "acls", NULL, CLI_SWITCH, AT(acls), 0, 0, "also copy ACLs"},
    [CLI_OPT_DESPITE_ERRORS] = {0, "force", NULL, CLI_SWITCH, AT(force), 0, 0,
                                "create it although the check finds errors"},
    [CLI_OPT_LATEST] = {0, "latest", NULL, CLI_SWITCH, AT(latest), 0, 0,
                        "the newest backup, instead of an id"},
    [CLI_OPT_FULL] = {0, "full", NULL, CLI_SWITCH, AT(full), 0, 0,
                      "reuse no object of the previous backup"},
    [CLI_OPT_ONE_TOPIC] = {0, "topic", "TOPIC", CLI_TOPICS, 0, 0, 0,
                           "only this topic, into a cluster that may be in use"},
    [CLI_OPT_WITH_GROUPS] = {0, "groups", NULL, CLI_SWITCH, AT(with_groups), 0, 0,
                             "with --topic: also the groups' offsets for it"},
    [CLI_OPT_SKIP_EXISTING] = {0, "skip-existing", NULL, CLI_SWITCH, AT(skip_existing), 0, 0,
                               "accept a cluster that has topics, and leave those as they are"},
    [CLI_OPT_COPY_HISTORY] = {0, "copy-history", NULL, CLI_SWITCH, AT(copy_history), 0, 0,
                              "copy tiered records instead of reading the old cluster's objects"},
    [CLI_OPT_UNLIMITED_RETENTION] = {0, "unlimited-retention", NULL, CLI_SWITCH,
                                     AT(unlimited_retention), 0, 0,
                                     "set retention.ms=-1, so that old records do not expire"},
    [CLI_OPT_CANCEL_RESTORE] = {0, "cancel", NULL, CLI_SWITCH, AT(cancel), 0, 0,
                                "end the running restore and delete its unfinished topics"},
    [CLI_OPT_DRY_RUN] = {0, "dry-run", NULL, CLI_SWITCH, AT(dry_run), 0, 0,
                         "show the whole plan, but do not carry it out"},
    [CLI_OPT_THROTTLE] = {0, "throttle", "N[K|M|G]", CLI_BYTES, AT(throttle), 0, 0,
                          "bytes per second that each broker may copy; 0 is no limit"},
    [CLI_OPT_CANCEL] = {0, "cancel", NULL, CLI_SWITCH, AT(cancel), 0, 0,
                        "cancel the moves that have not finished"},
};

cli_options cli_options_of(const struct cli_command *command)
{
    return command->options | CLI_ALWAYS;
}

size_t cli_login_options_of(const struct cli_command *command)
{
    return (command->options & CLI_BIT(BOOTSTRAP)) != 0 ? CLI_LOGIN_OPTIONS : 0;
}

static enum cli_option_scope scope_of(const struct cli_command *command, size_t option)
{
    if ((CLI_ALWAYS >> option & 1) != 0)
        return CLI_SCOPE_ALWAYS;
    return (CLI_ONLINE >> option & 1) != 0 && cli_command_connects(command) ? CLI_SCOPE_ONLINE
                                                                            : CLI_SCOPE_OWN;
}

static const char *doc_of(const struct cli_command *command, size_t option)
{
    for (size_t i = 0; i < CLI_OPTION_DOCS_MAX && command->option_docs[i].doc != NULL; i++) {
        if (command->option_docs[i].option == option)
            return command->option_docs[i].doc;
    }
    return cli_option_rows[option].doc;
}

bool cli_option_next(const struct cli_command *command, size_t *cursor, struct cli_option_info *ret)
{
    while (*cursor < CLI_OPT_COUNT_ && (cli_options_of(command) >> *cursor & 1) == 0)
        ++*cursor;
    size_t i = (*cursor)++;
    if (i < CLI_OPT_COUNT_) {
        const struct cli_option_row *o = &cli_option_rows[i];
        *ret = (struct cli_option_info){.letter = o->letter,
                                        .name = o->name,
                                        .value = o->value,
                                        .doc = doc_of(command, i),
                                        .scope = scope_of(command, i)};
        return true;
    }
    if (i - CLI_OPT_COUNT_ >= cli_login_options_of(command))
        return false;
    const struct cli_login_option_info *o = &cli_login_options[i - CLI_OPT_COUNT_];
    *ret = (struct cli_option_info){.name = o->name,
                                    .value = o->value,
                                    .doc = o->doc,
                                    .variable = cli_command_connects(command) ? o->variable : NULL,
                                    .scope = scope_of(command, CLI_OPT_BOOTSTRAP)};
    return true;
}
