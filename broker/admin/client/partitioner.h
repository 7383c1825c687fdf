#ifndef CLI_PARTITIONER_H
#define CLI_PARTITIONER_H

#include <stddef.h>
#include <stdint.h>

/* Where keyed records go: as a client with default settings does, so that both agree. */

enum cli_partitioner {
    CLI_PARTITIONER_JAVA,       /* murmur2 */
    CLI_PARTITIONER_LIBRDKAFKA, /* CRC-32 */
    CLI_PARTITIONER_SARAMA,     /* FNV-1a */
};

/* Takes the name of the client, or of its hash. */
bool cli_partitioner_parse(const char *name, enum cli_partitioner *ret);
uint32_t cli_murmur2(const void *data, size_t size);
/* Partition of a key; count >= 1. */
int32_t cli_key_partition(enum cli_partitioner partitioner, const void *key, size_t size,
                          int32_t count);

#endif
