#ifndef SCH_SCHEMA_H
#define SCH_SCHEMA_H

/* Avro, Protobuf and JSON Schema: parse, print, compare, decode and encode, without I/O. A call may
 * take a second, so it never runs on the state thread. A schema belongs to one thread.
 *
 * Inputs are borrowed for the call only. The caller frees returned strings with kb_free. On
 * failure, *ret_why is a new UTF-8 message without a final period; otherwise it is not written. */

#include <jansson.h>

#include "proto/base/bytes.h"

enum {
    SCH_TEXT_BYTES_MAX = 1 << 20,  /* of one schema */
    SCH_TOTAL_BYTES_MAX = 4 << 20, /* of a schema with all its references */
    SCH_REFERENCES_MAX = 1000,     /* direct and indirect */
    SCH_ELEMENTS_MAX = 100000,     /* types, fields and options, with those of the references */
    SCH_NAME_BYTES_MAX = 512,      /* with its namespace or package; also of a URL */
    SCH_DEPTH_MAX = 100,           /* nesting of a schema or a record */
    SCH_VALUES_MAX = 250000,       /* in one decoded record */
    SCH_DECODED_BYTES_MAX = 32 << 20,
    SCH_STEPS_MAX = 2000000, /* of one comparison, validation or encoding */
    SCH_MESSAGES_MAX = 20,   /* of one comparison */
    SCH_HEADER_BYTES = 5,    /* of a record: a zero byte and the schema's id, big-endian */
};

enum sch_type { SCH_AVRO, SCH_PROTOBUF, SCH_JSON };

/* "AVRO", "PROTOBUF" or "JSON". */
const char *sch_type_name(enum sch_type type);
/* Ignores case. NULL and "" mean Avro. */
bool sch_type_parse(const char *name, enum sch_type *ret);

struct sch_reference {
    const char *name; /* Avro's full name, Protobuf's import path, or the URL in a $ref */
    struct kb_view text;
};

struct sch_source {
    enum sch_type type;
    /* A BOM and CRLF are ignored. Protobuf may also be a FileDescriptorProto in base64. */
    struct kb_view text;
    /* All direct and indirect references, each after those that it needs. Of several with one
     * name, the first counts. google/protobuf, google/type and confluent imports are built in. */
    const struct sch_reference *references;
    size_t reference_count;
    /* Set it for a schema that is being registered. It refuses mistakes that other registries have
     * stored and that do not prevent decoding, such as an Avro default of the wrong type. */
    bool strict;
    /* With both, it accepts those mistakes, and checks only that the schema can be stored. */
    bool allows_mistakes;
    /* Positions count the `message` declarations of a Protobuf text. With this, they skip explicit
     * map entries, as Java's serializer does with normalize.schemas. */
    bool skips_map_entries;
    /* The same for a descriptor. Python's serializer counts its entries even if it normalizes. */
    bool skips_descriptor_entries;
    /* With this, positions also count each map<>, as protoc and release 0.6.0 do. */
    bool counts_maps;
};

struct sch_schema;

/* NULL if the schema is invalid or beyond a limit. */
struct sch_schema *sch_parse(const struct sch_source *source, char **ret_why);
/* Accepts NULL and returns NULL. */
struct sch_schema *sch_free(struct sch_schema *schema);
enum sch_type sch_type_of(const struct sch_schema *schema);

enum sch_form {
    SCH_CANONICAL,  /* without the text's layout and comments */
    SCH_NORMALIZED, /* for normalize=true: also sorted where order has no meaning */
    SCH_SERIALIZED, /* format=serialized: Protobuf in base64, the others canonical */
    SCH_PRETTY,     /* canonical, on several lines */
    SCH_STORED,   /* Protobuf source as it was sent, with LF as its line end; all else canonical */
    SCH_RESOLVED, /* format=resolved: canonical, and Avro includes the types of its references */
    SCH_IDENTITY, /* normalized and resolved; equal numbers of a JSON Schema have one spelling */
    /* The same, without what earlier releases lost: those numbers are rounded to 64 bits, and a
     * descriptor lacks the options of confluent/meta.proto unless it imports that. */
    SCH_ROUNDED,
};

/* Never fails. With the same references, the text parses again and reads every record alike. */
char *sch_print(const struct sch_schema *schema, enum sch_form form);
/* Whether the two are equal in this form. The caller compares their references. */
bool sch_same(const struct sch_schema *a, const struct sch_schema *b, enum sch_form form);
/* A hash of the names that a schema's text declares, at a fraction of the cost of parsing it, or 0
 * for unknown. Unless the hash is 0, a valid text has the same hash as its SCH_IDENTITY form. */
uint64_t sch_outline(enum sch_type type, struct kb_view text);
/* Why a client may read records of this valid schema wrongly, or NULL. The schema owns it. */
const char *sch_warning(const struct sch_schema *schema);

enum sch_direction {
    SCH_BACKWARD = 1, /* the new schema reads what the old one wrote */
    SCH_FORWARD = 2,
    SCH_FULL = SCH_BACKWARD | SCH_FORWARD,
};

/* If the result is false, it appends strings to the array `messages`, which may be NULL:
 *   Order.note: the new schema has this field without a default, and the old schema lacks it
 *   (READER_FIELD_MISSING_DEFAULT_VALUE)
 * Schemas of different types, and those that are too complex to compare, are incompatible. */
bool sch_compatible(const struct sch_schema *new_schema, const struct sch_schema *old_schema,
                    enum sch_direction direction, json_t *messages);

/* False if a record's key or value does not start with the header. */
bool sch_record_id(struct kb_view record, int32_t *ret_id);
/* `record` includes the header. Returns a new value of any JSON type, or NULL. Its strings may
 * contain NUL. An Avro union is its plain value. Protobuf has its usual JSON mapping, with the
 * schema's field names and with zero values. deploy/docs/schema-formats.md has the details. */
json_t *sch_decode(const struct sch_schema *schema, struct kb_view record, char **ret_why);

struct sch_target {
    int32_t id;
    const char *message; /* a Protobuf message, with or without its package; NULL for the first */
};

/* Appends the header and the encoding of a JSON text. It accepts what sch_decode returns, and
 * Avro's own {"type": value} for unions. On failure, `to` has its old size. */
bool sch_encode(const struct sch_schema *schema, struct sch_target target, struct kb_view json,
                struct kb_buf *to, char **ret_why);

enum { SCH_JSON_SORTED = 1 /* also prints 1.0 as 1 */, SCH_JSON_INDENTED = 2 };

/* Appends any value, without a NUL. Unlike jansson, it does not print 0.1 as 0.10000000000000001.
 */
void sch_json_print(const json_t *value, unsigned flags, struct kb_buf *to);
/* Prints a result of sch_decode as JSON. With a JSON Schema, `text` is the record without its
 * header, and supplies the digits that were rounded in `value`. Otherwise `text` is empty. */
void sch_json_print_record(const json_t *value, struct kb_view text, struct kb_buf *to);

#endif
