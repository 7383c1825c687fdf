#ifndef SRV_RENEWAL_H
#define SRV_RENEWAL_H

/* Reloads the stores of all of a node's listeners together, so that a changed file enters service
 * on all listeners that share it, or on none. */

#include "broker/server/store_load.h"

/* One listener's part. */
struct srv_renewal {
    struct srv_store_load load; /* initialized by the caller; it has the result */
    struct tls_digests in_use;
    bool forced;      /* load even if the files are those in use */
    bool independent; /* no other listener's refusal holds it back */

    struct tls_digests tried; /* a result */
};

/* Runs in a job. Afterwards each load has a context, an error, or neither if nothing has changed.
 * Returns false if a file changed meanwhile. The results must then be discarded. */
bool srv_renewal_run(struct srv_renewal *parts, size_t count);

#endif
