#ifndef NODE_QUORUM_ADDRESSES_H
#define NODE_QUORUM_ADDRESSES_H

/* Decides which addresses in the metadata this node may dial (rule 11.11).
 *
 * A cluster that has moved as a whole cannot be told from a cluster that runs on a copy of its
 * disks. In such a copy, the addresses in the log lead to the original cluster, whose nodes would
 * take the copy's nodes for their own. */

#include "coordinator/metadata/image.h"
#include "proto/base/map.h"
#include "proto/cluster/metadata.pb-c.h"
#include "broker/node/base/config.h"
#include "coordinator/raft/raft.h"

struct node_quorum;

/* Zero-initialise to start. Only addresses.c writes the struct. */
struct quorum_addresses {
    /* What the start has found in the snapshot and the log, committed or not. */
    struct node_voter_config voters[RAFT_VOTERS_MAX]; /* the newest set; owns the hosts */
    size_t voters_count;
    struct kb_map listed;  /* the set of node ids that are registered at a configured address */
    bool registered_here;  /* this node is registered at its present address */
    uint64_t stored_index; /* the last index of the stored log */
    bool decided;
    bool trusted; /* all addresses may be dialled, until this process ends */
};

/* During the start, quorum_addresses_loaded is called for the snapshot's image, and then
 * quorum_addresses_recovered for each record that follows it. */
void quorum_addresses_loaded(struct node_quorum *q);
void quorum_addresses_recovered(struct node_quorum *q, const Kc__Record *r);
/* Called once the snapshot and the log have been read. Links to the stored voters, unless they may
 * belong to another cluster. */
void quorum_addresses_decide(struct node_quorum *q);
/* Called when a voter set is appended. The set counts from its append, so an election may need
 * links to its voters before it commits. */
void quorum_addresses_appended(struct node_quorum *q, const Kc__VotersRecord *r);
/* Whether every address in the image may be dialled. Each call looks for new evidence, and once the
 * result is true it stays true. */
bool quorum_addresses_trusted(struct node_quorum *q);
/* Whether this registration is known to come from a process in this node's own cluster. */
bool quorum_addresses_is_current(struct node_quorum *q, const struct meta_broker *b);
void quorum_addresses_release(struct node_quorum *q);

#endif
