#ifndef NODE_QUORUM_IDENTITY_H
#define NODE_QUORUM_IDENTITY_H

/* Bootstrapping a cluster and joining one (rule 11). */

#include "broker/node/peer/link.h"
#include "broker/node/base/state.h"
#include "broker/node/quorum/files.h"

#define NODE_FOUNDING_FILE LOG_DIR_FILE_FOUNDING

struct node_founding_voter {
    int32_t id;
    struct kb_uuid directory_id;
};

/* founding_text: the founding file's content, NULL when there is none. -KB_ECORRUPT when it is
 * damaged, -KB_EUNSUPPORTED when its format is newer. */
int node_identity_start(struct node *n, const char *founding_text);
/* The Raft core may be made: we have founded, belong to a cluster, or met one. When that comes true
 * later, node_quorum_begin() is called from here. */
bool node_identity_ready(const struct node *n);
void node_identity_check(struct node *n);         /* found at once when nobody else is needed */
bool node_identity_founded(const struct node *n); /* a founding voter list is persisted */
void node_identity_hello(struct node *n, struct node_peer *p, const Kvorum__PeerHello *h);
/* The cluster id was replayed: adopt it durably. */
void node_identity_adopt(struct node *n, const char *cluster_id);
/* Founding voters with directory ids, valid once founded. */
size_t node_identity_voters(const struct node *n, const struct node_founding_voter **ret);
/* The cluster id that this node or another founder is configured with, or NULL. Borrowed. */
const char *node_identity_agreed_id(const struct node *n);
/* Add records for the newest feature levels that all founders met so far support. */
void node_identity_founding_levels(struct node *n, struct meta_records *ret);
void node_identity_free(struct node *n);

void node_founding_records(struct node *n, struct meta_records *ret);

#endif
