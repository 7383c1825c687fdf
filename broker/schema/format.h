#ifndef SCH_FORMAT_H
#define SCH_FORMAT_H

/* What the three formats share. */

#include "broker/schema/schema.h"

/* One pass over a schema or a record: its position, its use of the limits, and its first error.
 * Zero-initialize it. */
struct sch_walk {
    struct kb_buf path; /* Order.items[2].price */
    char *why;
    bool stopped;   /* the result is a failure, whatever other alternatives would give */
    unsigned quiet; /* above 0 while an alternative is tried, whose failure is no error */
    unsigned depth;
    size_t steps, elements, values, decoded_bytes;
};

/* Both keep the first message, after the path, and return false. sch_stop ignores `quiet`. */
bool sch_fail(struct sch_walk *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
bool sch_stop(struct sch_walk *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Fails with "expected WHAT, not VALUE". */
bool sch_expected(struct sch_walk *w, const char *what, const json_t *value);

/* The sch_push functions extend the walk's path, and return the argument for sch_pop. */
size_t sch_push(struct sch_walk *w, const char *name);
size_t sch_push_index(struct sch_walk *w, size_t index);
void sch_pop(struct sch_walk *w, size_t mark);

/* The following functions count work against a limit, and return false once the walk has
 * stopped. */
bool sch_step(struct sch_walk *w, size_t bytes); /* one step, and one more for each 16 bytes */
bool sch_count_element(struct sch_walk *w, size_t name_bytes);
bool sch_descend(struct sch_walk *w); /* after true, the caller decrements `depth` */

/* Whether a reader's schema accepts all that a writer's schema allows. */
struct sch_comparison {
    struct sch_walk walk;
    const char *reader, *writer; /* "new" or "old" */
    json_t *messages;
    json_t *verdicts;      /* by struct sch_pair */
    struct kb_buf assumed; /* the pairs that count as compatible, oldest first */
};

struct sch_pair {
    const void *reader, *writer;
    size_t variant; /* the format's own */
};

/* Adds a message, unless the walk is quiet. Returns false. */
bool sch_differ(struct sch_comparison *c, const char *rule, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Calls `compare` unless the verdict is known, so that recursive and shared types cost little. */
bool sch_compare_once(struct sch_comparison *c, struct sch_pair pair,
                      bool (*compare)(struct sch_comparison *, struct sch_pair));

/* JSON text. `compact`, which may be NULL, gets it without white space. A schema may have comments.
 * Integers beyond 64 bits become doubles. */
enum sch_json_use { SCH_AS_SCHEMA, SCH_AS_RECORD };
json_t *sch_json_load(struct sch_walk *w, struct kb_view text, enum sch_json_use use,
                      struct kb_buf *compact);
/* Like sch_json_print, but each number is taken from `compact`, the value's text: as it was
 * written, or with `one_spelling` in the same form as all equal numbers. */
void sch_json_print_exact(const json_t *value, struct kb_view compact, bool one_spelling,
                          unsigned flags, struct kb_buf *to);
/* NULL unless it is a string without NUL. */
const char *sch_text(const json_t *value);
bool sch_text_is(const json_t *value, const char *text);
struct kb_view sch_string_view(const json_t *string);
/* Also accepts 1.0. */
bool sch_integer(const json_t *value, int64_t *ret);
/* Also accepts a string, such as "NaN". */
bool sch_number(const json_t *value, double *ret);

/* Binary input. They advance `in`, or fail. */
bool sch_take(struct sch_walk *w, struct kb_view *in, uint64_t size, struct kb_view *ret);
bool sch_take_varint(struct sch_walk *w, struct kb_view *in, uint64_t *ret);
bool sch_take_zigzag(struct sch_walk *w, struct kb_view *in, int64_t *ret);
int64_t sch_unzigzag(uint64_t value);

/* Decoded values. sch_decoded takes one and charges it; it returns NULL for NULL or at a limit. */
json_t *sch_decoded(struct sch_walk *w, json_t *value, size_t key_bytes);
json_t *sch_decode_string(struct sch_walk *w, struct kb_view bytes);
json_t *sch_decode_float(struct kb_view bytes); /* of 4 or 8 bytes */

void sch_put_varint(uint64_t value, struct kb_buf *to);
void sch_put_zigzag(int64_t value, struct kb_buf *to);
bool sch_put_float(struct sch_walk *w, const json_t *value, size_t size, struct kb_buf *to);

struct sch_input {
    json_t *value;
    struct kb_view text; /* compact */
    const char *message;
};

struct sch_format {
    const char *name;
    /* Returns an object for `destroy` also after a failure. The texts have no BOM. */
    void *(*parse)(struct sch_walk *w, const struct sch_source *source);
    void (*destroy)(void *schema);
    void (*print)(const void *schema, enum sch_form form, struct kb_buf *to);
    bool (*compare)(struct sch_comparison *c, const void *reader, const void *writer);
    json_t *(*decode)(struct sch_walk *w, const void *schema, struct kb_view in);
    bool (*encode)(struct sch_walk *w, const void *schema, const struct sch_input *input,
                   struct kb_buf *to);
    const char *(*warning)(const void *schema); /* optional */
    uint64_t (*outline)(struct kb_view text);   /* optional */
};

extern const struct sch_format sch_avro, sch_protobuf, sch_json_schema;

#endif
