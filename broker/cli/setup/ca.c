#include "broker/cli/setup/ca.h"

#include <openssl/x509v3.h>

#include "broker/cli/setup/findings.h"
#include "broker/tls/certificate.h"
#include "broker/tls/chain.h"
#include "proto/base/assert.h"

void setup_certificates_add(STACK_OF(X509) * *list, X509 *certificate)
{
    if (*list == NULL)
        *list = sk_X509_new_null();
    int added = X509_add_cert(*list, certificate, X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP);
    KB_ASSERT(added == 1);
}

void setup_ca_create(struct setup_ca *ca)
{
    ca->signer = tls_authority_new(SETUP_CA_DAYS);
    setup_certificates_add(&ca->trusted, ca->signer.certificate);
}

/* Adds the file's certificates to the list. */
static bool read_store(const char *dir, const char *name, struct tls_store *store,
                       STACK_OF(X509) * *list)
{
    struct kb_buf file = {0};
    char *path = kb_asprintf("%s/%s", dir, name);
    const char *why = tls_read_file(path, &file);
    if (why == NULL)
        why = tls_store_add(store, kb_view_of(file.data, file.size));
    if (why == NULL && store->wants_key && store->keys_count == 0)
        why = "it holds no private key";
    if (why == NULL && !store->wants_key && sk_X509_num(store->unmarked) <= 0)
        why = "it holds no certificate in PEM";
    if (why != NULL)
        cli_error("cannot load %s: %s", path, why);
    for (int i = 0; i < sk_X509_num(store->unmarked); i++)
        setup_certificates_add(list, sk_X509_value(store->unmarked, i));
    tls_wipe(&file);
    (void)kb_free(path);
    return why == NULL;
}

bool setup_ca_load_trust(struct setup_ca *ca, const char *dir)
{
    struct tls_store store = {0};
    bool ok = read_store(dir, "ca.pem", &store, &ca->trusted);
    tls_store_release(&store);
    return ok;
}

static bool find_signer(struct setup_ca *ca, EVP_PKEY *key, const char *dir)
{
    for (int i = 0; i < sk_X509_num(ca->trusted); i++) {
        X509 *entry = sk_X509_value(ca->trusted, i);
        if (X509_check_private_key(entry, key) != 1 || X509_check_ca(entry) == 0)
            continue;
        (void)X509_up_ref(entry);
        (void)EVP_PKEY_up_ref(key);
        ca->signer = (struct tls_identity){key, entry};
        if (!tls_has_signed(entry, entry)) /* an intermediate CA of the operator's own */
            setup_certificates_add(&ca->chain, entry);
        return true;
    }
    cli_error("%s/ca.pem has no CA certificate for the key in %s/ca.key", dir, dir);
    return false;
}

bool setup_ca_load(struct setup_ca *ca, const char *dir)
{
    struct tls_store store = {.wants_key = true};
    bool ok = setup_ca_load_trust(ca, dir) && read_store(dir, "ca.key", &store, &ca->chain) &&
              find_signer(ca, store.keys[0].key, dir);
    tls_store_release(&store);
    return ok;
}

bool setup_ca_can_issue(const struct setup_ca *ca, const char *dir)
{
    if (tls_is_current(ca->signer.certificate))
        return true;
    cli_error("the CA is not valid now. Check this machine's clock, or replace the CA: %s",
              KW_COMMAND("kvorum cert renew --new-ca --dir %s", dir));
    return false;
}

void setup_ca_release(struct setup_ca *ca)
{
    tls_identity_release(&ca->signer);
    sk_X509_pop_free(ca->trusted, X509_free);
    sk_X509_pop_free(ca->chain, X509_free);
    *ca = (struct setup_ca){0};
}

static bool has(const STACK_OF(X509) * list, const X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(list); i++) {
        if (X509_cmp(sk_X509_value(list, i), certificate) == 0)
            return true;
    }
    return false;
}

/* Returns the chain of a certificate: itself, its issuer, and so on, as far as ca.pem has them. The
 * caller frees it with sk_X509_free. */
static STACK_OF(X509) * path_of(const struct setup_ca *ca, X509 *certificate)
{
    STACK_OF(X509) *path = sk_X509_new_null();
    while (certificate != NULL) {
        int count = sk_X509_push(path, certificate);
        KB_ASSERT(count > 0);
        X509 *issued = certificate;
        certificate = NULL;
        for (int i = 0; certificate == NULL && i < sk_X509_num(ca->trusted); i++) {
            X509 *entry = sk_X509_value(ca->trusted, i);
            if (!has(path, entry) && tls_has_signed(entry, issued))
                certificate = entry;
        }
    }
    return path;
}

/* The root of an earlier intermediate CA counts as previous too, because the intermediate CA's key
 * stays valid while that root is trusted. */
bool setup_ca_is_previous(const struct setup_ca *ca, X509 *entry)
{
    if (ca->signer.key == NULL)
        return false;
    STACK_OF(X509) *present = path_of(ca, ca->signer.certificate);
    char *subject = tls_certificate_subject(entry);
    bool previous = strncmp(subject, "CN=" TLS_CA_NAME, strlen("CN=" TLS_CA_NAME)) == 0;
    for (int i = 0; !previous && i < sk_X509_num(ca->chain); i++) {
        STACK_OF(X509) *path = path_of(ca, sk_X509_value(ca->chain, i));
        previous = has(path, entry);
        sk_X509_free(path);
    }
    previous = previous && !has(present, entry);
    sk_X509_free(present);
    (void)kb_free(subject);
    return previous;
}

bool setup_ca_can_cross_sign(const struct setup_ca *ca)
{
    STACK_OF(X509) *path = path_of(ca, ca->signer.certificate);
    bool can = true;
    for (int i = 0; can && i < sk_X509_num(path); i++) {
        long below_max = X509_get_pathlen(sk_X509_value(path, i));
        can = below_max < 0 || below_max > i;
    }
    sk_X509_free(path);
    return can;
}

/* Kvorum's nodes, Java and Go accept any trusted certificate as the end of a chain. Clients that
 * use OpenSSL need a root. */
void setup_ca_check_for_clients(const struct setup_ca *ca, const char *dir, json_t *findings)
{
    bool signs = ca->signer.key != NULL;
    STACK_OF(X509) *path = signs ? path_of(ca, ca->signer.certificate) : sk_X509_dup(ca->trusted);
    bool has_root = false;
    bool is_constrained = false;
    for (int i = 0; i < sk_X509_num(path); i++) {
        X509 *entry = sk_X509_value(path, i);
        has_root = has_root || tls_has_signed(entry, entry);
        is_constrained = is_constrained ||
                         X509_get_ext_by_NID(entry, NID_name_constraints, -1) >= 0;
    }
    sk_X509_free(path);
    char *remedy = signs ? kb_asprintf("Append the CAs up to the root to %s/ca.pem, and run: %s",
                                       dir, KW_COMMAND("kvorum cert renew --dir %s", dir))
                         : kb_strdup("Append the CAs up to the root to every ca.pem.");
    if (!has_root)
        setup_finding_add(
            findings, "root CA", SETUP_WARNING, remedy,
            "ca.pem lacks the root of your CA, so kafkajs and librdkafka cannot connect");
    (void)kb_free(remedy);
    if (signs && is_constrained)
        setup_finding_add(findings, "constraints", SETUP_WARNING,
                          "For Go clients, let your CA issue the certificates without that URI.",
                          "your CA has name constraints, so Go clients refuse the URI " TLS_NODE_URI
                          "ID in the nodes' certificates");
}

bool setup_ca_has_previous(const struct setup_ca *ca)
{
    for (int i = 0; i < sk_X509_num(ca->trusted); i++) {
        if (setup_ca_is_previous(ca, sk_X509_value(ca->trusted, i)))
            return true;
    }
    return false;
}

static void format_all(const STACK_OF(X509) * list, struct kb_buf *to)
{
    for (int i = 0; i < sk_X509_num(list); i++)
        tls_certificate_append_pem(sk_X509_value(list, i), to);
}

void setup_ca_format_key(const struct setup_ca *ca, struct kb_buf *to)
{
    tls_key_append_pem(ca->signer.key, to);
    format_all(ca->chain, to);
}

void setup_ca_format_trust(const struct setup_ca *ca, struct kb_buf *to)
{
    format_all(ca->trusted, to);
}

void setup_ca_format_property(const struct setup_ca *ca, struct kb_buf *to)
{
    kb_buf_append_str(to, SETUP_TRUST_KEY "=");
    for (int i = 0; i < sk_X509_num(ca->trusted); i++) {
        /* Each certificate gets its own line, because Kafka's parser finds only the last of several
         * on one line. */
        kb_buf_append_str(to, i > 0 ? "\\n" : "");
        size_t start = to->size;
        tls_certificate_append_pem(sk_X509_value(ca->trusted, i), to);
        for (size_t k = start; k < to->size; k++)
            to->data[k] = to->data[k] == '\n' ? ' ' : to->data[k];
        to->size--;
    }
}

void setup_ca_issue(const struct setup_ca *ca, const struct tls_request *request, struct kb_buf *to)
{
    struct tls_identity issued = tls_authority_issue(&ca->signer, request);
    tls_key_append_pem(issued.key, to);
    tls_certificate_append_pem(issued.certificate, to);
    format_all(ca->chain, to);
    tls_identity_release(&issued);
}

void setup_ca_issue_node(const struct setup_ca *ca, const struct setup_cluster *s, size_t index,
                         int days, unsigned flags, struct setup_output *o)
{
    size_t count = 1 + json_array_size(s->alt_names);
    const char **hosts = kb_new_array(const char *, count);
    char *name = kb_asprintf("kvorum-%zu", index + 1);
    hosts[0] = setup_host(s, index);
    for (size_t i = 1; i < count; i++)
        hosts[i] = json_string_value(json_array_get(s->alt_names, i - 1));
    setup_ca_issue(ca, &(struct tls_request){name, (int32_t)index + 1, hosts, count, days},
                   setup_output_add(o, flags | SETUP_SECRET, "hosts/%s/node.pem",
                                    setup_folder_of(s, index).text));
    (void)kb_free(name);
    (void)kb_free((void *)hosts);
}
