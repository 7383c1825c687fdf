#ifndef KS_JWKS_H
#define KS_JWKS_H

/* A set of public signing keys (RFC 7517), and the signatures they verify (RFC 7518, RFC 8037). */

#include "proto/base/bytes.h"

enum { KS_JWKS_BYTES_MAX = 1 << 20 };

struct ks_jwks;
/* Keys of unknown types, for encryption or too short are left out. If the document is invalid or no
 * key remains: NULL, and *ret_why is a static phrase. */
struct ks_jwks *ks_jwks_parse(struct kb_view json, const char **ret_why);
struct ks_jwks *ks_jwks_free(struct ks_jwks *set);

enum ks_signature { KS_SIGNATURE_VALID, KS_SIGNATURE_INVALID, KS_NO_KEY, KS_BAD_ALGORITHM };
/* set and key_id may be NULL. Only asymmetric algorithms are known, each for one type of key. */
enum ks_signature ks_jwks_verify(const struct ks_jwks *set, const char *algorithm,
                                 const char *key_id, struct kb_view content,
                                 struct kb_view signature);

#endif
