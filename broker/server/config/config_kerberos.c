/* GSSAPI on a listener: its keytab, its principal and the rules that name its users. */
#include <errno.h>

#include "broker/kerberos/acceptor.h"
#include "broker/server/config/sasl_private.h"

#define SERVICE "sasl.kerberos.service.name"

static const struct ks_jaas_entry *find_entry(const struct srv_jaas *j)
{
    const struct ks_jaas_entry *e = srv_jaas_next(j, NULL);
    while (e != NULL && strcmp(e->module, ks_mechanism_login_module(KS_GSSAPI)) != 0)
        e = srv_jaas_next(j, e);
    return e;
}

static void report_no_entry(const struct srv_sasl_scope *s, const char *protocol)
{
    const char *name = s->listener->name;
    srv_config_error(s->config,
                     "listener %s has security protocol %s with Kafka's default mechanism, GSSAPI "
                     "(Kerberos), but no keytab. Set sasl.enabled.mechanisms to PLAIN, "
                     "SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER, or "
                     "set listener.name.%s.gssapi.sasl.jaas.config=%s required useKeyTab=true "
                     "keyTab=\"FILE\" principal=\"kafka/HOST@REALM\";",
                     name, protocol, name, ks_mechanism_login_module(KS_GSSAPI));
}

/* The library reports a keytab that it may not read as one that does not exist. Returns NULL or a
 * new error message. */
static char *check_file(const struct srv_config *c, const char *path)
{
    struct stat info;
    struct kb_buf start = {0};
    int error = srv_host_stat(c->host, path, &info);
    if (error == 0 && !S_ISREG(info.st_mode))
        return kb_asprintf("the keytab %s is not a file. Check keyTab, and what is mounted there",
                           path);
    if (error == 0)
        error = srv_host_read(c->host, path, 1, &start);
    kb_buf_release(&start);
    if (error == 0 || error == EFBIG)
        return NULL;
    return kb_asprintf("cannot read the keytab %s: %s. Check keyTab and the file's permissions",
                       path, strerror(error));
}

/* Returns NULL or a new error message. */
static char *read_entry(const struct srv_sasl_scope *s, const struct ks_jaas_entry *e,
                        struct kerb_acceptor_settings *ret)
{
    const char *principal = ks_jaas_option(e, "principal");
    const char *in_entry = ks_jaas_option(e, "serviceName");
    const char *service = srv_sasl_text(s, SERVICE);
    if (in_entry != NULL && service != NULL && strcmp(in_entry, service) != 0)
        return kb_asprintf(SERVICE " is %s, but the JAAS entry has serviceName=%s. Remove one",
                           service, in_entry);
    service = service != NULL ? service : in_entry;
    *ret = (struct kerb_acceptor_settings){
        .keytab = ks_jaas_keytab(e),
        .principal = principal != NULL && strcmp(principal, "*") != 0 ? principal : NULL,
        .service = service != NULL ? service : "kafka"};
    if (ret->keytab == NULL && !ks_jaas_is_true(e, "useKeyTab"))
        return kb_strdup("a broker needs a keytab for Kerberos. Set useKeyTab=true and "
                         "keyTab=\"FILE\" in its JAAS entry");
    if (service != NULL && ret->principal != NULL &&
        !kb_view_equal(kb_view_str(service), kb_view_of(principal, strcspn(principal, "/@"))))
        srv_config_warn(s->config,
                        "listener %s: the Kerberos service name is %s, but the principal is %s. "
                        "Clients must set " SERVICE " to the first part of the principal",
                        s->listener->name, service, principal);
    return ret->keytab != NULL ? check_file(s->config, ret->keytab) : NULL;
}

/* Returns NULL or a new error message. */
static char *create_acceptor(const struct srv_sasl_scope *s, const struct ks_jaas_entry *e)
{
    struct kerb_acceptor_settings settings;
    char *why = read_entry(s, e, &settings);
    if (why != NULL)
        return why;
    const char *text = srv_sasl_text(s, KERB_RULES_KEY);
    char *realm = kerb_default_realm();
    struct kerb_rules *rules = kerb_rules_parse(text != NULL ? text : "", realm, &why);
    (void)kb_free(realm);
    if (rules == NULL)
        return why;
    s->listener->kerberos = kerb_acceptor_new(&settings, rules, &why);
    /* The acceptor owns the rules, which are valid only if it was created. */
    if (s->listener->kerberos != NULL && kerb_rules_warning(rules) != NULL)
        srv_config_notice(s->config, "listener %s: %s", s->listener->name,
                          kerb_rules_warning(rules));
    return why;
}

void srv_sasl_finish_kerberos(const struct srv_sasl_scope *s, const char *protocol)
{
    struct srv_jaas j;
    srv_jaas_open(s, &j);
    const struct ks_jaas_entry *e = find_entry(&j);
    char *why = e != NULL ? create_acceptor(s, e) : NULL;
    if (e == NULL)
        report_no_entry(s, protocol);
    if (why != NULL)
        srv_config_error(s->config, "listener %s: %s", s->listener->name, why);
    (void)kb_free(why);
    srv_jaas_release(&j);
}
