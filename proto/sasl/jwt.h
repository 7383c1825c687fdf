#ifndef KS_JWT_H
#define KS_JWT_H

/* Validation of JSON Web Tokens (RFC 7519). */

#include <jansson.h>

#include "proto/sasl/jwks.h"
#include "proto/sasl/mechanism.h"
#include "proto/sasl/text.h"

/* Zero-initialise to start; owns its members. */
struct ks_jwt_policy {
    struct ks_jwks *keys; /* NULL until they are loaded */
    char *issuer;         /* NULL = any */
    char *audiences;      /* separated by commas; NULL = tokens must name none */
    char *subject_claim;  /* NULL = "sub" */
    char *fallback_claim; /* for tokens without the subject claim; may be NULL */
    char *console_client; /* the audience of the console's ID tokens; NULL = it uses none */
    char *roles_claim;    /* NULL = tokens give no roles */
    int64_t clock_skew_ms;
    bool any_audience; /* if audiences is NULL, tokens may name any */
    bool allow_unsigned;
    bool allow_id_tokens; /* also from other clients than the console */
    bool allow_unverified_email;
};
void ks_jwt_policy_release(struct ks_jwt_policy *p);
/* The name of the claim that holds this token's user. */
const char *ks_jwt_user_claim(const struct ks_jwt_policy *p, const json_t *claims);

enum { KS_JWT_RECEIVED_BYTES = 320 };
struct ks_jwt_result {
    char subject[KS_NAME_BYTES_MAX + 1]; /* empty unless the signature is valid */
    int64_t expires_wall_ms;             /* including the clock skew */
    const char *why;                     /* static; NULL if the token is accepted */
    char *roles;       /* of an accepted token, as in proto/kafka/roles.h; the caller frees them */
    bool console_only; /* the caller must refuse the token unless the console presents it */
    /* If the issuer or audience is refused, a sentence with both that is safe to log. Else empty.
     */
    char received[KS_JWT_RECEIVED_BYTES];
};
/* KS_ACCEPTED, KS_REFUSED or KS_UNKNOWN_KEY. *ret is always written. */
enum ks_step ks_jwt_verify(const struct ks_jwt_policy *p, struct kb_view token, int64_t wall_ms,
                           struct ks_jwt_result *ret);

#endif
