/* The Kerberos settings of a client: the options of Java's Krb5LoginModule, or else the ticket
 * cache of kinit. */
#include <errno.h>
#include <unistd.h>

#include "broker/admin/client/security_private.h"

#define SERVICE "sasl.kerberos.service.name"

/* Not a client property, so only a JAAS entry sets these. */
#define OPTION "jaas."
#define HAS_ENTRY OPTION "module"

bool cli_security_take_kerberos(struct cli_security *s, const struct ks_jaas_entry *e)
{
    if (strcmp(e->module, ks_mechanism_login_module(KS_GSSAPI)) != 0)
        return false;
    bool keytab = ks_jaas_is_true(e, "useKeyTab") ||
                  (ks_jaas_option(e, "useKeyTab") == NULL && ks_jaas_keytab(e) != NULL);
    bool cache = !keytab || ks_jaas_is_true(e, "useTicketCache");
    cli_security_set(s, HAS_ENTRY, e->module);
    cli_security_set(s, OPTION "useKeyTab", keytab ? "true" : NULL);
    cli_security_set(s, OPTION "skipTicketCache", cache ? NULL : "true");
    cli_security_set(s, OPTION "keyTab", ks_jaas_keytab(e));
    cli_security_set(s, OPTION "ticketCache", ks_jaas_option(e, "ticketCache"));
    cli_security_set(s, OPTION "principal", ks_jaas_option(e, "principal"));
    cli_security_set(s, OPTION "serviceName", ks_jaas_option(e, "serviceName"));
    return true;
}

bool cli_security_suggests_kerberos(const struct cli_security *s)
{
    return kcl_settings_user(&s->settings) == NULL &&
           (cli_security_get(s, HAS_ENTRY) != NULL || cli_security_get(s, SERVICE) != NULL);
}

char *cli_security_check_kerberos(const struct cli_security *s)
{
    const char *service = cli_security_get(s, SERVICE);
    const char *in_entry = cli_security_get(s, OPTION "serviceName");
    const char *keytab = cli_security_get(s, OPTION "keyTab");
    /* Otherwise the command would run as whoever holds the ticket cache. */
    if (kcl_settings_user(&s->settings) != NULL)
        return kb_strdup(
            "GSSAPI (Kerberos) takes no user name or password. Run kinit, name a keytab "
            "in sasl.jaas.config, or choose another mechanism");
    if (service != NULL && in_entry != NULL && strcmp(service, in_entry) != 0)
        return kb_asprintf(SERVICE " is %s, but the JAAS entry has serviceName=%s. Remove one",
                           service, in_entry);
    if (cli_security_get(s, "sasl.kerberos.keytab") != NULL)
        return kb_strdup("sasl.kerberos.keytab is a property of librdkafka. Set keyTab and "
                         "principal in sasl.jaas.config instead");
    /* The library would only say that it has no credentials. */
    if (cli_security_get(s, OPTION "skipTicketCache") != NULL && keytab != NULL &&
        access(keytab, R_OK) != 0)
        return kb_asprintf("cannot read the keytab %s: %s", keytab, strerror(errno));
    return NULL;
}

struct kerb_initiator *cli_security_start_kerberos(const struct cli_security *s, const char *host,
                                                   struct kb_buf *to, char **ret_why)
{
    const struct kerb_identity identity = {
        .principal = cli_security_get(s, OPTION "principal"),
        .ticket_cache = cli_security_get(s, OPTION "ticketCache"),
        .keytab = cli_security_get(s, OPTION "keyTab"),
        .use_ticket_cache = cli_security_get(s, OPTION "skipTicketCache") == NULL,
        .use_keytab = cli_security_get(s, OPTION "useKeyTab") != NULL};
    const char *service = cli_security_get(s, SERVICE);
    if (service == NULL)
        service = cli_security_get(s, OPTION "serviceName");
    return kerb_initiator_start(&identity, service != NULL ? service : "kafka", host, to, ret_why);
}
