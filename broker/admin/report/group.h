#ifndef CLI_GROUP_H
#define CLI_GROUP_H

#include "broker/admin/report/client_text.h"
#include "proto/base/map.h"

/* Groups with their members and offsets. Everything lives in the caller's arena. */

struct cli_group_row {
    struct kw_str topic;
    int32_t partition;
    int64_t committed; /* -1: nothing */
    int64_t log_start; /* -1: not known */
    int64_t log_end;   /* -1: not known */
    int64_t waiting;   /* offsets below log_end that are not due */
    struct kw_str metadata;
    const struct kw_describe_groups_response_member *member; /* to whom it is assigned; or NULL */
    int32_t members; /* how many it is assigned to; a share group's rows name none of them */
    bool is_share;
    bool failed;       /* the share state or its lag could not be read */
    int64_t share_lag; /* from the coordinator; -1: not known */
    /* When a commit last moved the offset, or a share group worked; 0: not known. */
    int64_t changed_ms;
    /* From cli_groups_ages; -1: not known. */
    int64_t lag_ms;        /* the age of the oldest unread record; 0 if there is none */
    int64_t unread_offset; /* of that record; also -1 if there is none */
    int64_t stuck_ms;      /* 0 unless the partition is stuck */
};
enum cli_group_type { CLI_GROUP_CLASSIC, CLI_GROUP_CONSUMER, CLI_GROUP_SHARE, CLI_GROUP_STREAMS };
struct cli_group {
    const char *name; /* the id, up to any NUL byte in it */
    struct kw_str id;
    int result;       /* of loading it: 0, a negative errno or a Kafka error */
    int16_t last_api; /* of the request that gave the result */
    enum cli_group_type type;
    /* Of CLI_GROUP_CONSUMER, with the members in the same order as in about. */
    const struct kw_consumer_group_describe_response_group *consumer;
    const struct kw_streams_group_describe_response_group *streams; /* likewise */
    struct kw_str rebalance_reason; /* empty: this coordinator has seen no rebalance */
    int64_t rebalance_wall_ms;
    int32_t coordinator;
    /* The group's own threshold for being stuck, set by cli_groups_ages. 0: the default applies;
     * -1: the group never counts as stuck. */
    int64_t stuck_after_ms;
    const struct kw_describe_groups_response_group *about; /* NULL: there is no such group */
    struct cli_group_row *rows;                            /* by topic and partition */
    size_t count;
    size_t capacity;
    struct kb_map seen_; /* hashes of the rows, so that adding one needs no search */
    size_t found_;       /* where the next search starts */
};

/* Ask the coordinator for state, members and committed offsets. CLI_OK, or the exit code, told on
 * stderr; a group that does not exist is CLI_OK. */
int cli_group_load(struct cli_client *c, struct kb_arena *arena, const char *name,
                   struct cli_group *ret);
/* Free the array of rows. */
void cli_group_release(struct cli_group *g);
/* The row of a partition, made if there is none. */
struct cli_group_row *cli_group_row(struct cli_group *g, struct kw_str topic, int32_t partition);
void cli_group_assign(struct cli_group *g, const struct kw_describe_groups_response_member *member,
                      struct kw_str topic, const int32_t *partitions, int32_t count);
const char *cli_group_type_name(const struct cli_group *g);
/* A new reference to {reason, time_ms}, or JSON's null. */
json_t *cli_group_rebalance_json(const struct cli_group *g);
/* Records between the committed offset and the log end, without those that a share group has
 * finished; -1 if unknown. */
int64_t cli_group_lag(const struct cli_group_row *row);
/* The part of a known lag that the topic's delivery delay holds back. */
static inline int64_t cli_group_waiting(const struct cli_group_row *row)
{
    int64_t lag = cli_group_lag(row);
    return lag < 0 ? 0 : lag < row->waiting ? lag : row->waiting;
}
/* The following functions sum over the rows. A partition in which the group has no offset is left
 * out. */
int64_t cli_group_total_lag(const struct cli_group *g);
int64_t cli_group_total_waiting(const struct cli_group *g);
/* The total lag is unknown before the group's first commit, and while any partition's lag is
 * missing, because a partial sum would look like progress. */
bool cli_group_total_lag_is_known(const struct cli_group *g);
void cli_group_sort(struct cli_group *g);
/* Fill log_start and log_end of all rows, as far as leaders answer. patient: wait for them. */
void cli_group_ends(struct cli_client *c, struct kb_arena *arena, struct cli_group *g,
                    bool patient);
/* The member's host without the slash that brokers put in front of it. Borrows from m. */
static inline struct kw_str cli_member_address(const struct kw_describe_groups_response_member *m)
{
    struct kw_str host = m->client_host;
    return host.size > 0 && host.data[0] == '/' ? (struct kw_str){host.data + 1, host.size - 1}
                                                : host;
}

/* "group does not exist", with the nearest name. CLI_NOT_FOUND. */
int cli_group_missing(struct cli_client *c, struct kb_arena *arena, const char *name);
/* The groups of all brokers by name, in the arena. CLI_OK; or the exit code, told on stderr, and
 * those of the brokers that answered. */
struct cli_listed_group {
    const struct kw_list_groups_response_group *group;
    int32_t node_id;
};
int cli_groups_list(struct cli_client *c, struct kb_arena *arena, struct cli_listed_group **ret,
                    size_t *ret_count);

/* ---- group_fetch.c ---- */

/* Load groups whose id and coordinator are set, with a few requests to each coordinator, and set
 * their results. With only_offsets they are not described, and share groups get no rows. Nothing is
 * retried or printed. */
void cli_groups_fetch(struct cli_client *c, struct kb_arena *arena, struct cli_group *groups,
                      size_t count, bool only_offsets);
/* The same for listed groups. Returns a new array in their order, for cli_groups_free. */
struct cli_group *cli_groups_load(struct cli_client *c, struct kb_arena *arena,
                                  const struct cli_listed_group *listed, size_t count,
                                  bool only_offsets);
struct cli_group *cli_groups_free(struct cli_group *groups, size_t count);
/* Fills log_end of all rows from the leaders in c->metadata. */
void cli_groups_ends(struct cli_client *c, struct kb_arena *arena, struct cli_group *groups,
                     size_t groups_count);

/* ---- group_ages.c: the lag in time ---- */

/* Kafka's default for max.poll.interval.ms: no healthy consumer takes longer for a batch. */
enum { CLI_STUCK_AFTER_MS = 5 * 60 * 1000 };

struct cli_ages {
    size_t unknown;   /* rows with lag for which it is not known whether they are stuck */
    bool unsupported; /* the cluster is Apache Kafka, or below the floor */
    bool below_floor;
};
/* Fills lag_ms, unread_offset and stuck_ms of all rows, whose log ends must be filled. It may
 * extend the client's deadline by 1.5 s. Nothing is retried or printed. */
struct cli_ages cli_groups_ages(struct cli_client *c, struct kb_arena *arena,
                                struct cli_group *groups, size_t groups_count);
/* For how long a record has waited and the offset has not moved, if that is after_ms or more.
 * Otherwise 0, or -1 if it is not known. */
int64_t cli_group_stuck_ms(const struct cli_group *g, const struct cli_group_row *row,
                           int64_t wait_ms, int64_t now_ms, int64_t after_ms);

struct cli_lag_time {
    int64_t lag_ms;                      /* the largest; -1 if one is unknown, or there is none */
    size_t stuck;                        /* partitions */
    const struct cli_group_row *longest; /* of those; NULL: none */
};
/* Of the rows in [from_row, to_row). */
struct cli_lag_time cli_group_lag_time(const struct cli_group *g, size_t from_row, size_t to_row);
/* A new object with the partition, its record and its member; JSON's null for NULL. */
json_t *cli_group_stuck_json(const struct cli_group_row *row);

#endif
