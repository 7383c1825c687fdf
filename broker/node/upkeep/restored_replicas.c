/* Releases up to 0.5.0 restored a deleted topic without the replicas of removed brokers, and did
 * not record how many it had. This warns of the topics that look like it. */
#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/node/upkeep/upkeep.h"
#include "coordinator/metadata/query.h"
#include "coordinator/metadata/trash.h"
#include "proto/kafka/names.h"

static const char NOTICE[] = "restored_replicas";

struct factors {
    size_t lowest, advised;
};

/* If all partitions have lost equally many, only the cluster's default is left to compare with. */
static struct factors factors_of(const struct meta_topic *t, size_t usual)
{
    const char *text = meta_configs_get(&t->configs, "min.insync.replicas");
    int64_t min_isr = 0;
    struct factors f = {SIZE_MAX, 0};
    for (size_t i = 0; i < t->partitions_count; i++) {
        size_t factor = meta_trash_replication(t->partitions[i]);
        f.lowest = factor < f.lowest ? factor : f.lowest;
        f.advised = factor > f.advised ? factor : f.advised;
    }
    bool intended = text != NULL && meta_parse_long(text, &min_isr) && (size_t)min_isr <= f.lowest;
    if (!intended && f.advised < usual)
        f.advised = usual;
    return f;
}

/* One broker is enough, since all have the same metadata. */
static bool is_first_broker(const struct node *n)
{
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        if (meta_broker_active(b))
            return b->id == n->config.node_id;
    }
    return false;
}

void node_check_restored_replicas(struct node *n)
{
    (void)node_notice_clear(n, NOTICE);
    if (n->state != NODE_RUNNING || !is_first_broker(n))
        return;
    size_t usual = n->config.default_replication_factor > 0
                       ? (size_t)n->config.default_replication_factor
                       : meta_query_default_replication(n->image);
    const struct meta_topic *first = NULL;
    size_t count = 0;
    for (size_t i = 0; i < meta_image_topics_count(n->image); i++) {
        const struct meta_topic *t = meta_image_topic_at(n->image, i);
        if (t->restored_epoch == 0 || t->restored_ms != 0 || t->strays_count > 0)
            continue;
        struct factors f = factors_of(t, usual);
        if (f.lowest < f.advised && count++ == 0)
            first = t;
    }
    if (first == NULL)
        return;
    struct factors f = factors_of(first, usual);
    (void)node_notice_set(
        n, NOTICE, NODE_NOTICE_WARNING,
        "%zu topic(s) may have lost replicas in a restore from the trash: %s has a partition with "
        "only %zu.%s To add replicas: %s",
        count, first->name, f.lowest,
        factors_of(first, 0).advised == f.lowest
            ? " If that is intended, set the topic's min.insync.replicas to at most that."
            : "",
        KW_COMMAND("kvorum topic alter %s -r %zu", first->name, f.advised));
}
