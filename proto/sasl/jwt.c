#include "proto/sasl/jwt.h"

#include <jansson.h>

#include "proto/sasl/roles.h"

/* The header is parsed before anything is verified. This leaves room for a certificate chain. */
enum { HEADER_BYTES_MAX = 16 << 10 };
#define SECONDS_MAX 1e14 /* keeps sums of milliseconds far from overflow */
#define MALFORMED "The token is not a well-formed JWT"

void ks_jwt_policy_release(struct ks_jwt_policy *p)
{
    (void)ks_jwks_free(p->keys);
    (void)kb_free(p->issuer);
    (void)kb_free(p->audiences);
    (void)kb_free(p->subject_claim);
    (void)kb_free(p->roles_claim);
    *p = (struct ks_jwt_policy){0};
}

/* NULL if it is malformed. Strings contain no NUL, because jansson refuses that. */
static json_t *decode(struct kb_view part)
{
    struct kb_buf text = {0};
    json_t *value = NULL;
    if (kb_base64_decode(KB_BASE64_URL, part, &text))
        value = json_loadb((const char *)text.data, text.size,
                           JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    kb_buf_release(&text);
    return value;
}

static const char *text_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

static bool read_time(const json_t *claim, int64_t *ret_ms)
{
    double seconds = json_number_value(claim);
    if (!json_is_number(claim) || seconds < 0 || seconds > SECONDS_MAX)
        return false;
    *ret_ms = (int64_t)(seconds * 1000);
    return true;
}

static bool is_listed(const char *list, const json_t *name)
{
    struct kb_view rest = kb_view_str(list);
    while (json_is_string(name) && rest.size > 0) {
        if (kb_view_equal(ks_next_field(&rest, ','), kb_view_str(json_string_value(name))))
            return true;
    }
    return false;
}

static bool is_for_us(const struct ks_jwt_policy *p, const json_t *audience)
{
    if (p->audiences == NULL)
        return audience == NULL || p->any_audience;
    for (size_t i = 0; i < json_array_size(audience); i++) {
        if (is_listed(p->audiences, json_array_get(audience, i)))
            return true;
    }
    return is_listed(p->audiences, audience);
}

static const char *check_claims(const struct ks_jwt_policy *p, const json_t *claims,
                                int64_t wall_ms, struct ks_jwt_result *ret)
{
    const char *subject = text_of(claims, p->subject_claim != NULL ? p->subject_claim : "sub");
    const char *issuer = text_of(claims, "iss");
    const json_t *not_before = json_object_get(claims, "nbf");
    int64_t at_ms = 0;
    if (!json_is_object(claims))
        return MALFORMED;
    if (subject == NULL || !ks_name_copy(kb_view_str(subject), ret->subject))
        return "The token has no valid user name in the claim that sasl.oauthbearer.sub.claim.name "
               "names";
    if (!read_time(json_object_get(claims, "exp"), &at_ms))
        return "The token has no valid expiry time";
    ret->expires_wall_ms = at_ms + p->clock_skew_ms;
    if (wall_ms >= ret->expires_wall_ms)
        return "The token has expired";
    if (not_before != NULL &&
        (!read_time(not_before, &at_ms) || wall_ms < at_ms - p->clock_skew_ms))
        return "The token is not valid yet";
    if (p->issuer != NULL && (issuer == NULL || strcmp(issuer, p->issuer) != 0))
        return "The token's issuer is not sasl.oauthbearer.expected.issuer";
    if (!is_for_us(p, json_object_get(claims, "aud")))
        return "The token's audience is not in sasl.oauthbearer.expected.audience";
    return p->roles_claim != NULL ? ks_roles_read(claims, p->roles_claim, &ret->roles) : NULL;
}

static enum ks_signature check_signature(const struct ks_jwt_policy *p, const json_t *header,
                                         struct kb_view content, struct kb_view encoded)
{
    struct kb_buf signature = {0};
    enum ks_signature result = KS_SIGNATURE_INVALID;
    const char *algorithm = text_of(header, "alg");
    const struct ks_key_names names = {text_of(header, "kid"), text_of(header, "x5t"),
                                       text_of(header, "x5t#S256")};
    if (algorithm == NULL)
        return KS_BAD_ALGORITHM;
    if (p->allow_unsigned && strcmp(algorithm, "none") == 0 && encoded.size == 0)
        return KS_SIGNATURE_VALID;
    if (kb_base64_decode(KB_BASE64_URL, encoded, &signature))
        result = ks_jwks_verify(p->keys, algorithm, &names, content, ks_view(&signature));
    kb_buf_release(&signature);
    return result;
}

enum ks_step ks_jwt_verify(const struct ks_jwt_policy *p, struct kb_view token, int64_t wall_ms,
                           struct ks_jwt_result *ret)
{
    static const char *const problems[] = {
        [KS_SIGNATURE_INVALID] = "The token's signature is invalid",
        [KS_NO_KEY] = "The token's signing key is not at sasl.oauthbearer.jwks.endpoint.url",
        [KS_BAD_ALGORITHM] = "The token must be signed with RSA, ECDSA or Ed25519",
    };
    struct kb_view rest = token;
    struct kb_view head = ks_next_field(&rest, '.');
    struct kb_view payload = ks_next_field(&rest, '.');
    enum ks_signature signature = KS_SIGNATURE_INVALID;
    *ret = (struct ks_jwt_result){.why = MALFORMED};
    if (rest.data == NULL || head.size > HEADER_BYTES_MAX)
        return KS_REFUSED;
    json_t *header = decode(head);
    /* "crit" lists extensions that a reader must understand, and none is known here. */
    if (header != NULL && json_object_get(header, "crit") == NULL) {
        struct kb_view content = kb_view_of(token.data, head.size + 1 + payload.size);
        signature = check_signature(p, header, content, rest);
        ret->why = problems[signature];
    }
    json_decref(header);
    if (signature != KS_SIGNATURE_VALID)
        return signature == KS_NO_KEY ? KS_UNKNOWN_KEY : KS_REFUSED;
    json_t *claims = decode(payload);
    ret->why = check_claims(p, claims, wall_ms, ret);
    json_decref(claims);
    return ret->why == NULL ? KS_ACCEPTED : KS_REFUSED;
}
