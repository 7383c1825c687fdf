/* Chooses the front end by the program's name and runs it. */
#include "broker/cli/cmd/access/credentials.h"
#include "broker/cli/compat/private.h"
#include "proto/base/assert.h"

enum { TIMEOUT_MS = 60000 };

const struct compat_tool *const compat_tools[] = {
    &compat_topics,       &compat_producer, &compat_consumer,
    &compat_groups,       &compat_configs,  &compat_acls,
    &compat_api_versions, &compat_cluster,  NULL};

const struct compat_tool *compat_find(const char *path)
{
    const char *name = basename(path);
    for (const struct compat_tool *const *t = compat_tools; *t != NULL; t++) {
        size_t size = strlen((*t)->name);
        if (strncmp(name, (*t)->name, size) == 0 &&
            (name[size] == '\0' || strcmp(name + size, ".sh") == 0))
            return *t;
    }
    return NULL;
}

static int run(struct compat_line *line)
{
    struct cli_args args;
    if (compat_has(line, "help")) {
        compat_print_help(line->tool, stdout);
        return CLI_OK;
    }
    if (compat_has(line, "version")) {
        (void)printf("%s (Kvorum)\n", KVORUM_VERSION);
        return CLI_OK;
    }
    if (compat_properties_load(line) != CLI_OK || compat_properties_from_flags(line) != CLI_OK)
        return CLI_USAGE;
    cli_args_init(&args);
    args.bootstrap = compat_text(line, "bootstrap.servers", "");
    args.client_id = compat_text(line, "client.id", NULL);
    args.timeout_ms = compat_millis(line, "default.api.timeout.ms",
                                    compat_millis(line, "request.timeout.ms", TIMEOUT_MS));
    args.timeout_advice = ". To wait longer, raise default.api.timeout.ms";
    if (*args.bootstrap == '\0' && !compat_require(line, "bootstrap-server"))
        return CLI_USAGE;
    int r = cli_credentials_load(&args, line->properties);
    if (r == CLI_OK)
        r = cli_gaps_verdict(&args, line->tool->run(line, &args));
    (void)cli_security_free(args.security);
    return r;
}

int compat_main(int argc, char *const *argv)
{
    struct compat_line line;
    const struct compat_tool *tool = compat_find(argv[0]);
    KB_ASSERT(tool != NULL);
    if (argc < 2) {
        compat_print_help(tool, stderr);
        return CLI_FAILED;
    }
    int r = compat_parse(tool, argc, argv, &line);
    if (r == CLI_OK)
        r = run(&line);
    compat_line_release(&line);
    if (fflush(stdout) != 0 || ferror(stdout))
        return CLI_FAILED;
    return r == CLI_OK || r == CLI_INTERRUPTED ? r : CLI_FAILED;
}
