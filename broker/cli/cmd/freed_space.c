#include "broker/cli/cmd/freed_space.h"

#include <stdlib.h>

#include "broker/admin/report/floor.h"
#include "broker/cli/cmd/configs.h"
#include "proto/base/assert.h"
#include "proto/cluster/space.h"

enum { EARLIEST_LOCAL = -4, DEFAULT_SEGMENT_BYTES = 1 << 30, WAIT_MS = 3000 };

struct item {
    const struct cli_deletion *deletion;
    double part;          /* of the local records that goes */
    double segment_bytes; /* at least 1 */
    bool measured;
};

static int by_partition(const void *a, const void *b)
{
    const struct cli_deletion *x = ((const struct item *)a)->deletion;
    const struct cli_deletion *y = ((const struct item *)b)->deletion;
    return cli_partition_compare(x->topic, x->partition, y->topic, y->partition);
}

/* A broker that hangs must not hold up the plan for each of the estimate's requests. */
static void limit_wait(struct cli_client *c)
{
    cli_client_renew(c);
    if (c->deadline_ms > cli_now_ms() + WAIT_MS)
        c->deadline_ms = cli_now_ms() + WAIT_MS;
}

/* Records that are only in the bucket take no space. */
static void find_parts(struct cli_client *c, struct kb_arena *arena, struct item *items,
                       size_t count)
{
    struct cli_offset *local = kb_new_array(struct cli_offset, count);
    for (size_t i = 0; i < count; i++)
        local[i] = (struct cli_offset){.topic = items[i].deletion->topic,
                                       .partition = items[i].deletion->partition,
                                       .timestamp = EARLIEST_LOCAL};
    limit_wait(c);
    cli_offsets_fetch(c, arena, local, count, false);
    for (size_t i = 0; i < count; i++) {
        const struct cli_deletion *d = items[i].deletion;
        int64_t start = local[i].result == 0 && local[i].offset > d->start ? local[i].offset
                                                                           : d->start;
        KB_ASSERT(d->target <= d->end);
        items[i].part = d->target > start ? (double)(d->target - start) / (double)(d->end - start)
                                          : 0;
    }
    (void)kb_free(local);
}

static bool starts_topic(const struct item *items, size_t i)
{
    return i == 0 || !kw_str_equal(items[i - 1].deletion->topic, items[i].deletion->topic);
}

static void find_segment_sizes(struct cli_client *c, struct kb_arena *arena, struct item *items,
                               size_t count)
{
    struct cli_topic_config *topics = kb_new_array(struct cli_topic_config, count);
    size_t n = 0;
    for (size_t i = 0; i < count; i++) {
        n += starts_topic(items, i);
        topics[n - 1].topic = items[i].deletion->topic;
    }
    limit_wait(c);
    cli_configs_fetch(c, arena, topics, n, "segment.bytes");
    for (size_t i = 0, at = 0; i < count; i++) {
        at += starts_topic(items, i);
        const double bytes = topics[at - 1].value != NULL ? strtod(topics[at - 1].value, NULL) : 0;
        items[i].segment_bytes = bytes >= 1 ? bytes : DEFAULT_SEGMENT_BYTES;
    }
    (void)kb_free(topics);
}

static void add_bytes(int64_t *sum, double bytes)
{
    double total = (double)*sum + bytes;
    *sum = total < 0x1p62 ? (int64_t)total : INT64_C(1) << 62;
}

/* trims: the replica's broker also deletes inside a segment, as for LOG_TRIM_ORDERED. */
static void add_replica(struct item *item, double size, bool trims, double free_bytes)
{
    double deleted = size * item->part;
    double freed = (double)(uint64_t)(deleted / item->segment_bytes) * item->segment_bytes;
    double next_segment = size - freed < item->segment_bytes ? size - freed : item->segment_bytes;
    bool worthwhile = trims && (deleted - freed) * 4 >= next_segment;
    bool fits = (double)kc_rewrite_room((uint64_t)(next_segment - (deleted - freed))) <=
                free_bytes + freed;
    if ((worthwhile && fits) ||
        (item->deletion->by_retention && item->deletion->target == item->deletion->end))
        freed = deleted;
    item->deletion->sum->no_room |= worthwhile && !fits;
    add_bytes(&item->deletion->sum->now_bytes, freed);
    add_bytes(&item->deletion->sum->later_bytes, deleted - freed);
    item->measured = true;
}

static void add_directory(const struct kw_describe_log_dirs_response_result *dir, bool can_trim,
                          struct item *items, size_t count)
{
    bool trims = can_trim && dir->total_bytes > 0 && dir->usable_bytes >= 0 &&
                 kc_volume_is_almost_full((uint64_t)dir->usable_bytes, (uint64_t)dir->total_bytes);
    for (int32_t t = 0; t < dir->topics_count; t++) {
        for (int32_t i = 0; i < dir->topics[t].partitions_count; i++) {
            const struct kw_describe_log_dirs_response_partition *p = &dir->topics[t].partitions[i];
            const struct cli_deletion wanted = {.topic = dir->topics[t].name,
                                                .partition = p->partition_index};
            const struct item key = {.deletion = &wanted};
            struct item *item = bsearch(&key, items, count, sizeof(key), by_partition);
            if (item != NULL && !p->is_future_key && p->partition_size >= 0)
                add_replica(item, (double)p->partition_size, trims, (double)dir->usable_bytes);
        }
    }
}

static void measure(struct cli_client *c, struct kb_arena *arena, struct item *items, size_t count)
{
    const struct kw_describe_log_dirs_request request = {.topics_count = -1};
    size_t brokers = (size_t)c->metadata->brokers_count;
    struct cli_request *calls = kb_new_array(struct cli_request, brokers + 1);
    for (size_t i = 0; i < brokers; i++)
        calls[i] = (struct cli_request){.node_id = c->metadata->brokers[i].node_id,
                                        .api_key = KW_API_DESCRIBE_LOG_DIRS,
                                        .request = &request};
    limit_wait(c);
    bool can_trim = cli_is_kvorum(c, arena);
    (void)cli_client_call(c, arena, calls, brokers);
    for (size_t i = 0; i < brokers; i++) {
        const struct kw_describe_log_dirs_response *got = calls[i].response;
        for (int32_t d = 0; got != NULL && d < got->results_count; d++)
            add_directory(&got->results[d], can_trim, items, count);
    }
    (void)kb_free(calls);
}

void cli_freed_estimate(struct cli_client *c, struct kb_arena *arena,
                        const struct cli_deletion *list, size_t count)
{
    CLI_GAPS_EXCUSED; /* the sum is then unknown */
    if (count == 0)
        return;
    struct item *items = kb_new_array(struct item, count);
    for (size_t i = 0; i < count; i++)
        items[i].deletion = &list[i];
    qsort(items, count, sizeof(items[0]), by_partition);
    find_parts(c, arena, items, count);
    find_segment_sizes(c, arena, items, count);
    const uint64_t mark = cli_gaps_mark();
    measure(c, arena, items, count);
    const bool lacks_replicas = cli_gaps_excuse(mark);
    for (size_t i = 0; i < count; i++)
        items[i].deletion->sum->unknown |= lacks_replicas || !items[i].measured;
    (void)kb_free(items);
    cli_client_renew(c);
}

void cli_freed_describe(const struct cli_freed *f, struct kb_buf *text)
{
    if (f->unknown) {
        kb_buf_append_str(text, "The disk space that this frees is unknown.");
        return;
    }
    if (f->now_bytes > 0)
        kb_buf_printf(text, "This frees about %s of disk space over all replicas.",
                      CLI_BYTES_TEXT((uint64_t)f->now_bytes));
    else
        kb_buf_append_str(text, f->later_bytes > 0 ? "This may free no disk space yet."
                                                   : "This frees no disk space.");
    if (f->later_bytes > 0)
        kb_buf_printf(text,
                      " About %s of the deleted records stay on disk until their segments go.",
                      CLI_BYTES_TEXT((uint64_t)f->later_bytes));
    if (f->no_room)
        kb_buf_append_str(text, " A volume has no room to copy the rest of a segment. To free it "
                                "now, delete more records.");
}

void cli_freed_json(const struct cli_freed *f, json_t *object)
{
    (void)json_object_set_new(object, "freed_bytes", cli_number_json(!f->unknown, f->now_bytes));
    (void)json_object_set_new(object, "freed_later_bytes",
                              cli_number_json(!f->unknown, f->later_bytes));
}
