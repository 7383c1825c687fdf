/* One broker takes the restore through its phases. The metadata has the position, and the
 * controller takes a step only there, so a successor or a repeat changes nothing twice. */
#include "broker/features/restore/private.h"
#include "broker/node/base/defaults.h"
#include "proto/base/mutant.h"

enum {
    STEP_SETTINGS = 2000,
    STEP_TOPICS = 200,
    STEP_PARTITIONS = 2000, /* unless it is one topic */
};

static struct restore_driver *driver_of(struct node_task *t)
{
    return (struct restore_driver *)t;
}

/* ---- updates ---- */

static void on_updated(void *arg, int32_t error, struct kb_view response)
{
    struct restore_driver *d = arg;
    if (error == KW_MESSAGE_TOO_LARGE || error == KW_INVALID_REQUEST)
        restore_failed(d->task.node, &d->attempts, true,
                       "The controller refuses a part of the backup with %s.",
                       kw_error_name(error));
    (void)node_retry_update(d->task.node, &d->task.retry, error == KW_NONE);
    node_task_wake(&d->task);
}

static void on_stepped(void *arg, int32_t error, struct kb_view response)
{
    struct restore_driver *d = arg;
    if (error == KW_NONE)
        node_retry_reset(d->task.node, &d->attempts.retry);
    on_updated(d, error, response);
}

static void send_update(struct restore_driver *d, Kvorum__RestoreUpdate *u, node_update_fn *fn)
{
    KC_SET(u, restore_id, d->all->id);
    node_task_update(&d->task, NODE_UPDATE_RESTORE, &u->base, fn, d);
}

static void send_step(struct node_task *t)
{
    struct restore_driver *d = driver_of(t);
    Kvorum__RestoreUpdate u = KVORUM__RESTORE_UPDATE__INIT;
    if (t->error != NULL) {
        restore_failed(t->node, &d->attempts, false, "%s", t->error);
        t->error = kb_free(t->error);
        return;
    }
    u.kind_case = KVORUM__RESTORE_UPDATE__KIND_STEP;
    u.step = &d->step;
    send_update(d, &u, on_stepped);
}

static void send_problem(struct restore_driver *d, struct meta_restore_problem shown)
{
    Kvorum__RestoreUpdate u = KVORUM__RESTORE_UPDATE__INIT;
    Kvorum__RestoreUpdate__Problem problem = KVORUM__RESTORE_UPDATE__PROBLEM__INIT;
    problem.text = shown.text;
    problem.has_lasting = problem.lasting = shown.lasting;
    u.kind_case = KVORUM__RESTORE_UPDATE__KIND_PROBLEM;
    u.problem = &problem;
    send_update(d, &u, on_updated);
}

void restore_omit(struct restore_driver *d, char *text)
{
    *NODE_PUSH(&d->task.scratch, d->step.omissions, d->step.n_omissions) = text;
}

/* ---- settings ---- */

static bool same_text(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

/* A user's credentials, a resource's configs and the ACLs of the cluster take effect together. */
static bool belong_together(const Kc__Record *a, const Kc__Record *b)
{
    if (a->kind_case != b->kind_case)
        return false;
    if (a->kind_case == KC__RECORD__KIND_SCRAM)
        return same_text(a->scram->user, b->scram->user);
    if (a->kind_case == KC__RECORD__KIND_CONFIG)
        return same_text(a->config->resource_name, b->config->resource_name);
    return a->kind_case == KC__RECORD__KIND_ACL && a->acl->resource_type == KW_ACL_CLUSTER &&
           b->acl->resource_type == KW_ACL_CLUSTER;
}

static void add_grant(struct restore_driver *d, const char *principal)
{
    struct kb_arena *arena = &d->task.scratch;
    Kc__Record *record = kb_arena_new(arena, Kc__Record);
    Kc__AclRecord *acl = kb_arena_new(arena, Kc__AclRecord);
    kc__record__init(record);
    kc__acl_record__init(acl);
    KC_SET(acl, resource_type, KW_ACL_CLUSTER);
    KC_SET(acl, pattern_type, KW_ACL_LITERAL);
    KC_SET(acl, operation, KW_ACL_ALTER);
    KC_SET(acl, permission_type, KW_ACL_ALLOW);
    acl->resource_name = kc_str(KW_ACL_CLUSTER_NAME.data);
    acl->principal = kb_arena_printf(arena, "%s", principal);
    acl->host = kc_str("*");
    record->kind_case = KC__RECORD__KIND_ACL;
    record->acl = acl;
    *NODE_PUSH(arena, d->step.settings, d->step.n_settings) = record;
}

static void take_settings(struct restore_driver *d, const struct meta_restore *r,
                          const Kvorum__BackupIndex *index)
{
    const struct meta_image *image = d->task.node->image;
    const struct meta_acl_client client = {r->principal, r->host, false, r->roles};
    const struct meta_acl_client *admin = r->principal != NULL && !KB_MUTANT("restore-locks-out")
                                              ? &client
                                              : NULL;
    size_t bytes = 0;
    size_t at = r->next_item;
    if (at == 0 && meta_restore_needs_grant(image, index->records, index->n_records, admin))
        add_grant(d, r->principal);
    for (; at < index->n_records; at++) {
        Kc__Record *record = index->records[at];
        size_t parts = at > r->next_item && belong_together(index->records[at - 1], record) ? 2 : 1;
        if (bytes >= parts * RESTORE_STEP_BYTES || at - r->next_item >= parts * STEP_SETTINGS)
            break;
        bytes += protobuf_c_message_get_packed_size(&record->base);
        if (meta_restore_judge(image, record, admin) != META_SETTING_LOCKS_OUT)
            *NODE_PUSH(&d->task.scratch, d->step.settings, d->step.n_settings) = record;
        else
            restore_omit(d, kb_arena_printf(&d->task.scratch,
                                            "A Deny ACL of %s on the cluster is left out, because "
                                            "it would lock out %s.",
                                            record->acl->principal, r->principal));
    }
    d->step.items = (uint32_t)(at - r->next_item);
    d->step.last = at >= index->n_records;
}

/* ---- topics ---- */

static void take_topics(struct restore_driver *d, const struct meta_restore *r,
                        const Kvorum__BackupIndex *index)
{
    struct kb_arena *arena = &d->task.scratch;
    const struct restore_target target = {d->task.node->image,
                                          node_shortest_defaults(d->task.node, &d->task.scratch),
                                          &r->options, index};
    size_t bytes = 0;
    size_t partitions = 0;
    size_t at = r->next_item;
    for (; at < index->n_topics; at++) {
        const Kvorum__BackupTopic *from = index->topics[at];
        if (!restore_selects(&r->options, from) ||
            (r->options.skip_existing && meta_image_topic(d->task.node->image, from->name) != NULL))
            continue;
        if (d->step.n_topics == STEP_TOPICS || bytes >= RESTORE_STEP_BYTES ||
            (partitions > 0 && partitions + from->n_partitions > STEP_PARTITIONS))
            break;
        const char *changes = NULL; /* the plan has shown them */
        Kvorum__RestoreNewTopic *t = restore_new_topic(&target, from, arena, &changes);
        size_t missing = restore_missing_partitions(from);
        *NODE_PUSH(arena, d->step.topics, d->step.n_topics) = t;
        bytes += protobuf_c_message_get_packed_size(&t->base);
        partitions += from->n_partitions;
        if (missing > 0)
            restore_omit(d, kb_arena_printf(arena,
                                            "%zu partition(s) of topic %s are empty, because the "
                                            "backup has no data for them.",
                                            missing, t->name));
    }
    d->step.items = (uint32_t)(at - r->next_item);
    d->step.last = at >= index->n_topics;
    struct restore_gaps gaps = restore_gaps_of(&r->options, index);
    if (d->step.last && gaps.groups)
        restore_omit(d, kc_str(RESTORE_LACKS_GROUPS));
    if (d->step.last && gaps.commits)
        restore_omit(d, kc_str(RESTORE_LACKS_COMMITS));
    for (size_t i = 0; d->step.last && i < index->n_notes; i++) {
        if (index->notes[i]->omission)
            restore_omit(d, index->notes[i]->text);
    }
}

/* ---- the loop ---- */

/* All topics exist, and none can be sealed yet. */
static bool follows_topics(const struct meta_restore *r)
{
    return r->phase == META_RESTORE_GROUPS && r->next_item == 0;
}

static void take_step(struct restore_driver *d, const struct meta_restore *r,
                      const Kvorum__BackupIndex *index)
{
    Kvorum__RestoreStep *s = &d->step;
    kvorum__restore_step__init(s);
    s->has_items = s->has_last = true;
    KC_SET(s, phase, r->phase);
    KC_SET(s, next_item, r->next_item);
    if (follows_topics(r))
        restore_omit_inherited(d);
    if (r->phase == META_RESTORE_SETTINGS)
        take_settings(d, r, index);
    else if (r->phase == META_RESTORE_TOPICS)
        take_topics(d, r, index);
    else if ((r->options.topic == NULL || r->options.groups) && !KB_MUTANT("restore-skips-groups"))
        restore_write_groups(d, index);
    else
        s->last = true;
    if (r->phase == META_RESTORE_GROUPS)
        node_task_then(&d->task, send_step);
    else
        send_step(&d->task); /* at once, because it borrows from the image */
}

static void next_step(struct node_task *t)
{
    struct restore_driver *d = driver_of(t);
    const struct meta_restore *r = restore_of(d->all);
    Kvorum__RestoreUpdate advance = KVORUM__RESTORE_UPDATE__INIT;
    kb_arena_reset(&t->scratch);
    if (r != NULL && meta_restore_can_advance(t->node->image)) {
        advance.kind_case = KVORUM__RESTORE_UPDATE__KIND_ADVANCE;
        advance.advance = true;
        send_update(d, &advance, on_updated);
        return;
    }
    if (r == NULL || r->phase == META_RESTORE_RECORDS)
        return;
    const Kvorum__BackupIndex *index = restore_index(d->all);
    const struct restore_attempts *attempts = index != NULL ? &d->attempts : &d->all->load_attempts;
    struct meta_restore_problem problem = restore_problem_of(attempts);
    if (problem.text != NULL && restore_problem_is_news(attempts, r->problem))
        send_problem(d, problem);
    else if (index != NULL && node_retry_is_due(t->node, &d->attempts.retry) &&
             (!follows_topics(r) || restore_check_inherited(d)))
        take_step(d, r, index);
}

static void on_exceeded(struct node_task *t, enum node_task_limit limit)
{
    kb_arena_reset(&t->scratch);
    t->error = kb_free(t->error);
    node_task_error(t, "A broker does not respond, or broker %d lacks memory. Check kvorum health.",
                    t->node->config.node_id);
    send_step(t);
}

struct restore_driver *restore_driver_new(struct node_restores *all)
{
    struct restore_driver *d = kb_new(struct restore_driver);
    d->all = all;
    node_task_init(&d->task, all->task.node);
    d->task.exceeded = on_exceeded;
    node_task_poll(&d->task, next_step);
    return d;
}

struct restore_driver *restore_driver_free(struct restore_driver *d)
{
    if (d == NULL)
        return NULL;
    (void)node_task_free(d->inherited);
    node_retry_reset(d->task.node, &d->attempts.retry);
    node_task_release(&d->task);
    return kb_free(d);
}
