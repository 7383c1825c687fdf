#ifndef NODE_H
#define NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/env.h"
#include "broker/node/base/config.h"

/* A whole broker as a deterministic machine over env.h. The same object code runs in the server and
 * in the simulator. One state loop owns a node; nothing here is thread-safe. */
struct node;
struct node_request;

/* Nothing happens before node_start. Takes no ownership of env; copies config. */
struct node *node_new(struct kb_env *env, const struct node_config *config);
/* Begin. started runs once: result 0 when the listeners are open (state NODE_JOINING), negative
 * with a sentence for people when the node cannot start (port taken, directory of another cluster,
 * …). */
typedef void node_started_fn(void *arg, int result, const char *reason);
void node_start(struct node *n, node_started_fn *started, void *arg);
/* Controlled stop: move leaders away (bounded by timeout_ms), close all, write the clean marker;
 * then done. */
typedef void node_stopped_fn(void *arg);
void node_stop(struct node *n, uint64_t timeout_ms, node_stopped_fn *done, void *arg);
/* Free everything at once, without a word to the disk: after done, or when the process crashed in
 * the simulator. Every request handed to env (writes, jobs, reads, timers, connections) must have
 * been dropped by env before, or never called back. */
struct node *node_free(struct node *n);

/* For reports. A node is stopping from node_stop on, although it serves while logins finish. */
enum node_state node_state(const struct node *n);
/* How many of this node's replicas have yet to return to their ISR. Replicas without a leader and
 * those that a reassignment is adding do not count. Walks all local partitions. */
uint32_t node_replicas_catching_up(const struct node *n);
/* Whether a broker has a listener that has had no keys from its identity provider since the start.
 * Such a broker is not in sync for the probes, so that a rolling update stops at it. */
bool node_awaits_signing_keys(const struct node *n);
int32_t node_id(const struct node *n);
/* The next peer's console URL, borrowed, or NULL at the end. Start with *cursor = 0. */
const char *node_next_console_url(struct node *n, size_t *cursor, int32_t *ret_id);

#endif
