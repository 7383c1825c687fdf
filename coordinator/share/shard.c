/* Each record is the complete state of a share partition, so compaction bounds the log.
 *
 *   key:   int16 KEY_STATE, string group, uuid topic, int32 partition
 *   value: int16 0, int32 leader epoch, int64 state epoch, int64 version, bytes snapshot
 *
 * With partition -1, the record instead has the number of partitions that the topic had when the
 * group first got state for it:
 *
 *   value: int16 1, int32 partitions */
#include "coordinator/share/shard.h"

#include <uthash.h>

#include "coordinator/share/partition.h"
#include "proto/base/assert.h"
#include "proto/base/mutant.h"

enum {
    KEY_STATE = 1000, /* apart from Kafka's record types, whose formats differ */
    WHOLE_TOPIC = -1, /* the partition number of the record that counts a topic's partitions */
    VALUE_STATE = 0,
    VALUE_PARTITIONS = 1,
    TABLE_BYTES = sizeof(UT_hash_table) + HASH_INITIAL_NUM_BUCKETS * sizeof(UT_hash_bucket),
};

/* The snapshot that share_snapshot_write produces for offset 0 without a leader epoch. The
 * partition leader advances from there to the log start offset. */
static const uint8_t FROM_START[] = {1, 0};

struct entry {
    struct share_stored stored;
    uint8_t *snapshot;
    int32_t partitions; /* only for WHOLE_TOPIC */
    UT_hash_handle hh;
};

struct group {
    struct entry *entries; /* at least one */
    int32_t id_size;
    uint32_t family;
    UT_hash_handle hh;
    char id[];
};

struct share_shard {
    struct kb_budget *memory;
    struct coord_holdings *families;
    struct group *groups;
    /* Each new epoch is written to a record, so it never exceeds that record's offset. Epochs are
     * therefore unique across coordinators, even after a deletion and compaction. */
    int64_t next_epoch;
};

static struct group *find_group(const struct share_shard *s, struct kw_str id)
{
    struct group *g = NULL;
    HASH_FIND(hh, s->groups, id.data, (unsigned)id.size, g);
    return g;
}

static struct entry *find_entry(const struct group *g, const struct share_key *key)
{
    struct entry *e = NULL;
    if (g != NULL)
        HASH_FIND(hh, g->entries, key, sizeof(*key), e);
    return e;
}

static const struct entry *find_topic(const struct group *g, const struct kb_uuid *topic_id)
{
    return find_entry(g, &(struct share_key){*topic_id, WHOLE_TOPIC});
}

static size_t group_bytes(const struct group *g)
{
    return sizeof(*g) + (size_t)g->id_size + TABLE_BYTES;
}

static void charge(struct share_shard *s, const struct group *g, size_t bytes)
{
    kb_budget_charge(s->memory, bytes);
    coord_holdings_add(s->families, g->family, bytes);
}

static void give(struct share_shard *s, const struct group *g, size_t bytes)
{
    kb_budget_give(s->memory, bytes);
    coord_holdings_remove(s->families, g->family, bytes);
}

static void remove_entry(struct share_shard *s, struct group *g, struct entry *e)
{
    HASH_DEL(g->entries, e);
    give(s, g, sizeof(*e) + e->stored.snapshot.size);
    (void)kb_free(e->snapshot);
    (void)kb_free(e);
    if (g->entries != NULL)
        return;
    HASH_DEL(s->groups, g);
    give(s, g, group_bytes(g));
    (void)kb_free(g);
}

static void put_entry(struct share_shard *s, struct kw_str id, const struct share_stored *stored,
                      int32_t partitions)
{
    struct group *g = find_group(s, id);
    struct entry *e = find_entry(g, &stored->key);
    if (g == NULL) {
        KB_ASSERT(id.size >= 0);
        g = kb_alloc(sizeof(*g) + (size_t)id.size);
        g->id_size = id.size;
        g->family = coord_family(id);
        memcpy(g->id, id.data, (size_t)id.size);
        HASH_ADD_KEYPTR(hh, s->groups, g->id, (unsigned)id.size, g);
        charge(s, g, group_bytes(g));
    }
    if (e == NULL) {
        e = kb_new(struct entry);
        e->stored.key = stored->key;
        HASH_ADD(hh, g->entries, stored.key, sizeof(e->stored.key), e);
        charge(s, g, sizeof(*e));
    }
    give(s, g, e->stored.snapshot.size);
    charge(s, g, stored->snapshot.size);
    (void)kb_free(e->snapshot);
    e->snapshot = kb_memdup(stored->snapshot.data, stored->snapshot.size);
    e->stored = *stored;
    e->stored.snapshot.data = e->snapshot;
    e->partitions = partitions;
}

struct share_shard *share_shard_new(struct kb_budget *memory, struct coord_holdings *families)
{
    struct share_shard *s = kb_new(struct share_shard);
    s->memory = memory;
    s->families = families;
    return s;
}

struct share_shard *share_shard_free(struct share_shard *s)
{
    while (s != NULL && s->groups != NULL)
        remove_entry(s, s->groups, s->groups->entries);
    return kb_free(s);
}

void share_shard_loaded(struct share_shard *s, int64_t log_end_offset)
{
    s->next_epoch = log_end_offset;
}

bool share_shard_list(const struct share_shard *s, struct kw_str group,
                      share_partitions_fn *partitions, const void *partitions_arg,
                      bool (*visit)(void *arg, const struct share_stored *state), void *arg)
{
    const struct group *g = find_group(s, group);
    for (const struct entry *e = g != NULL ? g->entries : NULL; e != NULL; e = e->hh.next) {
        if (e->stored.key.partition != WHOLE_TOPIC) {
            if (!visit(arg, &e->stored))
                return false;
            continue;
        }
        struct share_stored added = e->stored;
        int32_t count = partitions(partitions_arg, &added.key.topic_id);
        added.snapshot = kb_view_of(FROM_START, sizeof(FROM_START));
        for (added.key.partition = e->partitions; added.key.partition < count;
             added.key.partition++) {
            if (find_entry(g, &added.key) == NULL && !visit(arg, &added))
                return false;
        }
    }
    return true;
}

/* ---- records ---- */

static bool is_snapshot(struct kb_view bytes)
{
    struct share_partition p;
    int32_t leader_epoch = 0;
    if (share_snapshot_read(bytes, &p, &leader_epoch) < 0)
        return false;
    share_partition_release(&p);
    return true;
}

int share_shard_replay(struct share_shard *s, struct kb_view key, struct kb_view value,
                       uint64_t now_ms)
{
    struct kw_reader rd;
    struct share_stored stored = {.replayed_ms = now_ms};
    int32_t partitions = 0;
    kw_reader_init(&rd, key.data, key.size);
    if (kw_get_int16(&rd) != KEY_STATE)
        return 1;
    struct kw_str id = kw_get_str(&rd, false, false);
    stored.key.topic_id = kw_get_uuid(&rd);
    stored.key.partition = kw_get_int32(&rd);
    if (kw_reader_finish(&rd) < 0)
        return -KB_ECORRUPT;
    if (value.data == NULL) {
        struct group *g = find_group(s, id);
        struct entry *e = find_entry(g, &stored.key);
        if (e != NULL)
            remove_entry(s, g, e);
        return 0;
    }
    kw_reader_init(&rd, value.data, value.size);
    bool is_topic = stored.key.partition == WHOLE_TOPIC;
    if (kw_get_int16(&rd) != (is_topic ? VALUE_PARTITIONS : VALUE_STATE))
        return 1;
    if (is_topic) {
        partitions = kw_get_int32(&rd);
    } else {
        stored.leader_epoch = kw_get_int32(&rd);
        stored.state_epoch = kw_get_int64(&rd);
        stored.version = kw_get_int64(&rd);
        stored.snapshot = kw_bytes_view(kw_get_bytes(&rd, false, false));
    }
    if (kw_reader_finish(&rd) < 0 || (is_topic && partitions <= 0) ||
        (stored.snapshot.size > 0 && !is_snapshot(stored.snapshot)))
        return -KB_ECORRUPT;
    put_entry(s, id, &stored, partitions);
    return 0;
}

/* Starts a record in chain. Returns the size of its key. */
static size_t put_key(struct kw_writer *w, struct kb_chain *chain, struct kw_str group,
                      const struct share_key *key)
{
    kw_writer_init(w, chain);
    kw_put_int16(w, KEY_STATE);
    kw_put_str(w, false, false, group);
    kw_put_uuid(w, &key->topic_id);
    kw_put_int32(w, key->partition);
    return (size_t)w->size;
}

/* value NULL: a tombstone. */
static void add_record(struct coord_effects *fx, struct kw_str group, const struct share_key *key,
                       const struct share_stored *value)
{
    struct kb_chain chain = {0};
    struct kw_writer w;
    size_t key_size = put_key(&w, &chain, group, key);
    if (value != NULL) {
        kw_put_int16(&w, VALUE_STATE);
        kw_put_int32(&w, value->leader_epoch);
        kw_put_int64(&w, value->state_epoch);
        kw_put_int64(&w, value->version);
        kw_put_bytes(&w, false, false, kw_bytes_of(value->snapshot.data, value->snapshot.size));
    }
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    coord_effects_add(fx, &chain, key_size, value == NULL);
}

void share_add_no_op(struct coord_effects *fx)
{
    add_record(fx, KW_STR(""), &(struct share_key){.partition = WHOLE_TOPIC}, NULL);
}

/* ---- commands ---- */

bool share_shard_family_is_full(const struct share_shard *s, struct kw_str group)
{
    return find_group(s, group) == NULL &&
           coord_holdings_of(s->families, coord_family(group)) > s->memory->limit_bytes / 3;
}

/* The records of fx are not charged yet. */
static bool has_room(const struct share_shard *s, struct kw_str group,
                     const struct coord_effects *fx)
{
    return !share_shard_family_is_full(s, group) &&
           s->memory->used_bytes + (fx->records_count + 1) * sizeof(struct entry) <=
               s->memory->limit_bytes;
}

enum kw_error share_shard_load(struct share_shard *s, struct kw_str group,
                               struct share_stored *state, struct coord_effects *fx)
{
    const struct group *g = find_group(s, group);
    const struct entry *e = find_entry(g, &state->key);
    const struct entry *topic = find_topic(g, &state->key.topic_id);
    KB_ASSERT(state->key.partition >= 0);
    if (e == NULL && !has_room(s, group, fx))
        return KW_COORDINATOR_NOT_AVAILABLE;
    if (e != NULL && state->leader_epoch < e->stored.leader_epoch)
        return KW_FENCED_LEADER_EPOCH;
    state->state_epoch = s->next_epoch++;
    state->version = 0;
    state->snapshot = e != NULL ? e->stored.snapshot : (struct kb_view){0};
    if (e == NULL && topic != NULL && state->key.partition >= topic->partitions &&
        !KB_MUTANT("share-added-partition-starts-late"))
        state->snapshot = kb_view_of(FROM_START, sizeof(FROM_START));
    add_record(fx, group, &state->key, state);
    return KW_NONE;
}

enum kw_error share_shard_write(struct share_shard *s, struct kw_str group,
                                const struct share_stored *state, struct coord_effects *fx)
{
    const struct entry *e = find_entry(find_group(s, group), &state->key);
    if (e == NULL || state->key.partition == WHOLE_TOPIC)
        return KW_FENCED_STATE_EPOCH;
    bool fenced = state->state_epoch != e->stored.state_epoch ||
                  state->leader_epoch != e->stored.leader_epoch;
    if (fenced && !KB_MUTANT("share-write-not-fenced"))
        return KW_FENCED_STATE_EPOCH;
    if (!is_snapshot(state->snapshot))
        return KW_INVALID_REQUEST;
    if (state->version > e->stored.version)
        add_record(fx, group, &state->key, state);
    return KW_NONE;
}

enum kw_error share_shard_reset(struct share_shard *s, struct kw_str group,
                                const struct share_key *key, int64_t start_offset,
                                struct coord_effects *fx)
{
    const struct entry *e = find_entry(find_group(s, group), key);
    struct kb_buf snapshot = {0};
    struct share_partition p;
    if (e == NULL && !has_room(s, group, fx))
        return KW_COORDINATOR_NOT_AVAILABLE;
    share_partition_init(&p, start_offset);
    if (start_offset >= 0)
        share_snapshot_write(&p, 0, -1, &snapshot);
    add_record(fx, group, key,
               &(struct share_stored){.leader_epoch = e != NULL ? e->stored.leader_epoch : 0,
                                      .state_epoch = s->next_epoch++,
                                      .snapshot = kb_view_of(snapshot.data, snapshot.size)});
    kb_buf_release(&snapshot);
    return KW_NONE;
}

void share_shard_count_topic(struct share_shard *s, struct kw_str group,
                             const struct kb_uuid *topic_id, int32_t partitions,
                             struct coord_effects *fx)
{
    struct kb_chain chain = {0};
    struct kw_writer w;
    if (partitions <= 0 || find_topic(find_group(s, group), topic_id) != NULL)
        return;
    size_t key_size = put_key(&w, &chain, group, &(struct share_key){*topic_id, WHOLE_TOPIC});
    kw_put_int16(&w, VALUE_PARTITIONS);
    kw_put_int32(&w, partitions);
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    coord_effects_add(fx, &chain, key_size, false);
}

/* A topic whose entries are not adjacent gets several equal records, which compaction removes. */
void share_shard_count_topics(struct share_shard *s, share_partitions_fn *partitions,
                              const void *arg, struct coord_effects *fx)
{
    for (const struct group *g = s->groups; g != NULL; g = g->hh.next) {
        const struct kb_uuid *previous = NULL;
        for (const struct entry *e = g->entries; e != NULL; e = e->hh.next) {
            const struct kb_uuid *topic_id = &e->stored.key.topic_id;
            if (previous == NULL || !kb_uuid_equal(previous, topic_id))
                share_shard_count_topic(s, (struct kw_str){g->id, g->id_size}, topic_id,
                                        partitions(arg, topic_id), fx);
            previous = topic_id;
        }
    }
}

void share_shard_delete(struct share_shard *s, struct kw_str group,
                        bool (*matches)(const void *arg, const struct kb_uuid *topic_id),
                        const void *arg, struct coord_effects *fx)
{
    bool all = group.data == NULL;
    for (const struct group *g = all ? s->groups : find_group(s, group); g != NULL;
         g = all ? g->hh.next : NULL) {
        for (const struct entry *e = g->entries; e != NULL; e = e->hh.next) {
            if (matches == NULL || matches(arg, &e->stored.key.topic_id))
                add_record(fx, (struct kw_str){g->id, g->id_size}, &e->stored.key, NULL);
        }
    }
}
