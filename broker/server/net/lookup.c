/* kb_env_lookup: the addresses of a name, as text and never from a fresh cache entry. */
#include <netdb.h>

#include "broker/server/net/private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

enum { NUMERIC_HOST_BYTES = 64 }; /* an IPv6 address with its scope */

struct lookup {
    struct kb_lookup base;
    struct srv_lookup *pending;
    kb_lookup_fn *fn;
    void *arg;
};

static void on_resolved(void *arg, int result, const struct srv_addresses *addresses)
{
    struct lookup *l = arg;
    char text[SRV_RESOLVE_ADDRESSES_MAX][NUMERIC_HOST_BYTES];
    const char *hosts[SRV_RESOLVE_ADDRESSES_MAX];
    size_t count = 0;
    for (size_t i = 0; result == 0 && i < addresses->count; i++) {
        const struct sockaddr_storage *a = &addresses->list[i];
        hosts[count] = text[count];
        if (getnameinfo((const struct sockaddr *)a, srv_address_size(a), text[count],
                        sizeof(text[count]), NULL, 0, NI_NUMERICHOST) == 0)
            count++;
    }
    if (result != -KB_ECLOSED)
        l->fn(l->arg, hosts, count);
    (void)kb_free(l);
}

struct kb_lookup *srv_net_lookup(struct srv_net *net, const char *host, kb_lookup_fn *fn, void *arg)
{
    struct lookup *l = kb_new(struct lookup);
    *l = (struct lookup){.base.env = net->owner, .fn = fn, .arg = arg};
    l->pending = srv_resolve(net->resolver, host, on_resolved, l);
    return &l->base;
}

void srv_net_lookup_cancel(struct kb_lookup *kl)
{
    struct lookup *l = (struct lookup *)kl;
    srv_lookup_cancel(l->pending);
    (void)kb_free(l);
}
