/* The period and the factors spread each kind over all workloads. They and the remainders are
 * chosen so that the seeds in meson.build keep the kind with which they found a bug. */
#include "tests/sim/sim_kind.h"

enum { PERIOD = 47, BILLION = 1000000000 };

enum sim_kind sim_kind_of(uint64_t seed)
{
    switch (seed / BILLION) {
    case 40:
        return SIM_KIND_COPY;
    case 34:
        return SIM_KIND_REMOVAL;
    case 30:
        return SIM_KIND_REVERSAL;
    case 31:
        return SIM_KIND_SCHEMAS;
    case 32:
        return SIM_KIND_DELAY;
    case 33:
        return SIM_KIND_OUTLIER;
    case 35:
        return SIM_KIND_DEFAULTS;
    case 36:
        return SIM_KIND_HINTS;
    case 37:
        return SIM_KIND_OUTAGE;
    case 38:
        return SIM_KIND_READERS;
    case 39:
        return SIM_KIND_BEHIND;
    }
    if (seed % (UINT64_C(2) * PERIOD) == 46)
        return SIM_KIND_BEHIND;
    if (seed % (UINT64_C(2) * PERIOD) == 24)
        return SIM_KIND_READERS;
    if (seed % (UINT64_C(2) * PERIOD) == 70)
        return SIM_KIND_REMOVAL;
    if (seed % (UINT64_C(2) * PERIOD) == 49)
        return SIM_KIND_COPY;
    if (seed % (UINT64_C(2) * PERIOD) == 18)
        return SIM_KIND_DEFAULTS;
    if (seed % (UINT64_C(2) * PERIOD) == 22 || seed % (UINT64_C(2) * PERIOD) == 73)
        return SIM_KIND_OUTAGE;
    if (seed % 41 == 21) /* each remainder of PERIOD has a kept seed */
        return SIM_KIND_OUTLIER;
    switch (seed % PERIOD) {
    case 0:
        return SIM_KIND_MIXED;
    case 15:
        return SIM_KIND_REVERSAL;
    case 40:
        return SIM_KIND_SCHEMAS;
    case 41:
        return SIM_KIND_DELAY;
    }
    if (seed % (UINT64_C(2) * PERIOD) == 50 || seed % (UINT64_C(2) * PERIOD) == 52)
        return SIM_KIND_HINTS;
    if (seed * UINT64_C(0xe1f5553bdfa21cb7) >> 61 == 0)
        return SIM_KIND_MIRROR;
    if (seed * UINT64_C(0x2f91efb65cea2eff) >= UINT64_MAX / 7)
        return SIM_KIND_ONE_CLUSTER;
    return seed * UINT64_C(0x9e3779b97f4a7c15) < UINT64_MAX / 4 ? SIM_KIND_MIXED : SIM_KIND_TIER;
}
