#include "broker/admin/client/aborted.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

enum { MARKER_BYTES_MAX = 1 << 20 };

static int by_first_offset(const void *a, const void *b)
{
    const struct kw_fetch_response_aborted_transaction *x = a, *y = b;
    return (x->first_offset > y->first_offset) - (x->first_offset < y->first_offset);
}

void cli_aborted_init(struct cli_aborted *a, const struct kw_fetch_response_partition *fetched)
{
    *a = (struct cli_aborted){0};
    if (fetched->aborted_transactions_count <= 0)
        return;
    a->count = (size_t)fetched->aborted_transactions_count;
    a->list = kb_memdup(fetched->aborted_transactions, a->count * sizeof(a->list[0]));
    qsort(a->list, a->count, sizeof(a->list[0]), by_first_offset);
}

void cli_aborted_release(struct cli_aborted *a)
{
    a->list = kb_free(a->list);
    kb_map_release(&a->open);
}

/* 1, 0 or a negative error. Compaction may leave a control batch without a record. */
static int is_abort_marker(const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    struct kw_control control = {.type = -1};
    int r = kw_batch_crc_ok(b) ? kw_records_open(b, MARKER_BYTES_MAX, &it) : -KB_ECORRUPT;
    if (r < 0)
        return r;
    r = kw_records_next(it, &record);
    if (r == 1)
        r = kw_control_parse(&record, &control);
    (void)kw_records_close(it);
    return r < 0 ? r : control.type == KW_CONTROL_ABORT;
}

int cli_aborted_skips(struct cli_aborted *a, const struct kw_batch *b)
{
    while (a->next < a->count && a->list[a->next].first_offset <= kw_batch_last_offset(b))
        (void)kb_map_put(&a->open, (uint64_t)a->list[a->next++].producer_id, a);
    bool aborted = kb_map_get(&a->open, (uint64_t)b->producer_id) != NULL;
    if (!kw_batch_is(b, KW_BATCH_CONTROL))
        return aborted && kw_batch_is(b, KW_BATCH_TRANSACTIONAL);
    int r = aborted ? is_abort_marker(b) : 0;
    if (r == 1)
        (void)kb_map_remove(&a->open, (uint64_t)b->producer_id);
    return r < 0 ? r : 1;
}
