/* kvorum cert check: whether stores would work, and whether the hosts serve them. */
#include <openssl/ssl.h>

#include "broker/cli/setup/ca.h"
#include "broker/cli/setup/findings.h"
#include "broker/cli/setup/setup.h"
#include "broker/cli/setup/stores.h"
#include "broker/tls/certificate.h"
#include "broker/tls/context.h"

constexpr int64_t DAY_MS = 86400000;
#define INSTALL "Copy the host's folder to it, and install it."

enum { CA_WARNING_DAYS = SETUP_CERTIFICATE_DAYS };

static int64_t days_until(int64_t expiry_ms)
{
    return (expiry_ms - cli_wall_ms()) / DAY_MS;
}

static void add_validity(json_t *findings, const char *check, SSL_CTX *context, const char *remedy,
                         const char *more)
{
    int64_t expiry_ms = tls_context_expiry_ms(context);
    int64_t days = days_until(expiry_ms);
    setup_finding_add(findings, check, days < TLS_EXPIRY_WARNING_DAYS ? SETUP_WARNING : SETUP_OK,
                      remedy, "valid until %.10s (%" PRId64 " day%s)%s", CLI_TIME_TEXT(expiry_ms),
                      days, CLI_PLURAL(days), more);
}

static void check_files(const struct cli_args *args, json_t *findings)
{
    char *why = NULL;
    const char *name = args->operands[0];
    SSL_CTX *context = setup_stores_load(name, args->operands[1], &why);
    if (context != NULL)
        why = setup_stores_check(context, args->operands_count > 2 ? args->operands[2] : NULL, -1);
    if (why != NULL)
        setup_finding_add(findings, name, SETUP_FAILED, NULL, "%s", why);
    else
        add_validity(findings, name, context, "Renew it.", "");
    SSL_CTX_free(context);
    (void)kb_free(why);
}

static void check_served(const struct cli_args *args, const struct setup_cluster *s, size_t index,
                         SSL_CTX *context, const char *renew, json_t *findings)
{
    const char *host = setup_host(s, index);
    char *why = NULL;
    X509 *served = setup_stores_served(s, index, args->timeout_ms, &why);
    if (served == NULL)
        setup_finding_add(findings, host, SETUP_UNKNOWN,
                          "Start the node. To check only the files, add --files-only.",
                          "the files are valid, but what the host serves is unknown: %s", why);
    else if (X509_cmp(served, SSL_CTX_get0_certificate(context)) != 0)
        setup_finding_add(findings, host, SETUP_FAILED,
                          INSTALL " If you have done that, see: kvorum status",
                          "it serves another certificate than its folder has, valid until %.10s",
                          CLI_TIME_TEXT(tls_certificate_expiry_ms(served)));
    else
        add_validity(findings, host, context, renew, ", and the host serves it");
    X509_free(served);
    (void)kb_free(why);
}

static void check_host(const struct cli_args *args, const struct setup_cluster *s, size_t index,
                       json_t *findings)
{
    const char *host = setup_host(s, index);
    char *why = NULL;
    char *folder = setup_host_path(s, index, "");
    char *renew =
        setup_exists(s->dir, "ca.key")
            ? kb_asprintf("Run: %s", KW_COMMAND("kvorum cert renew --dir %s", s->dir))
            : kb_strdup("Put a node.pem from your CA into the folder, or restore ca.key.");
    folder[strlen(folder) - 1] = '\0';
    SSL_CTX *context = setup_stores_load_folder(folder, &why);
    if (context != NULL)
        why = setup_stores_check(context, host, (int32_t)index + 1);
    if (why != NULL)
        setup_finding_add(findings, host, SETUP_FAILED, renew, "%s", why);
    else if (args->setup.files_only)
        add_validity(findings, host, context, renew, "");
    else
        check_served(args, s, index, context, renew, findings);
    SSL_CTX_free(context);
    (void)kb_free(renew);
    (void)kb_free(folder);
    (void)kb_free(why);
}

/* A host without a folder counts as removed, unless it still serves the certificate of its node. */
static void check_host_without_folder(const struct cli_args *args, const struct setup_cluster *s,
                                      size_t index, json_t *findings)
{
    const char *host = setup_host(s, index);
    char *why = NULL;
    X509 *served = setup_stores_served(s, index, args->timeout_ms, &why);
    if (served != NULL && tls_certificate_binding(served, (int32_t)index + 1) == TLS_THIS_NODE)
        setup_finding_add(
            findings, host, SETUP_FAILED,
            "Restore its folder from your copy, or stop the node if it has left.",
            "it has no folder, so no renewal replaces its certificate, which is valid until %.10s",
            CLI_TIME_TEXT(tls_certificate_expiry_ms(served)));
    X509_free(served);
    (void)kb_free(why);
}

static void check_ca(const struct setup_cluster *s, json_t *findings)
{
    struct setup_ca ca = {0};
    char *remedy = NULL;
    /* The CA's key may be kept elsewhere, or another CA may issue the certificates. */
    if (!setup_exists(s->dir, "ca.key")) {
        if (setup_exists(s->dir, "ca.pem"))
            (void)setup_ca_load_trust(&ca, s->dir);
    } else if (!setup_ca_load(&ca, s->dir)) {
        setup_finding_add(findings, "CA", SETUP_FAILED, "Restore both files from your copy.",
                          "ca.key and ca.pem cannot be used");
    } else if (setup_ca_has_previous(&ca)) {
        remedy = kb_asprintf("When all hosts serve their new certificates, run: %s",
                             KW_COMMAND("kvorum cert renew --drop-old-ca --dir %s", s->dir));
        setup_finding_add(findings, "CA", SETUP_WARNING, remedy, "the old CA is still trusted");
    } else {
        int64_t expiry_ms = tls_certificate_expiry_ms(ca.signer.certificate);
        remedy = kb_asprintf("Replace it: %s",
                             KW_COMMAND("kvorum cert renew --new-ca --dir %s", s->dir));
        setup_finding_add(findings, "CA",
                          days_until(expiry_ms) < CA_WARNING_DAYS ? SETUP_WARNING : SETUP_OK,
                          remedy, "valid until %.10s", CLI_TIME_TEXT(expiry_ms));
    }
    if (ca.trusted != NULL)
        setup_ca_check_for_clients(&ca, s->dir, findings);
    (void)kb_free(remedy);
    setup_ca_release(&ca);
}

static bool check_cluster(const struct cli_args *args, json_t *findings)
{
    struct setup_cluster s;
    setup_cluster_init(&s, args);
    bool ok = setup_cluster_load(&s);
    if (ok)
        check_ca(&s, findings);
    for (size_t i = 0; ok && i < setup_hosts_count(&s); i++) {
        if (setup_has_folder(&s, i))
            check_host(args, &s, i, findings);
        else if (!args->setup.files_only)
            check_host_without_folder(args, &s, i, findings);
    }
    if (ok && !setup_has_any_folder(&s))
        setup_finding_add(findings, "hosts", SETUP_FAILED, "Restore them from your copy.",
                          "%s/hosts has no folder of a host", s.dir);
    setup_cluster_release(&s);
    return ok;
}

int cli_cert_check(const struct cli_args *args)
{
    if (args->operands_count == 1 || (args->operands_count > 0 && args->setup.dir != NULL)) {
        cli_error("give either a key store and a trust store, or the directory of kvorum init with "
                  "--dir");
        return CLI_USAGE;
    }
    json_auto_t *findings = json_array();
    int r = CLI_OK;
    if (args->operands_count > 0)
        check_files(args, findings);
    else if (!check_cluster(args, findings))
        r = CLI_USAGE;
    if (r == CLI_OK)
        setup_findings_print(args, findings);
    if (setup_findings_count(findings, SETUP_FAILED) > 0 ||
        setup_findings_count(findings, SETUP_UNKNOWN) > 0)
        r = CLI_UNHEALTHY;
    return r;
}
