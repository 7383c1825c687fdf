#include "broker/admin/client/partitioner.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

enum { MULTIPLIER = 0x5bd1e995, SHIFT = 24 };
constexpr uint32_t SEED = 0x9747b28c;

static uint32_t word_at(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

/* Murmur2, 32 bits, in the form of Kafka's Java client. */
uint32_t cli_murmur2(const void *data, size_t size)
{
    const uint8_t *p = data;
    uint32_t h = SEED ^ (uint32_t)size;
    size_t left = size;
    for (; left >= 4; left -= 4, p += 4) {
        uint32_t k = word_at(p) * (uint32_t)MULTIPLIER;
        k = (k ^ (k >> SHIFT)) * (uint32_t)MULTIPLIER;
        h = h * (uint32_t)MULTIPLIER ^ k;
    }
    if (left == 3)
        h ^= (uint32_t)p[2] << 16;
    if (left >= 2)
        h ^= (uint32_t)p[1] << 8;
    if (left >= 1)
        h = (h ^ p[0]) * (uint32_t)MULTIPLIER;
    h = (h ^ (h >> 13)) * (uint32_t)MULTIPLIER;
    return h ^ (h >> 15);
}

static uint32_t fnv1a(const uint8_t *data, size_t size)
{
    uint32_t h = 2166136261U;
    for (size_t i = 0; i < size; i++)
        h = (h ^ data[i]) * 16777619U;
    return h;
}

bool cli_partitioner_parse(const char *name, enum cli_partitioner *ret)
{
    static const char *const names[][2] = {[CLI_PARTITIONER_JAVA] = {"java", "murmur2"},
                                           [CLI_PARTITIONER_LIBRDKAFKA] = {"librdkafka", "crc32"},
                                           [CLI_PARTITIONER_SARAMA] = {"sarama", "fnv1a"}};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(name, names[i][0]) == 0 || strcmp(name, names[i][1]) == 0) {
            *ret = (enum cli_partitioner)i;
            return true;
        }
    }
    return false;
}

int32_t cli_key_partition(enum cli_partitioner partitioner, const void *key, size_t size,
                          int32_t count)
{
    if (partitioner == CLI_PARTITIONER_LIBRDKAFKA)
        return (int32_t)(crc32_z(0, key, size) % (uint32_t)count);
    if (partitioner == CLI_PARTITIONER_SARAMA)
        return abs((int32_t)fnv1a(key, size) % count);
    return (int32_t)(cli_murmur2(key, size) & 0x7fffffffU) % count;
}
