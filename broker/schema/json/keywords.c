/* The meaning of keywords, for both validation and comparison. */
#include "broker/schema/json/json.h"

#include <math.h>
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "proto/base/assert.h"

enum { TYPE_COUNT = 7, MATCH_HEAP_KIB_MAX = 8192 };

static const char type_names[TYPE_COUNT][8] = {"null",   "boolean", "integer", "number",
                                               "string", "array",   "object"};

const struct js_limit sch_js_limits[] = {
    {"maximum", "exclusiveMaximum", "MAXIMUM_DECREASED", JS_NUMBER, 1},
    {"minimum", "exclusiveMinimum", "MINIMUM_INCREASED", JS_NUMBER, -1},
    {"maxLength", NULL, "MAX_LENGTH_DECREASED", JS_STRING, 1},
    {"minLength", NULL, "MIN_LENGTH_INCREASED", JS_STRING, -1},
    {"maxItems", NULL, "MAX_ITEMS_DECREASED", JS_ARRAY, 1},
    {"minItems", NULL, "MIN_ITEMS_INCREASED", JS_ARRAY, -1},
    {"maxProperties", NULL, "MAX_PROPERTIES_DECREASED", JS_OBJECT, 1},
    {"minProperties", NULL, "MIN_PROPERTIES_INCREASED", JS_OBJECT, -1},
    {NULL},
};

const char *const sch_js_dependencies[] = {"dependencies", "dependentRequired", "dependentSchemas",
                                           NULL};

unsigned sch_js_type_named(const json_t *name)
{
    for (unsigned i = 0; i < TYPE_COUNT; i++)
        if (sch_text_is(name, type_names[i]))
            return 1U << i == JS_FRACTION ? JS_NUMBER : 1U << i;
    return 0;
}

const char *sch_js_type_name(unsigned types)
{
    unsigned i = TYPE_COUNT - 1;
    while (i > 0 && (types & 1U << i) == 0)
        i--;
    return type_names[i];
}

unsigned sch_js_type_of(const json_t *value)
{
    static const unsigned types[] = {
        [JSON_OBJECT] = JS_OBJECT,   [JSON_ARRAY] = JS_ARRAY,  [JSON_STRING] = JS_STRING,
        [JSON_INTEGER] = JS_INTEGER, [JSON_REAL] = JS_INTEGER, [JSON_TRUE] = JS_BOOLEAN,
        [JSON_FALSE] = JS_BOOLEAN,   [JSON_NULL] = JS_NULL,
    };
    double real = json_real_value(value);
    return real != trunc(real) ? JS_FRACTION : types[json_typeof(value)];
}

unsigned sch_js_types(const json_t *node)
{
    const json_t *type = json_object_get(node, "type");
    unsigned types = sch_js_type_named(type);
    for (size_t i = 0; i < json_array_size(type) && i < SCH_DEPTH_MAX; i++)
        types |= sch_js_type_named(json_array_get(type, i));
    return types != 0 || json_is_false(node) ? types : JS_ANY;
}

long double sch_js_number(const json_t *value)
{
    return json_is_integer(value) ? (long double)json_integer_value(value) : json_real_value(value);
}

bool sch_js_is_multiple(const json_t *value, const json_t *divisor)
{
    if (sch_js_number(divisor) <= 0)
        return true;
    if (json_is_integer(value) && json_is_integer(divisor))
        return json_integer_value(value) % json_integer_value(divisor) == 0;
    /* 0.07 is a multiple of 0.01, although their doubles are not. */
    long double quotient = sch_js_number(value) / sch_js_number(divisor);
    return fabsl(quotient - roundl(quotient)) <= fabsl(quotient) * 0x1p-51;
}

struct js_bound sch_js_bound(const json_t *node, const struct js_limit *limit)
{
    const json_t *closed = json_object_get(node, limit->keyword);
    const json_t *exclusive = json_object_get(node, limit->exclusive);
    struct js_bound bound = {limit->sign < 0 && limit->types != JS_NUMBER ? 0 : INFINITY, false,
                             NULL};
    if (json_is_number(closed))
        bound = (struct js_bound){limit->sign * sch_js_number(closed), json_is_true(exclusive),
                                  closed};
    if (json_is_number(exclusive) && limit->sign * sch_js_number(exclusive) <= bound.value)
        bound = (struct js_bound){limit->sign * sch_js_number(exclusive), true, exclusive};
    return bound;
}

bool sch_js_within(struct js_bound inner, struct js_bound outer)
{
    return inner.value < outer.value ||
           (inner.value == outer.value && (inner.exclusive || !outer.exclusive));
}

/* Where no other node evaluates anything, "unevaluated" means "additional". */
static json_t *rest_of(const json_t *node, const char *additional, const char *unevaluated)
{
    static const char *const others[] = {
        "$ref", "allOf", "anyOf", "oneOf", "if", "dependentSchemas", "contains"};
    json_t *rest = json_object_get(node, unevaluated);
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]) && rest != NULL; i++)
        if (json_object_get(node, others[i]) != NULL)
            rest = NULL;
    return json_object_get(node, additional) != NULL ? json_object_get(node, additional) : rest;
}

static const json_t *tuple_of(const json_t *node)
{
    const json_t *items = json_object_get(node, "items");
    return json_is_array(items) ? items : json_object_get(node, "prefixItems");
}

size_t sch_js_tuple_size(const json_t *node)
{
    return json_array_size(tuple_of(node));
}

json_t *sch_js_item(const json_t *node, size_t index)
{
    if (index < sch_js_tuple_size(node))
        return json_array_get(tuple_of(node), index);
    const json_t *items = json_object_get(node, "items");
    return rest_of(node, json_is_array(items) ? "additionalItems" : "items", "unevaluatedItems");
}

json_t *sch_js_other_properties(const json_t *node)
{
    return rest_of(node, "additionalProperties", "unevaluatedProperties");
}

json_t *sch_js_property(struct sch_walk *w, const json_t *node, const char *name)
{
    json_t *nodes = json_array();
    json_t *patterns = json_object_get(node, "patternProperties");
    const char *pattern;
    json_t *child;
    (void)json_array_append(nodes, json_object_get(json_object_get(node, "properties"), name));
    json_object_foreach (patterns, pattern, child)
        if (sch_js_matches(w, kb_view_str(pattern), kb_view_str(name)))
            (void)json_array_append(nodes, child);
    if (json_array_size(nodes) == 0) {
        child = sch_js_other_properties(node);
        (void)json_array_append(nodes, child != NULL ? child : json_true());
    }
    return nodes;
}

json_t *sch_js_follow(struct sch_walk *w, const struct js_schema *s, json_t *node)
{
    for (int hops = 0; sch_step(w, 0); hops++) {
        const char *ref = json_string_value(json_object_get(node, "$ref"));
        if (ref == NULL)
            return node;
        json_t *next = kb_map_get(&s->aliases, (uintptr_t)node);
        if (kb_map_get(&s->targets, (uintptr_t)node) == NULL)
            sch_stop(w,
                     "the $ref \"%.200s\" is not in the schema or its references, and URLs are "
                     "never fetched",
                     ref);
        else if (hops == SCH_DEPTH_MAX)
            sch_stop(w, "the $ref \"%.200s\" leads only to more of them", ref);
        else if (next == NULL)
            return node;
        node = next;
    }
    return NULL;
}

char *sch_js_key(struct sch_walk *w, const json_t *value)
{
    struct kb_buf text = {0};
    if (!w->stopped)
        sch_json_print(value, SCH_JSON_SORTED, &text);
    kb_buf_append(&text, "", 1);
    /* Many small values are slower to print than one string. */
    (void)sch_step(w, json_is_string(value) ? text.size : 8 * text.size);
    return (char *)text.data;
}

struct match {
    struct sch_walk *w;
    size_t position;
};

/* PCRE2's own limit applies to each starting position, and not to the walk as a whole. */
static int charge_match(pcre2_callout_block *block, void *context)
{
    struct match *m = context;
    size_t scanned = block->current_position > m->position ? block->current_position - m->position
                                                           : 0;
    m->position = block->current_position;
    return sch_step(m->w, scanned) ? 0 : PCRE2_ERROR_CALLOUT;
}

static bool is_class_escape(struct kb_view pattern, size_t at)
{
    return at + 1 < pattern.size && pattern.data[at] == '\\' && pattern.data[at + 1] != '\0' &&
           strchr("dDsSwW", pattern.data[at + 1]) != NULL;
}

/* The hyphen of [\w-.] is a literal, which PCRE2 accepts only with a backslash. */
static void escape_hyphens(struct kb_view pattern, struct kb_buf *to)
{
    bool after_class = false;
    for (size_t at = 0; at < pattern.size;) {
        size_t size = pattern.data[at] == '\\' && at + 1 < pattern.size ? 2 : 1;
        if (pattern.data[at] == '-' && (after_class || is_class_escape(pattern, at + 1)))
            kb_buf_append_str(to, "\\");
        kb_buf_append(to, pattern.data + at, size);
        after_class = is_class_escape(pattern, at);
        at += size;
    }
    kb_buf_append(to, "", 1);
}

/* Patterns are ECMAScript's. They often have lookaheads, which RE2 lacks. */
bool sch_js_matches(struct sch_walk *w, struct kb_view pattern, struct kb_view text)
{
    const uint32_t options = PCRE2_UTF | PCRE2_ALT_BSUX | PCRE2_DOLLAR_ENDONLY |
                             PCRE2_ALLOW_EMPTY_CLASS | PCRE2_NEVER_BACKSLASH_C | PCRE2_AUTO_CALLOUT;
    size_t size;
    int result;
    if (!sch_step(w, pattern.size + text.size))
        return false;
    struct kb_buf escaped = {0};
    escape_hyphens(pattern, &escaped);
    pcre2_code *code = pcre2_compile(escaped.data, escaped.size - 1, options, &result, &size, NULL);
    kb_buf_release(&escaped);
    if (code == NULL)
        return sch_stop(w, "the pattern \"%.80s\" is invalid at position %zu", pattern.data, size);
    (void)pcre2_pattern_info(code, PCRE2_INFO_SIZE, &size);
    (void)sch_step(w, size);
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    pcre2_match_context *context = pcre2_match_context_create(NULL);
    KB_ASSERT(context != NULL);
    struct match m = {w};
    (void)pcre2_set_callout(context, charge_match, &m);
    (void)pcre2_set_heap_limit(context, MATCH_HEAP_KIB_MAX);
    result = pcre2_match(code, text.data, text.size, 0, 0, data, context);
    pcre2_match_context_free(context);
    pcre2_match_data_free(data);
    pcre2_code_free(code);
    if (result < PCRE2_ERROR_NOMATCH)
        return sch_stop(w, "the pattern \"%.80s\" is too complex for this text", pattern.data);
    return result >= 0;
}
