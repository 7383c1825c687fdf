#ifndef META_SCHEMA_IDS_H
#define META_SCHEMA_IDS_H

/* The controller gives out the schema registry's ids, so that a loss of records in _schemas cannot
 * make it give one again (rules 18.2 and 18.3). */

#include "coordinator/metadata/update.h"

enum { META_SCHEMA_IDS_GAP = 100000 }; /* the least that rule 18.3 skips */

/* Later ids are higher. It never falls. INT32_MAX is no id, and means that none is left. */
int32_t meta_highest_schema_id(const struct meta_image *image);
/* The ids up to this one date from before kvorum.version 10, so their records must read as they did
 * in release 0.6.0. INT32_MAX until that level is finalized, and 0 in a cluster that began with it.
 */
int32_t meta_highest_legacy_schema_id(const struct meta_image *image);
/* The body is a RegistryIdsUpdate, and the response a SchemaIdsRecord. A repeat wastes an id. */
int16_t meta_controller_schema_ids_update(struct meta_controller *c, const struct meta_update *u);

#endif
