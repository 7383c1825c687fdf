/* Names that stand for several hosts. The "address" of a host is its own name. */
#include <string.h>

#include "tests/sim/sim_private.h"

enum { ADDRESSES_MAX = 16, LOOKUP_US = 1000 };

struct sim_lookup {
    struct kb_lookup base;
    struct sim_event done;
    char *name;
    kb_lookup_fn *fn;
    void *arg;
};

void sim_host_set_service_name(struct sim_host *h, const char *name)
{
    h->service_name = name;
}

static bool is_behind(const struct sim_host *h, const char *name)
{
    return h->service_name != NULL && strcmp(h->service_name, name) == 0;
}

/* As getaddrinfo does, it puts the nearest address first. */
struct sim_host *sim_find_by_service_name(struct sim_host *asking, const char *name)
{
    if (is_behind(asking, name))
        return asking;
    for (size_t i = 0; i < asking->world->host_count; i++) {
        if (is_behind(asking->world->hosts[i], name))
            return asking->world->hosts[i];
    }
    return NULL;
}

void sim_lookup_cancel(struct kb_lookup *lookup)
{
    struct sim_lookup *l = (struct sim_lookup *)lookup;
    sim_event_cancel(sim_env_from(lookup->env)->world, &l->done);
    (void)kb_free(l->name);
    (void)kb_free(l);
}

static void on_done(void *arg)
{
    struct sim_lookup *l = arg;
    const struct sim_world *w = sim_env_from(l->base.env)->world;
    const char *addresses[ADDRESSES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < w->host_count && count < ADDRESSES_MAX; i++) {
        if (is_behind(w->hosts[i], l->name) || strcmp(w->hosts[i]->name, l->name) == 0)
            addresses[count++] = w->hosts[i]->name;
    }
    l->fn(l->arg, addresses, count);
    sim_lookup_cancel(&l->base);
}

struct kb_lookup *sim_lookup(struct kb_env *env, const char *host, kb_lookup_fn *fn, void *arg)
{
    struct sim_env *e = sim_env_from(env);
    struct sim_lookup *l = kb_new(struct sim_lookup);
    *l = (struct sim_lookup){.base.env = env, .name = kb_strdup(host), .fn = fn, .arg = arg};
    sim_event_init(&l->done, e, SIM_EV_CONNECT, on_done, l);
    sim_event_in(e->world, &l->done, LOOKUP_US);
    return &l->base;
}
