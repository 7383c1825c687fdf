#ifndef NODE_MIRROR_CHECK_PRIVATE_H
#define NODE_MIRROR_CHECK_PRIVATE_H

#include "broker/node/mirror/check.h"
#include "broker/node/mirror/sync_survey.h"

/* Parallel to the survey's topics. */
struct check_topic {
    uint64_t size_bytes;
    int32_t sized_partitions;
    bool compacted;
    const char *skipped;
};

/* A finding, and the topics that it concerns. */
struct check_finding {
    bool error;
    const char *kind, *text;
    size_t topics_count, named_count;
    const char *names;
};

struct mirror_check {
    struct node_task task; /* first */
    const Kvorum__MirrorCheckRequest *request;
    struct mirror_check_caller caller;
    struct sync_survey survey;
    struct check_topic *topics;
    size_t next;                      /* of the topics whose configs are read */
    const struct sync_topic *subject; /* whose configs are being looked at */
    bool cluster_denied;              /* the source's user lacks Describe on the cluster */
    size_t denied_groups;
    struct import_space space;
    struct check_finding *findings;
    size_t findings_count;
    enum kw_error error;
    Kvorum__MirrorCheckResponse result;
};

/* ---- check_report.c ---- */

/* Equal findings are merged. kind is static; text is copied; topic may be NULL. */
void check_find(struct mirror_check *c, bool error, const char *kind, const char *text,
                const struct sync_topic *topic);
/* The topic will not be copied, for this reason. */
void check_skip(struct mirror_check *c, bool error, const char *kind, const char *text,
                const struct sync_topic *topic);
/* "Kvorum", or the oldest release of Kafka that has these APIs. Static. */
const char *check_version(const struct kw_api_versions_response *r);
/* Complete c->result from all that was learnt. */
void check_conclude(struct mirror_check *c);

#endif
