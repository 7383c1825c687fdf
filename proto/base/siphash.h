#ifndef KB_SIPHASH_H
#define KB_SIPHASH_H

#include <stdint.h>

#include "proto/base/bytes.h"

/* SipHash-2-4 with 128 bits of output (Aumasson, Bernstein). Who does not know the seed cannot
 * choose two keys of one hash. */
void kb_siphash(const uint64_t seed[2], struct kb_view key, uint64_t ret[2]);

#endif
