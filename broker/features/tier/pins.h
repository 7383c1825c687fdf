#ifndef FEATURES_TIER_PINS_H
#define FEATURES_TIER_PINS_H

/* Which of this cluster's objects its backups still need. The broker must have a bucket. */

#include "replication/tier/pins.h"

struct node;

/* Returns the pins: the objects that backups need. Delete an object only if the pins do not hold
 * it, and no backup above last_sequence can refer to it (rule 16.5).
 *
 * The pins include those of every done backup. They may include those of removed backups, but not
 * of any that had gone at this node_tier_pins_version. The result is borrowed for the current
 * event.
 * NULL means: delete nothing, and ask again later with the same version. Either a backup up to
 * last_sequence is running, or pins are being downloaded, which this call starts. */
const struct tier_pins *node_tier_pins(struct node *n, uint64_t last_sequence, uint64_t version);
/* The number of backups that have failed or are gone, so it rises whenever an object that was held
 * may have become free. */
uint64_t node_tier_pins_version(const struct node *n);
/* Why the last download failed, or NULL. A notice shows it too. Borrowed for the current event. */
const char *node_tier_pins_error(const struct node *n);
void node_tier_pins_free(struct node *n);

#endif
