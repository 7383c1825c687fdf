#ifndef META_FLOOR_H
#define META_FLOOR_H

/* The floor is the previous release's kvorum.version, and the lowest at which this build runs. Data
 * of a lower level still opens: its first leader raises the level before it becomes the controller,
 * and nodes of older releases are kept out (broker/node/peer/floor.h). So there are two levels:
 *
 *   meta_kvorum_at_least   How to behave. Never below the floor, whatever the image holds.
 *   meta_kvorum_stored     What the metadata log had recorded by the image's last record.
 */

#include "coordinator/metadata/features.h"

constexpr int16_t META_KVORUM_FLOOR = 13;
static_assert(META_KVORUM_FLOOR < META_KVORUM_LATEST, "a release adds a level to its floor");

/* The levels up to the floor that changed what is stored. Compare them only with a stored level. */
enum : int16_t {
    META_STORED_V2 = 2,
    META_STORED_V8 = 8,
    META_STORED_V9 = 9,
    META_STORED_V10 = 10,
    META_STORED_V12 = 12,
    META_STORED_V13 = 13,
};

/* 1 if no level is recorded. Only for code that can run before the level has risen:
 * - replay and snapshots, which must give the image that the old release had, and
 * - writes to a data directory, to which the old release must be able to return. */
int16_t meta_kvorum_stored(const struct meta_image *image);

/* Fits the 120 characters that the first release logs of a refusal. */
#define META_BELOW_FLOOR_TEXT                                                                      \
    "the cluster is below kvorum.version 13: finalize it with 0.10.0 first, or stop all nodes "    \
    "and upgrade them together"

#endif
