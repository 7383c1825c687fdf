#include "proto/cluster/room.h"

#include "proto/base/assert.h"

/* keeps sums of what a peer reports from overflowing */
constexpr uint64_t BYTES_MAX = UINT64_C(1) << 56;

/* Topics differ widely in their traffic, so each topic is spread evenly first, and the totals only
 * break ties. */
bool kc_directory_is_lighter(const struct kc_directory_load *a, const struct kc_directory_load *b,
                             bool preferred_leader)
{
    if (a->own_replicas != b->own_replicas)
        return a->own_replicas < b->own_replicas;
    if (a->replicas > b->replicas + 1 || b->replicas > a->replicas + 1)
        return a->replicas < b->replicas;
    /* A replica that will follow takes the directory with more leaders, which leaves the other
     * directory to a replica that leads. */
    if (a->own_leaders != b->own_leaders)
        return preferred_leader == (a->own_leaders < b->own_leaders);
    if (a->replicas != b->replicas)
        return a->replicas < b->replicas;
    return a->leaders != b->leaders && preferred_leader == (a->leaders < b->leaders);
}

void kc_directory_count(struct kc_directory_load *load, bool preferred_leader)
{
    load->replicas++;
    load->own_replicas++;
    load->leaders += preferred_leader;
    load->own_leaders += preferred_leader;
}

static int64_t bounded(uint64_t bytes)
{
    return (int64_t)(bytes < BYTES_MAX ? bytes : BYTES_MAX);
}

/* Subtracts before it bounds, because on an elastic volume both figures exceed the bound. */
static int64_t difference(uint64_t a, uint64_t b)
{
    return a >= b ? bounded(a - b) : -bounded(b - a);
}

static bool is_ample(const struct kc_room_directory *d)
{
    return d->open && !kc_volume_is_almost_full(d->free_bytes, d->total_bytes);
}

static bool is_preferred(struct kc_room room, size_t directory)
{
    bool has_ample = false;
    for (size_t i = 0; i < room.count; i++)
        has_ample |= is_ample(&room.directories[i]);
    return has_ample ? is_ample(&room.directories[directory]) : room.directories[directory].open;
}

static bool shares_volume(struct kc_room room, size_t a, size_t b)
{
    uint64_t id = room.directories[a].volume_id;
    return a == b || (id != 0 && id == room.directories[b].volume_id);
}

size_t kc_room_place(struct kc_room room, uint64_t size_bytes, bool preferred_leader)
{
    size_t best = room.count;
    for (size_t i = 0; i < room.count; i++) {
        if (is_preferred(room, i) &&
            (best == room.count ||
             kc_directory_is_lighter(&room.directories[i].load, &room.directories[best].load,
                                     preferred_leader)))
            best = i;
    }
    if (best < room.count) {
        kc_directory_count(&room.directories[best].load, preferred_leader);
        room.directories[best].incoming_bytes += size_bytes;
    }
    return best;
}

static uint64_t incoming_bytes_of(struct kc_room room, size_t directory)
{
    KB_ASSERT(directory < room.count);
    uint64_t incoming_bytes = 0;
    for (size_t i = 0; i < room.count; i++) {
        if (shares_volume(room, directory, i))
            incoming_bytes = kc_space_add(incoming_bytes, room.directories[i].incoming_bytes);
    }
    return incoming_bytes;
}

int64_t kc_room_free(struct kc_room room, size_t directory)
{
    int64_t incoming_bytes = (int64_t)incoming_bytes_of(room, directory);
    return (int64_t)kc_space_add(room.directories[directory].free_bytes, 0) - incoming_bytes;
}

int64_t kc_room_left(struct kc_room room, size_t directory, enum kc_space_class class)
{
    const struct kc_room_directory *d = &room.directories[directory];
    if (d->total_bytes == 0)
        return INT64_MAX;
    return difference(d->free_bytes, kc_space_floor(class, d->total_bytes, d->margin_bytes)) -
           bounded(incoming_bytes_of(room, directory));
}

int64_t kc_room_spread(struct kc_room room, enum kc_space_class class)
{
    int64_t least = INT64_MAX; /* the smallest share that a preferred directory has of a volume */
    int64_t preferred = 0;
    for (size_t i = 0; i < room.count; i++) {
        int64_t left = kc_room_left(room, i, class);
        int64_t sharers = 1;
        if (!is_preferred(room, i))
            continue;
        preferred++;
        for (size_t k = 0; k < room.count; k++)
            sharers += k != i && shares_volume(room, i, k) && is_preferred(room, k);
        if (left != INT64_MAX && left / sharers < least)
            least = left / sharers;
    }
    if (preferred == 0 || least < 0)
        return 0;
    return least > INT64_MAX / preferred ? INT64_MAX : least * preferred;
}

struct kc_copy_words kc_copy_words(enum kc_copy_kind kind)
{
    static const struct kc_copy_words words[KC_COPY_KINDS_] = {
        [KC_COPY_REPLICA] = {"copies:replica", "a reassignment",
                             "Cancelling the moves loses no records (kvorum rebalance --cancel)."},
        [KC_COPY_DIRECTORY] =
            {"copies:directory", "a move between log directories",
             "Cancelling the moves loses no records (kvorum rebalance --cancel)."},
        [KC_COPY_RESTORE] = {"copies:restore", "a restore",
                             "Cancelling the restore leaves its records in the backup (kvorum "
                             "backup restore --cancel)."},
        [KC_COPY_MIRROR] = {"copies:mirror", "a mirror's first copy",
                            "Pausing the mirror stops its growth (kvorum mirror pause NAME)."},
    };
    KB_ASSERT(kind < KC_COPY_KINDS_);
    return words[kind];
}
