/* A script of an earlier release abbreviates an option. Every prefix that was unique in that
 * release must still select the same option, whatever options have been added since. */
#include "broker/cli/command.h"
#include "broker/admin/util/options.h"
#include "tests/unit/unit.h"

#define ONLINE "bootstrap-server timeout "
#define SECURE                                                                                     \
    ONLINE "command-config tls tls-ca tls-cert tls-key user password-file token-file mechanism "
#define PROFILED SECURE "profile "

/* Commands with their options, besides the four that all take. Add the rows of each new release. */
static const struct {
    const char *command;
    const char *options;
} released[] = {
    /* e1ff2496 */
    {"status", ONLINE "watch"},
    {"health", ONLINE "local quiet wait watch"},
    {"topic ls", ONLINE "internal"},
    {"topic create", ONLINE "config if-not-exists partitions replication-factor"},
    {"topic describe",
     ONLINE "at-min-isr internal unavailable under-min-isr under-replicated watch"},
    {"topic alter", ONLINE "config partitions"},
    {"topic rm", ONLINE "if-exists yes"},
    {"config get", ONLINE},
    {"config set", ONLINE},
    {"config unset", ONLINE},
    {"config explain", ONLINE},
    {"group ls", ONLINE},
    {"group describe", ONLINE "watch"},
    {"group reset", ONLINE "shift-by to-datetime to-earliest to-latest to-offset topic yes"},
    {"group rm", ONLINE "yes"},
    {"quorum status", ONLINE "watch"},
    {"quorum replication", ONLINE},
    {"leader elect", ONLINE "unclean yes"},
    {"log dump", "deep verify"},
    {"produce", ONLINE "acks codec header key-separator partition quiet"},
    {"consume", ONLINE "count exit format from-timestamp group offset partition quiet"},
    {"demo", "keep max-failover-ms quiet rounds script"},
    /* 81be8ad2 */
    {"status", SECURE "watch"},
    {"health", SECURE "local quiet wait watch"},
    {"top", SECURE "count interval"},
    {"events", SECURE "follow"},
    {"topic ls", SECURE "internal"},
    {"topic create", SECURE "config if-not-exists partitions replication-factor"},
    {"topic describe",
     SECURE "at-min-isr internal unavailable under-min-isr under-replicated watch"},
    {"topic alter",
     SECURE "cancel config dry-run partitions quiet replication-factor throttle yes"},
    {"topic rm", SECURE "if-exists yes"},
    {"config get", SECURE},
    {"config set", SECURE},
    {"config unset", SECURE},
    {"config explain", SECURE},
    {"group ls", SECURE},
    {"group describe", SECURE "watch"},
    {"group reset", SECURE "shift-by to-datetime to-earliest to-latest to-offset topic yes"},
    {"group rm", SECURE "yes"},
    {"txn ls", SECURE},
    {"txn describe", SECURE "topic"},
    {"txn abort", SECURE "topic yes"},
    {"acl ls", SECURE "host"},
    {"acl allow", SECURE "host"},
    {"acl deny", SECURE "host"},
    {"acl rm", SECURE "host yes"},
    {"acl check", SECURE "host"},
    {"quorum status", SECURE "watch"},
    {"quorum replication", SECURE},
    {"quorum add", SECURE "dry-run quiet yes"},
    {"quorum remove", SECURE "dry-run quiet yes"},
    {"rebalance", SECURE "cancel dry-run quiet throttle yes"},
    {"node drain", SECURE "cancel dry-run quiet throttle yes"},
    {"node remove", SECURE "cancel dry-run quiet throttle yes"},
    {"node can-stop", SECURE "quiet wait"},
    {"leader elect", SECURE "unclean yes"},
    {"feature ls", SECURE},
    {"feature upgrade", SECURE "yes"},
    {"user ls", SECURE},
    {"user set", SECURE "iterations"},
    {"user rm", SECURE "yes"},
    {"quota ls", SECURE},
    {"quota set", SECURE},
    {"quota rm", SECURE},
    {"stray ls", SECURE "local"},
    {"stray rm", SECURE "local yes"},
    {"log dump", "deep verify"},
    {"produce", SECURE "acks codec header key-separator partition quiet raw"},
    {"consume", SECURE "count exit format from-timestamp group isolation offset partition quiet"},
    {"perf", SECURE "acks codec config consume count duration interval partitions quiet rate "
                    "replication-factor size"},
    {"demo", "keep max-failover-ms quiet rounds script"},
    /* 23c87794 */
    {"status", PROFILED "watch"},
    {"health", PROFILED "in-sync local quiet wait watch"},
    {"top", PROFILED "count interval"},
    {"events", PROFILED "follow"},
    {"rebalance", PROFILED "cancel dry-run quiet throttle yes"},
    {"node drain", PROFILED "cancel dry-run quiet throttle yes"},
    {"node remove", PROFILED "cancel dry-run quiet throttle yes"},
    {"node can-stop", PROFILED "quiet wait"},
    {"leader elect", PROFILED "all dry-run node unclean yes"},
    {"leader move", PROFILED "dry-run to"},
    {"quorum status", PROFILED "watch"},
    {"quorum replication", PROFILED},
    {"quorum add", PROFILED "dry-run quiet yes"},
    {"quorum remove", PROFILED "dry-run quiet yes"},
    {"quorum recover", "config dry-run force set undo yes"},
    {"quorum rejoin", "config dry-run set undo yes"},
    {"feature ls", PROFILED},
    {"feature upgrade", PROFILED "yes"},
    {"demo", "keep max-failover-ms quiet rounds script"},
    {"topic ls", PROFILED "internal"},
    {"topic create", PROFILED "config if-not-exists partitions replication-factor"},
    {"topic describe",
     PROFILED "at-min-isr internal unavailable under-min-isr under-replicated watch"},
    {"topic sizes", PROFILED "internal node"},
    {"topic alter",
     PROFILED "all cancel config dry-run partitions quiet replication-factor throttle yes"},
    {"topic trim", PROFILED "before-offset before-time dry-run yes"},
    {"topic rm", PROFILED "dry-run if-exists purge yes"},
    {"topic restore", PROFILED "as dry-run yes"},
    {"trash ls", PROFILED},
    {"trash rm", PROFILED "all dry-run yes"},
    {"config get", PROFILED},
    {"config set", PROFILED},
    {"config unset", PROFILED},
    {"config explain", PROFILED},
    {"produce", PROFILED "acks codec header key key-separator partition quiet raw tombstone value"},
    {"consume", PROFILED "count exit format from-timestamp group isolation offset partition quiet"},
    {"perf", PROFILED "acks codec config consume count duration interval partitions quiet rate "
                      "replication-factor size"},
    {"group ls", PROFILED},
    {"group describe", PROFILED "watch"},
    {"group reset", PROFILED "shift-by to-datetime to-earliest to-latest to-offset topic yes"},
    {"group rm", PROFILED "yes"},
    {"group rm-offsets", PROFILED "dry-run yes"},
    {"txn ls", PROFILED},
    {"txn describe", PROFILED "topic"},
    {"txn find-hanging", PROFILED},
    {"txn abort", PROFILED "topic yes"},
    {"profile create", "bootstrap-server command-config force mechanism password-file "
                       "save-password tls tls-ca tls-cert tls-key token-file user"},
    {"profile ls", ""},
    {"profile use", "none"},
    {"profile rm", ""},
    {"user ls", PROFILED},
    {"user set", PROFILED "iterations"},
    {"user rm", PROFILED "yes"},
    {"init", "add alt-names bucket bucket-credentials dir dry-run image region secrets-only"},
    {"acl ls", PROFILED "host"},
    {"acl allow", PROFILED "host"},
    {"acl deny", PROFILED "host"},
    {"acl rm", PROFILED "host yes"},
    {"acl check", PROFILED "host"},
    {"quota ls", PROFILED},
    {"quota set", PROFILED},
    {"quota rm", PROFILED},
    {"dir ls", PROFILED},
    {"dir move", PROFILED "dry-run quiet throttle yes"},
    {"dir cordon", PROFILED},
    {"dir uncordon", PROFILED},
    {"dir remove", PROFILED "dry-run force yes"},
    {"dir replace", ""},
    {"stray ls", PROFILED "local"},
    {"stray restore", PROFILED "as dry-run node yes"},
    {"stray rm", PROFILED "local yes"},
    {"log dump", "deep verify"},
    {"log repair", PROFILED "accept-loss dry-run from txn yes"},
    {"mirror create", PROFILED "acls dry-run force groups source throttle topics yes"},
    {"mirror ls", PROFILED "watch"},
    {"mirror status", PROFILED "watch"},
    {"mirror alter", PROFILED "throttle"},
    {"mirror pause", PROFILED},
    {"mirror resume", PROFILED},
    {"mirror verify", PROFILED "quiet topics"},
    {"mirror promote", PROFILED "dry-run quiet topics yes"},
    {"mirror failover", PROFILED "dry-run quiet topics yes"},
    {"mirror recopy", PROFILED "dry-run yes"},
    {"mirror rm", PROFILED "yes"},
    {"backup create", PROFILED "full quiet"},
    {"backup ls", PROFILED},
    {"backup status", PROFILED},
    {"backup verify", PROFILED "latest quiet"},
    {"backup restore", PROFILED "as cancel copy-history dry-run groups latest quiet skip-existing "
                                "topic unlimited-retention yes"},
    {"backup rm", PROFILED "dry-run quiet yes"},
    /* 5710702c */
    {"apply", PROFILED "accept-loss check dry-run force yes"},
    /* a878caef */
    {"produce", PROFILED "acks codec dry-run fixed-key header input keep-partition keep-timestamp "
                         "key key-separator partition quiet raw schema schema-key tombstone value"},
};

/* In those releases, a name had the same letter in all commands. `partition` had one of two. */
static const char *const letters[] = {"a acks",
                                      "b bootstrap-server",
                                      "c config",
                                      "e exit",
                                      "f follow",
                                      "f format",
                                      "G group",
                                      "H header",
                                      "h help",
                                      "i internal",
                                      "K key-separator",
                                      "L local",
                                      "n count",
                                      "O offset",
                                      "o output",
                                      "P partition",
                                      "p partition",
                                      "p partitions",
                                      "q quiet",
                                      "r replication-factor",
                                      "s set",
                                      "w watch",
                                      "y yes"};

enum { WORDS_MAX = 48 };

static size_t split(char *text, char **ret)
{
    size_t count = 0;
    char *rest = NULL;
    for (char *w = strtok_r(text, " ", &rest); w != NULL; w = strtok_r(NULL, " ", &rest)) {
        ck_assert_uint_lt(count, WORDS_MAX);
        ret[count++] = w;
    }
    return count;
}

/* A value that the option accepts, with its "="; empty for a switch. */
static const char *value_for(const struct cli_command *command, const char *name)
{
    struct cli_option_info o = {0};
    size_t cursor = 0;
    while (cli_option_next(command, &cursor, &o) && strcmp(o.name, name) != 0)
        continue;
    ck_assert_str_eq(o.name, name);
    if (o.value == NULL)
        return "";
    if (strcmp(name, "output") == 0)
        return "=json";
    if (strcmp(name, "isolation") == 0)
        return "=read_committed";
    if (strcmp(name, "iterations") == 0)
        return "=4096";
    return strchr(o.value, '=') != NULL ? "=a=b" : "=1";
}

static struct cli_args parse_word(const struct cli_command *command, char *word)
{
    struct cli_args args;
    char program[] = "kvorum";
    char help[] = "-h"; /* no operands are needed then */
    char *argv[] = {program, word, help, NULL};
    ck_assert_msg(cli_args_parse(command, 3, argv, &args) == CLI_OK, "%s %s",
                  cli_command_name(command).text, word);
    return args;
}

static struct cli_args parse(const struct cli_command *command, const char *name, size_t size)
{
    char word[64];
    (void)snprintf(word, sizeof(word), "--%.*s%s", (int)size, name, value_for(command, name));
    return parse_word(command, word);
}

static void check_prefix(const struct cli_command *command, const char *name, size_t size)
{
    struct cli_args whole = parse(command, name, strlen(name));
    struct cli_args cut = parse(command, name, size);
    bool same = memcmp(whole.given, cut.given, sizeof(cut.given)) == 0;
    for (size_t i = 0; i < CLI_LOGIN_OPTIONS; i++)
        same = same && (whole.login[i] != NULL) == (cut.login[i] != NULL);
    /* tests/cli/test_input.py checks that produce takes --key as the separator. */
    bool is_key = strcmp(name, "key-separator") == 0 && size == strlen("key");
    ck_assert_msg(same || is_key, "%s --%.*s", cli_command_name(command).text, (int)size, name);
}

static void check_letters(const struct cli_command *command, const char *name)
{
    for (size_t i = 0; i < sizeof(letters) / sizeof(letters[0]); i++) {
        if (strcmp(letters[i] + 2, name) != 0)
            continue;
        const char *value = value_for(command, name);
        char word[64];
        (void)snprintf(word, sizeof(word), "-%c%s", letters[i][0], value + (*value == '='));
        struct cli_args whole = parse(command, name, strlen(name));
        struct cli_args letter = parse_word(command, word);
        ck_assert_msg(memcmp(whole.given, letter.given, sizeof(whole.given)) == 0, "%s %s",
                      cli_command_name(command).text, word);
    }
}

static bool was_unique(char *const *names, size_t count, const char *name, size_t size)
{
    size_t matches = 0;
    for (size_t i = 0; i < count; i++)
        matches += strncmp(names[i], name, size) == 0;
    /* "--password" is refused as a whole word, and so are its prefixes. */
    bool is_password = strcmp(name, "password-file") == 0 && size <= strlen("password");
    return size == strlen(name) || (matches == 1 && !is_password);
}

START_TEST(parse__keeps_released_abbreviations)
{
    for (size_t r = 0; r < sizeof(released) / sizeof(released[0]); r++) {
        char text[512];
        char *words[WORDS_MAX];
        int used = 0;
        (void)snprintf(text, sizeof(text), "%s", released[r].command);
        const struct cli_command *command = cli_command_find((int)split(text, words), words, &used);
        ck_assert_ptr_nonnull(command);
        (void)snprintf(text, sizeof(text), "output no-headers no-color help %s",
                       released[r].options);
        size_t count = split(text, words);
        for (size_t i = 0; i < count; i++) {
            check_letters(command, words[i]);
            for (size_t size = 1; size <= strlen(words[i]); size++) {
                if (was_unique(words, count, words[i], size))
                    check_prefix(command, words[i], size);
            }
        }
    }
}
END_TEST

UNIT_MAIN("cli_abbreviations", parse__keeps_released_abbreviations)
