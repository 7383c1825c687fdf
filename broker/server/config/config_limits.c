/* Defaults that follow other settings and the machine, so that a valid Kafka setting never
 * conflicts with a key that the user did not set. */
#include <sys/param.h>

#include "broker/node/base/shares.h"
#include "broker/server/config/config_steps.h"

#define MEMORY "kvorum.memory.max.bytes"
#define QUERIES "kvorum.http.query.memory.max.bytes"
#define CONNECTIONS "kvorum.connections.memory.max.bytes"
#define TIERING "remote.log.storage.system.enable"
#define TIER_CACHE "kvorum.tier.cache.bytes"
#define REQUEST "socket.request.max.bytes"
#define HEARTBEAT "broker.heartbeat.interval.ms"
#define SESSION "broker.session.timeout.ms"

constexpr int64_t MEMORY_BYTES_MIN = INT64_C(16) << 20;
constexpr int64_t QUERIES_BYTES_MIN = INT64_C(32) << 20;
constexpr int64_t UNBUDGETED_BYTES = INT64_C(16) << 20; /* code, stacks and metadata */

/* Query processes count towards the same memory limit as the broker. The console's get the whole
 * setting, and the registry's another half of it. */
static int64_t finish_query_memory(struct srv_config *c, int64_t limit)
{
    int64_t share = MAX(limit / 4, QUERIES_BYTES_MIN);
    bool console = srv_config_has(c, "kvorum.http.listener");
    bool registry = srv_config_has(c, "kvorum.registry.listener");
    if (!console && !registry)
        return 0;
    if (!srv_config_is_set(c, QUERIES) && share < srv_config_int(c, QUERIES))
        srv_config_derive_int(c, QUERIES, share);
    int64_t bytes = srv_config_int(c, QUERIES);
    int64_t taken = console ? MIN(bytes, limit) : 0;
    return taken + (registry ? MIN(bytes / 2, limit - taken) : 0);
}

/* The other three quarters are for the page cache, the connections and other programs. */
static int64_t share_of_machine(const struct srv_config *c)
{
    int64_t bytes = srv_host_memory_limit(c->host);
    return bytes == INT64_MAX ? 0 : bytes / 4 >> 20 << 20;
}

static void derive_memory(struct srv_config *c, int64_t limit)
{
    /* Requests get a part of the budget; the defaults are 100 MiB and 256 MiB. */
    int64_t wanted = MAX(srv_config_int(c, MEMORY), srv_config_int(c, REQUEST) * 256 / 100);
    int64_t available = MAX((limit - UNBUDGETED_BYTES) / 4 * 3, MEMORY_BYTES_MIN);
    if (available < wanted)
        srv_config_warn(c,
                        MEMORY " is %lld instead of %lld, because this process may use only %lld "
                               "bytes of memory. Very large requests may be refused",
                        (long long)available, (long long)wanted, (long long)limit);
    int64_t share = share_of_machine(c);
    /* A cache fills whatever it gets, so it does not grow with the machine. */
    if (share > wanted && srv_config_bool(c, TIERING) && !srv_config_is_set(c, TIER_CACHE))
        srv_config_derive_int(c, TIER_CACHE, wanted / 8);
    wanted = MAX(wanted, share);
    if (MIN(wanted, available) != srv_config_int(c, MEMORY))
        srv_config_derive_int(c, MEMORY, MIN(wanted, available));
}

static void finish_memory(struct srv_config *c, int64_t limit)
{
    int64_t memory = srv_config_int(c, MEMORY);
    if (!srv_config_is_set(c, MEMORY)) {
        derive_memory(c, limit);
        return;
    }
    if (memory > limit - UNBUDGETED_BYTES)
        srv_config_warn(c,
                        MEMORY " is %lld, but this process may use only %lld bytes in total and "
                               "can be killed under load. Lower the setting or remove it",
                        (long long)memory, (long long)limit);
    if (srv_config_int(c, REQUEST) <= memory)
        return;
    if (srv_config_is_set(c, REQUEST))
        srv_config_error(
            c,
            REQUEST " (%s) is larger than " MEMORY
                    " (%s): such a request could never be read. Remove one of the two settings",
            srv_config_text(c, REQUEST), srv_config_text(c, MEMORY));
    else
        srv_config_derive_int(c, REQUEST, memory * 100 / 256);
}

static void finish_connections(struct srv_config *c, int64_t limit)
{
    int64_t memory = srv_config_int(c, MEMORY);
    int64_t left = limit - memory - 2 * UNBUDGETED_BYTES;
    int64_t bytes = MAX(MIN(memory, left), MEMORY_BYTES_MIN);
    int64_t count = srv_config_int(c, "max.connections");
    if (count < INT32_MAX) /* the operator has chosen a limit */
        bytes = MAX(bytes, count * NODE_TLS_CONNECTION_BYTES);
    if (!srv_config_is_set(c, CONNECTIONS) && bytes != srv_config_int(c, CONNECTIONS))
        srv_config_derive_int(c, CONNECTIONS, bytes);
}

static void finish_session(struct srv_config *c)
{
    int64_t heartbeat = srv_config_int(c, HEARTBEAT);
    int64_t session = srv_config_int(c, SESSION);
    if (!srv_config_is_set(c, SESSION) && heartbeat * 9 / 2 > session) /* Kafka's ratio */
        srv_config_derive_int(c, SESSION, MIN(heartbeat * 9 / 2, INT32_MAX));
    else if (heartbeat * 2 <= session)
        return;
    else if (!srv_config_is_set(c, HEARTBEAT))
        srv_config_derive_int(c, HEARTBEAT, session / 5);
    else
        srv_config_error(c, SESSION " must be at least twice " HEARTBEAT
                                    ", or one late heartbeat fences a broker");
}

static void fall_back(struct srv_config *c, const char *key, const char *other)
{
    const struct srv_config_value *v = srv_config_value(c, other);
    if (v->text != NULL && !srv_config_is_set(c, key))
        srv_config_set_v2(c, key, v->text, v->source, v->where);
}

void srv_config_finish_limits(struct srv_config *c)
{
    int64_t limit = srv_host_memory_limit(c->host);
    limit -= finish_query_memory(c, limit);
    finish_memory(c, limit);
    finish_connections(c, limit);
    finish_session(c);
    fall_back(c, "log.flush.interval.ms", "log.flush.scheduler.interval.ms");
    fall_back(c, "log.message.timestamp.before.max.ms", "log.message.timestamp.difference.max.ms");
    fall_back(c, "log.message.timestamp.after.max.ms", "log.message.timestamp.difference.max.ms");
    if (srv_config_int(c, "log.cleaner.threads") == 0)
        srv_config_derive(c, "log.cleaner.enable", "false");
}
