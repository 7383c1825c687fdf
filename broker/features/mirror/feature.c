#include "broker/api/access/access.h"
#include "broker/api/feature.h"
#include "broker/api/status_metrics.h"
#include "broker/features/mirror/api.h"
#include "broker/features/mirror/mirror.h"
#include "broker/features/mirror/sync.h"
#include "coordinator/metadata/mirror/mirror_admin.h"

static void init(struct node *n)
{
    node_repair_set_source(n, node_mirror_refetch);
}

static void cancel(struct node *n)
{
    node_repair_set_source(n, NULL);
    node_mirror_sync_free(n);
    node_mirrors_free(n);
}

static void applied(struct node *n, const struct meta_delta *delta)
{
    node_mirrors_applied(n, delta);
    node_mirror_sync_applied(n, delta);
}

/* A mirror's update carries the term, and its result the error. */
static int16_t decide(struct meta_controller *c, const struct meta_update *u)
{
    enum { MESSAGES_MAX = 2000 };
    ProtobufCMessage *message = NULL;
    Kvorum__MirrorUpdateResult verdict;
    if (kc_unpack(&kvorum__mirror_update__descriptor, u->arena, u->body, NODE_UPDATE_BYTES_MAX,
                  &message) < 0 ||
        ((const Kvorum__MirrorUpdate *)message)->controller_term != u->controller_term)
        return KW_NOT_CONTROLLER;
    meta_controller_mirror_update(c, (struct meta_mirror_sender){u->broker_id, u->broker_epoch},
                                  (const Kvorum__MirrorUpdate *)message, u->wall_ms, *u->trash,
                                  u->arena, u->result, &verdict);
    verdict.has_error = 1;
    /* Refusals' messages could outgrow a frame, although the update did not. */
    for (size_t i = MESSAGES_MAX; i < verdict.n_refusals; i++)
        verdict.refusals[i]->message = NULL;
    (void)kc_pack(u->response, &verdict.base);
    return KW_NONE;
}

static void status(struct node_request *rq, Kvorum__StatusResponse *ret)
{
    api_status_add_counter(rq, ret, "mirrors", meta_mirrors_count(rq->node->image));
}

/* The committed image may lag, so the line has the whole new state instead of a difference. */
static void audit_mirror(const struct node_request *rq, const Kc__MirrorRecord *r)
{
    static const char *const PHASES[] = {"open", "promoting", "ended"};
    char *options = kb_asprintf("exclude_topics=%s exclude_groups=%s start_ms=%lld deletions=%s",
                                KB_QUOTE(r->exclude_topics != NULL ? r->exclude_topics : ""),
                                KB_QUOTE(r->exclude_groups != NULL ? r->exclude_groups : ""),
                                (long long)r->start_ms, r->follows_deletions ? "follow" : "halt");
    if (r->removed)
        node_audit(rq, "delete_mirror", "mirror=%s", r->name);
    else if (r->has_id)
        node_audit(rq, "alter_mirror",
                   "mirror=%s phase=%s paused=%s throttle=%llu source=%s topics=%s groups=%s %s",
                   r->name, PHASES[r->phase], r->paused ? "true" : "false",
                   (unsigned long long)r->throttle_bytes, KB_QUOTE(r->source), KB_QUOTE(r->topics),
                   KB_QUOTE(r->groups), options);
    else
        node_audit(rq, "create_mirror", "mirror=%s source=%s topics=%s groups=%s acls=%s %s",
                   r->name, KB_QUOTE(r->source), KB_QUOTE(r->topics), KB_QUOTE(r->groups),
                   r->acls ? "true" : "false", options);
    (void)kb_free(options);
}

static void audit_mirrored_topic(const struct node_request *rq, const Kc__MirrorTopicRecord *r)
{
    char id[KB_UUID_TEXT_SIZE];
    const char *action = r->has_fenced_by                      ? "fence_topic"
                         : r->has_mirror_id                    ? "reverse_topic"
                         : r->failed_over                      ? "fail_over_topic"
                         : r->state == META_MIRRORED_PROMOTING ? "promote_topic"
                                                               : "resume_topic";
    node_audit(rq, action, "topic=%s", api_audit_topic_name(rq, &r->topic_id, id));
}

static void audit_group(const struct node_request *rq, const Kc__MirrorGroupRecord *r)
{
    char *id = kb_strndup((const char *)r->group.data, r->group.len);
    node_audit(rq, r->waits ? "promote_group" : "resume_group", "group=%s", KB_QUOTE(id));
    (void)kb_free(id);
}

static void audit(const struct node_request *rq, const Kc__Record *r)
{
    if (r->kind_case == KC__RECORD__KIND_MIRROR)
        audit_mirror(rq, r->mirror);
    else if (r->kind_case == KC__RECORD__KIND_MIRROR_TOPIC)
        audit_mirrored_topic(rq, r->mirror_topic);
    else if (r->kind_case == KC__RECORD__KIND_MIRROR_ABSENT && !r->mirror_absent->forgotten)
        node_audit(rq, "recopy_topic", "topic=%s", r->mirror_absent->topic);
    else if (r->kind_case == KC__RECORD__KIND_MIRROR_GROUP)
        audit_group(rq, r->mirror_group);
}

static const struct node_message_type messages[] = {
    NODE_DATA_CALL(MIRROR_CALL, node_mirror_serve, MIRROR_RESULT, 2),
};

static const struct node_api apis[] = {
    {.key = KW_API_KVORUM_MIRROR_SOURCE,
     .access = {NODE_CHECK_CLUSTER, KW_ACL_DESCRIBE, KW_ACL_CLUSTER,
                "to check a source or halt a copy, also Alter; to verify, Read on Topic"},
     .fail = api_private_fail,
     .handle = api_mirror_source},
    {.key = KW_API_KVORUM_MIRROR,
     .access = {NODE_CHECK_IN_HANDLER, KW_ACL_DESCRIBE, KW_ACL_CLUSTER,
                "to list a topic, also Describe on it; to change a mirror, Alter"},
     .handle = api_mirror,
     .handle_locally = api_mirror_locally,
     .timeout_ms = api_private_timeout_ms,
     .forward = true,
     .fail = api_private_fail},
    {0},
};

const struct node_feature node_mirror_feature = {
    .init = init,
    .stop = node_mirrors_stop,
    .cancel = cancel,
    .applied = applied,
    .leadership_changed = node_mirrors_leadership_changed,
    .decide[NODE_UPDATE_MIRROR] = decide,
    .apis = apis,
    .messages = messages,
    .messages_count = sizeof(messages) / sizeof(messages[0]),
    .status = status,
    .audit = audit,
};
