#ifndef CLI_LEVELS_H
#define CLI_LEVELS_H

#include "broker/admin/report/cluster.h"
#include "proto/cluster/levels.h"

/* The cluster's feature levels, as the newest build among the responding nodes sees them. */
struct cli_feature {
    const char *name; /* borrowed from the cluster */
    int32_t finalized;
    int32_t level_min;
    int32_t level_max;
    int32_t blocker; /* a node that keeps level_max from being finalized; -1 = none */
};

/* False when there is no such feature. The first release reports none. */
bool cli_feature_at(const struct cli_cluster *c, size_t index, struct cli_feature *ret);
/* The finalized kvorum.version. 0 if the node reports none, or s is NULL. */
int32_t cli_finalized_level(const Kvorum__StatusResponse *s);
/* The same by ApiVersions, which needs no rights. 0 for Apache Kafka, or without a response. */
struct cli_client;
int32_t cli_broker_level(struct cli_client *c, struct kb_arena *arena);
/* Prints that this level is needed, and returns CLI_FAILED. */
int cli_level_fail(const char *what, int32_t level);
/* CLI_OK if kvorum.version is at least `level`. Otherwise prints "WHAT: …" and fails. */
int cli_need_level(const struct cli_cluster *c, const char *what, int32_t level);
/* A new array. */
json_t *cli_features_json(const struct cli_cluster *c);
/* One line with each version and its nodes, if the responding nodes run several. */
void cli_versions_print(const struct cli_cluster *c, FILE *out);
/* One line for each feature with an unfinished upgrade. */
void cli_features_print_pending(const struct cli_cluster *c, FILE *out);

#endif
