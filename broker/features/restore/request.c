/* An operator's request: find the backup, load its index, ask for free space, make the plan, and
 * then start or cancel the restore at the controller. */
#include "broker/features/restore/private.h"
#include "proto/kafka/names.h"

struct node_restore_request {
    struct node_task task; /* first */
    const Kvorum__RestoreRequest *request;
    struct node_restore_caller caller;
    Kvorum__RestoreOptions wanted;
    struct meta_restore_options options; /* the same */
    struct restore_candidates candidates;
    size_t next_candidate;
    struct {
        const struct restore_candidate *newest; /* NULL: none */
        size_t count;
    } flawed;               /* candidates that were passed over */
    const char *unreadable; /* about a summary, which may be that of the latest backup */
    struct backup_index *index;
    struct import_space space;
    struct restore_planner planner;
    bool sent;
};

static struct node_restore_request *request_of(struct node_task *t)
{
    return (struct node_restore_request *)t;
}

void node_restore_request_cancel(struct node_restore_request *r)
{
    (void)backup_index_unref(r->index);
    node_task_release(&r->task);
    (void)kb_free(r);
}

static void finish(struct node_restore_request *r, int32_t error, const char *message)
{
    Kvorum__RestoreResponse response = KVORUM__RESTORE_RESPONSE__INIT;
    KC_SET(&response, error, error);
    response.message = kc_str(message);
    if (r->planner.plan.backup != NULL && !r->sent)
        response.plan = &r->planner.plan;
    if (r->request->action_case != KVORUM__RESTORE_REQUEST__ACTION_PLAN)
        response.status = node_restore_status(r->task.node->image, &r->task.scratch);
    node_task_complete(&r->task);
    r->caller.done(r->caller.arg, &response);
    node_restore_request_cancel(r);
}

static void on_exceeded(struct node_task *t, enum node_task_limit limit)
{
    finish(request_of(t), KW_THROTTLING_QUOTA_EXCEEDED,
           "A broker does not respond, or this one lacks memory. Try again.");
}

/* ---- at the controller ---- */

static bool is_cancelled(const struct node_restore_request *r)
{
    const struct meta_restore *last = meta_restore_last(r->task.node->image);
    return r->request->action_case == KVORUM__RESTORE_REQUEST__ACTION_CANCEL && last != NULL &&
           last->id == r->request->cancel && last->phase == META_RESTORE_CANCELLED;
}

static void on_updated(void *arg, int32_t error, struct kb_view response)
{
    struct node_restore_request *r = arg;
    if (error == KW_NONE || is_cancelled(r))
        finish(r, KW_NONE, NULL);
    else if (response.size > 0)
        finish(r, error,
               kb_arena_strndup(&r->task.scratch, (const char *)response.data, response.size));
    else
        finish(r, KW_NOT_CONTROLLER, "The controller has not responded. Try again.");
}

static void send_update(struct node_restore_request *r, const Kvorum__RestoreUpdate *u)
{
    r->sent = true;
    r->caller.sending(r->caller.arg, r->index != NULL ? &r->wanted : NULL);
    node_task_update(&r->task, NODE_UPDATE_RESTORE, &u->base, on_updated, r);
}

static void send_cancel(struct node_restore_request *r)
{
    Kvorum__RestoreUpdate u = KVORUM__RESTORE_UPDATE__INIT;
    Kvorum__RestoreUpdate__Cancel cancel = KVORUM__RESTORE_UPDATE__CANCEL__INIT;
    KC_SET(&cancel, deleted_ms, r->caller.trash.deleted_ms);
    KC_SET(&cancel, expires_ms, r->caller.trash.expires_ms);
    KC_SET(&u, restore_id, r->request->cancel);
    u.kind_case = KVORUM__RESTORE_UPDATE__KIND_CANCEL;
    u.cancel = &cancel;
    send_update(r, &u);
}

static void send_begin(struct node_restore_request *r)
{
    Kvorum__RestoreUpdate u = KVORUM__RESTORE_UPDATE__INIT;
    Kvorum__RestoreUpdate__Begin begin = KVORUM__RESTORE_UPDATE__BEGIN__INIT;
    Kvorum__RestoreHead head = KVORUM__RESTORE_HEAD__INIT;
    head.options = &r->wanted;
    KC_SET(&head, request_id, r->request->start->request_id);
    head.principal = r->caller.admin != NULL ? kc_str(r->caller.admin->principal) : NULL;
    head.host = r->caller.admin != NULL ? kc_str(r->caller.admin->host) : NULL;
    head.roles = r->caller.admin != NULL ? kc_str(r->caller.admin->roles) : NULL;
    begin.head = &head;
    begin.has_next_producer_id = !r->planner.plan.own_backup;
    begin.next_producer_id = r->index->contents->next_producer_id;
    u.kind_case = KVORUM__RESTORE_UPDATE__KIND_BEGIN;
    u.begin = &begin;
    send_update(r, &u);
}

/* ---- the plan ---- */

static bool is_repeat(const struct node_restore_request *r)
{
    const struct meta_restore *last = meta_restore_last(r->task.node->image);
    return r->request->action_case == KVORUM__RESTORE_REQUEST__ACTION_START && last != NULL &&
           meta_restore_is_repeat(last, &r->wanted, r->request->start->request_id);
}

static void make_plan(struct node_task *t)
{
    struct node_restore_request *r = request_of(t);
    Kvorum__RestorePlan *plan = &r->planner.plan;
    plan->has_free_bytes = r->space.complete;
    plan->free_bytes = r->space.sum_bytes;
    if (is_repeat(r)) {
        finish(r, KW_NONE, NULL);
        return;
    }
    r->planner.index = r->index->contents;
    r->planner.space = &r->space;
    restore_plan(&r->planner);
    if (r->request->action_case == KVORUM__RESTORE_REQUEST__ACTION_PLAN) {
        finish(r, KW_NONE, NULL);
        return;
    }
    for (size_t i = 0; i < plan->n_findings; i++) {
        if (plan->findings[i]->error) {
            finish(r, KW_POLICY_VIOLATION, plan->findings[i]->text);
            return;
        }
    }
    send_begin(r);
}

/* ---- the backup ---- */

static void load_next(struct node_task *t);

static void pass_over(struct node_restore_request *r, const struct restore_candidate *c)
{
    if (r->flawed.count++ == 0)
        r->flawed.newest = c;
}

/* A backup that lacks only other topics is complete for this one. */
static bool is_flawed_for(const struct node_restore_request *r, const struct restore_candidate *c,
                          const Kvorum__BackupIndex *index)
{
    struct restore_gaps gaps = restore_gaps_of(&r->options, index);
    return c->damaged || (c->incomplete && (gaps.records || gaps.groups || gaps.commits));
}

static void on_chosen(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct node_restore_request *r = arg;
    struct kb_arena *arena = &r->task.arena;
    if (error != KW_NONE) {
        finish(r, error, why);
        return;
    }
    if (r->wanted.topic != NULL && backup_index_topic(index->contents, r->wanted.topic) == NULL) {
        (void)backup_index_unref(index);
        node_task_then(&r->task, load_next);
        return;
    }
    r->index = index;
    r->wanted.backup = index->contents->summary->id;
    if (r->flawed.newest != NULL)
        restore_find(
            &r->planner, false, "latest",
            kb_arena_printf(
                arena,
                r->wanted.has_until_ms
                    ? "%zu backup(s) that suit --until better are incomplete or damaged. See: "
                      "%s"
                    : "This is the newest complete backup. %zu later one(s) are incomplete or "
                      "damaged, but may have newer records. See: %s",
                r->flawed.count, KW_COMMAND("kvorum backup ls %s", r->flawed.newest->name)));
    if (r->unreadable != NULL)
        restore_find(&r->planner, true, "bucket",
                     kb_arena_printf(arena, "%s To restore this one, give its id: %s",
                                     r->unreadable, r->wanted.backup));
    import_read_space(&r->task, &r->space);
    node_task_then(&r->task, make_plan);
}

/* A topic that the backup lacks is looked for once in each folder. */
static bool may_be_newer(const struct node_restore_request *r, const struct restore_candidate *c)
{
    return r->wanted.roll_forward &&
           (c == r->candidates.items || c[-1].id.bootstrap_id != c->id.bootstrap_id);
}

static void on_index(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct node_restore_request *r = arg;
    const struct restore_candidate *c = &r->candidates.items[r->next_candidate++];
    if (error != KW_NONE && !c->damaged) {
        finish(r, error, why);
        return;
    }
    const Kvorum__BackupTopic *t = error == KW_NONE && r->wanted.topic != NULL
                                       ? backup_index_topic(index->contents, r->wanted.topic)
                                       : NULL;
    if (error != KW_NONE || (t != NULL && is_flawed_for(r, c, index->contents))) {
        pass_over(r, c);
    } else if (t != NULL || r->wanted.topic == NULL || may_be_newer(r, c)) {
        restore_move_ends(&r->task, index, &r->options, on_chosen, r);
        return;
    }
    (void)backup_index_unref(index);
    node_task_then(&r->task, load_next);
}

static void load_next(struct node_task *t)
{
    struct node_restore_request *r = request_of(t);
    for (; r->next_candidate < r->candidates.count; r->next_candidate++) {
        const struct restore_candidate *c = &r->candidates.items[r->next_candidate];
        if (r->flawed.newest != NULL && r->flawed.newest->origin_id != c->origin_id)
            break; /* another cluster's backup is no substitute */
        if (r->wanted.topic != NULL || !(c->incomplete || c->damaged)) {
            node_backup_load(&r->task, c->id, on_index, r);
            return;
        }
        pass_over(r, c);
    }
    if (r->flawed.newest == NULL)
        finish(r, r->candidates.error, r->candidates.why);
    else
        finish(r, KW_POLICY_VIOLATION,
               kb_arena_printf(&t->arena,
                               "Every backup is incomplete or damaged. To restore what the newest "
                               "one has, give its id. See: %s",
                               KW_COMMAND("kvorum backup ls %s", r->flawed.newest->name)));
}

static void on_listed(void *arg, const struct node_backup_listing *listing)
{
    struct node_restore_request *r = arg;
    struct kb_arena *arena = &r->task.arena;
    if (listing->error != NULL) {
        finish(r, KW_KAFKA_STORAGE_ERROR,
               kb_arena_printf(arena, "The bucket cannot be listed: %s", listing->error));
        return;
    }
    r->candidates = restore_candidates(r->task.node->image, listing, &r->options, arena);
    if (listing->unreadable_count > 0) {
        const char *text = kb_arena_printf(arena, "A later backup may be unreadable. %s",
                                           listing->unreadable[0]);
        r->unreadable = text;
        r->candidates.why = kb_arena_printf(arena, "%s %s", r->candidates.why, text);
    }
    node_task_then(&r->task, load_next);
}

/* NULL if they are valid. */
static const char *check_options(const Kvorum__RestoreOptions *o)
{
    const char *why = NULL;
    const char *name = o->new_name != NULL ? o->new_name : o->topic;
    if (o->until_ms < 0)
        return "--until must be after 1970.";
    if (o->topic == NULL)
        return o->new_name != NULL ? "--as needs --topic." : NULL;
    if (meta_topic_name_check(o->topic, strlen(o->topic), &why) < 0 ||
        meta_topic_name_check(name, strlen(name), &why) < 0)
        return why;
    if (meta_topic_name_internal(name) || strcmp(name, META_LOG_TOPIC) == 0)
        return "An internal topic cannot be restored. Choose another name.";
    return o->skip_existing ? "--skip-existing cannot be combined with --topic." : NULL;
}

static void find_backup(struct node_restore_request *r)
{
    struct node *n = r->task.node;
    struct restore_candidate *c = kb_arena_new(&r->task.arena, struct restore_candidate);
    if (r->wanted.backup == NULL) {
        node_backup_list(&r->task, on_listed, r);
    } else if (meta_backup_id_parse(r->wanted.backup, meta_bucket_folder(n->image), &c->id) < 0) {
        finish(r, KW_INVALID_REQUEST, "This is not the id of a backup. See: kvorum backup ls");
    } else {
        const char *why = kb_arena_printf(&r->task.arena, "The backup has no topic %s. See: %s",
                                          r->wanted.topic != NULL ? r->wanted.topic : "",
                                          KW_COMMAND("kvorum backup ls %s", r->wanted.backup));
        r->candidates = (struct restore_candidates){c, 1, KW_RESOURCE_NOT_FOUND, why};
        load_next(&r->task);
    }
}

static void begin(struct node_task *t)
{
    struct node_restore_request *r = request_of(t);
    const char *problem = check_options(&r->wanted);
    if (r->request->action_case == KVORUM__RESTORE_REQUEST__ACTION_CANCEL)
        send_cancel(r);
    else if (problem != NULL)
        finish(r, KW_INVALID_REQUEST, problem);
    else if (is_repeat(r))
        finish(r, KW_NONE, NULL);
    else if (kb_bucket_name(t->node->env) == NULL)
        finish(r, KW_INVALID_CONFIG, "This broker has no bucket. " META_BACKUP_SET_BUCKET);
    else
        find_backup(r);
}

struct node_restore_request *node_restore_request(struct node *n, const Kvorum__RestoreRequest *q,
                                                  struct node_restore_caller caller)
{
    struct node_restore_request *r = kb_new(struct node_restore_request);
    const Kvorum__RestoreOptions *o = q->action_case == KVORUM__RESTORE_REQUEST__ACTION_PLAN
                                          ? q->plan
                                      : q->action_case == KVORUM__RESTORE_REQUEST__ACTION_START
                                          ? q->start->options
                                          : NULL;
    node_task_init(&r->task, n);
    r->task.exceeded = on_exceeded;
    r->request = q;
    r->caller = caller;
    if (o != NULL)
        r->options = meta_restore_options_of(o);
    meta_restore_options_fill(&r->options, &r->wanted);
    r->planner = (struct restore_planner){.node = n,
                                          .options = &r->options,
                                          .admin = caller.admin,
                                          .arena = &r->task.arena,
                                          .plan = KVORUM__RESTORE_PLAN__INIT};
    node_task_then(&r->task, begin);
    return r;
}
