#include "broker/schema/avro/avro.h"

#include <ctype.h>
#include <strings.h>

#include "proto/base/map.h"

struct parser {
    struct sch_walk *w;
    struct avro_schema *schema;
    json_t *names;        /* indexes of schema->types, by full name */
    json_t *root;         /* of the document */
    json_t *definitions;  /* [JSON, enclosing namespace] by full name; NULL until it is needed */
    struct kb_map parsed; /* types by the address of their JSON */
    size_t document;
    bool strict;
};

static const struct avro_type *parse_type(struct parser *p, json_t *json, const char *space);

const char *sch_avro_kind_name(enum avro_kind kind)
{
    static const char names[][8] = {"null",   "boolean", "int",    "long",   "float",
                                    "double", "bytes",   "string", "record", "enum",
                                    "fixed",  "array",   "map",    "union"};
    return names[kind];
}

enum avro_kind sch_avro_kind(const char *name)
{
    enum avro_kind kind = AVRO_NULL;
    while (kind < AVRO_UNION && strcmp(name, sch_avro_kind_name(kind)) != 0)
        kind++;
    return strcmp(name, "error") == 0 ? AVRO_RECORD : kind;
}

const struct avro_member *sch_avro_member(const struct avro_type *type, const char *name)
{
    const json_t *index = json_object_get(type->indexes, name);
    return index != NULL ? &type->members[json_integer_value(index)] : NULL;
}

static char *qualify(const char *name, const char *space)
{
    if (strchr(name, '.') == NULL && *space != '\0')
        return kb_asprintf("%s.%s", space, name);
    return kb_strdup(name + strspn(name, "."));
}

static const struct avro_type *find_named(const struct parser *p, const char *full_name)
{
    const json_t *index = json_object_get(p->names, full_name);
    return index != NULL ? p->schema->types[json_integer_value(index)] : NULL;
}

/* Java also allows letters beyond ASCII. */
static bool check_name(struct parser *p, const char *name)
{
    bool valid = !isdigit((unsigned char)*name);
    for (const unsigned char *c = (const unsigned char *)name; *c != '\0'; c++)
        valid = valid && (isalnum(*c) || *c == '_' || *c > 0x7f);
    if (*name == '\0' || (p->strict && !valid))
        return sch_fail(
            p->w,
            "the name \"%.80s\" must start with a letter or _, and have only letters, digits and _",
            name);
    return true;
}

static bool check_aliases(struct parser *p, const json_t *aliases, size_t space_bytes)
{
    bool ok = aliases == NULL || json_is_array(aliases);
    for (size_t i = 0; ok && i < json_array_size(aliases); i++) {
        const char *alias = sch_text(json_array_get(aliases, i));
        ok = alias != NULL && *alias != '\0' &&
             sch_count_element(p->w, space_bytes + strlen(alias));
    }
    return ok || sch_expected(p->w, "an array of names in \"aliases\"", aliases);
}

/* A new string, or NULL. */
static char *full_name_of(const json_t *json, const char *space)
{
    const char *name = sch_text(json_object_get(json, "name"));
    const char *own = sch_text(json_object_get(json, "namespace"));
    return name != NULL ? qualify(name, own != NULL ? own + strspn(own, ".") : space) : NULL;
}

/* `type` is the schema's newest. */
static bool define(struct parser *p, struct avro_type *type, const char *space)
{
    char *name = full_name_of(type->json, space);
    const json_t *aliases = json_object_get(type->json, "aliases");
    if (name == NULL)
        return sch_fail(p->w, "the %s has no \"name\"", type->name);
    (void)kb_free(type->full_name);
    type->full_name = name;
    (void)kb_map_put(&p->parsed, (uintptr_t)type->json, type);
    const char *dot = strrchr(type->full_name, '.');
    type->name = dot != NULL ? dot + 1 : type->full_name;
    type->space = kb_strndup(type->full_name, dot != NULL ? (size_t)(dot - type->full_name) : 0);
    if (!sch_count_element(p->w, strlen(type->full_name)) || !check_name(p, type->name) ||
        !check_aliases(p, aliases, strlen(type->space)))
        return false;
    /* Two references may each contain a type that they share. */
    const struct avro_type *earlier = find_named(p, type->full_name);
    if ((earlier != NULL && earlier->document == p->document) ||
        sch_avro_kind(type->full_name) <= AVRO_STRING)
        return sch_fail(p->w, "the type %s is already defined", type->full_name);
    (void)json_object_set_new(p->names, type->full_name,
                              json_integer((json_int_t)p->schema->type_count - 1));
    type->aliases = aliases != NULL ? json_object() : NULL;
    for (size_t i = 0; i < json_array_size(aliases); i++) {
        char *alias = qualify(sch_text(json_array_get(aliases, i)), type->space);
        (void)json_object_set_new(type->aliases, alias, json_true());
        (void)kb_free(alias);
    }
    if (p->w->path.size == 0)
        sch_push(p->w, type->name);
    return true;
}

static bool parse_field(struct parser *p, struct avro_member *field, const char *space)
{
    const json_t *order = json_object_get(field->json, "order");
    const char *word = sch_text(order) != NULL ? sch_text(order) : "";
    size_t mark = sch_push(p->w, field->name);
    if (order != NULL && strcasecmp(word, "ascending") != 0 &&
        strcasecmp(word, "descending") != 0 && strcasecmp(word, "ignore") != 0)
        return sch_expected(p->w, "ascending, descending or ignore in \"order\"", order);
    if (check_aliases(p, json_object_get(field->json, "aliases"), 0))
        field->type = parse_type(p, json_object_get(field->json, "type"), space);
    sch_pop(p->w, mark);
    return field->type != NULL;
}

static bool parse_member(struct parser *p, enum avro_kind kind, struct avro_member *m,
                         const char *space)
{
    if (kind == AVRO_UNION) {
        if (json_is_array(m->json))
            return sch_fail(p->w, "a union cannot directly contain a union");
        m->type = parse_type(p, m->json, space);
        m->name = m->type != NULL ? m->type->full_name : NULL;
        return m->type != NULL;
    }
    m->name = sch_text(kind == AVRO_ENUM ? m->json : json_object_get(m->json, "name"));
    if (m->name == NULL)
        return sch_expected(p->w, kind == AVRO_ENUM ? "a symbol" : "a field with a \"name\"",
                            m->json);
    return sch_count_element(p->w, strlen(m->name)) && check_name(p, m->name) &&
           (kind == AVRO_ENUM || parse_field(p, m, space));
}

static bool parse_members(struct parser *p, struct avro_type *type, const char *key,
                          const char *space)
{
    const json_t *list = key != NULL ? json_object_get(type->json, key) : type->json;
    if (key != NULL && !json_is_array(list))
        return sch_fail(p->w, "%s has no array \"%s\"", type->name, key);
    type->count = json_array_size(list);
    type->members = kb_new_array(struct avro_member, type->count);
    type->indexes = json_object();
    for (size_t i = 0; i < type->count; i++) {
        struct avro_member *m = &type->members[i];
        m->json = json_array_get(list, i);
        if (!parse_member(p, type->kind, m, space))
            return false;
        if (sch_avro_member(type, m->name) != NULL)
            return sch_fail(p->w, "the %s has %s twice", sch_avro_kind_name(type->kind), m->name);
        (void)json_object_set_new(type->indexes, m->name, json_integer((json_int_t)i));
    }
    return true;
}

static bool parse_body(struct parser *p, struct avro_type *type, const char *space)
{
    const json_t *size = json_object_get(type->json, "size");
    const json_t *fallback = json_object_get(type->json, "default");
    const char *key = type->kind == AVRO_MAP ? "values" : "items";
    switch (type->kind) {
    case AVRO_RECORD:
        return define(p, type, space) && parse_members(p, type, "fields", type->space);
    case AVRO_ENUM:
        return define(p, type, space) && parse_members(p, type, "symbols", space) &&
               (!p->strict || !json_is_string(fallback) ||
                sch_avro_member(type, sch_text(fallback)) != NULL ||
                sch_expected(p->w, "one of the symbols as the enum's default", fallback));
    case AVRO_FIXED:
        type->count = (size_t)json_integer_value(size);
        return define(p, type, space) &&
               ((json_is_integer(size) && type->count <= INT32_MAX) ||
                sch_expected(p->w, "a number of bytes in \"size\"", size));
    case AVRO_ARRAY:
    case AVRO_MAP:
        if (json_object_get(type->json, key) == NULL)
            return sch_fail(p->w, "the %s has no \"%s\"", type->name, key);
        type->items = parse_type(p, json_object_get(type->json, key), space);
        return type->items != NULL;
    case AVRO_UNION:
        return parse_members(p, type, NULL, space);
    default:
        return true;
    }
}

static void list_definitions(struct parser *p, json_t *json, const char *space)
{
    const char *word = sch_text(json_object_get(json, "type"));
    enum avro_kind kind = word != NULL ? sch_avro_kind(word) : AVRO_UNION;
    for (size_t i = 0; i < json_array_size(json); i++)
        list_definitions(p, json_array_get(json, i), space);
    if (kind == AVRO_ARRAY || kind == AVRO_MAP)
        list_definitions(p, json_object_get(json, kind == AVRO_MAP ? "values" : "items"), space);
    char *name = kind >= AVRO_RECORD && kind <= AVRO_FIXED ? full_name_of(json, space) : NULL;
    if (name != NULL && sch_count_element(p->w, strlen(name))) {
        const json_t *fields = kind == AVRO_RECORD ? json_object_get(json, "fields") : NULL;
        char *dot = strrchr(name, '.');
        (void)json_object_set_new(p->definitions, name, json_pack("[Os]", json, space));
        *(dot != NULL ? dot : name) = '\0';
        for (size_t i = 0; i < json_array_size(fields); i++)
            list_definitions(p, json_object_get(json_array_get(fields, i), "type"), name);
    }
    (void)kb_free(name);
}

/* Java accepts a type that is used before its definition. */
static const struct avro_type *parse_ahead(struct parser *p, const char *full_name)
{
    if (p->definitions == NULL) {
        p->definitions = json_object();
        list_definitions(p, p->root, "");
    }
    const json_t *found = json_object_get(p->definitions, full_name);
    return found != NULL
               ? parse_type(p, json_array_get(found, 0), sch_text(json_array_get(found, 1)))
               : NULL;
}

static const struct avro_type *resolve(struct parser *p, const char *name, const char *space)
{
    char *full_name = qualify(name, space);
    const struct avro_type *type = *name != '.' ? find_named(p, full_name) : NULL;
    if (type == NULL)
        type = find_named(p, name);
    if (type == NULL && *name != '.')
        type = parse_ahead(p, full_name);
    if (type == NULL && sch_avro_kind(name) != AVRO_UNION)
        sch_fail(p->w, "this type must be an object of its own: {\"type\": \"%s\", ...}", name);
    else if (type == NULL)
        sch_fail(p->w, "the type \"%.200s\" is not defined in the schema or by a reference", name);
    (void)kb_free(full_name);
    return type;
}

static const struct avro_type *parse_type(struct parser *p, json_t *json, const char *space)
{
    enum avro_kind kind = AVRO_UNION;
    if (!sch_count_element(p->w, 0))
        return NULL;
    if (kb_map_get(&p->parsed, (uintptr_t)json) != NULL)
        return kb_map_get(&p->parsed, (uintptr_t)json);
    if (!json_is_array(json)) {
        const json_t *name = json_is_object(json) ? json_object_get(json, "type") : json;
        if (sch_text(name) == NULL) {
            sch_expected(p->w, "a type's name in \"type\"", name);
            return NULL;
        }
        kind = sch_avro_kind(sch_text(name));
        if (kind == AVRO_UNION || (kind > AVRO_STRING && name == json))
            return resolve(p, sch_text(name), space);
    }
    struct avro_schema *s = p->schema;
    struct avro_type *type = kb_new(struct avro_type);
    *type = (struct avro_type){.kind = kind, .json = json, .document = p->document};
    type->name = type->full_name = kb_strdup(sch_avro_kind_name(kind));
    kb_array_reserve(s->types, s->type_count, s->type_capacity);
    s->types[s->type_count++] = type;
    bool nests = kind == AVRO_RECORD || kind == AVRO_ARRAY || kind == AVRO_MAP;
    if (nests && !sch_descend(p->w))
        return NULL;
    size_t mark = p->w->path.size;
    bool ok = parse_body(p, type, space);
    sch_pop(p->w, mark);
    p->w->depth -= nests;
    return ok ? type : NULL;
}

static const struct avro_type *parse_document(struct parser *p, struct kb_view text)
{
    json_t *json = sch_json_load(p->w, text, SCH_AS_SCHEMA, NULL);
    p->root = json;
    json_decref(p->definitions);
    p->definitions = NULL;
    return json_array_append_new(p->schema->documents, json) == 0 ? parse_type(p, json, "") : NULL;
}

/* After parsing, because a default may be of a record that contains the field. */
static void check_defaults(struct sch_walk *w, const struct avro_type *record)
{
    for (size_t i = 0; i < record->count && w->why == NULL; i++) {
        json_t *value = json_object_get(record->members[i].json, "default");
        size_t mark = sch_push(w, record->name);
        sch_push(w, record->members[i].name);
        sch_push(w, "default");
        if (value != NULL)
            (void)sch_avro_check_default(w, record->members[i].type, value);
        sch_pop(w, mark);
    }
}

static void *parse(struct sch_walk *w, const struct sch_source *source)
{
    struct avro_schema *s = kb_new(struct avro_schema);
    struct parser p = {.w = w, .schema = s, .names = json_object()};
    s->documents = json_array();
    for (size_t i = 0; i < source->reference_count && w->why == NULL; i++) {
        size_t mark = sch_push(w, source->references[i].name);
        p.document = i + 1;
        (void)parse_document(&p, source->references[i].text);
        sch_pop(w, mark);
    }
    size_t first_own = s->type_count;
    p.document = 0;
    p.strict = source->strict;
    if (w->why == NULL)
        s->root = parse_document(&p, source->text);
    for (size_t i = first_own; i < s->type_count && p.strict; i++)
        if (s->types[i]->kind == AVRO_RECORD)
            check_defaults(w, s->types[i]);
    json_decref(p.names);
    json_decref(p.definitions);
    kb_map_release(&p.parsed);
    return s;
}

static void destroy(void *schema)
{
    struct avro_schema *s = schema;
    for (size_t i = 0; i < s->type_count; i++) {
        struct avro_type *type = s->types[i];
        json_decref(type->aliases);
        json_decref(type->indexes);
        (void)kb_free(type->full_name);
        (void)kb_free(type->space);
        (void)kb_free(type->members);
        (void)kb_free(type);
    }
    json_decref(s->documents);
    (void)kb_free(s->types);
    (void)kb_free(s);
}

const struct sch_format sch_avro = {
    "AVRO", parse, destroy, sch_avro_print, sch_avro_compare, sch_avro_decode, sch_avro_encode,
};
