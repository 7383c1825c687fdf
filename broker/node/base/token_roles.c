#include "broker/node/base/token_roles.h"

#include "broker/node/base/notices.h"
#include "broker/node/base/scram_users.h"
#include "broker/node/base/state.h"
#include "coordinator/metadata/access/acl.h"
#include "proto/kafka/roles.h"

#define CLAIM_KEY "kvorum.sasl.oauthbearer.roles.claim"

enum { CHECK_MS = 2000 };

static bool denies_a_role(const struct meta_image *image)
{
    const struct kw_acl filter = {.resource = KW_ACL_ANY,
                                  .pattern = KW_ACL_ANY,
                                  .operation = KW_ACL_ANY,
                                  .permission = KW_ACL_DENY};
    struct meta_acl_scan scan = meta_acl_scan(image, &filter);
    for (const struct kw_acl *acl = NULL; (acl = meta_acl_next(&scan)) != NULL;) {
        if (kw_is_role(kw_str_view(acl->principal)))
            return true;
    }
    return false;
}

/* NULL if the listener reads roles, as far as is known. */
static const char *fault_of(const struct node_sasl_listener *l)
{
    if (l->server.tokens.roles_claim == NULL)
        return "ignores the roles in tokens. Set " CLAIM_KEY;
    if (l->had_token && !l->had_role)
        return "has found no role in any token so far. If some should have one, compare them "
               "with " CLAIM_KEY;
    return NULL;
}

static void check_listener(struct node *n, const struct node_sasl_listener *l)
{
    const char *fault = fault_of(l);
    char *key = kb_asprintf("token-roles:%s", l->name);
    if (fault == NULL || !denies_a_role(n->image))
        (void)node_notice_clear(n, key);
    else if (node_notice_set(n, key, NODE_NOTICE_WARNING,
                             "a Deny ACL names a role, but listener %s %s.", l->name, fault))
        kb_log_warn("node",
                    "event=no_token_roles node=%d listener=%s why=\"a Deny ACL names a role, but "
                    "the listener %s\"",
                    n->config.node_id, l->name, fault);
    (void)kb_free(key);
}

void node_token_roles_tick(struct node *n, uint64_t now_ms)
{
    struct node_sasl *sasl = n->config.sasl;
    if (sasl == NULL || n->broker_epoch == 0 || now_ms < sasl->roles_checked_ms + CHECK_MS)
        return;
    sasl->roles_checked_ms = now_ms;
    for (const struct node_sasl_listener *l = sasl->listeners; l != NULL; l = l->next) {
        if (l->server.enabled[KS_OAUTHBEARER] && node_listener_serves_clients(n, l->name))
            check_listener(n, l);
    }
}
