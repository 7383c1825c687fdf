/* RFC 4752 as the client. It always asks the broker to prove that it has the service's key. */
#include "broker/kerberos/initiator.h"

#include "broker/kerberos/library_private.h"
#include "proto/base/assert.h"

enum stage { AWAITS_PROOF, AWAITS_OFFER, AWAITS_VERDICT };

struct kerb_initiator {
    const struct kerb_library *library;
    gss_cred_id_t tickets;
    gss_name_t server;
    gss_ctx_id_t context;
    enum stage stage;
};

static struct kerb_status use_ticket_cache(struct kerb_initiator *c, const struct kerb_identity *id)
{
    gss_key_value_element_desc element = {"ccache", id->ticket_cache};
    const gss_key_value_set_desc store = {1, &element};
    return kerb_acquire(c->library, id->principal, GSS_C_INITIATE,
                        id->ticket_cache != NULL ? &store : GSS_C_NO_CRED_STORE, &c->tickets);
}

/* The tickets stay in memory for later connections, and the library renews them from the keytab.
 * The user's own ticket cache is not touched. */
static struct kerb_status use_keytab(struct kerb_initiator *c, const struct kerb_identity *id)
{
    char *keytab = kb_asprintf("FILE:%s", id->keytab != NULL ? id->keytab : "");
    char *cache = kb_asprintf("MEMORY:%s %s", id->principal != NULL ? id->principal : "", keytab);
    gss_key_value_element_desc elements[] = {{"ccache", cache}, {"client_keytab", keytab}};
    const gss_key_value_set_desc store = {id->keytab != NULL ? 2 : 1, elements};
    struct kerb_status status = kerb_acquire(c->library, id->principal, GSS_C_INITIATE, &store,
                                             &c->tickets);
    (void)kb_free(keytab);
    (void)kb_free(cache);
    return status;
}

static struct kerb_status exchange_tokens(struct kerb_initiator *c, struct kb_view reply,
                                          struct kb_buf *to)
{
    const struct kerb_library *k = c->library;
    gss_buffer_desc input = kerb_buffer_of(reply);
    gss_buffer_desc output = GSS_C_EMPTY_BUFFER;
    struct kerb_status status = {0};
    status.major = k->gss_init_sec_context(
        &status.minor, c->tickets, &c->context, c->server, *k->gss_mech_krb5,
        GSS_C_MUTUAL_FLAG | GSS_C_INTEG_FLAG | GSS_C_SEQUENCE_FLAG, GSS_C_INDEFINITE,
        GSS_C_NO_CHANNEL_BINDINGS, &input, NULL, &output, NULL, NULL);
    kerb_take_buffer(k, &output, to);
    return status;
}

static struct kerb_status send_ticket(struct kerb_initiator *c, const char *service,
                                      const char *host, struct kb_buf *to)
{
    struct kerb_status status = {0};
    char *name = kb_asprintf("%s@%s", service, host);
    gss_buffer_desc text = kerb_buffer_of(kb_view_str(name));
    status.major = c->library->gss_import_name(&status.minor, &text,
                                               *c->library->GSS_C_NT_HOSTBASED_SERVICE, &c->server);
    (void)kb_free(name);
    return status.major == GSS_S_COMPLETE ? exchange_tokens(c, kb_view_of(NULL, 0), to) : status;
}

static void clear(struct kerb_initiator *c)
{
    OM_uint32 minor = 0;
    if (c->context != GSS_C_NO_CONTEXT)
        (void)c->library->gss_delete_sec_context(&minor, &c->context, GSS_C_NO_BUFFER);
    if (c->server != GSS_C_NO_NAME)
        (void)c->library->gss_release_name(&minor, &c->server);
    if (c->tickets != GSS_C_NO_CREDENTIAL)
        (void)c->library->gss_release_cred(&minor, &c->tickets);
}

static const char *remedy_for(struct kerb_status status, bool keytab)
{
    if (status.minor == (OM_uint32)KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN)
        return "Check sasl.kerberos.service.name, and use the host name in the broker's principal";
    if (status.minor == (OM_uint32)KRB5_KDC_UNREACH)
        return "Check the KDC and its address in krb5.conf";
    return keytab ? "Check keyTab and principal (klist -k lists a keytab), and krb5.conf"
                  : "Run kinit, or set useKeyTab and keyTab in sasl.jaas.config";
}

/* Returns NULL or a new error message. */
static char *start(struct kerb_initiator *c, const struct kerb_identity *id, const char *service,
                   const char *host, struct kb_buf *to)
{
    struct kerb_status status = id->use_ticket_cache ? use_ticket_cache(c, id) : use_keytab(c, id);
    if (status.major == GSS_S_COMPLETE)
        status = send_ticket(c, service, host, to);
    /* A cache may open although its tickets have expired. */
    if (status.major != GSS_S_CONTINUE_NEEDED && id->use_ticket_cache && id->use_keytab) {
        clear(c);
        status = use_keytab(c, id);
        if (status.major == GSS_S_COMPLETE)
            status = send_ticket(c, service, host, to);
    }
    if (status.major == GSS_S_CONTINUE_NEEDED)
        return NULL;
    /* The library then only reports that the cache in memory is empty. */
    bool no_key = id->use_keytab && status.minor == (OM_uint32)KRB5_FCC_NOFILE;
    char *cause = no_key ? kb_strdup("the keytab has no key for the principal")
                         : kerb_describe(c->library, status);
    char *why = kb_asprintf("cannot get a Kerberos ticket for %s/%s: %s. %s", service, host, cause,
                            remedy_for(status, id->use_keytab));
    (void)kb_free(cause);
    return why;
}

struct kerb_initiator *kerb_initiator_start(const struct kerb_identity *identity,
                                            const char *service, const char *host,
                                            struct kb_buf *to, char **ret_why)
{
    const char *missing = NULL;
    KB_ASSERT(identity->use_ticket_cache || identity->use_keytab);
    struct kerb_initiator *c = kb_new(struct kerb_initiator);
    c->library = kerb_library(&missing);
    char *why = c->library != NULL ? kerb_check_configuration(c->library) : kb_strdup(missing);
    if (why == NULL && c->library != NULL)
        why = start(c, identity, service, host, to);
    if (why == NULL)
        return c;
    *ret_why = why;
    return kerb_initiator_free(c);
}

enum ks_step kerb_initiator_step(struct kerb_initiator *c, struct kb_view reply, struct kb_buf *to,
                                 const char **ret_why)
{
    if (c->stage == AWAITS_VERDICT)
        return KS_ACCEPTED;
    if (c->stage == AWAITS_PROOF) {
        if (reply.size == 0 || exchange_tokens(c, reply, to).major != GSS_S_COMPLETE) {
            *ret_why = "the broker did not prove that it has the key of its principal";
            return KS_REFUSED;
        }
        c->stage = AWAITS_OFFER;
        return KS_CONTINUE;
    }
    if (!kerb_read_layers(c->library, c->context, reply) ||
        kerb_write_layers(c->library, c->context, to).major != GSS_S_COMPLETE) {
        *ret_why = "the broker's Kerberos message is invalid, or demands a security layer";
        return KS_REFUSED;
    }
    c->stage = AWAITS_VERDICT;
    return KS_CONTINUE;
}

struct kerb_initiator *kerb_initiator_free(struct kerb_initiator *c)
{
    if (c != NULL && c->library != NULL)
        clear(c);
    return kb_free(c);
}
