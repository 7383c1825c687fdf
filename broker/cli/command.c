/* Finds the command that the words name, and runs it. */
#include "broker/cli/command.h"

#include <locale.h>

#include "broker/cli/cli.h"
#include "broker/cli/cmd/access/credentials.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/profile.h"
#include "broker/cli/help.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/cluster.h"
#include "broker/admin/util/local.h"
#include "broker/admin/util/units.h"

enum { CONFIGS_BYTES_MAX = 1 << 20 };

const struct cli_section *const cli_sections[] = {
    &cli_section_cluster, &cli_section_topics, &cli_section_schemas,
    &cli_section_groups,  &cli_section_access, &cli_section_storage,
    &cli_section_copies,  &cli_section_setup,  NULL};
const char *const cli_main_commands[] = {"server", "format", "version", "completion",
                                         "man",    "help",   NULL};

const struct cli_command *cli_command_at(size_t index)
{
    for (const struct cli_section *const *s = cli_sections; *s != NULL; s++) {
        if (index < (*s)->count)
            return &(*s)->commands[index];
        index -= (*s)->count;
    }
    return NULL;
}

static bool word_is(const char *word, const char *name)
{
    return name != NULL && strcmp(word, name) == 0;
}

const struct cli_command *cli_command_find(int argc, char *const *argv, int *ret_words)
{
    const struct cli_command *c = NULL;
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
        if (argc < 1 || !word_is(argv[0], c->noun))
            continue;
        if (c->verb == NULL) {
            *ret_words = 1;
            return c;
        }
        if (argc > 1 && (word_is(argv[1], c->verb) || word_is(argv[1], c->alias))) {
            *ret_words = 2;
            return c;
        }
    }
    return NULL;
}

static bool is_noun(const char *word)
{
    const struct cli_command *c = NULL;
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
        if (word_is(word, c->noun))
            return true;
    }
    return false;
}

static int refuse_noun(const char *noun)
{
    struct cli_nearest near = {.word = noun};
    const struct cli_command *c = NULL;
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++)
        cli_nearest_offer(&near, c->noun);
    for (size_t i = 0; cli_main_commands[i] != NULL; i++)
        cli_nearest_offer(&near, cli_main_commands[i]);
    cli_error("unknown command \"%s\".%s See: kvorum help", noun, cli_nearest_text(&near));
    return CLI_USAGE;
}

/* The words name no command. A noun alone is an error unless the user asks for help. */
static int list_verbs(int argc, char *const *argv, bool help)
{
    if (!is_noun(argv[0]))
        return refuse_noun(argv[0]);
    if (argc > 1 ? word_is(argv[1], "--help") || word_is(argv[1], "-h") : help) {
        cli_help_noun(argv[0], stdout);
        return CLI_OK;
    }
    if (argc > 1) {
        struct cli_nearest near = {.word = argv[1]};
        const struct cli_command *c = NULL;
        for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
            if (word_is(argv[0], c->noun))
                cli_nearest_offer(&near, c->verb);
        }
        cli_error("unknown command \"%s %s\".%s", argv[0], argv[1], cli_nearest_text(&near));
    }
    cli_help_noun(argv[0], stderr);
    return CLI_USAGE;
}

int cli_help(int argc, char *const *argv)
{
    int words = 0;
    const struct cli_command *c = cli_command_find(argc, argv, &words);
    if (c == NULL)
        return list_verbs(argc, argv, true);
    cli_help_command(c, stdout);
    return CLI_OK;
}

void cli_command_convert_units(const struct cli_command *c, struct cli_args *args,
                               struct kb_arena *arena)
{
    for (size_t i = 0; cli_command_takes(c, &cli_opt_config) && i < args->configs_count; i++)
        args->configs[i] = cli_config_without_unit(arena, args->configs[i]);
}

int cli_command_run(const struct cli_command *c, const struct cli_args *args)
{
    return cli_gaps_verdict(args,
                            c->run != NULL ? c->run(args) : cli_with_client(args, c->with_client));
}

static int run_with_profile(const struct cli_command *c, struct cli_args *args,
                            const struct cli_profile *profile)
{
    int r = cli_credentials_load_profile(args, profile);
    if (r == CLI_OK && cli_command_takes(c, &cli_opt_yes)) {
        args->plan_profile = profile->name;
        if (!args->quiet)
            cli_error("using profile \"%s\" (%s)", profile->name, args->bootstrap);
    }
    bool loaded = r == CLI_OK;
    if (loaded)
        r = cli_command_run(c, args);
    if (!loaded || ((r == CLI_NO_NODE || r == CLI_UNAUTHORIZED) && !args->quiet))
        cli_error("the connection options are those of profile \"%s\". See: kvorum profile ls",
                  profile->name);
    return r;
}

/* Inside a container, the default port often belongs to the listener for the host. Without a broker
 * on this machine, it may belong to Apache Kafka, which would log the status request as an error.
 */
static int run_without_profile(const struct cli_command *c, const struct cli_args *args)
{
    struct cli_args chosen = *args;
    if (args->bootstrap == cli_default_bootstrap)
        cli_local_choose_default();
    const bool chooses_itself = c->run == cli_status || c->run == cli_health ||
                                c->run == cli_quorum_status;
    const bool chooses =
        args->bootstrap == cli_default_bootstrap && !args->local && !chooses_itself &&
        cli_local_address(chosen.local_address, sizeof(chosen.local_address), false);
    char *address = chooses ? cli_cluster_choose_listener(args) : NULL;
    chosen.bootstrap = address;
    int r = cli_command_run(c, address != NULL ? &chosen : args);
    (void)kb_free(address);
    return r;
}

/* Below the floor, these commands could be misunderstood, or be told less than they rely on. */
static bool needs_floor(const struct cli_command *c)
{
    static const char *const names[][2] = {{"acl", "check"},     {"acl", "deny"},    {"apply"},
                                           {"backup"},           {"client"},         {"dir"},
                                           {"leader", "elect"},  {"log", "repair"},  {"mirror"},
                                           {"node", "drain"},    {"node", "remove"}, {"rebalance"},
                                           {"schema"},           {"stray"},          {"top"},
                                           {"topic", "restore"}, {"topic", "rm"},    {"trash"}};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (word_is(names[i][0], c->noun) && (names[i][1] == NULL || word_is(names[i][1], c->verb)))
            return true;
    }
    return false;
}

int cli_command_run_online(const struct cli_command *c, struct cli_args *args)
{
    struct cli_profile profile = {0};
    args->needs_floor = needs_floor(c) || args->access.disconnect;
    int r = cli_profile_select(args, &profile);
    if (r == CLI_OK && profile.name != NULL)
        r = run_with_profile(c, args, &profile);
    else if (r == CLI_OK && (r = cli_credentials_load(args, NULL)) == CLI_OK)
        r = run_without_profile(c, args);
    (void)cli_security_free(args->security);
    cli_profile_release(&profile);
    return r;
}

int cli_main(int argc, char *const *argv)
{
    struct cli_args args;
    int words = 0;
    const struct cli_command *c = cli_command_find(argc, argv, &words);
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* widths of table cells */
    if (c == NULL)
        return list_verbs(argc, argv, false);
    int r = cli_args_parse(c, argc - words + 1, argv + words - 1, &args);
    if (r != CLI_OK)
        return r;
    if (args.help) {
        cli_help_command(c, stdout);
        return CLI_OK;
    }
    struct kb_arena arena;
    kb_arena_init(&arena, CONFIGS_BYTES_MAX);
    cli_command_convert_units(c, &args, &arena);
    args.limits_silence = !CLI_GIVEN(&args, timeout_ms);
    args.timeout_advice = ". To wait longer, raise --timeout";
    r = c->offline ? cli_command_run(c, &args) : cli_command_run_online(c, &args);
    kb_arena_release(&arena);
    if ((fflush(stdout) != 0 || ferror(stdout)) && r == CLI_OK)
        r = CLI_FAILED;
    return r;
}
