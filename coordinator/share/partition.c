/* The list of unfinished ranges, and the changes that no consumer asks for. */
#include "coordinator/share/internal.h"
#include "proto/base/assert.h"
#include "proto/base/mutant.h"

enum { BACKOFF_MS_MAX = 15 * 60 * 1000, DOUBLINGS_MAX = 20 };

struct share_range share_range_take(struct share_range *r, int64_t last)
{
    struct share_range head = *r;
    head.last = last < r->first ? r->first - 1 : share_min(last, r->last);
    r->first = head.last + 1;
    return head;
}

struct share_range share_range_as(struct share_range r, enum share_state state)
{
    r.state = state;
    r.owner = 0;
    r.deadline_ms = 0;
    return r;
}

struct share_range share_range_released(struct share_range r, const struct share_rules *rules,
                                        uint64_t now_ms)
{
    if (r.deliveries >= rules->delivery_limit)
        return share_range_as(r, rules->dead_letters ? SHARE_EXHAUSTED : SHARE_FINISHED);
    if (r.owner == 0 || rules->backoff_ms == 0) /* without an owner, its backoff has just ended */
        return share_range_as(r, SHARE_AVAILABLE);
    KB_ASSERT(r.deliveries > 0);
    int64_t wait_ms = (int64_t)rules->backoff_ms << share_min(r.deliveries - 1, DOUBLINGS_MAX);
    r.owner = 0;
    r.deadline_ms = now_ms + (uint64_t)share_min(wait_ms, BACKOFF_MS_MAX);
    return r;
}

static bool same_state(const struct share_range *a, const struct share_range *b)
{
    return a->state == b->state && a->deliveries == b->deliveries && a->owner == b->owner &&
           a->deadline_ms == b->deadline_ms;
}

static bool is_dead_letter(const struct share_range *r)
{
    return r->state == SHARE_REJECTED || r->state == SHARE_EXHAUSTED;
}

void share_ranges_add(struct share_ranges *list, struct share_range r)
{
    if (r.first > r.last || r.state == SHARE_FINISHED)
        return;
    if (list->count > 0) {
        struct share_range *previous = &list->items[list->count - 1];
        KB_ASSERT(previous->last < r.first);
        if (previous->last + 1 == r.first && same_state(previous, &r)) {
            previous->last = r.last;
            return;
        }
    }
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count++] = r;
}

void share_partition_install(struct share_partition *p, struct share_ranges list)
{
    int64_t version = p->version;
    share_partition_release(p);
    p->ranges = list;
    p->version = version + 1;
    for (size_t i = 0; i < list.count; i++) {
        const struct share_range *r = &list.items[i];
        KB_ASSERT(r->last < p->end_offset);
        p->unfinished += share_range_size(r);
        p->has_dead_letters |= is_dead_letter(r);
        if (r->state == SHARE_AVAILABLE && p->first_available < 0)
            p->first_available = r->first;
        if (r->state == SHARE_ACQUIRED && r->deadline_ms < p->deadline_ms)
            p->deadline_ms = r->deadline_ms;
    }
    KB_ASSERT(p->unfinished <= SHARE_UNFINISHED_MAX);
}

void share_partition_init(struct share_partition *p, int64_t start_offset)
{
    *p = (struct share_partition){
        .end_offset = start_offset, .version = 1, .first_available = -1, .deadline_ms = UINT64_MAX};
}

void share_partition_release(struct share_partition *p)
{
    (void)kb_free(p->ranges.items);
    share_partition_init(p, p->end_offset);
}

int64_t share_partition_start(const struct share_partition *p)
{
    return p->ranges.count > 0 ? p->ranges.items[0].first : p->end_offset;
}

int64_t share_partition_next(const struct share_partition *p, const struct share_rules *rules)
{
    if (p->first_available >= 0)
        return p->first_available;
    return p->unfinished < share_min(rules->locks_max, SHARE_UNFINISHED_MAX) ? p->end_offset : -1;
}

void share_partition_unlock(struct share_partition *p, const struct share_rules *rules,
                            uint64_t owner, uint64_t now_ms)
{
    struct share_ranges list = {0};
    bool changed = false;
    if (owner == 0 && now_ms < p->deadline_ms)
        return;
    for (size_t i = 0; i < p->ranges.count; i++) {
        struct share_range r = p->ranges.items[i];
        bool owned = r.owner == owner && (owner != 0 || KB_MUTANT("share-backoffs-end-together"));
        bool ends = r.state == SHARE_ACQUIRED && (owned || r.deadline_ms <= now_ms);
        share_ranges_add(&list, ends ? share_range_released(r, rules, now_ms) : r);
        changed |= ends;
    }
    if (changed)
        share_partition_install(p, list);
    else
        (void)kb_free(list.items);
}

/* Apply change to the offsets up to last_offset that are still as the selection describes them. */
static void change_selected(struct share_partition *p, const struct share_ranges *selection,
                            int64_t last_offset, struct share_range (*change)(struct share_range))
{
    struct share_ranges list = {0};
    size_t next = 0;
    for (size_t i = 0; i < p->ranges.count; i++) {
        struct share_range rest = p->ranges.items[i];
        for (; next < selection->count; next++) {
            const struct share_range *s = &selection->items[next];
            share_ranges_add(&list, share_range_take(&rest, s->first - 1));
            struct share_range part = share_range_take(&rest, share_min(s->last, last_offset));
            share_ranges_add(&list, same_state(&part, s) ? change(part) : part);
            if (s->last > rest.last)
                break;
        }
        share_ranges_add(&list, rest);
    }
    share_partition_install(p, list);
}

static struct share_range undelivered(struct share_range r)
{
    r.deliveries--;
    return share_range_as(r, SHARE_AVAILABLE);
}

void share_partition_undo(struct share_partition *p, const struct share_ranges *acquired)
{
    change_selected(p, acquired, INT64_MAX, undelivered);
}

static struct share_range archived(struct share_range r)
{
    return share_range_as(r, SHARE_FINISHED);
}

void share_partition_archive(struct share_partition *p, const struct share_ranges *letters,
                             int64_t last_offset)
{
    change_selected(p, letters, last_offset, archived);
}

void share_partition_dead_letters(const struct share_partition *p, int64_t offsets_max,
                                  struct share_ranges *ret)
{
    for (size_t i = 0; i < p->ranges.count && offsets_max > 0; i++) {
        struct share_range r = p->ranges.items[i];
        if (!is_dead_letter(&r))
            continue;
        r.last = r.first + share_min(share_range_size(&r), offsets_max) - 1;
        offsets_max -= share_range_size(&r);
        share_ranges_add(ret, r);
    }
}

void share_partition_skip_to(struct share_partition *p, int64_t log_start_offset)
{
    struct share_ranges list = {0};
    if ((p->first_available >= 0 ? p->first_available : p->end_offset) >= log_start_offset)
        return;
    for (size_t i = 0; i < p->ranges.count; i++) {
        struct share_range r = p->ranges.items[i];
        if (r.state == SHARE_AVAILABLE)
            (void)share_range_take(&r, log_start_offset - 1);
        share_ranges_add(&list, r);
    }
    if (p->end_offset < log_start_offset)
        p->end_offset = log_start_offset;
    share_partition_install(p, list);
}

void share_partition_truncate(struct share_partition *p, int64_t offset)
{
    struct share_ranges list = {0};
    for (size_t i = 0; i < p->ranges.count; i++)
        share_ranges_add(&list, share_range_take(&p->ranges.items[i], offset - 1));
    p->end_offset = share_min(p->end_offset, offset);
    share_partition_install(p, list);
}
