#include "broker/schema/json/json.h"
#include "broker/schema/numbers.h"

/* Each level of a record may pass through several nodes. A comparison's depth counts too. */
enum { NODE_DEPTH_MAX = 1200, NODE_COST_BYTES = 48 };

static long double measure(const json_t *value)
{
    struct kb_view text = sch_string_view(value);
    size_t size = json_array_size(value) + json_object_size(value);
    for (size_t i = 0; i < text.size; i++)
        size += (text.data[i] & 0xc0) != 0x80;
    return json_is_number(value) ? sch_js_number(value) : size;
}

/* Negative, 0 or positive. Two numbers that are rounded alike may still differ in their digits. */
static int compare_digits(const struct js_schema *s, const json_t *value, const json_t *bound)
{
    const json_t *a = kb_map_get(&s->record_digits, (uintptr_t)value);
    const json_t *b = kb_map_get(&s->digits, (uintptr_t)bound);
    return sch_number_compare(a != NULL ? a : value, b != NULL ? b : bound);
}

static bool check_value(struct sch_walk *w, const struct js_schema *s, const json_t *node,
                        const json_t *value)
{
    unsigned type = sch_js_type_of(value);
    const json_t *allowed = kb_map_get(&s->values, (uintptr_t)node);
    const json_t *pattern = json_object_get(node, "pattern");
    const json_t *divisor = json_object_get(node, "multipleOf");
    if ((sch_js_types(node) & type) == 0)
        return sch_expected(w, sch_js_type_name(sch_js_types(node)), value);
    if (allowed != NULL) {
        char *key = sch_js_key(w, value);
        bool found = json_object_get(allowed, key) != NULL;
        (void)kb_free(key);
        if (!found)
            return sch_expected(w, "a value of \"enum\" or \"const\"", value);
    }
    struct js_bound actual = {0};
    long double size = measure(value);
    for (const struct js_limit *limit = sch_js_limits; limit->keyword != NULL; limit++) {
        if ((limit->types & type) == 0)
            continue;
        struct js_bound bound = sch_js_bound(node, limit);
        actual.value = limit->sign * size;
        int excess = json_is_number(value) && bound.number != NULL && actual.value == bound.value
                         ? limit->sign * compare_digits(s, value, bound.number)
                         : 0;
        if (excess != 0 ? excess > 0 : !sch_js_within(actual, bound))
            return sch_fail(w, "the value breaks \"%s\": %.15Lg",
                            bound.exclusive ? limit->exclusive : limit->keyword,
                            limit->sign * bound.value);
    }
    if ((type & JS_NUMBER) && !sch_js_is_multiple(value, divisor))
        return sch_fail(w, "the value breaks \"multipleOf\": %.15g", json_number_value(divisor));
    if (type == JS_STRING && json_is_string(pattern) &&
        !sch_js_matches(w, sch_string_view(pattern), sch_string_view(value)))
        return sch_fail(w, "the value breaks \"pattern\": %.200s", json_string_value(pattern));
    return true;
}

static bool check_array(struct sch_walk *w, const struct js_schema *s, const json_t *node,
                        const json_t *array)
{
    json_t *contains = json_object_get(node, "contains");
    const json_t *least = json_object_get(node, "minContains");
    const json_t *most = json_object_get(node, "maxContains");
    json_t *seen = json_is_true(json_object_get(node, "uniqueItems")) ? json_object() : NULL;
    double contained = 0;
    bool ok = true;
    for (size_t i = 0; i < json_array_size(array) && ok; i++) {
        json_t *item = json_array_get(array, i);
        size_t mark = sch_push_index(w, i);
        ok = sch_js_validate(w, s, sch_js_item(node, i), item);
        contained += contains != NULL && sch_js_allows(w, s, contains, item);
        if (ok && seen != NULL) {
            char *key = sch_js_key(w, item);
            (void)json_object_set_new(seen, key, json_true());
            (void)kb_free(key);
            ok = json_object_size(seen) > i || sch_fail(w, "the value breaks \"uniqueItems\"");
        }
        sch_pop(w, mark);
    }
    json_decref(seen);
    if (ok && contains != NULL &&
        (contained < (least != NULL ? json_number_value(least) : 1) ||
         (most != NULL && contained > json_number_value(most))))
        return sch_fail(w, "the array has %.0f items that fit \"contains\"", contained);
    return ok;
}

static bool check_required(struct sch_walk *w, const json_t *names, const json_t *object)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = sch_text(json_array_get(names, i));
        if (!sch_step(w, json_string_length(json_array_get(names, i))))
            return false;
        if (name != NULL && json_object_get(object, name) == NULL)
            return sch_fail(w, "the required property \"%.80s\" is missing", name);
    }
    return true;
}

static bool check_property(struct sch_walk *w, const struct js_schema *s, const json_t *node,
                           const char *key, json_t *value)
{
    json_t *name = json_string_nocheck(key);
    json_t *nodes = sch_js_property(w, node, key);
    size_t mark = sch_push(w, key);
    bool ok = sch_step(w, strlen(key)) &&
              sch_js_validate(w, s, json_object_get(node, "propertyNames"), name);
    for (size_t i = 0; i < json_array_size(nodes) && ok; i++)
        ok = sch_js_validate(w, s, json_array_get(nodes, i), value);
    sch_pop(w, mark);
    json_decref(nodes);
    json_decref(name);
    return ok;
}

static bool check_object(struct sch_walk *w, const struct js_schema *s, const json_t *node,
                         json_t *object)
{
    const char *key;
    json_t *value;
    json_object_foreach (object, key, value) {
        if (!check_property(w, s, node, key, value))
            return false;
        for (const char *const *keyword = sch_js_dependencies; *keyword != NULL; keyword++) {
            json_t *needs = json_object_get(json_object_get(node, *keyword), key);
            if (needs != NULL &&
                !(check_required(w, needs, object) && sch_js_validate(w, s, needs, object)))
                return false;
        }
    }
    return check_required(w, json_object_get(node, "required"), object);
}

static bool check_choice(struct sch_walk *w, const struct js_schema *s, const json_t *node,
                         const char *keyword, json_t *value)
{
    const json_t *branches = json_object_get(node, keyword);
    size_t enough = strcmp(keyword, "oneOf") == 0 ? 2 : 1;
    size_t fitting = 0;
    size_t of_its_type = 0;
    json_t *closest = NULL;
    for (size_t i = 0; i < json_array_size(branches) && fitting < enough && !w->stopped; i++) {
        json_t *branch = sch_js_follow(w, s, json_array_get(branches, i));
        if (sch_js_types(branch) & sch_js_type_of(value)) {
            closest = branch;
            of_its_type++;
            fitting += sch_js_allows(w, s, branch, value);
        }
    }
    if (fitting == 0 && of_its_type == 1 && w->quiet == 0)
        return sch_js_validate(w, s, closest, value); /* for its message */
    return !json_is_array(branches) || fitting == 1 ||
           sch_fail(w, "the value fits %s of \"%s\"",
                    fitting == 0 ? "no branch" : "several branches", keyword);
}

static bool check_combined(struct sch_walk *w, const struct js_schema *s, const json_t *node,
                           json_t *value)
{
    const json_t *parts = json_object_get(node, "allOf");
    json_t *forbidden = json_object_get(node, "not");
    json_t *condition = json_object_get(node, "if");
    for (size_t i = 0; i < json_array_size(parts); i++)
        if (!sch_js_validate(w, s, json_array_get(parts, i), value))
            return false;
    if (forbidden != NULL && sch_js_allows(w, s, forbidden, value))
        return sch_fail(w, "the value breaks \"not\"");
    if (condition != NULL) {
        const char *keyword = sch_js_allows(w, s, condition, value) ? "then" : "else";
        if (!sch_js_validate(w, s, json_object_get(node, keyword), value))
            return false;
    }
    return sch_js_validate(w, s, kb_map_get(&s->targets, (uintptr_t)node), value) &&
           check_choice(w, s, node, "anyOf", value) && check_choice(w, s, node, "oneOf", value);
}

bool sch_js_validate(struct sch_walk *w, const struct js_schema *s, json_t *node, json_t *value)
{
    node = sch_js_follow(w, s, node);
    if (json_is_false(node))
        return sch_fail(w, "the schema allows no value here");
    if (json_object_size(node) == 0 || !sch_step(w, NODE_COST_BYTES + json_string_length(value)))
        return !w->stopped;
    if (w->depth >= NODE_DEPTH_MAX)
        return sch_stop(w, "the schema refers to itself more than %d deep", NODE_DEPTH_MAX);
    w->depth++;
    bool ok = check_value(w, s, node, value) &&
              (!json_is_array(value) || check_array(w, s, node, value)) &&
              (!json_is_object(value) || check_object(w, s, node, value)) &&
              check_combined(w, s, node, value);
    w->depth--;
    return ok;
}

bool sch_js_allows(struct sch_walk *w, const struct js_schema *s, json_t *node, json_t *value)
{
    w->quiet++;
    bool ok = sch_js_validate(w, s, node, value);
    w->quiet--;
    return ok;
}
