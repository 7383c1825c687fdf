#ifndef NODE_DIR_HEALTH_H
#define NODE_DIR_HEALTH_H

/* Watches each directory for a full, stalled or failed disk, and describes it to the controller
 * (rules 8.4, 9.3, 9.4 and 9.12). Nothing here waits for a disk. */

#include "broker/node/base/state.h"

void node_dir_health_init(struct node *n);
/* Only when the environment delivers no more events. */
void node_dir_health_free(struct node *n);
/* The directory has its lock file, so it can be probed from now on. */
void node_dir_health_watch(struct node_dir *d);
/* Call every tick, also while a node with several directories starts. It may end the process. */
void node_dir_health_tick(struct node *n, uint64_t now_ms);

/* Stops all use of the directory, without touching its disk. why is copied. False, and nothing
 * happens: the node cannot do without it. True also if it has failed before. */
bool node_dir_take_offline(struct node_dir *d, const char *why);

/* Updates `full` and `stalled` of all directories. */
void node_dir_health_update(struct node *n);
/* Whether any online directory is full now, also before that update. */
bool node_dir_health_any_full(const struct node *n);

/* Writes the broker epoch to each online directory that lacks it, and calls fn after each write.
 * Call it again from time to time. */
void node_dir_epochs_write(struct node *n, void (*fn)(struct node *n));
bool node_dir_epochs_durable(const struct node *n);

/* The following functions fill in a request's fields about disks. The messages borrow from the node
 * and the arena. */
void node_dirs_describe(struct node *n, struct kb_arena *arena, Kvorum__RegisterRequest *q);
void node_dirs_describe_health(struct node *n, struct kb_arena *arena, Kvorum__HeartbeatRequest *q);
/* Shows the controller's verdicts on slow disks, and acts on them. */
void node_dirs_speed_tick(struct node *n, uint64_t now_ms);
/* For how long the disk of the metadata log has made no progress. */
uint64_t node_metadata_stall_ms(const struct node *n);

#endif
