#ifndef API_FEATURE_H
#define API_FEATURE_H

/* What the definition of a node_feature needs. */

#include "broker/api/private_api.h"
#include "broker/node/base/feature.h"
#include "broker/node/controller/update.h"
#include "broker/node/peer/rpc.h"
#include "coordinator/metadata/update.h"
#include "proto/cluster/status.pb-c.h"

#endif
