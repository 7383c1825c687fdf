/* Runs a change, or its plan, through the admin command's own parser and code. */
#include "broker/cli/command.h"

#include <stdlib.h>

#include "broker/admin/util/capture.h"
#include "broker/http/query/change.h"
#include "broker/http/query/private.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

static struct cli_expectation expectation_of(const json_t *expect, struct kb_arena *arena)
{
    const json_t *exists = json_object_get(expect, "exists");
    const json_t *list = json_object_get(expect, "offsets");
    int64_t *offsets = kb_arena_new_array(arena, int64_t, json_array_size(list) + 1);
    KB_ASSERT(offsets != NULL);
    for (size_t i = 0; i < json_array_size(list); i++)
        offsets[i] = json_integer_value(json_array_get(list, i));
    return (struct cli_expectation){.target = exists == NULL         ? CLI_MAY_EXIST
                                              : json_is_true(exists) ? CLI_MUST_EXIST
                                                                     : CLI_MUST_BE_NEW,
                                    .fingerprint = http_param(expect, "fingerprint"),
                                    .offsets = offsets,
                                    .offsets_count = json_array_size(list)};
}

/* The connection, the user and the output are the query's, whatever the words say. */
static int run_as(const struct cli_args *query, const json_t *change, int argc, char *const *argv)
{
    struct cli_args args;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int words = 0;
    const struct cli_command *c = cli_command_find(argc, argv, &words);
    KB_ASSERT(c != NULL);
    int code = cli_args_parse(c, argc - words + 1, argv + words - 1, &args);
    if (code != CLI_OK)
        return code;
    cli_command_convert_units(c, &args, &arena);
    args.expected = expectation_of(json_object_get(change, "expect"), &arena);
    args.access.new_password = http_param(change, "password");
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
    json_auto_t *words = http_change_words(change, plan);
    size_t count = json_array_size(words);
    char **argv = kb_new_array(char *, count + 1);
    int code = CLI_USAGE;
    for (size_t i = 0; i < count; i++)
        argv[i] = kb_strdup(json_string_value(json_array_get(words, i)));
    if (words != NULL)
        code = run_as(args, change, (int)count, argv);
    else
        cli_error(
            "this command has no plan, or its change has a secret, which must stay out of a URL");
    for (size_t i = 0; i < count; i++)
        (void)kb_free(argv[i]);
    (void)kb_free(argv);
    return code;
}

/* Runs the change's command, and returns its exit code. *ret_report gets a new object with what the
 * command has printed, which may be nothing. */
static int capture(const struct cli_args *args, const json_t *change, bool plan,
                   json_t **ret_report)
{
    struct cli_args captured = *args;
    KB_SCOPED_BUF text = {0};
    captured.out = cli_capture(&text);
    int code = run(&captured, change, plan);
    (void)fclose(captured.out);
    json_t *report = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, NULL);
    *ret_report = report != NULL ? report : json_object();
    return code;
}

/* Prints the body, with the command's warnings added. Takes ownership of the body. */
static void print_with_warnings(const struct cli_args *args, json_t *body)
{
    json_auto_t *warnings = http_messages(true);
    if (json_array_size(warnings) > 0)
        (void)json_object_set(body, "warnings", warnings);
    cli_json_print(args, body);
}

int http_query_plan(const struct cli_args *args, const json_t *params)
{
    const char *text = http_param(params, "change");
    char *why = NULL;
    json_t *change = http_change_parse(text, text != NULL ? strlen(text) : 0, &why);
    json_t *report = NULL;
    if (change == NULL) {
        cli_error("%s", why);
        (void)kb_free(why);
        return CLI_USAGE;
    }
    int code = capture(args, change, true, &report);
    print_with_warnings(args, report);
    json_decref(change);
    return code;
}

int http_make_change(const struct cli_args *args, const json_t *change)
{
    json_t *report = NULL;
    int code = capture(args, change, false, &report);
    json_t *body = code == CLI_OK ? json_incref(report) : http_error_json();
    if (code != CLI_OK && http_change_had_effect(change, report)) {
        (void)json_object_set(body, "partial", report);
        (void)json_object_set_new(body, "errors", http_messages(false));
        code = CLI_FAILED; /* the status 403 or 404 would say that nothing has changed */
    }
    print_with_warnings(args, body);
    json_decref(report);
    return code;
}
