/* The committed offsets of a group. Only replay changes them.
 *
 * Offsets take most of a coordinator's memory, so each is a 24-byte entry in a sorted array. The
 * fields that most offsets do not need live in a parallel array that is allocated on first use. */
#include "coordinator/groups/group.h"

/* A consumer that is stuck may keep committing the same offset. The time for which it has done so
 * shares a word with the commit's time, which is therefore limited to the year 2527. */
enum { COMMIT_BITS = 45, REPEATED_BITS = 19 };
#define COMMIT_MS_MAX ((INT64_C(1) << (COMMIT_BITS - 1)) - 1)
#define REPEATED_S_MAX ((INT64_C(1) << REPEATED_BITS) - 1) /* six days */

struct group_offset_entry {
    int32_t partition;
    int32_t leader_epoch;
    int64_t offset;
    __extension__ int64_t commit_wall_ms : COMMIT_BITS;
    __extension__ uint64_t repeated_s : REPEATED_BITS;
};
_Static_assert(sizeof(struct group_offset_entry) == 24, "the memory of an offset");

/* Present if the offset has metadata, its own expiry time, or another topic id than its topic. */
struct group_offset_extra {
    int64_t expire_wall_ms;
    struct kb_uuid topic_id;
    int32_t metadata_size;
    char metadata[];
};

const struct group_topic *group_topic_find(const struct group *g, struct kw_str topic)
{
    struct group_topic *t = NULL;
    if (topic.data != NULL)
        HASH_FIND(hh, g->topics, topic.data, (size_t)topic.size, t);
    return t;
}

/* Where the partition is, or would be. */
static size_t position_of(const struct group_topic *t, int32_t partition)
{
    size_t low = 0;
    size_t high = t->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (t->entries[middle].partition < partition)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct group_offset group_offset_at(const struct group_topic *t, size_t index)
{
    const struct group_offset_entry *e = &t->entries[index];
    const struct group_offset_extra *x = t->extras != NULL ? t->extras[index] : NULL;
    return (struct group_offset){
        .partition = e->partition,
        .leader_epoch = e->leader_epoch,
        .offset = e->offset,
        .commit_wall_ms = e->commit_wall_ms,
        .changed_wall_ms = (int64_t)e->commit_wall_ms - 1000 * (int64_t)e->repeated_s,
        .expire_wall_ms = x != NULL ? x->expire_wall_ms : -1,
        .topic_id = x != NULL ? x->topic_id : t->id,
        .metadata = x != NULL && x->metadata_size > 0
                        ? (struct kw_str){x->metadata, x->metadata_size}
                        : KW_STR(""),
    };
}

bool group_offset_find(const struct group *g, struct kw_str topic, int32_t partition,
                       struct group_offset *ret)
{
    const struct group_topic *t = group_topic_find(g, topic);
    size_t i = t != NULL ? position_of(t, partition) : 0;
    if (t == NULL || i == t->count || t->entries[i].partition != partition)
        return false;
    *ret = group_offset_at(t, i);
    return true;
}

/* Without the extras themselves. */
static size_t topic_bytes(const struct group_topic *t)
{
    size_t bytes = GROUP_TOPIC_BYTES + (size_t)t->name.size + t->capacity * sizeof(t->entries[0]);
    if (t->extras != NULL)
        bytes += GROUP_ALLOCATION_BYTES + t->capacity * sizeof(void *);
    return bytes;
}

static size_t extra_bytes(const struct group_offset_extra *x)
{
    return x != NULL ? GROUP_ALLOCATION_BYTES + sizeof(*x) + (size_t)x->metadata_size : 0;
}

/* Unused capacity is charged too, so the arrays grow by an eighth instead of doubling. */
static void topic_resize(struct group *g, struct group_topic *t)
{
    group_bytes_remove(g, topic_bytes(t));
    t->capacity = t->count + t->count / 8 + 1;
    t->entries = kb_realloc(t->entries, t->capacity * sizeof(t->entries[0]));
    if (t->extras != NULL)
        t->extras = kb_realloc(t->extras, t->capacity * sizeof(void *));
    group_bytes_add(g, topic_bytes(t));
}

static struct group_topic *topic_add(struct group *g, struct kw_str name, const struct kb_uuid *id)
{
    struct group_topic *t = (struct group_topic *)group_topic_find(g, name);
    if (t != NULL)
        return t;
    t = kb_new(struct group_topic);
    t->name = group_str_dup(name);
    t->id = *id;
    HASH_ADD_KEYPTR(hh, g->topics, t->name.data, (size_t)t->name.size, t);
    group_bytes_add(g, topic_bytes(t));
    return t;
}

static void topic_free(struct group *g, struct group_topic *t)
{
    HASH_DEL(g->topics, t);
    group_bytes_remove(g, topic_bytes(t));
    group_str_free(&t->name);
    (void)kb_free(t->entries);
    (void)kb_free(t->extras);
    (void)kb_free(t);
}

/* NULL if the entry alone describes the offset. */
static struct group_offset_extra *extra_new(const struct group_topic *t,
                                            const struct kw_offset_commit_value *value)
{
    size_t size = (size_t)value->metadata.size;
    if (size == 0 && value->expire_timestamp == -1 && kb_uuid_equal(&value->topic_id, &t->id))
        return NULL;
    struct group_offset_extra *x = kb_alloc(sizeof(*x) + size);
    x->expire_wall_ms = value->expire_timestamp;
    x->topic_id = value->topic_id;
    x->metadata_size = value->metadata.size;
    if (size > 0)
        memcpy(x->metadata, value->metadata.data, size);
    return x;
}

/* Takes x, which may be NULL, and frees the previous extra. */
static void extra_set(struct group *g, struct group_topic *t, size_t index,
                      struct group_offset_extra *x)
{
    if (t->extras == NULL && x == NULL)
        return;
    group_bytes_remove(g, topic_bytes(t));
    if (t->extras == NULL)
        t->extras = kb_calloc(t->capacity, sizeof(void *));
    group_bytes_remove(g, extra_bytes(t->extras[index]));
    (void)kb_free(t->extras[index]);
    t->extras[index] = x;
    group_bytes_add(g, topic_bytes(t) + extra_bytes(x));
}

/* Move all offsets from index `from` on so that they start at index `to`. */
static void shift(struct group_topic *t, size_t from, size_t to)
{
    memmove(&t->entries[to], &t->entries[from], (t->count - from) * sizeof(t->entries[0]));
    if (t->extras != NULL)
        memmove(&t->extras[to], &t->extras[from], (t->count - from) * sizeof(void *));
}

static int64_t clamp(int64_t value, int64_t min, int64_t max)
{
    return value < min ? min : value > max ? max : value;
}

/* Whole seconds of both times, so that frequent commits add up. */
static int64_t repeated_s(const struct group_offset_entry *e, int64_t commit_wall_ms)
{
    return clamp((int64_t)e->repeated_s + commit_wall_ms / 1000 - (int64_t)e->commit_wall_ms / 1000,
                 0, REPEATED_S_MAX);
}

void group_offset_put(struct group *g, struct kw_str topic, int32_t partition,
                      const struct kw_offset_commit_value *value)
{
    struct group_topic *t = topic_add(g, topic, &value->topic_id);
    size_t i = position_of(t, partition);
    int64_t commit_wall_ms = clamp(value->commit_timestamp, -COMMIT_MS_MAX, COMMIT_MS_MAX);
    bool exists = i < t->count && t->entries[i].partition == partition;
    bool repeats = exists && t->entries[i].offset == value->offset;
    if (!exists) {
        if (t->count == t->capacity)
            topic_resize(g, t);
        shift(t, i, i + 1);
        if (t->extras != NULL)
            t->extras[i] = NULL;
        t->count++;
        g->offsets_count++;
        g->shard->offsets_count++;
    }
    t->entries[i] = (struct group_offset_entry){
        .partition = partition,
        .leader_epoch = value->leader_epoch,
        .offset = value->offset,
        .commit_wall_ms = commit_wall_ms,
        .repeated_s = repeats ? (uint64_t)repeated_s(&t->entries[i], commit_wall_ms) : 0,
    };
    extra_set(g, t, i, extra_new(t, value));
}

void group_offset_remove(struct group *g, struct kw_str topic, int32_t partition)
{
    struct group_topic *t = (struct group_topic *)group_topic_find(g, topic);
    size_t i = t != NULL ? position_of(t, partition) : 0;
    if (t == NULL || i == t->count || t->entries[i].partition != partition)
        return;
    extra_set(g, t, i, NULL);
    shift(t, i + 1, i);
    t->count--;
    g->offsets_count--;
    g->shard->offsets_count--;
    if (t->count == 0)
        topic_free(g, t);
    else if (t->count < t->capacity / 2)
        topic_resize(g, t);
}
