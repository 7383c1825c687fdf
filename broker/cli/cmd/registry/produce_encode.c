/* kvorum produce --schema and --schema-key: JSON is encoded with a subject's schema. */
#include "broker/cli/cmd/records.h"
#include "broker/admin/registry/registry.h"
#include "broker/admin/report/client_text.h"
#include "proto/base/scoped.h"

struct encoder {
    const char *field;
    const char *choice; /* SUBJECT[:VERSION[:MESSAGE]]; NULL: the field stays as it is */
    struct sch_schema *schema;
    struct sch_target target;
    struct kb_buf bytes;
};

struct encoding {
    const struct cli_produce_style *plain;
    struct encoder key, value;
};

/* Cuts the text to its subject, which may contain colons. Returns where MESSAGE starts, or 0. */
static size_t split_choice(char *text, int32_t *ret_version)
{
    char *last = strrchr(text, ':');
    if (last == NULL)
        return 0;
    *last = '\0';
    if (cli_schema_version_parse(last + 1, ret_version))
        return 0;
    char *before = strrchr(text, ':');
    if (before == NULL || !cli_schema_version_parse(before + 1, ret_version)) {
        *last = ':';
        return 0;
    }
    *before = '\0';
    return (size_t)(last + 1 - text);
}

static int load(struct cli_registry *r, struct encoder *e)
{
    if (e->choice == NULL)
        return CLI_OK;
    char *subject = kb_strdup(e->choice);
    struct cli_schema_filter filter = {.subject = subject, .version = KC_REGISTRY_LATEST};
    const Kvorum__RegistrySchema *stored = NULL;
    size_t message_at = split_choice(subject, &filter.version);
    e->schema = cli_registry_load(r, filter, &stored);
    (void)kb_free(subject);
    if (e->schema == NULL)
        return cli_registry_fail(r, "cannot load the schema");
    if (message_at > 0 && sch_type_of(e->schema) != SCH_PROTOBUF) {
        cli_error("\"%s\" names a message, but only Protobuf schemas have messages", e->choice);
        return CLI_USAGE;
    }
    e->target = (struct sch_target){stored->id, message_at > 0 ? e->choice + message_at : NULL};
    return CLI_OK;
}

static int load_both(const struct cli_args *args, struct encoding *e)
{
    struct cli_client client;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct cli_registry r = {.client = &client, .arena = &arena};
    int code = cli_client_init(&client, args);
    if (code == CLI_OK)
        code = load(&r, &e->key);
    if (code == CLI_OK)
        code = load(&r, &e->value);
    cli_client_release(&client);
    return code;
}

/* line is 0 for the record of the command line. */
static bool encode(struct encoder *e, uint64_t line, struct kw_bytes *field)
{
    char *why = NULL;
    if (e->schema == NULL || field->data == NULL)
        return true;
    e->bytes.size = 0;
    if (sch_encode(e->schema, e->target, kw_bytes_view(*field), &e->bytes, &why)) {
        *field = kw_bytes_of(e->bytes.data, e->bytes.size);
        return true;
    }
    if (line == 0)
        cli_error("cannot encode the %s with %s: %s", e->field, e->choice, why);
    else
        cli_error("cannot encode the %s of line %" PRIu64
                  " with %s: %s. It and the following lines were not sent",
                  e->field, line, e->choice, why);
    (void)kb_free(why);
    return false;
}

static bool parse(void *arg, uint64_t number, struct cli_input_record *record)
{
    struct encoding *e = arg;
    uint64_t line = e->plain->one_record ? 0 : number;
    return e->plain->parse(e->plain->arg, number, record) && encode(&e->key, line, &record->key) &&
           encode(&e->value, line, &record->value);
}

int cli_produce_encoded(const struct cli_args *args, const struct cli_produce_style *plain)
{
    struct encoding e = {.plain = plain,
                         .key = {.field = "key", .choice = args->records.key_schema},
                         .value = {.field = "value", .choice = args->records.schema}};
    struct cli_produce_style style = *plain;
    style.parse = parse;
    style.arg = &e;
    int code = load_both(args, &e);
    if (code == CLI_OK)
        code = cli_produce_with(args, &style);
    (void)sch_free(e.key.schema);
    (void)sch_free(e.value.schema);
    kb_buf_release(&e.key.bytes);
    kb_buf_release(&e.value.bytes);
    return code;
}
