#ifndef CLI_ARGS_H
#define CLI_ARGS_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "broker/admin/util/exit.h"
#include "broker/admin/util/login_options.h"

/* The parsed command line. Options that several families of commands take are members of cli_args,
 * and each family has a struct for its own. */

enum {
    CLI_TIMEOUT_MS = 5000, /* the default of --timeout */
    CLI_FAILOVER_MS =
        11000, /* by then, a cluster with default settings has replaced a silent leader */
    CLI_CONFIGS_MAX = 64,
    CLI_OPERANDS_MAX = 64,
    CLI_COMMON_OPTIONS = 7,
    CLI_OWN_OPTIONS_MAX = 24, /* of one command */
    CLI_OPTIONS_MAX = CLI_COMMON_OPTIONS + CLI_OWN_OPTIONS_MAX,
    CLI_NAME_BYTES_MAX = INT16_MAX, /* the longest string in a request */
};

struct cli_client;
struct cli_option;
struct kb_arena;

struct cli_topic_options {
    int64_t partitions;  /* -1 = the broker's default */
    int64_t replication; /* -1 = the broker's default */
    bool if_not_exists, if_exists, purge, under_replicated, unavailable, under_min_isr, at_min_isr;
};

struct cli_reset_options {
    int64_t to_offset;
    const char *to_datetime;
    const char *to_group, *to_file;
    int64_t shift_by;
    bool to_earliest, to_latest;
    bool needs_empty; /* even a plan fails while the group has members; no option sets it */
};

/* The state that the console has shown to the user. A change from the console is made only if that
 * state still holds. No command-line option sets these fields. */
struct cli_expectation {
    enum { CLI_MAY_EXIST, CLI_MUST_EXIST, CLI_MUST_BE_NEW } target; /* of the topic or the user */
    /* Identifies the plan of an offset reset. If it is NULL, the reset makes a new plan. */
    const char *fingerprint;
    const int64_t *offsets; /* the target offsets of that plan, in its order */
    size_t offsets_count;
};

struct cli_access_options {
    bool keep_open, exact, prune;
    const char *new_password; /* from the console; no option sets it. NULL: read stdin */
    const char *client_host;
    int64_t iterations;
    bool save_password, none, disconnect;
    const char *by; /* of `client ls` */
};

struct cli_cluster_options {
    const char *config_file;
    bool in_sync, follow, unclean, undo;
};

struct cli_log_options {
    const char *txns[CLI_CONFIGS_MAX]; /* PRODUCER=OUTCOME */
    size_t txns_count;
    int64_t from_node;
    bool deep, verify;
};

struct cli_records_options {
    int64_t offset; /* -2 beginning, -1 end */
    int64_t last;   /* instead of an offset: that many records before the end; 0 = not given */
    int64_t partition_limit; /* records to read from each partition; 0 = no limit */
    const char *format;
    const char *key;
    const char *value;
    const char *key_separator;
    int64_t acks;
    const char *codec;
    const char *headers[CLI_CONFIGS_MAX]; /* NAME=VALUE */
    size_t headers_count;
    const char *from_timestamp;
    const char *to_timestamp;
    const char *search, *search_in, *match;
    const char *group;
    const char *schema, *key_schema; /* SUBJECT[:VERSION[:MESSAGE]] */
    const char *partitions;          /* a list such as 0,2,5-7; NULL: not given */
    const char *fixed_key, *input, *partitioner;
    bool keep_partition, keep_timestamp, all_partitions;
    bool stop_at_end, tombstone, raw, read_committed, include_waiting, decode;
};

struct cli_perf_options {
    int64_t rate; /* records per second; 0 = no limit */
    int64_t size_bytes;
    int64_t duration_ms; /* 0 = no limit */
    bool consume;
};

struct cli_demo_options {
    const char *script;
    int64_t rounds;
    int64_t max_failover_ms;
    const char *keep;
};

struct cli_mirror_options {
    const char *source_config, *address; /* of `reverse` */
    const char *source;
    const char *exclude_topics, *exclude_groups, *start, *deletions; /* NULL: not given */
    const char *topic_pattern;                                       /* NULL: all */
    const char *group_pattern;                                       /* NULL: all */
    bool skip_deleted;
    bool quick;
    bool acls;
    bool wide_acls;
    bool no_acls;
};

struct cli_schema_options {
    int64_t version, id;                     /* 0 = not given */
    const char *type, *compatibility, *mode; /* NULL: not given */
    bool normalize, deleted, permanent;
};

struct cli_backup_options {
    bool latest, full, with_groups, skip_existing, copy_history, unlimited_retention, roll_forward;
    const char *until;
    const char *from, *to, *folder; /* of `copy` */
};

struct cli_setup_options {
    const char *dir, *to, *image, *alt_names, *remove; /* NULL: not given */
    const char *bucket, *region, *bucket_credentials;
    int64_t days; /* 0 = not given */
    bool add, secrets_only, start, new_ca, drop_old_ca, files_only;
};

struct cli_args {
    size_t given[CLI_OPTIONS_MAX]; /* CLI_AT of each member that an option has set */
    size_t given_count;
    FILE *out;       /* data goes here: stdout, or a buffer while watching */
    bool color;      /* out is a terminal that wants it */
    bool json;       /* json or jsonl */
    bool json_lines; /* one object a line */
    bool no_headers;
    bool no_color;
    bool help;
    bool needs_floor; /* see report/floor.h */
    const char *bootstrap;
    const char *profile;      /* --profile */
    const char *plan_profile; /* the profile in use, if the command asks for confirmation */
    const char *login[CLI_LOGIN_OPTIONS]; /* NULL: not given */
    struct cli_security *security;        /* client/security.h; NULL: plaintext */
    const char *client_id;                /* NULL: the default */
    int64_t timeout_ms;                   /* of the whole command, */
    bool limits_silence;                  /* or with this, of the time without progress */
    const char *timeout_advice;           /* see cli_timeout_advice; may be NULL */
    bool quiet;
    bool local;
    bool watch;
    bool wait;
    bool yes;
    const char *as;
    bool internal;
    bool all;
    int64_t node_id; /* -1 = not given */
    bool force;
    bool accept_loss;
    bool check;
    int64_t count; /* -1 = no limit */
    int64_t interval_ms;
    int64_t stuck_after_ms; /* 0 = the default */
    bool dry_run;
    bool cancel;
    int64_t throttle;                     /* bytes per second; 0 = no limit */
    const char *configs[CLI_CONFIGS_MAX]; /* NAME=VALUE */
    size_t configs_count;
    const char *topics[CLI_OPERANDS_MAX]; /* --topic, may be repeated */
    size_t topics_count;
    const char *operands[CLI_OPERANDS_MAX];
    size_t operands_count;
    const char *const *paths; /* instead of operands, if operands.max is SIZE_MAX; borrowed */
    size_t paths_count;
    char local_address[288]; /* where bootstrap points when the environment told the local broker */
    struct cli_topic_options topic;
    struct cli_reset_options reset;
    struct cli_expectation expected;
    struct cli_access_options access;
    struct cli_cluster_options cluster;
    struct cli_log_options log;
    struct cli_records_options records;
    struct cli_perf_options perf;
    struct cli_demo_options demo;
    struct cli_mirror_options mirror;
    struct cli_schema_options schema;
    struct cli_backup_options backup;
    struct cli_setup_options setup;
};
#define CLI_AT(member) offsetof(struct cli_args, member)
/* Whether an option has set this member, even if only to its default. */
#define CLI_GIVEN(args, member) cli_args_has((args), CLI_AT(member))
bool cli_args_has(const struct cli_args *args, size_t at);
void cli_args_mark(struct cli_args *args, size_t at);
/* The end of a message about the deadline: how to get more time, after a full stop, or "". */
static inline const char *cli_timeout_advice(const struct cli_args *args)
{
    return args->timeout_advice != NULL ? args->timeout_advice : "";
}

enum { CLI_EXAMPLES_MAX = 3, CLI_OPTION_DOCS_MAX = 6 };

/* A row of the tables in table/. */
struct cli_command {
    const char *noun;
    const char *verb;  /* NULL: the noun is the command */
    const char *alias; /* of the verb; may be NULL */
    int (*run)(const struct cli_args *args);
    /* Instead of run, for a command that starts with a client and an arena. */
    int (*with_client)(struct cli_client *c, struct kb_arena *arena);
    bool offline; /* the command connects to no cluster, and takes no connection options */
    const struct cli_option *options[CLI_OWN_OPTIONS_MAX]; /* in the order of its help */
    struct {
        const char *text; /* for people; NULL: it takes none */
        size_t min;
        size_t max;
    } operands;
    const char *summary;                    /* one line, in lower case and without a full stop */
    const char *description;                /* the sentences that follow it */
    const char *examples[CLI_EXAMPLES_MAX]; /* shell lines; at least one */
    /* What an option means for this command, where the general text is too vague. */
    struct {
        const struct cli_option *option;
        const char *doc;
    } option_docs[CLI_OPTION_DOCS_MAX];
};

/* "topic create" */
struct cli_command_name {
    char text[48];
};
struct cli_command_name cli_command_name(const struct cli_command *command);

/* Every option at its default. */
void cli_args_init(struct cli_args *args);
/* Read options and operands of argv[1..]. CLI_OK, or CLI_USAGE with the reason on stderr. */
int cli_args_parse(const struct cli_command *command, int argc, char *const *argv,
                   struct cli_args *ret);

/* "5s", "500ms", "2m", "5" (seconds). */
bool cli_parse_millis(const char *text, int64_t *ret);
/* A whole decimal number within these bounds. */
bool cli_parse_number(const char *text, int64_t min, int64_t max, int64_t *ret);
/* "kvorum: …" on stderr, with a newline. Control characters are escaped. */
void cli_error(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The most similar of the words that are offered, for "did you mean". Zero-initialise but word. */
struct cli_nearest {
    const char *word;
    const char *best; /* NULL: none was similar */
    size_t distance;
};
void cli_nearest_offer(struct cli_nearest *n, const char *candidate);
/* " Did you mean \"best\"?", or "". Valid until the next call. */
const char *cli_nearest_text(const struct cli_nearest *n);

#endif
