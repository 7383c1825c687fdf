/* Decides when each log writes a savepoint, which bounds what a start after a crash reads. */
#include "broker/node/base/image.h"
#include "broker/node/partition/move.h"
#include "broker/node/upkeep/private.h"
#include "coordinator/metadata/floor.h"
#include "replication/log/save.h"

enum {
    UNIT_BYTES = 64 << 10,     /* less is read faster than it is saved */
    UNIT_COST_BYTES = 8 << 10, /* a large state waits for one more unit per this many bytes */
    BUSY_UNITS = 512,          /* so many are saved at once */
    IDLE_MS = 1000,
    AGE_MS = 30000,
    VISITS_PER_TICK = 256,
    IDLE_SAVES_PER_TICK = 4,
    /* The pause after a save, in multiples of its duration. Syncs compete with appends, so it is
     * long after a busy log that was only overdue. BUSY_UNITS already spaces the others' saves. */
    LONG_PAUSE = 32,
    SHORT_PAUSE = 4,
    PAUSE_MS_MAX = 2000,
};

struct node_savepoints {
    struct node_task task;
    uint64_t unit_bytes;
    struct node_partition *next;   /* to visit; NULL: the first */
    struct node_partition *saving; /* the last one that began; may be NULL */
    bool saving_idle;
    uint64_t pause_factor;
    uint64_t due_ms;
};

static bool is_usable(const struct node_partition *p)
{
    return node_partition_in_service(p) && !node_partition_dir(p)->hung;
}

/* Returns whether a save began. */
static bool visit(struct node_savepoints *t, struct node_partition *p, uint64_t now_ms)
{
    struct upkeep_savepoints *u = &node_partition_upkeep(p)->savepoints;
    struct log_save_status s = log_save_status(log_of(p));
    uint64_t units = s.unsaved_bytes / t->unit_bytes;
    bool worthwhile = units > s.cost_bytes / UNIT_COST_BYTES;
    if (u->unreported && !s.running) {
        u->unreported = false;
        node_upkeep_report(p, UPKEEP_SAVEPOINT, s.error < 0 ? kb_err_text(s.error) : NULL);
    }
    if (!worthwhile)
        node_upkeep_report(p, UPKEEP_SAVEPOINT, NULL);
    if (u->end_offset != log_end_offset(log_of(p))) {
        u->end_offset = log_end_offset(log_of(p));
        u->idle_ms = now_ms + IDLE_MS;
        u->tried = false;
    }
    if (!worthwhile || u->overdue_ms == 0)
        u->overdue_ms = now_ms + AGE_MS;
    bool idle = now_ms >= u->idle_ms;
    bool due = now_ms >= u->overdue_ms || (!u->tried && (idle || units >= BUSY_UNITS));
    if (!worthwhile || !due || !s.possible || node_move_is_running(p))
        return false;
    u->overdue_ms = now_ms + AGE_MS;
    u->tried = u->unreported = true;
    t->saving = p;
    t->saving_idle = idle;
    t->pause_factor = idle || units >= BUSY_UNITS ? SHORT_PAUSE : LONG_PAUSE;
    log_save(log_of(p));
    return true;
}

static bool must_wait(struct node_savepoints *t, uint64_t now_ms)
{
    if (t->saving != NULL && is_usable(t->saving)) {
        struct log_save_status s = log_save_status(log_of(t->saving));
        if (s.running)
            return true;
        uint64_t pause_ms = s.duration_ms * t->pause_factor;
        t->due_ms += s.duration_ms + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
    }
    t->saving = NULL;
    return now_ms < t->due_ms;
}

static void save_if_due(struct node_task *task)
{
    struct node_savepoints *t = (struct node_savepoints *)task;
    struct node *n = task->node;
    uint64_t now_ms = node_now(n);
    int saves = 0;
    if (node_partitions_closing(n) || meta_kvorum_stored(n->image) < META_STORED_V9 ||
        must_wait(t, now_ms))
        return;
    t->due_ms = now_ms;
    if (t->next == NULL)
        t->next = node_partition_first(n);
    for (int i = 0; i < VISITS_PER_TICK && t->next != NULL; i++) {
        struct node_partition *p = t->next;
        t->next = node_partition_next(p);
        if (is_usable(p) && visit(t, p, now_ms) &&
            (!t->saving_idle || ++saves == IDLE_SAVES_PER_TICK))
            return;
    }
}

void node_savepoints_start(struct node_upkeep *u)
{
    u->savepoints = kb_new(struct node_savepoints);
    u->savepoints->unit_bytes = UNIT_BYTES;
    node_task_start(&u->savepoints->task, &u->task, NULL);
    node_task_poll(&u->savepoints->task, save_if_due);
}

void node_savepoints_set_unit(struct node *n, uint64_t bytes)
{
    n->upkeep->savepoints->unit_bytes = bytes;
}

void node_savepoints_forget(const struct node_partition *p)
{
    struct node_savepoints *t = node_partition_node(p)->upkeep->savepoints;
    if (t->next == p)
        t->next = node_partition_next(p);
    if (t->saving == p)
        t->saving = NULL;
}
