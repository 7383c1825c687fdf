/* Has the controller remember the source's brokers, and watches the operator's own addresses. */
#include "broker/features/mirror/settings.h"
#include "broker/features/mirror/sync_private.h"

enum { REMEMBERED_MAX = 16, PROBE_INTERVALS = 12 };

/* How many of these brokers a list of addresses names. It may be NULL. */
static size_t count_named(const char *list, const struct mirror_source_broker *brokers,
                          size_t count)
{
    size_t listed = 0;
    size_t named = 0;
    struct mirror_address *all = mirror_addresses_parse(list != NULL ? list : "", &listed);
    for (size_t i = 0; i < count; i++) {
        struct mirror_address a;
        named += mirror_address_set(&a, kb_view_str(brokers[i].host), brokers[i].port) &&
                 mirror_addresses_have(all, listed, &a);
    }
    (void)kb_free(all);
    return named;
}

/* ---- the operator's addresses ---- */

/* A child of the poller, so that no poll waits for an address that does not respond. */
struct probe {
    struct node_task task; /* first */
    struct sync_poller *poller;
    struct sync_client client;
};

static void set_address_error(struct sync_poller *poller, const char *error)
{
    (void)kb_free(poller->report.address_error);
    poller->report.address_error = error != NULL ? kb_strdup(error) : NULL;
}

static void probe_release(struct node_task *t)
{
    struct probe *probe = (struct probe *)t;
    probe->poller->probe_due_ms = node_now(t->node) + (uint64_t)PROBE_INTERVALS *
                                                          t->node->config.mirror_sync_interval_ms;
    (void)mirror_source_free(probe->client.source);
}

static void on_probed(struct node_task *t, void *arg, struct mirror_response *r)
{
    set_address_error(arg, r->result != MIRROR_OK ? r->error : NULL);
    (void)node_task_free(t);
}

static void probe_start(struct sync_poller *poller, const struct meta_mirror *m)
{
    static const struct kw_metadata_request no_topics;
    struct probe *probe = kb_new(struct probe);
    probe->poller = poller;
    probe->client.source = mirror_source_new(poller->task.node, m->name, m->source,
                                             m->source_cluster_id);
    poller->probe_due_ms = UINT64_MAX;
    node_task_start(&probe->task, &poller->task, probe_release);
    sync_ask_source(&probe->task, &probe->client,
                    (struct sync_request){SYNC_ANY_BROKER, KW_API_METADATA, 10, 12, &no_topics},
                    on_probed, poller);
}

/* ---- the source's brokers ---- */

static char *list_of(struct kb_arena *arena, const struct mirror_source_broker *brokers,
                     size_t count)
{
    char *list = NULL;
    for (size_t i = 0; i < count; i++) {
        char *address = kb_address_format(brokers[i].host, brokers[i].port);
        list = kb_arena_printf(arena, "%s%s%s", i > 0 ? list : "", i > 0 ? "," : "", address);
        (void)kb_free(address);
    }
    return list;
}

/* A broker that is merely down changes nothing, so a shutdown does not shrink the list to one. */
char *sync_watch_addresses(struct sync_poll *p)
{
    const struct meta_mirror *m = sync_mirror(p);
    size_t count = 0;
    const struct mirror_source_broker *brokers = mirror_source_brokers(p->poller->source, &count);
    if (count_named(m->source, brokers, count) > 0)
        set_address_error(p->poller, NULL);
    else if (node_now(p->task.node) >= p->poller->probe_due_ms)
        probe_start(p->poller, m);
    count = count < REMEMBERED_MAX ? count : REMEMBERED_MAX;
    if (count_named(m->source_brokers, brokers, count) == count)
        return NULL;
    return list_of(&p->task.scratch, brokers, count);
}
