#include "broker/node/partition/repair_command.h"

#include "broker/node/base/storage.h"
#include "broker/node/partition/repair_private.h"
#include "replication/log/dir/offline.h"

enum { COMMANDS_MAX = 16 };

struct node_repair_command {
    struct node *node;
    struct kb_uuid topic_id;
    int32_t index;
    struct log_loss *loss; /* NULL: a search */
    char *stray_dir;       /* NULL unless a loss is accepted */
    bool waits;            /* for the other replicas to confirm the loss */
    node_repair_command_fn *fn;
    void *arg;
    LIST_ENTRY(node_repair_command) entries;
};

bool node_repair_command_can_run(const struct node_partition *p)
{
    return p != NULL && node_repair_is_stable(p) && rep_log_state(p->rep) != REP_LOG_DAMAGED;
}

static struct node_repair_command *command_new(struct node_partition *p, node_repair_command_fn *fn,
                                               void *arg)
{
    struct node_repairs *all = node_repairs_of(p->node);
    struct node_repair_command *c = NULL;
    size_t count = 0;
    KB_ASSERT(node_repair_command_can_run(p));
    for (c = LIST_FIRST(&all->commands); c != NULL; c = LIST_NEXT(c, entries))
        count++;
    if (count == COMMANDS_MAX)
        return NULL;
    c = kb_new(struct node_repair_command);
    *c = (struct node_repair_command){
        .node = p->node, .topic_id = p->topic_id, .index = p->index, .fn = fn, .arg = arg};
    LIST_INSERT_HEAD(&all->commands, c, entries);
    return c;
}

static void command_free(struct node_repair_command *c)
{
    LIST_REMOVE(c, entries);
    (void)kb_free(c->loss);
    (void)kb_free(c->stray_dir);
    (void)kb_free(c);
}

static void command_end(struct node_repair_command *c, int result)
{
    if (c->fn != NULL)
        c->fn(c->arg, result, c->loss);
    command_free(c);
}

static void on_done(struct log *log, void *user, int result)
{
    struct node_repair_command *c = user;
    struct node_partition *p = node_partition_find(c->node, &c->topic_id, c->index);
    bool dry_run = c->loss != NULL && c->stray_dir == NULL;
    if (p != NULL && p->log == log && node_repair_is_open(p) && !dry_run) {
        if (result == 0 && c->loss != NULL) {
            kb_log_warn("repair", "event=%s tp=%s-%d from=%lld to=%lld stray=%s",
                        c->loss->restored ? "header_restored" : "loss_accepted", p->topic, p->index,
                        (long long)c->loss->from, (long long)c->loss->to, c->stray_dir);
            (void)node_storage_scan(p->dir);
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
        log_ranges_find(p->log, 0, INT64_MAX, 0, on_done, c);
        return c;
    }
    int64_t from = log_range_next(p->log, 0, &range) ? range.from : 0;
    while (log_range_next(p->log, range.to, &range))
        continue;
    log_ranges_find(p->log, from, range.to, LOG_FIND_SALVAGE, on_done, c);
    return c;
}

struct node_repair_command *node_repair_accept_loss(struct node_partition *p,
                                                    const struct log_loss *loss, bool dry_run,
                                                    node_repair_command_fn *fn, void *arg)
{
    struct node_repair_command *c = command_new(p, fn, arg);
    if (c == NULL)
        return NULL;
    if (!dry_run) {
        char *name = kb_asprintf("%s-%d", p->topic, p->index);
        c->stray_dir = log_dir_offline_stray_path(p->dir->path, name,
                                                  kb_env_random_u64(p->node->env));
        (void)kb_free(name);
    }
    c->loss = kb_memdup(loss, sizeof(*loss));
    c->loss->stray_dir = c->stray_dir;
    c->waits = !dry_run;
    if (c->waits)
        node_repair_changed(p); /* earlier responses no longer count */
    else
        log_range_accept_loss(p->log, c->loss, on_done, c);
    return c;
}

/* A replica confirms no loss from before it asks for confirmation until its new batches are
 * readable. So of two replicas that accept the same offsets, at least one fails (2.16). */
bool node_repair_is_accepting_loss(const struct node_partition *p)
{
    const struct node_repair_command *c = NULL;
    LIST_FOREACH(c, &p->node->replicas->repairs->commands, entries)
    {
        if (c->stray_dir != NULL && c->index == p->index &&
            kb_uuid_equal(&c->topic_id, &p->topic_id))
            return true;
    }
    return false;
}

static void accept_if_confirmed(struct node_repair_command *c)
{
    struct node_partition *p = node_partition_find(c->node, &c->topic_id, c->index);
    struct log_range range;
    if (!node_repair_command_can_run(p) || !p->assigned ||
        !log_range_at(p->log, c->loss->from, &range) || range.from != c->loss->from ||
        range.to != c->loss->to) {
        command_end(c, -KB_EAGAIN);
    } else if (node_repair_obstacle(p) == NODE_REPAIR_NO_COPY) {
        c->waits = false;
        log_range_accept_loss(p->log, c->loss, on_done, c);
    } else if (node_repair_obstacle(p) != NODE_REPAIR_NONE) {
        command_end(c, -KB_EUNREACHABLE);
    }
}

void node_repair_commands_tick(struct node *n)
{
    struct node_repair_command *c = NULL;
    struct node_repair_command *next = NULL;
    LIST_FOREACH_SAFE(c, &n->replicas->repairs->commands, entries, next)
    {
        if (c->waits)
            accept_if_confirmed(c);
    }
}

void node_repair_command_abandon(struct node_repair_command *c)
{
    c->fn = NULL;
}

void node_repair_commands_free(struct node *n)
{
    struct node_repairs *all = n->replicas->repairs;
    struct node_repair_command *next = all != NULL ? LIST_FIRST(&all->commands) : NULL;
    while (next != NULL) {
        struct node_repair_command *c = next;
        next = LIST_NEXT(c, entries);
        command_free(c);
    }
}
