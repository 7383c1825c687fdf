#ifndef FUZZ_PEER_LEADER_H
#define FUZZ_PEER_LEADER_H

#include "tests/fuzz/peer_stage.h"

/* A peer as the leader of the quorum. Terms, indexes and digests that fit node 1's log are not
 * found by chance, so they are put in here. */

/* Make an append or a snapshot, and its payload, one that node 1 may take; false when there is none
 * such. The term becomes node 1's, or the next one if it leads or m->transfer is set.
 * - Append: the payload's batches follow the log's end, or with m->rejected take the place of what
 *   is not committed.
 * - Snapshot: node 1's image, m->snapshot_index entries on. The payload becomes its bytes from
 *   m->position: all with m->done, else as many as the payload had. */
bool leader_fit(const struct stage *s, Kvorum__RaftMessage *m, struct kb_buf *payload);

#endif
