/* Whether a plan takes away the right that its caller would need to undo it. */
#include "broker/cli/apply/plan.h"
#include "proto/base/mutant.h"
#include "proto/kafka/acl_host.h"
#include "proto/kafka/roles.h"

enum match { NEVER, PERHAPS, SURELY };

static bool is_named(const struct apply_caller *caller, struct kw_str principal)
{
    return kw_str_is(principal, caller->principal) ||
           (kw_roles_contain(caller->roles, kb_view_str(principal.data)) &&
            !KB_MUTANT("apply-ignores-roles"));
}

/* Whether the ACL decides if the caller may list and change ACLs. */
static enum match match_of(const struct apply_caller *caller, const struct kw_acl *a)
{
    bool everyone = kw_str_is(a->principal, "User:*");
    bool everywhere = kw_str_is(a->host, "*");
    bool decides = a->operation == KW_ACL_ALL || a->operation == KW_ACL_ALTER ||
                   (a->operation == KW_ACL_DESCRIBE && a->permission == KW_ACL_DENY);
    if (a->resource != KW_ACL_CLUSTER || !decides)
        return NEVER;
    if (!everyone && caller->principal != NULL && !is_named(caller, a->principal))
        return NEVER;
    if (caller->host != NULL && !kw_acl_host_covers(a->host, caller->host))
        return NEVER;
    return (everyone || caller->principal != NULL) && (everywhere || caller->host != NULL)
               ? SURELY
               : PERHAPS;
}

/* The step's first change of an ACL on the cluster that matches at least so well, or NULL. */
static const struct apply_change *find(const struct apply_plan *p, enum apply_step step,
                                       const struct apply_caller *caller, enum match least)
{
    for (size_t i = 0; i < p->steps[step].count; i++) {
        const struct apply_change *c = &p->steps[step].items[i];
        if (c->item->acl.resource == KW_ACL_CLUSTER && match_of(caller, &c->item->acl) >= least)
            return c;
    }
    return NULL;
}

struct apply_lockout apply_plan_lockout(const struct apply_plan *p,
                                        const struct apply_caller *caller)
{
    bool open = caller->open;
    bool has_right = false;
    bool keeps_right = false;
    for (size_t i = 0; i < p->present.lists[APPLY_ACLS].count; i++) {
        const struct apply_item *item = &p->present.lists[APPLY_ACLS].items[i];
        enum match match = item->acl.permission == KW_ACL_ALLOW ? match_of(caller, &item->acl)
                                                                : NEVER;
        open &= item->acl.resource != KW_ACL_CLUSTER;
        has_right |= match != NEVER;
        keeps_right |= match == SURELY &&
                       (apply_plan_keeps(p, item) || KB_MUTANT("apply-locks-out"));
    }
    if (!open && !has_right) /* only a super user needs neither */
        return (struct apply_lockout){0};
    const struct apply_change *granted = find(p, APPLY_ADD_ALLOW, caller, SURELY);
    const struct apply_change *cause = find(p, APPLY_ADD_DENY, caller,
                                            open && granted == NULL ? NEVER : PERHAPS);
    if (cause == NULL && granted == NULL && !keeps_right)
        cause = open ? find(p, APPLY_ADD_ALLOW, caller, NEVER)
                     : find(p, APPLY_REMOVE_ALLOW, caller, PERHAPS);
    return (struct apply_lockout){cause, open && granted != NULL ? &granted->item->acl : NULL};
}
