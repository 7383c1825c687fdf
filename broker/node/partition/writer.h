#ifndef NODE_PARTITION_WRITER_H
#define NODE_PARTITION_WRITER_H

/* The leader of a copy takes no records from clients. A feature attaches a writer instead, which
 * appends to the log itself. Followers replicate those records as usual. */

#include "broker/node/partition/maintenance.h"

/* The first member of the feature's struct. It lives within one leader epoch. */
struct node_writer {
    int32_t leader_epoch;
    bool exclusive; /* no other append is taken, and the tick calls `resume` */
};
struct node_writer_type {
    void (*epoch_began)(struct node_partition *p); /* on every leader, with or without a writer */
    /* The high watermark has moved, or the log takes appends again. */
    void (*resume)(struct node_partition *p);
    /* The leader epoch has ended, the leader is isolated, or the partition closes. Unless
     * node_writer_leads, it must detach the writer. */
    void (*fail)(struct node_partition *p);
    /* Returns better advice for a refused producer than the policy's static `text`, or that. */
    const char *(*explain)(const struct meta_image *image, const struct meta_topic *t,
                           const char *text);
};

struct node_writer *node_partition_writer(const struct node_partition *p); /* may be NULL */
/* The replica leads, its log is in that epoch, and so is its writer if it has one. */
bool node_writer_leads(const struct node_partition *p);
/* Attaches w to a leader without a writer. NULL detaches it. The feature owns the memory. */
void node_writer_set(struct node_partition *p, struct node_writer *w);
/* Whether an append with acks=all may begin, and whether all appends of this epoch are committed.
 */
enum rep_append_result node_writer_check(struct node_partition *p);
bool node_writer_is_committed(const struct node_partition *p, int32_t leader_epoch);
/* Call with the log's result after each append. It may end the leadership, and call `fail`. */
void node_writer_appended(struct node_partition *p, int result);

/* For the partition layer. They accept a partition without a writer. */
void node_writer_resume(struct node_partition *p);
void node_writer_fail(struct node_partition *p);

#endif
