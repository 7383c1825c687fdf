#ifndef SCH_JSON_H
#define SCH_JSON_H

/* A parsed JSON Schema of draft 4 to 2020-12. Its nodes are the JSON values themselves. NULL, and
 * any other node but an object or false, allows everything. */

#include "broker/schema/format.h"
#include "proto/base/map.h"

struct js_schema {
    json_t *root;
    struct kb_buf compact; /* the root's text */
    json_t *owned;         /* an array of all that the maps point to */
    /* By the address of a node: */
    struct kb_map targets; /* where its $ref leads */
    struct kb_map aliases; /* the same, if nothing but the $ref counts */
    struct kb_map values;  /* what its enum and const allow, by sch_js_key */
    /* By the address of a number that is rounded: a string of its digits. */
    struct kb_map digits;
    struct kb_map record_digits; /* only in the copy of the schema that validates a record */
};

enum {
    JS_NULL = 1,
    JS_BOOLEAN = 2,
    JS_INTEGER = 4,
    JS_FRACTION = 8,
    JS_NUMBER = JS_INTEGER | JS_FRACTION,
    JS_STRING = 16,
    JS_ARRAY = 32,
    JS_OBJECT = 64,
    JS_ANY = 127,
};

/* A keyword that bounds a number or a size. */
struct js_limit {
    const char *keyword;
    const char *exclusive; /* the keyword for the same bound as an exclusive one, or NULL */
    const char *rule;
    unsigned types;
    int sign; /* 1 for a maximum, -1 for a minimum */
};
extern const struct js_limit sch_js_limits[]; /* ends with a NULL keyword */

/* Multiplied by the limit's sign, so that less is always stricter. */
struct js_bound {
    long double value;
    bool exclusive;
    const json_t *number; /* in the schema; NULL for a default */
};

/* Keywords, in the spellings of all drafts. */
unsigned sch_js_type_named(const json_t *name); /* 0 if unknown */
const char *sch_js_type_name(unsigned types);   /* of one of them */
unsigned sch_js_type_of(const json_t *value);
unsigned sch_js_types(const json_t *node);
long double sch_js_number(const json_t *value);
bool sch_js_is_multiple(const json_t *value, const json_t *divisor);
struct js_bound sch_js_bound(const json_t *node, const struct js_limit *limit);
bool sch_js_within(struct js_bound inner, struct js_bound outer);
size_t sch_js_tuple_size(const json_t *node);
json_t *sch_js_item(const json_t *node, size_t index);
json_t *sch_js_other_properties(const json_t *node);
extern const char *const sch_js_dependencies[]; /* ends with NULL */

/* Skips nodes that are only a $ref. It stops the walk at one that leads nowhere. */
json_t *sch_js_follow(struct sch_walk *w, const struct js_schema *s, json_t *node);
/* A new text that is the same for equal values. */
char *sch_js_key(struct sch_walk *w, const json_t *value);
/* Whether the text matches the pattern. Stops the walk if the pattern is invalid or too slow. */
bool sch_js_matches(struct sch_walk *w, struct kb_view pattern, struct kb_view text);
/* A new array of the nodes that apply to an object's property. It is never empty. */
json_t *sch_js_property(struct sch_walk *w, const json_t *node, const char *name);

/* Both tell whether the value is valid. Only the first fails the walk if not. */
bool sch_js_validate(struct sch_walk *w, const struct js_schema *s, json_t *node, json_t *value);
bool sch_js_allows(struct sch_walk *w, const struct js_schema *s, json_t *node, json_t *value);
bool sch_js_compare(struct sch_comparison *c, const void *reader, const void *writer);

#endif
