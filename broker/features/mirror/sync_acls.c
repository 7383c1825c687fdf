/* Makes the source's ACLs here, and removes those of the mirror that the source no longer has.
 * After a switch, either cluster may own an ACL, so the differences are only reported. */
#include <ctype.h>
#include <stdlib.h>

#include "broker/features/mirror/sync_private.h"
#include "coordinator/metadata/access/acl.h"
#include "coordinator/metadata/extension.h"

enum { UPDATE_BYTES = NODE_UPDATE_BYTES_MAX / 2, ENTRY_BYTES = 100 };

struct plan {
    struct node_task *task;
    const struct sync_survey *survey;
    const struct meta_mirror *mirror;
    /* The changes go into the poll's update or into the report. The other is NULL. */
    struct sync_poll *poll;
    struct mirror_access_report *report;
    struct sync_acls source; /* sorted */
    struct sync_acls kept;   /* sorted; what these cover is not removed */
    size_t size_bytes;
};

void sync_read_acls(struct node_task *t, const struct sync_client *client, sync_source_fn *fn,
                    void *arg)
{
    struct kw_describe_acls_request *q = kb_arena_new(&t->arena, struct kw_describe_acls_request);
    q->resource_type_filter = q->pattern_type_filter = KW_ACL_ANY;
    q->operation = q->permission_type = KW_ACL_ANY;
    sync_ask_source(t, client,
                    (struct sync_request){SYNC_ANY_BROKER, KW_API_DESCRIBE_ACLS, 1, 3, q}, fn, arg);
}

struct kw_acl sync_acl_at(const struct kw_describe_acls_response_resource *resource, int32_t index)
{
    const struct kw_describe_acls_response_acl *from = &resource->acls[index];
    return (struct kw_acl){.resource = resource->resource_type,
                           .pattern = resource->pattern_type,
                           .operation = from->operation,
                           .permission = from->permission_type,
                           .name = resource->resource_name,
                           .principal = from->principal,
                           .host = from->host};
}

bool sync_wants_acl(const struct sync_survey *s, const struct kw_acl *acl)
{
    if (acl->pattern != KW_ACL_LITERAL || kw_str_is(acl->name, "*"))
        return true;
    if (acl->resource == KW_ACL_GROUP)
        return sync_selects_group(s, acl->name);
    if (acl->resource != KW_ACL_TOPIC)
        return true;
    const struct sync_topic *topic = sync_find_topic(s, acl->name);
    if (topic == NULL)
        return sync_selects_topic(s, acl->name);
    return topic->role == SYNC_TOPIC_NEW || topic->role == SYNC_TOPIC_COPIED;
}

/* Also for a topic that the source no longer lists. */
static bool follows(const struct plan *plan, const struct kw_acl *acl)
{
    const struct meta_topic *here = acl->resource == KW_ACL_TOPIC && acl->pattern == KW_ACL_LITERAL
                                        ? meta_find_topic(plan->task->node->image, acl->name)
                                        : NULL;
    if (here == NULL)
        return sync_wants_acl(plan->survey, acl);
    return here->mirrored != NULL && here->mirrored->mirror_id == plan->mirror->id &&
           sync_selects_topic(plan->survey, acl->name);
}

static void add_problem(struct plan *plan, const char *text)
{
    if (plan->report != NULL)
        sync_note(&plan->report->differences, kw_str_null(), text, false);
    else
        node_task_error(plan->task, "%s", text);
}

static void report_change(struct plan *plan, const struct kw_acl *acl, bool remove)
{
    char *words = sync_acl_text(&plan->task->scratch, acl);
    words[0] = (char)tolower((unsigned char)words[0]); /* as in "kvorum acl deny" */
    sync_note(&plan->report->differences, kw_str_of(words),
              remove ? "the source has removed this ACL" : "only the source has this ACL", false);
    plan->report->revoked_count += remove == (acl->permission == KW_ACL_ALLOW) &&
                                   sync_acl_covers_copy(plan->task->node->image, plan->mirror, acl,
                                                        NULL);
}

static char *text_of(struct plan *plan, struct kw_str s)
{
    plan->size_bytes += (size_t)s.size;
    return kb_arena_strndup(&plan->task->scratch, s.data, (size_t)s.size);
}

static void add_change(struct plan *plan, const struct kw_acl *acl, bool remove)
{
    struct sync_poll *p = plan->poll;
    if (p == NULL) {
        report_change(plan, acl, remove);
        return;
    }
    p->more_acls = plan->size_bytes > UPDATE_BYTES;
    if (p->more_acls)
        return;
    Kvorum__MirrorAclUpdate *u = kb_arena_new(&p->task.scratch, Kvorum__MirrorAclUpdate);
    kvorum__mirror_acl_update__init(u);
    KC_SET(u, resource_type, (uint8_t)acl->resource);
    KC_SET(u, pattern_type, (uint8_t)acl->pattern);
    KC_SET(u, operation, (uint8_t)acl->operation);
    KC_SET(u, permission_type, (uint8_t)acl->permission);
    u->resource_name = text_of(plan, acl->name);
    u->principal = text_of(plan, acl->principal);
    u->host = text_of(plan, acl->host);
    u->has_remove = u->remove = remove;
    plan->size_bytes += ENTRY_BYTES;
    *NODE_PUSH(&p->task.scratch, p->update.acls, p->update.n_acls) = u;
}

static void plan_additions(struct plan *plan, enum kw_acl_permission permission)
{
    for (size_t i = 0; i < plan->source.count; i++) {
        const struct kw_acl *acl = &plan->source.items[i];
        if (acl->permission != (int8_t)permission)
            continue;
        struct meta_acl_scan scan = meta_acl_scan(plan->task->node->image, acl);
        if (meta_acl_next(&scan) == NULL)
            add_change(plan, acl, false);
    }
}

static bool contains(const struct sync_acls *list, const struct kw_acl *acl)
{
    return list->count > 0 &&
           bsearch(acl, list->items, list->count, sizeof(*acl), sync_acl_order) != NULL;
}

/* The list has that entry for a prefix of its name, or for all names. */
static bool covers(const struct sync_acls *list, struct kw_acl acl)
{
    for (acl.pattern = KW_ACL_PREFIXED; acl.name.size > 0; acl.name.size--) {
        if (contains(list, &acl))
            return true;
    }
    acl.pattern = KW_ACL_LITERAL;
    acl.name = KW_STR("*");
    return contains(list, &acl);
}

static void plan_removals(struct plan *plan, enum kw_acl_permission permission)
{
    const struct meta_mirror *m = plan->mirror;
    for (size_t i = 0; i < meta_mirror_acls_count(m); i++) {
        const struct kw_acl *acl = meta_mirror_acl_at(m, i);
        if (acl->permission == (int8_t)permission && follows(plan, acl) &&
            !contains(&plan->source, acl) && !contains(&plan->kept, acl) &&
            (acl->resource == KW_ACL_TOPIC || !covers(&plan->kept, *acl)))
            add_change(plan, acl, true);
    }
}

/* Whether the list has what a mirror leaves of this entry when it narrows it to single topics. */
static bool has_narrowed(const struct sync_acls *list, const struct kw_acl *wide)
{
    if (wide->pattern == KW_ACL_LITERAL && !kw_str_is(wide->name, "*"))
        return false;
    for (size_t i = 0; i < list->count; i++) {
        struct kw_acl same = *wide;
        same.pattern = KW_ACL_LITERAL;
        same.name = list->items[i].name;
        if (sync_acl_order(&same, &list->items[i]) == 0)
            return true;
    }
    return false;
}

/* A former primary has made its ACLs itself, so their revocation on the new primary is not copied
 * (rule 14.11). Call this before the source's ACLs are narrowed. */
static void report_former_acls(struct plan *plan)
{
    static const struct kw_acl any = {KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY};
    const struct meta_image *image = plan->task->node->image;
    struct meta_acl_scan scan = meta_acl_scan(image, &any);
    for (const struct kw_acl *acl = meta_acl_next(&scan); acl != NULL; acl = meta_acl_next(&scan)) {
        if (!contains(&plan->source, acl) && meta_extensions_acl_owner(image, acl) == 0 &&
            follows(plan, acl) && sync_acl_covers_copy(image, plan->mirror, acl, NULL) &&
            !has_narrowed(&plan->source, acl))
            report_change(plan, acl, true);
    }
}

/* False: leaving out an invalid entry would give more access than the source does. */
static bool collect(struct plan *plan, const struct kw_describe_acls_response *r)
{
    struct node_task *t = plan->task;
    for (int32_t i = 0; i < r->resources_count; i++) {
        const struct kw_describe_acls_response_resource *from = &r->resources[i];
        for (int32_t k = 0; k < from->acls_count; k++) {
            const struct kw_acl acl = sync_acl_at(from, k);
            const char *problem = meta_acl_problem(&acl);
            if (!follows(plan, &acl))
                continue;
            if (problem == NULL) {
                *NODE_PUSH(&t->scratch, plan->source.items, plan->source.count) = acl;
                continue;
            }
            bool denies = acl.permission != KW_ACL_ALLOW;
            add_problem(
                plan, kb_arena_printf(
                          &t->scratch, "%s, because Kvorum does not accept it: %s",
                          denies ? "no ACLs are copied until a DENY entry of the source is removed"
                                 : "an ACL of the source is left out",
                          problem));
            if (denies)
                return false;
        }
    }
    if (plan->source.count > 1)
        qsort(plan->source.items, plan->source.count, sizeof(plan->source.items[0]),
              sync_acl_order);
    return true;
}

/* False: it cannot be done now. */
static bool narrow(struct plan *plan)
{
    const struct meta_image *image = plan->task->node->image;
    const struct meta_mirror *m = plan->mirror;
    if (!m->narrow_acls || !sync_is_partial(plan->survey, image, m))
        return true;
    if (plan->survey->groups_problem != NULL) {
        if (plan->report != NULL)
            add_problem(plan, "ACLs are not compared, because the source's groups are not known");
        return false;
    }
    /* The group of an application that has moved here leaves the source, but its ACL stays. */
    if (meta_mirror_has_switched(image, m))
        plan->kept = plan->source;
    if (sync_narrow_acls(plan->task, plan->survey, m, &plan->source))
        return true;
    add_problem(plan, SYNC_TOO_MANY_ACLS);
    return false;
}

static void compare(struct plan *plan, const struct kw_describe_acls_response *r)
{
    if (r->error_code == KW_CLUSTER_AUTHORIZATION_FAILED)
        add_problem(plan, "the source's ACLs cannot be read. Grant Describe on the cluster there");
    else if (r->error_code != KW_NONE && r->error_code != KW_SECURITY_DISABLED)
        add_problem(plan,
                    kb_arena_printf(&plan->task->scratch, "the source's ACLs cannot be read: %s",
                                    kw_error_name((enum kw_error)r->error_code)));
    if (r->error_code != KW_NONE || !collect(plan, r))
        return;
    if (plan->report != NULL && !plan->report->switched && plan->mirror->reverses_ms != 0)
        report_former_acls(plan);
    if (!narrow(plan))
        return;
    /* If they take several polls, this order gives nobody an access in between that neither the
     * old ACLs nor the new ones give. */
    plan_additions(plan, KW_ACL_DENY);
    plan_removals(plan, KW_ACL_ALLOW);
    plan_additions(plan, KW_ACL_ALLOW);
    plan_removals(plan, KW_ACL_DENY);
}

void sync_access_clear(struct mirror_access_report *r)
{
    sync_notes_release(&r->differences);
    *r = (struct mirror_access_report){0};
}

struct sync_acls sync_compare_acls(struct node_task *t, const struct sync_survey *s,
                                   const struct meta_mirror *m,
                                   const struct kw_describe_acls_response *r,
                                   struct mirror_access_report *ret)
{
    struct plan plan = {.task = t, .survey = s, .mirror = m, .report = ret};
    sync_access_clear(ret);
    ret->switched = meta_mirror_has_switched(t->node->image, m);
    compare(&plan, r);
    return plan.source;
}

static void on_acls_updated(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    struct sync_poll *p = arg;
    const char *why = result->n_refusals > 0 ? result->refusals[0]->message : result->message;
    p->again_soon |= p->more_acls && result->error == KW_NONE && result->n_refusals == 0;
    if (result->error != KW_NONE || result->n_refusals > 0)
        node_task_error(&p->task, "the controller refused the source's ACLs: %s",
                        why != NULL ? why : "it gave no reason");
}

static void on_acls(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct sync_poll *p = arg;
    struct plan plan = {.task = t, .survey = &p->survey, .mirror = sync_mirror(p), .poll = p};
    const struct kw_describe_acls_response *r = sync_message(t, response);
    if (r == NULL)
        return;
    if (meta_mirror_has_switched(t->node->image, plan.mirror)) {
        (void)sync_compare_acls(t, &p->survey, plan.mirror, r, &p->poller->report.access);
        return;
    }
    sync_access_clear(&p->poller->report.access);
    compare(&plan, r);
    if (p->update.n_acls > 0)
        sync_send_update(p, on_acls_updated);
}

static void read_acls(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    sync_read_acls(t, &p->survey.client, on_acls, p);
    node_task_then(t, p->then);
}

void sync_copy_acls(struct sync_poll *p)
{
    const struct meta_mirror *m = sync_mirror(p);
    bool copies = m->acls && m->phase == META_MIRROR_OPEN;
    kvorum__mirror_update__init(&p->update);
    if (copies && m->narrow_acls && sync_filters_groups(&p->survey))
        sync_list_groups(&p->task, &p->survey);
    node_task_then(&p->task, copies ? read_acls : p->then);
}
