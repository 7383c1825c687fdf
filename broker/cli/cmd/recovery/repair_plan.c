/* Compares the corrupt ranges of a partition's replicas. */
#include "broker/cli/cmd/recovery/log_repair.h"

bool cli_repair_all_responded(const struct cli_repair *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->replicas[i].now == NULL)
            return false;
    return true;
}

static size_t range_count(const struct cli_repair_replica *replica)
{
    return replica->now != NULL ? replica->now->n_ranges : 0;
}

bool cli_repair_has_ranges(const struct cli_repair *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (range_count(&r->replicas[i]) != 0)
            return true;
    return false;
}

bool cli_repair_next_tiered(const struct cli_repair *r, int64_t from, struct cli_span *ret)
{
    bool found = false;
    for (size_t i = 0; i < r->count; i++) {
        const Kvorum__LogRepairResponse *log = r->replicas[i].now;
        for (size_t k = 0; log != NULL && k < log->n_tiered_lost; k++) {
            const struct cli_span s = {log->tiered_lost[k]->from_offset,
                                       log->tiered_lost[k]->to_offset};
            if (s.from >= from && (!found || s.from < ret->from)) {
                *ret = s;
                found = true;
            }
        }
    }
    return found;
}

bool cli_repair_awaits_tier(const struct cli_repair *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->replicas[i].now != NULL && r->replicas[i].now->tiered_repairing)
            return true;
    return false;
}

bool cli_repair_is_intact(const struct cli_repair *r)
{
    return cli_repair_all_responded(r) && !cli_repair_has_ranges(r) && !cli_repair_awaits_tier(r) &&
           !cli_repair_next_tiered(r, 0, &(struct cli_span){0});
}

static bool is_corrupt(const struct cli_repair_replica *replica, int64_t offset)
{
    for (size_t k = 0; k < range_count(replica); k++)
        if (replica->now->ranges[k]->from_offset <= offset &&
            offset < replica->now->ranges[k]->to_offset)
            return true;
    return false;
}

bool cli_repair_has_copy(const struct cli_repair *r, int64_t offset)
{
    for (size_t i = 0; i < r->count; i++) {
        const Kvorum__LogRepairResponse *log = r->replicas[i].now;
        if (log != NULL && log->log_start <= offset && offset < log->log_end &&
            !is_corrupt(&r->replicas[i], offset))
            return true;
    }
    return false;
}

static void lower_to(int64_t *border, int64_t offset, int64_t candidate)
{
    if (candidate > offset && candidate < *border)
        *border = candidate;
}

/* The next offset above this one at which a log or a range begins or ends; INT64_MAX: none. */
static int64_t next_border(const struct cli_repair *r, int64_t offset)
{
    int64_t border = INT64_MAX;
    for (size_t i = 0; i < r->count; i++) {
        const Kvorum__LogRepairResponse *log = r->replicas[i].now;
        if (log == NULL)
            continue;
        lower_to(&border, offset, log->log_start);
        lower_to(&border, offset, log->log_end);
        for (size_t k = 0; k < log->n_ranges; k++) {
            lower_to(&border, offset, log->ranges[k]->from_offset);
            lower_to(&border, offset, log->ranges[k]->to_offset);
        }
    }
    return border;
}

static bool has_copy_within(const struct cli_repair *r, const Kvorum__CorruptRange *range)
{
    for (int64_t at = range->from_offset; at < range->to_offset; at = next_border(r, at))
        if (cli_repair_has_copy(r, at))
            return true;
    return false;
}

bool cli_repair_is_settled(const struct cli_repair *r)
{
    for (size_t i = 0; i < r->count; i++) {
        const Kvorum__LogRepairResponse *log = r->replicas[i].now;
        for (size_t k = 0; k < range_count(&r->replicas[i]); k++) {
            /* Another replica may have been repaired since this one asked. */
            bool may_be_old = log->obstacle == KC_REPAIR_NO_COPY ||
                              log->obstacle == KC_REPAIR_UNREACHABLE;
            if (log->obstacle == KC_REPAIR_PENDING ||
                (may_be_old && has_copy_within(r, log->ranges[k])) ||
                (log->obstacle == KC_REPAIR_UNREACHABLE && cli_repair_all_responded(r)))
                return false;
        }
    }
    return true;
}

void cli_repair_find_lost(const struct cli_repair *r, struct cli_spans *ret)
{
    ret->count = 0;
    for (int64_t from = next_border(r, -1); from != INT64_MAX;) {
        int64_t to = next_border(r, from);
        bool corrupt = false;
        for (size_t i = 0; i < r->count; i++)
            corrupt = corrupt || is_corrupt(&r->replicas[i], from);
        if (corrupt && !cli_repair_has_copy(r, from)) {
            if (ret->count == 0 || ret->items[ret->count - 1].to != from) {
                kb_array_reserve(ret->items, ret->count, ret->capacity);
                ret->items[ret->count++].from = from;
            }
            ret->items[ret->count - 1].to = to;
        }
        from = to;
    }
}

int64_t cli_spans_offsets(const struct cli_spans *spans)
{
    int64_t count = 0;
    for (size_t i = 0; i < spans->count; i++)
        count += spans->items[i].to - spans->items[i].from;
    return count;
}

static bool covers(const struct cli_spans *spans, const Kvorum__CorruptRange *range)
{
    for (size_t i = 0; i < spans->count; i++)
        if (spans->items[i].from <= range->from_offset && range->to_offset <= spans->items[i].to)
            return true;
    return false;
}

/* A complete producer state knows the markers in the range, and the leader serves consumers. */
static int rank(const struct cli_repair_replica *replica)
{
    return (replica->now->producers_incomplete ? 0 : 2) + (replica->now->leader ? 1 : 0);
}

struct cli_repair_replica *cli_repair_next_loss(const struct cli_repair *r,
                                                const struct cli_spans *lost, int64_t from,
                                                struct cli_span *ret)
{
    struct cli_repair_replica *best = NULL;
    for (size_t i = 0; i < r->count; i++) {
        struct cli_repair_replica *replica = &r->replicas[i];
        for (size_t k = 0; k < range_count(replica); k++) {
            const Kvorum__CorruptRange *range = replica->now->ranges[k];
            if (range->from_offset < from || range->from_offset >= range->to_offset ||
                !covers(lost, range))
                continue;
            if (best == NULL || range->from_offset < ret->from ||
                (range->from_offset == ret->from && rank(replica) > rank(best))) {
                best = replica;
                *ret = (struct cli_span){range->from_offset, range->to_offset};
            }
        }
    }
    return best;
}
