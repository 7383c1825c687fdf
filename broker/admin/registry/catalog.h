#ifndef CLI_REGISTRY_CATALOG_H
#define CLI_REGISTRY_CATALOG_H

/* What a decoder has learnt from the registry: schemas, unused ids and the ids of subjects. It has
 * its own connections, which it opens for the first lookup. Its lookups are unconfirmed, so they
 * write nothing. */

#include "broker/admin/util/util.h"
#include "broker/schema/schema.h"

struct cli_catalog;

/* How a record names its schema. All zero: none. */
struct cli_schema_name {
    int32_t id;
    bool has_guid;
    struct kb_uuid guid;
};

/* Borrowed, and valid until the next call. */
struct cli_catalog_entry {
    int32_t id;                      /* 0: a GUID that was not found */
    const struct sch_schema *schema; /* or */
    const char *why;                 /* it has none; NULL if the registry has no such schema */
    bool is_denied;                  /* the user may read none of its subjects */
};

/* Borrows args. A lookup blocks for up to patience_ms; after such a wait, none follows for 30 s. */
struct cli_catalog *cli_catalog_new(const struct cli_args *args, int64_t patience_ms);
/* Accepts NULL and returns NULL. */
struct cli_catalog *cli_catalog_free(struct cli_catalog *c);
/* Forgets what the registry lacked, because the records that follow may be newer than that. */
void cli_catalog_expire(struct cli_catalog *c);

struct cli_catalog_entry cli_catalog_find(struct cli_catalog *c, struct cli_schema_name name);
/* Whether TOPIC-key has this id, also in a soft-deleted version. With id 0, whether it has any.
 * *ret_why, which is borrowed like an entry, says why that is unknown, or else is NULL. */
bool cli_catalog_is_key_id(struct cli_catalog *c, const char *topic, int32_t id,
                           const char **ret_why);

#endif
