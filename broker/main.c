#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/api/api.h"
#include "broker/cli/cli.h"
#include "broker/cli/compat/compat.h"
#include "broker/cli/manual.h"
#include "broker/cli/util/local.h"
#include "broker/commit.h"
#include "broker/http/query/query.h"
#include "broker/http/service.h"
#include "broker/server/config/catalog.h"
#include "broker/server/config/local.h"
#include "broker/server/format.h"
#include "broker/server/probe.h"
#include "broker/server/recovery.h"
#include "broker/server/server.h"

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
    const char *doc;
} commands[] = {
    {"server", run_server, "run a broker"},
    {"format", run_format, "store the first SCRAM users in a data directory"},
    {"version", run_version, "print the version"},
    {"completion", cli_completion, "print the completion script for bash, zsh or fish"},
    {"man", cli_man, "print the man page"},
    {"help", run_help, "print this page"},
};
#define COMMANDS (sizeof(commands) / sizeof(commands[0]))

static int run_help(int argc, char *const *argv)
{
    (void)argc;
    (void)argv;
    (void)printf("usage: kvorum COMMAND …\n\n");
    for (size_t i = 0; i < COMMANDS; i++)
        (void)printf("  %-18s %s\n", commands[i].name, commands[i].doc);
    (void)printf("\n");
    cli_print_commands(stdout);
    return 0;
}

static char *local_address(void)
{
    return srv_local_address("", environ);
}

static const struct cli_local local = {local_address, srv_key_catalog, srv_config_env_key,
                                       srv_probe_ask, srv_recovery_run};

int main(int argc, char **argv)
{
    static char status[] = "status"; /* the command when none is named */
    bool bare = argc < 2;
    if (argc == 2 && strcmp(argv[1], HTTP_QUERY_COMMAND) == 0)
        return http_query_main();
    cli_local_set(&local);
    if (argc > 0 && compat_find(argv[0]) != NULL)
        return compat_main(argc, argv);
    if ((bare && !isatty(STDOUT_FILENO)) ||
        (!bare && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)))
        return run_help(argc, argv);
    if (!bare && strcmp(argv[1], "--version") == 0)
        return run_version(argc, argv);
    if (bare || argv[1][0] == '-') {
        argv[0] = status;
        return cli_main(argc, argv);
    }
    for (size_t i = 0; i < COMMANDS; i++) {
        if (strcmp(argv[1], commands[i].name) == 0)
            return commands[i].run(argc - 1, argv + 1);
    }
    return cli_main(argc - 1, argv + 1);
}
