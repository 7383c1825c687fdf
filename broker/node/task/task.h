#ifndef NODE_TASK_TASK_H
#define NODE_TASK_TASK_H

/* Background work in steps. A task owns its timer and all that it waits for: calls (calls.h), child
 * tasks and other operations. It cancels them when it ends, so nothing calls back afterwards.
 *
 * A task does not move. Make it the first member of its owner's struct, so that a step can cast it.
 * Steps and callbacks run in later events, and each of them may end the task. */

#include "broker/node/base/state.h"
#include "broker/node/task/retry.h"

enum { NODE_TASK_TIMEOUT_MS = 60000, NODE_TASK_ERROR_BYTES = 512 };

struct node_task;
typedef void node_step_fn(struct node_task *t);

/* One operation that a task waits for. Embed it zeroed. */
struct node_wait {
    struct node_task *task; /* NULL unless it is pending */
    void (*cancel_)(void *arg);
    void *arg_;
    LIST_ENTRY(node_wait) entries_;
};

enum node_task_limit {
    NODE_TASK_TIMED_OUT, /* node_task_then has seen no progress for NODE_TASK_TIMEOUT_MS */
    NODE_TASK_TOO_LARGE, /* the arenas exceed the limit of the node's background_budget */
};

struct node_task {
    struct node *node; /* NULL: it is zeroed or released */
    struct node_retry retry;
    /* Neither refuses an allocation. They are charged to the node before each step. */
    struct kb_arena arena;
    struct kb_arena scratch; /* a step may reset it */
    char *error;             /* see node_task_error; NULL if there is none */
    /* Optional; the limits apply only with it. It runs in place of the next step, after
     * node_task_cancel. */
    void (*exceeded)(struct node_task *t, enum node_task_limit limit);

    /* Private. */
    LIST_HEAD(, node_wait) waits_;
    struct node_wait in_parent_;
    node_step_fn *next_, *poll_, *release_;
    bool joins_, completed_;
    struct kb_timer *timer_;
    LIST_ENTRY(node_task) polled_;
    size_t charged_bytes_;
};

/* ---- a task that its owner releases ---- */

void node_task_init(struct node_task *t, struct node *n);
/* Accepts a zeroed or released task. Release every task before the node is freed. */
void node_task_release(struct node_task *t);

/* ---- a child task ---- */

/* Takes the struct from kb_new that begins with t. The parent waits for it, and frees it when it
 * cancels. release may be NULL; it frees what the struct holds, after its operations are cancelled.
 */
void node_task_start(struct node_task *t, struct node_task *parent, node_step_fn *release);
/* The parent for a caller that has no task, such as a request. That caller keeps the child as a
 * handle until its callback runs. */
struct node_task *node_root_task(struct node *n);
/* Ends a child at any time, without a callback. NULL accepted; returns NULL. */
void *node_task_free(void *child);

/* ---- both ---- */

/* Call it once, before reporting the task's result, and free or release the task afterwards. The
 * task starts nothing more and leaves its parent, so the callback may end that. */
void node_task_complete(struct node_task *t);
/* Cancels what it waits for, and its next step. It stays usable, and keeps its poll. */
void node_task_cancel(struct node_task *t);
/* Whether the task waits for nothing, and has no next step. */
bool node_task_is_idle(const struct node_task *t);
/* Whether the task is idle, and its retry is due. */
bool node_task_is_ready(const struct node_task *t);

/* A task has at most one next step. It runs once the task waits for nothing. */
void node_task_then(struct node_task *t, node_step_fn *next);
/* The next step runs after the delay, whatever is pending. */
void node_task_after(struct node_task *t, uint64_t delay_ms, node_step_fn *next);
/* For work that follows from the image or the clock: from now on, step runs on each of the node's
 * ticks at which the task is ready. That costs an idle broker no wakeup. NULL ends it. */
void node_task_poll(struct node_task *t, node_step_fn *step);
/* If the task is ready, its poll runs without waiting for the tick. */
void node_task_wake(struct node_task *t);

/* For an operation that is neither a call nor a child. cancel(arg) must prevent its callback. */
void node_wait_begin(struct node_wait *w, struct node_task *t, void (*cancel)(void *arg),
                     void *arg);
/* Call it first in that callback. It asserts that the task still waits for the operation. */
void node_wait_end(struct node_wait *w);

/* Keeps only the first error, for a later step to look at. */
void node_task_error(struct node_task *t, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Append a zeroed element to an array in an arena that does not refuse, and return it. The array
 * starts as NULL with count 0 and grows only this way, so its capacity follows from its count. */
void *node_grow_(struct kb_arena *arena, void *array, size_t count, size_t element_bytes);
#define NODE_PUSH(arena, array, count)                                                             \
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): elements may be pointers */                     \
    ((array) = node_grow_((arena), (array), (size_t)(count), sizeof(*(array))), &(array)[(count)++])

/* ---- for node.c ---- */

void node_tasks_tick(struct node *n);
void node_tasks_free(struct node *n);

#endif
