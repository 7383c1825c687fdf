#ifndef NODE_PARTITION_ORIGIN_H
#define NODE_PARTITION_ORIGIN_H

/* Keeps the file `origin` of each replica up to date, and acts on the one that a start has found
 * (rule 9.15). A broker that has only ever had one directory writes none. */

#include "broker/node/partition/partition.h"

/* Before the log is recovered. */
void node_origin_found(struct node_partition *p, const struct log_origins *found);
/* For the registration. r borrows from p. */
void node_origin_report(const struct node_partition *p, Kvorum__PeerLogReport *r);
/* The image assigns the replica to the directory that has its log. */
void node_origin_in_service(struct node_partition *p);
/* A shutdown has closed its log without an error. */
void node_origin_closed(struct node_partition *p);
/* Writes what has changed. Call it every tick, and before the directory is closed. */
void node_origins_write(struct node_dir *d);

#endif
