#ifndef NODE_QUORUM_ADDRESSES_H
#define NODE_QUORUM_ADDRESSES_H

/* Which addresses in the metadata this node may dial (rule 11.11).
 *
 * A cluster that has moved as a whole cannot be told from a copy of its disks. In a copy, the
 * addresses in the log lead to the original, whose nodes would take the copy's for their own. */

#include "coordinator/metadata/image.h"
#include "proto/base/map.h"
#include "proto/cluster/metadata.pb-c.h"
#include "broker/node/base/config.h"
#include "coordinator/raft/raft.h"

struct node_quorum;

/* Zero-initialise to start. Only addresses.c writes it. */
struct quorum_addresses {
    /* What the start has found in the snapshot and the log, committed or not. */
    struct node_voter_config voters[RAFT_VOTERS_MAX]; /* the newest set; owns the hosts */
    size_t voters_count;
    struct kb_map listed;  /* the set of node ids that are registered at a configured address */
    bool registered_here;  /* this node is registered at its present address */
    uint64_t stored_index; /* the end of that log */
    bool decided;
    bool trusted; /* all addresses may be dialled, for the rest of this process life */
};

/* During the start: first the snapshot's image, then each record that follows it. */
void quorum_addresses_loaded(struct node_quorum *q);
void quorum_addresses_recovered(struct node_quorum *q, const Kc__Record *r);
/* After those. Links to the stored voters, unless they may belong to another cluster. */
void quorum_addresses_decide(struct node_quorum *q);
/* A voter set counts from its append, so an election may need its links before it commits. */
void quorum_addresses_appended(struct node_quorum *q, const Kc__VotersRecord *r);
/* Whether every address of the image may be dialled. Looks for new evidence, and never turns false
 * again. */
bool quorum_addresses_trusted(struct node_quorum *q);
/* Whether this registration is known to come from a process in this node's own cluster. */
bool quorum_addresses_is_current(struct node_quorum *q, const struct meta_broker *b);
void quorum_addresses_release(struct node_quorum *q);

#endif
