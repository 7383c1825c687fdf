#ifndef CLI_CLUSTER_H
#define CLI_CLUSTER_H

#include "broker/admin/client/calls.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/cluster/unpack.h"

/* ---- cluster.c: what all nodes believe --------------------------------------------------------
 */

struct Kvorum__MirrorResponse;

enum cli_verdict { CLI_HEALTHY, CLI_DEGRADED, CLI_UNAVAILABLE };
const char *cli_verdict_name(enum cli_verdict v);

struct cli_node {
    int32_t id; /* -1: an address of the bootstrap list of which nobody knows the node */
    char *host;
    uint16_t port;
    int result;      /* 0 = it answered */
    bool voter;      /* in the best view */
    bool fenced;     /* in the best view */
    bool registered; /* in the best view */
    bool cordoned;   /* in the best view */
    bool controller_only;
    bool stopping;    /* in the best view */
    bool indirect;    /* the node has not responded, but other nodes report that it runs */
    bool foreign;     /* the node with this id responded, but from another cluster */
    bool unreachable; /* a voter that the controller does not reach */
    /* This node runs, but the node with this id advertises the same address; -1 if there is
     * none. */
    int32_t address_of;
    const char *failure; /* why node failure_by cannot connect to it, or NULL */
    int32_t failure_by;
    int64_t seen_age_ms; /* -1 = nobody heard from it */
    const char *refusal; /* why the handshake of node refusal_by with it fails, or NULL */
    int32_t refusal_by;
    const char *tls_failure; /* why this command's TLS handshake with it failed, or NULL */
    size_t leaders;
    size_t in_isr;
    size_t assigned;
    const Kvorum__StatusResponse *status; /* NULL when it did not answer */
};
/* One per process that responded. */
struct cli_response {
    const Kvorum__StatusResponse *status;
    const char *host;
    uint16_t port;
    size_t order;   /* in which the addresses were asked */
    bool listed;    /* the address is in the bootstrap list */
    size_t cluster; /* 0 to clusters - 1 */
    bool shown;     /* false: it is of another cluster, or another process has its node id */
};
/* One per address that was asked. */
struct cli_attempt {
    char *host;
    uint16_t port;
    int result;        /* 0 = some process responded */
    char *tls_failure; /* or NULL */
};
/* Open in a partition, although no coordinator has it. */
struct cli_hanging {
    int32_t leader_id;
    const Kvorum__StatusTransaction *transaction;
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
    size_t leaderless; /* or led by a node that does not serve */
    size_t under_replicated;
    size_t under_min_isr;
    /* Partitions whose leaders refuse writes, although enough replicas seem to be in sync. */
    size_t refusing;
    size_t waiting;      /* partitions whose leaders have been unable to commit for seconds */
    size_t out_of_reach; /* brokers that run, but that this command cannot reach */
    /* Partitions that are being reassigned. Their new replicas are not counted until they are in
     * sync. */
    size_t moving;
    bool changes; /* metadata can change: a controller is in office and has its majority */
    struct cli_hanging *hanging;
    size_t hanging_count;
    bool hanging_unknown; /* an old transaction could not be checked, and nothing else is wrong */
    enum cli_verdict verdict;
    /* Everything above describes one cluster. The responses may come from several. */
    struct cli_response *responses;
    size_t responses_count;
    size_t responses_capacity;
    struct cli_attempt *attempts;
    size_t attempts_count;
    size_t attempts_capacity;
    size_t clusters;
    size_t shown_cluster;
    size_t conflicts; /* responses that are not shown */
    bool storage;     /* set before gathering: nodes measure their stray logs and free space */
    /* Set before gathering, as in StatusRequest. A summary is cheap at any size and gives the same
     * counts and sentences, but no log ends. */
    bool summary, metrics, topic_metrics, log_metrics;
    bool nodes_only; /* set before gathering: no partitions or events, and a denial is not logged */
    bool with_mirrors;                            /* set before gathering */
    const struct Kvorum__MirrorResponse *mirrors; /* see mirrors.h; NULL: there are none */
    bool mirrors_missing;                         /* there are, but no broker has described them */
    bool with_other_listener; /* set before gathering: find one if brokers are out of reach */
    /* The address of a listener through which all brokers respond, or NULL. Without -b, the
     * gathering has used it. */
    char *other_listener;
    /* Private. */
    size_t listed_;
    struct kb_arena arena_;
    struct cli_calls calls_;
    bool local_;
    const char *topic; /* set before gathering: partitions of this topic alone */
};
/* Ask the bootstrap list and all brokers that any of them knows, and judge the responses. Each gets
 * cli_security_node_timeout_ms, and a second attempt unless the others report that it is down.
 * local: the first of the list alone. CLI_OK, CLI_USAGE or CLI_NO_NODE, told on stderr unless
 * quiet. */
int cli_cluster_gather(const struct cli_args *args, bool local, struct cli_cluster *ret);
/* The same for all nodes, without messages. */
int cli_cluster_probe(const struct cli_args *args, struct cli_cluster *ret);
/* Only the nodes, and perhaps the mirrors, with messages even if quiet. Nodes get a short time to
 * respond, so slow ones are asked again until the deadline. It overwrites *ret. */
int cli_cluster_await(const struct cli_args *args, bool with_mirrors, uint64_t deadline_ms,
                      struct cli_cluster *ret);
void cli_cluster_release(struct cli_cluster *c);
/* If no address was given and some brokers are out of reach at the default one: the address of a
 * listener through which all respond, as a new string. Otherwise NULL. It prints nothing. */
char *cli_cluster_choose_listener(const struct cli_args *args);

/* ---- verdict.c: what the responses mean. It does no I/O and reads no clock ---- */

/* Derives the nodes, the counts and the verdict from c->responses and c->attempts. c->best stays
 * NULL without a response. What the command could not reach does not affect the verdict. */
void cli_cluster_judge(struct cli_cluster *c);
/* Completes the verdict with the transactions that hang. `later` is a second gathering, which is
 * needed only if c->hanging_count > 0. */
void cli_cluster_judge_transactions(struct cli_cluster *c, const struct cli_cluster *later);
/* Whether `kvorum health` passes: clients in this place must also reach every broker. */
static inline bool cli_cluster_passes(const struct cli_cluster *c)
{
    return c->verdict == CLI_HEALTHY && c->out_of_reach == 0;
}
bool cli_ids_contain(const int32_t *ids, size_t count, int32_t id);
/* The endpoint of broker b in the listener through which `asked` responded at this port, or else
 * its first. NULL if it has none. */
const Kvorum__StatusEndpoint *cli_broker_endpoint(const Kvorum__StatusBroker *b,
                                                  const Kvorum__StatusResponse *asked,
                                                  uint16_t port);
/* NULL if there is none. */
const struct cli_node *cli_cluster_node(const struct cli_cluster *c, int32_t id);
static inline bool cli_node_is_up(const struct cli_node *n)
{
    return n->status != NULL || n->indirect;
}
/* Whether the node has responded and is in service. A node that has not joined, such as the empty
 * replacement of a lost one, serves none of the replicas that the metadata gives it. NULL is
 * allowed. */
bool cli_node_serves(const struct cli_node *n);
/* Whether the node is in service, by its own response or by the reports of other nodes. NULL is
 * allowed. */
bool cli_node_is_in_service(const struct cli_node *n);
/* A broker that runs, but that this command has tried in vain. */
static inline bool cli_node_is_out_of_reach(const struct cli_node *n)
{
    return n->indirect && !n->controller_only && n->result != -ENOTCONN;
}
/* What this leader reports in s->refusing or s->waiting. NULL if that is stale, or if followers
 * that are down explain it. */
const Kvorum__StatusStall *cli_node_stall(const struct cli_cluster *c, const struct cli_node *n,
                                          bool refusing);
/* Whether the node has responded with only its id and state, because this user may see no more. */
static inline bool cli_node_denies(const struct cli_node *n)
{
    return n->status != NULL && n->status->denied != NULL;
}
/* Whether the problems name the failed handshake with this node. */
static inline bool cli_refusal_is_problem(const struct cli_cluster *c, const struct cli_node *n)
{
    return n->refusal != NULL && !n->foreign && c->verdict != CLI_HEALTHY;
}
/* Why a node has not responded: "refused", "timed out", … */
const char *cli_node_down_reason(const struct cli_node *n);
/* What a broker that responded advertises for the listener that was asked. NULL if unknown. */
const Kvorum__StatusEndpoint *cli_node_advertised(const struct cli_node *n);
/* Whether the node is up and takes part in the quorum: the controller reaches it, and it has the
 * voter's data directory. */
bool cli_node_votes(const struct cli_node *n);
/* "running", "DOWN", "fenced", "out of space", … */
const char *cli_node_state(const struct cli_node *n);
/* "controller", its Raft role, or "-" when it is down. */
const char *cli_node_role(const struct cli_cluster *c, const struct cli_node *n);
/* What tells two pictures apart, without ages and counters. */
void cli_cluster_key(const struct cli_cluster *c, FILE *key);
/* A picture for cli_show: gather, print as args wants it, and write the key. */
typedef void cli_cluster_print_fn(const struct cli_args *args, const struct cli_cluster *c);
int cli_cluster_render(const struct cli_args *args, FILE *key, cli_cluster_print_fn *json,
                       cli_cluster_print_fn *table);

/* ---- identity.c: responses from several clusters, duplicate node ids ---- */

bool cli_same_process(const Kvorum__StatusResponse *a, const Kvorum__StatusResponse *b);
/* True only if the responses prove it. */
bool cli_clusters_differ(const Kvorum__StatusResponse *a, const Kvorum__StatusResponse *b);
/* Group c->responses into clusters, and show the one with most addresses in the bootstrap list. */
void cli_identity_select(struct cli_cluster *c);
/* Append a sentence per conflict. */
void cli_identity_problems(const struct cli_cluster *c, json_t *list);
/* A new array of the responses that are not shown. */
json_t *cli_identity_json(const struct cli_cluster *c);

/* ---- reach.c: which nodes cannot be reached, by whom and why ---- */

/* Set unreachable, address_of and failure in c->nodes, whose roles and presence must be known. */
void cli_reach_mark(struct cli_cluster *c);
/* Append a sentence for each node that these concern. */
void cli_reach_problems(const struct cli_cluster *c, json_t *list);
/* Append a sentence for each broker that only this command cannot reach, and for a way to them. */
void cli_reach_warnings(const struct cli_cluster *c, json_t *list);
/* For each broker that responded at another address than it advertises, connect to the advertised
 * one, and append a warning if that fails. Blocks for at most 0.1 s; silence is no failure. */
void cli_reach_check_advertised(const struct cli_cluster *c, json_t *warnings);

/* ---- hanging.c: transactions that no coordinator will end ---- */

/* Set c->hanging to the suspects. One may just have ended between two nodes' responses. */
void cli_hanging_suspect(struct cli_cluster *c);
/* Keep the suspects that are suspects in a later gathering too. */
void cli_hanging_confirm(struct cli_cluster *c, const struct cli_cluster *later);
bool cli_hanging_includes(const struct cli_cluster *c, const Kvorum__StatusTransaction *t);
/* Append a sentence for each of the first few. */
void cli_hanging_problems(const struct cli_cluster *c, json_t *list);

/* ---- notices.c: disks, limits and risky settings ---- */

/* Append text, unless it is empty, with control characters replaced. Leaves text released. */
void cli_sentence_add(json_t *list, struct kb_buf *text);
/* Sentences name the user's topics before these. */
static inline bool cli_topic_is_internal(const char *name)
{
    return strncmp(name, "__", 2) == 0;
}
/* Whether the node reports a problem, or has recently refused ordinary requests at a limit. */
bool cli_node_has_problem(const Kvorum__StatusResponse *s);
/* Less than 15 % of the node's fullest volume is free. */
bool cli_disk_is_almost_full(const Kvorum__StatusResponse *s);
/* One of its bootstrap servers responds but cannot be part of its cluster. */
bool cli_node_refuses_server(const Kvorum__StatusResponse *s);
/* Append a sentence for a full disk and for each such problem, limit or server. */
void cli_node_problems(const Kvorum__StatusResponse *s, json_t *list);
/* A new array of sentences that do not affect the verdict. Those of cli_reach_warnings are first.
 */
json_t *cli_cluster_warnings(const struct cli_cluster *c);

/* ---- words.c: what is wrong, in sentences -----------------------------------------------------
 */

/* Why metadata changes are stopped, what still works, what to start. Appended to ret, without NUL.
 */
void cli_words_no_quorum(const struct cli_cluster *c, struct kb_buf *ret);
/* An array of sentences: conflicts, disks, limits, the quorum, partitions without leader,
 * partitions that refuse writes, hanging transactions. */
json_t *cli_words_problems(const struct cli_cluster *c);

/* Verdict, controller and counts. */
json_t *cli_cluster_json(const struct cli_cluster *c);
/* A new object with what `kvorum status -o json` prints. */
json_t *cli_status_json(const struct cli_cluster *c);
/* Why a node has no status, in a few words. */
const char *cli_node_absence_text(const struct cli_node *n);

#endif
