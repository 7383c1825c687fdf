#include "broker/http/query/groups.h"

#include <stdlib.h>

#include "proto/base/assert.h"

/* Drops the groups that failed or were deleted meanwhile, and what is not about the topic. */
static void prune(struct http_groups *all, const char *topic)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct cli_group *g = &all->list[i];
        size_t rows = 0;
        for (size_t k = 0; k < g->count; k++) {
            if (topic == NULL || kw_str_is(g->rows[k].topic, topic))
                g->rows[rows++] = g->rows[k];
        }
        g->count = rows;
        bool failed = g->result != 0 || strlen(g->name) != (size_t)g->id.size;
        all->incomplete |= failed;
        if (failed || g->about == NULL || (topic != NULL && rows == 0))
            cli_group_release(g);
        else
            all->list[kept++] = *g;
    }
    all->count = kept;
}

static int by_partition(const void *a, const void *b)
{
    const struct cli_offset *x = a;
    const struct cli_offset *y = b;
    return cli_partition_compare(x->topic, x->partition, y->topic, y->partition);
}

static struct cli_offset log_end_of(const struct cli_group_row *row)
{
    return (struct cli_offset){
        .topic = row->topic, .partition = row->partition, .timestamp = CLI_LATEST};
}

/* Each partition once, however many groups read it. A new, sorted array. */
static struct cli_offset *list_partitions(const struct http_groups *all, size_t *ret_count)
{
    size_t total = 0;
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++)
        total += all->list[i].count;
    struct cli_offset *list = kb_new_array(struct cli_offset, total + 1);
    for (size_t i = 0; i < all->count; i++) {
        for (size_t k = 0; k < all->list[i].count; k++)
            list[count++] = log_end_of(&all->list[i].rows[k]);
    }
    qsort(list, total, sizeof(*list), by_partition);
    count = 0;
    for (size_t i = 0; i < total; i++) {
        if (count == 0 || by_partition(&list[count - 1], &list[i]) != 0)
            list[count++] = list[i];
    }
    *ret_count = count;
    return list;
}

static void load_log_ends(struct cli_client *c, struct kb_arena *arena, struct http_groups *all)
{
    size_t count = 0;
    struct cli_offset *ends = list_partitions(all, &count);
    cli_offsets_fetch(c, arena, ends, count, false);
    for (size_t i = 0; i < all->count; i++) {
        for (size_t k = 0; k < all->list[i].count; k++) {
            struct cli_group_row *row = &all->list[i].rows[k];
            const struct cli_offset key = log_end_of(row);
            const struct cli_offset *end = bsearch(&key, ends, count, sizeof(key), by_partition);
            KB_ASSERT(end != NULL);
            row->log_end = end->result == 0 ? end->offset : -1;
            row->waiting = end->waiting;
            all->incomplete |= row->log_end < 0 || row->failed;
        }
    }
    (void)kb_free(ends);
}

void http_groups_load(struct cli_client *c, struct kb_arena *arena,
                      const struct cli_listed_group *listed, size_t count, const char *topic,
                      struct http_groups *all)
{
    all->list = cli_groups_load(c, arena, listed, count, false);
    all->count = count;
    prune(all, topic);
    load_log_ends(c, arena, all);
}

void http_groups_release(struct http_groups *all)
{
    all->list = cli_groups_free(all->list, all->count);
    all->count = 0;
}
