#include "replication/log/compact/compact_map.h"

#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/siphash.h"

enum { MAP_CAPACITY_MIN = 64 };

static struct compact_slot *slots_new(size_t capacity)
{
    struct compact_slot *slots = kb_new_array(struct compact_slot, capacity);
    for (size_t i = 0; i < capacity; i++)
        slots[i].offset = -1;
    return slots;
}

void compact_map_init(struct compact_map *m, uint64_t bytes_max, const uint64_t seed[2])
{
    size_t max = MAP_CAPACITY_MIN;
    while (max * 2 * sizeof(struct compact_slot) <= bytes_max)
        max *= 2;
    *m = (struct compact_map){
        .seed = {seed[0], seed[1]},
        .capacity = MAP_CAPACITY_MIN,
        .capacity_max = max,
        .slots = slots_new(MAP_CAPACITY_MIN),
    };
}

void compact_map_release(struct compact_map *m)
{
    (void)kb_free(m->slots);
    *m = (struct compact_map){0};
}

static struct compact_slot *slot_of(struct compact_slot *slots, size_t capacity,
                                    const uint64_t hash[2])
{
    size_t i = (size_t)hash[0] & (capacity - 1);
    while (slots[i].offset >= 0 && (slots[i].hash[0] != hash[0] || slots[i].hash[1] != hash[1]))
        i = (i + 1) & (capacity - 1);
    return &slots[i];
}

static void map_grow(struct compact_map *m)
{
    size_t capacity = m->capacity * 2;
    struct compact_slot *slots = slots_new(capacity);
    for (size_t i = 0; i < m->capacity; i++)
        if (m->slots[i].offset >= 0)
            *slot_of(slots, capacity, m->slots[i].hash) = m->slots[i];
    (void)kb_free(m->slots);
    m->slots = slots;
    m->capacity = capacity;
}

bool compact_map_put(struct compact_map *m, struct kb_view key, int64_t offset)
{
    uint64_t hash[2];
    kb_siphash(m->seed, key, hash);
    struct compact_slot *s = slot_of(m->slots, m->capacity, hash);
    if (s->offset < 0) {
        if (m->count >= m->capacity / 10 * 9) {
            if (m->capacity == m->capacity_max)
                return false;
            map_grow(m);
            s = slot_of(m->slots, m->capacity, hash);
        }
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
