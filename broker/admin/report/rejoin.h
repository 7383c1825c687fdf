#ifndef CLI_REJOIN_H
#define CLI_REJOIN_H

#include "proto/cluster/recovery_step.h"
#include "proto/cluster/status.pb-c.h"

/* Whether the quorum was recovered, and this broker has not registered since then. With its old
 * data, it cannot start before `quorum rejoin`. A broker epoch is an index of the metadata log. */
static inline bool cli_predates_recovery(const Kvorum__StatusResponse *s, int32_t node_id)
{
    uint64_t epoch = 0;
    for (size_t i = 0; i < s->n_brokers; i++) {
        if (s->brokers[i]->node_id == node_id)
            epoch = s->brokers[i]->epoch;
    }
    return epoch / KC_RECOVERY_INDEX_STEP < s->applied_index / KC_RECOVERY_INDEX_STEP;
}

#endif
