/* Any bytes as a JKS, PKCS12 or PEM store, as principal mapping rules, and as JVM options. There is
 * no store password, so no checksum stops the input. Subjects and principals must be free of
 * control characters. */
#include <ctype.h>

#include "broker/tls/certificate.h"
#include "broker/tls/chain.h"
#include "broker/tls/jvm.h"
#include "broker/tls/principal.h"
#include "proto/base/assert.h"
#include "tests/fuzz/input.h"

static void check_and_free(char *name)
{
    for (const char *at = name; at != NULL && *at != '\0'; at++)
        KB_ASSERT(!iscntrl((unsigned char)*at));
    (void)kb_free(name);
}

static void read_certificates(const STACK_OF(X509) * list)
{
    for (int i = 0; i < sk_X509_num(list); i++) {
        const X509 *certificate = sk_X509_value(list, i);
        check_and_free(tls_certificate_subject(certificate));
        (void)tls_certificate_binding(certificate, 1);
        (void)tls_certificate_expiry_ms(certificate);
    }
}

static void read_store(struct kb_view bytes, bool wants_key)
{
    struct tls_store store = {.key_password = "fuzzing", .wants_key = wants_key};
    (void)tls_store_add(&store, bytes);
    KB_ASSERT(wants_key || store.keys_count == 0);
    read_certificates(store.trusted);
    read_certificates(store.own);
    read_certificates(store.unmarked);
    for (size_t i = 0; i < store.keys_count; i++) {
        STACK_OF(X509) *chain = tls_chain_of(&store, &store.keys[i]);
        read_certificates(chain);
        sk_X509_free(chain);
    }
    tls_store_release(&store);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *why = NULL;
    char *text = kb_strndup((const char *)data, size);
    struct tls_rules *rules = tls_rules_parse(text, &why);
    KB_ASSERT((rules == NULL) != (why == NULL));
    if (rules != NULL)
        check_and_free(tls_rules_apply(rules, "CN=Zoë,OU=Apps,O=a\\,b"));
    (void)tls_rules_free(rules);
    (void)kb_free(tls_jvm_proxy(text, "https", "idp.example"));
    (void)kb_free(text);
    (void)kb_free(why);
    read_store(kb_view_of(data, size), true);
    read_store(kb_view_of(data, size), false);
    return 0;
}
