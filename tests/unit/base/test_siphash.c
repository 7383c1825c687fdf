/* SipHash against its authors' vectors. */
#include <string.h>

#include "proto/base/siphash.h"
#include "tests/unit/unit.h"

/* First vectors of the authors' SipHash-2-4-128: key 00..0f, input of 0 bytes and 1. */
START_TEST(siphash__known_vectors)
{
    uint8_t key[16];
    uint8_t input[16];
    uint64_t seed[2];
    for (int i = 0; i < 16; i++)
        key[i] = input[i] = (uint8_t)i;
    memcpy(seed, key, sizeof(seed));
    static const uint8_t zero[16] = {0xa3, 0x81, 0x7f, 0x04, 0xba, 0x25, 0xa8, 0xe6,
                                     0x6d, 0xf6, 0x72, 0x14, 0xc7, 0x55, 0x02, 0x93};
    static const uint8_t one[16] = {0xda, 0x87, 0xc1, 0xd8, 0x6b, 0x99, 0xaf, 0x44,
                                    0x34, 0x76, 0x59, 0x11, 0x9b, 0x22, 0xfc, 0x45};
    uint64_t out[2];
    kb_siphash(seed, kb_view_of(input, 0), out);
    ck_assert_mem_eq(out, zero, 16);
    kb_siphash(seed, kb_view_of(input, 1), out);
    ck_assert_mem_eq(out, one, 16);
}
END_TEST

UNIT_MAIN("siphash", siphash__known_vectors)
