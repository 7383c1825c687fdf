#include "broker/node/request/audit.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/node/request/private.h"
#include "proto/base/crc32c.h"

enum { DENIALS_PER_SECOND = 100 };

void node_audit(const struct node_request *rq, const char *event, const char *format, ...)
{
    char details[4 * KB_QUOTED_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(details, sizeof(details), format, args);
    va_end(args);
    kb_log_info("audit", "event=%s principal=%s host=%s %s", event, KB_QUOTE(rq->principal),
                KB_QUOTE(rq->client_host), details);
}

void node_audit_denial(const struct node_request *rq, enum kw_acl_operation operation,
                       enum kw_acl_resource resource, struct kw_str name, const char *reason)
{
    struct node_denials *d = &rq->node->clients->denials;
    const struct kw_api *api = kw_api_find(rq->header.api_key);
    uint64_t second = node_now(rq->node) / 1000;
    uint32_t hash = (uint32_t)rq->header.api_key << 16 | operation << 8 | resource;
    hash = kb_crc32c(hash, rq->principal, strlen(rq->principal));
    hash = kb_crc32c(hash, rq->client_host, strlen(rq->client_host));
    if (name.size > 0)
        hash = kb_crc32c(hash, name.data, (size_t)name.size);
    rq->node->counters.denials++;
    if (second != d->second)
        *d = (struct node_denials){.second = second, .suppressed = d->suppressed};
    /* A topic is checked once for each partition, and clients retry. */
    if (d->lines >= DENIALS_PER_SECOND || (d->lines > 0 && hash == d->last_hash)) {
        d->suppressed++;
        return;
    }
    kb_log_warn("audit",
                "event=access_denied principal=%s host=%s api=%s operation=%s resource=%s name=%s "
                "reason=%s suppressed=%llu",
                KB_QUOTE(rq->principal), KB_QUOTE(rq->client_host),
                api != NULL ? api->name : "Kvorum", kw_acl_operation_name((int)operation),
                kw_acl_resource_name((int)resource), KB_QUOTE_BYTES(name.data, name.size), reason,
                (unsigned long long)d->suppressed);
    *d = (struct node_denials){.second = second, .lines = d->lines + 1, .last_hash = hash};
}
