#ifndef CLI_REGISTRY_HISTORY_H
#define CLI_REGISTRY_HISTORY_H

/* Reads a subject's versions and their dependencies in memory that does not grow with their number.
 * Failures are recorded in the cli_registry, whose arena gets only their messages. */

#include "broker/admin/registry/registry.h"

/* The dependencies that a request has fetched. Beyond a limit, it forgets them between two schemas.
 */
struct cli_dependencies {
    struct kb_arena arena_;
    Kvorum__RegistryResponse all_;      /* has dependencies and highest_legacy_id */
    Kvorum__RegistryReference **known_; /* names each of them */
    size_t all_capacity_, known_capacity_;
};

void cli_dependencies_init(struct cli_dependencies *d);
void cli_dependencies_release(struct cli_dependencies *d);
/* Fetches what a schema that was sent refers to, with the caller's right to read it. A reference to
 * the latest version is given its number. False if one is missing, too. */
bool cli_dependencies_resolve(struct cli_registry *r, struct cli_dependencies *d,
                              const Kvorum__RegistrySchema *sent);
/* cli_registry_parse for the schema that was just resolved. */
struct sch_schema *cli_dependencies_parse(struct cli_registry *r, const struct cli_dependencies *d,
                                          const Kvorum__RegistrySchema *sent, unsigned flags);

/* A subject's versions with their texts, from the newest to the oldest. */
struct cli_history {
    const Kvorum__RegistryResponse *page; /* NULL before the first version, and after a failure */
    bool failed;
    /* Private. */
    struct cli_registry *registry_;
    struct cli_dependencies *dependencies_;
    struct cli_schema_filter filter_;
    struct kb_arena arena_;
    size_t left_; /* of the page */
};

/* Borrows all three. The filter needs a subject, and may have before_version. */
void cli_history_init(struct cli_history *h, struct cli_registry *r, struct cli_dependencies *d,
                      struct cli_schema_filter filter);
void cli_history_release(struct cli_history *h);
/* Valid until the next call. NULL at the end, or with h->failed. */
const Kvorum__RegistrySchema *cli_history_next(struct cli_history *h);
/* cli_registry_parse for the version that was just returned. Sets h->failed if its dependencies
 * cannot be fetched. */
struct sch_schema *cli_history_parse(struct cli_history *h, const Kvorum__RegistrySchema *stored,
                                     unsigned flags);

#endif
