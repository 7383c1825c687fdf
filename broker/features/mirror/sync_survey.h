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
    int64_t copy_start, copy_last_stable; /* with high_watermark */
    int64_t held_start;                   /* if positive, see node_mirror_held_start */
};

enum sync_role {
    SYNC_TOPIC_NEW,      /* the topic is to be copied */
    SYNC_TOPIC_COPIED,   /* the mirror writes a copy */
    SYNC_TOPIC_FINISHED, /* the copy was promoted, failed over or deleted */
    SYNC_TOPIC_CLASH,    /* another topic has its name here */
};

struct sync_topic {
    const char *name;
    struct kb_uuid id;
    const char *problem; /* NULL, or why it cannot be copied now; it then has no partitions */
    int32_t replication_factor;
    /* The ACL operations that the source allows, as bits; INT32_MIN = unknown. */
    int32_t operations;
    int32_t partitions_count;
    struct sync_partition *partitions;
    /* By sync_classify. */
    enum sync_role role;
    const char *skipped;    /* NULL, or why it is not copied until an operator acts; static */
    struct kb_uuid copy_id; /* these two only for SYNC_TOPIC_COPIED */
    bool promoting;
    bool promoted; /* the copy is writable, and was neither failed over nor reversed */
    struct meta_commits commits; /* set by sync_count_commits */
    /* For the caller. */
    bool selected;
    bool concerned; /* the request names the topic, or a group that reads it */
};

struct sync_group_offset {
    const struct sync_topic *topic; /* a topic that has `partition` */
    int32_t partition;
    int64_t offset;
    struct kw_str metadata;
    int64_t lag;   /* of a share group; -1 = unknown */
    int16_t error; /* with an error, the offset is meaningless */
};

struct sync_group {
    struct kw_str id;
    int32_t broker_id; /* the group's coordinator at the source */
    bool share;
    bool active; /* the group has members */
    /* Set by sync_read_group_offsets. */
    bool is_read;
    struct sync_group_offset *offsets; /* the source's offsets for the survey's topics */
    size_t offsets_count;
    struct meta_commits commits; /* covers all topics; unknown if an offset could not be read */
    enum kw_error error;
    const char *reason;
    /* The remaining members are for the caller's use. */
    int32_t shard;
    bool has_offsets;
    bool is_final; /* the group's offsets need no checkpoint */
    bool is_ready; /* the group is ready for its handover */
    /* A topic without a copy, for which the group has an offset. */
    const struct sync_topic *uncopied;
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
    struct sync_topic **topics_by_id; /* sorted index, built on first use */
    /* The id of _schemas, selected or not; zero if it is not listed. */
    struct kb_uuid schemas_id;
    /* Of __consumer_offsets, if we may describe it. */
    bool coordinator_missing;
    uint32_t coordinators_hash;
    /* By sync_list_groups. */
    struct sync_group *groups; /* a group whose coordinator is moving may be there twice */
    size_t groups_count;
    const char *groups_problem; /* NULL, or why some may be missing */
    bool batches_groups;        /* the source has accepted several groups in one request */
    bool lacks_commits;         /* set by sync_count_commits: a group could not be read */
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
/* Reads the offsets of those partitions of the selected topics that have a leader. SYNC_END is also
 * read for promoted topics. */
void sync_read_offsets(struct node_task *t, struct sync_survey *s, enum sync_offset which);
/* The request lives in t->scratch. fn gets a DescribeConfigs response. */
void sync_read_configs(struct node_task *t, const struct sync_survey *s,
                       struct sync_topic *const *topics, size_t count, sync_source_fn *fn,
                       void *arg);
void sync_list_groups(struct node_task *t, struct sync_survey *s);

/* ---- sync_offsets.c ---- */

/* Whether one call of sync_read_group_offsets may be given more than `count` groups, of which
 * share_count are share groups. */
bool sync_step_has_room(const struct sync_survey *s, size_t count, size_t share_count);
/* Reads the source's offsets of groups of s that have no error yet. The offsets are allocated in
 * t->scratch. The array `groups` must be there too, and is reordered. With `stable`, an offset in
 * an open transaction gets UNSTABLE_OFFSET_COMMIT. */
void sync_read_group_offsets(struct node_task *t, struct sync_survey *s, struct sync_group **groups,
                             size_t count, bool stable);
/* Records an error, unless the group has one already. `reason` is copied; NULL means that the
 * source returned the error. */
void sync_group_failed(struct node_task *t, struct sync_group *g, enum kw_error error,
                       const char *reason);
/* Adds the offsets of g to their topics' commits. Call it once for each group. Sends no request. */
void sync_count_commits(struct sync_survey *s, const struct sync_group *g);
/* Whether a commit must have been made between `then` and `now`. Fewer offsets alone do not show
 * that, because offsets expire. */
bool sync_commits_are_later(struct meta_commits now, struct meta_commits then);
/* Whether m has handed g over, and the source has seen neither members nor commits of g since. */
bool sync_group_has_moved(const struct meta_mirror *m, const struct sync_group *g);

/* ---- sync_sizes.c ---- */

/* Asks every broker for its log directories. fn gets each DescribeLogDirs response. */
void sync_read_sizes(struct node_task *t, const struct sync_survey *s, sync_source_fn *fn,
                     void *arg);
/* Calls fn for each partition of s that the broker of this successful response leads. */
typedef void sync_size_fn(void *arg, const struct sync_topic *topic, int32_t partition,
                          uint64_t size_bytes);
void sync_each_size(const struct sync_survey *s, const struct mirror_response *response,
                    sync_size_fn *fn, void *arg);

#endif
