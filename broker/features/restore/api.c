/* Kvorum's own request about restores (proto/cluster/restore.proto). */
#include "broker/api/access/access.h"
#include "broker/api/log_dirs.h"
#include "broker/api/private_api.h"
#include "broker/api/trash.h"
#include "broker/features/restore/request.h"
#include "proto/base/quote.h"

struct restore_op {
    struct node_request *rq;
    const Kvorum__RestoreRequest *request;
    struct meta_acl_client admin;
    struct node_restore_request *running;
};

static bool may_describe(struct node_request *rq, const char *topic)
{
    return topic == NULL || node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, kw_str_of(topic));
}

/* Problems and omissions name topics, groups and users. */
static void hide_names(struct node_request *rq, Kvorum__RestoreStatus *s)
{
    if (s == NULL || node_allows_cluster(rq, KW_ACL_ALTER))
        return;
    s->n_problems = s->n_omissions = 0;
    if (!may_describe(rq, s->options->topic) || !may_describe(rq, s->options->new_name))
        s->options->topic = s->options->new_name = NULL;
}

static void describe(struct node_request *rq)
{
    Kvorum__RestoreResponse response = KVORUM__RESTORE_RESPONSE__INIT;
    response.has_error = true;
    response.status = node_restore_status(rq->node->image, &rq->arena);
    hide_names(rq, response.status);
    api_respond(rq, &response);
}

static void on_sending(void *arg, const Kvorum__RestoreOptions *o)
{
    const struct restore_op *op = arg;
    if (o == NULL)
        node_audit(op->rq, "cancel_restore", "id=%llu", (unsigned long long)op->request->cancel);
    else
        node_audit(op->rq, "restore_backup", "backup=%s topic=%s as=%s", KB_QUOTE(o->backup),
                   o->topic != NULL ? o->topic : "*", o->new_name != NULL ? o->new_name : "-");
}

static void on_done(void *arg, const Kvorum__RestoreResponse *response)
{
    node_request_respond(((struct restore_op *)arg)->rq, response);
}

static void cancel(struct node_request *rq)
{
    node_restore_request_cancel(((struct restore_op *)rq->op)->running);
}

/* Alter on the cluster lets a client create ACLs, so no check of single topics could restrict it.
 */
static void run(struct node_request *rq, struct restore_op *op)
{
    if (!api_private_admit(rq, KW_ACL_ALTER, "A restore"))
        return;
    op->rq = rq;
    op->admin = (struct meta_acl_client){
        .principal = rq->principal, .host = rq->client_host, .roles = rq->roles};
    op->running = node_restore_request(
        rq->node, op->request,
        (struct node_restore_caller){.admin = node_request_is_restricted(rq) ? &op->admin : NULL,
                                     .trash = api_trash_period(rq->node),
                                     .sending = on_sending,
                                     .done = on_done,
                                     .arg = op});
    node_request_attach(rq, op, cancel);
}

void api_restore(struct node_request *rq)
{
    struct restore_op *op = kb_arena_new(&rq->arena, struct restore_op);
    if (op == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    op->request = rq->message;
    if (op->request->action_case == KVORUM__RESTORE_REQUEST__ACTION__NOT_SET)
        api_private_fail(rq, KW_INVALID_REQUEST, "The request has no known action.");
    else if (op->request->action_case == KVORUM__RESTORE_REQUEST__ACTION_STATUS)
        describe(rq);
    else
        run(rq, op);
}
