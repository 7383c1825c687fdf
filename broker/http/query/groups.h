#ifndef HTTP_GROUPS_H
#define HTTP_GROUPS_H

#include "broker/admin/report/group.h"

/* Visits any number of groups with their offsets, log ends and ages, and holds only a part of them
 * in memory at a time. Those with members come first. Little is retried: the console and Prometheus
 * ask again anyway. */
struct http_groups {
    const char *topic;   /* only the groups that read it, and only its rows; may be NULL */
    uint64_t timeout_ms; /* for each part */
    /* g is borrowed for the call. False: no more are wanted. */
    bool (*visit)(void *arg, const struct cli_group *g);
    void *arg;
    /* Results. */
    bool incomplete; /* a group or a log end is missing */
    size_t unknown_ages;
};

/* The groups of all brokers. CLI_OK, or the exit code if no broker has listed its groups. */
int http_groups_visit_all(struct cli_client *c, struct http_groups *groups);
/* Those of the node that c was opened for, which must not have refreshed its metadata yet. */
void http_groups_visit_local(struct cli_client *c, int32_t node_id, struct http_groups *groups);

/* How much text about groups a response may hold, by the memory of this process. */
size_t http_groups_text_bytes_max(void);

/* The lag in the topic whose rows start at *row, which moves on to the next topic. -1 if a log end
 * is unknown, because a partial sum would look like progress, or if the group has committed nothing
 * in a topic that has records. */
int64_t http_topic_lag(const struct cli_group *g, size_t *row);
/* The records that are not due in the rows [from_row, to_row). */
int64_t http_waiting_in(const struct cli_group *g, size_t from_row, size_t to_row);

#endif
