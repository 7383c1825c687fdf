#include "proto/client/keys.h"

#include "proto/client/settings.h"

#define OAUTH_PACKAGE "org.apache.kafka.common.security.oauthbearer."

const char *const kcl_keys[] = {
    "security.protocol",
    "ssl.endpoint.identification.algorithm",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.key.location",
    "ssl.key.password",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.certificates",
    "ssl.enabled.protocols",
    "ssl.cipher.suites",
    "sasl.mechanism",
    "sasl.jaas.config",
    "sasl.username",
    "sasl.password",
    KCL_TOKEN_KEY,
    KCL_TOKEN_URL_KEY,
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.header.urlencode",
    "sasl.kerberos.service.name",
    /* Without effect. */
    "ssl.*store.type",
    "ssl.protocol",
    "ssl.client.auth",
    "ssl.*manager.algorithm",
    "ssl.secure.random.implementation",
    "sasl.kerberos.*",
    "sasl.login.refresh.*",
    "sasl.login.*.ms",
    "sasl.oauthbearer.*.claim.name",
    "sasl.oauthbearer.method",
    NULL,
};

/* What these do is built in. */
static const char *const known_classes[] = {
    OAUTH_PACKAGE "OAuthBearerLoginCallbackHandler",
    OAUTH_PACKAGE "secured.OAuthBearerLoginCallbackHandler",
    OAUTH_PACKAGE "DefaultJwtRetriever",
    OAUTH_PACKAGE "ClientCredentialsJwtRetriever",
    OAUTH_PACKAGE "FileJwtRetriever",
};

const struct kcl_alias kcl_aliases[] = {
    {"ssl.ca.location", "ssl.truststore.location", "ssl.truststore.certificates"},
    {"ssl.ca.pem", "ssl.truststore.certificates", "ssl.truststore.location"},
    {"ssl.certificate.location", "ssl.keystore.location", "ssl.keystore.certificate.chain"},
    {"ssl.certificate.pem", "ssl.keystore.certificate.chain", "ssl.keystore.location"},
    {"ssl.key.pem", "ssl.keystore.key", "ssl.key.location"},
    {"sasl.mechanisms", "sasl.mechanism"},
    {"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"},
    {"sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret"},
    {NULL},
};

static bool matches(const char *pattern, const char *key)
{
    size_t head = strcspn(pattern, "*");
    if (pattern[head] == '\0')
        return strcmp(pattern, key) == 0;
    const char *tail = pattern + head + 1;
    return strlen(key) >= head + strlen(tail) && strncmp(pattern, key, head) == 0 &&
           strcmp(key + strlen(key) - strlen(tail), tail) == 0;
}

bool kcl_key_is_known(const char *key, const char *value)
{
    bool known = false;
    if (matches("*.class", key)) {
        for (size_t i = 0; i < sizeof(known_classes) / sizeof(known_classes[0]); i++)
            known |= strcmp(value, known_classes[i]) == 0;
        return known;
    }
    for (const char *const *pattern = kcl_keys; *pattern != NULL; pattern++)
        known |= matches(*pattern, key);
    for (const struct kcl_alias *a = kcl_aliases; a->name != NULL; a++)
        known |= strcmp(a->name, key) == 0;
    return known;
}

const char *kcl_key_without_prefix(const char *key)
{
    for (const char *at = key; *at != '\0'; at++) {
        struct kb_view rest = kb_view_of(at, strnlen(at, strlen("security.")));
        if ((at == key || at[-1] == '.') &&
            (ks_skip_prefix(&rest, "security.") || ks_skip_prefix(&rest, "ssl.") ||
             ks_skip_prefix(&rest, "sasl.")))
            return at;
    }
    return NULL;
}
