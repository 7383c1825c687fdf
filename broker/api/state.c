#include "broker/api/internal.h"
#include "broker/api/unread.h"

static void state_free(struct node *n)
{
    if (n->api->fetch_sessions != NULL)
        api_fetch_sessions_free(n);
    if (n->api->producer_ids != NULL)
        api_producer_ids_free(n);
    if (n->api->telemetry != NULL)
        api_telemetry_free(n);
    if (n->api->unread != NULL)
        api_unread_free(n);
    api_creations_free(n->api->creations);
    (void)kb_free(n->api->store_checker);
    (void)kb_free(n->api->topic_refusals);
    n->api = kb_free(n->api);
}

struct api_state *api_state(struct node *n)
{
    if (n->api == NULL) {
        n->api = kb_new(struct api_state);
        n->api_free = state_free;
    }
    return n->api;
}
