/* kvorum schema ls|get|rm|config */
#include "broker/cli/cmd/registry/schema.h"

#include <unistd.h>

#include "broker/admin/registry/registry.h"

static const char *subject_of(const struct cli_args *args)
{
    return args->operands_count > 0 ? args->operands[0] : NULL;
}

static json_t *version_json(const Kvorum__RegistrySchema *s)
{
    return json_pack("{s:o, s:i, s:i, s:o, s:b}", "subject", cli_text_json(s->subject), "version",
                     s->version, "id", s->id, "type", cli_text_json(s->type), "deleted",
                     s->deleted);
}

/* status may be NULL. */
static void print_versions(const struct cli_args *args, const Kvorum__RegistryResponse *found,
                           const char *status)
{
    const struct cli_column columns[] = {
        {"SUBJECT", "subject"},
        {">VERSION", "version"},
        {">ID", "id"},
        {"TYPE", "type"},
        {"DELETED", "deleted", .hidden = !args->schema.deleted && !args->schema.permanent},
        {NULL}};
    json_t *rows = json_array();
    for (size_t i = 0; i < found->n_schemas; i++)
        (void)json_array_append_new(rows, version_json(found->schemas[i]));
    cli_report_print(args, "schemas", columns,
                     json_pack("{s:o, s:s*}", "schemas", rows, "status", status));
}

int cli_schema_ls(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    struct cli_registry r = {c, arena};
    const struct cli_schema_filter filter = {
        .subject = subject_of(args),
        .version = args->operands_count == 0 ? KC_REGISTRY_LATEST : 0,
        .deleted = args->schema.deleted};
    const Kvorum__RegistryResponse *found = cli_registry_find(&r, filter);
    if (found == NULL)
        return cli_registry_fail(&r, "cannot list schemas");
    print_versions(args, found, NULL);
    if (found->n_schemas == 0 && !args->json && !args->no_headers)
        cli_say(args, "no subjects");
    return CLI_OK;
}

/* An inherited schema that does not parse is shown as it is stored. */
static void print_text(struct cli_registry *r, const Kvorum__RegistryResponse *found)
{
    const struct cli_args *args = r->client->args;
    struct sch_schema *parsed = cli_registry_parse(r, found->schemas[0], found, 0);
    char *text = parsed != NULL
                     ? sch_print(parsed,
                                 sch_type_of(parsed) == SCH_PROTOBUF ? SCH_STORED : SCH_PRETTY)
                     : kb_strdup(found->schemas[0]->text);
    bool terminal = isatty(STDOUT_FILENO);
    for (char *rest = text; rest != NULL && *rest != '\0';) {
        const char *line = strsep(&rest, "\n");
        if (terminal) {
            cli_say(args, "%s", line);
        } else {
            (void)fputs(line, args->out);
            (void)fputc('\n', args->out);
        }
    }
    (void)kb_free(text);
    (void)sch_free(parsed);
}

int cli_schema_get(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    struct cli_registry r = {c, arena};
    struct cli_schema_filter filter = {.subject = subject_of(args),
                                       .version = (int32_t)args->schema.version,
                                       .id = (int32_t)args->schema.id,
                                       .deleted = args->schema.deleted || args->schema.id != 0,
                                       .limit = 1,
                                       .with_dependencies = true};
    if (filter.id != 0 ? filter.subject != NULL || filter.version != 0 : filter.subject == NULL) {
        cli_error("give either a subject and its version, or --id. List: kvorum schema ls");
        return CLI_USAGE;
    }
    if (filter.id == 0 && filter.version == 0)
        filter.version = KC_REGISTRY_LATEST;
    const Kvorum__RegistryResponse *found = cli_registry_find(&r, filter);
    if (found == NULL)
        return cli_registry_fail(&r, "cannot get the schema");
    if (!args->json) {
        print_text(&r, found);
        return CLI_OK;
    }
    const Kvorum__RegistrySchema *s = found->schemas[0];
    json_t *o = version_json(s);
    (void)json_object_update_new(
        o, json_pack("{s:o, s:o, s:o?, s:o?}", "schema", cli_text_json(s->text), "references",
                     cli_schema_references_json(s), "metadata", cli_registry_object(s->metadata),
                     "rule_set", cli_registry_object(s->rule_set)));
    cli_json_print(args, o);
    return CLI_OK;
}

/* As in the REST API, only what is soft-deleted can be erased. So a version that an application
 * registers while the question is open is safe. */
static int check_erasable(const Kvorum__RegistryResponse *plan)
{
    for (size_t i = 0; i < plan->n_schemas; i++) {
        if (plan->schemas[i]->deleted)
            continue;
        cli_error("version %d is not soft-deleted. Run this command without --permanent first",
                  plan->schemas[i]->version);
        return CLI_FAILED;
    }
    return CLI_OK;
}

int cli_schema_rm(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    struct cli_registry r = {c, arena};
    bool permanent = args->schema.permanent;
    const struct cli_schema_filter filter = {.subject = subject_of(args),
                                             .version = (int32_t)args->schema.version,
                                             .deleted = permanent};
    const Kvorum__RegistryResponse *plan = cli_registry_find(&r, filter);
    if (plan == NULL)
        return cli_registry_fail(&r, "cannot delete");
    int code = permanent ? check_erasable(plan) : CLI_OK;
    if (code == CLI_OK && (!args->json || args->dry_run))
        print_versions(args, plan, "planned");
    if (code != CLI_OK || args->dry_run)
        return code;
    code = cli_confirm(
        args, "This deletes %zu version%s. %s", plan->n_schemas, CLI_PLURAL(plan->n_schemas),
        permanent ? "Records whose id no other version has can never be decoded again."
                  : "Existing records can still be decoded.");
    if (code != CLI_OK)
        return code;
    cli_client_renew(c);
    const Kvorum__RegistryResponse *done = cli_registry_remove(&r, filter.subject, filter.version,
                                                               permanent);
    if (done == NULL)
        return cli_registry_fail(&r, "cannot delete");
    const char *status = permanent ? "erased" : "deleted";
    if (args->json)
        print_versions(args, done, status);
    else
        cli_say(args, "%s %zu version%s", status, done->n_schemas, CLI_PLURAL(done->n_schemas));
    return CLI_OK;
}

static bool is_default(const char *value)
{
    return value != NULL && strcasecmp(value, "default") == 0;
}

static bool is_mode(const char *name)
{
    return is_default(name) || strcasecmp(name, "readwrite") == 0 ||
           strcasecmp(name, "readonly") == 0 || strcasecmp(name, "readonly_override") == 0 ||
           strcasecmp(name, "import") == 0;
}

static bool change_settings(struct cli_registry *r, const struct cli_args *args)
{
    const struct cli_schema_options *o = &args->schema;
    struct cli_registry_change change = {.subject = subject_of(args),
                                         .config = is_default(o->compatibility) ? "" : NULL,
                                         .mode = is_default(o->mode) ? "" : o->mode,
                                         .force = args->force};
    if (o->compatibility != NULL && change.config == NULL) {
        const struct cli_schema_level *level = cli_registry_level_named(r, o->compatibility);
        if (level == NULL)
            return false;
        change.config = kb_arena_printf(r->arena, "{\"compatibilityLevel\":\"%s\"}", level->name);
    }
    if (!args->dry_run)
        return cli_registry_configure(r, change) != NULL;
    return o->mode == NULL || is_mode(o->mode) ||
           cli_registry_refuse(
               r, KC_REGISTRY_INVALID_MODE,
               "The mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.") != NULL;
}

static bool has_level(const char *config)
{
    json_auto_t *o = cli_registry_object(config);
    return json_is_string(json_object_get(o, "compatibilityLevel"));
}

static void add_setting(json_t *rows, const char *name, const char *value, bool own, bool global)
{
    const char *inherited = global ? "global" : "default";
    (void)cli_row_add(rows, "{s:s, s:o, s:s}", "name", name, "value", cli_text_json(value),
                      "source", own ? "subject" : inherited);
}

int cli_schema_config(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_column columns[] = {{"NAME", "name"},
                                         {"VALUE", "value"},
                                         {"SOURCE", "source"},
                                         {"PLANNED", "planned", .hidden = !c->args->dry_run},
                                         {NULL}};
    const struct cli_args *args = c->args;
    struct cli_registry r = {c, arena};
    if ((args->schema.compatibility != NULL || args->schema.mode != NULL) &&
        !change_settings(&r, args))
        return cli_registry_fail(&r, "cannot change the settings");
    const Kvorum__RegistrySettings *s =
        cli_registry_configure(&r, (struct cli_registry_change){.subject = subject_of(args)});
    if (s == NULL)
        return cli_registry_fail(&r, "cannot read the settings");
    json_t *rows = json_array();
    const char *mode = cli_registry_mode(s);
    add_setting(rows, "compatibility", cli_registry_level(&r, s), has_level(s->config),
                has_level(s->global_config));
    add_setting(rows, "mode", mode, mode == s->mode, s->global_mode != NULL);
    if (args->dry_run) {
        (void)json_object_set_new(json_array_get(rows, 0), "planned",
                                  cli_text_json(args->schema.compatibility));
        (void)json_object_set_new(json_array_get(rows, 1), "planned",
                                  cli_text_json(args->schema.mode));
    }
    cli_list_print(args, "settings", columns, rows);
    return CLI_OK;
}
