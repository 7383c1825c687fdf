#ifndef FEATURES_IMPORT_SHARE_EXPIRY_H
#define FEATURES_IMPORT_SHARE_EXPIRY_H

#include "broker/node/base/state.h"

/* On the group's coordinator: deletes a share group that the mirror's source has dropped, unless it
 * has had a member, or has state for a topic that this mirror does not write. Copies the id. */
void import_expire_share_group(struct node *n, uint64_t mirror_id, struct kw_str id);

#endif
