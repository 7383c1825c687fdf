#include <ctype.h>
#include <event2/event.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "coordinator/metadata/config/config_keys.h"
#include "broker/api/api.h"
#include "broker/cli/cli.h"
#include "broker/cli/compat/compat.h"
#include "broker/cli/manual.h"
#include "broker/admin/util/local.h"
#include "broker/commit.h"
#include "broker/http/query/query.h"
#include "broker/http/service.h"
#include "broker/server/config/catalog.h"
#include "broker/server/config/initial_users.h"
#include "broker/server/config/local.h"
#include "broker/server/copy/copy.h"
#include "broker/server/format.h"
#include "broker/server/probe.h"
#include "broker/server/recovery.h"
#include "broker/server/server.h"
#include "proto/base/mem.h"

/* The one binary: `kvorum server` is the broker, the other sub-commands administer a cluster. */

#ifndef KVORUM_VERSION
#define KVORUM_VERSION "unknown"
#endif

typedef int command_fn(int argc, char *const *argv);

static int run_server(int argc, char *const *argv)
{
    struct srv_node_apis apis;
    apis.apis = api_table(&apis.count);
    return srv_main(argc, argv, environ, &http_node_service, &apis);
}

static int run_format(int argc, char *const *argv)
{
    return srv_format_main(argc, argv, environ);
}

static int run_version(int argc, char *const *argv)
{
    (void)argc;
    (void)argv;
    (void)printf("kvorum %s (commit %s)\n", KVORUM_VERSION, KVORUM_COMMIT);
    return 0;
}

static int run_help(int argc, char *const *argv);

static const struct {
    const char *name;
    command_fn *run;
    const char *summary;
    const char *operands; /* NULL: it prints its own help page */
    const char *example;
} commands[] = {
    {"server", run_server, "run a broker", NULL, NULL},
    {"format", run_format, "store the first SCRAM users in a data directory", NULL, NULL},
    {"version", run_version, "print the version", "", "kvorum version"},
    {"completion", cli_completion, "print the completion script for bash, zsh or fish",
     " bash|zsh|fish", "source <(kvorum completion bash)"},
    {"man", cli_man, "print the man page", "", "kvorum man | man -l -"},
    {"help", run_help, "list the commands, or describe one", " [COMMAND]",
     "kvorum help topic create"},
};
#define COMMANDS (sizeof(commands) / sizeof(commands[0]))

/* COMMANDS if there is none of that name. */
static size_t find_command(const char *name)
{
    size_t i = 0;
    while (i < COMMANDS && strcmp(name, commands[i].name) != 0)
        i++;
    return i;
}

static bool is_help_flag(const char *word)
{
    return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0;
}

static int describe_command(char *name)
{
    static char flag[] = "--help";
    size_t i = find_command(name);
    if (commands[i].operands == NULL)
        return commands[i].run(2, (char *const[]){name, flag, NULL});
    (void)printf("usage: kvorum %s%s\n\n%c%s.\n\nExample:\n  %s\n", name, commands[i].operands,
                 toupper((unsigned char)commands[i].summary[0]), commands[i].summary + 1,
                 commands[i].example);
    return 0;
}

static int run_help(int argc, char *const *argv)
{
    if (argc > 1 && find_command(argv[1]) < COMMANDS)
        return describe_command(argv[1]);
    if (argc > 1 && argv[1][0] != '-')
        return cli_help(argc - 1, argv + 1);
    (void)printf("usage: kvorum COMMAND …\n\n");
    for (size_t i = 0; i < COMMANDS; i++)
        (void)printf("  %-18s %s\n", commands[i].name, commands[i].summary);
    cli_print_commands(stdout);
    (void)printf("\nFor a command's options and examples: kvorum help COMMAND\n");
    return 0;
}

static char *local_address(char **ret_note)
{
    return srv_local_address("", environ, ret_note);
}

static char *other_default(void)
{
    return srv_local_other_default("", environ);
}

static bool ignores(int8_t resource_type, const char *name)
{
    const struct meta_key *key = meta_key_find((enum meta_resource)resource_type, name);
    return key != NULL && !meta_key_has_effect(key);
}

static const struct cli_local local = {local_address,
                                       srv_key_catalog,
                                       srv_config_env_key,
                                       srv_probe_ask,
                                       srv_recovery_run,
                                       srv_backup_copy,
                                       ignores,
                                       srv_local_settings_error,
                                       other_default,
                                       srv_credential_parse};

static void *allocate(size_t size)
{
    return kb_realloc(NULL, size);
}

/* When memory is short, these libraries would leave a member out of a JSON object, or bytes out of
 * a buffer. They end the process instead, as Kvorum's own allocations do. */
static void never_drop_output(void)
{
    json_set_alloc_funcs(allocate, free);
    event_set_mem_functions(allocate, kb_realloc, free);
}

int main(int argc, char **argv)
{
    static char status[] = "status"; /* the command when none is named */
    bool bare = argc < 2;
    never_drop_output();
    cli_local_set(&local);
    if (argc == 2 && strcmp(argv[1], HTTP_QUERY_COMMAND) == 0)
        return http_query_main();
    if (argc > 0 && compat_find(argv[0]) != NULL)
        return compat_main(argc, argv);
    if (bare ? !isatty(STDOUT_FILENO) : is_help_flag(argv[1]))
        return argc > 2 ? run_help(argc - 1, argv + 1) : cli_print_overview(stdout);
    if (!bare && strcmp(argv[1], "--version") == 0)
        return run_version(argc, argv);
    if (bare || argv[1][0] == '-') {
        argv[0] = status;
        return cli_main(argc, argv);
    }
    size_t i = find_command(argv[1]);
    if (i == COMMANDS)
        return cli_main(argc - 1, argv + 1);
    if (argc == 3 && is_help_flag(argv[2]))
        return describe_command(argv[1]);
    return commands[i].run(argc - 1, argv + 1);
}
