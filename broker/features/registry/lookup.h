#ifndef FEATURES_REGISTRY_LOOKUP_H
#define FEATURES_REGISTRY_LOOKUP_H

/* Asks the leader of _schemas for one version, for a caller whose login this node has checked. The
 * leader applies the ACLs (rule 18.5). */

#include "broker/node/peer/rpc.h"

/* Of a response. Hundreds may be under way, so the leader declines to send a larger one. */
enum { NODE_LOOKUP_BYTES_MAX = 128 << 10 };

/* The caller owns it and its strings, until `done` runs or it has cancelled `call`. */
struct node_lookup {
    /* A lookup by id returns the schema's text. A lookup by subject and version, which may be
     * KC_REGISTRY_LATEST, returns no text. Both find soft-deleted schemas too. */
    int32_t id;
    const char *subject;
    int32_t version;
    const char *principal; /* NULL: anonymous */
    const char *roles;     /* may be NULL */
    const char *host;
    /* Borrows a packed RegistryResponse, which is empty if no leader has responded. */
    void (*done)(struct node_lookup *lookup, struct kb_view response);
    struct node_calls call;
};

/* Makes one attempt. `done` runs once, possibly before this returns. */
void node_registry_look_up(struct node *n, struct node_lookup *lookup);

#endif
