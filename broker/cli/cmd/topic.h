#ifndef CLI_TOPIC_H
#define CLI_TOPIC_H

#include "broker/admin/report/client_text.h"

/* What the topic and config commands share. */

/* The topics of the metadata at hand, by name. Free the array. */
const struct kw_metadata_response_topic **cli_topics_sorted(const struct cli_client *c,
                                                            bool internal, size_t *ret_count);
/* Returns a new JSON object that maps topic names to the bytes of their replicas on all nodes that
 * respond. The object is empty for Apache Kafka, and for a user who may not describe the cluster.
 * The nodes are gathered into *c, which the caller has initialised and releases. */
struct cli_cluster;
json_t *cli_topic_sizes(const struct cli_args *args, struct cli_cluster *c);
/* False if a running node has not reported its replicas. The object above is then empty too. */
bool cli_sizes_are_known(const struct cli_cluster *c);
/* For qsort, of pointers to Kvorum__StatusPartition. */
int cli_status_order(const void *a, const void *b);
/* "NAME=VALUE"; views into text. */
void cli_split_config(const char *text, struct kw_str *ret_name, struct kw_str *ret_value);
/* All configs of a topic: CLI_OK and *ret in the arena, or the exit code, told on stderr. */
int cli_topic_configs(struct cli_client *c, struct kb_arena *arena, const char *topic,
                      const struct kw_describe_configs_response_result **ret);
/* NULL when there is none of that name. */
const struct kw_describe_configs_response_config *
cli_config_find(const struct kw_describe_configs_response_result *all, const char *name);
const char *cli_config_source(const struct kw_describe_configs_response_config *w);
/* Tell that args->configs were refused, with the nearest name of one that does not exist. */
void cli_config_fail(struct cli_client *c, const char *what, int16_t error, struct kw_str message);

#endif
