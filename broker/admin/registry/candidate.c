#include "broker/admin/registry/candidate.h"

#include "proto/base/assert.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"
#include "proto/cluster/unpack.h"

void cli_candidate_init(struct cli_candidate *c)
{
    *c = (struct cli_candidate){.schema = KVORUM__REGISTRY_SCHEMA__INIT, .conflicts = json_array()};
    cli_dependencies_init(&c->dependencies_);
}

void cli_candidate_release(struct cli_candidate *c)
{
    json_decref(c->conflicts);
    (void)sch_free(c->parsed_);
    cli_dependencies_release(&c->dependencies_);
}

void cli_candidate_refer(struct cli_candidate *c, struct kb_arena *arena, const char *name,
                         const char *subject, int32_t version)
{
    Kvorum__RegistryReference *to = kb_arena_new(arena, Kvorum__RegistryReference);
    kvorum__registry_reference__init(to);
    to->name = kc_str(name);
    to->subject = kc_str(subject);
    KC_SET(to, version, version);
    if (c->schema.references == NULL)
        c->schema.references = kb_arena_calloc(arena, KC_REGISTRY_REFERENCES_MAX, sizeof(void *));
    KB_ASSERT(c->schema.n_references < KC_REGISTRY_REFERENCES_MAX);
    c->schema.references[c->schema.n_references++] = to;
}

bool cli_candidate_copy_latest(struct cli_registry *r, struct cli_candidate *c)
{
    const struct cli_schema_filter filter = {
        .subject = c->schema.subject, .version = KC_REGISTRY_LATEST, .with_text = true};
    const Kvorum__RegistryResponse *found = cli_registry_find(r, filter);
    if (found == NULL && cli_registry_status(r) == 404)
        (void)cli_registry_refuse(r, KC_REGISTRY_INVALID_SCHEMA,
                                  "Invalid schema: a subject's first version needs \"schema\"");
    if (found == NULL)
        return false;
    c->schema.type = found->schemas[0]->type;
    c->schema.text = found->schemas[0]->text;
    c->schema.references = found->schemas[0]->references;
    c->schema.n_references = found->schemas[0]->n_references;
    c->as_latest = true;
    return true;
}

/* ---- parsing ---- */

static bool parse(struct cli_registry *r, struct cli_candidate *c, unsigned flags)
{
    if (c->normalize)
        flags |= CLI_PARSE_SKIPS_MAP_ENTRIES |
                 (c->from_java ? CLI_PARSE_SKIPS_DESCRIPTOR_ENTRIES : 0);
    (void)sch_free(c->parsed_);
    c->parsed_ = cli_dependencies_parse(r, &c->dependencies_, &c->schema, flags);
    return c->parsed_ != NULL;
}

static bool parse_as_new(struct cli_registry *r, struct cli_candidate *c,
                         const Kvorum__RegistrySettings *settings)
{
    if (!cli_dependencies_resolve(r, &c->dependencies_, &c->schema))
        return false;
    json_t *config = cli_registry_config(settings);
    bool validates = !json_is_false(json_object_get(config, "validateNewSchemas"));
    json_decref(config);
    if (validates && parse(r, c, CLI_PARSE_STRICT))
        return true;
    const char *mistake = r->message;
    if (!parse(r, c, CLI_PARSE_STRICT | CLI_PARSE_ALLOWS_MISTAKES))
        return false;
    if (validates)
        (void)cli_registry_refuse(
            r, KC_REGISTRY_INVALID_SCHEMA,
            "%s. To accept this, set \"validateNewSchemas\" to false in the subject's config",
            mistake);
    return !validates;
}

/* ---- looking up ---- */

static bool has_references_of(const Kvorum__RegistrySchema *s, const Kvorum__RegistrySchema *other)
{
    bool found = true;
    for (size_t i = 0; found && i < other->n_references; i++) {
        const Kvorum__RegistryReference *a = other->references[i];
        found = false;
        for (size_t k = 0; !found && k < s->n_references; k++) {
            const Kvorum__RegistryReference *b = s->references[k];
            found = a->version == b->version &&
                    kw_str_equal(kw_str_of(a->name), kw_str_of(b->name)) &&
                    kw_str_equal(kw_str_of(a->subject), kw_str_of(b->subject));
        }
    }
    return found;
}

static bool has_same_references(const Kvorum__RegistrySchema *a, const Kvorum__RegistrySchema *b)
{
    return has_references_of(a, b) && has_references_of(b, a);
}

static bool is_absent_or_equal(const char *sent, const char *stored)
{
    json_auto_t *a = cli_registry_object(sent);
    json_auto_t *b = cli_registry_object(stored);
    return a == NULL || json_equal(a, b) || json_object_size(a) + json_object_size(b) == 0;
}

static bool matches_besides_text(const Kvorum__RegistrySchema *sent,
                                 const Kvorum__RegistrySchema *stored)
{
    return strcmp(sent->type, stored->type) == 0 && (!sent->has_id || sent->id == stored->id) &&
           (!sent->has_version || sent->version == stored->version) &&
           is_absent_or_equal(sent->metadata, stored->metadata) &&
           is_absent_or_equal(sent->rule_set, stored->rule_set);
}

/* These two return false if the search cannot go on. They set *ret only for a match. */
static bool find_text(struct cli_registry *r, const struct cli_candidate *c, const char *text,
                      bool deleted, const Kvorum__RegistrySchema **ret)
{
    const struct cli_schema_filter filter = {.subject = c->schema.subject,
                                             .version = c->as_latest ? KC_REGISTRY_LATEST : 0,
                                             .text = text,
                                             .deleted = deleted,
                                             .with_text = true,
                                             .may_be_empty = true};
    const Kvorum__RegistryResponse *found = cli_registry_find(r, filter);
    for (size_t i = 0; found != NULL && i < found->n_schemas; i++) {
        if (matches_besides_text(&c->schema, found->schemas[i]) &&
            has_same_references(&c->schema, found->schemas[i]))
            *ret = found->schemas[i];
    }
    return found != NULL;
}

/* The usual case, whose cost does not grow with the subject. It also finds an inherited schema that
 * does not parse. Without a match, the candidate is parsed, unless it is an invalid import. */
static bool match_text(struct cli_registry *r, struct cli_candidate *c, bool deleted,
                       const Kvorum__RegistrySchema **ret)
{
    if (!cli_dependencies_resolve(r, &c->dependencies_, &c->schema))
        return false;
    bool valid = parse(r, c, 0);
    if (strlen(c->schema.text) > SCH_TEXT_BYTES_MAX && !valid)
        return false;
    /* Who asks for normalizing writes records for the normalized text, and not for the sent one. */
    bool as_sent = !c->normalize || !valid;
    if (as_sent && !find_text(r, c, c->schema.text, deleted, ret))
        return false;
    if (*ret != NULL || !valid)
        return *ret != NULL || c->schema.has_id;
    char *text = sch_print(c->parsed_, c->normalize ? SCH_NORMALIZED : SCH_STORED);
    bool ok = (as_sent && strcmp(text, c->schema.text) == 0) || find_text(r, c, text, deleted, ret);
    (void)kb_free(text);
    return ok;
}

enum likeness { DIFFERENT, SAME_MEANING, SAME_SPELLING };

static uint64_t outline_of(const struct sch_schema *parsed)
{
    char *text = sch_print(parsed, SCH_IDENTITY);
    uint64_t outline = sch_outline(sch_type_of(parsed), kb_view_str(text));
    (void)kb_free(text);
    return outline;
}

/* A cheap test of whether a stored version can equal the candidate. Most versions fail it, and so
 * need not be parsed. */
static bool may_match(const struct cli_candidate *c, uint64_t outline,
                      const Kvorum__RegistrySchema *stored)
{
    enum sch_type type = sch_type_of(c->parsed_);
    /* Java's Avro serializer sends the referenced types within the schema. */
    bool is_inlined = c->schema.n_references == 0 && type == SCH_AVRO;
    if (!matches_besides_text(&c->schema, stored) ||
        (!is_inlined && !has_same_references(&c->schema, stored)))
        return false;
    uint64_t other = outline != 0 ? sch_outline(type, kb_view_str(stored->text)) : 0;
    return other == 0 || other == outline;
}

static enum likeness likeness_of(struct cli_history *h, const struct cli_candidate *c,
                                 const Kvorum__RegistrySchema *stored, bool as_earlier)
{
    struct sch_schema *old = cli_history_parse(h, stored, as_earlier ? CLI_PARSE_FOR_RECORDS : 0);
    enum likeness likeness = DIFFERENT;
    if (old != NULL && sch_same(c->parsed_, old, as_earlier ? SCH_ROUNDED : SCH_IDENTITY)) {
        char *sent = sch_print(c->parsed_, c->normalize ? SCH_NORMALIZED : SCH_CANONICAL);
        char *kept = sch_print(old, SCH_CANONICAL);
        likeness = strcmp(sent, kept) == 0 ? SAME_SPELLING : SAME_MEANING;
        (void)kb_free(sent);
        (void)kb_free(kept);
    }
    (void)sch_free(old);
    return likeness;
}

static const Kvorum__RegistrySchema *copy_of(struct cli_registry *r,
                                             const Kvorum__RegistrySchema *s)
{
    KB_SCOPED_BUF bytes = {0};
    ProtobufCMessage *copy = NULL;
    size_t size = kc_pack(&bytes, &s->base);
    (void)kc_unpack(s->base.descriptor, r->arena, kb_view_of(bytes.data, size), size, &copy);
    return copy != NULL ? (const Kvorum__RegistrySchema *)copy
                        : cli_registry_refuse(r, KC_REGISTRY_UNAVAILABLE, "Out of memory");
}

/* Finds the stored version that means the same as the candidate. Another registry keeps two
 * spellings of a schema as two versions, and other schemas refer to one of them. So the closest
 * spelling wins, and of equally close ones the newest. Sets *ret only if there is a match, and
 * returns false if a lookup fails. */
static bool match_meaning(struct cli_registry *r, struct cli_candidate *c, bool deleted,
                          bool as_earlier, const Kvorum__RegistrySchema **ret)
{
    const struct cli_schema_filter filter = {.subject = c->schema.subject,
                                             .version = c->as_latest ? KC_REGISTRY_LATEST : 0,
                                             .like = &c->schema,
                                             .deleted = deleted,
                                             .may_be_empty = true};
    if (c->parsed_ == NULL)
        return true;
    const uint64_t outline = outline_of(c->parsed_);
    const Kvorum__RegistrySchema *stored = NULL;
    enum likeness closest = DIFFERENT;
    struct cli_history h;
    cli_history_init(&h, r, &c->dependencies_, filter);
    while (closest != SAME_SPELLING && (stored = cli_history_next(&h)) != NULL) {
        enum likeness likeness = may_match(c, outline, stored)
                                     ? likeness_of(&h, c, stored, as_earlier)
                                     : DIFFERENT;
        if (likeness > closest) {
            closest = likeness;
            *ret = copy_of(r, stored);
            h.failed = *ret == NULL;
        }
    }
    cli_history_release(&h);
    return !h.failed;
}

const Kvorum__RegistrySchema *cli_candidate_look_up(struct cli_registry *r, struct cli_candidate *c,
                                                    bool deleted)
{
    const struct cli_schema_filter last = {
        .subject = c->schema.subject, .version = KC_REGISTRY_LATEST, .deleted = deleted};
    const Kvorum__RegistrySchema *same = NULL;
    if (!match_text(r, c, deleted, &same) || same != NULL)
        return same;
    const Kvorum__RegistryResponse *head = cli_registry_find(r, last);
    if (head == NULL || !match_meaning(r, c, deleted, false, &same))
        return NULL;
    /* Release 0.6.0 stored a serializer's map entries as map<>, up to 0.7.0 normalizing rounded
     * numbers, and up to 0.10.0 a descriptor could lose options. A producer that may not register
     * must still find that version. One that registers gets a new one, which every client reads
     * alike. */
    if (same == NULL && (head->highest_legacy_id > 0 || strcmp(c->schema.type, "AVRO") != 0) &&
        !match_meaning(r, c, deleted, true, &same))
        return NULL;
    return same != NULL ? same : cli_registry_refuse(r, KC_REGISTRY_NO_SCHEMA, "Schema not found");
}

/* ---- checking ---- */

static void compare(struct cli_registry *r, struct cli_candidate *c, struct cli_history *h,
                    const Kvorum__RegistrySchema *stored, int direction)
{
    struct sch_schema *old = cli_history_parse(h, stored, 0);
    if (h->failed)
        return;
    json_auto_t *messages = json_array();
    if (old == NULL)
        (void)json_array_append_new(messages, cli_text_json(r->message));
    else if (!sch_compatible(c->parsed_, old, (enum sch_direction)direction, messages))
        KB_ASSERT(json_array_size(messages) > 0);
    for (size_t i = 0; i < json_array_size(messages); i++)
        (void)json_array_append_new(c->conflicts,
                                    json_sprintf("version %d: %s", stored->version,
                                                 json_string_value(json_array_get(messages, i))));
    c->compared++;
    (void)sch_free(old);
}

/* Checks the candidate's compatibility with one version. With version 0, checks the versions that
 * the compatibility level covers, from the newest back to the first one that conflicts. */
static bool check_against(struct cli_registry *r, struct cli_candidate *c, int32_t version,
                          const Kvorum__RegistrySettings *settings)
{
    c->level = cli_registry_level(r, settings);
    c->compared = 0;
    const struct cli_schema_level *level = cli_registry_level_named(r, c->level);
    if (level == NULL || !parse_as_new(r, c, settings))
        return false;
    const struct cli_schema_filter filter = {
        .subject = c->schema.subject,
        .version = version == 0 && !level->transitive ? KC_REGISTRY_LATEST : version,
        .may_be_empty = version <= 0};
    const Kvorum__RegistrySchema *stored = NULL;
    struct cli_history h;
    cli_history_init(&h, r, &c->dependencies_, filter);
    while (level->direction != 0 && json_array_size(c->conflicts) == 0 &&
           (stored = cli_history_next(&h)) != NULL)
        compare(r, c, &h, stored, level->direction);
    cli_history_release(&h);
    return !h.failed;
}

/* Fetches the subject's settings and changed_at, together with the given live version. With version
 * 0, the response has the latest version, if there is any. */
static const Kvorum__RegistryResponse *head_of(struct cli_registry *r,
                                               const struct cli_candidate *c, int32_t version)
{
    return cli_registry_find(
        r, (struct cli_schema_filter){.subject = c->schema.subject,
                                      .version = version != 0 ? version : KC_REGISTRY_LATEST,
                                      .with_text = true,
                                      .may_be_empty = version <= 0});
}

bool cli_candidate_check(struct cli_registry *r, struct cli_candidate *c, int32_t version)
{
    const Kvorum__RegistryResponse *head = head_of(r, c, version);
    return head != NULL && check_against(r, c, version, head->settings);
}

/* ---- registering ---- */

/* Clients match the first words. */
static void *refuse_conflicts(struct cli_registry *r, const struct cli_candidate *c)
{
    KB_SCOPED_BUF list = {0};
    for (size_t i = 0; i < json_array_size(c->conflicts); i++)
        kb_buf_printf(&list, "%s%s", i > 0 ? "; " : "",
                      json_string_value(json_array_get(c->conflicts, i)));
    (void)cli_registry_refuse(r, CLI_REGISTRY_INCOMPATIBLE,
                              "Schema being registered is incompatible with an earlier schema for "
                              "subject \"%s\" at level %s: %.*s",
                              c->schema.subject, c->level, (int)list.size, (const char *)list.data);
    return NULL;
}

/* In the arena, or NULL. Records exist for an imported id, so its text stays as it is. */
static char *text_to_store(struct cli_registry *r, const struct cli_candidate *c,
                           const Kvorum__RegistrySettings *settings)
{
    if (c->schema.has_id)
        return c->schema.text;
    json_auto_t *config = cli_registry_config(settings);
    bool normalize = c->normalize || json_is_true(json_object_get(config, "normalize"));
    char *text = sch_print(c->parsed_, normalize ? SCH_NORMALIZED : SCH_STORED);
    char *kept = kb_arena_strndup(r->arena, text, strlen(text));
    (void)kb_free(text);
    return kept;
}

/* Without a number, the broker would return an older version with these contents. */
static bool number_as_next(struct cli_registry *r, Kvorum__RegistrySchema *schema)
{
    const struct cli_schema_filter filter = {.subject = schema->subject,
                                             .version = KC_REGISTRY_LATEST,
                                             .deleted = true,
                                             .may_be_empty = true};
    const Kvorum__RegistryResponse *last = cli_registry_find(r, filter);
    if (last != NULL && last->n_schemas > 0 && last->schemas[0]->version < INT32_MAX) {
        KC_SET(schema, version, last->schemas[0]->version + 1);
    }
    return last != NULL;
}

static const Kvorum__RegistrySchema *store(struct cli_registry *r, struct cli_candidate *c,
                                           const Kvorum__RegistryResponse *head)
{
    Kvorum__RegistryRequest request = KVORUM__REGISTRY_REQUEST__INIT;
    Kvorum__RegistryAdd add = KVORUM__REGISTRY_ADD__INIT;
    Kvorum__RegistrySchema schema = c->schema;
    schema.text = text_to_store(r, c, head->settings);
    if (c->as_latest && !schema.has_version && !number_as_next(r, &schema))
        return NULL;
    /* Serializers send neither, and must not drop a rule that encrypts a field. */
    if (head->n_schemas > 0 && !schema.has_id) {
        const Kvorum__RegistrySchema *latest = head->schemas[0];
        schema.metadata = schema.metadata != NULL ? schema.metadata : latest->metadata;
        schema.rule_set = schema.rule_set != NULL ? schema.rule_set : latest->rule_set;
    }
    add.schema = &schema;
    KC_SET(&add, changed_at, head->changed_at);
    request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_ADD;
    request.add = &add;
    const Kvorum__RegistryResponse *response = cli_registry_send(r, &request);
    if (response == NULL)
        return NULL;
    if (response->n_schemas == 0)
        return cli_registry_refuse(r, KC_REGISTRY_UNAVAILABLE, "The response is incomplete");
    schema.id = response->schemas[0]->id;
    schema.version = response->schemas[0]->version;
    *response->schemas[0] = schema;
    c->added = true;
    return response->schemas[0];
}

static const Kvorum__RegistrySchema *try_to_register(struct cli_registry *r,
                                                     struct cli_candidate *c)
{
    /* The subject's changed_at is read first, so that a change during any later read makes the
     * write stale. */
    const Kvorum__RegistryResponse *head = head_of(r, c, 0);
    const Kvorum__RegistrySchema *same = NULL;
    if (head == NULL || !match_meaning(r, c, false, false, &same))
        return NULL;
    if (same != NULL)
        return same;
    /* An import is not checked. The broker takes an id only in that mode. */
    if (!c->schema.has_id && !check_against(r, c, 0, head->settings))
        return NULL;
    return json_array_size(c->conflicts) > 0 ? refuse_conflicts(r, c) : store(r, c, head);
}

const Kvorum__RegistrySchema *cli_candidate_register(struct cli_registry *r,
                                                     struct cli_candidate *c)
{
    const Kvorum__RegistrySchema *version = NULL;
    if (!match_text(r, c, false, &version) || version != NULL)
        return version;
    const uint64_t deadline_ms = r->client->deadline_ms;
    /* The broker refuses a write if the subject has changed since the check. */
    do {
        version = try_to_register(r, c);
        if (version != NULL || r->code != KC_REGISTRY_STALE)
            return version;
    } while (cli_now_ms() < deadline_ms);
    return cli_registry_refuse(r, KC_REGISTRY_UNAVAILABLE,
                               "Others keep changing subject '%s'. Try again", c->schema.subject);
}
