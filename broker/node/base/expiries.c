#include "broker/node/base/expiries.h"

#include "broker/node/base/state.h"

void node_expiry_set(struct node *n, int32_t node_id, const char *listener, int64_t expiry_ms)
{
    struct node_expiry **at = &n->expiries;
    while (*at != NULL && ((*at)->node_id != node_id || strcmp((*at)->listener, listener) != 0))
        at = &(*at)->next;
    if (*at == NULL)
        *at = kb_new(struct node_expiry);
    **at = (struct node_expiry){node_id, listener, expiry_ms, (*at)->next};
}

void node_expiries_free(struct node *n)
{
    while (n->expiries != NULL) {
        struct node_expiry *first = n->expiries;
        n->expiries = first->next;
        (void)kb_free(first);
    }
}
