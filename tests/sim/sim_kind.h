/* The kind of run that a seed has. Any 100 consecutive seeds include every kind. The exception is
 * the seeds from 30,000,000,000 on, where each billion has a single kind, for long runs of that
 * kind. */
#ifndef SIM_KIND_H
#define SIM_KIND_H

#include <stdint.h>

enum sim_kind {
    SIM_KIND_COPY,
    SIM_KIND_REMOVAL,
    SIM_KIND_REVERSAL,
    SIM_KIND_SCHEMAS,
    SIM_KIND_DELAY,
    SIM_KIND_OUTLIER,
    SIM_KIND_DEFAULTS,
    SIM_KIND_HINTS,
    SIM_KIND_OUTAGE,
    SIM_KIND_READERS,
    SIM_KIND_BEHIND, /* a tiered run with a slow bucket */
    SIM_KIND_MIXED,  /* a tiered run with all features together */
    SIM_KIND_TIER,
    SIM_KIND_MIRROR,
    SIM_KIND_ONE_CLUSTER,
    SIM_KINDS
};

enum sim_kind sim_kind_of(uint64_t seed);

#endif
