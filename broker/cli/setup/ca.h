#ifndef CLI_SETUP_CA_H
#define CLI_SETUP_CA_H

/* A cluster's CA, and the files that depend on it.
 *
 *   ca.key   its key and, after a change of the CA, its cross-certificate from the previous one
 *   ca.pem   what everyone trusts: its certificate and, during a change, the previous one's
 *
 * Functions that return a bool print why it is false. */

#include "broker/cli/setup/cluster.h"
#include "broker/cli/setup/output.h"
#include "broker/tls/authority.h"
#include "broker/tls/store.h"

enum { SETUP_CA_DAYS = 3650, SETUP_CERTIFICATE_DAYS = 365 };

/* Owns everything. Zero-initialise, and release also after a failure. */
struct setup_ca {
    struct tls_identity signer; /* zeroed if only the trust was loaded */
    STACK_OF(X509) * trusted;
    STACK_OF(X509) * chain; /* what follows an issued certificate in its key store */
};
void setup_ca_create(struct setup_ca *ca);
/* Reads ca.pem. */
bool setup_ca_load_trust(struct setup_ca *ca, const char *dir);
/* Reads both files. */
bool setup_ca_load(struct setup_ca *ca, const char *dir);
/* Whether what it issues now would be valid. */
bool setup_ca_can_issue(const struct setup_ca *ca, const char *dir);
void setup_ca_release(struct setup_ca *ca);
/* Takes a reference. */
void setup_certificates_add(STACK_OF(X509) * *list, X509 *certificate);
/* Whether this entry of `trusted` is an earlier CA of the cluster, rather than the present one or
 * one that the operator has added for clients. */
bool setup_ca_is_previous(const struct setup_ca *ca, X509 *entry);
bool setup_ca_has_previous(const struct setup_ca *ca);
/* Whether the path lengths of the signer and its issuers allow another CA below it. */
bool setup_ca_can_cross_sign(const struct setup_ca *ca);
/* Adds a warning for each reason why some clients would refuse the nodes' certificates. The CA need
 * not have its signing key. */
void setup_ca_check_for_clients(const struct setup_ca *ca, const char *dir, json_t *findings);

void setup_ca_format_key(const struct setup_ca *ca, struct kb_buf *to);
void setup_ca_format_trust(const struct setup_ca *ca, struct kb_buf *to);
/* The line of a client's properties that holds the trust, without a line break. */
#define SETUP_TRUST_KEY "ssl.truststore.certificates"
void setup_ca_format_property(const struct setup_ca *ca, struct kb_buf *to);
/* A key store with a new key. */
void setup_ca_issue(const struct setup_ca *ca, const struct tls_request *request,
                    struct kb_buf *to);
/* Adds node.pem for the host. flags are for setup_output_add. */
void setup_ca_issue_node(const struct setup_ca *ca, const struct setup_cluster *s, size_t index,
                         int days, unsigned flags, struct setup_output *o);

#endif
