#ifndef API_INITIAL_TOPICS_H
#define API_INITIAL_TOPICS_H

#include "broker/node/node.h"

struct api_topic_spec {
    const char *name;
    int32_t partitions;                 /* -1 = the cluster's default */
    int16_t replicas;                   /* -1 = the cluster's default */
    const char *cleanup_policy;         /* NULL = the cluster's default */
    const struct node_request *creator; /* whose rights apply; NULL = this broker's */
    /* Further topic configs; only for api_create_topic. */
    const struct meta_config_entry *configs;
    size_t configs_count;
};

/* Creates configured topics once the node runs and enough brokers are active. A topic that exists
 * is left as it is, so all brokers may have the same list. A topic that is deleted later comes back
 * only with the next start. Owned by the node's state loop; free it before the node. */
struct api_initial_topics;
struct api_initial_topics *api_initial_topics_new(struct kb_env *env, struct node *n);
/* Copies spec. */
void api_initial_topics_add(struct api_initial_topics *t, const struct api_topic_spec *spec);
struct api_initial_topics *api_initial_topics_free(struct api_initial_topics *t);

#endif
