#ifndef NODE_CONTROLLER_VOTER_SET_H
#define NODE_CONTROLLER_VOTER_SET_H

#include "coordinator/metadata/records.h"
#include "coordinator/raft/raft.h"

/* An editable copy of an image's voters, from which the next voters record is made. It borrows the
 * host names. A node that has a retired directory and no vote is in the middle of a replacement. */
struct node_voter_set {
    struct meta_voter voters[RAFT_VOTERS_MAX];
    size_t voters_count;
    struct meta_voter retired[META_RETIRED_MAX];
    size_t retired_count;
};

void node_voter_set_init(struct node_voter_set *s, const struct meta_image *image);
/* NULL if the node is not a voter. */
const struct meta_voter *node_voter_set_find(const struct node_voter_set *s, int32_t id);
/* The set must have room. */
void node_voter_set_add(struct node_voter_set *s, struct meta_voter voter);
/* Move a voter's directory to the retired ones: the first step of a replacement. */
void node_voter_set_retire(struct node_voter_set *s, int32_t id);
/* Remove a node's vote and its retired directories, so that no replacement brings it back. False if
 * it has neither. */
bool node_voter_set_remove(struct node_voter_set *s, int32_t id);
void node_voter_set_write(const struct node_voter_set *s, struct meta_records *ret);

#endif
