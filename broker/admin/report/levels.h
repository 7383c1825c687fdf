#ifndef CLI_LEVELS_H
#define CLI_LEVELS_H

#include "broker/admin/report/cluster.h"

/* The cluster's feature levels, as the newest build among the responding nodes sees them. */
struct cli_feature {
    const char *name; /* borrowed from the cluster */
    int32_t finalized;
    int32_t level_min;
    int32_t level_max;
    int32_t blocker;  /* a node that keeps level_max from being finalized; -1 = none */
    bool below_floor; /* a node runs a release that cannot join the others at the finalized level */
};

/* False when there is no such feature. The first release reports none. */
bool cli_feature_at(const struct cli_cluster *c, size_t index, struct cli_feature *ret);
/* CLI_OK if a node that responded is part of a cluster. Otherwise prints "WHAT: …" and fails. */
int cli_need_member(const struct cli_cluster *c, const char *what);
/* A new array. */
json_t *cli_features_json(const struct cli_cluster *c);
/* One line with each version and its nodes, if the responding nodes run several. */
void cli_versions_print(const struct cli_cluster *c, FILE *out);
/* One line for each feature with an unfinished upgrade. */
void cli_features_print_pending(const struct cli_cluster *c, FILE *out);

#endif
