/* The sorted set of a transaction's partitions. */
#include <stdlib.h>

#include "coordinator/transactions/internal.h"

static int compare(const void *left, const void *right)
{
    const struct txn_partition *a = left;
    const struct txn_partition *b = right;
    int32_t common = a->topic.size < b->topic.size ? a->topic.size : b->topic.size;
    int order = memcmp(a->topic.data, b->topic.data, (size_t)common);
    if (order == 0)
        order = a->topic.size - b->topic.size;
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

int32_t txn_partitions_sort(struct txn_partition *list, int32_t count)
{
    int32_t kept = 0;
    qsort(list, (size_t)count, sizeof(*list), compare);
    for (int32_t i = 0; i < count; i++) {
        if (kept == 0 || compare(&list[kept - 1], &list[i]) != 0)
            list[kept++] = list[i];
    }
    return kept;
}

bool txn_has_partition(const struct txn_record *r, const struct txn_partition *p)
{
    return r->partitions_count > 0 &&
           bsearch(p, r->partitions, (size_t)r->partitions_count, sizeof(*p), compare) != NULL;
}

size_t txn_partitions_bytes(const struct txn_record *r)
{
    size_t bytes = (size_t)r->partitions_count * sizeof(struct txn_partition);
    for (int32_t i = 0; i < r->partitions_count; i++) {
        if (txn_starts_topic(r, i))
            bytes += (size_t)r->partitions[i].topic.size;
    }
    return bytes;
}

struct txn_partition *txn_partitions_copy(const struct txn_record *r)
{
    if (r->partitions_count == 0)
        return NULL;
    struct txn_partition *copy = kb_alloc(txn_partitions_bytes(r));
    struct kw_str name = {(const char *)(copy + r->partitions_count), 0};
    for (int32_t i = 0; i < r->partitions_count; i++) {
        const struct txn_partition *p = &r->partitions[i];
        if (txn_starts_topic(r, i)) {
            name.data = memcpy((char *)name.data + name.size, p->topic.data, (size_t)p->topic.size);
            name.size = p->topic.size;
        }
        copy[i] = (struct txn_partition){name, p->index};
    }
    return copy;
}
