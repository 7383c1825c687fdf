#ifndef META_REPEAT_H
#define META_REPEAT_H

#include "coordinator/metadata/records.h"

/* Rule 6.12. A broker that got no response sends an admin request again. These are the records of
 * such a repeat, not yet replayed into the image. True if they change a topic that was created or
 * restored after `index`, or ACLs when those have changed after it. The first attempt may then have
 * taken effect already, and the repeat would undo what somebody else has done since. */
bool meta_repeat_is_outdated(const struct meta_image *image, const struct meta_records *records,
                             uint64_t index);

#endif
