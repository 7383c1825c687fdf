#ifndef NODE_PARTITION_GATE_H
#define NODE_PARTITION_GATE_H

/* A gate keeps committed records from consumers and from retention until they are due (rule 10.8).
 * A feature gives a replica its gate, and advances it. Replication ignores gates. */

#include <stdbool.h>
#include <stdint.h>

struct node_list_offset_op;
struct node_partition;

struct node_gate {
    int64_t due_end;   /* the first offset that is not due; at most the high watermark */
    uint64_t known_ms; /* from then on, due_end is only a lower bound */
    bool asked;        /* set when a consumer fetches; the feature clears it */
};
struct node_gate_type {
    /* Creates, keeps or replaces *gate. It must be NULL afterwards unless p is open. */
    void (*update)(struct node_partition *p, struct node_gate **gate);
    int64_t (*plan_search)(const struct node_gate *gate, struct node_list_offset_op *ret);
    void (*free)(struct node_gate *gate);
};
/* A consumer waits, or has asked since the last search. p must have a gate. */
bool node_gate_has_readers(const struct node_partition *p);
/* Somebody needs the due end of p's gate. A leader does, because it reports how many records wait.
 */
bool node_gate_is_watched(const struct node_partition *p);

/* Call when the config, the role or the high watermark may have changed. */
void node_gate_update(struct node_partition *p);
/* All offsets below the result are due. INT64_MAX without a gate. p must be open. */
int64_t node_gate_due_end(struct node_partition *p);
/* Where the log ends for a consumer at this position: at the due end, but not before the position.
 * INT64_MAX without a gate, and until a search has found the due end, because a reader that stops
 * at the end must not stop early. Fetch waits are woken then. p must be open. */
int64_t node_gate_visible_end(struct node_partition *p, int64_t position);
/* Fills in a search for the first record that is not due, except for its callback. Returns the due
 * end in case it finds nothing earlier. node_gate_due_end must have shown a gate. */
int64_t node_gate_plan_search(struct node_partition *p, struct node_list_offset_op *ret);
/* Retention stops here: at the last stable offset, or at an earlier record that may be waiting. */
int64_t node_gate_retention_end(const struct node_partition *p);
/* Call before the log closes. Accepts a partition without a gate. */
void node_gate_free(struct node_partition *p);

#endif
