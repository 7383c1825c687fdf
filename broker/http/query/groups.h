#ifndef HTTP_GROUPS_H
#define HTTP_GROUPS_H

#include "broker/admin/report/group.h"

/* Visits any number of groups with their offsets, log ends and ages, and holds only a part of them
 * in memory at a time. Groups with members come first. Few requests are retried, because the
 * console and Prometheus ask again anyway. */
struct http_groups {
    const char *topic;   /* only the groups that read this topic, and only its rows; may be NULL */
    uint64_t timeout_ms; /* for each part of the groups */
    /* g is borrowed for the call. Return false to end the walk. */
    bool (*visit)(void *arg, const struct cli_group *g);
    void *arg;
    /* Results. */
    bool incomplete; /* a group or a log end is missing */
    size_t unknown_ages;
};

/* Visits the groups of all brokers. Returns CLI_OK, or an exit code if no broker has listed its
 * groups. */
int http_groups_visit_all(struct cli_client *c, struct http_groups *groups);
/* Visits the groups of the node that c was opened for. c must not have refreshed its metadata
 * yet. */
void http_groups_visit_local(struct cli_client *c, int32_t node_id, struct http_groups *groups);

/* How many bytes of text about groups a response may hold, given the memory of this process. */
size_t http_groups_text_bytes_max(void);

/* Returns the group's lag in the topic whose rows start at *row, and advances *row to the next
 * topic. Returns -1 if a log end is unknown, because a partial sum would look like progress, or if
 * the group has committed nothing in a topic that has records. */
int64_t http_topic_lag(const struct cli_group *g, size_t *row);
/* Counts the delayed records that are not due yet in the rows [from_row, to_row). */
int64_t http_waiting_in(const struct cli_group *g, size_t from_row, size_t to_row);

#endif
