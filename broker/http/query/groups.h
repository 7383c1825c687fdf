#ifndef HTTP_GROUPS_H
#define HTTP_GROUPS_H

#include "broker/admin/report/group.h"

/* Many groups with their offsets, log ends and ages, loaded in batches. Nothing is retried: the
 * console and Prometheus ask again anyway. Zero-initialise to start. */
struct http_groups {
    struct cli_group *list;
    size_t count;
    bool incomplete; /* a group or a log end is missing */
    struct cli_ages ages;
};

/* Load the listed groups into `all`, in their order, without those that have failed or are gone.
 * With a topic, load only the groups that read it, and only its rows. The client needs the metadata
 * of all topics. Responses live in the arena. */
void http_groups_load(struct cli_client *c, struct kb_arena *arena,
                      const struct cli_listed_group *listed, size_t count, const char *topic,
                      struct http_groups *all);
void http_groups_release(struct http_groups *all);

#endif
