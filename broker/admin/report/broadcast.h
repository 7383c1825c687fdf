#ifndef CLI_BROADCAST_H
#define CLI_BROADCAST_H

#include "broker/admin/report/client_text.h"

/* One request to every broker, for lists of which each coordinator has a part. */
struct cli_broadcast {
    const char *things; /* for messages: "groups" */
    struct cli_request request;
    /* Results, in the arena: one per broker. A response may be NULL. */
    struct cli_request *calls;
    size_t count;
};

/* Refreshes the metadata and retries while a coordinator loads. Returns CLI_OK, or prints the error
 * and returns the exit code; the responses that did arrive are then still in b->calls. */
int cli_broadcast(struct cli_client *c, struct kb_arena *arena, struct cli_broadcast *b);

#endif
