/* Two lines: a JWKS and a token. They are also read as the JSON header and claims of an unsigned
 * token, because a mutation never has a valid signature. */
#include "proto/base/assert.h"
#include "proto/kafka/roles.h"
#include "proto/sasl/jwt.h"
#include "tests/fuzz/input.h"

enum { NOW_MS = 1000000 };

static bool accepts(const struct ks_jwt_policy *policy, struct kb_view token)
{
    struct ks_jwt_result result;
    bool accepted = ks_jwt_verify(policy, token, NOW_MS, &result) == KS_ACCEPTED;
    KB_ASSERT(accepted == (result.why == NULL));
    KB_ASSERT(!accepted || (result.subject[0] != '\0' && result.expires_wall_ms > NOW_MS));
    KB_ASSERT(accepted || result.roles == NULL);
    KB_ASSERT(strpbrk(result.received, "\"\n") == NULL);
    const char *rest = result.roles;
    for (struct kb_view role; kw_roles_next(&rest, &role);)
        KB_ASSERT(kw_is_role(role));
    (void)kb_free(result.roles);
    return accepted;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view second = kb_view_of(data, size);
    struct kb_view first = ks_next_field(&second, '\n');
    struct kb_buf token = {0};
    const char *why = NULL;
    struct ks_jwt_policy policy = {.keys = ks_jwks_parse(first, &why),
                                   .issuer = kb_strdup("idp"),
                                   .subject_claim = kb_strdup("email"),
                                   .fallback_claim = kb_strdup("sub"),
                                   .console_client = kb_strdup("console"),
                                   .roles_claim = kb_strdup("a.b.c"),
                                   .audiences = kb_strdup("a,kafka")};
    KB_ASSERT((policy.keys == NULL) == (why != NULL));
    bool accepted = accepts(&policy, second);
    KB_ASSERT(!accepted || policy.keys != NULL);

    kb_base64_encode(KB_BASE64_URL, first, &token);
    kb_buf_append_str(&token, ".");
    kb_base64_encode(KB_BASE64_URL, second, &token);
    kb_buf_append_str(&token, ".");
    accepted = accepts(&policy, ks_view(&token));
    KB_ASSERT(!accepted);
    policy.allow_unsigned = true;
    (void)accepts(&policy, ks_view(&token));
    kb_buf_release(&token);
    ks_jwt_policy_release(&policy);
    return 0;
}
