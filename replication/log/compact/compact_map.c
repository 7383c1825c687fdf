#include "replication/log/compact/compact_map.h"

#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/siphash.h"

enum { MAP_CAPACITY_MIN = 4 };

void compact_map_init(struct compact_map *m, uint64_t bytes_max, uint64_t keys_max,
                      const uint64_t seed[2])
{
    uint64_t capacity = bytes_max / sizeof(struct compact_slot);
    if (keys_max < capacity / 2)
        capacity = keys_max * 2;
    if (capacity < MAP_CAPACITY_MIN)
        capacity = MAP_CAPACITY_MIN;
    *m = (struct compact_map){
        .seed = {seed[0], seed[1]},
        .capacity = capacity,
        .slots = kb_new_array(struct compact_slot, capacity),
    };
    compact_map_clear(m);
}

void compact_map_clear(struct compact_map *m)
{
    for (size_t i = 0; i < m->capacity; i++)
        m->slots[i].offset = -1;
    m->count = 0;
}

void compact_map_pack(struct compact_map *m)
{
    size_t used = 0;
    for (size_t i = 0; i < m->capacity; i++)
        if (m->slots[i].offset >= 0)
            m->slots[used++] = m->slots[i];
}

void compact_map_release(struct compact_map *m)
{
    (void)kb_free(m->slots);
    *m = (struct compact_map){0};
}

static struct compact_slot *slot_of(struct compact_slot *slots, size_t capacity,
                                    const uint64_t hash[2])
{
    size_t i = (size_t)hash[0] % capacity;
    while (slots[i].offset >= 0 && (slots[i].hash[0] != hash[0] || slots[i].hash[1] != hash[1]))
        i = i + 1 < capacity ? i + 1 : 0;
    return &slots[i];
}

bool compact_map_put(struct compact_map *m, struct kb_view key, int64_t offset)
{
    uint64_t hash[2];
    kb_siphash(m->seed, key, hash);
    struct compact_slot *s = slot_of(m->slots, m->capacity, hash);
    if (s->offset < 0) {
        if (m->count >= m->capacity * 4 / 5)
            return false;
        m->count++;
        s->hash[0] = hash[0];
        s->hash[1] = hash[1];
    }
    s->offset = offset;
    return true;
}

int64_t compact_map_get(const struct compact_map *m, struct kb_view key)
{
    uint64_t hash[2];
    kb_siphash(m->seed, key, hash);
    return slot_of(m->slots, m->capacity, hash)->offset;
}
