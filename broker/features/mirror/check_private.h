#ifndef FEATURES_MIRROR_CHECK_PRIVATE_H
#define FEATURES_MIRROR_CHECK_PRIVATE_H

#include "broker/features/mirror/check.h"
#include "broker/features/mirror/sync_survey.h"

/* Parallel to the survey's topics. */
struct check_topic {
    uint64_t size_bytes;
    int32_t sized_partitions;
    bool compacted;
    const char *skipped;
};

/* A finding, and the topics or other things that it concerns. */
struct check_finding {
    bool error;
    const char *kind, *text, *noun;
    size_t count, named_count;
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
    size_t next_group;
    bool has_group_configs; /* the source knows them */
    struct import_space space;
    uint64_t new_replicas;
    struct check_finding *findings;
    size_t findings_count;
    enum kw_error error;
    Kvorum__MirrorCheckResponse result;
};

static inline bool check_copies_acls(const struct mirror_check *c)
{
    return c->request->acls || c->result.copies_acls;
}

/* Returns whether the source has told it. error is that of its response, if there is one. */
bool check_was_told(struct mirror_check *c, const char *what, const struct mirror_response *r,
                    int16_t error);

/* ---- check_leftovers.c: these send calls, which use the scratch arena ---- */

void check_quotas(struct mirror_check *c);
/* False: no group is left. */
bool check_next_groups(struct mirror_check *c);

/* ---- check_report.c ---- */

/* Equal findings are merged. kind is static; text is copied; topic may be NULL. */
void check_find(struct mirror_check *c, bool error, const char *kind, const char *text,
                const struct sync_topic *topic);
/* A warning about something else than a topic. noun is static. A null name is only counted. */
void check_name(struct mirror_check *c, const char *kind, const char *text, const char *noun,
                struct kw_str name);
/* The topic will not be copied, for this reason. */
void check_skip(struct mirror_check *c, bool error, const char *kind, const char *text,
                const struct sync_topic *topic);
/* "Kvorum", or the oldest release of Kafka that has these APIs. Static. */
const char *check_version(const struct kw_api_versions_response *r);
/* Complete c->result from all that was learnt. */
void check_conclude(struct mirror_check *c);

#endif
