/* The disk space of each topic, for topic ls. */
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/mirrors.h"

json_t *cli_topic_sizes(const struct cli_args *args, json_t **ret_mirrored)
{
    struct cli_cluster c = {.nodes_only = true, .metrics = true, .topic_metrics = true};
    json_t *sizes = json_object();
    c.with_mirrors = ret_mirrored != NULL;
    (void)cli_cluster_probe(args, &c);
    for (size_t i = 0; i < c.nodes_count; i++) {
        const Kvorum__StatusResponse *s = c.nodes[i].status;
        for (size_t k = 0; s != NULL && s->metrics != NULL && k < s->metrics->n_topics; k++) {
            const Kvorum__StatusTopic *t = s->metrics->topics[k];
            if (t->name == NULL)
                continue;
            uint64_t sum = (uint64_t)json_integer_value(json_object_get(sizes, t->name));
            sum += t->size_bytes;
            (void)json_object_set_new(sizes, t->name, json_integer((json_int_t)sum));
        }
    }
    if (ret_mirrored != NULL)
        *ret_mirrored = cli_mirrored_topics_json(&c);
    cli_cluster_release(&c);
    return sizes;
}
