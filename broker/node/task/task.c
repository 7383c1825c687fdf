#include "broker/node/task/task.h"

#include <stdarg.h>
#include <stdio.h>

struct node_tasks {
    struct node_task root;
    LIST_HEAD(, node_task) polled;
};

static struct node_tasks *tasks_of(struct node *n)
{
    if (n->tasks == NULL) {
        n->tasks = kb_new(struct node_tasks);
        node_task_init(&n->tasks->root, n);
    }
    return n->tasks;
}

struct node_task *node_root_task(struct node *n)
{
    return &tasks_of(n)->root;
}

void node_tasks_free(struct node *n)
{
    KB_ASSERT(node_task_is_idle(node_root_task(n)));
    KB_ASSERT(LIST_EMPTY(&n->tasks->polled));
    n->tasks = kb_free(n->tasks);
}

static void assert_running(const struct node_task *t)
{
    KB_ASSERT(t->node != NULL);
    KB_ASSERT(!t->completed_);
}

bool node_task_is_idle(const struct node_task *t)
{
    return LIST_EMPTY(&t->waits_) && t->next_ == NULL;
}

bool node_task_is_ready(const struct node_task *t)
{
    return node_task_is_idle(t) && node_retry_is_due(t->node, &t->retry);
}

/* ---- steps ---- */

static void run_step(struct node_task *t, node_step_fn *step)
{
    assert_running(t);
    struct kb_budget *budget = &t->node->background_budget;
    bool timed_out = t->joins_ && !LIST_EMPTY(&t->waits_);
    t->next_ = NULL;
    t->joins_ = false;
    kb_budget_give(budget, t->charged_bytes_);
    t->charged_bytes_ = t->arena.used_bytes + t->scratch.used_bytes;
    kb_budget_charge(budget, t->charged_bytes_);
    if (t->exceeded != NULL && (timed_out || t->charged_bytes_ > budget->limit_bytes)) {
        node_task_cancel(t);
        t->exceeded(t, timed_out ? NODE_TASK_TIMED_OUT : NODE_TASK_TOO_LARGE);
    } else {
        step(t);
    }
}

static void on_timer(void *arg)
{
    struct node_task *t = arg;
    run_step(t, t->next_);
}

static void arm(struct node_task *t, uint64_t delay_ms)
{
    if (t->node->freeing)
        return;
    if (t->timer_ == NULL)
        t->timer_ = kb_timer_new(t->node->env, on_timer, t);
    kb_timer_arm(t->timer_, delay_ms);
}

/* Sets the timer for the step of node_task_then, whenever the operations have changed. */
static void schedule_join(struct node_task *t)
{
    if (!t->joins_)
        return;
    if (LIST_EMPTY(&t->waits_))
        arm(t, 0);
    else if (t->exceeded != NULL)
        arm(t, NODE_TASK_TIMEOUT_MS);
    else
        t->timer_ = kb_timer_free(t->timer_);
}

static void set_next(struct node_task *t, node_step_fn *next)
{
    assert_running(t);
    KB_ASSERT(t->next_ == NULL);
    KB_ASSERT(next != NULL);
    t->next_ = next;
}

void node_task_then(struct node_task *t, node_step_fn *next)
{
    set_next(t, next);
    t->joins_ = true;
    schedule_join(t);
}

void node_task_after(struct node_task *t, uint64_t delay_ms, node_step_fn *next)
{
    set_next(t, next);
    arm(t, delay_ms);
}

void node_task_poll(struct node_task *t, node_step_fn *step)
{
    struct node_tasks *all = tasks_of(t->node);
    if (step != NULL)
        assert_running(t);
    if (t->poll_ == NULL && step != NULL)
        LIST_INSERT_HEAD(&all->polled, t, polled_);
    else if (t->poll_ != NULL && step == NULL)
        LIST_REMOVE(t, polled_);
    t->poll_ = step;
}

void node_task_wake(struct node_task *t)
{
    if (node_task_is_ready(t))
        node_task_then(t, t->poll_);
}

/* A step may end any task, so those that await their turn are in a list that they can leave. */
void node_tasks_tick(struct node *n)
{
    struct node_tasks *all = tasks_of(n);
    LIST_HEAD(, node_task) turns = {0};
    struct node_task *t = NULL;
    while ((t = LIST_FIRST(&all->polled)) != NULL) {
        LIST_REMOVE(t, polled_);
        LIST_INSERT_HEAD(&turns, t, polled_);
    }
    while ((t = LIST_FIRST(&turns)) != NULL) {
        LIST_REMOVE(t, polled_);
        LIST_INSERT_HEAD(&all->polled, t, polled_);
        if (node_task_is_ready(t))
            run_step(t, t->poll_);
    }
}

/* ---- operations ---- */

void node_wait_begin(struct node_wait *w, struct node_task *t, void (*cancel)(void *arg), void *arg)
{
    assert_running(t);
    KB_ASSERT(w->task == NULL);
    *w = (struct node_wait){.task = t, .cancel_ = cancel, .arg_ = arg};
    LIST_INSERT_HEAD(&t->waits_, w, entries_);
    schedule_join(t);
}

void node_wait_end(struct node_wait *w)
{
    struct node_task *t = w->task;
    KB_ASSERT(t != NULL);
    assert_running(t);
    LIST_REMOVE(w, entries_);
    w->task = NULL;
    schedule_join(t);
}

void node_task_cancel(struct node_task *t)
{
    struct node_wait *w = NULL;
    t->next_ = NULL;
    t->joins_ = false;
    t->timer_ = kb_timer_free(t->timer_);
    while ((w = LIST_FIRST(&t->waits_)) != NULL) {
        node_wait_end(w);
        w->cancel_(w->arg_);
    }
}

/* ---- life ---- */

void node_task_init(struct node_task *t, struct node *n)
{
    *t = (struct node_task){.node = n};
    kb_arena_init(&t->arena, SIZE_MAX / 2);
    kb_arena_init(&t->scratch, SIZE_MAX / 2);
}

static void cancel_child(void *child)
{
    (void)node_task_free(child);
}

void node_task_start(struct node_task *t, struct node_task *parent, node_step_fn *release)
{
    node_task_init(t, parent->node);
    t->release_ = release;
    node_wait_begin(&t->in_parent_, parent, cancel_child, t);
}

void node_task_complete(struct node_task *t)
{
    assert_running(t);
    node_task_cancel(t);
    node_task_poll(t, NULL);
    t->completed_ = true;
    if (t->in_parent_.task != NULL)
        node_wait_end(&t->in_parent_);
}

void node_task_release(struct node_task *t)
{
    if (t->node == NULL)
        return;
    if (!t->completed_)
        node_task_complete(t);
    if (t->release_ != NULL)
        t->release_(t);
    node_retry_reset(t->node, &t->retry);
    kb_arena_release(&t->arena);
    kb_arena_release(&t->scratch);
    kb_budget_give(&t->node->background_budget, t->charged_bytes_);
    (void)kb_free(t->error);
    *t = (struct node_task){0};
}

void *node_task_free(void *child)
{
    if (child != NULL)
        node_task_release(child);
    return kb_free(child);
}

/* ---- results ---- */

void node_task_error(struct node_task *t, const char *format, ...)
{
    char error[NODE_TASK_ERROR_BYTES];
    va_list args;
    if (t->error != NULL)
        return;
    va_start(args, format);
    (void)vsnprintf(error, sizeof(error), format, args);
    va_end(args);
    t->error = kb_strdup(error);
}

void *node_grow_(struct kb_arena *arena, void *array, size_t count, size_t element_bytes)
{
    if ((count & (count - 1)) != 0)
        return array;
    void *grown = kb_arena_calloc(arena, count > 0 ? 2 * count : 1, element_bytes);
    KB_ASSERT(grown != NULL);
    if (count > 0)
        memcpy(grown, array, count * element_bytes);
    return grown;
}
