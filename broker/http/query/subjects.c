/* The schema registry's subjects, their versions, and one schema. */
#include "broker/admin/registry/registry.h"
#include "broker/http/query/private.h"
#include "broker/http/query/reader.h"
#include "proto/base/scoped.h"

typedef json_t *view_fn(struct cli_registry *r, const Kvorum__RegistryResponse *found);

static int show(const struct cli_args *args, struct cli_schema_filter filter, view_fn *view)
{
    struct cli_client client;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct cli_registry r = {.client = &client, .arena = &arena};
    int code = cli_client_init(&client, args);
    const Kvorum__RegistryResponse *found = code == CLI_OK ? cli_registry_find(&r, filter) : NULL;
    if (found != NULL)
        cli_json_print(args, view(&r, found));
    else if (code == CLI_OK)
        code = cli_registry_fail(&r, "cannot read the schemas");
    cli_client_release(&client);
    return code;
}

static json_t *version_json(const Kvorum__RegistrySchema *s)
{
    return json_pack("{s:o, s:i, s:i, s:o, s:b}", "subject", cli_text_json(s->subject), "version",
                     s->version, "id", s->id, "type", cli_text_json(s->type), "deleted",
                     s->deleted);
}

static json_t *versions_json(const Kvorum__RegistryResponse *found)
{
    json_t *list = json_array();
    for (size_t i = 0; i < found->n_schemas; i++)
        (void)json_array_append_new(list, version_json(found->schemas[i]));
    return list;
}

static json_t *subjects_json(struct cli_registry *r, const Kvorum__RegistryResponse *found)
{
    return json_pack("{s:o}", "subjects", versions_json(found));
}

int http_query_subjects(const struct cli_args *args, const json_t *params)
{
    int64_t id = 0;
    if (!http_param_number(params, "id", 1, INT32_MAX, &id))
        return CLI_USAGE;
    const struct cli_schema_filter filter = {.subject_prefix = http_param(params, "prefix"),
                                             .id = (int32_t)id,
                                             .deleted = id > 0,
                                             .version = id > 0 ? 0 : KC_REGISTRY_LATEST};
    return show(args, filter, subjects_json);
}

static json_t *subject_json(struct cli_registry *r, const Kvorum__RegistryResponse *found)
{
    return json_pack("{s:o, s:o, s:o}", "versions", versions_json(found), "compatibility",
                     cli_text_json(cli_registry_level(r, found->settings)), "mode",
                     cli_text_json(cli_registry_mode(found->settings)));
}

int http_query_subject(const struct cli_args *args, const json_t *params)
{
    const struct cli_schema_filter filter = {.subject = http_param(params, "name"),
                                             .deleted = true};
    if (filter.subject != NULL)
        return show(args, filter, subject_json);
    cli_error("the parameter \"name\" is missing");
    return CLI_USAGE;
}

/* Another registry may have stored a schema that does not parse. It is shown as it is. */
static json_t *schema_json(struct cli_registry *r, const Kvorum__RegistryResponse *found)
{
    const Kvorum__RegistrySchema *s = found->schemas[0];
    struct sch_schema *parsed = cli_registry_parse(r, s, found, 0);
    char *pretty = parsed != NULL ? sch_print(parsed, SCH_PRETTY) : NULL;
    json_t *o = version_json(s);
    (void)json_object_set_new(o, "schema",
                              cli_str_json(kw_str_of(parsed != NULL ? pretty : s->text)));
    (void)json_object_set_new(o, "parse_error", cli_text_json(parsed != NULL ? NULL : r->message));
    (void)json_object_set_new(o, "references", cli_schema_references_json(s));
    (void)kb_free(pretty);
    (void)sch_free(parsed);
    return o;
}

int http_query_schema(const struct cli_args *args, const json_t *params)
{
    int64_t id = 0;
    int64_t version = 0;
    if (!http_param_number(params, "id", 1, INT32_MAX, &id) ||
        !http_param_number(params, "version", 1, INT32_MAX, &version))
        return CLI_USAGE;
    const struct cli_schema_filter filter = {.subject = http_param(params, "subject"),
                                             .version = (int32_t)version,
                                             .id = (int32_t)id,
                                             .limit = 1,
                                             .deleted = true,
                                             .with_dependencies = true};
    if (id > 0 || (filter.subject != NULL && version > 0))
        return show(args, filter, schema_json);
    cli_error("give an \"id\", or a \"subject\" and a \"version\"");
    return CLI_USAGE;
}
