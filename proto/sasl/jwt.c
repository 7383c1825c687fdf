#include "proto/sasl/jwt.h"

#include <stdio.h>

#include "proto/base/quote.h"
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
    (void)kb_free(p->fallback_claim);
    (void)kb_free(p->console_client);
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

static bool has_audience(const char *list, const json_t *audience)
{
    for (size_t i = 0; i < json_array_size(audience); i++) {
        if (is_listed(list, json_array_get(audience, i)))
            return true;
    }
    return is_listed(list, audience);
}

static bool is_for_us(const struct ks_jwt_policy *p, const json_t *audience)
{
    if (p->audiences == NULL)
        return audience == NULL || p->any_audience;
    return has_audience(p->audiences, audience);
}

/* OpenID Connect Core, 3.1.3.7. Another client may obtain a token with the console as its audience,
 * but azp then names that client. */
static bool is_id_token(const struct ks_jwt_policy *p, const json_t *claims)
{
    const json_t *party = json_object_get(claims, "azp");
    return p->console_client != NULL &&
           has_audience(p->console_client, json_object_get(claims, "aud")) &&
           (party == NULL || is_listed(p->console_client, party));
}

const char *ks_jwt_user_claim(const struct ks_jwt_policy *p, const json_t *claims)
{
    const char *name = p->subject_claim != NULL ? p->subject_claim : "sub";
    const json_t *value = json_object_get(claims, name);
    return p->fallback_claim != NULL && (value == NULL || json_is_null(value)) ? p->fallback_claim
                                                                               : name;
}

/* Many providers let users type any address. Access tokens often omit email_verified, and Cognito
 * sends it as text. */
static bool is_unverified_email(const json_t *claims, const char *user_claim, bool id_token)
{
    const json_t *verified = json_object_get(claims, "email_verified");
    bool by_email = strcmp(user_claim, "email") == 0;
    if (verified == NULL)
        return by_email && id_token;
    if (json_is_true(verified) || is_listed("true", verified))
        return false;
    return by_email || (id_token && json_equal(json_object_get(claims, user_claim),
                                               json_object_get(claims, "email")));
}

/* A string or a list of strings, escaped for the inside of a log line's quotes. */
static const char *show_claim(const json_t *claim, struct kb_quoted *to)
{
    struct kb_buf text = {0};
    kb_buf_printf(&text, "%s", json_is_string(claim) ? json_string_value(claim) : "");
    for (size_t i = 0; i < json_array_size(claim); i++) {
        const char *name = json_string_value(json_array_get(claim, i));
        kb_buf_printf(&text, "%s%s", i > 0 ? "," : "", name != NULL ? name : "?");
    }
    (void)kb_quote_into(to, (const char *)text.data, text.size);
    kb_buf_release(&text);
    to->text[1 + strcspn(to->text + 1, "\"")] = '\0';
    return to->text + 1;
}

static const char *refuse_parties(const json_t *claims, const char *why, struct ks_jwt_result *ret)
{
    struct kb_quoted issuer;
    struct kb_quoted audience;
    (void)snprintf(ret->received, sizeof(ret->received),
                   "It has the issuer '%.130s' and the audience '%.130s'",
                   show_claim(json_object_get(claims, "iss"), &issuer),
                   show_claim(json_object_get(claims, "aud"), &audience));
    return why;
}

static const char *check_claims(const struct ks_jwt_policy *p, const json_t *claims,
                                int64_t wall_ms, struct ks_jwt_result *ret)
{
    const char *user_claim = ks_jwt_user_claim(p, claims);
    const char *subject = text_of(claims, user_claim);
    const char *issuer = text_of(claims, "iss");
    const json_t *not_before = json_object_get(claims, "nbf");
    bool id_token = is_id_token(p, claims);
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
        return refuse_parties(claims, "The token's issuer is not sasl.oauthbearer.expected.issuer",
                              ret);
    if (!id_token && !is_for_us(p, json_object_get(claims, "aud")))
        return refuse_parties(
            claims, "The token's audience is not in sasl.oauthbearer.expected.audience", ret);
    if (!p->allow_unverified_email && is_unverified_email(claims, user_claim, id_token))
        return "The token's user name is an e-mail address that the provider has not verified";
    ret->console_only = id_token && !p->allow_id_tokens;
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
