#ifndef NODE_TASK_RETRY_H
#define NODE_TASK_RETRY_H

/* The failures of one activity since its last success: when it may try again, why it has failed,
 * and when the operator is told. Every task has one. It has no timer, so it also works alone. */

#include <stdbool.h>
#include <stdint.h>

struct node;

struct node_retry_policy {
    /* The pause doubles with each failure. Without a maximum it stays the same. */
    uint32_t pause_ms, pause_ms_max;
    /* If set, the pause grows by this fraction of the time since the first failure instead. */
    uint32_t elapsed_divisor;
    /* A warning in `kvorum status`, once both thresholds are reached. The strings are static. */
    struct {
        const char *key;             /* NULL: there is none */
        const char *prefix, *suffix; /* around the error; may be NULL */
        unsigned after_failures;
        uint32_t after_ms;
    } notice;
};

/* Zero-initialize it. After node_retry_failed, reset it before it is freed. */
struct node_retry {
    unsigned failures;
    uint64_t since_ms; /* of the first one */
    uint64_t due_ms;   /* of the next attempt */
    char *error;       /* of the last one that had a text, or NULL */
    const char *notice_;
};

/* Counts a failure that needs no text. Returns the pause in ms. */
uint64_t node_retry_pause(struct node *n, struct node_retry *r, const struct node_retry_policy *p);
/* Counts a failure. Returns whether the notice is new or has changed, which is when to log it. */
bool node_retry_failed(struct node *n, struct node_retry *r, const struct node_retry_policy *p,
                       const char *format, ...) __attribute__((format(printf, 4, 5)));
/* After a success. Forgets the failures, and clears their notice. */
void node_retry_reset(struct node *n, struct node_retry *r);

/* Counts the outcome of an update at the controller, with the policy that all updates share.
 * Returns the pause in ms, which is 0 after a success. */
uint64_t node_retry_update(struct node *n, struct node_retry *r, bool succeeded);

/* The rest of the pause; 0 if the next attempt is due. */
uint64_t node_retry_wait_ms(const struct node *n, const struct node_retry *r);
bool node_retry_is_due(const struct node *n, const struct node_retry *r);
/* Whether it has been failing for at least so long. */
bool node_retry_has_lasted(const struct node *n, const struct node_retry *r, uint64_t duration_ms);

#endif
