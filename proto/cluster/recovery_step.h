#ifndef KC_RECOVERY_STEP_H
#define KC_RECOVERY_STEP_H

#include <stdint.h>

/* A quorum recovery skips this many indexes of the metadata log. An index or a broker epoch in a
 * status response therefore shows how many recoveries came before it. */
#define KC_RECOVERY_INDEX_STEP (UINT64_C(1) << 32)

#endif
