/* Runs a change, or its plan, through the admin command's own parser and code. */
#include "broker/cli/command.h"

#include <stdlib.h>
#include <unistd.h>

#include "broker/http/query/change.h"
#include "broker/http/query/private.h"
#include "proto/base/assert.h"

/* The connection, the user and the output are the query's, whatever the words say. */
static int run_as(const struct cli_args *query, const char *new_password, int argc,
                  char *const *argv)
{
    struct cli_args args;
    int words = 0;
    const struct cli_command *c = cli_command_find(argc, argv, &words);
    KB_ASSERT(c != NULL);
    int code = cli_args_parse(c, argc - words + 1, argv + words - 1, &args);
    if (code != CLI_OK)
        return code;
    args.access.new_password = new_password;
    args.out = query->out;
    args.json = args.json_lines = args.quiet = true;
    args.bootstrap = query->bootstrap;
    args.security = query->security;
    args.client_id = query->client_id;
    args.timeout_ms = query->timeout_ms;
    cli_args_mark(&args, CLI_AT(bootstrap));
    cli_args_mark(&args, CLI_AT(timeout_ms));
    return cli_command_run(c, &args);
}

static int run(const struct cli_args *args, const json_t *change, bool plan)
{
    json_t *words = http_change_words(change, plan);
    size_t count = json_array_size(words);
    char **argv = kb_new_array(char *, count + 1);
    int code = CLI_USAGE;
    for (size_t i = 0; i < count; i++)
        argv[i] = kb_strdup(json_string_value(json_array_get(words, i)));
    if (words != NULL)
        code = run_as(args, http_param(change, "password"), (int)count, argv);
    else
        cli_error("only topic rm and group reset have a plan");
    for (size_t i = 0; i < count; i++)
        (void)kb_free(argv[i]);
    (void)kb_free(argv);
    json_decref(words);
    return code;
}

int http_query_plan(const struct cli_args *args, const json_t *params)
{
    const char *text = http_param(params, "change");
    char *why = NULL;
    json_t *change = http_change_parse(text, text != NULL ? strlen(text) : 0, &why);
    int code = CLI_USAGE;
    if (change != NULL)
        code = run(args, change, true);
    else
        cli_error("%s", why);
    json_decref(change);
    (void)kb_free(why);
    return code;
}

/* A new array of those that the command has written to stderr, which is a file here. */
static json_t *warnings_json(void)
{
    static const char prefix[] = "kvorum: warning: ";
    char text[4096] = "";
    json_t *warnings = json_array();
    char *rest = pread(STDERR_FILENO, text, sizeof(text) - 1, 0) > 0 ? text : NULL;
    while (rest != NULL) {
        const char *line = strsep(&rest, "\n");
        if (strncmp(line, prefix, strlen(prefix)) == 0)
            (void)json_array_append_new(warnings, cli_text_json(line + strlen(prefix)));
    }
    return warnings;
}

int http_make_change(const struct cli_args *args, const json_t *change)
{
    struct cli_args captured = *args;
    char *text = NULL;
    size_t size = 0;
    captured.out = open_memstream(&text, &size);
    if (captured.out == NULL)
        abort();
    int code = run(&captured, change, false);
    if (ferror(captured.out) || fclose(captured.out) != 0) /* out of memory */
        abort();
    json_t *warnings = warnings_json();
    json_t *report = json_array_size(warnings) > 0 ? json_loadb(text, size, 0, NULL) : NULL;
    if (json_object_set_new(report, "warnings", warnings) == 0)
        cli_json_print(args, json_incref(report));
    else
        (void)fwrite(text, 1, size, args->out);
    json_decref(report);
    free(text);
    return code;
}
