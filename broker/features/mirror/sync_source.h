#ifndef FEATURES_MIRROR_SYNC_SOURCE_H
#define FEATURES_MIRROR_SYNC_SOURCE_H

/* The calls of a task to the source: those of a poll, a check or a step of verify. */

#include "broker/features/import/import.h"
#include "broker/features/mirror/source.h"

enum { SYNC_ANY_BROKER = -1 };

struct sync_client {
    struct mirror_source *source; /* outlives the task */
    uint32_t timeout_ms;          /* of a call; 0 = the default */
};

/* The request stays valid until fn runs. It must be valid in every version of the range. */
struct sync_request {
    int32_t broker_id; /* of the source, or SYNC_ANY_BROKER */
    int16_t api_key;
    int16_t version_min, version_max;
    const void *message;
};
typedef void sync_source_fn(struct node_task *t, void *arg, struct mirror_response *r);
void sync_ask_source(struct node_task *t, const struct sync_client *client,
                     struct sync_request request, sync_source_fn *fn, void *arg);
/* The response's message. After a failure NULL, and the task has the error. */
const void *sync_message(struct node_task *t, const struct mirror_response *r);
/* What a client is told of a failed call. NETWORK_EXCEPTION means that it may try again. */
enum kw_error sync_failure_code(enum mirror_result result);

/* Gives the task the error for a limit that it has exceeded. */
void sync_note_limit(struct node_task *t, enum node_task_limit limit);

#endif
