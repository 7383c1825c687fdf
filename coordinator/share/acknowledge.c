/* Applies a consumer's acknowledgements. */
#include "coordinator/share/internal.h"
#include "proto/kafka/messages.h"

bool share_acks_are_valid(const struct share_acks *a)
{
    int64_t previous = -1;
    int type_max = a->may_renew ? SHARE_RENEW : SHARE_REJECT;
    for (size_t i = 0; i < a->batches_count; i++) {
        const struct kw_share_fetch_request_acknowledgement_batch *b = &a->batches[i];
        int32_t count = b->acknowledge_types_count;
        if (b->first_offset <= previous || b->last_offset < b->first_offset)
            return false;
        if (count != 1 && b->last_offset - b->first_offset != count - 1)
            return false;
        for (int32_t k = 0; k < count; k++) {
            if (b->acknowledge_types[k] < 0 || b->acknowledge_types[k] > type_max)
                return false;
        }
        previous = b->last_offset;
    }
    return true;
}

unsigned share_acks_types(const struct share_acks *a)
{
    unsigned types = 0;
    for (size_t i = 0; i < a->batches_count; i++) {
        for (int32_t k = 0; k < a->batches[i].acknowledge_types_count; k++)
            types |= 1U << a->batches[i].acknowledge_types[k];
    }
    return types;
}

struct walk {
    const struct share_partition *partition;
    const struct share_rules *rules;
    const struct share_acks *acks;
    struct share_ranges list;
    struct share_range rest; /* of the range before next */
    size_t next;
};

/* Copy all offsets below this one unchanged. False if no offsets remain. */
static bool copy_below(struct walk *w, int64_t offset)
{
    for (;;) {
        share_ranges_add(&w->list, share_range_take(&w->rest, offset - 1));
        if (w->rest.first <= w->rest.last)
            return true;
        if (w->next == w->partition->ranges.count)
            return false;
        w->rest = w->partition->ranges.items[w->next++];
    }
}

static struct share_range acknowledged(const struct walk *w, struct share_range r,
                                       enum share_ack_type type)
{
    switch (type) {
    case SHARE_RELEASE:
        return share_range_released(r, w->rules, w->acks->now_ms);
    case SHARE_REJECT:
        return share_range_as(r, w->rules->dead_letters ? SHARE_REJECTED : SHARE_FINISHED);
    case SHARE_RENEW:
        r.deadline_ms = w->acks->now_ms + w->rules->lock_ms;
        return r;
    case SHARE_ACCEPT:
    case SHARE_GAP:
        break;
    }
    return share_range_as(r, SHARE_FINISHED);
}

/* Returns NULL, or why these offsets cannot be acknowledged. */
static const char *apply_run(struct walk *w, int64_t first, int64_t last, enum share_ack_type type)
{
    int64_t start = share_partition_start(w->partition);
    if (type == SHARE_RENEW && !w->rules->renewable)
        return "The group's share.renew.acknowledge.enable is false.";
    for (int64_t offset = first > start ? first : start; offset <= last; offset = w->rest.first) {
        bool overlaps = copy_below(w, offset) && w->rest.first <= last;
        /* A consumer may report a gap that the broker has skipped already. */
        if (type != SHARE_GAP && (!overlaps || w->rest.first != offset))
            return "The record is already acknowledged or archived.";
        if (!overlaps)
            break;
        if (w->rest.owner != w->acks->owner)
            return "This member holds no lock on the record. The lock may have expired.";
        share_ranges_add(&w->list, acknowledged(w, share_range_take(&w->rest, last), type));
    }
    return NULL;
}

static const char *apply_batch(struct walk *w,
                               const struct kw_share_fetch_request_acknowledgement_batch *b)
{
    const int8_t *types = b->acknowledge_types;
    const char *why = NULL;
    if (b->acknowledge_types_count == 1)
        return apply_run(w, b->first_offset, b->last_offset, (enum share_ack_type)types[0]);
    for (int32_t i = 0; i < b->acknowledge_types_count && why == NULL; i++)
        why = apply_run(w, b->first_offset + i, b->first_offset + i, (enum share_ack_type)types[i]);
    return why;
}

enum kw_error share_partition_acknowledge(struct share_partition *p,
                                          const struct share_rules *rules,
                                          const struct share_acks *a, const char **ret_why)
{
    struct walk w = {.partition = p, .rules = rules, .acks = a, .rest = {.last = -1}};
    if (a->batches_count > 0 && a->batches[a->batches_count - 1].last_offset >= p->end_offset) {
        *ret_why = "The offset has not been delivered.";
        return p->ranges.count > 0 ? KW_INVALID_REQUEST : KW_INVALID_RECORD_STATE; /* as Kafka */
    }
    for (size_t i = 0; i < a->batches_count; i++) {
        const char *why = apply_batch(&w, &a->batches[i]);
        if (why != NULL) {
            (void)kb_free(w.list.items);
            *ret_why = why;
            return KW_INVALID_RECORD_STATE;
        }
    }
    (void)copy_below(&w, INT64_MAX);
    share_partition_install(p, w.list);
    return KW_NONE;
}
