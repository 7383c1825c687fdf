/* One slice of a search through a topic's records.
 *
 * A request reads for half a second and returns its matches and the ranges that are left. Nothing
 * stays on the node, so any node serves the next slice, and a search ends when no request follows.
 * The partitions take turns, one fetch each. */
#include <sys/param.h>

#include "broker/admin/search/filter.h"
#include "broker/http/query/private.h"
#include "broker/http/query/reader.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

enum { SLICE_MS = 500, FETCH_BYTES = 1 << 20 };

/* A partition that takes part in this slice. */
struct lane {
    struct http_range *range; /* what is left */
    int64_t window;           /* newest first: offsets that the next fetch goes back; 0 = unknown */
    /* The lane's fetch has failed, and is tried again in the next slice. */
    bool waiting;
};

struct search {
    struct http_reader reader;
    struct cli_filter *filter;
    int64_t bytes_max;
    uint64_t until_ms;
    struct lane lanes[HTTP_PARTITIONS_MAX];
    size_t lanes_count;
    size_t turn;    /* the lane that goes next */
    int64_t window; /* the last lane's, as a guess for the next */
    int64_t share;  /* matches per turn, so that one partition does not fill the response */
    json_t *records;
    int64_t searched_offsets;
    int64_t searched_bytes;
};

static int64_t room(const struct search *s)
{
    return s->reader.limit - (int64_t)json_array_size(s->records);
}

/* A slice reads at least one batch, however slow that is. */
static bool is_over(const struct search *s)
{
    return room(s) == 0 || s->reader.denied || s->searched_bytes >= s->bytes_max ||
           (s->searched_offsets > 0 && cli_now_ms() >= s->until_ms);
}

static bool is_match(void *arg, const struct kw_record *record)
{
    const struct search *s = arg;
    return cli_filter_passes(s->filter, s->reader.topic, record);
}

/* Search the batch for up to *share matches, and take what that covered off the range. */
static void search_batch(struct search *s, struct http_range *left, const struct kw_batch *b,
                         int64_t *share)
{
    struct http_range part = *left;
    const struct http_collector c = {
        .range = &part, .filter = is_match, .arg = s, .records = json_array()};
    part.begin = http_range_clamp(left, b->base_offset);
    part.end = http_range_clamp(left, kw_batch_last_offset(b) + 1);
    part.share = MIN(*share, room(s));
    if (!http_range_is_empty(&part)) {
        http_reader_collect(&s->reader, &c, b);
        s->searched_bytes += (int64_t)b->size;
    }
    size_t count = json_array_size(c.records);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append(s->records,
                                json_array_get(c.records, s->reader.newest ? count - 1 - i : i));
    json_decref(c.records);
    *share -= (int64_t)count;
    s->searched_offsets += s->reader.newest ? left->end - part.begin : part.end - left->begin;
    if (s->reader.newest)
        left->end = part.begin;
    else
        left->begin = part.end;
}

static void search_forwards(struct search *s, struct http_range *r, const struct kw_batch *batches,
                            size_t count)
{
    int64_t share = s->share;
    for (size_t i = 0; i < count && share > 0 && !http_range_is_empty(r) && !is_over(s); i++)
        search_batch(s, r, &batches[i], &share);
}

/* Fetches only go forwards. So a lane steps back by a little less than one fetch holds, and
 * discards a response that does not reach the end of its range. */
static void search_backwards(struct search *s, struct lane *lane, int64_t from,
                             const struct kw_batch *batches, size_t count)
{
    struct http_range *r = lane->range;
    int64_t share = s->share;
    int64_t reached = kw_batch_last_offset(&batches[count - 1]) + 1;
    double offsets = (double)(reached - MIN(from, batches->base_offset));
    double bytes = (double)(batches[count - 1].data - batches->data) +
                   (double)batches[count - 1].size;
    s->window = (int64_t)MAX(1, MIN(offsets / bytes * FETCH_BYTES * 7 / 8, INT32_MAX));
    lane->window = reached < r->end ? MIN(s->window, r->end - reached) : s->window;
    if (reached < r->end)
        return;
    while (count > 0 && share > 0 && !is_over(s))
        search_batch(s, r, &batches[--count], &share);
    if (count == 0 && r->end <= batches->base_offset && from < r->end) { /* compaction left a gap */
        s->searched_offsets += r->end - from;
        r->end = from;
    }
}

static void take_failure(struct search *s, struct lane *lane, const struct http_fetch *f)
{
    struct http_range *r = lane->range;
    if (f->result == KW_OFFSET_OUT_OF_RANGE && f->offset < f->response->log_start_offset) {
        r->begin = http_range_clamp(r, f->response->log_start_offset); /* retention passed by */
    } else if (http_reader_fetch_failed(&s->reader, f)) {
        lane->waiting = true;
    } else {
        http_reader_add_error(&s->reader, r->partition, false,
                              json_sprintf("offsets %" PRId64 " to %" PRId64 " were not searched",
                                           r->begin, r->end - 1));
        r->begin = r->end;
    }
}

static void take_fetch(struct search *s, struct lane *lane, struct http_fetch *f)
{
    struct kw_batch *batches = NULL;
    struct kw_batch b;
    size_t count = 0;
    size_t capacity = 0;
    while (kw_batches_next(&f->batches, &b) == KW_BATCHES_ONE) {
        kb_array_reserve(batches, count, capacity);
        if (kw_batch_last_offset(&b) >= f->offset)
            batches[count++] = b;
    }
    if (count == 0) {
        take_failure(s, lane, f);
    } else if (s->reader.newest) {
        search_backwards(s, lane, f->offset, batches, count);
    } else {
        search_forwards(s, lane->range, batches, count);
    }
    (void)kb_free(batches);
}

/* One fetch for each of the next few lanes. False if no lane has anything to do. */
static bool run_round(struct search *s, struct kb_arena *arena)
{
    struct http_fetch fetches[HTTP_FETCHES_MAX];
    struct lane *lanes[HTTP_FETCHES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < s->lanes_count && count < HTTP_FETCHES_MAX; i++) {
        struct lane *lane = &s->lanes[(s->turn + i) % s->lanes_count];
        const struct http_range *r = lane->range;
        if (lane->waiting || http_range_is_empty(r))
            continue;
        int64_t back = r->end - (lane->window > 0 ? lane->window : s->window);
        lanes[count] = lane;
        fetches[count++] =
            (struct http_fetch){.partition = r->partition,
                                .offset = s->reader.newest ? http_range_clamp(r, back) : r->begin,
                                .bytes_max = FETCH_BYTES};
    }
    kb_arena_reset(arena);
    http_reader_fetch(&s->reader, arena, fetches, count);
    for (size_t i = 0; i < count && !is_over(s); i++) {
        take_fetch(s, lanes[i], &fetches[i]);
        s->turn = (size_t)(lanes[i] - s->lanes + 1) % s->lanes_count;
    }
    return count > 0;
}

static void run_slice(struct search *s)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int64_t busy = 0;
    s->until_ms = cli_now_ms() + SLICE_MS;
    s->lanes_count = MIN(s->reader.count, HTTP_PARTITIONS_MAX);
    http_reader_locate(&s->reader, s->lanes_count);
    for (size_t i = 0; i < s->lanes_count; i++) {
        struct http_range *r = &s->reader.ranges[i];
        s->lanes[i] = (struct lane){.range = r, .waiting = r->end < 0};
        busy += r->begin < r->end;
    }
    s->share = MAX(1, s->reader.limit / MAX(1, busy));
    s->window = 1; /* the one step that is sure to reach the end */
    while (run_round(s, &arena) && !is_over(s) && cli_now_ms() < s->until_ms)
        continue;
}

/* The next slice begins with the lane whose turn it is. */
static json_t *next_json(const struct search *s)
{
    const struct http_reader *rd = &s->reader;
    struct http_range *left = kb_new_array(struct http_range, rd->count);
    for (size_t i = 0; i < rd->count; i++)
        left[i] = rd->ranges[i < s->lanes_count ? (s->turn + i) % s->lanes_count : i];
    char *list = http_page_format(left, rd->count);
    json_t *next = list != NULL ? json_string(list) : json_null();
    (void)kb_free(list);
    (void)kb_free(left);
    return next;
}

static void print_slice(const struct search *s)
{
    uint64_t remaining = 0;
    json_int_t waiting = 0;
    KB_ASSERT(room(s) >= 0);
    for (size_t i = 0; i < s->reader.count; i++) {
        const struct http_range *r = &s->reader.ranges[i];
        waiting += r->end < 0;
        remaining = MIN(remaining + (uint64_t)MAX(0, r->end - r->begin), INT64_MAX);
    }
    cli_json_print(s->reader.client.args,
                   json_pack("{s:O, s:o, s:I, s:I, s:I, s:I, s:I, s:O, s:o}", "records", s->records,
                             "next", next_json(s), "searched_offsets",
                             (json_int_t)s->searched_offsets, "searched_bytes",
                             (json_int_t)s->searched_bytes, "remaining_offsets",
                             (json_int_t)remaining, "partitions", (json_int_t)s->reader.count,
                             "partitions_not_started", waiting, "errors", s->reader.errors,
                             "undecoded", cli_filter_undecoded_json(s->filter)));
}

static int read_params(struct search *s, const json_t *params)
{
    if (!http_param_number(params, "bytes", 1, INT64_MAX, &s->bytes_max))
        return CLI_USAGE;
    s->filter = cli_filter_new(http_param(params, "text"), http_param(params, "in"),
                               http_param(params, "match"), s->reader.decoder);
    return s->filter != NULL ? CLI_OK : CLI_USAGE;
}

int http_query_search(const struct cli_args *args, const json_t *params)
{
    struct search s = {.bytes_max = INT64_MAX, .records = json_array()};
    int r = http_reader_open(&s.reader, args, params);
    if (r == CLI_OK)
        r = read_params(&s, params);
    if (r == CLI_OK) {
        run_slice(&s);
        http_reader_find_outcomes(&s.reader, s.records);
        print_slice(&s);
    }
    json_decref(s.records);
    (void)cli_filter_free(s.filter);
    return http_reader_close(&s.reader, r);
}
