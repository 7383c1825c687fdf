#include "broker/cli/plan/directories.h"

#include <stdlib.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"

enum {
    TOLERANCE_DIVISOR = 20, /* a directory may differ from its share by this part of it */
    TOLERANCE_BYTES_MIN = 2 << 20,
};

struct load {
    int64_t bytes, share_bytes;
    size_t all;
    size_t own, own_leaders; /* of the present topic */
};

struct spread {
    struct plan_directory *directories;
    struct load *loads;
    size_t count;
    struct plan_replica *first, *end; /* the present topic */
    int64_t negligible_bytes;
};

/* Otherwise one large replica would drive all small topics off its disk. */
static int64_t weight_of(const struct spread *s, const struct plan_replica *r)
{
    return r->size_bytes > s->negligible_bytes ? r->size_bytes : 0;
}

static int64_t excess(const struct load *l, int64_t added_bytes)
{
    int64_t tolerance = l->share_bytes / TOLERANCE_DIVISOR;
    int64_t beyond = llabs(l->bytes + added_bytes - l->share_bytes) -
                     (tolerance > TOLERANCE_BYTES_MIN ? tolerance : TOLERANCE_BYTES_MIN);
    return beyond > 0 ? beyond : 0;
}

/* By how many bytes this move between open directories brings them closer to their shares. */
static int64_t gain(const struct spread *s, const struct plan_replica *r, size_t to)
{
    const struct load *a = &s->loads[r->directory];
    const struct load *b = &s->loads[to];
    return excess(a, 0) + excess(b, 0) - excess(a, -weight_of(s, r)) - excess(b, weight_of(s, r));
}

static void set_shares(struct spread *s)
{
    double bytes = 0;
    double capacity = 0;
    double open = 0;
    bool known = true;
    for (size_t i = 0; i < s->count; i++) {
        if (!s->directories[i].open)
            continue;
        open++;
        bytes += (double)s->loads[i].bytes;
        capacity += (double)s->directories[i].total_bytes;
        known = known && s->directories[i].total_bytes > 0;
    }
    for (size_t i = 0; i < s->count; i++) {
        if (s->directories[i].open)
            s->loads[i].share_bytes =
                (int64_t)(known ? bytes * (double)s->directories[i].total_bytes / capacity
                                : bytes / open);
    }
}

static void begin_topic(struct spread *s, struct plan_replica *first, struct plan_replica *last)
{
    for (size_t i = 0; i < s->count; i++)
        s->loads[i].own = s->loads[i].own_leaders = 0;
    s->first = first;
    for (s->end = first; s->end < last && s->end->topic == first->topic; s->end++) {
        s->loads[s->end->directory].own++;
        s->loads[s->end->directory].own_leaders += s->end->leader;
    }
}

static void move(struct spread *s, struct plan_replica *r, size_t to)
{
    struct load *from = &s->loads[r->directory];
    KB_ASSERT(r->movable);
    KB_ASSERT(s->directories[to].open);
    from->bytes -= weight_of(s, r);
    s->loads[to].bytes += weight_of(s, r);
    from->all--;
    from->own--;
    from->own_leaders -= r->leader;
    s->loads[to].all++;
    s->loads[to].own++;
    s->loads[to].own_leaders += r->leader;
    int64_t volume_id = s->directories[to].volume_id;
    for (size_t i = 0; i < s->count; i++) {
        if (i == to || (volume_id != 0 && s->directories[i].volume_id == volume_id))
            s->directories[i].room_bytes -= r->size_bytes;
    }
    r->directory = to;
}

static bool is_lighter(const struct load *a, const struct load *b)
{
    return a->own != b->own ? a->own < b->own : a->all < b->all;
}

static void evacuate(struct spread *s)
{
    for (struct plan_replica *r = s->first; r < s->end; r++) {
        size_t best = s->count;
        for (size_t i = 0; r->movable && s->directories[r->directory].leaving && i < s->count;
             i++) {
            if (s->directories[i].open && s->directories[i].room_bytes >= r->size_bytes &&
                (best == s->count || is_lighter(&s->loads[i], &s->loads[best])))
                best = i;
        }
        if (best < s->count)
            move(s, r, best);
    }
}

static bool has_ample_room(const struct plan_directory *d, const struct plan_replica *r)
{
    return r->size_bytes <= d->room_bytes - d->reserved_bytes;
}

/* The smallest replica, of the kind that evens out the leaders too if there is one. */
static struct plan_replica *choose(const struct spread *s, size_t from, size_t to)
{
    bool leader = s->loads[from].own_leaders > s->loads[to].own_leaders + 1;
    struct plan_replica *best = NULL;
    for (struct plan_replica *r = s->first; r < s->end; r++) {
        if (r->directory != from || !r->movable || !has_ample_room(&s->directories[to], r) ||
            gain(s, r, to) < 0)
            continue;
        if (best == NULL ||
            (r->leader != best->leader ? r->leader == leader : r->size_bytes < best->size_bytes))
            best = r;
    }
    return best;
}

/* Makes one move. Each lowers the topic's imbalance, or keeps it and lowers that of the totals.
 * None makes the bytes less even, so the moves come to an end. */
static bool improve(struct spread *s, bool totals)
{
    struct plan_replica *best = NULL;
    size_t best_to = 0;
    for (size_t from = 0; from < s->count; from++) {
        for (size_t to = 0; s->directories[from].open && to < s->count; to++) {
            const struct load *a = &s->loads[from];
            const struct load *b = &s->loads[to];
            bool helps = a->own > b->own + 1 || (totals && a->own > b->own && a->all > b->all + 1);
            if (!helps || !s->directories[to].open ||
                (best != NULL &&
                 (is_lighter(a, &s->loads[best->directory]) || is_lighter(&s->loads[best_to], b))))
                continue;
            struct plan_replica *r = choose(s, from, to);
            best_to = r != NULL ? to : best_to;
            best = r != NULL ? r : best;
        }
    }
    if (best != NULL)
        move(s, best, best_to);
    return best != NULL;
}

/* Makes the one move that gains most. It must gain a quarter of what it copies. */
static bool improve_bytes(struct spread *s, struct plan_replica *replicas,
                          struct plan_replica *last)
{
    struct plan_replica *best = NULL;
    size_t best_to = 0;
    int64_t best_worth = 0;
    for (struct plan_replica *r = replicas; r < last; r++) {
        for (size_t to = 0; r->movable && s->directories[r->directory].open && to < s->count;
             to++) {
            const struct plan_directory *d = &s->directories[to];
            int64_t worth = gain(s, r, to) - r->size_bytes / 4;
            if (to == r->directory || !d->open || !has_ample_room(d, r) || worth <= best_worth)
                continue;
            best = r;
            best_to = to;
            best_worth = worth;
        }
    }
    if (best == NULL)
        return false;
    begin_topic(s, best, best + 1);
    move(s, best, best_to);
    return true;
}

void plan_directories(struct plan_directory *directories, size_t directories_count,
                      struct plan_replica *replicas, size_t replicas_count)
{
    struct spread s = {.directories = directories,
                       .loads = kb_new_array(struct load, directories_count),
                       .count = directories_count};
    struct plan_replica *last = replicas + replicas_count;
    for (const struct plan_replica *r = replicas; r < last; r++)
        s.negligible_bytes += r->size_bytes / TOLERANCE_DIVISOR / (int64_t)replicas_count;
    for (const struct plan_replica *r = replicas; r < last; r++) {
        s.loads[r->directory].all++;
        s.loads[r->directory].bytes += weight_of(&s, r);
    }
    for (struct plan_replica *r = replicas; r < last; r = s.end) {
        begin_topic(&s, r, last);
        evacuate(&s);
    }
    set_shares(&s);
    /* The totals come last, because spreading the topics does most of that work. */
    bool changed = true;
    for (int pass = 0; pass < 2 || changed; pass++) {
        changed = false;
        for (struct plan_replica *r = replicas; r < last; r = s.end) {
            begin_topic(&s, r, last);
            while (improve(&s, pass > 0))
                changed = true;
        }
        while (improve_bytes(&s, replicas, last))
            changed = true;
    }
    (void)kb_free(s.loads);
}
