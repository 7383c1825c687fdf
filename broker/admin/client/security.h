#ifndef CLI_SECURITY_H
#define CLI_SECURITY_H

/* The TLS settings and credentials of one user. Clients on one thread may share them, and must be
 * released first. Nothing here reads the environment or prints. */

#include <stdint.h>

#include "proto/base/bytes.h"

struct cli_security;
struct ks_jaas_entry;

struct cli_security *cli_security_new(void);
struct cli_security *cli_security_free(struct cli_security *s);

/* Whether a client property is about security: security.*, ssl.* or sasl.*. */
bool cli_security_owns(const char *key);
/* The keys are those of proto/client/keys.h. The value is copied, and NULL removes it. Without
 * sasl.mechanism, a password is used with the best mechanism that the broker offers. */
void cli_security_set(struct cli_security *s, const char *key, const char *value);
/* NULL if the key is not set or empty. */
const char *cli_security_get(const struct cli_security *s, const char *key);
/* Copy the options of an entry of Krb5LoginModule. False if it is of another module. */
bool cli_security_take_kerberos(struct cli_security *s, const struct ks_jaas_entry *e);
/* Every connection sends this packed StatusRequest after its login, before any other request. The
 * bytes are copied. */
void cli_security_set_introduction(struct cli_security *s, struct kb_view request);
/* Check the settings, and load stores and tokens. Call it once, before the first use. Returns NULL,
 * or the problem in a new string that contains no secret. */
char *cli_security_finish(struct cli_security *s);
/* If only a key such as source.security.protocol asks for TLS or SASL, that key; else NULL. */
const char *cli_security_prefixed_protocol(const struct cli_security *s);

/* The rest accept NULL, which stands for plaintext. */
bool cli_security_has_tls(const struct cli_security *s);
bool cli_security_has_sasl(const struct cli_security *s);
/* The user name of a login with a password, or NULL. */
const char *cli_security_user(const struct cli_security *s);
/* Appends the password or token as the value of an Authorization header, and a NUL. Appends nothing
 * if there is neither. */
void cli_security_authorization(const struct cli_security *s, struct kb_buf *to);
/* How long a node may take to become ready for requests. */
uint64_t cli_security_node_timeout_ms(const struct cli_security *s);

#endif
