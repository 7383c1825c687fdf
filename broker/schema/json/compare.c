/* Whether the reader's node `r` accepts every value of the writer's node `w`.
 *
 * A reader makes up to three demands: its own keywords, its anyOf and its oneOf. The writer meets
 * a demand by its own keywords, by one part of its allOf, or by every branch of a choice. What
 * cannot be shown in that way counts as incompatible. `types` narrows the question to the values of
 * some types. */
#include "broker/schema/json/json.h"

#include <math.h>

enum demand { OWN, ANY_OF, ONE_OF };
enum { DEMAND_SHIFT = 8 };
static const char *const choices[] = {[ANY_OF] = "anyOf", [ONE_OF] = "oneOf"};

struct comparison {
    struct sch_comparison base; /* first, for the callbacks of sch_compare_once */
    const struct js_schema *reader, *writer;
    struct kb_map *last_branches; /* by the address of a choice: the number of its last match */
};

static bool accepts(struct comparison *c, json_t *r, json_t *w, unsigned types);
static bool meets(struct comparison *c, enum demand demand, json_t *r, json_t *w, unsigned types);

static bool would_accept(struct comparison *c, json_t *r, json_t *w, unsigned types)
{
    c->base.walk.quiet++;
    bool ok = accepts(c, r, w, types);
    c->base.walk.quiet--;
    return ok;
}

static bool writer_would_accept(struct comparison *c, json_t *r, json_t *w)
{
    struct comparison reversed = {c->base, c->writer, c->reader, c->last_branches};
    bool ok = would_accept(&reversed, w, r, JS_ANY);
    c->base = reversed.base;
    return ok;
}

static bool stricter(struct comparison *c, const char *rule, const char *keyword)
{
    return sch_differ(&c->base, rule,
                      "the %s schema's \"%s\" refuses values that the %s schema allows",
                      c->base.reader, keyword, c->base.writer);
}

static bool unchanged(struct comparison *c, const json_t *r, const json_t *w, const char *keyword)
{
    const json_t *a = json_object_get(r, keyword);
    const json_t *b = json_object_get(w, keyword);
    if (json_is_string(a))
        return sch_step(&c->base.walk, json_string_length(a)) && json_equal(a, b);
    return (a == NULL) == (b == NULL) && sch_js_number(a) == sch_js_number(b);
}

static long double number_or(const json_t *node, const char *keyword, long double absent)
{
    const json_t *value = json_object_get(node, keyword);
    return json_is_number(value) ? sch_js_number(value) : absent;
}

static bool accepts_keyword(struct comparison *c, const json_t *r, const json_t *w,
                            const char *keyword, unsigned types)
{
    return would_accept(c, json_object_get(r, keyword), json_object_get(w, keyword), types) ||
           stricter(c, "KEYWORD_NARROWED", keyword);
}

static bool accepts_scalars(struct comparison *c, const json_t *r, const json_t *w, unsigned types)
{
    bool ok = true;
    for (const struct js_limit *limit = sch_js_limits; limit->keyword != NULL; limit++) {
        if ((limit->types & types) == 0)
            continue;
        struct js_bound bound = sch_js_bound(r, limit);
        if (!sch_js_within(sch_js_bound(w, limit), bound))
            ok = stricter(c, limit->rule, bound.exclusive ? limit->exclusive : limit->keyword);
    }
    if ((types & JS_STRING) && json_object_get(r, "pattern") != NULL &&
        !unchanged(c, r, w, "pattern"))
        ok = stricter(c, "PATTERN_CHANGED", "pattern");
    const json_t *divisor = json_object_get(r, "multipleOf");
    const json_t *written = json_object_get(w, "multipleOf");
    if ((types & JS_NUMBER) && sch_js_number(divisor) > 0 &&
        (sch_js_number(written) <= 0 || !sch_js_is_multiple(written, divisor)))
        ok = stricter(c, "MULTIPLE_OF_CHANGED", "multipleOf");
    return ok;
}

static bool accepts_arrays(struct comparison *c, const json_t *r, const json_t *w)
{
    struct sch_walk *walk = &c->base.walk;
    size_t count = sch_js_tuple_size(sch_js_tuple_size(r) > sch_js_tuple_size(w) ? r : w);
    json_t *contains = json_object_get(r, "contains");
    json_t *contained = json_object_get(w, "contains");
    bool ok = true;
    for (size_t i = 0; i <= count && sch_step(walk, 0); i++) {
        size_t mark = i < count ? sch_push_index(walk, i) : sch_push(walk, "[]");
        ok &= accepts(c, sch_js_item(r, i), sch_js_item(w, i), JS_ANY);
        sch_pop(walk, mark);
    }
    if (json_is_true(json_object_get(r, "uniqueItems")) &&
        !json_is_true(json_object_get(w, "uniqueItems")))
        ok = stricter(c, "UNIQUE_ITEMS_ADDED", "uniqueItems");
    if (contains != NULL &&
        !(contained != NULL && number_or(r, "minContains", 1) <= number_or(w, "minContains", 1) &&
          number_or(r, "maxContains", INFINITY) >= number_or(w, "maxContains", INFINITY) &&
          would_accept(c, contains, contained, JS_ANY) &&
          (json_object_get(r, "maxContains") == NULL ||
           writer_would_accept(c, contains, contained))))
        ok = stricter(c, "KEYWORD_NARROWED", "contains");
    return ok &&
           (sch_js_item(r, count) != NULL || accepts_keyword(c, r, w, "unevaluatedItems", JS_ANY));
}

static void explain_property(struct comparison *c, json_t *r, json_t *w, bool is_declared)
{
    if (json_is_false(r))
        sch_differ(&c->base, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                   "the %s schema has this property, and the %s schema forbids it", c->base.writer,
                   c->base.reader);
    else if (!is_declared && json_object_size(w) == 0)
        sch_differ(&c->base, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                   "only the %s schema has this property, and the %s schema allows any value for "
                   "it, because its \"additionalProperties\" is not false",
                   c->base.reader, c->base.writer);
    else
        (void)accepts(c, r, w, JS_ANY);
}

static bool accepts_property(struct comparison *c, const json_t *r, const json_t *w,
                             const char *name)
{
    struct sch_walk *walk = &c->base.walk;
    if (!sch_step(walk, strlen(name)))
        return false;
    json_t *demanded = sch_js_property(walk, r, name);
    json_t *given = sch_js_property(walk, w, name);
    size_t mark = sch_push(walk, name);
    bool ok = true;
    for (size_t i = 0; i < json_array_size(demanded) && ok; i++) {
        json_t *node = json_array_get(demanded, i);
        ok = false;
        for (size_t k = 0; k < json_array_size(given) && !ok; k++)
            ok = would_accept(c, node, json_array_get(given, k), JS_ANY);
        if (!ok)
            explain_property(c, node, json_array_get(given, 0),
                             json_object_get(json_object_get(w, "properties"), name) != NULL);
    }
    sch_pop(walk, mark);
    json_decref(demanded);
    json_decref(given);
    return ok;
}

/* The properties that neither node names. Two different patterns may match the same name. */
static bool accepts_unnamed(struct comparison *c, const json_t *r, const json_t *w)
{
    struct sch_walk *walk = &c->base.walk;
    json_t *r_patterns = json_object_get(r, "patternProperties");
    json_t *w_patterns = json_object_get(w, "patternProperties");
    json_t *r_other = sch_js_other_properties(r);
    json_t *w_other = sch_js_other_properties(w);
    const char *pattern;
    json_t *node;
    bool ok = true;
    json_object_foreach (r_patterns, pattern, node) {
        json_t *same = json_object_get(w_patterns, pattern);
        ok = sch_step(walk, strlen(pattern)) && ok &&
             would_accept(c, node, same != NULL ? same : w_other, JS_ANY);
        for (void *it = json_object_iter(w_patterns); it != NULL && same == NULL && ok;
             it = json_object_iter_next(w_patterns, it))
            ok = would_accept(c, node, json_object_iter_value(it), JS_ANY);
    }
    json_object_foreach (w_patterns, pattern, node)
        ok = sch_step(walk, strlen(pattern)) && ok &&
             (json_object_get(r_patterns, pattern) != NULL ||
              would_accept(c, r_other, node, JS_ANY));
    if (!ok)
        return stricter(c, "KEYWORD_NARROWED", "patternProperties");
    if (r_other == NULL)
        return accepts_keyword(c, r, w, "unevaluatedProperties", JS_ANY);
    if (json_object_size(r_other) == 0 || json_object_size(w_other) == 0)
        return would_accept(c, r_other, w_other, JS_ANY) ||
               stricter(c, "ADDITIONAL_PROPERTIES_NARROWED", "additionalProperties");
    size_t mark = sch_push(walk, "*");
    ok = accepts(c, r_other, w_other, JS_ANY);
    sch_pop(walk, mark);
    return ok;
}

/* As in other registries, a property with a default may become required. */
static bool accepts_required(struct comparison *c, const json_t *demanded, const json_t *given,
                             const json_t *properties)
{
    struct sch_walk *walk = &c->base.walk;
    json_t *present = json_object();
    const json_t *item;
    size_t i;
    bool ok = true;
    json_array_foreach (given, i, item)
        if (sch_step(walk, json_string_length(item)))
            (void)json_object_set_new(present, sch_text(item), json_true());
    json_array_foreach (demanded, i, item) {
        const char *name = sch_step(walk, json_string_length(item)) ? sch_text(item) : NULL;
        if (name == NULL || json_object_get(present, name) != NULL ||
            json_object_get(json_object_get(properties, name), "default") != NULL)
            continue;
        size_t mark = sch_push(walk, name);
        ok = sch_differ(&c->base, "REQUIRED_ATTRIBUTE_ADDED",
                        "the %s schema requires this property, and the %s schema does not",
                        c->base.reader, c->base.writer);
        sch_pop(walk, mark);
    }
    json_decref(present);
    return ok;
}

static bool accepts_objects(struct comparison *c, const json_t *r, const json_t *w)
{
    json_t *r_properties = json_object_get(r, "properties");
    json_t *w_properties = json_object_get(w, "properties");
    const char *name;
    json_t *node;
    bool ok = accepts_required(c, json_object_get(r, "required"), json_object_get(w, "required"),
                               r_properties);
    json_object_foreach (r_properties, name, node) {
        ok &= accepts_property(c, r, w, name);
        if (!ok && c->base.walk.quiet > 0)
            return false;
    }
    json_object_foreach (w_properties, name, node)
        if (json_object_get(r_properties, name) == NULL)
            ok &= accepts_property(c, r, w, name);
    for (const char *const *keyword = sch_js_dependencies; *keyword != NULL; keyword++) {
        json_t *dependencies = json_object_get(r, *keyword);
        json_object_foreach (dependencies, name, node) {
            json_t *given = json_object_get(json_object_get(w, *keyword), name);
            if (!sch_step(&c->base.walk, strlen(name)) || !accepts_required(c, node, given, NULL) ||
                !would_accept(c, node, given, JS_OBJECT))
                ok = stricter(c, "KEYWORD_NARROWED", *keyword);
        }
    }
    ok &= accepts_unnamed(c, r, w);
    return accepts_keyword(c, r, w, "propertyNames", JS_STRING) && ok;
}

static bool accepts_conditions(struct comparison *c, const json_t *r, const json_t *w,
                               unsigned types)
{
    json_t *r_not = json_object_get(r, "not");
    json_t *w_not = json_object_get(w, "not");
    json_t *r_if = json_object_get(r, "if");
    json_t *w_if = json_object_get(w, "if");
    if (r_not != NULL && (w_not == NULL || !writer_would_accept(c, r_not, w_not)))
        return stricter(c, "KEYWORD_NARROWED", "not");
    if (r_if == NULL)
        return true;
    if (w_if == NULL || !would_accept(c, r_if, w_if, JS_ANY) || !writer_would_accept(c, r_if, w_if))
        return stricter(c, "KEYWORD_NARROWED", "if");
    return accepts_keyword(c, r, w, "then", types) && accepts_keyword(c, r, w, "else", types);
}

static bool type_refused(struct comparison *c, unsigned types)
{
    return sch_differ(&c->base, "TYPE_NARROWED",
                      "the %s schema allows the type %s, and the %s schema does not",
                      c->base.writer, sch_js_type_name(types), c->base.reader);
}

static bool own_keywords_accept(struct comparison *c, const json_t *r, const json_t *w,
                                unsigned types)
{
    if (types & ~sch_js_types(r))
        return type_refused(c, types & ~sch_js_types(r));
    if (kb_map_get(&c->reader->values, (uintptr_t)r) != NULL)
        return stricter(c, "ENUM_ARRAY_NARROWED",
                        json_object_get(r, "enum") != NULL ? "enum" : "const");
    bool ok = accepts_scalars(c, r, w, types);
    if (types & JS_ARRAY)
        ok &= accepts_arrays(c, r, w);
    if (types & JS_OBJECT)
        ok &= accepts_objects(c, r, w);
    return accepts_conditions(c, r, w, types) && ok;
}

/* As in other registries, the branches of a oneOf are taken not to overlap. */
static bool a_branch_accepts(struct comparison *c, const json_t *r, const char *keyword, json_t *w,
                             unsigned type)
{
    const json_t *branches = json_object_get(r, keyword);
    json_t *closest = NULL;
    size_t candidates = 0;
    /* Versions mostly keep the order of their branches, which makes this search linear. */
    size_t last = (size_t)kb_map_get(c->last_branches, (uintptr_t)branches);
    for (size_t k = 0; k < json_array_size(branches) && !c->base.walk.stopped; k++) {
        size_t i = (k + last - (last > 0)) % json_array_size(branches);
        json_t *branch = sch_js_follow(&c->base.walk, c->reader, json_array_get(branches, i));
        if ((sch_js_types(branch) & type) == 0)
            continue;
        if (would_accept(c, branch, w, type)) {
            (void)kb_map_put(c->last_branches, (uintptr_t)branches, (void *)(i + 1));
            return true;
        }
        closest = branch;
        candidates++;
    }
    if (candidates == 1)
        return accepts(c, closest, w, type); /* for its messages */
    return candidates == 0 ? type_refused(c, type) : stricter(c, "SUM_TYPE_NARROWED", keyword);
}

static bool meets_by_keywords(struct comparison *c, enum demand demand, json_t *r, json_t *w,
                              unsigned types)
{
    if (demand == OWN)
        return own_keywords_accept(c, r, w, types);
    for (unsigned type = JS_OBJECT; type != 0; type >>= 1)
        if ((types & type) && !a_branch_accepts(c, r, choices[demand], w, type))
            return false;
    return true;
}

static bool meets_by_branches(struct comparison *c, enum demand demand, json_t *r,
                              const json_t *branches, unsigned types)
{
    bool ok = json_is_array(branches);
    for (size_t i = 0; i < json_array_size(branches) && ok; i++)
        ok = meets(c, demand, r, json_array_get(branches, i), types);
    return ok;
}

static bool accepts_values(struct comparison *c, json_t *r, json_t *w, json_t *values,
                           unsigned types)
{
    struct sch_walk *walk = &c->base.walk;
    const char *text;
    json_t *value;
    bool ok = true;
    json_object_foreach (values, text, value)
        if (sch_step(walk, 0) && (sch_js_type_of(value) & types) &&
            !sch_js_allows(walk, c->reader, r, value) && sch_js_allows(walk, c->writer, w, value))
            ok = sch_differ(&c->base, "ENUM_ARRAY_NARROWED",
                            "the %s schema allows %.80s, and the %s schema does not",
                            c->base.writer, text, c->base.reader);
    return ok;
}

/* Whether two of the reader's nodes share no value, as far as their types and enums show. */
static bool values_differ(struct comparison *c, json_t *a, json_t *b)
{
    struct sch_walk *walk = &c->base.walk;
    a = sch_js_follow(walk, c->reader, a);
    b = sch_js_follow(walk, c->reader, b);
    json_t *values = kb_map_get(&c->reader->values, (uintptr_t)a);
    const char *text;
    json_t *value;
    if ((sch_js_types(a) & sch_js_types(b)) == 0)
        return true;
    json_object_foreach (values, text, value)
        if (!sch_step(walk, 0) || sch_js_allows(walk, c->reader, b, value))
            return false;
    return values != NULL;
}

/* The same, or a property that `a` requires tells their objects apart. */
static bool excludes(struct comparison *c, json_t *a, json_t *b)
{
    a = sch_js_follow(&c->base.walk, c->reader, a);
    b = sch_js_follow(&c->base.walk, c->reader, b);
    bool only_objects = (sch_js_types(a) & sch_js_types(b)) == JS_OBJECT;
    const json_t *required = only_objects ? json_object_get(a, "required") : NULL;
    for (size_t i = 0; i < json_array_size(required); i++) {
        const char *name = sch_text(json_array_get(required, i));
        if (values_differ(c, json_object_get(json_object_get(a, "properties"), name),
                          json_object_get(json_object_get(b, "properties"), name)))
            return true;
    }
    return values_differ(c, a, b);
}

/* A value may match several branches of the writer's anyOf, but only one of the reader's oneOf. */
static bool has_exclusive_branches(struct comparison *c, const json_t *r)
{
    const json_t *branches = json_object_get(r, "oneOf");
    for (size_t i = 0; i < json_array_size(branches); i++) {
        for (size_t k = 0; k < i; k++) {
            json_t *a = json_array_get(branches, i);
            json_t *b = json_array_get(branches, k);
            if (!excludes(c, a, b) && !excludes(c, b, a))
                return stricter(c, "COMBINED_TYPE_CHANGED", "oneOf");
        }
    }
    return true;
}

/* Tries each way. If the walk is not quiet, each of them adds its messages. */
static bool meets_somehow(struct comparison *c, enum demand demand, json_t *r, json_t *w,
                          unsigned types)
{
    const json_t *parts = json_object_get(w, "allOf");
    json_t *target = kb_map_get(&c->writer->targets, (uintptr_t)w);
    bool combines = parts != NULL || target != NULL;
    for (enum demand choice = ANY_OF; choice <= ONE_OF; choice++) {
        const json_t *branches = json_object_get(w, choices[choice]);
        combines = combines || branches != NULL;
        bool narrows = demand == ONE_OF && choice == ANY_OF && json_array_size(branches) > 1;
        if (meets_by_branches(c, demand, r, branches, types) &&
            (!narrows || has_exclusive_branches(c, r)))
            return true;
    }
    for (size_t i = 0; i < json_array_size(parts); i++)
        if (meets(c, demand, r, json_array_get(parts, i), types))
            return true;
    if (target != NULL && meets(c, demand, r, target, types))
        return true;
    return (c->base.walk.quiet > 0 || !combines) && meets_by_keywords(c, demand, r, w, types);
}

static bool meets_pair(struct sch_comparison *base, struct sch_pair pair)
{
    struct comparison *c = (struct comparison *)base;
    json_t *r = (json_t *)pair.reader;
    json_t *w = (json_t *)pair.writer;
    enum demand demand = pair.variant >> DEMAND_SHIFT;
    unsigned types = pair.variant & JS_ANY;
    json_t *values = kb_map_get(&c->writer->values, (uintptr_t)w);
    base->walk.quiet++;
    bool ok = (values != NULL && accepts_values(c, r, w, values, types)) ||
              meets_somehow(c, demand, r, w, types);
    base->walk.quiet--;
    if (ok || base->walk.quiet > 0)
        return ok;
    /* Again, for the messages of the likeliest way. */
    if (values != NULL)
        (void)accepts_values(c, r, w, values, types);
    else if (demand == OWN && json_object_get(w, "properties") != NULL)
        (void)own_keywords_accept(c, r, w, types);
    else
        (void)meets_somehow(c, demand, r, w, types);
    return false;
}

static bool meets(struct comparison *c, enum demand demand, json_t *r, json_t *w, unsigned types)
{
    w = sch_js_follow(&c->base.walk, c->writer, w);
    types &= sch_js_types(w);
    struct sch_pair pair = {r, w, (size_t)demand << DEMAND_SHIFT | types};
    return types == 0 || sch_compare_once(&c->base, pair, meets_pair);
}

static bool parts_accept(struct sch_comparison *base, struct sch_pair pair)
{
    struct comparison *c = (struct comparison *)base;
    const json_t *parts = json_object_get(pair.reader, "allOf");
    json_t *w = (json_t *)pair.writer;
    unsigned types = pair.variant & JS_ANY;
    bool ok = accepts(c, kb_map_get(&c->reader->targets, (uintptr_t)pair.reader), w, types);
    for (size_t i = 0; i < json_array_size(parts); i++)
        ok &= accepts(c, json_array_get(parts, i), w, types);
    return ok;
}

static bool accepts(struct comparison *c, json_t *r, json_t *w, unsigned types)
{
    r = sch_js_follow(&c->base.walk, c->reader, r);
    if (json_object_size(r) == 0 && !json_is_false(r))
        return !c->base.walk.stopped;
    bool ok = meets(c, OWN, r, w, types);
    for (enum demand demand = ANY_OF; demand <= ONE_OF; demand++)
        if (json_is_array(json_object_get(r, choices[demand])))
            ok &= meets(c, demand, r, w, types);
    if (json_object_get(r, "allOf") != NULL || json_object_get(r, "$ref") != NULL) {
        struct sch_pair pair = {r, w, (size_t)(ONE_OF + 1) << DEMAND_SHIFT | types};
        ok &= sch_compare_once(&c->base, pair, parts_accept);
    }
    return ok;
}

bool sch_js_compare(struct sch_comparison *c, const void *reader, const void *writer)
{
    struct kb_map last_branches = {0};
    struct comparison own = {*c, reader, writer, &last_branches};
    bool ok = accepts(&own, own.reader->root, own.writer->root, JS_ANY);
    *c = own.base;
    kb_map_release(&last_branches);
    return ok;
}
