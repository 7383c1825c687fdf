#include "broker/tls/chain.h"

#include <openssl/err.h>

#include "proto/base/assert.h"

enum { CHAIN_LENGTH_MAX = 16 };

bool tls_has_signed(X509 *issuer, X509 *certificate)
{
    if (X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(certificate)) != 0)
        return false;
    (void)ERR_set_mark(); /* a handshake would take a mismatch for its own error */
    bool verified = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
    (void)ERR_pop_to_mark();
    return verified;
}

bool tls_is_current(const X509 *certificate)
{
    return X509_cmp_current_time(X509_get0_notBefore(certificate)) < 0 &&
           X509_cmp_current_time(X509_get0_notAfter(certificate)) > 0;
}

static void push(STACK_OF(X509) * chain, X509 *certificate)
{
    int count = sk_X509_push(chain, certificate);
    KB_ASSERT(count > 0);
}

/* The earlier certificate stays, unless only the later one is current. */
static X509 *better(X509 *earlier, X509 *later)
{
    return earlier == NULL || (!tls_is_current(earlier) && tls_is_current(later)) ? later : earlier;
}

static X509 *find_own(const STACK_OF(X509) * list, const EVP_PKEY *key, X509 *best)
{
    for (int i = 0; i < sk_X509_num(list); i++) {
        if (X509_check_private_key(sk_X509_value(list, i), key) == 1)
            best = better(best, sk_X509_value(list, i));
    }
    return best;
}

static X509 *find_issuer(const STACK_OF(X509) * list, X509 *certificate, X509 *best)
{
    for (int i = 0; i < sk_X509_num(list); i++) {
        if (tls_has_signed(sk_X509_value(list, i), certificate))
            best = better(best, sk_X509_value(list, i));
    }
    return best;
}

/* A store may list its certificates in any order, and hold unrelated or outdated ones. */
static void add_issuers(const struct tls_store *store, STACK_OF(X509) * chain)
{
    X509 *last = sk_X509_value(chain, 0);
    while (sk_X509_num(chain) < CHAIN_LENGTH_MAX && !tls_has_signed(last, last)) {
        X509 *issuer = find_issuer(store->own, last, find_issuer(store->unmarked, last, NULL));
        X509 *entry = find_issuer(store->trusted, last, NULL);
        if (entry != NULL && tls_is_current(entry))
            issuer = better(issuer, entry);
        if (issuer == NULL || sk_X509_find(chain, issuer) >= 0)
            return;
        push(chain, issuer);
        last = issuer;
    }
}

STACK_OF(X509) * tls_chain_of(const struct tls_store *store, const struct tls_key *key)
{
    X509 *own = find_own(key->chain, key->key, NULL);
    /* Java sends a JKS entry as it is. One without any issuer is completed from the store. */
    if (sk_X509_num(key->chain) > 1 && own == sk_X509_value(key->chain, 0))
        return sk_X509_dup(key->chain);
    own = find_own(store->unmarked, key->key, find_own(store->own, key->key, own));
    if (own == NULL)
        own = find_own(store->trusted, key->key, NULL);
    if (own == NULL)
        return NULL;
    STACK_OF(X509) *chain = sk_X509_new_null();
    push(chain, own);
    add_issuers(store, chain);
    return chain;
}
