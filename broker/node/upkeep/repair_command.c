#include "broker/node/upkeep/repair_command.h"

#include "broker/node/base/storage.h"
#include "broker/node/upkeep/repair_private.h"
#include "replication/log/dir/offline.h"

enum { COMMANDS_MAX = 16 };

struct node_repair_command {
    struct node_task task; /* polls until the other replicas have confirmed a loss */
    struct kb_uuid topic_id;
    int32_t index;
    struct log_loss *loss; /* NULL: a search */
    char *stray_dir;       /* NULL unless a loss is accepted */
    node_repair_command_fn *fn;
    void *arg;
    LIST_ENTRY(node_repair_command) entries;
};

bool node_repair_command_can_run(const struct node_partition *p)
{
    return p != NULL && node_repair_is_stable(p) && !node_partition_is_damaged(p);
}

static void release(struct node_task *t)
{
    struct node_repair_command *c = (struct node_repair_command *)t;
    LIST_REMOVE(c, entries);
    (void)kb_free(c->loss);
    (void)kb_free(c->stray_dir);
}

static struct node_repair_command *command_new(struct node_partition *p, node_repair_command_fn *fn,
                                               void *arg)
{
    struct node_upkeep *u = node_partition_node(p)->upkeep;
    struct node_repair_command *c = NULL;
    size_t count = 0;
    KB_ASSERT(node_repair_command_can_run(p));
    for (c = LIST_FIRST(&u->repairs->commands); c != NULL; c = LIST_NEXT(c, entries))
        count++;
    if (count == COMMANDS_MAX)
        return NULL;
    c = kb_new(struct node_repair_command);
    *c = (struct node_repair_command){.topic_id = *node_partition_topic_id(p),
                                      .index = node_partition_index(p),
                                      .fn = fn,
                                      .arg = arg};
    node_task_start(&c->task, &u->task, release);
    LIST_INSERT_HEAD(&u->repairs->commands, c, entries);
    return c;
}

static void command_end(struct node_repair_command *c, int result)
{
    node_task_complete(&c->task);
    if (c->fn != NULL)
        c->fn(c->arg, result, c->loss);
    (void)node_task_free(c);
}

static void on_done(struct log *log, void *user, int result)
{
    struct node_repair_command *c = user;
    struct node_partition *p = node_partition_find(c->task.node, &c->topic_id, c->index);
    bool dry_run = c->loss != NULL && c->stray_dir == NULL;
    if (p != NULL && log_of(p) == log && node_partition_in_service(p) && !dry_run) {
        if (result == 0 && c->loss != NULL) {
            kb_log_warn("repair", "event=%s tp=%s from=%lld to=%lld stray=%s",
                        c->loss->restored ? "header_restored" : "loss_accepted",
                        node_partition_name(p), (long long)c->loss->from, (long long)c->loss->to,
                        c->stray_dir);
            (void)node_storage_scan(node_partition_dir(p));
        }
        node_repair_changed(p);
    }
    command_end(c, result);
}

struct node_repair_command *node_repair_search(struct node_partition *p, bool salvage,
                                               node_repair_command_fn *fn, void *arg)
{
    struct node_repair_command *c = command_new(p, fn, arg);
    struct log_range range = {0};
    if (c == NULL)
        return NULL;
    if (!salvage) {
        log_ranges_find(log_of(p), 0, INT64_MAX, 0, on_done, c);
        return c;
    }
    int64_t from = log_range_next(log_of(p), 0, &range) ? range.from : 0;
    while (log_range_next(log_of(p), range.to, &range))
        continue;
    log_ranges_find(log_of(p), from, range.to, LOG_FIND_SALVAGE, on_done, c);
    return c;
}

static void accept_if_confirmed(struct node_task *t)
{
    struct node_repair_command *c = (struct node_repair_command *)t;
    struct node_partition *p = node_partition_find(c->task.node, &c->topic_id, c->index);
    struct log_range range;
    if (!node_repair_command_can_run(p) || !node_partition_status(p).assigned ||
        !log_range_at(log_of(p), c->loss->from, &range) || range.from != c->loss->from ||
        range.to != c->loss->to) {
        command_end(c, -KB_EAGAIN);
    } else if (node_repair_obstacle(p) == NODE_REPAIR_NO_COPY) {
        node_task_poll(t, NULL);
        log_range_accept_loss(log_of(p), c->loss, on_done, c);
    } else if (node_repair_obstacle(p) != NODE_REPAIR_NONE) {
        command_end(c, -KB_EUNREACHABLE);
    }
}

struct node_repair_command *node_repair_accept_loss(struct node_partition *p,
                                                    const struct log_loss *loss, bool dry_run,
                                                    node_repair_command_fn *fn, void *arg)
{
    struct node_repair_command *c = command_new(p, fn, arg);
    if (c == NULL)
        return NULL;
    if (!dry_run)
        c->stray_dir = log_dir_offline_stray_path(node_partition_dir(p)->path,
                                                  node_partition_name(p),
                                                  kb_env_random_u64(c->task.node->env));
    c->loss = kb_memdup(loss, sizeof(*loss));
    c->loss->stray_dir = c->stray_dir;
    if (dry_run) {
        log_range_accept_loss(log_of(p), c->loss, on_done, c);
    } else {
        node_repair_changed(p); /* earlier responses no longer count */
        node_task_poll(&c->task, accept_if_confirmed);
    }
    return c;
}

/* A replica confirms no loss from before it asks for confirmation until its new batches are
 * readable. So of two replicas that accept the same offsets, at least one fails (2.16). */
bool node_repair_is_accepting_loss(const struct node_partition *p)
{
    const struct node_repair_command *c = NULL;
    LIST_FOREACH(c, &node_partition_node(p)->upkeep->repairs->commands, entries)
    {
        if (c->stray_dir != NULL && c->index == node_partition_index(p) &&
            kb_uuid_equal(&c->topic_id, node_partition_topic_id(p)))
            return true;
    }
    return false;
}

void node_repair_command_abandon(struct node_repair_command *c)
{
    c->fn = NULL;
}
