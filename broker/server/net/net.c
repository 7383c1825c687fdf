#include "broker/server/net/net.h"

#include "broker/server/net/private.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"

struct srv_net *srv_net_new(const struct srv_net_options *options, struct kb_env *owner,
                            struct srv_loop *loop, struct srv_disk *disk)
{
    struct srv_net *net = kb_new(struct srv_net);
    net->options = *options;
    net->owner = owner;
    net->loop = loop;
    net->disk = disk;
    net->rest_bytes_max = SRV_READ_AHEAD_BYTES;
    TAILQ_INIT(&net->conns);
    for (int i = 0; i < SRV_FRAME_CLASSES; i++)
        TAILQ_INIT(&net->blocked[i]);
    for (int i = 0; i < SRV_PRIORITIES; i++)
        TAILQ_INIT(&net->ready[i]);
    TAILQ_INIT(&net->closing);
    LIST_INIT(&net->listeners);
    LIST_INIT(&net->cold_reads);
    net->resolver = srv_resolver_new(&loop->mailbox);
    net->pool = kb_pool_new(options->pool_keep_bytes);
    net->scratch = kb_alloc(SRV_SCRATCH_BYTES);
    net->stall_timer = srv_timer_new(&loop->timers, owner, srv_conns_evict_stalled, net);
    return net;
}

void srv_net_halt(struct srv_net *net)
{
    struct srv_conn *c = NULL;
    if (net->threads != NULL)
        srv_net_stop_threads(net);
    TAILQ_FOREACH(c, &net->conns, all)
    {
        srv_conn_forget_input(c); /* a partial frame is charged to a budget of the node */
        srv_conn_forget_output(c);
    }
    srv_cold_reads_free(net);
}

struct srv_net *srv_net_free(struct srv_net *net)
{
    if (net == NULL)
        return NULL;
    KB_ASSERT(LIST_EMPTY(&net->cold_reads));
    while (!LIST_EMPTY(&net->listeners))
        srv_listener_close((struct kb_listener *)LIST_FIRST(&net->listeners));
    srv_conns_free_all(net);
    for (int i = 0; i < 2; i++)
        (void)srv_handshakes_free(net->handshakes[i]);
    KB_ASSERT(net->rest_bytes == 0);
    (void)srv_resolver_free(net->resolver);
    (void)kb_timer_free(net->stall_timer);
    (void)kb_pool_free(net->pool);
    (void)kb_free(net->scratch);
    kb_buf_release(&net->spare);
    return kb_free(net);
}

struct srv_resolver *srv_net_resolver(struct srv_net *net)
{
    return net->resolver;
}

uint64_t srv_net_frames(const struct srv_net *net)
{
    return net->frames;
}

struct srv_net_stats srv_net_stats(const struct srv_net *net)
{
    struct srv_net_stats stats = net->stats;
    const struct srv_conn *c = NULL;
    if (net->threads != NULL)
        srv_net_threads_add_stats(net->threads, &stats);
    stats.connections = net->n_conns;
    for (int i = 0; i < SRV_FRAME_CLASSES; i++) {
        TAILQ_FOREACH(c, &net->blocked[i], blocked_link)
        {
            stats.reading_stopped++;
        }
    }
    return stats;
}
