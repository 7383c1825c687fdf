/* kvorum cert renew and cert issue. They change only the directory of kvorum init. */
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "broker/admin/util/files.h"
#include "broker/cli/setup/ca.h"
#include "broker/cli/setup/first_users.h"
#include "broker/cli/setup/setup.h"
#include "broker/cli/setup/stores.h"
#include "broker/tls/chain.h"
#include "broker/tls/context.h"

enum { COMMON_NAME_BYTES_MAX = 64, APPLE_DAYS_MAX = 825 };

struct renewal {
    const struct cli_args *args;
    struct setup_cluster cluster;
    struct setup_ca ca;
    struct setup_output output;
    bool issues; /* new certificates for the nodes */
};

static int days_of(const struct cli_args *args)
{
    return args->setup.days > 0 ? (int)args->setup.days : SETUP_CERTIFICATE_DAYS;
}

/* ---- the files ---- */

/* The other lines may be the operator's. */
static bool update_admin_file(struct renewal *r)
{
    if (!setup_exists(r->cluster.dir, "admin.properties"))
        return true;
    char *path = kb_asprintf("%s/admin.properties", r->cluster.dir);
    char *text = cli_read_text(path);
    const char *line = text != NULL ? strstr(text, "\n" SETUP_TRUST_KEY "=") : NULL;
    bool ok = text != NULL;
    if (line != NULL) {
        struct kb_buf *to = setup_output_add(&r->output, SETUP_SECRET | SETUP_REPLACE,
                                             "admin.properties");
        kb_buf_append(to, text, (size_t)(++line - text));
        setup_ca_format_property(&r->ca, to);
        kb_buf_append_str(to, line + strcspn(line, "\r\n"));
    }
    (void)kb_free(text);
    (void)kb_free(path);
    return ok;
}

/* Every renewal writes all copies of the trust, so it also completes an interrupted change. */
static bool add_files(struct renewal *r)
{
    const struct setup_cluster *s = &r->cluster;
    struct setup_output *o = &r->output;
    setup_ca_format_trust(&r->ca, setup_output_add(o, SETUP_REPLACE, "ca.pem"));
    if (r->args->setup.new_ca)
        setup_ca_format_key(&r->ca, setup_output_add(o, SETUP_SECRET | SETUP_REPLACE, "ca.key"));
    if (setup_exists(s->dir, "client"))
        setup_ca_format_trust(&r->ca, setup_output_add(o, SETUP_REPLACE, "client/ca.pem"));
    if (setup_exists(s->dir, "monitoring"))
        setup_ca_format_trust(&r->ca, setup_output_add(o, SETUP_REPLACE, "monitoring/ca.pem"));
    for (size_t i = 0; i < setup_hosts_count(s); i++) {
        if (!setup_has_folder(s, i))
            continue;
        setup_ca_format_trust(&r->ca, setup_output_add(o, SETUP_REPLACE, "hosts/%s/ca.pem",
                                                       setup_folder_of(s, i).text));
        if (r->issues)
            setup_ca_issue_node(&r->ca, s, i, days_of(r->args), SETUP_REPLACE, o);
        if (setup_first_users_are_stale(s, i) && !setup_first_users_renew(s, i, o))
            return false;
    }
    if (r->args->setup.alt_names != NULL)
        setup_cluster_format(s, setup_output_add(o, SETUP_REPLACE, SETUP_CLUSTER_FILE));
    return update_admin_file(r);
}

/* ---- guards ---- */

static bool is_issued_by_any(const STACK_OF(X509) * cas, X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        if (tls_has_signed(sk_X509_value(cas, i), certificate))
            return true;
    }
    return false;
}

/* NULL if the key store cannot be loaded. */
static X509 *certificate_in_folder(const struct renewal *r, size_t index)
{
    char *why = NULL;
    char *path = setup_host_path(&r->cluster, index, "node.pem");
    SSL_CTX *context = tls_context_new(&(struct tls_settings){.keystore_location = path},
                                       TLS_SERVER, &why);
    X509 *certificate = context != NULL ? X509_dup(SSL_CTX_get0_certificate(context)) : NULL;
    SSL_CTX_free(context);
    (void)kb_free(path);
    (void)kb_free(why);
    return certificate;
}

/* A key store that cannot be loaded is of no use to anyone, and is replaced. */
static bool replaces_only_own(const struct renewal *r)
{
    bool ok = true;
    for (size_t i = 0; ok && !r->args->force && i < setup_hosts_count(&r->cluster); i++) {
        char *path = setup_host_path(&r->cluster, i, "node.pem");
        X509 *certificate = certificate_in_folder(r, i);
        ok = certificate == NULL || is_issued_by_any(r->ca.trusted, certificate);
        if (!ok)
            cli_error("another CA has issued %s. Renew it there, or add --force to replace it",
                      path);
        X509_free(certificate);
        (void)kb_free(path);
    }
    return ok;
}

/* NULL, or why the host may still need the old CA, in a new string. */
static char *need_of_old_ca(const struct renewal *r, size_t index)
{
    X509 *signer = r->ca.signer.certificate;
    X509 *own = certificate_in_folder(r, index);
    bool is_renewed = own == NULL || tls_has_signed(signer, own);
    X509_free(own);
    if (!is_renewed)
        return kb_asprintf("its folder has no certificate of the new CA yet. Run: %s",
                           KW_COMMAND("kvorum cert renew --dir %s", r->cluster.dir));
    char *why = NULL;
    X509 *served = setup_stores_served(&r->cluster, index, r->args->timeout_ms, &why);
    bool is_old = served != NULL && !tls_has_signed(signer, served);
    /* A host without a folder has left, unless it still serves a certificate. */
    if (!setup_has_folder(&r->cluster, index)) {
        why = kb_free(why);
        if (is_old && is_issued_by_any(r->ca.trusted, served))
            why = kb_strdup("it serves a certificate of the old CA, but has no folder. Restore "
                            "that, or stop the node if it has left");
    } else if (is_old) {
        why = kb_strdup("it serves a certificate of another CA. Install its folder");
    }
    X509_free(served);
    return why;
}

/* A host with a certificate of the old CA could no longer connect to the others. */
static bool all_serve_new_ca(const struct renewal *r)
{
    bool ok = true;
    for (size_t i = 0; i < setup_hosts_count(&r->cluster); i++) {
        char *why = need_of_old_ca(r, i);
        if (why != NULL)
            cli_error("%s: %s", setup_host(&r->cluster, i), why);
        ok = ok && why == NULL;
        (void)kb_free(why);
    }
    if (!ok)
        cli_error("the old CA stays until every host serves a certificate of the new one. If you "
                  "know that all do, add --force");
    return ok;
}

/* --new-ca writes ca.key.old, ca.pem and ca.key in this order. If it stops before the last, ca.pem
 * looks as in a change, but the CA that signs is still the old one. */
static bool was_interrupted(const struct renewal *r)
{
    struct kb_buf key = {0};
    struct kb_buf old = {0};
    char *path = kb_asprintf("%s/ca.key.old", r->cluster.dir);
    setup_ca_format_key(&r->ca, &key);
    bool same = tls_read_file(path, &old) == NULL && old.size == key.size &&
                memcmp(old.data, key.data, key.size) == 0;
    tls_wipe(&key);
    tls_wipe(&old);
    (void)kb_free(path);
    return same;
}

/* ---- the three kinds of renewal ---- */

static bool renew_nodes(struct renewal *r)
{
    r->issues = true;
    return setup_ca_load(&r->ca, r->cluster.dir) && setup_ca_can_issue(&r->ca, r->cluster.dir) &&
           replaces_only_own(r);
}

/* With a cross-certificate, the new certificates work at once, also with those who have not got
 * the new CA yet. Without one, they must wait for a second renewal. */
static bool change_ca(struct renewal *r)
{
    const char *dir = r->cluster.dir;
    bool has_key = setup_exists(dir, "ca.key");
    if (!(has_key ? setup_ca_load(&r->ca, dir) : setup_ca_load_trust(&r->ca, dir)) ||
        !replaces_only_own(r))
        return false;
    if (setup_ca_has_previous(&r->ca) && !was_interrupted(r)) {
        cli_error("the last change of the CA is not finished. Run: %s",
                  KW_COMMAND("kvorum cert renew --drop-old-ca --dir %s", dir));
        return false;
    }
    struct tls_identity old = r->ca.signer;
    if (has_key)
        setup_ca_format_key(
            &r->ca, setup_output_add(&r->output, SETUP_SECRET | SETUP_REPLACE, "ca.key.old"));
    bool expired = has_key && !tls_is_current(old.certificate);
    bool bridges = has_key && !expired && setup_ca_can_cross_sign(&r->ca);
    sk_X509_pop_free(r->ca.chain, X509_free);
    r->ca.chain = NULL;
    setup_ca_create(&r->ca);
    if (bridges) {
        X509 *cross = tls_authority_cross_sign(&old, r->ca.signer.certificate);
        setup_certificates_add(&r->ca.chain, cross);
        X509_free(cross);
    }
    r->issues = bridges || expired;
    tls_identity_release(&old);
    return true;
}

/* Removes the earlier CA from ca.pem. New certificates are issued too, because `cert check` can
 * only see by its certificate that a host has installed the new folder. */
static bool drop_old_ca(struct renewal *r)
{
    if (!setup_ca_load(&r->ca, r->cluster.dir))
        return false;
    if (!setup_ca_has_previous(&r->ca)) {
        cli_error("%s/ca.pem has no earlier CA of this cluster", r->cluster.dir);
        return false;
    }
    if (was_interrupted(r)) {
        cli_error("the change of the CA was interrupted, and ca.key is still the old key. Run: %s",
                  KW_COMMAND("kvorum cert renew --new-ca --dir %s", r->cluster.dir));
        return false;
    }
    if (!setup_ca_can_issue(&r->ca, r->cluster.dir) || !replaces_only_own(r) ||
        (!r->args->force && !all_serve_new_ca(r)))
        return false;
    r->issues = true;
    STACK_OF(X509) *kept = NULL;
    for (int i = 0; i < sk_X509_num(r->ca.trusted); i++) {
        if (!setup_ca_is_previous(&r->ca, sk_X509_value(r->ca.trusted, i)))
            setup_certificates_add(&kept, sk_X509_value(r->ca.trusted, i));
    }
    sk_X509_pop_free(r->ca.trusted, X509_free);
    r->ca.trusted = kept;
    return true;
}

static void report(const struct renewal *r)
{
    const struct cli_args *args = r->args;
    const char *dir = r->cluster.dir;
    char *text = kb_asprintf("%s in %s",
                             args->setup.drop_old_ca
                                 ? "new certificates, and trust stores without the old CA"
                             : !r->issues         ? "trust stores with a new CA"
                             : args->setup.new_ca ? "a new CA and new certificates"
                                                  : "new certificates",
                             dir);
    bool advises = setup_output_report(&r->output, args, "write", "wrote", text);
    (void)kb_free(text);
    if (!advises)
        return;
    cli_say(args, "Copy each folder of %s/hosts to its host, and install it. No node restarts.",
            dir);
    for (size_t i = 0; i < setup_hosts_count(&r->cluster); i++) {
        if (!setup_has_folder(&r->cluster, i))
            cli_say(args, "%s has no folder, so it counts as removed and got nothing.",
                    setup_host(&r->cluster, i));
    }
    if (args->setup.new_ca || args->setup.drop_old_ca)
        cli_say(args, "Give %s/ca.pem to the clients and to Prometheus.", dir);
    if (args->setup.new_ca && !r->issues)
        cli_say(args, "The old CA cannot sign the new one. Only when all have that file, run: %s",
                KW_COMMAND("kvorum cert renew --dir %s", dir));
    else if (args->setup.new_ca)
        cli_say(args, "Then run: %s", KW_COMMAND("kvorum cert renew --drop-old-ca --dir %s", dir));
    else if (r->issues)
        cli_say(args, "Then run: %s", KW_COMMAND("kvorum cert check --dir %s", dir));
}

static bool read_options(struct renewal *r)
{
    const struct cli_setup_options *o = &r->args->setup;
    if (o->drop_old_ca && o->new_ca) {
        cli_error("--new-ca and --drop-old-ca are two steps. Install the folders between them");
        return false;
    }
    if (!setup_cluster_load(&r->cluster))
        return false;
    if (!setup_has_any_folder(&r->cluster)) {
        cli_error("%s/hosts has no folder of a host. Restore them from your copy", r->cluster.dir);
        return false;
    }
    return o->alt_names == NULL || (json_array_clear(r->cluster.alt_names) == 0 &&
                                    setup_names_add(r->cluster.alt_names, o->alt_names, false));
}

int cli_cert_renew(const struct cli_args *args)
{
    struct renewal r = {.args = args};
    bool (*prepare)(struct renewal *) = args->setup.drop_old_ca ? drop_old_ca
                                        : args->setup.new_ca    ? change_ca
                                                                : renew_nodes;
    setup_cluster_init(&r.cluster, args);
    r.output.dir = r.cluster.dir;
    int code = read_options(&r) ? CLI_OK : CLI_USAGE;
    if (code == CLI_OK)
        code = prepare(&r) && add_files(&r) ? setup_output_write(&r.output, args) : CLI_FAILED;
    if (code == CLI_OK)
        report(&r);
    if (code == CLI_OK && r.issues && days_of(args) > APPLE_DAYS_MAX)
        cli_error("warning: Safari cannot open the console with a certificate of over %d days",
                  APPLE_DAYS_MAX);
    setup_output_release(&r.output);
    setup_ca_release(&r.ca);
    setup_cluster_release(&r.cluster);
    return code;
}

/* ---- clients ---- */

int cli_cert_issue(const struct cli_args *args)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                  "._@-";
    const char *name = args->operands[0];
    size_t size = strlen(name);
    if (size == 0 || size > COMMON_NAME_BYTES_MAX || strspn(name, allowed) < size ||
        name[0] == '.') {
        cli_error("\"%s\" is not a client's name. Use up to %d letters, digits, '.', '_', '@' and "
                  "'-'",
                  name, COMMON_NAME_BYTES_MAX);
        return CLI_USAGE;
    }
    struct setup_cluster s;
    struct setup_ca ca = {0};
    setup_cluster_init(&s, args);
    struct setup_output o = {.dir = s.dir};
    int r = setup_cluster_load(&s) ? CLI_OK : CLI_USAGE;
    if (r == CLI_OK && !(setup_ca_load(&ca, s.dir) && setup_ca_can_issue(&ca, s.dir)))
        r = CLI_FAILED;
    if (r == CLI_OK) {
        unsigned flags = SETUP_SECRET | (args->force ? SETUP_REPLACE : 0);
        setup_ca_issue(&ca, &(struct tls_request){name, -1, .days = days_of(args)},
                       setup_output_add(&o, flags, "users/%s.pem", name));
        r = setup_output_write(&o, args);
    }
    if (r == CLI_OK && setup_output_report(&o, args, "write", "wrote", o.files[0].path))
        cli_say(args, "Without ssl.principal.mapping.rules, its principal is User:CN=%s.", name);
    setup_output_release(&o);
    setup_ca_release(&ca);
    setup_cluster_release(&s);
    return r;
}
