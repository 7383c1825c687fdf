#include "broker/node/request/audit.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/node/request/private.h"
#include "proto/base/crc32c.h"
#include "proto/kafka/roles.h"

enum { STREAK_COMMITS_LOGGED = 10, STREAK_PAUSE_MS = 10 * 60 * 1000 };

void node_audit(const struct node_request *rq, const char *event, const char *format, ...)
{
    char details[4 * KB_QUOTED_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(details, sizeof(details), format, args);
    va_end(args);
    kb_log_change("event=%s principal=%s host=%s %s", event, KB_QUOTE(rq->principal),
                  KB_QUOTE(rq->client_host), details);
}

/* In the form of super.users. */
static const char *quote_roles(struct kb_quoted *to, const char *roles)
{
    struct kb_buf list = {0};
    for (struct kb_view role; kw_roles_next(&roles, &role);)
        kb_buf_printf(&list, "%s%.*s", list.size > 0 ? ";" : "", (int)role.size,
                      (const char *)role.data);
    const char *text = kb_quote_into(to, (const char *)list.data, list.size);
    kb_buf_release(&list);
    return text;
}

void node_audit_denial(const struct node_request *rq, enum kw_acl_operation operation,
                       enum kw_acl_resource resource, struct kw_str name, const char *reason)
{
    struct node_client_table *t = rq->node->clients;
    const struct kw_api *api = kw_api_find(rq->header.api_key);
    uint64_t now_ms = node_now(rq->node);
    uint64_t suppressed = 0;
    uint32_t hash = (uint32_t)rq->header.api_key << 16 | operation << 8 | resource;
    hash = kb_crc32c(hash, rq->principal, strlen(rq->principal));
    hash = kb_crc32c(hash, rq->client_host, strlen(rq->client_host));
    if (name.size > 0)
        hash = kb_crc32c(hash, name.data, (size_t)name.size);
    rq->node->counters.denials++;
    /* A topic is checked once for each partition, and clients retry. */
    if (now_ms / 1000 == t->denials.second && hash == t->denial_hash) {
        t->denials.suppressed++;
        return;
    }
    if (!kb_log_burst_allow(&t->denials, now_ms, &suppressed))
        return;
    t->denial_hash = hash;
    struct kb_quoted roles;
    kb_log_warn("audit",
                "event=access_denied principal=%s host=%s api=%s operation=%s resource=%s name=%s "
                "reason=%s suppressed=%llu%s%s",
                KB_QUOTE(rq->principal), KB_QUOTE(rq->client_host),
                api != NULL ? api->name : "Kvorum", kw_acl_operation_name((int)operation),
                kw_acl_resource_name((int)resource), KB_QUOTE_BYTES(name.data, name.size), reason,
                (unsigned long long)suppressed, rq->roles != NULL ? " roles=" : "",
                rq->roles != NULL ? quote_roles(&roles, rq->roles) : "");
}

/* The group's own, or else the oldest. */
static struct node_commit_streak *streak_of(struct node_client *c, uint32_t group_hash)
{
    struct node_commit_streak *oldest = c->streaks;
    for (struct node_commit_streak *s = c->streaks; s < c->streaks + NODE_COMMIT_STREAKS; s++) {
        if (s->group_hash == group_hash)
            return s;
        if (s->last_ms < oldest->last_ms)
            oldest = s;
    }
    return oldest;
}

bool node_audit_wants_commit(const struct node_request *rq, struct kw_str group)
{
    if (rq->client == NULL)
        return true;
    uint64_t now_ms = node_now(rq->node);
    uint32_t hash = group.size > 0 ? kb_crc32c(0, group.data, (size_t)group.size) : 0;
    struct node_commit_streak *s = streak_of(rq->client, hash);
    if (s->group_hash != hash || now_ms - s->last_ms > STREAK_PAUSE_MS)
        *s = (struct node_commit_streak){.group_hash = hash};
    s->last_ms = now_ms;
    if (s->commits == STREAK_COMMITS_LOGGED)
        node_audit(rq, "frequent_commits", "group=%s", KB_QUOTE_BYTES(group.data, group.size));
    return s->commits++ < STREAK_COMMITS_LOGGED;
}
