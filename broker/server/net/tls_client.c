#include "broker/server/net/tls_client.h"

#include "broker/server/net/tls.h"
#include "broker/tls/context.h"

struct tls_client {
    struct srv_tls tls;
    struct kb_tls base;
    size_t refs; /* the owner's reference, and those of connections and handshakes */
};

static struct tls_client *client_of(const struct kb_tls *tls)
{
    return (struct tls_client *)(void *)((char *)tls - offsetof(struct tls_client, base));
}

static void client_ref(const struct srv_transport *transport)
{
    ((struct tls_client *)transport)->refs++;
}

static void client_unref(const struct srv_transport *transport)
{
    struct tls_client *c = (struct tls_client *)transport;
    if (--c->refs > 0)
        return;
    srv_tls_release(&c->tls);
    (void)kb_free(c);
}

struct kb_tls *srv_tls_client_new(struct kb_env *env, const struct kb_tls_settings *s,
                                  char **ret_why)
{
    bool verifies_host = true;
    SSL_CTX *context = tls_client_context_new(s->get, s->arg, &verifies_host, ret_why);
    if (context == NULL)
        return NULL;
    struct tls_client *c = kb_new(struct tls_client);
    c->base.env = env;
    c->refs = 1;
    c->tls.context = context;
    c->tls.verifies_host = verifies_host;
    srv_tls_init(&c->tls, "mirror");
    c->tls.transport.ref = client_ref;
    c->tls.transport.unref = client_unref;
    return &c->base;
}

uint64_t srv_tls_client_fingerprint(const struct kb_tls_settings *s)
{
    const struct tls_settings settings = tls_settings_of(s->get, s->arg);
    return tls_settings_fingerprint(&settings);
}

void srv_tls_client_free(struct kb_tls *tls)
{
    client_unref(srv_tls_client_transport(tls));
}

const struct srv_transport *srv_tls_client_transport(const struct kb_tls *tls)
{
    return &client_of(tls)->tls.transport;
}
