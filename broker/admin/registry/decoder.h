#ifndef CLI_REGISTRY_DECODER_H
#define CLI_REGISTRY_DECODER_H

/* Decodes keys and values that start with a schema id, or have its id or GUID in a header. Java's
 * Long keys and values, and keys with a window's time behind them, start like an id too; decoder.c
 * has the rules that tell them apart. One decoder serves one read. */

#include "broker/admin/util/util.h"
#include "proto/kafka/batch.h"

struct cli_decoder;

/* All zero if the bytes have no schema id. Otherwise either value or why is set. */
struct cli_decoded {
    int32_t id; /* 0 also for a GUID that was not found */
    json_t *value;
    char *why;
    struct kb_view json; /* with a JSON Schema, the undecoded JSON text; borrowed from the record */
};

/* Borrows args. A lookup blocks for up to patience_ms; after such a wait, none follows for 30 s. */
struct cli_decoder *cli_decoder_new(const struct cli_args *args, int64_t patience_ms);
/* Accepts NULL and returns NULL. */
struct cli_decoder *cli_decoder_free(struct cli_decoder *d);
/* Call this before decoding records that may have been written since the last call, because their
 * schemas may be just as new. Each call can cost a few lookups. */
void cli_decoder_expire(struct cli_decoder *d);
/* The caller releases the result. */
struct cli_decoded cli_decode(struct cli_decoder *d, const char *topic,
                              const struct kw_record *record, bool key);
void cli_decoded_release(struct cli_decoded *decoded);
/* The value as JSON text, which replaces the buffer's contents. */
struct kw_bytes cli_decoded_text(const struct cli_decoded *decoded, struct kb_buf *buffer);
/* Sets FIELD_schema_id and FIELD_decode_error in a record's object, where they apply. */
void cli_decoded_describe(const struct cli_decoded *decoded, const char *field, json_t *record);

#endif
