#ifndef NODE_TIMEOUTS_H
#define NODE_TIMEOUTS_H

/* The times that derive from broker.session.timeout.ms (rule 12), in ms. None exceeds it. */

#include "broker/node/base/state.h"

/* After this long without a message, a peer or the controller counts as not heard. */
uint32_t node_silence_ms(const struct node *n);
/* After this long without data, a link is reported to the controller (4.8). */
uint32_t node_dead_link_ms(const struct node *n);
/* How long a new controller waits for the brokers that it has never heard (7.4). */
uint32_t node_takeover_scan_ms(const struct node *n);

/* Something has happened for which the controller replaces a broker without waiting for its
 * session, such as a reset of its link. The next acknowledged heartbeat ends that doubt. */
void node_note_looks_dead(struct node *n);
bool node_looks_dead(const struct node *n);
/* From the last acknowledged heartbeat until the clients have had time to find a successor. */
uint64_t node_failover_ms(const struct node *n);

/* How long a planned change of leader waits for the old leader's handover (rule 4.16). The
 * wait starts again while a follower makes progress, unless the change can be postponed. */
enum { NODE_HANDOVER_MS = 1000 };

#endif
