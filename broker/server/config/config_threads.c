/* The numbers of network and I/O threads. Releases before 0.6.0 ignored both keys, so no value of
 * theirs may stop a start. */
#include <sys/param.h>

#include "broker/server/config/config_steps.h"

#define NETWORK "num.network.threads"
#define IO "num.io.threads"

enum { DEFAULT_THREADS_MAX = 8 };

bool srv_key_counts_threads(const char *key)
{
    return strcmp(key, NETWORK) == 0 || strcmp(key, IO) == 0;
}

static void settle(struct srv_config *c, const char *key, int64_t by_default)
{
    const struct srv_config_value *v = srv_config_value(c, key);
    int64_t max = meta_setting(key).max;
    int64_t count = 0;
    bool is_count = v->text != NULL && srv_parse_int(v->text, &count) && count >= 0;
    if (is_count && count <= max)
        return;
    count = is_count ? max : by_default;
    if (v->text != NULL)
        srv_config_warn(c, "%s: %s is not a number from 0 to %lld, so %lld is used", v->where, key,
                        (long long)max, (long long)count);
    srv_config_derive_int(c, key, count);
}

/* On two cores, the state thread and the disk's threads leave nothing to gain from a handover. */
void srv_config_finish_threads(struct srv_config *c)
{
    int64_t cores = srv_host_cores(c->host);
    int64_t count = cores <= 2 ? 0 : MIN(cores / 2, DEFAULT_THREADS_MAX);
    settle(c, NETWORK, count);
    settle(c, IO, count);
}
