/* The optional features. Their order is the order of their records in a snapshot. */
#include "coordinator/metadata/extension.h"

extern const struct meta_extension meta_mirror_extension, meta_tier_extension,
    meta_registry_extension, meta_bucket_extension, meta_backup_extension;

const struct meta_extension *const meta_extensions[] = {
    &meta_mirror_extension, &meta_tier_extension,   &meta_registry_extension,
    &meta_bucket_extension, &meta_backup_extension, NULL,
};
