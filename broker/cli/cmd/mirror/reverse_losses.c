/* Refuses a plan that would lose records which only the old primary has. */
#include <sys/param.h>

#include "broker/cli/cmd/mirror/reverse.h"
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/trash.h"

/* An estimate of what the brokers there can write before they erase their trash. */
static double room_bytes(const struct cli_reversal *r)
{
    const struct cli_cluster *c = &r->there->cluster;
    double room = (double)r->checked->free_bytes - (double)r->checked->needed_bytes;
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (c->nodes[i].status != NULL && !c->nodes[i].controller_only)
            room -= (double)MIN(c->nodes[i].status->volume_bytes / 10, UINT64_C(4) << 30);
    }
    return room;
}

/* Of the new copies of all replaced topics, with the old primary's replicas. */
static double needed_bytes(const struct cli_reversal *r)
{
    struct cli_cluster cluster = {0};
    json_auto_t *sizes = cli_topic_sizes(r->here->args, &cluster);
    cli_cluster_release(&cluster);
    double sum = 0;
    for (size_t i = 0; i < r->here->mirror->n_topics; i++) {
        const struct cli_reversed_topic *t = &r->topics[i];
        if (t->plan.replaced != NULL && t->there.topic->partitions > 0)
            sum += json_number_value(json_object_get(sizes, r->here->mirror->topics[i]->name)) *
                   t->there.partitions[0].leader->replicas /
                   MAX(t->here.partitions[0].leader->replicas, 1);
    }
    return sum;
}

/* With a topic's name, every broker is asked even if the trash is empty. */
static int check_trash(struct cli_reversal *r, const char *topic)
{
    struct cli_trash trash = {0};
    cli_client_renew(&r->there->client);
    int code = cli_trash_load(&r->there->client, &r->arena, &topic, 1, &trash);
    if (code != CLI_OK)
        return code;
    if (trash.listed->retention_ms == 0) {
        cli_error("%s: a topic must be replaced, and the old primary has no trash. Set "
                  "kvorum.trash.retention.ms there",
                  r->here->what);
        return CLI_FAILED;
    }
    bool is_short = r->checked->has_free_bytes && needed_bytes(r) > room_bytes(r);
    for (size_t i = 0; i < trash.count; i++)
        is_short |= trash.brokers[i] != NULL && trash.brokers[i]->short_of_space;
    if (!is_short)
        return CLI_OK;
    cli_error("%s: the old primary lacks the space to keep the replaced topics in its trash while "
              "it copies them again. Add space, or read the records that you need and add --force",
              r->here->what);
    return CLI_FAILED;
}

int cli_reversal_check_losses(struct cli_reversal *r)
{
    int code = CLI_OK;
    const char *name = NULL;
    for (size_t i = 0; i < r->here->mirror->n_topics; i++) {
        const struct cli_reversed_topic *t = &r->topics[i];
        if (t->plan.replaced == NULL)
            continue;
        name = cli_mirror_text(r->here, kw_str_of(r->here->mirror->topics[i]->name));
        if (t->plan.before_start == 0)
            continue;
        cli_error("%s: topic %s must be replaced, but only the old primary has its %" PRId64
                  " records from before the mirror's start. Rename it there first: `%s`, then `%s`",
                  r->here->what, name, t->plan.before_start, KW_COMMAND("kvorum topic rm %s", name),
                  KW_COMMAND("kvorum topic restore %s --as %s-history", name, name));
        code = CLI_FAILED;
    }
    if (name != NULL && !r->here->args->force && check_trash(r, name) != CLI_OK)
        return CLI_FAILED;
    return code;
}
