/* kvorum schema verify: what in _schemas will not work as it did with its writer. */
#include "broker/cli/cmd/registry/schema.h"
#include "broker/admin/registry/history.h"

struct report {
    json_t *problems;
    size_t versions;
};

/* subject and s may be NULL. */
static void add(struct report *report, const char *subject, const Kvorum__RegistrySchema *s,
                const char *text)
{
    (void)cli_row_add(report->problems, "{s:o, s:o, s:o, s:o}", "subject", cli_text_json(subject),
                      "version", cli_known_json(s != NULL ? s->version : -1), "id",
                      cli_known_json(s != NULL ? s->id : -1), "problem", cli_text_json(text));
}

/* Verifies one version. Its problems are added in reverse order, because the caller goes from the
 * newest version to the oldest and then reverses the list. */
static void verify_version(struct cli_registry *r, struct cli_history *h,
                           const Kvorum__RegistrySchema *s, bool is_latest, struct report *report)
{
    struct sch_schema *parsed = cli_history_parse(h, s, CLI_PARSE_FOR_RECORDS);
    report->versions++;
    if (parsed == NULL) {
        add(report, s->subject, s,
            kb_arena_printf(r->arena,
                            "It is served only as stored, and cannot be decoded or compared. %s",
                            r->message));
        return;
    }
    struct sch_schema *strict = is_latest ? cli_history_parse(h, s, CLI_PARSE_STRICT) : NULL;
    if (is_latest && strict == NULL)
        add(report, s->subject, s,
            kb_arena_printf(r->arena, "Its next version must correct this. %s", r->message));
    if (sch_warning(parsed) != NULL)
        add(report, s->subject, s, sch_warning(parsed));
    (void)sch_free(strict);
    (void)sch_free(parsed);
}

/* Verifies soft-deleted versions too, because records that use them outlive the deletion. */
static int verify_subject(struct cli_registry *r, struct cli_dependencies *d, const char *subject,
                          struct report *report)
{
    const struct cli_schema_filter filter = {
        .subject = subject, .deleted = true, .may_be_empty = true};
    struct report reversed = {.problems = json_array()};
    const Kvorum__RegistrySchema *s = NULL;
    bool had_live = false;
    struct cli_history h;
    cli_history_init(&h, r, d, filter);
    for (cli_client_renew(r->client); (s = cli_history_next(&h)) != NULL;
         cli_client_renew(r->client)) {
        verify_version(r, &h, s, !had_live && !s->deleted, &reversed);
        had_live |= !s->deleted;
    }
    for (size_t i = json_array_size(reversed.problems); i-- > 0;)
        (void)json_array_append(report->problems, json_array_get(reversed.problems, i));
    report->versions += reversed.versions;
    json_decref(reversed.problems);
    cli_history_release(&h);
    return h.failed ? cli_registry_fail(r, "cannot read the schemas") : CLI_OK;
}

static int verify_settings(struct cli_registry *r, struct report *report)
{
    Kvorum__RegistryRequest request = KVORUM__REGISTRY_REQUEST__INIT;
    request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_SURVEY;
    const Kvorum__RegistryResponse *survey = cli_registry_send(r, &request);
    if (survey == NULL)
        return cli_registry_fail(r, "cannot read the settings");
    for (size_t i = 0; i < survey->n_problems; i++)
        add(report, survey->problems[i]->subject, NULL, survey->problems[i]->text);
    if (survey->more)
        add(report, NULL, NULL, "There are too many problems with settings to list them all");
    return CLI_OK;
}

int cli_schema_verify(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_column columns[] = {{"SUBJECT", "subject"},
                                         {">VERSION", "version"},
                                         {">ID", "id"},
                                         {"PROBLEM", "problem"},
                                         {NULL}};
    struct cli_registry r = {c, arena};
    const Kvorum__RegistryResponse *subjects = cli_registry_find(
        &r, (struct cli_schema_filter){.version = KC_REGISTRY_LATEST, .deleted = true});
    if (subjects == NULL)
        return cli_registry_fail(&r, "cannot list schemas");
    struct report report = {.problems = json_array()};
    int code = verify_settings(&r, &report);
    struct cli_dependencies dependencies;
    cli_dependencies_init(&dependencies);
    for (size_t i = 0; code == CLI_OK && i < subjects->n_schemas; i++)
        code = verify_subject(&r, &dependencies, subjects->schemas[i]->subject, &report);
    cli_dependencies_release(&dependencies);
    size_t count = json_array_size(report.problems);
    if (code == CLI_OK && (count > 0 || c->args->json))
        cli_report_print(c->args, "problems", columns,
                         json_pack("{s:O, s:I}", "problems", report.problems, "versions",
                                   (json_int_t)report.versions));
    if (code == CLI_OK && !c->args->json && !c->args->no_headers)
        cli_say(c->args, "checked the %zu version%s that you may read: %zu problem%s",
                report.versions, CLI_PLURAL(report.versions), count, CLI_PLURAL(count));
    json_decref(report.problems);
    return code == CLI_OK && count > 0 ? CLI_UNHEALTHY : code;
}
