#ifndef FEATURES_TIER_PINS_H
#define FEATURES_TIER_PINS_H

/* Which of this cluster's objects its backups still need. The broker must have a bucket. */

#include "replication/tier/pins.h"

struct node;

/* Delete an object only if the image has made it garbage by now, and these pins do not hold it. A
 * backup that begins later cannot refer to such an object. Borrowed for the current event.
 * NULL: delete nothing, and ask again later. A backup is running or being removed, or the pins are
 * being downloaded, which this call starts. */
const struct tier_pins *node_tier_pins(struct node *n);
/* Changes whenever an object that was held may have become free. */
uint64_t node_tier_pins_version(const struct node *n);
/* Why the last download failed, or NULL. A notice shows it too. Borrowed for the current event. */
const char *node_tier_pins_error(const struct node *n);
void node_tier_pins_free(struct node *n);

#endif
