/* The disk space of each topic, for topic ls. */
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/cluster.h"

int cli_status_order(const void *a, const void *b)
{
    const Kvorum__StatusPartition *x = *(void *const *)a, *y = *(void *const *)b;
    return cli_partition_compare(kw_str_of(x->topic), x->index, kw_str_of(y->topic), y->index);
}

bool cli_sizes_are_known(const struct cli_cluster *c)
{
    bool known = c->out_of_reach == 0;
    for (size_t i = 0; i < c->nodes_count; i++)
        known &= !cli_node_denies(&c->nodes[i]);
    return known;
}

json_t *cli_topic_sizes(const struct cli_args *args, struct cli_cluster *c)
{
    json_t *sizes = json_object();
    c->nodes_only = c->metrics = c->topic_metrics = true;
    (void)cli_cluster_probe(args, c);
    for (size_t i = 0; cli_sizes_are_known(c) && i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        for (size_t k = 0; s != NULL && s->metrics != NULL && k < s->metrics->n_topics; k++) {
            const Kvorum__StatusTopic *t = s->metrics->topics[k];
            if (t->name == NULL)
                continue;
            uint64_t sum = (uint64_t)json_integer_value(json_object_get(sizes, t->name));
            sum += t->size_bytes;
            (void)json_object_set_new(sizes, t->name, json_integer((json_int_t)sum));
        }
    }
    return sizes;
}
