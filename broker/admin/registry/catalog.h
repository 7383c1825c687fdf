#ifndef CLI_REGISTRY_CATALOG_H
#define CLI_REGISTRY_CATALOG_H

/* A decoder's cache of what the registry has returned: schemas, unused ids and the ids of subjects.
 * The catalog has its own connections, which it opens for the first lookup. Its lookups are
 * unconfirmed (rule 18.4), so they make the registry write no record. */

#include "broker/admin/util/util.h"
#include "broker/schema/schema.h"

struct cli_catalog;

/* How a record names its schema: by id or by GUID. All zero if the record names no schema. */
struct cli_schema_name {
    int32_t id;
    bool has_guid;
    struct kb_uuid guid;
    bool with_subjects; /* for a lookup by id: list the subjects that have the schema */
};

/* The result of a lookup. Its pointers are borrowed, and valid until the next call to the
 * catalog. */
struct cli_catalog_entry {
    int32_t id;                      /* 0 if a GUID was not found */
    const struct sch_schema *schema; /* NULL if the schema could not be loaded */
    /* Why schema is NULL; NULL if the registry has no such schema. */
    const char *why;
    bool is_denied;         /* the user may read none of the schema's subjects */
    bool is_absent;         /* the cluster has no registry */
    const json_t *subjects; /* an array of names, with a schema and with_subjects */
};

/* Borrows args. A lookup blocks for up to patience_ms. After a lookup has timed out, the catalog
 * makes no other for 30 s. */
struct cli_catalog *cli_catalog_new(const struct cli_args *args, int64_t patience_ms);
/* Accepts NULL and returns NULL. */
struct cli_catalog *cli_catalog_free(struct cli_catalog *c);
/* Forgets which schemas the registry lacked, because later records may use schemas that were
 * registered since. */
void cli_catalog_expire(struct cli_catalog *c);

struct cli_catalog_entry cli_catalog_find(struct cli_catalog *c, struct cli_schema_name name);
/* Whether the subject TOPIC-key, or TOPIC-value, has this schema id, also in a soft-deleted
 * version. With id 0, whether the subject has any schema. If the lookup fails, *ret_why has the
 * reason, valid until the next call to the catalog; otherwise it is NULL. */
bool cli_catalog_topic_has(struct cli_catalog *c, const char *topic, bool key, int32_t id,
                           const char **ret_why);

#endif
