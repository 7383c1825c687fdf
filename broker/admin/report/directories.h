#ifndef CLI_DIRECTORIES_H
#define CLI_DIRECTORIES_H

/* A node's log directories: what the metadata says of them, joined with the node's own report. */

#include "broker/admin/report/cluster.h"

/* A log directory of a node. The strings borrow from the status responses. */
struct cli_directory {
    const char *path;  /* NULL: unknown, because the node is down */
    const char *id;    /* NULL: it is offline, and has never been used */
    const char *state; /* online, slow, stalled, full or offline */
    bool cordoned;
    uint32_t replicas, leaders;
    const Kvorum__StatusVolume *volume; /* NULL: the node is down, or no longer lists the path */
};

/* view supplies the metadata. own is the node's response, or NULL. The caller frees the array. */
struct cli_directory *cli_directories(const Kvorum__StatusResponse *view, int32_t node_id,
                                      const Kvorum__StatusResponse *own, size_t *ret_count);
bool cli_directory_is(const struct cli_directory *d, const char *state);
/* Compares without trailing slashes. */
bool cli_directory_has_path(struct kw_str directory, const char *path);

json_t *cli_directories_json(const struct cli_cluster *c, const struct cli_node *n);
/* Append a sentence with the remedy for each directory that is a problem, or else for each that
 * deserves a warning. A node with only one directory is left to notices.c. */
void cli_directories_report(const struct cli_cluster *c, const struct cli_node *n, bool problems,
                            json_t *list);
bool cli_directories_have_problem(const struct cli_cluster *c, const struct cli_node *n);
/* Some of its replicas are in an offline directory. */
bool cli_directories_hide_replicas(const struct cli_cluster *c, const struct cli_node *n);

#endif
