#ifndef FEATURES_MIRROR_SYNC_SURVEY_H
#define FEATURES_MIRROR_SYNC_SURVEY_H

/* What a task learns about the source's topics and groups. Each function sends calls, and its
 * results are there in the task's next step. They live in the task's arena. */

#include "broker/features/mirror/sync_source.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/regex.h"

struct sync_partition {
    int32_t leader, leader_epoch;
    int64_t start, last_stable, end; /* -1 = unknown */
    /* Of the copy, by its leader; -1 = unknown or halted. */
    int64_t high_watermark;
    int64_t caught_up_at; /* the source's end offset as the leader saw it, unless it is behind */
    bool has_at_time;
    int64_t at_time; /* the first offset from the survey's time_ms on; INT64_MAX = there is none */
    int64_t copy_start, copy_last_stable; /* with high_watermark, from kvorum.version 9 */
    int64_t held_start;                   /* if positive, see node_mirror_held_start */
};

enum sync_role {
    SYNC_TOPIC_NEW,      /* it is to be copied */
    SYNC_TOPIC_COPIED,   /* the mirror writes a copy */
    SYNC_TOPIC_FINISHED, /* the copy was promoted, failed over or deleted */
    SYNC_TOPIC_CLASH,    /* another topic has its name here */
};

struct sync_topic {
    const char *name;
    struct kb_uuid id;
    const char *problem; /* NULL, or why it cannot be copied now; it then has no partitions */
    int32_t replication_factor;
    int32_t operations; /* that the source allows us, as bits; INT32_MIN = unknown */
    int32_t partitions_count;
    struct sync_partition *partitions;
    /* By sync_classify. */
    enum sync_role role;
    const char *skipped;    /* NULL, or why it is not copied until an operator acts; static */
    struct kb_uuid copy_id; /* these two only for SYNC_TOPIC_COPIED */
    bool promoting;
    /* For the caller. */
    bool selected;
};

struct sync_group_offset {
    const struct sync_topic *topic; /* it has that partition */
    int32_t partition;
    int64_t offset;
    struct kw_str metadata;
};

struct sync_group {
    struct kw_str id;
    int32_t broker_id; /* its coordinator at the source */
    bool share;
    bool active; /* it has members */
    /* For the caller. */
    int32_t shard;
    struct sync_group_offset *offsets; /* at the source */
    size_t offsets_count;
    bool has_offsets;
    enum kw_error error;
    const char *reason;
};

struct sync_survey {
    /* Set by the caller. */
    struct sync_client client;
    int64_t time_ms; /* for SYNC_AT_TIME */
    /* By sync_select. */
    struct kb_regex *topics_regex, *groups_regex;       /* NULL matches everything */
    struct kb_regex *excluded_topics, *excluded_groups; /* NULL matches nothing */
    /* By sync_list_topics. */
    bool listed;
    uint64_t session; /* mirror_source_session of the response */
    enum mirror_result failure;
    int32_t *brokers; /* ascending; at least one */
    size_t brokers_count;
    struct sync_topic *topics; /* by name */
    size_t topics_count;
    uint32_t topics_hash;
    struct kb_uuid schemas_id; /* of _schemas, selected or not; zero if it is not listed */
    /* Of __consumer_offsets, if we may describe it. */
    bool coordinator_missing;
    uint32_t coordinators_hash;
    /* By sync_list_groups. */
    struct sync_group *groups; /* a group whose coordinator is moving may be there twice */
    size_t groups_count;
    const char *groups_problem; /* NULL, or why some may be missing */
};

/* An empty or NULL pattern gives NULL. False: it is invalid, and the task has the error. */
bool sync_compile(struct node_task *t, const char *what, const char *pattern,
                  struct kb_regex **ret);
bool sync_matches(const struct kb_regex *regex, struct kw_str text);
/* Compiles the four patterns of m, and fails likewise. Release the survey in either case. */
bool sync_select(struct node_task *t, struct sync_survey *s, const struct meta_mirror *m);
void sync_survey_release(struct sync_survey *s);
bool sync_selects_topic(const struct sync_survey *s, struct kw_str name);
bool sync_selects_group(const struct sync_survey *s, struct kw_str name);

/* The topics that match and are not internal; with a name, only that one. Unless s->listed is set
 * afterwards, the task has the error. */
void sync_list_topics(struct node_task *t, struct sync_survey *s, const char *name,
                      bool with_operations);
/* Of all topics' ids, partitions and leader epochs. */
uint32_t sync_topics_hash(const struct kw_metadata_response *r);
/* NULL if it is not listed. */
struct sync_topic *sync_find_topic(const struct sync_survey *s, struct kw_str name);
/* Compare with the image. m is NULL for a mirror that does not exist yet. No calls. */
void sync_classify(struct sync_survey *s, const struct meta_image *image,
                   const struct meta_mirror *m);
/* The source's or this cluster's default, whichever is higher, but at most the brokers here. */
int32_t sync_replication_factor(const struct node *n, const struct sync_topic *topic);

enum sync_offset { SYNC_START, SYNC_LAST_STABLE, SYNC_END, SYNC_AT_TIME };
/* For the partitions of the selected topics that have a leader. */
void sync_read_offsets(struct node_task *t, struct sync_survey *s, enum sync_offset which);
/* The request lives in t->scratch. fn gets a DescribeConfigs response. */
void sync_read_configs(struct node_task *t, const struct sync_survey *s,
                       struct sync_topic *const *topics, size_t count, sync_source_fn *fn,
                       void *arg);
void sync_list_groups(struct node_task *t, struct sync_survey *s);

#endif
