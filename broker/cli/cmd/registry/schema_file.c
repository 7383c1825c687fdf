/* kvorum schema add|check: the commands that read a schema from a file. */
#include "broker/cli/cmd/registry/schema.h"
#include "broker/admin/registry/candidate.h"
#include "broker/admin/util/files.h"
#include "proto/cluster/unpack.h"

/* Both Avro and JSON Schema are kept in .json files, and much of one is valid in the other. */
static const char *type_of_json(const char *path, const char *text)
{
    json_error_t error;
    json_auto_t *o = json_loads(text, JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL,
                                &error);
    const char *type = cli_json_text(o, "type");
    bool avro = strcmp(type, "record") == 0 || strcmp(type, "enum") == 0;
    bool json = strcmp(type, "object") == 0 || json_object_get(o, "$schema") != NULL;
    if (o == NULL)
        cli_error("%s:%d: invalid JSON: %s. Correct it, or give --type", path, error.line,
                  error.text);
    else if (!avro && !json)
        cli_error(
            "%s: \"type\" is not \"record\", \"enum\" or \"object\". Give --type avro or json",
            path);
    return avro ? "AVRO" : json ? "JSON" : NULL;
}

static bool read_type(const struct cli_args *args, Kvorum__RegistrySchema *s)
{
    const char *extension = strrchr(args->operands[1], '.');
    const char *name = args->schema.type;
    enum sch_type type = SCH_AVRO;
    if (name == NULL && extension != NULL && strcasecmp(extension, ".avsc") == 0)
        name = "AVRO";
    if (name == NULL && extension != NULL && strcasecmp(extension, ".proto") == 0)
        name = "PROTOBUF";
    if (name == NULL)
        name = type_of_json(args->operands[1], s->text);
    if (name == NULL)
        return false;
    if (!sch_type_parse(name, &type)) {
        cli_error("--type: \"%s\" is not avro, protobuf or json", name);
        return false;
    }
    s->type = kc_str(sch_type_name(type));
    return true;
}

/* NAME=SUBJECT[:VERSION]. The name may be a URL, and the subject may have colons. */
static void read_reference(struct cli_candidate *c, struct kb_arena *arena, const char *text)
{
    char *name = kb_arena_strndup(arena, text, strlen(text));
    char *subject = strrchr(name, '=');
    *subject++ = '\0';
    char *colon = strrchr(subject, ':');
    int32_t version = KC_REGISTRY_LATEST;
    if (colon != NULL && cli_schema_version_parse(colon + 1, &version))
        *colon = '\0';
    cli_candidate_refer(c, arena, name, subject, version);
}

static int with_file(struct cli_client *client, struct kb_arena *arena,
                     int (*run)(struct cli_registry *r, struct cli_candidate *c))
{
    const struct cli_args *args = client->args;
    struct cli_registry r = {client, arena};
    struct cli_candidate c;
    cli_candidate_init(&c);
    c.normalize = args->schema.normalize;
    c.schema.subject = kc_str(args->operands[0]);
    c.schema.text = cli_read_text(args->operands[1]);
    for (size_t i = 0; i < args->configs_count; i++)
        read_reference(&c, arena, args->configs[i]);
    cli_client_renew(client); /* standard input may have been slow */
    int code = c.schema.text != NULL && read_type(args, &c.schema) ? run(&r, &c) : CLI_USAGE;
    (void)kb_free(c.schema.text);
    cli_candidate_release(&c);
    return code;
}

static int fail(const struct cli_registry *r, const char *verb)
{
    int code = cli_registry_fail(
        r, kb_arena_printf(r->arena, "cannot %s %s", verb, r->client->args->operands[1]));
    return r->code == KC_REGISTRY_INVALID_SCHEMA ? CLI_USAGE : code;
}

static int refuse_conflicts(const struct cli_args *args, const struct cli_candidate *c)
{
    cli_error("cannot add %s: it is incompatible with %s at level %s", args->operands[1],
              c->schema.subject, c->level);
    for (size_t i = 0; i < json_array_size(c->conflicts); i++)
        cli_error("  %s", json_string_value(json_array_get(c->conflicts, i)));
    return CLI_FAILED;
}

static int add(struct cli_registry *r, struct cli_candidate *c)
{
    const struct cli_args *args = r->client->args;
    const Kvorum__RegistrySchema *s = cli_candidate_register(r, c);
    if (s == NULL && r->code != CLI_REGISTRY_INCOMPATIBLE)
        return fail(r, "add");
    if (s == NULL)
        return refuse_conflicts(args, c);
    if (args->json)
        cli_json_print(args, json_pack("{s:o, s:i, s:i, s:s}", "subject",
                                       cli_text_json(c->schema.subject), "version", s->version,
                                       "id", s->id, "status", c->added ? "added" : "exists"));
    else
        cli_say(args, "%s version %d of %s, with id %d", c->added ? "added" : "it is already",
                s->version, c->schema.subject, s->id);
    return CLI_OK;
}

static void print_verdict(const struct cli_args *args, const struct cli_candidate *c,
                          const Kvorum__RegistrySchema *same)
{
    const char *subject = c->schema.subject;
    size_t conflicts = json_array_size(c->conflicts);
    if (args->json)
        cli_json_print(args, json_pack("{s:o, s:b, s:o, s:O}", "subject", cli_text_json(subject),
                                       "compatible", conflicts == 0, "version",
                                       cli_known_json(same != NULL ? same->version : -1),
                                       "conflicts", c->conflicts));
    else if (same != NULL)
        cli_say(args, "it is already version %d of %s", same->version, subject);
    else if (c->compared == 0)
        cli_say(args, "valid, but not compared: %s has %s", subject,
                strcmp(c->level, "NONE") == 0 ? "the level NONE" : "no versions");
    else
        cli_say(args, "%scompatible with %s at level %s", conflicts > 0 ? "in" : "", subject,
                c->level);
    for (size_t i = 0; !args->json && i < conflicts; i++)
        cli_say(args, "  %s", json_string_value(json_array_get(c->conflicts, i)));
}

/* Without --version it predicts `add`, which accepts any version that is already there. */
static int check(struct cli_registry *r, struct cli_candidate *c)
{
    const struct cli_args *args = r->client->args;
    const Kvorum__RegistrySchema *same = NULL;
    if (args->schema.version == 0) {
        same = cli_candidate_look_up(r, c, false);
        if (same == NULL && cli_registry_status(r) != 404)
            return fail(r, "check");
    }
    if (same == NULL && !cli_candidate_check(r, c, (int32_t)args->schema.version))
        return fail(r, "check");
    if (args->dry_run && same == NULL)
        return json_array_size(c->conflicts) > 0
                   ? refuse_conflicts(args, c)
                   : cli_would(args, NULL, "add a version to %s", c->schema.subject);
    print_verdict(args, c, same);
    return json_array_size(c->conflicts) == 0 ? CLI_OK : CLI_UNHEALTHY;
}

int cli_schema_add(struct cli_client *c, struct kb_arena *arena)
{
    return with_file(c, arena, c->args->dry_run ? check : add);
}

int cli_schema_check(struct cli_client *c, struct kb_arena *arena)
{
    return with_file(c, arena, check);
}
