#include "broker/http/registry/input.h"

#include <event2/http.h>
#include <stdlib.h>

#include "proto/cluster/unpack.h"

/* Empty at the end of the path. */
static struct kw_str next_segment(const char **path)
{
    const char *start = *path + strspn(*path, "/");
    *path = start + strcspn(start, "/");
    return (struct kw_str){.data = start, .size = (int32_t)(*path - start)};
}

bool http_rest_matches(const char *pattern, const char *path)
{
    for (;;) {
        struct kw_str wanted = next_segment(&pattern);
        struct kw_str given = next_segment(&path);
        if (wanted.size == 0 || given.size == 0)
            return wanted.size == given.size;
        if (kw_str_is(wanted, "*"))
            return true;
        if (wanted.size > 1 && !kw_str_equal(wanted, given))
            return false;
    }
}

/* Clients may name the default context, which is the only one. */
static const char *without_context(const char *subject)
{
    return strncmp(subject, ":.:", 3) == 0 ? subject + 3 : subject;
}

/* In the arena. Empty unless it is UTF-8 without NUL. */
static const char *decode(struct kb_arena *arena, struct kw_str segment)
{
    size_t size = 0;
    char *text = evhttp_uridecode(kb_arena_printf(arena, "%.*s", CLI_STR(segment)), 0, &size);
    json_auto_t *valid = text != NULL && strlen(text) == size ? json_string(text) : NULL;
    const char *kept = valid != NULL ? kb_arena_strndup(arena, text, size) : "";
    free(text);
    return kept;
}

/* Returns q, or NULL. */
static struct http_rest *read_segment(struct http_rest *q, char kind, const char *text)
{
    int64_t id = q->id;
    if (kind == 'S')
        q->subject = without_context(text);
    if (kind == 'S' && *q->subject == '\0')
        return cli_registry_refuse(q->registry, KC_REGISTRY_INVALID_SUBJECT,
                                   "A subject must be a name in UTF-8");
    if (kind == 'V' && !cli_schema_version_parse(text, &q->version))
        return cli_registry_refuse(q->registry, KC_REGISTRY_INVALID_VERSION,
                                   "The specified version '%s' is not a valid version id. Use a "
                                   "number from 1 to %d, or \"latest\"",
                                   text, INT32_MAX);
    if (kind == 'N' && !cli_parse_number(text, 1, INT32_MAX, &id))
        return cli_registry_refuse(q->registry, KC_REGISTRY_NO_SCHEMA, "Schema %s not found", text);
    q->id = (int32_t)id;
    if (kind == 'G') {
        struct kb_uuid *guid = kb_arena_new(q->registry->arena, struct kb_uuid);
        if (guid == NULL || !kc_guid_parse(text, guid))
            return cli_registry_refuse(q->registry, KC_REGISTRY_NO_SCHEMA, "Schema %s not found",
                                       text);
        q->guid = guid;
    }
    return q;
}

bool http_rest_read_path(struct http_rest *q, const char *pattern, const char *path)
{
    while (*pattern != '\0') {
        struct kw_str wanted = next_segment(&pattern);
        struct kw_str given = next_segment(&path);
        if (wanted.size == 1 &&
            read_segment(q, wanted.data[0], decode(q->registry->arena, given)) == NULL)
            return false;
    }
    return true;
}

bool http_rest_read_body(struct http_rest *q, const char *text)
{
    json_error_t error;
    q->body = json_loads(strncmp(text, "\xef\xbb\xbf", 3) == 0 ? text + 3 : text, 0, &error);
    if (!json_is_object(q->body))
        (void)cli_registry_refuse(q->registry, HTTP_BADREQUEST, "The body is not a JSON object: %s",
                                  q->body == NULL ? error.text : "it is an array");
    return json_is_object(q->body);
}

char *http_rest_object_text(struct http_rest *q, const json_t *value)
{
    char *text = json_is_object(value) ? json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    char *kept = text != NULL ? kb_arena_strndup(q->registry->arena, text, strlen(text)) : NULL;
    free(text);
    return kept;
}

static bool is_absent_or(const json_t *object, const char *key, json_type type)
{
    const json_t *value = json_object_get(object, key);
    return value == NULL || json_is_null(value) || json_typeof(value) == type;
}

/* Clients send 0 or -1 for "none". */
static bool read_number(const json_t *object, const char *key, int32_t *ret)
{
    const json_t *value = json_object_get(object, key);
    int64_t number = json_integer_value(value);
    bool valid = json_is_string(value)
                     ? cli_parse_number(json_string_value(value), -1, INT32_MAX, &number)
                     : is_absent_or(object, key, JSON_INTEGER);
    if (!valid || number < -1 || number > INT32_MAX)
        return false;
    *ret = (int32_t)number;
    return true;
}

/* These two return NULL, or what is wrong. */
static const char *read_references(struct http_rest *q, struct cli_candidate *c)
{
    const json_t *list = json_object_get(q->body, "references");
    _Static_assert(KC_REGISTRY_REFERENCES_MAX == 1000, "the message states the limit");
    if (!is_absent_or(q->body, "references", JSON_ARRAY) ||
        json_array_size(list) > KC_REGISTRY_REFERENCES_MAX)
        return "\"references\" must be an array of at most 1000 objects";
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *to = json_array_get(list, i);
        const char *name = cli_json_text(to, "name");
        const char *subject = without_context(cli_json_text(to, "subject"));
        int32_t version = 0;
        if (*name == '\0' || *subject == '\0' || !read_number(to, "version", &version) ||
            version == 0)
            return "each reference needs \"name\", \"subject\" and \"version\"";
        cli_candidate_refer(c, q->registry->arena, name, subject, version);
    }
    return NULL;
}

static const char *read_members(struct http_rest *q, Kvorum__RegistrySchema *s)
{
    enum sch_type type = SCH_AVRO;
    s->subject = kc_str(q->subject);
    s->text = kc_str(cli_json_text(q->body, "schema"));
    bool amends = json_is_object(json_object_get(q->body, "metadata")) ||
                  json_is_object(json_object_get(q->body, "ruleSet"));
    if (*s->text == '\0' && !(amends && is_absent_or(q->body, "schema", JSON_STRING)))
        return "\"schema\" must be a string that holds the schema's text";
    if (!is_absent_or(q->body, "schemaType", JSON_STRING) ||
        !sch_type_parse(cli_json_text(q->body, "schemaType"), &type))
        return "\"schemaType\" must be AVRO, PROTOBUF or JSON";
    if (!read_number(q->body, "id", &s->id) || !read_number(q->body, "version", &s->version))
        return "\"id\" and \"version\" must be numbers from 1 to 2147483647";
    if (!is_absent_or(q->body, "metadata", JSON_OBJECT) ||
        !is_absent_or(q->body, "ruleSet", JSON_OBJECT))
        return "\"metadata\" and \"ruleSet\" must be objects";
    s->type = kc_str(sch_type_name(type));
    s->metadata = http_rest_object_text(q, json_object_get(q->body, "metadata"));
    s->rule_set = http_rest_object_text(q, json_object_get(q->body, "ruleSet"));
    s->has_id = s->id > 0;
    s->has_version = s->version > 0;
    return NULL;
}

bool http_rest_read_schema(struct http_rest *q, struct cli_candidate *c)
{
    const char *why = read_members(q, &c->schema);
    if (why == NULL)
        why = read_references(q, c);
    if (why != NULL)
        (void)cli_registry_refuse(q->registry, KC_REGISTRY_INVALID_SCHEMA, "Invalid schema: %s",
                                  why);
    c->normalize = http_rest_flag(q, "normalize");
    c->from_java = q->from_java;
    return why == NULL;
}

bool http_rest_flag(const struct http_rest *q, const char *name)
{
    return strcasecmp(cli_json_text(q->params, name), "true") == 0; /* Python sends True */
}

const char *http_rest_prefix(const struct http_rest *q)
{
    const char *prefix = cli_json_text(q->params, "subjectPrefix");
    prefix = strncmp(prefix, ":*:", 3) == 0 ? prefix + 3 : without_context(prefix);
    return *prefix != '\0' ? prefix : NULL;
}

static bool read_param(const struct http_rest *q, const char *name, int64_t min, int64_t *ret)
{
    const char *text = cli_json_text(q->params, name);
    return *text == '\0' || cli_parse_number(text, min, INT32_MAX, ret);
}

bool http_rest_read_page(struct http_rest *q)
{
    q->limit = -1;
    if (read_param(q, "offset", 0, &q->offset) && read_param(q, "limit", -1, &q->limit))
        return true;
    (void)cli_registry_refuse(q->registry, HTTP_BADREQUEST,
                              "offset and limit must be counts. A limit of -1 is all");
    return false;
}
