#ifndef CLI_SECURITY_PRIVATE_H
#define CLI_SECURITY_PRIVATE_H

#include "broker/admin/client/security.h"
#include "broker/admin/util/util.h"
#include "broker/kerberos/initiator.h"
#include "broker/tls/context.h"
#include "proto/client/settings.h"

struct cli_security {
    struct kcl_settings settings;
    SSL_CTX *tls;
    bool verify_host;
    struct kb_buf introduction; /* empty: none */
    uint64_t token_renew_ms;
};

/* Renew KCL_TOKEN_KEY from its file or provider if that is due, which blocks. Returns NULL, or the
 * problem in a new string. */
char *cli_security_renew_token(struct cli_security *s);

/* kerberos.c */
/* Whether the settings are those of Kerberos, which is the default mechanism of Kafka's clients. */
bool cli_security_suggests_kerberos(const struct cli_security *s);
/* Returns NULL, or the problem in a new string. */
char *cli_security_check_kerberos(const struct cli_security *s);
/* kerb_initiator_start for the broker on this host. */
struct kerb_initiator *cli_security_start_kerberos(const struct cli_security *s, const char *host,
                                                   struct kb_buf *to, char **ret_why);

#endif
