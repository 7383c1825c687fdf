/* Parses a schema together with the schemas that it refers to. */
#include "broker/admin/registry/registry.h"

struct closure {
    const Kvorum__RegistryResponse *found;
    json_t *names; /* a set, which also ends a cycle */
    struct sch_reference list[SCH_REFERENCES_MAX];
    size_t count;
};

static const Kvorum__RegistrySchema *target_of(const struct closure *c,
                                               const Kvorum__RegistryReference *to)
{
    for (size_t i = 0; i < c->found->n_dependencies; i++) {
        const Kvorum__RegistrySchema *s = c->found->dependencies[i];
        if (s->version == to->version && s->subject != NULL && s->text != NULL &&
            strcmp(s->subject, to->subject) == 0)
            return s;
    }
    return NULL;
}

/* Lists each reference after those that it needs. Returns c, or NULL.
 * NOLINTNEXTLINE(misc-no-recursion): SCH_REFERENCES_MAX bounds it */
static struct closure *gather(struct cli_registry *r, struct closure *c,
                              const Kvorum__RegistrySchema *s)
{
    for (size_t i = 0; i < s->n_references; i++) {
        const Kvorum__RegistryReference *to = s->references[i];
        if (to->name == NULL || to->subject == NULL || json_object_get(c->names, to->name) != NULL)
            continue;
        const Kvorum__RegistrySchema *target = target_of(c, to);
        if (target == NULL)
            return cli_registry_refuse(r, KC_REGISTRY_INVALID_SCHEMA,
                                       "Invalid schema: it refers to version %d of subject '%s', "
                                       "which does not exist",
                                       to->version, to->subject);
        if (json_object_size(c->names) == SCH_REFERENCES_MAX ||
            json_object_set_new_nocheck(c->names, to->name, json_true()) < 0)
            return cli_registry_refuse(r, KC_REGISTRY_INVALID_SCHEMA,
                                       "Invalid schema: it depends on more than %d others",
                                       SCH_REFERENCES_MAX);
        if (gather(r, c, target) == NULL)
            return NULL;
        c->list[c->count++] = (struct sch_reference){to->name, kb_view_str(target->text)};
    }
    return c;
}

struct sch_schema *cli_registry_parse(struct cli_registry *r, const Kvorum__RegistrySchema *s,
                                      const Kvorum__RegistryResponse *found, unsigned flags)
{
    struct sch_source source = {
        .text = kb_view_str(s->text),
        .strict = flags & CLI_PARSE_STRICT,
        .skips_map_entries = flags & CLI_PARSE_SKIPS_MAP_ENTRIES,
        .skips_descriptor_entries = flags & CLI_PARSE_SKIPS_DESCRIPTOR_ENTRIES,
        .allows_mistakes = flags & CLI_PARSE_ALLOWS_MISTAKES,
        .counts_maps = (flags & CLI_PARSE_FOR_RECORDS) && s->id <= found->highest_legacy_id};
    if (!sch_type_parse(s->type, &source.type))
        return cli_registry_refuse(r, KC_REGISTRY_INVALID_SCHEMA,
                                   "Invalid schema type '%s'. Use AVRO, PROTOBUF or JSON", s->type);
    struct closure c = {.found = found, .names = json_object()};
    struct sch_schema *parsed = NULL;
    char *why = NULL;
    if (gather(r, &c, s) != NULL) {
        source.references = c.list;
        source.reference_count = c.count;
        parsed = sch_parse(&source, &why);
    }
    if (why != NULL)
        (void)cli_registry_refuse(r, KC_REGISTRY_INVALID_SCHEMA, "Invalid schema of type %s: %s",
                                  s->type, why);
    (void)kb_free(why);
    json_decref(c.names);
    return parsed;
}

struct sch_schema *cli_registry_load(struct cli_registry *r, struct cli_schema_filter filter,
                                     const Kvorum__RegistrySchema **ret_stored)
{
    if (filter.subject == NULL && filter.guid == NULL && filter.id <= 0)
        return cli_registry_refuse(r, KC_REGISTRY_NO_SCHEMA, "Schema %d not found", filter.id);
    filter.deleted |= filter.id != 0 || filter.guid != NULL;
    filter.with_dependencies = true;
    filter.limit = 1;
    const Kvorum__RegistryResponse *found = cli_registry_find(r, filter);
    if (found == NULL)
        return NULL;
    struct sch_schema *parsed = cli_registry_parse(r, found->schemas[0], found,
                                                   CLI_PARSE_FOR_RECORDS);
    if (parsed != NULL && ret_stored != NULL)
        *ret_stored = found->schemas[0];
    return parsed;
}
