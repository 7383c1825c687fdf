#ifndef FEATURES_TIER_PURGE_H
#define FEATURES_TIER_PURGE_H

/* Lists a prefix of the bucket page by page, and deletes the keys that its owner calls garbage. */

#include "broker/node/task/calls.h"

enum { NODE_PURGE_DELETES_MAX = 8 };

enum node_purge_verdict {
    NODE_PURGE_KEEP,
    NODE_PURGE_DELETE, /* asked again if the deletion has had to wait for the claim */
    NODE_PURGE_WAIT,   /* asked again at a later tick */
    NODE_PURGE_STOP,
};

/* Borrowed for the callback. */
struct node_purge_result {
    const char *why, *key; /* NULL unless a request for that key or prefix has failed */
    bool stopped;
    uint64_t listed;
};

struct node_purge_options {
    const char *prefix; /* copied */
    bool claims;   /* the cluster's folder, between listing a page and deleting from it (15.18) */
    bool parallel; /* otherwise it deletes one key at a time, in the order of the listing */
    /* With it, failed requests are repeated and count in the parent's retry. Otherwise the first
     * one ends the purge. */
    const struct node_retry_policy *retry_policy;
    uint64_t *deleted; /* a counter to increase; may be NULL */
    enum node_purge_verdict (*judge)(struct node_task *parent, const char *key);
    void (*done)(struct node_task *parent, const struct node_purge_result *result);
};
/* Starts a child task. */
void node_purge(struct node_task *parent, const struct node_purge_options *options);

#endif
