#ifndef CLI_UNITS_H
#define CLI_UNITS_H

/* Units of durations and sizes. They include all that the console's lib/units.js prints. */

#include <stdint.h>

#include "proto/base/arena.h"

/* Milliseconds or bytes in the unit of this name, in any case. 0 if there is none. "m" is no unit
 * of time, because a retention of "6m" may be meant as months. */
int64_t cli_time_unit(const char *name);
int64_t cli_size_unit(const char *name);

/* "retention.ms=7d" as "retention.ms=604800000", in the arena. The key's name gives its unit.
 * Any other entry is returned as it is, for the broker to check. If it has a unit that cannot be
 * used, a hint goes to stderr. */
const char *cli_config_without_unit(struct kb_arena *arena, const char *entry);

#endif
