#ifndef NODE_BASE_CLOCK_H
#define NODE_BASE_CLOCK_H

/* The time on which the nodes agree (rules 19.2 to 19.4), in ms since 1970. It may go back. */

#include <stdbool.h>
#include <stdint.h>

struct node;

enum { NODE_TIME_UNKNOWN = 0 }; /* nothing is old by it */

/* This node's clock, or the majority's if that contradicts it. Records get this append time. */
int64_t node_wall_ms(struct node *n);
/* The time to store if an age will count from it. In doubt it is the later one. */
int64_t node_latest_ms(struct node *n);
/* The append time of a delayed record. It is the later time only by a few seconds, or if this
 * node has seen its own clock go back. */
int64_t node_delay_start_ms(struct node *n);
/* Whatever expires at the age of age_ms must be that old by this time. A majority has reached it,
 * and not by a jump within age_ms. A negative age is unlimited. May be NODE_TIME_UNKNOWN. */
int64_t node_due_ms(struct node *n, int64_t age_ms);
/* The same for work that loses nothing: without a majority, this node's clock less its jumps. */
int64_t node_due_or_own_ms(struct node *n, int64_t age_ms);

/* How far this node's clock is ahead of the majority's. 0 unless that contradicts it. */
int64_t node_clock_error_ms(struct node *n);
/* By how much jumps or differing clocks delay expiry at most. False: the time is unknown. */
bool node_clock_held_ms(struct node *n, int64_t *ret_ms);

#endif
