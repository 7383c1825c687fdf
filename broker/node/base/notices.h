#ifndef NODE_BASE_NOTICES_H
#define NODE_BASE_NOTICES_H

/* Conditions that last until something ends them and that an operator must see: `kvorum status`,
 * `kvorum health` and the console show each as "node N: TEXT". Any layer may set one. Setting one
 * logs nothing, so the caller logs its own event. */

#include <stdbool.h>

#include "proto/cluster/status.h"

struct node;

enum { NODE_NOTICES_MAX = KC_STATUS_NOTICES_MAX }; /* of each severity; more are dropped */

enum node_notice_severity {
    NODE_NOTICE_WARNING,
    NODE_NOTICE_PROBLEM, /* the cluster is not HEALTHY */
};

struct node_notice {
    char *key;  /* what it is about, such as "certificate:CLIENT" */
    char *text; /* sentences that name the condition and the remedy */
    enum node_notice_severity severity;
    struct node_notice *next;
};

/* Add the notice with this key, or replace it. The strings are copied. Returns true if the notice
 * is new or its text changed, which is when to log it. */
bool node_notice_set(struct node *n, const char *key, enum node_notice_severity severity,
                     const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Returns whether there was one. */
bool node_notice_clear(struct node *n, const char *key);
void node_notices_free(struct node *n);

#endif
