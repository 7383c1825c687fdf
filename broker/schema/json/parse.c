/* Checks a JSON Schema's keywords, and resolves each $ref among the given documents. */
#include "broker/schema/json/json.h"
#include "broker/schema/numbers.h"
#include "proto/base/scoped.h"

enum shape {
    ANYTHING,
    BOOLEAN,
    NUMBER,
    BOUND,
    COUNT,
    STRING,
    ARRAY,
    NAMES,
    TYPES,
    NODE,
    NODES,
    NODE_OR_NODES,
    NODE_MAP,
    DEPENDENCIES,
    DEFINITIONS
};

static const char *const shape_names[] = {
    [BOOLEAN] = "true or false",
    [NUMBER] = "a number",
    [BOUND] = "a number",
    [COUNT] = "an integer of 0 or more",
    [STRING] = "a string",
    [ARRAY] = "an array",
    [NAMES] = "an array of names",
    [TYPES] = "null, boolean, integer, number, string, array or object",
    [NODE] = "a schema",
    [NODES] = "an array of schemas",
    [NODE_OR_NODES] = "a schema",
    [NODE_MAP] = "an object of schemas",
    [DEPENDENCIES] = "an object",
    [DEFINITIONS] = "an object of schemas",
};

static const struct keyword {
    char name[24];
    enum shape shape;
} keywords[] = {
    {"type", TYPES},
    {"properties", NODE_MAP},
    {"required", NAMES},
    {"$ref", STRING},
    {"items", NODE_OR_NODES},
    {"enum", ARRAY},
    {"const", ANYTHING},
    {"additionalProperties", NODE},
    {"patternProperties", NODE_MAP},
    {"propertyNames", NODE},
    {"unevaluatedProperties", NODE},
    {"maxProperties", COUNT},
    {"minProperties", COUNT},
    {"dependencies", DEPENDENCIES},
    {"dependentRequired", DEPENDENCIES},
    {"dependentSchemas", NODE_MAP},
    {"prefixItems", NODES},
    {"additionalItems", NODE},
    {"unevaluatedItems", NODE},
    {"contains", NODE},
    {"maxContains", COUNT},
    {"minContains", COUNT},
    {"maxItems", COUNT},
    {"minItems", COUNT},
    {"uniqueItems", BOOLEAN},
    {"maxLength", COUNT},
    {"minLength", COUNT},
    {"pattern", STRING},
    {"maximum", NUMBER},
    {"minimum", NUMBER},
    {"exclusiveMaximum", BOUND},
    {"exclusiveMinimum", BOUND},
    {"multipleOf", NUMBER},
    {"allOf", NODES},
    {"anyOf", NODES},
    {"oneOf", NODES},
    {"not", NODE},
    {"if", NODE},
    {"then", NODE},
    {"else", NODE},
    {"definitions", DEFINITIONS},
    {"$defs", DEFINITIONS},
};

struct scope {
    const char *base; /* the URL against which a $ref is resolved */
    json_t *resource; /* where "#" leads */
    bool modern;      /* since draft 2019-09, the keywords beside a $ref count */
    bool strict;
};

struct visited {
    json_t *node;
    struct scope scope;
    bool is_alias;
    bool is_definition; /* a definition counts only if a $ref leads to it */
    bool is_used;
    size_t end; /* the index after the nodes within it */
};

struct parser {
    struct sch_walk *w;
    struct js_schema *s;
    json_t *by_url;
    struct visited *nodes;
    size_t count, capacity;
    struct kb_map numbers; /* by the address of a node, its index + 1 */
};

static bool visit(struct parser *p, json_t *node, struct scope scope);

/* The result lives as long as the schema. */
static const char *join_url(struct parser *p, const char *base, const char *url)
{
    const char *host = strstr(base, "://");
    size_t root = host != NULL ? (size_t)(host + 3 - base) + strcspn(host + 3, "/") : 0;
    size_t kept = strlen(base);
    if (url[strcspn(url, ":/#")] == ':') {
        kept = 0;
    } else if (*url == '/') {
        kept = root;
    } else if (*url != '#' && *url != '\0') {
        for (;; url += 3, kept--) {
            while (kept > root && base[kept - 1] != '/')
                kept--;
            url += strncmp(url, "./", 2) == 0 ? 2 : 0;
            if (strncmp(url, "../", 3) != 0 || kept <= root + 1)
                break;
        }
    }
    bool needs_slash = root > 0 && kept == root && strchr("/#", *url) == NULL;
    char *text = kb_asprintf("%.*s%s%s", (int)kept, base, needs_slash ? "/" : "", url);
    size_t size = strlen(text);
    json_t *joined = json_stringn_nocheck(text, size - (size > 0 && text[size - 1] == '#'));
    (void)sch_count_element(p->w, size);
    (void)json_array_append_new(p->s->owned, joined);
    (void)kb_free(text);
    return json_string_value(joined);
}

static void publish(struct parser *p, const char *url, json_t *node)
{
    if (json_object_get(p->by_url, url) == NULL)
        (void)json_object_set_nocheck(p->by_url, url, node);
}

static struct scope enter(struct parser *p, json_t *node, struct scope scope)
{
    const char *draft = sch_text(json_object_get(node, "$schema"));
    const char *id = sch_text(json_object_get(node, "$id"));
    const char *anchor = sch_text(json_object_get(node, "$anchor"));
    if (draft != NULL)
        scope.modern = strstr(draft, "/draft/20") != NULL;
    if (id == NULL)
        id = sch_text(json_object_get(node, "id"));
    bool only_ref_counts = !scope.modern && json_object_get(node, "$ref") != NULL;
    if (id != NULL && (node == scope.resource || !only_ref_counts)) {
        const char *url = join_url(p, scope.base, id);
        publish(p, url, node);
        if (strchr(url, '#') == NULL && strcmp(url, scope.base) != 0) {
            scope.base = url;
            scope.resource = node;
        }
    }
    if (anchor != NULL) {
        char *url = kb_asprintf("%s#%s", scope.base, anchor);
        publish(p, url, node);
        (void)kb_free(url);
    }
    return scope;
}

static bool has_shape(const json_t *value, enum shape shape)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *item = json_array_get(value, i);
        if ((shape == NAMES && sch_text(item) == NULL) ||
            (shape == TYPES && sch_js_type_named(item) == 0))
            return false;
    }
    switch (shape) {
    case BOOLEAN:
        return json_is_boolean(value);
    case NUMBER:
    case BOUND:
        return json_is_number(value) || (shape == BOUND && json_is_boolean(value));
    case COUNT:
        return sch_js_type_of(value) == JS_INTEGER && json_number_value(value) >= 0;
    case STRING:
        return json_is_string(value);
    case ARRAY:
    case NAMES:
    case NODES:
        return json_is_array(value);
    case TYPES:
        return json_array_size(value) > 0 || sch_js_type_named(value) != 0;
    default: /* visit() checks nodes */
        return shape < NODE_MAP || json_is_object(value);
    }
}

static bool visit_keyword(struct parser *p, json_t *value, enum shape shape, struct scope scope)
{
    if (!has_shape(value, shape))
        return !scope.strict || sch_expected(p->w, shape_names[shape], value);
    if (shape < NODE)
        return true;
    if (shape == NODE || (shape == NODE_OR_NODES && !json_is_array(value)))
        return visit(p, value, scope);
    size_t mark = p->w->path.size;
    const char *key;
    json_t *child;
    for (size_t i = 0; i < json_array_size(value); i++) {
        sch_push_index(p->w, i);
        if (!visit(p, json_array_get(value, i), scope))
            return false;
        sch_pop(p->w, mark);
    }
    json_object_foreach (value, key, child) {
        size_t index = p->count;
        if (shape == DEFINITIONS && !json_is_object(child))
            continue; /* such as "$comment" */
        sch_push(p->w, key);
        if (!visit_keyword(p, child, shape == DEPENDENCIES && json_is_array(child) ? NAMES : NODE,
                           scope))
            return false;
        if (shape == DEFINITIONS && index < p->count)
            p->nodes[index].is_definition = true;
        sch_pop(p->w, mark);
    }
    return true;
}

static void index_values(struct parser *p, const json_t *node)
{
    const json_t *list = json_object_get(node, "enum");
    json_t *constant = json_object_get(node, "const");
    if (!json_is_array(list) && constant == NULL)
        return;
    json_t *set = json_object();
    char *only = constant != NULL ? sch_js_key(p->w, constant) : NULL;
    if (!json_is_array(list))
        (void)json_object_set(set, only, constant);
    for (size_t i = 0; i < json_array_size(list); i++) {
        char *key = sch_js_key(p->w, json_array_get(list, i));
        if (only == NULL || strcmp(key, only) == 0)
            (void)json_object_set(set, key, json_array_get(list, i));
        (void)kb_free(key);
    }
    (void)kb_free(only);
    (void)json_array_append_new(p->s->owned, set);
    (void)kb_map_put(&p->s->values, (uintptr_t)node, set);
}

static const struct keyword *find_keyword(const char *name)
{
    for (size_t i = 0; i < sizeof(keywords) / sizeof(keywords[0]); i++)
        if (strcmp(name, keywords[i].name) == 0)
            return &keywords[i];
    return NULL;
}

static bool visit(struct parser *p, json_t *node, struct scope scope)
{
    if (!json_is_object(node))
        return json_is_boolean(node) || !scope.strict || sch_expected(p->w, "a schema", node);
    if (kb_map_get(&p->numbers, (uintptr_t)node) != NULL)
        return true;
    scope = enter(p, node, scope);
    if (!sch_count_element(p->w, 0) || !sch_descend(p->w))
        return false;
    size_t index = p->count;
    kb_array_reserve(p->nodes, p->count, p->capacity);
    p->nodes[p->count++] = (struct visited){node, scope, .is_alias = true};
    (void)kb_map_put(&p->numbers, (uintptr_t)node, (void *)p->count);
    index_values(p, node);
    const char *key;
    json_t *value;
    json_object_foreach (node, key, value) {
        const struct keyword *keyword = find_keyword(key);
        if (keyword == NULL)
            continue;
        if (scope.modern && keyword->shape != DEFINITIONS && strcmp(key, "$ref") != 0)
            p->nodes[index].is_alias = false;
        size_t mark = sch_push(p->w, key);
        if (!visit_keyword(p, value, keyword->shape, scope))
            return false;
        sch_pop(p->w, mark);
    }
    p->nodes[index].end = p->count;
    p->w->depth--;
    return true;
}

/* RFC 6901, in a URL's fragment. */
static json_t *follow_pointer(json_t *node, const char *at)
{
    char *key = kb_alloc(strlen(at) + 1);
    while (*at == '/' && node != NULL) {
        size_t size = 0;
        for (at++; *at != '\0' && *at != '/'; at++) {
            char c = *at;
            if (c == '%' && kb_hex_digit(at[1]) >= 0 && kb_hex_digit(at[2]) >= 0) {
                c = (char)(kb_hex_digit(at[1]) * 16 + kb_hex_digit(at[2]));
                at += 2;
            } else if (c == '~' && (at[1] == '0' || at[1] == '1')) {
                c = *++at == '0' ? '~' : '/';
            }
            key[size++] = c;
        }
        key[size] = '\0';
        bool is_index = json_is_array(node) && size > 0 && strspn(key, "0123456789") == size;
        node = is_index ? json_array_get(node, strtoul(key, NULL, 10)) : json_object_get(node, key);
    }
    (void)kb_free(key);
    return node;
}

/* Changes the scope to that of the target's document. */
static json_t *find_target(struct parser *p, const char *ref, struct scope *scope)
{
    const char *fragment = ref + strcspn(ref, "#");
    json_t *resource = scope->resource;
    if (fragment > ref) {
        char *url = kb_strndup(ref, (size_t)(fragment - ref));
        resource = json_object_get(p->by_url, join_url(p, scope->base, url));
        if (resource == NULL)
            resource = json_object_get(p->by_url, join_url(p, "", url));
        (void)kb_free(url);
    }
    if (resource == NULL) /* validators know the meta-schemas without a reference */
        return strstr(ref, "://json-schema.org/draft") != NULL ? json_true() : NULL;
    size_t number = (size_t)kb_map_get(&p->numbers, (uintptr_t)resource);
    if (number > 0)
        *scope = p->nodes[number - 1].scope;
    if (fragment[0] == '\0' || fragment[1] == '\0')
        return resource;
    if (fragment[1] == '/')
        return follow_pointer(resource, fragment + 1);
    return json_object_get(p->by_url, join_url(p, scope->base, fragment));
}

static void resolve(struct parser *p, struct visited from)
{
    const char *ref = sch_text(json_object_get(from.node, "$ref"));
    json_t *target = ref != NULL ? find_target(p, ref, &from.scope) : NULL;
    if (target == NULL)
        return;
    (void)kb_map_put(&p->s->targets, (uintptr_t)from.node, target);
    if (from.is_alias)
        (void)kb_map_put(&p->s->aliases, (uintptr_t)from.node, target);
    size_t mark = sch_push(p->w, ref);
    /* The target may be under an unknown keyword, which no other visit reaches. */
    (void)visit(p, target, from.scope);
    sch_pop(p->w, mark);
}

/* A $ref may lead nowhere in a definition that nothing uses. */
static void check_used_refs(struct parser *p)
{
    size_t *pending = kb_new_array(size_t, p->count + 1); /* each node adds at most one */
    for (size_t count = 1; count > 0;) {
        size_t first = pending[--count];
        for (size_t i = first; i < p->nodes[first].end;) {
            struct visited *v = &p->nodes[i];
            if (v->is_used || (v->is_definition && i != first)) {
                i = v->end;
                continue;
            }
            const json_t *target = kb_map_get(&p->s->targets, (uintptr_t)v->node);
            size_t number = (size_t)kb_map_get(&p->numbers, (uintptr_t)target);
            if (number > 0)
                pending[count++] = number - 1;
            if (v->scope.strict)
                (void)sch_js_follow(p->w, p->s, v->node);
            v->is_used = true;
            i++;
        }
    }
    (void)kb_free(pending);
}

/* NOLINTNEXTLINE(misc-no-recursion): sch_json_load has limited the depth */
static void pair_digits(json_t *value, json_t *twin, struct kb_map *ret)
{
    if (json_is_real(value) && json_is_string(twin))
        (void)kb_map_put(ret, (uintptr_t)value, twin);
    for (size_t i = 0; i < json_array_size(value); i++)
        pair_digits(json_array_get(value, i), json_array_get(twin, i), ret);
    for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it))
        pair_digits(json_object_iter_value(it), json_object_get(twin, json_object_iter_key(it)),
                    ret);
}

/* Maps the rounded numbers of a loaded text to their digits. Returns a new value that owns those,
 * or NULL. */
static json_t *find_digits(json_t *value, struct kb_view text, struct kb_map *ret)
{
    KB_SCOPED_BUF quoted = {0};
    if (value == NULL || !sch_quote_inexact(text, &quoted))
        return NULL;
    json_t *twin = json_loadb((const char *)quoted.data, quoted.size,
                              JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    pair_digits(value, twin, ret);
    return twin;
}

static json_t *load(struct parser *p, struct kb_view text, struct scope scope,
                    struct kb_buf *compact)
{
    json_t *root = sch_json_load(p->w, text, SCH_AS_SCHEMA, compact);
    (void)json_array_append_new(p->s->owned, root);
    text = compact != NULL ? kb_view_of(compact->data, compact->size) : text; /* without comments */
    (void)json_array_append_new(p->s->owned, find_digits(root, text, &p->s->digits));
    scope.resource = root;
    if (json_is_object(root) || json_is_boolean(root))
        (void)visit(p, root, scope);
    else
        sch_expected(p->w, "a schema", root);
    return root;
}

static void *parse(struct sch_walk *w, const struct sch_source *source)
{
    struct js_schema *s = kb_new(struct js_schema);
    struct parser p = {.w = w, .s = s, .by_url = json_object()};
    struct scope top = {.base = "", .strict = source->strict};
    s->owned = json_array();
    s->root = load(&p, source->text, top, &s->compact);
    if (p.count > 0)
        top = p.nodes[0].scope;
    for (size_t i = 0; i < source->reference_count && w->why == NULL; i++) {
        const struct sch_reference *r = &source->references[i];
        struct scope scope = {.base = join_url(&p, top.base, r->name), .modern = top.modern};
        size_t mark = sch_push(w, r->name);
        json_t *document = load(&p, r->text, scope, NULL);
        publish(&p, scope.base, document);
        publish(&p, join_url(&p, "", r->name), document);
        sch_pop(w, mark);
    }
    for (size_t i = 0; i < p.count && w->why == NULL; i++)
        resolve(&p, p.nodes[i]);
    if (source->strict && p.count > 0 && w->why == NULL)
        check_used_refs(&p);
    json_decref(p.by_url);
    kb_map_release(&p.numbers);
    (void)kb_free(p.nodes);
    return s;
}

static void destroy(void *schema)
{
    struct js_schema *s = schema;
    json_decref(s->owned);
    kb_buf_release(&s->compact);
    kb_map_release(&s->targets);
    kb_map_release(&s->aliases);
    kb_map_release(&s->values);
    kb_map_release(&s->digits);
    (void)kb_free(s);
}

static void print(const void *schema, enum sch_form form, struct kb_buf *to)
{
    const struct js_schema *s = schema;
    if (form == SCH_ROUNDED)
        sch_json_print(s->root, SCH_JSON_SORTED, to);
    else if (form == SCH_NORMALIZED || form == SCH_IDENTITY || form == SCH_PRETTY)
        sch_json_print_exact(s->root, kb_view_of(s->compact.data, s->compact.size),
                             form == SCH_IDENTITY,
                             form == SCH_PRETTY ? SCH_JSON_INDENTED : SCH_JSON_SORTED, to);
    else
        kb_buf_append(to, s->compact.data, s->compact.size);
}

/* A record that breaks its schema is still worth reading. */
static json_t *decode(struct sch_walk *w, const void *schema, struct kb_view in)
{
    return sch_json_load(w, in, SCH_AS_RECORD, NULL);
}

static bool encode(struct sch_walk *w, const void *schema, const struct sch_input *input,
                   struct kb_buf *to)
{
    struct js_schema s = *(const struct js_schema *)schema;
    json_t *digits = find_digits(input->value, input->text, &s.record_digits);
    kb_buf_append(to, input->text.data, input->text.size);
    bool ok = sch_js_validate(w, &s, s.root, input->value);
    kb_map_release(&s.record_digits);
    json_decref(digits);
    return ok;
}

const struct sch_format sch_json_schema = {
    "JSON", parse, destroy, print, sch_js_compare, decode, encode,
};
