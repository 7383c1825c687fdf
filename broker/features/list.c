#include "broker/node/base/feature.h"

extern const struct node_feature node_import_feature, node_tier_feature, node_registry_feature,
    node_mirror_feature, node_backup_feature, node_restore_feature, node_delay_feature;

/* A feature comes after those that it uses. */
const struct node_feature *const node_features[] = {
    &node_import_feature, &node_tier_feature,    &node_registry_feature, &node_mirror_feature,
    &node_backup_feature, &node_restore_feature, &node_delay_feature,    NULL,
};
