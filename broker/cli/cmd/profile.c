/* kvorum profile create, ls, use and rm, and which profile a command uses. */
#include "broker/cli/cmd/profile.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/cli/cmd/access/credentials.h"
#include "broker/admin/util/files.h"
#include "proto/base/scoped.h"

/* ---- selection ---- */

/* The name of a variable that is set and says where to connect, or NULL. */
static const char *address_variable(void)
{
    if (cli_variable("KVORUM_BOOTSTRAP") != NULL)
        return "KVORUM_BOOTSTRAP";
    return cli_variable("KVORUM_COMMAND_CONFIG") != NULL ? "KVORUM_COMMAND_CONFIG" : NULL;
}

/* The name of a variable that is set and keeps the current profile from being used, or NULL. */
static const char *overriding_variable(void)
{
    if (cli_variable("KVORUM_PROFILE") != NULL)
        return "KVORUM_PROFILE";
    for (size_t i = 0; i < CLI_LOGIN_OPTIONS; i++) {
        if (cli_variable(cli_login_options[i].variable) != NULL)
            return cli_login_options[i].variable;
    }
    return address_variable();
}

static int select_current(struct cli_profile *ret)
{
    char *name = NULL;
    int r = cli_profile_current(&name);
    if (name != NULL)
        r = cli_profile_read(name, ret);
    if (r != CLI_OK)
        cli_error("the current profile cannot be used. Choose another with kvorum profile use "
                  "NAME, or none with kvorum profile use --none");
    (void)kb_free(name);
    return r;
}

int cli_profile_select(const struct cli_args *args, struct cli_profile *ret)
{
    const char *name = args->profile != NULL ? args->profile : cli_variable("KVORUM_PROFILE");
    bool has_file = args->login[CLI_LOGIN_CONFIG] != NULL;
    int r = CLI_OK;
    /* A profile's credentials go to another address only if the same command line names both. */
    if (args->profile == NULL && (CLI_GIVEN(args, bootstrap) || has_file || args->local))
        return CLI_OK;
    if (has_file) {
        cli_error("give either --profile or --command-config, not both");
        return CLI_USAGE;
    }
    /* Either guess could send a destructive command to the wrong cluster. */
    if (args->profile == NULL && name != NULL && address_variable() != NULL) {
        cli_error("KVORUM_PROFILE and %s are both set. Unset one, or choose with --profile or -b",
                  address_variable());
        return CLI_USAGE;
    }
    if (name != NULL)
        r = cli_profile_read(name, ret);
    else if (overriding_variable() == NULL)
        r = select_current(ret);
    return r == CLI_OK ? CLI_OK : CLI_USAGE;
}

/* ---- create ---- */

static void print_outcome(const struct cli_args *args, const char *name, const char *status)
{
    if (args->json)
        cli_json_print(args, json_pack("{s:s, s:s}", "name", name, "status", status));
    else
        cli_say(args, "%s profile %s", status, name);
}

/* A new string, or NULL after a message. Links stay, because mounted secrets are renewed by them.
 */
static char *absolute_path(const char *path)
{
    char *directory = path[0] != '/' ? getcwd(NULL, 0) : NULL;
    char *result = directory != NULL ? kb_asprintf("%s/%s", directory, path) : kb_strdup(path);
    free(directory);
    if (access(result, R_OK) == 0)
        return result;
    cli_error("cannot read %s: %s", path, strerror(errno));
    return kb_free(result);
}

static int take_options(const struct cli_args *args, struct cli_profile *p)
{
    if (!CLI_GIVEN(args, bootstrap)) {
        cli_error("a profile needs the addresses of brokers. Add -b HOST:PORT,…");
        return CLI_USAGE;
    }
    if (args->access.save_password &&
        (args->login[CLI_LOGIN_USER] == NULL || args->login[CLI_LOGIN_PASSWORD_FILE] != NULL)) {
        cli_error("--save-password needs --user, and cannot be used with --password-file");
        return CLI_USAGE;
    }
    p->values[CLI_PROFILE_BOOTSTRAP] = kb_strdup(args->bootstrap);
    for (size_t i = 0; i < CLI_LOGIN_OPTIONS; i++) {
        if (args->login[i] == NULL)
            continue;
        p->values[i] = cli_profile_is_path(i) ? absolute_path(args->login[i])
                                              : kb_strdup(args->login[i]);
        if (p->values[i] == NULL)
            return CLI_USAGE;
    }
    return cli_profile_check(p, "cannot create the profile");
}

int cli_profile_create(const struct cli_args *args)
{
    struct cli_profile p = {.name = kb_strdup(args->operands[0])};
    int r = take_options(args, &p);
    if (r == CLI_OK && args->access.save_password) {
        p.values[CLI_PROFILE_PASSWORD] = isatty(STDIN_FILENO) ? cli_ask_password("Password: ")
                                                              : cli_read_password("-");
        r = p.values[CLI_PROFILE_PASSWORD] != NULL ? CLI_OK : CLI_USAGE;
    }
    if (r == CLI_OK)
        r = cli_profile_write(&p, args->force, args->dry_run);
    if (r == CLI_OK && args->dry_run)
        r = cli_would(args, NULL, "save profile %s", p.name);
    else if (r == CLI_OK)
        print_outcome(args, p.name, "saved");
    cli_profile_release(&p);
    return r;
}

/* ---- ls, use, rm ---- */

static void warn_if_overridden(const char *current)
{
    if (current != NULL && overriding_variable() != NULL)
        cli_error("warning: %s is set, so commands in this shell do not use the current profile",
                  overriding_variable());
}

static void add_row(const struct cli_args *args, json_t *list, const struct cli_profile *p,
                    bool current)
{
    KB_SCOPED_BUF text = {0};
    json_t *options = json_object();
    bool has_password = p->values[CLI_PROFILE_PASSWORD] != NULL;
    for (size_t i = 0; i < CLI_LOGIN_OPTIONS; i++) {
        if (p->values[i] == NULL)
            continue;
        kb_buf_printf(&text, "%s%s=", text.size > 0 ? " " : "", cli_profile_key(i));
        kw_escape_controls(kw_str_of(p->values[i]), &text);
        (void)json_object_set_new(options, cli_profile_key(i), cli_text_json(p->values[i]));
    }
    kb_buf_printf(&text, "%s", has_password ? " (saved password)" : text.size == 0 ? "-" : "");
    json_t *row = cli_row_add(list, "{s:s, s:b, s:o, s:o, s:b}", "name", p->name, "current",
                              current, "bootstrap_server",
                              cli_text_json(p->values[CLI_PROFILE_BOOTSTRAP]), "options", options,
                              "saved_password", has_password);
    cli_row_cell(args, row, "OPTIONS", "%.*s", (int)text.size, (const char *)text.data);
}

int cli_profile_ls(const struct cli_args *args)
{
    static const struct cli_column columns[] = {{"PROFILE", "name"},
                                                {"CURRENT", "current"},
                                                {"BOOTSTRAP-SERVER", "bootstrap_server"},
                                                {"OPTIONS"},
                                                {NULL}};
    json_auto_t *names = cli_profile_names();
    json_t *list = json_array();
    char *current = NULL;
    int r = cli_profile_current(&current);
    for (size_t i = 0; i < json_array_size(names); i++) {
        struct cli_profile p = {0};
        if (cli_profile_read(json_string_value(json_array_get(names, i)), &p) == CLI_OK)
            add_row(args, list, &p, current != NULL && strcmp(current, p.name) == 0);
        else
            r = CLI_FAILED;
        cli_profile_release(&p);
    }
    cli_list_print(args, "profiles", columns, list);
    warn_if_overridden(current);
    (void)kb_free(current);
    return r;
}

int cli_profile_use(const struct cli_args *args)
{
    struct cli_profile p = {0};
    if (args->access.none == (args->operands_count > 0)) {
        cli_error("give either the name of a profile or --none. List: kvorum profile ls");
        return CLI_USAGE;
    }
    int r = args->access.none ? CLI_OK : cli_profile_read(args->operands[0], &p);
    if (r == CLI_OK && !args->dry_run)
        r = cli_profile_set_current(p.name);
    if (r == CLI_OK && args->dry_run)
        r = cli_would(args, NULL, "make %s current", p.name != NULL ? p.name : "no profile");
    else if (r == CLI_OK && args->json)
        cli_json_print(args, json_pack("{s:s?}", "current", p.name));
    else if (r == CLI_OK && p.name != NULL)
        cli_say(args, "the current profile is %s (%s)", p.name, p.values[CLI_PROFILE_BOOTSTRAP]);
    else if (r == CLI_OK)
        cli_say(args, "there is no current profile");
    if (r == CLI_OK)
        warn_if_overridden(p.name);
    cli_profile_release(&p);
    return r;
}

int cli_profile_rm(const struct cli_args *args)
{
    const char *name = args->operands[0];
    char *current = NULL;
    int r = cli_profile_remove(name, args->dry_run);
    if (r == CLI_OK && args->dry_run)
        return cli_would(args, NULL, "remove profile %s", name);
    if (r == CLI_OK && cli_profile_current(&current) == CLI_OK && current != NULL &&
        strcmp(current, name) == 0) {
        cli_error("warning: %s was the current profile, so commands without an address now connect "
                  "to localhost:9092",
                  name);
        r = cli_profile_set_current(NULL);
    }
    if (r == CLI_OK)
        print_outcome(args, name, "removed");
    (void)kb_free(current);
    return r;
}
