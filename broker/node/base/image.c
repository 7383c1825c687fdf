/* Queries of the committed metadata image. */
#include "broker/node/base/image.h"

#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/config/settings.h"

struct meta_static_configs node_static_configs(const struct node *n)
{
    return (struct meta_static_configs){
        .entries = n->static_configs,
        .count = n->static_configs_count,
        .dynamic = n->image != NULL ? meta_broker_configs(n->image, n->config.node_id) : NULL};
}

const struct node_setting *node_setting(const struct node *n, const char *name)
{
    int index = meta_setting_index(name);
    return index >= 0 ? &n->config.settings[index] : NULL;
}

uint64_t node_dynamic_config(const struct node *n, const char *name, uint64_t static_value)
{
    int64_t value = n->image != NULL
                        ? meta_broker_config_long(n->image, n->config.node_id, name, -1)
                        : -1;
    return value >= 0 ? (uint64_t)value : static_value;
}

void node_static_configs_init(struct node *n)
{
    size_t count = n->config.topic_defaults_count;
    n->static_configs = kb_new_array(struct meta_config_entry, count);
    n->static_configs_count = count;
    for (size_t i = 0; i < count; i++) {
        n->static_configs[i].name = n->config.topic_defaults[i].name;
        n->static_configs[i].value = n->config.topic_defaults[i].value;
    }
}

bool node_writes_schemas(const struct node *n)
{
    return n->config.registry_listener != NULL;
}

bool node_image_assigns(struct node *n, const struct kb_uuid *topic_id, int32_t index)
{
    const struct meta_partition *p = meta_image_partition(n->image, topic_id, index);
    return p != NULL && meta_partition_replica(p, n->config.node_id) >= 0;
}

void node_image_each_assigned(struct node *n, node_assigned_fn *fn, void *arg)
{
    for (size_t i = 0; i < meta_image_topics_count(n->image); i++) {
        const struct meta_topic *t = meta_image_topic_at(n->image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            if (meta_partition_replica(t->partitions[k], n->config.node_id) >= 0)
                fn(arg, t->name, &t->id, t->partitions[k]->index);
        }
    }
}
