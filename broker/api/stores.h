#ifndef API_STORES_H
#define API_STORES_H

/* A broker tries a listener's new key store and trust store before it passes the change of their
 * configs on to the controller. */

#include "broker/node/request/client.h"
#include "coordinator/metadata/config/store_configs.h"

/* why is NULL if the stores would be used, or else a sentence without secrets. Borrowed. */
typedef void api_stores_checked_fn(void *arg, const char *why);

/* The process implements this, because it owns the TLS contexts. */
struct api_store_checker {
    /* Loads a TLS listener's stores with these dynamic values, which it copies. fn runs in a later
     * event, unless the result is passed to cancel first. */
    void *(*check)(void *owner, const char *listener, const struct meta_store_values *values,
                   api_stores_checked_fn *fn, void *arg);
    void (*cancel)(void *check);
    void *owner; /* outlives the node */
};
/* Copies checker. Without one, changes of stores are refused. */
void api_stores_attach(struct node *n, const struct api_store_checker *checker);

/* For node_api.handle_locally of AlterConfigs and IncrementalAlterConfigs. */
bool api_check_stores(struct node_request *rq);

#endif
