#ifndef KS_JWKS_H
#define KS_JWKS_H

/* A set of public signing keys (RFC 7517), and the signatures they verify (RFC 7518, RFC 8037). */

#include "proto/base/bytes.h"

enum { KS_JWKS_BYTES_MAX = 1 << 20 };

struct ks_jwks;
/* Keys of unknown types, for encryption or too short are left out, so the set may be empty. If the
 * document is invalid: NULL, and *ret_why is a static phrase. */
struct ks_jwks *ks_jwks_parse(struct kb_view json, const char **ret_why);
struct ks_jwks *ks_jwks_free(struct ks_jwks *set);
/* Accepts NULL. */
bool ks_jwks_is_empty(const struct ks_jwks *set);
#define KS_JWKS_EMPTY                                                                              \
    "it has no signing key of type RSA (2048 to 8192 bits), P-256, P-384, P-521 or Ed25519"

/* What a token's header says about its key: kid, x5t and x5t#S256. Each may be NULL. */
struct ks_key_names {
    const char *id;
    const char *sha1;
    const char *sha256;
};
enum ks_signature { KS_SIGNATURE_VALID, KS_SIGNATURE_INVALID, KS_NO_KEY, KS_BAD_ALGORITHM };
/* set may be NULL. Only asymmetric algorithms are known, each for one type of key. */
enum ks_signature ks_jwks_verify(const struct ks_jwks *set, const char *algorithm,
                                 const struct ks_key_names *names, struct kb_view content,
                                 struct kb_view signature);

#endif
