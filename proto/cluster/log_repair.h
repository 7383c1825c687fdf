#ifndef KC_LOG_REPAIR_H
#define KC_LOG_REPAIR_H

#include "proto/cluster/log_repair.pb-c.h"

/* The values of LostTransaction.outcome and LogRepairResponse.obstacle. */
enum kc_txn_outcome { KC_TXN_UNKNOWN, KC_TXN_OPEN, KC_TXN_COMMIT, KC_TXN_ABORT, KC_TXN_COUNT_ };
enum kc_repair_obstacle {
    KC_REPAIR_PENDING, /* the replica has no range, or has not asked all others yet */
    KC_REPAIR_NO_COPY,
    KC_REPAIR_UNREACHABLE,
    KC_REPAIR_INCOMPATIBLE,
    KC_REPAIR_NOT_WRITTEN,
};

#endif
