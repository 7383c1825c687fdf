#ifndef CLI_REGISTRY_HISTORY_H
#define CLI_REGISTRY_HISTORY_H

/* Reads a subject's versions and their dependencies in memory that does not grow with their number.
 * Failures are recorded in the cli_registry, whose arena gets only their messages. */

#include "broker/admin/registry/registry.h"

/* A cache of the dependencies that one request has fetched. When it exceeds its limit, it is
 * emptied before the next schema. */
struct cli_dependencies {
    struct kb_arena arena_;
    Kvorum__RegistryResponse all_;      /* only dependencies and highest_legacy_id are set */
    Kvorum__RegistryReference **known_; /* the subject and version of each cached dependency */
    size_t all_capacity_, known_capacity_;
};

void cli_dependencies_init(struct cli_dependencies *d);
void cli_dependencies_release(struct cli_dependencies *d);
/* Fetches the schemas that `sent` refers to, which the caller must have the right to read. A
 * reference to the latest version is given that version's number. Returns false if a lookup fails
 * or a referenced schema is missing. */
bool cli_dependencies_resolve(struct cli_registry *r, struct cli_dependencies *d,
                              const Kvorum__RegistrySchema *sent);
/* Calls cli_registry_parse for the schema that was last passed to cli_dependencies_resolve. */
struct sch_schema *cli_dependencies_parse(struct cli_registry *r, const struct cli_dependencies *d,
                                          const Kvorum__RegistrySchema *sent, unsigned flags);

/* An iterator over a subject's versions with their texts, from the newest to the oldest. */
struct cli_history {
    const Kvorum__RegistryResponse *page; /* NULL before the first version, and after a failure */
    bool failed;
    /* Private. */
    struct cli_registry *registry_;
    struct cli_dependencies *dependencies_;
    struct cli_schema_filter filter_;
    struct kb_arena arena_;
    size_t left_; /* versions in the page that have not been returned yet */
};

/* Borrows r, d and the filter's pointers. The filter needs a subject, and may have
 * before_version. */
void cli_history_init(struct cli_history *h, struct cli_registry *r, struct cli_dependencies *d,
                      struct cli_schema_filter filter);
void cli_history_release(struct cli_history *h);
/* Returns the next older version, which is valid until the next call. Returns NULL at the end, or
 * after a failure, which sets h->failed. */
const Kvorum__RegistrySchema *cli_history_next(struct cli_history *h);
/* Calls cli_registry_parse for the version that cli_history_next has just returned. Sets h->failed
 * if the version's dependencies cannot be fetched. */
struct sch_schema *cli_history_parse(struct cli_history *h, const Kvorum__RegistrySchema *stored,
                                     unsigned flags);

#endif
