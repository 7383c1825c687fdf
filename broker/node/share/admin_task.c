#include "broker/node/share/admin_task.h"

struct call {
    struct node_share_admin_op op; /* first */
    struct node_wait wait;
    node_share_admin_fn *fn;
    void *arg;
};

static void cancel(void *op)
{
    node_share_admin_cancel(op);
    (void)kb_free(op);
}

static void on_done(struct node_share_admin_op *op, enum kw_error error,
                    const struct node_share_offset *summary, size_t summary_count)
{
    struct call *c = (struct call *)op;
    node_wait_end(&c->wait);
    c->fn(c->arg, error, summary, summary_count);
    (void)kb_free(c);
}

void node_share_admin_call(struct node_task *t, struct node_share_admin_op op,
                           node_share_admin_fn *fn, void *arg)
{
    struct call *c = kb_new(struct call);
    *c = (struct call){.op = op, .fn = fn, .arg = arg};
    c->op.done = on_done;
    node_wait_begin(&c->wait, t, cancel, c);
    node_share_admin_run(t->node, &c->op);
}
