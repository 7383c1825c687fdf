#include "proto/base/siphash.h"

#include <string.h>

struct sip {
    uint64_t v0, v1, v2, v3;
};

static inline uint64_t rotate(uint64_t x, unsigned by)
{
    return x << by | x >> (64 - by);
}

static inline void sip_round(struct sip *s)
{
    s->v0 += s->v1;
    s->v1 = rotate(s->v1, 13) ^ s->v0;
    s->v0 = rotate(s->v0, 32);
    s->v2 += s->v3;
    s->v3 = rotate(s->v3, 16) ^ s->v2;
    s->v0 += s->v3;
    s->v3 = rotate(s->v3, 21) ^ s->v0;
    s->v2 += s->v1;
    s->v1 = rotate(s->v1, 17) ^ s->v2;
    s->v2 = rotate(s->v2, 32);
}

static inline void sip_word(struct sip *s, uint64_t word)
{
    s->v3 ^= word;
    sip_round(s);
    sip_round(s);
    s->v0 ^= word;
}

static inline uint64_t sip_finish(struct sip *s)
{
    for (int i = 0; i < 4; i++)
        sip_round(s);
    return s->v0 ^ s->v1 ^ s->v2 ^ s->v3;
}

void kb_siphash(const uint64_t seed[2], struct kb_view key, uint64_t ret[2])
{
    struct sip s = {
        .v0 = seed[0] ^ 0x736f6d6570736575ULL,
        .v1 = seed[1] ^ 0x646f72616e646f6dULL ^ 0xee,
        .v2 = seed[0] ^ 0x6c7967656e657261ULL,
        .v3 = seed[1] ^ 0x7465646279746573ULL,
    };
    size_t at = 0;
    uint64_t word = 0;
    for (; key.size - at >= 8; at += 8) {
        memcpy(&word, key.data + at, 8); /* little-endian, as the machine is */
        sip_word(&s, word);
    }
    word = (uint64_t)key.size << 56;
    for (size_t i = 0; at + i < key.size; i++)
        word |= (uint64_t)key.data[at + i] << (8 * i);
    sip_word(&s, word);
    s.v2 ^= 0xee;
    ret[0] = sip_finish(&s);
    s.v1 ^= 0xdd;
    ret[1] = sip_finish(&s);
}
