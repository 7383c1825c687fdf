#ifndef CLI_SETUP_STORES_H
#define CLI_SETUP_STORES_H

/* What a node would make of a key store and a trust store, and what a running host serves. Errors
 * are new sentences without a period. */

#include <openssl/types.h>
#include <stdint.h>

#include "broker/cli/setup/cluster.h"

/* A context as for links between nodes, or NULL and an error. */
SSL_CTX *setup_stores_load(const char *keystore, const char *truststore, char **ret_why);
/* The same for node.pem and ca.pem in a folder. */
SSL_CTX *setup_stores_load_folder(const char *folder, char **ret_why);
/* NULL, or why these stores would not work. host may be NULL, and node_id -1. */
char *setup_stores_check(SSL_CTX *context, const char *host, int32_t node_id);
/* The certificate that the host serves to clients or, if it has no such listener, to other nodes.
 * It is not verified. NULL and an error after at most timeout_ms for each step. */
X509 *setup_stores_served(const struct setup_cluster *s, size_t index, int64_t timeout_ms,
                          char **ret_why);

#endif
