#ifndef NODE_UPKEEP_REPAIR_COMMAND_H
#define NODE_UPKEEP_REPAIR_COMMAND_H

/* What `kvorum log repair` asks of one local replica (rule 2.16). */

#include "broker/node/partition/partition.h"
#include "replication/log/ranges.h"

struct node_repair_command;
/* result: as in ranges.h. loss: NULL after a search. It is valid during the call. The partition may
 * be gone by then. */
typedef void node_repair_command_fn(void *arg, int result, const struct log_loss *loss);

/* Is the log open, with a known end? The functions below need that. */
bool node_repair_command_can_run(const struct node_partition *p);

/* The following functions start a command, which frees itself after fn. If too many commands are
 * running, they return NULL and do not call fn. */

/* Read the whole log; or, with salvage, search its known ranges for intact batches. */
struct node_repair_command *node_repair_search(struct node_partition *p, bool salvage,
                                               node_repair_command_fn *fn, void *arg);
/* loss is copied; its stray_dir is ignored. Unless this is a dry run, the other replicas are asked
 * again first. -KB_EUNREACHABLE: one of them has not confirmed that it lacks the offsets. */
struct node_repair_command *node_repair_accept_loss(struct node_partition *p,
                                                    const struct log_loss *loss, bool dry_run,
                                                    node_repair_command_fn *fn, void *arg);
/* The command continues, but fn is not called. */
void node_repair_command_abandon(struct node_repair_command *c);

#endif
