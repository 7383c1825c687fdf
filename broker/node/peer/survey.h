#ifndef NODE_PEER_SURVEY_H
#define NODE_PEER_SURVEY_H

/* Probes several addresses at once on behalf of a stopped node, with its TLS settings. A probe
 * needs no SASL login, and leaves no state in the node that responds (probe.h). */

#include "broker/node/base/config.h"
#include "proto/base/env.h"
#include "proto/cluster/peer.pb-c.h"

struct node_survey;

struct node_survey_result {
    int32_t expected_id; /* -1 = unknown */
    char *host;
    uint16_t port;
    bool voter;
    const Kvorum__PeerHello *hello; /* NULL = no valid response */
    bool accepted; /* without one: a process is listening, but could not be probed */
    enum kb_close_reason reason;
};

/* config must outlive the survey, and have a controller listener. */
struct node_survey *node_survey_new(struct kb_env *env, const struct node_config *config);
/* Only before the start. An address that is added again is probed once. */
void node_survey_add(struct node_survey *s, int32_t id, const char *host, uint16_t port,
                     bool voter);
/* done runs once, in a later event, when all connections have closed. */
void node_survey_start(struct node_survey *s, void (*done)(void *arg), void *arg);
size_t node_survey_count(const struct node_survey *s);
/* Valid until the survey is freed. */
const struct node_survey_result *node_survey_at(const struct node_survey *s, size_t i);
/* Legal unless it runs, or if the env delivers no more events. NULL accepted; returns NULL. */
struct node_survey *node_survey_free(struct node_survey *s);

#endif
