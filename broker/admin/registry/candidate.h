#ifndef CLI_REGISTRY_CANDIDATE_H
#define CLI_REGISTRY_CANDIDATE_H

/* A schema that a user has sent, to be looked up, checked or registered. */

#include "broker/admin/registry/history.h"

struct cli_candidate {
    /* The caller sets subject, type and text, and may set the rest; all is borrowed. A reference to
     * the latest version is given its number. */
    Kvorum__RegistrySchema schema;
    bool normalize;
    bool from_java; /* with normalize, its positions skip the map entries of a descriptor too */
    bool as_latest; /* registering adds a version, unless the latest one has this schema */
    /* Results. */
    const char *level; /* of the last check */
    size_t compared;   /* the number of versions in that check */
    json_t *conflicts; /* the incompatibilities that the last check found, as strings */
    bool added;        /* by cli_candidate_register */
    /* Private. */
    struct sch_schema *parsed_;
    struct cli_dependencies dependencies_;
};

void cli_candidate_init(struct cli_candidate *c);
void cli_candidate_release(struct cli_candidate *c);
/* Appends a reference. There is room for KC_REGISTRY_REFERENCES_MAX. */
void cli_candidate_refer(struct cli_candidate *c, struct kb_arena *arena, const char *name,
                         const char *subject, int32_t version);

/* Takes the type, text and references of the subject's latest version, and sets as_latest. */
bool cli_candidate_copy_latest(struct cli_registry *r, struct cli_candidate *c);

/* The subject's version with this text, or else with the closest spelling that reads every record
 * alike. It has its text. Metadata and rules count only if the candidate has them. */
const Kvorum__RegistrySchema *cli_candidate_look_up(struct cli_registry *r, struct cli_candidate *c,
                                                    bool deleted);
/* Compares it with one version, or for 0 with those that the subject's level asks for. False if
 * there is no verdict. Otherwise it is compatible if c->conflicts is empty. */
bool cli_candidate_check(struct cli_registry *r, struct cli_candidate *c, int32_t version);
/* Returns the version that has this schema, with its text. It is added if necessary. Conflicts fail
 * with CLI_REGISTRY_INCOMPATIBLE. */
const Kvorum__RegistrySchema *cli_candidate_register(struct cli_registry *r,
                                                     struct cli_candidate *c);

#endif
