#ifndef LOG_COMPACT_MAP_H
#define LOG_COMPACT_MAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/bytes.h"

/* Newest offset of each key, in bounded memory: open addressing over 128-bit keyed hashes, 24 bytes
 * a slot, at most 4 of 5 in use. Keys that share a hash would be taken for one: with a secret seed
 * nobody can make them, and by chance it takes 2^64 keys. */
struct compact_slot {
    uint64_t hash[2];
    int64_t offset; /* -1: free */
};
struct compact_map {
    uint64_t seed[2];
    struct compact_slot *slots;
    size_t capacity;
    size_t count;
};
/* Allocates once, since growing would exceed bytes_max: less if keys_max keys need less. */
void compact_map_init(struct compact_map *m, uint64_t bytes_max, uint64_t keys_max,
                      const uint64_t seed[2]);
void compact_map_clear(struct compact_map *m);
/* Moves the `count` used slots to the front. The map must be cleared before its next use. */
void compact_map_pack(struct compact_map *m);
void compact_map_release(struct compact_map *m);
/* Set key's offset. False when key is new and the map is full: nothing changed. */
bool compact_map_put(struct compact_map *m, struct kb_view key, int64_t offset);
/* -1 when the key is unknown. */
int64_t compact_map_get(const struct compact_map *m, struct kb_view key);

#endif
