#include "broker/admin/report/floor.h"
#include "broker/cli/apply/private.h"
#include "broker/admin/client/security.h"
#include "broker/cli/cmd/access/acl_open.h"
#include "broker/cli/cmd/access/doubts.h"
#include "broker/cli/cmd/local_retention.h"
#include "broker/admin/report/mirrors.h"
#include "broker/admin/report/trash.h"
#include "proto/cluster/field.h"

static const char FAILURE[] = "cannot check your rights";

/* ---- topics ---- */

static int check_deletions(struct apply_run *run)
{
    const struct apply_changes *list = &run->plan.steps[APPLY_DELETE_TOPIC];
    struct kw_metadata_request request = {
        .topics = APPLY_ARRAY(run->arena, struct kw_metadata_request_topic, list->count),
        .include_topic_authorized_operations = true};
    const void *response = NULL;
    for (size_t i = 0; i < list->count; i++) {
        if (kb_uuid_is_zero(&list->items[i].present->topic.id))
            return cli_kafka_fail(apply_where(run, &list->items[i]), KW_UNSUPPORTED_VERSION,
                                  KW_STR("a deletion needs topic ids, as of Kafka 2.8"));
        request.topics[request.topics_count++].name = kw_str_of(list->items[i].item->name);
    }
    int r = apply_ask(run->client, run->arena, FAILURE, KW_API_METADATA, &request, &response);
    const struct kw_metadata_response *got = response;
    for (int32_t i = 0; r == CLI_OK && i < got->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &got->topics[i];
        const struct apply_change *c = apply_plan_find(&run->plan, APPLY_DELETE_TOPIC, t->name);
        if (c != NULL && t->error_code == KW_NONE &&
            (t->topic_authorized_operations & 1 << KW_ACL_DELETE) == 0)
            r = cli_kafka_fail(apply_where(run, c), KW_TOPIC_AUTHORIZATION_FAILED,
                               KW_STR("you may not delete this topic"));
    }
    return r;
}

/* A file that serves both clusters would otherwise delete the standby's copy too. */
static int check_mirrors(struct apply_run *run)
{
    const struct apply_changes *list = &run->plan.steps[APPLY_DELETE_TOPIC];
    const struct cli_args *args = run->client->args;
    struct cli_cluster cluster = {.nodes_only = true, .with_mirrors = true};
    int r = cli_cluster_probe(args, &cluster);
    if (r == CLI_UNAUTHORIZED) { /* a team may still delete its own topics */
        cli_error("warning: without Describe on the cluster, a mirror's copy is deleted like any "
                  "other topic");
        r = CLI_OK;
    } else if (r != CLI_OK || cluster.mirrors_missing) {
        cli_cluster_release(&cluster);
        r = cli_cluster_await(args, true, cli_now_ms() + (uint64_t)args->timeout_ms, &cluster);
        if (r == CLI_OK && cluster.mirrors_missing)
            r = cli_kafka_fail("cannot find out which topics are copies of a mirror",
                               KW_REQUEST_TIMED_OUT, kw_str_null());
    }
    json_auto_t *mirrored = cli_mirrored_topics_json(&cluster);
    cli_cluster_release(&cluster);
    for (size_t i = 0; i < list->count; i++) {
        const json_t *mirror = json_object_get(mirrored, list->items[i].item->name);
        if (mirror == NULL)
            continue;
        cli_error("%s: the topic is a copy of mirror %s, and a file cannot delete that",
                  apply_where(run, &list->items[i]), cli_json_text(mirror, "name"));
        r = CLI_FAILED;
    }
    return r;
}

static void warn_of_trash(struct apply_run *run)
{
    CLI_GAPS_EXCUSED; /* only for advice */
    Kvorum__TrashList list = KVORUM__TRASH_LIST__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    struct cli_request call = {.message = &request.base};
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_LIST;
    request.list = &list;
    cli_client_renew(run->client);
    (void)cli_client_ask(run->client, run->arena, &call);
    const Kvorum__TrashResponse *got = call.response;
    for (size_t i = 0; got != NULL && i < got->n_topics; i++) {
        const struct apply_change *c = apply_plan_find(&run->plan, APPLY_CREATE_TOPIC,
                                                       kw_str_of(got->topics[i]->name));
        if (c != NULL)
            cli_error("warning: %s: the new topic starts empty, but a deleted one of this name can "
                      "still be restored. See: kvorum trash ls",
                      apply_where(run, c));
    }
}

static void warn_of_local_retention(struct kb_arena *arena, const struct apply_changes *list)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct apply_item *t = list->items[i].item;
        const char **entries = APPLY_ARRAY(arena, const char *, t->settings_count);
        for (size_t k = 0; k < t->settings_count; k++)
            entries[k] = APPLY_TEXT(arena, "%s=%s", t->settings[k].key, t->settings[k].value);
        cli_local_retention_check_created(kw_str_of(t->name), entries, t->settings_count);
    }
}

/* ---- access ---- */

/* A file that was applied before a check existed must keep working. */
int apply_check_doubts(const struct apply_plan *p)
{
    int r = CLI_OK;
    for (enum apply_kind kind = APPLY_QUOTAS; kind <= APPLY_PRINCIPALS; kind++) {
        for (size_t i = 0; i < p->wanted->lists[kind].count; i++) {
            const struct apply_item *item = &p->wanted->lists[kind].items[i];
            if (item->doubt == NULL)
                continue;
            bool is_new = !item->deleted && apply_find(&p->present, kind, item->name) == NULL;
            cli_error("%s%s:%u: %.300s " CLI_DOUBT ": %s. If it is meant, add \"unchecked: true\"",
                      is_new ? "" : "warning: ", item->path, item->line, item->name, item->doubt);
            r = is_new ? CLI_USAGE : r;
        }
    }
    return r;
}

/* A misspelled name would take the place of the real one, whose grants --prune then revokes. Users
 * with certificates or tokens are unknown too, so this is only a warning. */
static void warn_of_unknown_users(struct apply_run *run)
{
    const struct apply_plan *p = &run->plan;
    const struct apply_list *acls = &p->present.lists[APPLY_ACLS];
    json_auto_t *known = json_object();
    if (p->present.lists[APPLY_USERS].count == 0)
        return;
    for (size_t i = 0; i < acls->count; i++)
        (void)json_object_set_new_nocheck(known, acls->items[i].acl.principal.data, json_true());
    for (size_t i = 0; i < p->wanted->lists[APPLY_PRINCIPALS].count; i++) {
        const struct apply_item *item = &p->wanted->lists[APPLY_PRINCIPALS].items[i];
        const char *name = item->name + strlen("User:");
        if (item->deleted || strncmp(item->name, "User:", strlen("User:")) != 0 ||
            strpbrk(name, "*=") != NULL || json_object_get(known, item->name) != NULL ||
            apply_find(&p->present, APPLY_USERS, name) != NULL ||
            apply_find(p->wanted, APPLY_USERS, name) != NULL)
            continue;
        cli_error("warning: %s:%u: %s has no password here, and no ACL yet. Check its spelling, "
                  "unless it logs in another way",
                  item->path, item->line, item->name);
        (void)json_object_set_new_nocheck(known, item->name, json_true());
    }
}

static int check_may_alter(struct apply_run *run)
{
    struct kw_describe_cluster_request request;
    const void *response = NULL;
    kw_describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;
    int r = apply_ask(run->client, run->arena, FAILURE, KW_API_DESCRIBE_CLUSTER, &request,
                      &response);
    const struct kw_describe_cluster_response *got = response;
    if (r == CLI_OK)
        r = cli_kafka_check(FAILURE, got->error_code, got->error_message);
    if (r != CLI_OK || (got->cluster_authorized_operations & 1 << KW_ACL_ALTER) != 0)
        return r;
    return cli_kafka_fail("cannot make the changes", KW_CLUSTER_AUTHORIZATION_FAILED,
                          KW_STR("changing users and ACLs needs Alter on the cluster"));
}

/* Why the caller may alter the cluster, or NULL. */
static const Kvorum__AclCheckResponse *ask_about_caller(struct apply_run *run)
{
    CLI_GAPS_EXCUSED; /* the caller handles NULL */
    Kvorum__AclCheckRequest request = KVORUM__ACL_CHECK_REQUEST__INIT;
    struct cli_request call = {.message = &request.base};
    KC_SET(&request, operation, KW_ACL_ALTER);
    KC_SET(&request, resource_type, KW_ACL_CLUSTER);
    request.resource_name = kc_str(KW_ACL_CLUSTER_NAME.data);
    (void)cli_client_ask(run->client, run->arena, &call);
    const Kvorum__AclCheckResponse *got = call.response;
    return got != NULL && got->reason != NULL ? got : NULL;
}

static int check_lockout(struct apply_run *run, bool is_kvorum, enum cli_acl_openness openness)
{
    const struct cli_args *args = run->client->args;
    const char *user = cli_security_user(args->security);
    const Kvorum__AclCheckResponse *self = is_kvorum ? ask_about_caller(run) : NULL;
    bool certain = self != NULL && self->principal != NULL;
    struct apply_caller caller = {
        .principal = user != NULL ? APPLY_TEXT(run->arena, "User:%s", user) : NULL,
        .open = openness != CLI_ACLS_CLOSED};
    if (self != NULL && strcmp(self->reason, "super_user") == 0)
        return CLI_OK;
    if (certain)
        caller = (struct apply_caller){self->principal, self->host, self->roles,
                                       strcmp(self->reason, "no_acls") == 0};
    const struct apply_lockout lockout = apply_plan_lockout(&run->plan, &caller);
    run->first_acl = lockout.first;
    if (lockout.cause == NULL || (args->force && !certain))
        return CLI_OK;
    cli_error("%s: this change %s", apply_where(run, lockout.cause),
              certain ? "ends your own right to manage ACLs. Keep Alter on the cluster, or let "
                        "another administrator apply the file"
                      : "may end your own right to manage ACLs. The broker does not say who you "
                        "are. If you are not affected, add --force");
    return CLI_FAILED;
}

/* A new set of the resource patterns that have ACLs before or after the plan. */
static json_t *patterns_of(struct apply_plan *p, bool after)
{
    const struct apply_list *present = &p->present.lists[APPLY_ACLS];
    const struct apply_list *wanted = &p->wanted->lists[APPLY_ACLS];
    json_t *set = json_object();
    for (size_t i = 0; i < present->count + (after ? wanted->count : 0); i++) {
        const struct apply_item *item = i < present->count ? &present->items[i]
                                                           : &wanted->items[i - present->count];
        if (!after || apply_plan_keeps(p, item))
            (void)json_object_set_new_nocheck(
                set, apply_acl_resource(&p->present.arena, &item->acl), json_true());
    }
    return set;
}

static void warn_of_difference(json_t *set, const json_t *other, const char *effect)
{
    for (void *it = json_object_iter(set); it != NULL; it = json_object_iter_next(set, it)) {
        if (json_object_get(other, json_object_iter_key(it)) == NULL)
            cli_error("warning: with allow.everyone.if.no.acl.found, %s %s",
                      json_object_iter_key(it), effect);
    }
}

static int check_acls(struct apply_run *run, bool is_kvorum)
{
    enum cli_acl_openness openness = cli_acls_openness(run->client, run->arena);
    if (openness == CLI_ACLS_OPEN || openness == CLI_ACLS_HIDDEN) {
        json_auto_t *before = patterns_of(&run->plan, false);
        json_auto_t *after = patterns_of(&run->plan, true);
        warn_of_difference(after, before, "gets its first ACL, which can lock other clients out");
        warn_of_difference(before, after, "loses its last ACL, which can open it to everyone");
    }
    return check_lockout(run, is_kvorum, openness);
}

int apply_guard(struct apply_run *run)
{
    const struct apply_changes *steps = run->plan.steps;
    const char *user = cli_security_user(run->client->args->security);
    const struct apply_change *own = apply_plan_find(&run->plan, APPLY_DELETE_USER,
                                                     kw_str_of(user));
    size_t acls = steps[APPLY_ADD_DENY].count + steps[APPLY_ADD_ALLOW].count +
                  steps[APPLY_REMOVE_ALLOW].count + steps[APPLY_REMOVE_DENY].count;
    bool deletes = steps[APPLY_DELETE_TOPIC].count > 0;
    if (own != NULL) {
        cli_error("%s: you are logged in as this user. Let another administrator delete it",
                  apply_where(run, own));
        return CLI_FAILED;
    }
    warn_of_unknown_users(run);
    warn_of_local_retention(run->arena, &steps[APPLY_CREATE_TOPIC]);
    warn_of_local_retention(run->arena, &steps[APPLY_ALTER_CONFIGS]);
    cli_client_renew(run->client);
    bool is_kvorum = cli_is_kvorum(run->client, run->arena);
    int r = deletes ? check_deletions(run) : CLI_OK;
    if (r == CLI_OK && deletes && is_kvorum)
        r = check_mirrors(run);
    if (r == CLI_OK && steps[APPLY_CREATE_TOPIC].count > 0 && is_kvorum)
        warn_of_trash(run);
    if (r == CLI_OK && acls + steps[APPLY_DELETE_USER].count + steps[APPLY_SET_PASSWORD].count > 0)
        r = check_may_alter(run);
    return r == CLI_OK && acls > 0 ? check_acls(run, is_kvorum) : r;
}
