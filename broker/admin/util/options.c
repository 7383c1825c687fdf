#include "broker/admin/util/options.h"

static CLI_OPTION(opt_output, 'o', "output", "table|json|jsonl", CLI_OUTPUT, json,
                  "output format (default table)");
static CLI_OPTION(opt_no_headers, 0, "no-headers", NULL, CLI_SWITCH, no_headers,
                  "leave out the header row of tables");
static CLI_OPTION(opt_no_color, 0, "no-color", NULL, CLI_SWITCH, no_color,
                  "never use colours (or set NO_COLOR)");
static CLI_OPTION(opt_help, 'h', "help", NULL, CLI_SWITCH, help, "print this page");
CLI_OPTION(cli_opt_bootstrap, 'b', "bootstrap-server", "LIST", CLI_TEXT, bootstrap,
           "brokers to connect to ($KVORUM_BOOTSTRAP; default localhost:9092)");
static CLI_OPTION(opt_profile, 0, "profile", "NAME", CLI_TEXT, profile,
                  "connect with this saved profile ($KVORUM_PROFILE)");
static CLI_OPTION(opt_timeout, 0, "timeout", "TIME", CLI_MILLIS, timeout_ms,
                  "give up after this time, such as 500ms or 2m (default 5s)");
CLI_OPTION(cli_opt_quiet, 'q', "quiet", NULL, CLI_SWITCH, quiet,
           "print no progress or status messages");
CLI_OPTION(cli_opt_local, 'L', "local", NULL, CLI_SWITCH, local,
           "only the local broker, or the first address of -b");
CLI_OPTION(cli_opt_watch, 'w', "watch", NULL, CLI_SWITCH, watch, "keep running and show changes");
CLI_OPTION(cli_opt_yes, 'y', "yes", NULL, CLI_SWITCH, yes, "make the change without asking");
CLI_OPTION(cli_opt_config, 'c', "config", "NAME=VALUE", CLI_CONFIGS, configs,
           "a topic config; may be repeated");
CLI_OPTION(cli_opt_as, 0, "as", "TOPIC", CLI_TEXT, as, "the name of the restored topic");
CLI_OPTION(cli_opt_all, 0, "all", NULL, CLI_SWITCH, all, "all of them instead of named ones");
CLI_OPTION(cli_opt_node, 0, "node", "ID", CLI_NUMBER, node_id, "choose the replica on this node", 0,
           INT32_MAX);
CLI_OPTION(cli_opt_force, 0, "force", NULL, CLI_SWITCH, force,
           "treat a voter as stopped if it accepts connections but does not respond");
CLI_OPTION(cli_opt_accept_loss, 0, "accept-loss", NULL, CLI_SWITCH, accept_loss,
           "go on without what cannot be recovered");
CLI_OPTION(cli_opt_interval, 0, "interval", "TIME", CLI_MILLIS, interval_ms,
           "time between reports (default 1s)");
CLI_OPTION(cli_opt_dry_run, 0, "dry-run", NULL, CLI_SWITCH, dry_run,
           "show the whole plan, but do not carry it out");
CLI_OPTION(cli_opt_throttle, 0, "throttle", "N[K|M|G]", CLI_BYTES, throttle,
           "bytes per second that each broker may copy; 0 is no limit");
CLI_OPTION(cli_opt_cancel, 0, "cancel", NULL, CLI_SWITCH, cancel,
           "cancel the moves that have not finished");

static const struct cli_option *const common[CLI_COMMON_OPTIONS] = {
    &opt_output,        &opt_no_headers, &opt_no_color, &opt_help,
    &cli_opt_bootstrap, &opt_profile,    &opt_timeout};
enum { ALWAYS = 4 }; /* the others are for commands that connect */

const struct cli_option *cli_option_at(const struct cli_command *command, size_t index)
{
    size_t first_own = command->offline ? ALWAYS : CLI_COMMON_OPTIONS;
    if (index < first_own)
        return common[index];
    return index - first_own < CLI_OWN_OPTIONS_MAX ? command->options[index - first_own] : NULL;
}

bool cli_command_takes(const struct cli_command *command, const struct cli_option *option)
{
    size_t i = 0;
    while (cli_option_at(command, i) != NULL && cli_option_at(command, i) != option)
        i++;
    return cli_option_at(command, i) != NULL;
}

size_t cli_login_options_of(const struct cli_command *command)
{
    return cli_command_takes(command, &cli_opt_bootstrap) ? CLI_LOGIN_OPTIONS : 0;
}

static const char *doc_of(const struct cli_command *command, const struct cli_option *option)
{
    for (size_t i = 0; i < CLI_OPTION_DOCS_MAX; i++) {
        if (command->option_docs[i].option == option)
            return command->option_docs[i].doc;
    }
    return option->doc;
}

bool cli_option_next(const struct cli_command *command, size_t *cursor, struct cli_option_info *ret)
{
    const enum cli_option_scope online = command->offline ? CLI_SCOPE_OWN : CLI_SCOPE_ONLINE;
    const struct cli_option *o = cli_option_at(command, *cursor);
    if (o == NULL && *cursor < CLI_OPTIONS_MAX)
        *cursor = CLI_OPTIONS_MAX; /* the login options follow */
    size_t i = (*cursor)++;
    if (o != NULL) {
        *ret = (struct cli_option_info){o->letter, o->name, o->value, doc_of(command, o)};
        ret->scope = i < CLI_COMMON_OPTIONS ? online : CLI_SCOPE_OWN;
        if (i < ALWAYS)
            ret->scope = CLI_SCOPE_ALWAYS;
        return true;
    }
    if (i - CLI_OPTIONS_MAX >= cli_login_options_of(command))
        return false;
    const struct cli_login_option_info *l = &cli_login_options[i - CLI_OPTIONS_MAX];
    *ret = (struct cli_option_info){
        0, l->name, l->value, l->doc, command->offline ? NULL : l->variable, online};
    return true;
}
