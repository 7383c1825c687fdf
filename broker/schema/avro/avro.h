#ifndef SCH_AVRO_H
#define SCH_AVRO_H

/* A parsed Avro schema: a graph of types that point into the schema's JSON. */

#include "broker/schema/format.h"

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING, /* the last primitive */
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
};

/* A record's field, an enum's symbol or a union's branch. */
struct avro_member {
    const char *name;
    const struct avro_type *type; /* NULL for a symbol */
    json_t *json;
};

struct avro_type {
    enum avro_kind kind;
    json_t *json;
    char *full_name;               /* of the kind, if the type has no name */
    const char *name;              /* the last part of full_name */
    char *space;                   /* NULL if the type has no name */
    json_t *aliases;               /* an object whose keys are the aliases' full names */
    size_t document;               /* 0, or the number of the reference that defines it */
    const struct avro_type *items; /* of an array or a map */
    struct avro_member *members;
    size_t count;    /* of members, or a fixed's bytes */
    json_t *indexes; /* of members, by name */
};

struct avro_schema {
    const struct avro_type *root;
    struct avro_type **types;
    size_t type_count, type_capacity;
    json_t *documents;
};

const char *sch_avro_kind_name(enum avro_kind kind);
/* AVRO_UNION if the name is not that of another kind. */
enum avro_kind sch_avro_kind(const char *name);
/* NULL if there is none, or the name is NULL. */
const struct avro_member *sch_avro_member(const struct avro_type *type, const char *name);
bool sch_avro_check_default(struct sch_walk *w, const struct avro_type *type, json_t *value);

/* The logical type "decimal": a big-endian two's complement integer, shown as "-0.30". */
bool sch_avro_is_decimal(const struct avro_type *type);
json_t *sch_avro_decimal_text(struct sch_walk *w, const struct avro_type *type,
                              struct kb_view bytes);
bool sch_avro_decimal_bytes(struct sch_walk *w, const struct avro_type *type, const json_t *value,
                            struct kb_buf *to);

/* The members of struct sch_format. */
void sch_avro_print(const void *schema, enum sch_form form, struct kb_buf *to);
bool sch_avro_compare(struct sch_comparison *c, const void *reader, const void *writer);
json_t *sch_avro_decode(struct sch_walk *w, const void *schema, struct kb_view in);
bool sch_avro_encode(struct sch_walk *w, const void *schema, const struct sch_input *input,
                     struct kb_buf *to);

#endif
