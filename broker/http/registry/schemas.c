/* The routes under /schemas, /subjects and /compatibility. */
#include "broker/http/registry/private.h"
#include "broker/http/registry/registry.h"

enum { INVALID_RULES = 42210 };

/* ---- one schema ---- */

static json_t *guid_json(const Kvorum__RegistrySchema *s)
{
    struct kb_uuid guid;
    char text[KC_GUID_TEXT_SIZE];
    if (!kc_guid_of(s, &guid))
        return NULL;
    kc_guid_format(&guid, text);
    return json_string(text);
}

static json_t *version_json(const Kvorum__RegistrySchema *s)
{
    return json_pack("{s:o, s:i, s:i, s:o*, s:o*, s:o*, s:o*, s:o*, s:o, s:o*}", "subject",
                     cli_text_json(s->subject), "version", s->version, "id", s->id, "guid",
                     guid_json(s), "schemaType",
                     strcmp(s->type, "AVRO") != 0 ? cli_text_json(s->type) : NULL, "references",
                     s->n_references > 0 ? cli_schema_references_json(s) : NULL, "metadata",
                     cli_registry_object(s->metadata), "ruleSet", cli_registry_object(s->rule_set),
                     "schema", cli_text_json(s->text), "deleted", s->deleted ? json_true() : NULL);
}

/* Takes the object, which may be NULL. */
static json_t *without_version(json_t *o)
{
    static const char *const of_version[] = {"subject", "version", "id", "deleted"};
    for (size_t i = 0; i < sizeof(of_version) / sizeof(of_version[0]); i++)
        (void)json_object_del(o, of_version[i]);
    return o;
}

json_t *http_registry_id_json(const Kvorum__RegistrySchema *s)
{
    return without_version(version_json(s));
}

bool http_registry_reformats(const json_t *params, const Kvorum__RegistrySchema *s)
{
    const char *format = cli_json_text(params, "format");
    return (strcmp(s->type, "PROTOBUF") == 0 && strcasecmp(format, "serialized") == 0) ||
           (strcmp(s->type, "AVRO") == 0 && strcasecmp(format, "resolved") == 0 &&
            s->n_references > 0);
}

/* An inherited schema that does not parse is served as it is stored. */
static json_t *formatted_json(struct http_rest *q, const Kvorum__RegistrySchema *s)
{
    if (!http_registry_reformats(q->params, s))
        return version_json(s);
    /* A user may have the right to a referenced schema by its subject, and not by its id alone. */
    const struct cli_schema_filter filter = {
        .subject = s->subject, .version = s->version, .id = s->id};
    struct sch_schema *parsed = cli_registry_load(q->registry, filter, NULL);
    /* The schema may parse later, once a lost reference has been imported. */
    q->is_unique |= parsed == NULL;
    if (parsed == NULL)
        return q->registry->code == KC_REGISTRY_INVALID_SCHEMA ? version_json(s) : NULL;
    char *text = sch_print(parsed, sch_type_of(parsed) == SCH_AVRO ? SCH_RESOLVED : SCH_SERIALIZED);
    json_t *o = version_json(s); /* the GUID is that of the stored text */
    (void)json_object_set_new(o, "schema", cli_text_json(text));
    (void)kb_free(text);
    (void)sch_free(parsed);
    return o;
}

static struct cli_schema_filter filter_of(const struct http_rest *q)
{
    return (struct cli_schema_filter){.subject = q->subject,
                                      .version = q->version,
                                      .id = q->id,
                                      .guid = q->guid,
                                      .subject_prefix = http_rest_prefix(q),
                                      .deleted = http_rest_flag(q, "deleted")};
}

json_t *http_rest_get(struct http_rest *q)
{
    struct cli_schema_filter filter = filter_of(q);
    bool by_contents = q->id != 0 || q->guid != NULL;
    filter.deleted |= by_contents;
    filter.with_text = true;
    filter.limit = 1;
    const Kvorum__RegistryResponse *found = cli_registry_find(q->registry, filter);
    json_t *o = found != NULL ? formatted_json(q, found->schemas[0]) : NULL;
    return by_contents ? without_version(o) : o;
}

json_t *http_rest_get_text(struct http_rest *q)
{
    json_auto_t *o = http_rest_get(q);
    return json_incref(json_object_get(o, "schema"));
}

json_t *http_rest_look_up(struct http_rest *q, struct cli_candidate *c)
{
    /* The request's id and version are ignored, because they may be those of another subject. */
    c->schema.has_id = c->schema.has_version = false;
    const Kvorum__RegistrySchema *s = cli_candidate_look_up(q->registry, c,
                                                            http_rest_flag(q, "deleted"));
    return s != NULL ? formatted_json(q, s) : NULL;
}

/* Every serializer that meets such a rule fails. */
static bool has_untyped_rule(const json_t *rule_set)
{
    static const char *const lists[] = {"migrationRules", "domainRules", "encodingRules"};
    for (size_t k = 0; k < sizeof(lists) / sizeof(lists[0]); k++) {
        const json_t *list = json_object_get(rule_set, lists[k]);
        for (size_t i = 0; i < json_array_size(list); i++) {
            if (!json_is_string(json_object_get(json_array_get(list, i), "type")))
                return true;
        }
    }
    return false;
}

json_t *http_rest_register(struct http_rest *q, struct cli_candidate *c)
{
    if (!c->schema.has_id && has_untyped_rule(json_object_get(q->body, "ruleSet")))
        return cli_registry_refuse(q->registry, INVALID_RULES,
                                   "Invalid ruleSet: each rule needs a \"type\"");
    c->as_latest = c->schema.version == KC_REGISTRY_LATEST && !c->schema.has_id;
    c->normalize &= !c->schema.has_id;
    if (*c->schema.text == '\0' && !cli_candidate_copy_latest(q->registry, c))
        return NULL;
    const Kvorum__RegistrySchema *s = cli_candidate_register(q->registry, c);
    json_t *o = s != NULL ? formatted_json(q, s) : NULL;
    (void)json_object_del(o, "subject");
    /* A client that sends a descriptor in base64 caches this text, and cannot parse source. */
    if (strcmp(c->schema.type, "PROTOBUF") == 0 && strpbrk(c->schema.text, ";{") == NULL)
        (void)json_object_set_new(o, "schema", json_string(c->schema.text));
    return o;
}

json_t *http_rest_check(struct http_rest *q, struct cli_candidate *c)
{
    if (!cli_candidate_check(q->registry, c, q->version)) {
        if (q->registry->code != KC_REGISTRY_INVALID_SCHEMA || !http_rest_flag(q, "verbose"))
            return NULL;
        (void)json_array_append_new(c->conflicts, cli_text_json(q->registry->message));
    }
    return json_pack("{s:b, s:O*}", "is_compatible", json_array_size(c->conflicts) == 0, "messages",
                     http_rest_flag(q, "verbose") ? c->conflicts : NULL);
}

json_t *http_rest_delete(struct http_rest *q)
{
    const Kvorum__RegistryResponse *deleted =
        cli_registry_remove(q->registry, q->subject, q->version, http_rest_flag(q, "permanent"));
    if (deleted == NULL)
        return NULL;
    if (q->version != 0)
        return json_integer(deleted->n_schemas > 0 ? deleted->schemas[0]->version : q->version);
    json_t *list = json_array();
    for (size_t i = 0; i < deleted->n_schemas; i++)
        (void)json_array_append_new(list, json_integer(deleted->schemas[i]->version));
    return list;
}

/* ---- lists ---- */

typedef json_t *item_fn(const Kvorum__RegistrySchema *s);

/* Returns the requested page of a list. Takes ownership of `items`, which lacks the first `skipped`
 * items of the list. */
static json_t *page_of(const struct http_rest *q, json_t *items, size_t skipped)
{
    json_t *page = json_array();
    size_t end = q->limit < 0 ? SIZE_MAX : (size_t)(q->offset + q->limit);
    for (size_t i = (size_t)q->offset; i < end && i - skipped < json_array_size(items); i++)
        (void)json_array_append(page, json_array_get(items, i - skipped));
    json_decref(items);
    return page;
}

static bool lists_only_deleted(const struct http_rest *q)
{
    return http_rest_flag(q, "deletedOnly") || http_rest_flag(q, "deleted_only"); /* Python's */
}

/* Adjacent versions that give equal items count as one, which is deleted if all of them are. */
static json_t *list(struct http_rest *q, struct cli_schema_filter filter, item_fn *item_of)
{
    bool only_deleted = lists_only_deleted(q);
    bool with_deleted = filter.deleted || only_deleted;
    filter.deleted = with_deleted || filter.id != 0; /* an id outlives its versions */
    /* If each version yields exactly one item, the leader of _schemas can select the page. */
    if (filter.id == 0 && !only_deleted) {
        filter.skip = (uint32_t)q->offset;
        filter.limit = q->limit < 0 ? 0 : (uint32_t)(q->offset + (q->limit > 0 ? q->limit : 1));
    }
    const Kvorum__RegistryResponse *found = cli_registry_find(q->registry, filter);
    if (found == NULL)
        return NULL;
    json_t *items = json_array();
    json_t *item = NULL;
    bool live = false;
    for (size_t i = 0; i <= found->n_schemas; i++) {
        json_t *next = i < found->n_schemas ? item_of(found->schemas[i]) : NULL;
        if (item != NULL && !json_equal(item, next)) {
            if (live ? !only_deleted : with_deleted)
                (void)json_array_append(items, item);
            live = false;
        }
        live |= next != NULL && !found->schemas[i]->deleted;
        json_decref(item);
        item = next;
    }
    return page_of(q, items, found->skipped);
}

static json_t *subject_json(const Kvorum__RegistrySchema *s)
{
    return cli_text_json(s->subject);
}

json_t *http_rest_subjects(struct http_rest *q)
{
    struct cli_schema_filter filter = filter_of(q);
    if (q->id == 0 && !lists_only_deleted(q))
        filter.version = KC_REGISTRY_LATEST;
    return list(q, filter, subject_json);
}

static json_t *number_json(const Kvorum__RegistrySchema *s)
{
    return json_integer(s->version);
}

json_t *http_rest_versions(struct http_rest *q)
{
    return list(q, filter_of(q), number_json);
}

json_t *http_rest_schemas(struct http_rest *q)
{
    struct cli_schema_filter filter = filter_of(q);
    filter.version = http_rest_flag(q, "latestOnly") ? KC_REGISTRY_LATEST : 0;
    filter.with_text = true;
    return list(q, filter, version_json);
}

static json_t *use_json(const Kvorum__RegistrySchema *s)
{
    return json_pack("{s:o, s:i}", "subject", cli_text_json(s->subject), "version", s->version);
}

json_t *http_rest_uses(struct http_rest *q)
{
    return list(q, filter_of(q), use_json);
}

static int compare_ids(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a;
    int32_t y = *(const int32_t *)b;
    return (x > y) - (x < y);
}

json_t *http_rest_referrers(struct http_rest *q)
{
    struct cli_schema_filter filter = filter_of(q);
    filter.referenced_by = true;
    const Kvorum__RegistryResponse *found = cli_registry_find(q->registry, filter);
    if (found == NULL)
        return NULL;
    int32_t *ids = kb_new_array(int32_t, found->n_schemas);
    json_t *items = json_array();
    for (size_t i = 0; i < found->n_schemas; i++)
        ids[i] = found->schemas[i]->id;
    qsort(ids, found->n_schemas, sizeof(*ids), compare_ids);
    for (size_t i = 0; i < found->n_schemas; i++) {
        if (i == 0 || ids[i] != ids[i - 1])
            (void)json_array_append_new(items, json_integer(ids[i]));
    }
    (void)kb_free(ids);
    return page_of(q, items, 0);
}
