#ifndef CLI_REGISTRY_H
#define CLI_REGISTRY_H

/* The schema registry as the REST API, the commands and the console use it. The brokers store text;
 * this layer parses it. A function that fails returns NULL and leaves the reason in the
 * cli_registry. Only cli_registry_fail prints. Responses and strings are in the arena. */

#include "broker/admin/client/registry.h"
#include "broker/schema/schema.h"
#include "proto/cluster/guid.h"

enum { CLI_REGISTRY_INCOMPATIBLE = 409 };

/* Set the first two members. It owns nothing. Calls end at the client's deadline. */
struct cli_registry {
    struct cli_client *client;
    struct kb_arena *arena;
    /* Of the last failure. */
    int code; /* an enum kc_registry_code, or an HTTP status */
    const char *message;
    int error; /* with KC_REGISTRY_UNAVAILABLE: a Kafka error or a negative errno */
    /* A range of ids that no schema has. Set with KC_REGISTRY_NO_SCHEMA after an unconfirmed lookup
     * by id; otherwise 0. */
    int32_t first_unused_id, last_unused_id;
    /* Optional: the load_id that the caller expects. A response with a different load_id resets
     * this field to 0. */
    int64_t load_id;
};

/* Records a failure, and returns NULL. */
void *cli_registry_refuse(struct cli_registry *r, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The HTTP status of the last failure: 404 not found, 403 denied, 503 unavailable, and so on. */
int cli_registry_status(const struct cli_registry *r);
/* Prints "WHAT: message", and returns the exit code. */
int cli_registry_fail(const struct cli_registry *r, const char *what);
/* cli_registry_call, with its failure recorded. */
const Kvorum__RegistryResponse *cli_registry_send(struct cli_registry *r,
                                                  Kvorum__RegistryRequest *request);

/* A RegistryFind, in which 0 and NULL match all. */
struct cli_schema_filter {
    const char *subject;
    int32_t version; /* or KC_REGISTRY_LATEST */
    int32_t id;
    const struct kb_uuid *guid; /* instead of a subject or an id; implies with_text */
    const char *subject_prefix;
    const char *text;
    uint32_t limit;
    /* The following fields only narrow the response. */
    uint32_t skip;
    int64_t before_version;
    const Kvorum__RegistrySchema *like; /* this schema's references are sent as refers_to */
    Kvorum__RegistryReference **known;
    size_t known_count;
    bool deleted, referenced_by, with_text;
    bool with_dependencies; /* implies with_text */
    /* Accept a "not found" that may be stale, which saves the registry from writing a record (rule
     * 18.4). */
    bool unconfirmed;
    bool may_be_empty; /* "not found" is an empty response, which has the settings */
};
/* Looks up the schemas that match the filter. If the filter has a subject, an id or a GUID, a
 * successful response has at least one schema, unless may_be_empty, skip or referenced_by is
 * set. */
const Kvorum__RegistryResponse *cli_registry_find(struct cli_registry *r,
                                                  struct cli_schema_filter filter);
/* version 0 is the whole subject. The response lists what was deleted. */
const Kvorum__RegistryResponse *cli_registry_remove(struct cli_registry *r, const char *subject,
                                                    int32_t version, bool permanent);
/* "latest", "-1" or a positive number. */
bool cli_schema_version_parse(const char *text, int32_t *ret);
/* A new array of {"name", "subject", "version"}. */
json_t *cli_schema_references_json(const Kvorum__RegistrySchema *s);
/* A new value for a config, metadata or rules. NULL if the text is NULL or malformed. */
json_t *cli_registry_object(const char *text);

/* ---- parse.c: the caller frees the results with sch_free ---- */

/* Parses a schema whose references are among the dependencies of `found`. The flags are those of
 * sch_source. Fails with KC_REGISTRY_INVALID_SCHEMA. */
enum {
    CLI_PARSE_STRICT = 1,
    CLI_PARSE_SKIPS_MAP_ENTRIES = 2,
    CLI_PARSE_FOR_RECORDS = 4, /* counts_maps, if the id dates from kvorum.version 9 */
    CLI_PARSE_SKIPS_DESCRIPTOR_ENTRIES = 8,
    CLI_PARSE_ALLOWS_MISTAKES = 16,
};
struct sch_schema *cli_registry_parse(struct cli_registry *r, const Kvorum__RegistrySchema *s,
                                      const Kvorum__RegistryResponse *found, unsigned flags);
/* Finds and parses a schema: by its id or GUID, also if it is soft-deleted, or by subject and
 * version. ret_stored may be NULL. */
struct sch_schema *cli_registry_load(struct cli_registry *r, struct cli_schema_filter filter,
                                     const Kvorum__RegistrySchema **ret_stored);

/* ---- settings.c ---- */

struct cli_schema_level {
    const char *name;
    int direction; /* an enum sch_direction, or 0 for NONE */
    bool transitive;
};
/* Ignores case. The result is static. */
const struct cli_schema_level *cli_registry_level_named(struct cli_registry *r, const char *name);
/* What is in effect: the subject's setting, or the global one, or the default. None of the three
 * fails. The config is a new object. */
json_t *cli_registry_config(const Kvorum__RegistrySettings *s);
const char *cli_registry_level(struct cli_registry *r, const Kvorum__RegistrySettings *s);
const char *cli_registry_mode(const Kvorum__RegistrySettings *s);

/* A RegistryConfigure. NULL keeps a setting, and "" deletes it. */
struct cli_registry_change {
    const char *subject; /* NULL: the global settings */
    const char *config;
    const char *mode; /* in any case */
    bool force;
};
/* Returns the settings from before the change. */
const Kvorum__RegistrySettings *cli_registry_configure(struct cli_registry *r,
                                                       struct cli_registry_change change);

#endif
