/* The state:  low (8) | high (8) | checking (1) | keys
 * A key:      hash (8) | the offset of its last record << 2, and the sides with a value (8) */
#include "broker/features/mirror/verify_keys.h"

#include "proto/base/mutant.h"
#include "proto/base/siphash.h"

enum { HEADER_BYTES = 17, KEY_BYTES = 16 };

struct key {
    int64_t offset;
    unsigned live; /* enum verify_sides */
};

static struct verify_keys read_header(const struct kb_buf *state)
{
    if (state->size == 0)
        return (struct verify_keys){.high = UINT64_MAX};
    return (struct verify_keys){.low = kb_get_be64(state->data),
                                .high = kb_get_be64(state->data + 8),
                                .checking = state->data[16] != 0};
}

static struct key read_key(const uint8_t *at)
{
    return (struct key){(int64_t)(kb_get_be64(at + 8) >> 2), at[KEY_BYTES - 1] & VERIFY_BOTH};
}

bool verify_keys_valid(struct kb_view state)
{
    return state.size == 0 ||
           (state.size >= HEADER_BYTES && (state.size - HEADER_BYTES) % KEY_BYTES == 0 &&
            (state.size - HEADER_BYTES) / KEY_BYTES <= VERIFY_KEYS_MAX);
}

static void put(struct verify_keys *k, uint64_t hash, struct key key)
{
    if (hash >= k->low && hash <= k->high)
        (void)kb_free(kb_map_put(&k->map, hash, kb_memdup(&key, sizeof(key))));
}

struct verify_keys verify_keys_load(const struct kb_buf *state)
{
    struct verify_keys k = read_header(state);
    for (size_t at = HEADER_BYTES; at < state->size; at += KEY_BYTES)
        put(&k, kb_get_be64(state->data + at), read_key(state->data + at));
    return k;
}

void verify_keys_save(struct verify_keys *k, struct kb_buf *state)
{
    uint8_t bytes[HEADER_BYTES] = {[16] = k->checking};
    struct key *key = NULL;
    uint64_t hash = 0;
    state->size = 0;
    kb_put_be64(bytes, k->low);
    kb_put_be64(bytes + 8, k->high);
    if (k->map.count > 0 || k->low > 0 || k->high < UINT64_MAX)
        kb_buf_append(state, bytes, HEADER_BYTES);
    for (size_t cursor = 0; (key = kb_map_next(&k->map, &cursor, &hash)) != NULL;) {
        kb_put_be64(bytes, hash);
        kb_put_be64(bytes + 8, (uint64_t)key->offset << 2 | key->live);
        kb_buf_append(state, bytes, KEY_BYTES);
        (void)kb_free(key);
    }
    kb_map_release(&k->map);
}

static void halve_range(struct verify_keys *k)
{
    struct kb_buf state = {0};
    k->high = k->low + (k->high - k->low) / 2;
    verify_keys_save(k, &state);
    *k = verify_keys_load(&state);
    kb_buf_release(&state);
}

void verify_keys_see(struct verify_keys *k, enum verify_sides sides, const struct kw_record *record)
{
    const uint64_t seed[2] = {0, 0};
    uint64_t hash[2];
    if (record->key.data == NULL || (sides == VERIFY_BOTH && k->map.count == 0))
        return;
    if (KB_MUTANT("mirror-verify-accepts-local-keys") && sides == VERIFY_LOCAL)
        return;
    kb_siphash(seed, kw_bytes_view(record->key), hash);
    if (k->checking) {
        struct key *key = kb_map_get(&k->map, hash[0]);
        if (key != NULL && record->offset <= key->offset)
            key->live = record->value.data != NULL ? key->live | sides : key->live & ~sides;
    } else if (sides == VERIFY_BOTH) {
        (void)kb_free(kb_map_remove(&k->map, hash[0]));
    } else {
        put(k, hash[0], (struct key){.offset = record->offset});
    }
    while (k->map.count > VERIFY_KEYS_MAX)
        halve_range(k);
}

bool verify_keys_in_first_pass(const struct kb_buf *state)
{
    return read_header(state).low == 0 && !read_header(state).checking;
}

bool verify_keys_await_records(const struct kb_buf *state)
{
    return state->size > HEADER_BYTES && !read_header(state).checking;
}

void verify_keys_forget_values(struct kb_buf *state)
{
    for (size_t at = HEADER_BYTES; at < state->size; at += KEY_BYTES)
        state->data[at + KEY_BYTES - 1] &= (uint8_t)~VERIFY_BOTH;
}

struct verify_keys_result verify_keys_end_pass(struct kb_buf *state, enum verify_sides sides)
{
    static const char *const texts[] = {
        [VERIFY_SOURCE] = "the record's key has a value on the source, but none here",
        [VERIFY_LOCAL] = "the record's key has a value here, but none on the source",
        [VERIFY_BOTH] = "the last record of a key is on one side only"};
    struct verify_keys k = read_header(state);
    struct verify_keys_result r = {.offset = -1};
    if (verify_keys_await_records(state)) {
        state->data[16] = r.again = true;
        return r;
    }
    for (size_t at = HEADER_BYTES; at < state->size; at += KEY_BYTES) {
        struct key key = read_key(state->data + at);
        if ((key.live & sides) != 0 && (r.difference == NULL || key.offset < r.offset))
            r = (struct verify_keys_result){.difference = texts[key.live], .offset = key.offset};
    }
    state->size = 0;
    r.again = r.difference == NULL && k.high < UINT64_MAX;
    if (r.again)
        verify_keys_save(&(struct verify_keys){.low = k.high + 1, .high = UINT64_MAX}, state);
    return r;
}
