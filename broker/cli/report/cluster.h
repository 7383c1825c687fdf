#ifndef CLI_CLUSTER_H
#define CLI_CLUSTER_H

#include "broker/cli/client/net.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/cluster/unpack.h"

/* ---- cluster.c: what all nodes believe --------------------------------------------------------
 */

enum cli_verdict { CLI_HEALTHY, CLI_DEGRADED, CLI_UNAVAILABLE };
const char *cli_verdict_name(enum cli_verdict v);

struct cli_node {
    int32_t id; /* -1: an address of the bootstrap list of which nobody knows the node */
    char *host;
    uint16_t port;
    int result;          /* 0 = it answered */
    bool voter;          /* in the best view */
    bool fenced;         /* in the best view */
    bool registered;     /* in the best view */
    int64_t seen_age_ms; /* -1 = nobody heard from it */
    size_t leaders;
    size_t in_isr;
    size_t assigned;
    const Kvorum__StatusResponse *status; /* NULL when it did not answer */
};
/* Gathered once. Zero-initialise to start. */
struct cli_cluster {
    struct cli_node *nodes; /* by id */
    size_t nodes_count;
    size_t nodes_capacity;
    const Kvorum__StatusResponse *best; /* controller's view, else the newest; NULL: no answers */
    int32_t controller_id;              /* -1: none in office */
    size_t nodes_up;
    size_t voters;
    size_t voters_up;
    size_t partitions;
    size_t leaderless; /* or led by a node that is down */
    size_t under_replicated;
    size_t under_min_isr;
    bool changes; /* metadata can change: a controller is in office and has its majority */
    enum cli_verdict verdict;
    /* Private. */
    struct kb_arena arena_;
    struct cli_calls calls_;
    bool local_;
    const char *topic; /* set before gathering: partitions of this topic alone */
};
/* Ask the bootstrap list and all brokers any of them knows, at most CLI_NODE_TIMEOUT_MS long.
 * local: the first of the list alone. CLI_OK, CLI_USAGE or CLI_NO_NODE, told on stderr unless
 * quiet. */
int cli_cluster_gather(const struct cli_args *args, bool local, struct cli_cluster *ret);
void cli_cluster_release(struct cli_cluster *c);
/* It is up and takes part: a voter's id with another data directory has no vote. */
bool cli_node_votes(const struct cli_node *n);
/* "running", "DOWN", "fenced", "out of space", … */
const char *cli_node_state(const struct cli_node *n);
/* "controller", its Raft role, or "-" when it is down. */
const char *cli_node_role(const struct cli_cluster *c, const struct cli_node *n);
/* Verdict, controller and counts. */
json_t *cli_cluster_json(const struct cli_cluster *c);
/* What tells two pictures apart, without ages and counters. */
void cli_cluster_key(const struct cli_cluster *c, FILE *key);
/* A picture for cli_show: gather, print as args wants it, and write the key. */
typedef void cli_cluster_print_fn(const struct cli_args *args, const struct cli_cluster *c);
int cli_cluster_render(const struct cli_args *args, FILE *key, cli_cluster_print_fn *json,
                       cli_cluster_print_fn *table);
/* The frame of a status request. */
void cli_status_frame(bool partitions, const char *topic, struct kb_buf *ret);

/* ---- words.c: what is wrong, in sentences -----------------------------------------------------
 */

/* Why metadata changes are stopped, what still works, what to start. Appended to ret, without NUL.
 */
void cli_words_no_quorum(const struct cli_cluster *c, struct kb_buf *ret);
/* An array of sentences: the quorum, partitions without leader, partitions that refuse writes. */
json_t *cli_words_problems(const struct cli_cluster *c);

#endif
