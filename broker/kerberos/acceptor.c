/* RFC 4752 as the server:
 *
 *   client: ticket       server: its own proof, only if the client asks for one
 *   client: nothing      server: the security layers on offer
 *   client: its choice */
#include "broker/kerberos/acceptor.h"

#include <stdio.h>

#include "broker/kerberos/library_private.h"
#include "broker/tls/jvm.h"
#include "proto/base/assert.h"

#define ANONYMOUS "WELLKNOWN/ANONYMOUS@"
#define WRONG_KEY                                                                                  \
    "The Kerberos ticket does not match this broker's keytab. Check the service name, the host "   \
    "name and the key version"

struct acceptor {
    struct ks_gssapi_acceptor base; /* first */
    const struct kerb_library *library;
    char *keytab;
    char *principal;
    char *service;
    struct kerb_rules *rules;
};

enum stage { AWAITS_TICKET, AWAITS_EMPTY_MESSAGE, AWAITS_CHOICE, FINISHED };

struct login {
    struct ks_gssapi_login base; /* first */
    const struct acceptor *acceptor;
    gss_ctx_id_t context;
    enum stage stage;
};

/* Kafka also lets clients retry after a replay and after a ticket that is not valid yet. */
static const struct {
    krb5_error_code code;
    bool retriable;
    const char *why;
} refusals[] = {
    {KRB5KRB_AP_ERR_REPEAT, true, "The Kerberos token was used before"},
    {KRB5KRB_AP_ERR_TKT_NYV, true, "The Kerberos ticket is not valid yet. Check the clocks"},
    {KRB5KRB_AP_ERR_SKEW, false, "The clocks of the client and the broker differ too much"},
    {KRB5KRB_AP_ERR_TKT_EXPIRED, false, "The Kerberos ticket has expired"},
    {KRB5KRB_AP_ERR_NOT_US, false, WRONG_KEY},
    {KRB5KRB_AP_ERR_NOKEY, false, WRONG_KEY},
    {KRB5KRB_AP_ERR_BADKEYVER, false, WRONG_KEY},
    {KRB5KRB_AP_ERR_BAD_INTEGRITY, false, WRONG_KEY},
    {KRB5KRB_AP_WRONG_PRINC, false, WRONG_KEY},
};

static enum ks_step refuse(struct login *l, const char *why)
{
    l->base.why = why;
    return KS_REFUSED;
}

static enum ks_step refuse_with_cause(struct login *l, const char *why, struct kerb_status status)
{
    char *cause = kerb_describe(l->acceptor->library, status);
    (void)snprintf(l->base.cause, sizeof(l->base.cause), "%s", cause);
    (void)kb_free(cause);
    return refuse(l, why);
}

static enum ks_step refuse_ticket(struct login *l, struct kerb_status status)
{
    for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++) {
        if (status.minor == (OM_uint32)refusals[i].code) {
            l->base.retriable = refusals[i].retriable;
            return refuse_with_cause(l, refusals[i].why, status);
        }
    }
    return refuse_with_cause(l, "The Kerberos token is invalid", status);
}

static struct kerb_status open_keytab(const struct acceptor *a, gss_cred_id_t *ret)
{
    gss_key_value_element_desc elements[] = {{"rcache", kerb_replay_cache()},
                                             {"keytab", a->keytab}};
    const gss_key_value_set_desc store = {a->keytab != NULL ? 2 : 1, elements};
    return kerb_acquire(a->library, a->principal, GSS_C_ACCEPT, &store, ret);
}

/* Releases the name. The text is empty if it does not fit or has a NUL. */
static void take_name(const struct kerb_library *k, gss_name_t *name,
                      char ret[KS_PRINCIPAL_BYTES_MAX + 1])
{
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    OM_uint32 minor = 0;
    ret[0] = '\0';
    if (k->gss_display_name(&minor, *name, &text, NULL) == GSS_S_COMPLETE && text.length > 0 &&
        text.length <= KS_PRINCIPAL_BYTES_MAX && memchr(text.value, '\0', text.length) == NULL) {
        memcpy(ret, text.value, text.length);
        ret[text.length] = '\0';
    }
    (void)k->gss_release_buffer(&minor, &text);
    (void)k->gss_release_name(&minor, name);
}

static enum ks_step identify(struct login *l)
{
    const struct acceptor *a = l->acceptor;
    char server[KS_PRINCIPAL_BYTES_MAX + 1];
    struct kerb_status status = {0};
    gss_name_t client_name = GSS_C_NO_NAME;
    gss_name_t server_name = GSS_C_NO_NAME;
    status.major = a->library->gss_inquire_context(&status.minor, l->context, &client_name,
                                                   &server_name, NULL, NULL, NULL, NULL, NULL);
    if (status.major != GSS_S_COMPLETE)
        return refuse_ticket(l, status);
    take_name(a->library, &client_name, l->base.principal);
    take_name(a->library, &server_name, server);
    /* Without a principal, the library has tried the keys of other services too. */
    struct kb_view rest = kb_view_str(server);
    if (a->principal == NULL && !(ks_skip_prefix(&rest, a->service) && ks_skip_prefix(&rest, "/")))
        return refuse(l, "The Kerberos ticket is for another service. Check "
                         "sasl.kerberos.service.name");
    /* Anyone may get such a ticket from some KDCs, and DEFAULT would make a user of it. */
    if (strncmp(l->base.principal, ANONYMOUS, strlen(ANONYMOUS)) == 0)
        return refuse(l, "Anonymous Kerberos tickets are not accepted");
    const char *why = kerb_rules_apply(a->rules, l->base.principal, l->base.user);
    return why != NULL ? refuse(l, why) : KS_CONTINUE;
}

static enum ks_step offer_layers(struct login *l, struct kb_buf *reply)
{
    struct kerb_status status = kerb_write_layers(l->acceptor->library, l->context, reply);
    l->stage = AWAITS_CHOICE;
    return status.major == GSS_S_COMPLETE ? KS_CONTINUE : refuse_ticket(l, status);
}

static enum ks_step accept_ticket(struct login *l, struct kb_view message, struct kb_buf *reply)
{
    const struct kerb_library *k = l->acceptor->library;
    gss_buffer_desc token = kerb_buffer_of(message);
    gss_buffer_desc proof = GSS_C_EMPTY_BUFFER;
    gss_cred_id_t keys = GSS_C_NO_CREDENTIAL;
    OM_uint32 minor = 0;
    struct kerb_status status = open_keytab(l->acceptor, &keys);
    if (status.major != GSS_S_COMPLETE) {
        l->base.retriable = true; /* the keytab may be in the middle of being replaced */
        return refuse_with_cause(l, "This broker cannot use its keytab", status);
    }
    status.major = k->gss_accept_sec_context(&status.minor, &l->context, keys, &token,
                                             GSS_C_NO_CHANNEL_BINDINGS, NULL, NULL, &proof, NULL,
                                             NULL, NULL);
    /* Kerberos needs one token, so GSS_S_CONTINUE_NEEDED is a refusal too. */
    enum ks_step step = status.major == GSS_S_COMPLETE ? identify(l) : refuse_ticket(l, status);
    (void)k->gss_release_cred(&minor, &keys);
    if (step == KS_CONTINUE && proof.length > 0) {
        kb_buf_append(reply, proof.value, proof.length);
        l->stage = AWAITS_EMPTY_MESSAGE;
    } else if (step == KS_CONTINUE) {
        step = offer_layers(l, reply);
    }
    (void)k->gss_release_buffer(&minor, &proof);
    return step;
}

static enum ks_step login_step(struct ks_gssapi_login *login, struct kb_view message,
                               struct kb_buf *reply)
{
    struct login *l = (struct login *)login;
    enum ks_step step = KS_ACCEPTED;
    KB_ASSERT(l->stage != FINISHED);
    if ((message.size == 0) != (l->stage == AWAITS_EMPTY_MESSAGE))
        step = refuse(l, "The SASL message is malformed");
    else if (l->stage == AWAITS_TICKET)
        step = accept_ticket(l, message, reply);
    else if (l->stage == AWAITS_EMPTY_MESSAGE)
        step = offer_layers(l, reply);
    else if (!kerb_read_layers(l->acceptor->library, l->context, message))
        step = refuse(l, "The client's last Kerberos message is invalid, or asks for a security "
                         "layer. Use SASL_SSL for encryption");
    if (step != KS_CONTINUE)
        l->stage = FINISHED;
    return step;
}

static struct ks_gssapi_login *login_begin(const struct ks_gssapi_acceptor *acceptor)
{
    struct login *l = kb_new(struct login);
    l->base.acceptor = acceptor;
    l->acceptor = (const struct acceptor *)acceptor;
    return &l->base;
}

static void login_end(struct ks_gssapi_login *login)
{
    struct login *l = (struct login *)login;
    OM_uint32 minor = 0;
    if (l->context != GSS_C_NO_CONTEXT)
        (void)l->acceptor->library->gss_delete_sec_context(&minor, &l->context, GSS_C_NO_BUFFER);
    (void)kb_free(l);
}

static void acceptor_destroy(struct ks_gssapi_acceptor *acceptor)
{
    struct acceptor *a = (struct acceptor *)acceptor;
    (void)kerb_rules_free(a->rules);
    (void)kb_free(a->keytab);
    (void)kb_free(a->principal);
    (void)kb_free(a->service);
    (void)kb_free(a);
}

/* Returns NULL or a new error message. */
static char *check_keytab(const struct acceptor *a)
{
    gss_cred_id_t keys = GSS_C_NO_CREDENTIAL;
    OM_uint32 minor = 0;
    if (kerb_replay_cache() == NULL)
        return kb_strdup(
            "cannot create Kerberos's replay cache. Allow the system call memfd_create");
    struct kerb_status status = open_keytab(a, &keys);
    if (status.major == GSS_S_COMPLETE) {
        (void)a->library->gss_release_cred(&minor, &keys);
        return NULL;
    }
    char *cause = kerb_describe(a->library, status);
    char *why = kb_asprintf("cannot use the keytab %s: %s. Check keyTab and principal (klist -k "
                            "lists a keytab), and krb5.conf",
                            a->keytab != NULL ? a->keytab + strlen("FILE:") : "of the system",
                            cause);
    (void)kb_free(cause);
    return why;
}

struct ks_gssapi_acceptor *kerb_acceptor_new(const struct kerb_acceptor_settings *settings,
                                             struct kerb_rules *rules, char **ret_why)
{
    const char *missing = NULL;
    struct acceptor *a = kb_new(struct acceptor);
    a->base = (struct ks_gssapi_acceptor){login_begin, login_step, login_end, acceptor_destroy};
    a->library = kerb_library(&missing);
    a->keytab = settings->keytab != NULL ? kb_asprintf("FILE:%s", settings->keytab) : NULL;
    a->principal = settings->principal != NULL ? kb_strdup(settings->principal) : NULL;
    a->service = kb_strdup(settings->service);
    a->rules = rules;
    char *why = a->library != NULL ? kerb_check_configuration(a->library) : kb_strdup(missing);
    if (why == NULL && a->library != NULL)
        why = check_keytab(a);
    if (why == NULL)
        return &a->base;
    *ret_why = why;
    acceptor_destroy(&a->base);
    return NULL;
}

char *kerb_default_realm(void)
{
    const char *missing = NULL;
    krb5_context context = NULL;
    char *configured = NULL;
    char *options = tls_jvm_options();
    char *realm = tls_jvm_property(options, "java.security.krb5.realm");
    const struct kerb_library *k = kerb_library(&missing);
    (void)kb_free(options);
    if (realm != NULL || k == NULL || k->krb5_init_context(&context) != 0)
        return realm;
    if (k->krb5_get_default_realm(context, &configured) == 0) {
        realm = kb_strdup(configured);
        k->krb5_free_default_realm(context, configured);
    }
    k->krb5_free_context(context);
    return realm;
}
