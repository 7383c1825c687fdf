/* PKCS12 as Java reads it. PKCS12_parse would hide which certificates are trusted entries, and it
 * allows only one key and one password. */
#include "broker/tls/private.h"

#define TRUSTED_ENTRY_OID "2.16.840.1.113894.746875.1.1" /* the attribute that keytool sets */
#define CORRUPT "the PKCS12 store is corrupt"

enum { MAC_ITERATIONS_MAX = 10000000 }; /* a corrupt count could take hours */

struct reader {
    struct tls_store *store;
    const char *password; /* PKCS12 tells NULL from the empty password */
    bool verified;        /* the MAC matches the password */
    bool locked;          /* the store has a password, but none is set */
    bool has_key;
    const char *key_error; /* why the first key is unreadable */
};

static bool is_trusted_entry(const PKCS12_SAFEBAG *bag)
{
    ASN1_OBJECT *oid = OBJ_txt2obj(TRUSTED_ENTRY_OID, 1);
    bool found = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), oid, -1) >= 0;
    ASN1_OBJECT_free(oid);
    return found;
}

static const char *read_certificate(struct tls_store *s, const PKCS12_SAFEBAG *bag)
{
    STACK_OF(X509) **list = &s->unmarked;
    if (PKCS12_SAFEBAG_get_bag_nid(bag) != NID_x509Certificate)
        return NULL;
    if (is_trusted_entry(bag))
        list = &s->trusted;
    else if (PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != NULL)
        list = &s->own;
    return tls_store_add_certificate(s, list, PKCS12_SAFEBAG_get1_cert(bag));
}

static PKCS8_PRIV_KEY_INFO *decrypt_key(const struct reader *r, const PKCS12_SAFEBAG *bag)
{
    const char *own = r->store->key_password;
    PKCS8_PRIV_KEY_INFO *info = own != NULL ? PKCS12_decrypt_skey(bag, own, -1) : NULL;
    return info != NULL || r->locked ? info : PKCS12_decrypt_skey(bag, r->password, -1);
}

static void read_key(struct reader *r, const PKCS12_SAFEBAG *bag)
{
    const PKCS8_PRIV_KEY_INFO *info = PKCS12_SAFEBAG_get0_p8inf(bag);
    PKCS8_PRIV_KEY_INFO *decrypted = NULL;
    r->has_key = true;
    if (!tls_store_tries_key(r->store))
        return;
    if (info == NULL) {
        decrypted = decrypt_key(r, bag);
        if (decrypted == NULL && tls_store_enable_old_ciphers(r->store))
            decrypted = decrypt_key(r, bag);
        info = decrypted;
    }
    EVP_PKEY *key = info != NULL ? EVP_PKCS82PKEY(info) : NULL;
    if (key != NULL)
        (void)tls_store_add_key(r->store, key);
    else if (r->store->keys_count == 0)
        r->key_error = info == NULL ? tls_store_undecryptable_key(r->store)
                                    : "the private key is corrupt";
    PKCS8_PRIV_KEY_INFO_free(decrypted);
}

/* NOLINTNEXTLINE(misc-no-recursion): OpenSSL's parser limits the nesting */
static const char *read_bags(struct reader *r, const STACK_OF(PKCS12_SAFEBAG) * bags)
{
    const char *why = NULL;
    for (int i = 0; why == NULL && i < sk_PKCS12_SAFEBAG_num(bags); i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(bags, i);
        int kind = PKCS12_SAFEBAG_get_nid(bag);
        if (kind == NID_certBag)
            why = read_certificate(r->store, bag);
        else if (kind == NID_keyBag || kind == NID_pkcs8ShroudedKeyBag)
            read_key(r, bag);
        else if (kind == NID_safeContentsBag)
            why = read_bags(r, PKCS12_SAFEBAG_get0_safes(bag));
    }
    return why;
}

static const char *read_safe(struct reader *r, PKCS7 *safe)
{
    STACK_OF(PKCS12_SAFEBAG) *bags = NULL;
    const char *why = CORRUPT;
    if (PKCS7_type_is_data(safe)) {
        bags = PKCS12_unpack_p7data(safe);
    } else if (!PKCS7_type_is_encrypted(safe)) {
        return NULL;
    } else if (r->locked) {
        r->store->needs_password = true;
        return r->store->wants_key ? "it is encrypted. Set ssl.keystore.password"
                                   : "it is encrypted. Set ssl.truststore.password";
    } else {
        bags = PKCS12_unpack_p7encdata(safe, r->password, -1);
        if (bags == NULL && tls_store_enable_old_ciphers(r->store))
            bags = PKCS12_unpack_p7encdata(safe, r->password, -1);
        why = r->verified ? "it uses an unsupported cipher. Install OpenSSL's legacy provider, or "
                            "convert it with keytool -importkeystore"
                          : tls_store_wrong_password(r->store);
    }
    if (bags != NULL)
        why = read_bags(r, bags);
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return why;
}

static const char *check_mac(struct reader *r, PKCS12 *p12)
{
    const ASN1_INTEGER *iterations = NULL;
    if (PKCS12_mac_present(p12) != 1)
        return NULL;
    PKCS12_get0_mac(NULL, NULL, NULL, &iterations, p12);
    if ((unsigned long)ASN1_INTEGER_get(iterations) > MAC_ITERATIONS_MAX)
        return CORRUPT;
    r->verified = PKCS12_verify_mac(p12, r->password, r->password != NULL ? -1 : 0) == 1;
    if (r->password != NULL)
        return r->verified ? NULL : tls_store_wrong_password(r->store);
    if (!r->verified) {
        r->password = "";
        r->verified = PKCS12_verify_mac(p12, "", 0) == 1;
    }
    r->locked = !r->verified;
    return NULL;
}

const char *tls_store_add_pkcs12(struct tls_store *s, PKCS12 *p12)
{
    struct reader r = {.store = s, .password = s->password};
    const char *why = check_mac(&r, p12);
    if (why != NULL)
        return why;
    STACK_OF(PKCS7) *safes = PKCS12_unpack_authsafes(p12);
    why = safes == NULL ? CORRUPT : NULL;
    for (int i = 0; why == NULL && i < sk_PKCS7_num(safes); i++)
        why = read_safe(&r, sk_PKCS7_value(safes, i));
    sk_PKCS7_pop_free(safes, PKCS7_free);
    /* Where nothing ties a certificate to the key, the key's own comes first. */
    if (why == NULL && r.has_key && s->own == NULL && sk_X509_num(s->unmarked) > 0)
        why = tls_store_add_certificate(s, &s->own, sk_X509_shift(s->unmarked));
    return why != NULL ? why : r.key_error;
}
