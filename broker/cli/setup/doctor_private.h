#ifndef CLI_SETUP_DOCTOR_PRIVATE_H
#define CLI_SETUP_DOCTOR_PRIVATE_H

/* What the checks of `kvorum doctor` share. They follow deploy/docs/production.md. */

#include "broker/admin/client/client.h"
#include "broker/admin/report/cluster.h"
#include "broker/cli/setup/findings.h"

struct doctor_node {
    const struct cli_node *node;
    const Kvorum__StatusResponse *status;                      /* NULL: it has not told its state */
    const struct kw_describe_configs_response_result *configs; /* NULL: nor its settings */
    bool admits_anonymous;     /* the node treats this command as User:ANONYMOUS */
    enum setup_result metrics; /* set by doctor_check_access */
};

struct doctor {
    struct cli_client *client;
    struct kb_arena *arena;
    struct cli_cluster cluster;
    struct doctor_node *nodes; /* the cluster's nodes that have an id */
    size_t nodes_count;
    json_t *findings;
};

/* The value, which is empty if the key is not set. Its data is NULL if it is unknown. */
struct kw_str doctor_config(const struct kw_describe_configs_response_result *configs,
                            const char *key);
/* SETUP_OK if the key has this value, ignoring case. */
enum setup_result doctor_config_is(const struct doctor_node *n, const char *key, const char *value);

/* A check that each node must pass. A node that cannot be judged is never counted as passing. */
struct doctor_rule {
    const char *check;
    enum setup_result (*judge)(const struct doctor_node *n);
    bool brokers_only;
    const char *ok;    /* a sentence about all nodes */
    const char *wrong; /* one that " on node 1, 2" can follow */
    const char *remedy;
};
void doctor_apply(struct doctor *d, const struct doctor_rule *rule);

/* Names the first few of many things. Zero-initialise, and release the buffer. */
struct doctor_list {
    struct kb_buf text;
    size_t count;
};
void doctor_list_add(struct doctor_list *l, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* "a, b and 3 more". Call it once, when the list is complete and not empty. */
const char *doctor_list_text(struct doctor_list *l);

/* Scrapes the node. SETUP_UNKNOWN if this command cannot reach its port or log in there. */
enum setup_result doctor_scrape(const struct doctor *d, const struct doctor_node *n);

void doctor_check_access(struct doctor *d);
void doctor_check_data(struct doctor *d);

#endif
