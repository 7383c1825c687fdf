#include "broker/http/query/groups.h"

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

void http_groups_load(struct cli_client *c, struct kb_arena *arena,
                      const struct cli_listed_group *listed, size_t count, const char *topic,
                      struct http_groups *all)
{
    all->list = cli_groups_load(c, arena, listed, count, false);
    all->count = count;
    prune(all, topic);
    all->incomplete |= !cli_groups_ends(c, arena, all->list, all->count);
    all->ages = cli_groups_ages(c, arena, all->list, all->count);
}

void http_groups_release(struct http_groups *all)
{
    all->list = cli_groups_free(all->list, all->count);
    all->count = 0;
}
