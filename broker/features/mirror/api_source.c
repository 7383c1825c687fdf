/* Kvorum's own request that asks a mirror's source: the check before `kvorum mirror create`, and
 * the steps of `kvorum mirror verify`. Also the polling broker's part of a mirror's status. */
#include "broker/features/mirror/api.h"

#include "broker/api/access/access.h"
#include "broker/api/private_api.h"
#include "broker/features/mirror/acl_scope.h"
#include "broker/features/mirror/check.h"
#include "broker/features/mirror/inventory.h"
#include "broker/features/mirror/sync_survey.h"
#include "broker/features/mirror/verify.h"
#include "proto/base/quote.h"

static void on_done(void *arg, const Kvorum__MirrorSourceResponse *response)
{
    node_request_respond(arg, response);
}

static void await(struct node_request *rq, void *op, void (*cancel)(struct node_request *rq))
{
    if (op == NULL) {
        api_private_fail(rq, KW_THROTTLING_QUOTA_EXCEEDED,
                         "This broker runs too many such requests. Try again.");
        return;
    }
    node_request_attach(rq, op, cancel);
}

static bool may_describe(void *arg, enum kw_acl_resource resource, struct kw_str name)
{
    return node_allows(arg, KW_ACL_DESCRIBE, resource, name);
}

static void cancel_check(struct node_request *rq)
{
    node_mirror_check_cancel(rq->op);
}

/* A check needs Alter, because it makes the broker connect to an address of the client's choice,
 * with a mirror's secrets. */
static void check(struct node_request *rq, const Kvorum__MirrorCheckRequest *q)
{
    if (!api_private_admit(rq, KW_ACL_ALTER, "The request"))
        return;
    node_audit(rq, "check_mirror", "name=%s source=%s", KB_QUOTE(q->name != NULL ? q->name : ""),
               KB_QUOTE(q->source != NULL ? q->source : ""));
    await(rq,
          node_mirror_check(rq->node, q, (struct mirror_check_caller){may_describe, on_done, rq}),
          cancel_check);
}

static void cancel_verify(struct node_request *rq)
{
    node_mirror_verify_cancel(rq->op);
}

/* The checksum of a short stretch can reveal its records, so Describe is not enough. */
static void verify(struct node_request *rq, const Kvorum__MirrorVerifyRequest *q)
{
    /* The request carries the comparison's state, so a client could invent a difference. */
    bool may_halt = q->halt && node_allows_cluster(rq, KW_ACL_ALTER);
    if (q->name == NULL || q->topic == NULL)
        api_private_fail(rq, KW_INVALID_REQUEST, "The request needs a mirror and a topic.");
    else if (!node_authorize(rq, KW_ACL_READ, KW_ACL_TOPIC, kw_str_of(q->topic)))
        api_private_fail(rq, KW_TOPIC_AUTHORIZATION_FAILED,
                         "The request needs the Read permission on the topic.");
    else
        await(rq, node_mirror_verify(rq->node, q, may_halt, on_done, rq), cancel_verify);
}

static void cancel_inventory(struct node_request *rq)
{
    node_mirror_inventory_cancel(rq->op);
}

static void on_inventory(void *arg, const struct mirror_inventory_result *r);

static void inventory(struct node_request *rq, const Kvorum__MirrorInventoryRequest *q)
{
    const struct mirror_inventory_caller caller = {may_describe, on_inventory, rq};
    if (q->name == NULL || (q->topics != NULL && strlen(q->topics) > META_MIRROR_TEXT_MAX) ||
        (q->groups != NULL && strlen(q->groups) > META_MIRROR_TEXT_MAX))
        api_private_fail(rq, KW_INVALID_CONFIG,
                         "The request has no mirror, or too long a pattern.");
    else
        await(rq, node_mirror_inventory(rq->node, q, caller), cancel_inventory);
}

void api_mirror_source(struct node_request *rq)
{
    const Kvorum__MirrorSourceRequest *in = rq->message;
    if (in->action_case == KVORUM__MIRROR_SOURCE_REQUEST__ACTION_CHECK)
        check(rq, in->check);
    else if (in->action_case == KVORUM__MIRROR_SOURCE_REQUEST__ACTION_VERIFY)
        verify(rq, in->verify);
    else if (in->action_case == KVORUM__MIRROR_SOURCE_REQUEST__ACTION_INVENTORY)
        inventory(rq, in->inventory);
    else
        api_private_fail(rq, KW_INVALID_REQUEST, "The request has no known action.");
}

/* ---- reports ---- */

static Kvorum__MirrorSyncStatus__Topic **describe_notes(struct node_request *rq,
                                                        const struct mirror_notes *notes,
                                                        bool of_topics, size_t *ret_count)
{
    Kvorum__MirrorSyncStatus__Topic *items = api_new_array(rq, Kvorum__MirrorSyncStatus__Topic,
                                                           notes->count);
    Kvorum__MirrorSyncStatus__Topic **list = kb_arena_calloc(&rq->arena, notes->count,
                                                             sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < notes->count; i++) {
        const struct mirror_note *note = &notes->items[i];
        if (of_topics && note->name.data != NULL && !may_describe(rq, KW_ACL_TOPIC, note->name))
            continue;
        kvorum__mirror_sync_status__topic__init(&items[i]);
        items[i].name = kc_str(note->name.data);
        items[i].reason = note->reason;
        list[(*ret_count)++] = &items[i];
    }
    return list;
}

static Kvorum__MirrorSyncStatus__Topic **
describe_topics(struct node_request *rq, const struct mirror_notes *notes, size_t *ret_count)
{
    return describe_notes(rq, notes, true, ret_count);
}

/* Describe on the cluster, which the request needs, also lists ACLs and users. Returns NULL if the
 * arena refuses an allocation. */
static Kvorum__MirrorAccessStatus *describe_access(struct node_request *rq,
                                                   const struct mirror_access_report *r)
{
    Kvorum__MirrorAccessStatus *ret = kb_arena_new(&rq->arena, Kvorum__MirrorAccessStatus);
    if (ret == NULL)
        return NULL;
    kvorum__mirror_access_status__init(ret);
    ret->differences = describe_notes(rq, &r->differences, false, &ret->n_differences);
    KC_SET(ret, differences_count, r->differences.total);
    KC_SET(ret, revoked_count, r->revoked_count);
    KC_SET(ret, switched, r->switched);
    return ret;
}

static Kvorum__MirrorSyncStatus__Group **
describe_groups(struct node_request *rq, const struct mirror_notes *notes, size_t *ret_count)
{
    Kvorum__MirrorSyncStatus__Group *items = api_new_array(rq, Kvorum__MirrorSyncStatus__Group,
                                                           notes->count);
    Kvorum__MirrorSyncStatus__Group **list = kb_arena_calloc(&rq->arena, notes->count,
                                                             sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < notes->count; i++) {
        const struct mirror_note *note = &notes->items[i];
        if (!node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_GROUP, note->name))
            continue;
        kvorum__mirror_sync_status__group__init(&items[i]);
        KC_SET(&items[i], name,
               (ProtobufCBinaryData){(size_t)note->name.size, (uint8_t *)kc_str(note->name.data)});
        items[i].reason = note->reason;
        items[i].has_used_here = items[i].used_here = note->used_here;
        list[(*ret_count)++] = &items[i];
    }
    return list;
}

/* Converts the report for the response. Returns NULL if the arena refuses an allocation. */
static Kvorum__MirrorPromotedStatus *describe_promoted(struct node_request *rq,
                                                       const struct mirror_promoted_report *r)
{
    Kvorum__MirrorPromotedStatus *ret = kb_arena_new(&rq->arena, Kvorum__MirrorPromotedStatus);
    if (ret == NULL)
        return NULL;
    kvorum__mirror_promoted_status__init(ret);
    ret->late = describe_topics(rq, &r->late, &ret->n_late);
    ret->unchecked = describe_topics(rq, &r->unchecked, &ret->n_unchecked);
    ret->retired = describe_topics(rq, &r->retired, &ret->n_retired);
    KC_SET(ret, late_count, r->late.total);
    KC_SET(ret, unchecked_count, r->unchecked.total);
    return ret;
}

static void describe_offsets(struct node_request *rq, const struct mirror_sync_report *r,
                             Kvorum__MirrorSyncStatus *ret)
{
    size_t count = 0;
    Kvorum__MirrorSyncStatus__Topic **held = describe_topics(rq, &r->offsets_held, &count);
    ret->offsets_held = count > 0 ? held[0] : NULL;
    ret->has_offsets_held_ms = r->offsets_held.count > 0;
    ret->offsets_held_ms = node_now(rq->node) - r->held_ms;
    ret->has_offsets_age_ms = r->offsets_ms != 0;
    ret->offsets_age_ms = node_now(rq->node) - r->offsets_ms;
    ret->repeating_groups = describe_groups(rq, &r->repeating_groups, &ret->n_repeating_groups);
}

/* Describe on the cluster, which the request needs, also lists ACLs. */
static void describe_denials(struct node_request *rq, const struct meta_mirror *m,
                             Kvorum__MirrorSyncStatus *ret)
{
    enum { DENIALS_MAX = 20 };
    ret->write_denials = kb_arena_calloc(&rq->arena, DENIALS_MAX, sizeof(char *));
    for (size_t i = 0; !rq->arena.failed && i < meta_mirror_acls_count(m); i++) {
        const struct kw_acl *acl = meta_mirror_acl_at(m, i);
        if (acl->permission == KW_ACL_DENY && ret->n_write_denials < DENIALS_MAX &&
            (acl->resource == KW_ACL_TOPIC || acl->resource == KW_ACL_TRANSACTIONAL_ID) &&
            (acl->operation == KW_ACL_WRITE || acl->operation == KW_ACL_ALL))
            ret->write_denials[ret->n_write_denials++] = sync_acl_text(&rq->arena, acl);
    }
}

/* Appends the groups that the source no longer lists after the other groups, without a reason. An
 * entry without a name stands for any that are not named. */
static void add_dropped(struct node_request *rq, const struct mirror_inventory_result *r,
                        Kvorum__MirrorInventoryResponse *ret)
{
    size_t count = 0;
    Kvorum__MirrorSyncStatus__Group **dropped = describe_groups(rq, &r->dropped, &count);
    Kvorum__MirrorSyncStatus__Group *others = kb_arena_new(&rq->arena,
                                                           Kvorum__MirrorSyncStatus__Group);
    Kvorum__MirrorSyncStatus__Group **all = kb_arena_calloc(&rq->arena, ret->n_groups + count + 1,
                                                            sizeof(void *));
    if (rq->arena.failed)
        return;
    for (size_t i = 0; i < ret->n_groups; i++)
        all[i] = ret->groups[i];
    ret->groups = all;
    for (size_t i = 0; i < count; i++) {
        dropped[i]->reason = NULL;
        all[ret->n_groups++] = dropped[i];
    }
    kvorum__mirror_sync_status__group__init(others);
    if (r->may_lack_dropped || count < r->dropped.total)
        all[ret->n_groups++] = others;
}

static void add_bounds(struct node_request *rq, const struct sync_survey *s,
                       Kvorum__MirrorInventoryResponse *ret)
{
    ret->bounds = kb_arena_calloc(&rq->arena, s->topics_count, sizeof(void *));
    for (size_t i = 0; !rq->arena.failed && i < s->topics_count; i++) {
        const struct sync_topic *topic = &s->topics[i];
        size_t count = (size_t)topic->partitions_count;
        if (!topic->selected || !may_describe(rq, KW_ACL_TOPIC, kw_str_of(topic->name)))
            continue;
        Kvorum__MirrorOffsets *o = kb_arena_new(&rq->arena, Kvorum__MirrorOffsets);
        int64_t *starts = api_new_array(rq, int64_t, count);
        int64_t *ends = api_new_array(rq, int64_t, count);
        if (rq->arena.failed)
            return;
        for (size_t k = 0; k < count; k++) {
            starts[k] = topic->partitions[k].start;
            ends[k] = topic->partitions[k].end;
        }
        kvorum__mirror_offsets__init(o);
        KC_SET(o, topic_id, kc_uuid_field(&topic->copy_id));
        o->log_starts = starts;
        o->offsets = ends;
        o->n_log_starts = o->n_offsets = count;
        ret->bounds[ret->n_bounds++] = o;
    }
}

static void on_inventory(void *arg, const struct mirror_inventory_result *r)
{
    struct node_request *rq = arg;
    Kvorum__MirrorSourceResponse response = KVORUM__MIRROR_SOURCE_RESPONSE__INIT;
    Kvorum__MirrorInventoryResponse found = KVORUM__MIRROR_INVENTORY_RESPONSE__INIT;
    found.groups = describe_groups(rq, &r->groups, &found.n_groups);
    add_dropped(rq, r, &found);
    add_bounds(rq, r->survey, &found);
    found.promoted = describe_promoted(rq, &r->promoted);
    found.access = describe_access(rq, &r->access);
    found.affected_groups = describe_groups(rq, &r->affected_groups, &found.n_affected_groups);
    found.selected_groups = describe_groups(rq, &r->selected_groups, &found.n_selected_groups);
    KC_SET(&found, affected_groups_count, r->affected_groups.total);
    KC_SET(&found, selected_groups_count, r->selected_groups.total);
    found.topics = describe_topics(rq, &r->topics, &found.n_topics);
    KC_SET(&found, topics_count, r->topics.total);
    KC_SET(&found, groups_count, r->groups.total);
    KC_SET(&found, compared_groups, r->compared_groups);
    KC_SET(&response, error, r->error);
    response.message = kc_str(r->message);
    response.inventory = r->error == KW_NONE ? &found : NULL;
    if (rq->arena.failed) /* an allocation failed, so the lists are incomplete */
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &response);
}

Kvorum__MirrorSyncStatus *api_mirror_sync_status(struct node_request *rq,
                                                 const struct meta_mirror *m)
{
    const struct mirror_sync_report *r = node_mirror_sync_report(rq->node, m->id);
    Kvorum__MirrorSyncStatus *ret = r != NULL ? kb_arena_new(&rq->arena, Kvorum__MirrorSyncStatus)
                                              : NULL;
    if (ret == NULL)
        return NULL;
    kvorum__mirror_sync_status__init(ret);
    ret->has_age_ms = r->reached_ms != 0;
    ret->age_ms = node_now(rq->node) - r->reached_ms;
    ret->error = r->error;
    ret->address_error = r->error == NULL ? r->address_error : NULL;
    KC_SET(ret, skipped_topics_count, r->skipped_topics.total);
    KC_SET(ret, skipped_groups_count, r->skipped_groups.total);
    KC_SET(ret, waiting_count, r->waiting.total);
    ret->has_needs_force = ret->needs_force = r->needs_force;
    KC_SET(ret, copied_groups, r->copied_groups);
    KC_SET(ret, active_groups, r->active_groups);
    KC_SET(ret, acls, (uint32_t)meta_mirror_acls_count(m));
    ret->skipped_topics = describe_topics(rq, &r->skipped_topics, &ret->n_skipped_topics);
    ret->waiting = describe_topics(rq, &r->waiting, &ret->n_waiting);
    ret->skipped_groups = describe_groups(rq, &r->skipped_groups, &ret->n_skipped_groups);
    ret->waiting_groups = describe_groups(rq, &r->waiting_groups, &ret->n_waiting_groups);
    ret->promoted = describe_promoted(rq, &r->promoted);
    ret->access = describe_access(rq, &r->access);
    describe_offsets(rq, r, ret);
    describe_denials(rq, m, ret);
    return rq->arena.failed ? NULL : ret;
}
