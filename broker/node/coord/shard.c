/* One shard: its states, its timer, and the commands that run on it. */
#include "broker/node/base/agreement.h"
#include "broker/node/coord/private.h"

void coord_shard_set_state(struct coord_shard *s, enum coord_state state)
{
    bool follows = s->state == COORD_ACTIVE && state == COORD_REPLAYING;
    KB_ASSERT(state == COORD_UNLOADED || state == s->state + 1 || follows);
    KB_ASSERT((state == COORD_UNLOADED) == (s->machine == NULL));
    KB_ASSERT(TAILQ_EMPTY(&s->batches));
    s->state = state;
}

void *coord_machine(const struct coord_shard *s)
{
    return s->state == COORD_ACTIVE && !s->failed ? s->machine : NULL;
}

const struct node_partition *coord_partition(const struct coord_shard *s)
{
    return s->partition;
}

static uint64_t skipped_ms(const struct coord_shard *s)
{
    return s->type->skips_pauses ? node_paused_ms(s->node) : 0;
}

struct coord_now coord_time(const struct coord_shard *s)
{
    return (struct coord_now){.mono_ms = node_now(s->node) - skipped_ms(s),
                              .wall_ms = node_latest_ms(s->node)};
}

bool coord_is_writable(const struct coord_shard *s)
{
    if (s->type->replay_at != NULL && node_partition_log_end(s->partition) > s->load_end)
        return false; /* another writer's records are not replayed yet */
    return !s->failed && node_partition_is_writable(s->partition) && !coord_commit_is_stuck(s);
}

enum kw_error coord_check_producer(const struct coord_shard *s, struct coord_producer producer)
{
    const struct log_producer_batch batch = {.producer_id = producer.id,
                                             .producer_epoch = producer.epoch,
                                             .base_sequence = -1,
                                             .transactional = true};
    return coord_commit_check(s, &batch, false);
}

void coord_shard_fail(struct coord_shard *s, uint64_t delay_ms)
{
    s->failed = true;
    kb_timer_arm(s->timer, delay_ms);
}

static void unload(struct coord_shard *s)
{
    struct coord_effects fx;
    coord_effects_init(&fx);
    if (s->machine != NULL)
        s->type->destroy(s->machine, KW_NOT_COORDINATOR, &fx);
    s->machine = NULL;
    coord_commit_abort(s, &fx.replies, KW_NOT_COORDINATOR);
    coord_effects_release(&fx);
    if (s->reading)
        log_read_cancel(&s->read);
    s->reading = false;
    if (s->has_bytes)
        coord_load_drop_bytes(s);
    s->failed = false;
    coord_shard_set_state(s, COORD_UNLOADED);
}

/* ---- the timer ---- */

static uint64_t tick_deadline(const struct coord_shard *s)
{
    uint64_t at_ms = s->type->deadline != NULL ? s->type->deadline(s->machine) : UINT64_MAX;
    return at_ms != UINT64_MAX ? at_ms + skipped_ms(s) : UINT64_MAX;
}

static void schedule(struct coord_shard *s, bool delay_tick)
{
    if (coord_machine(s) == NULL)
        return; /* coord_shard_fail has armed the timer */
    uint64_t now_ms = node_now(s->node);
    uint64_t deadline_ms = tick_deadline(s);
    uint64_t commit_ms = coord_commit_deadline(s);
    if (delay_tick && deadline_ms < now_ms + COORD_RETRY_MS)
        deadline_ms = now_ms + COORD_RETRY_MS;
    if (commit_ms < deadline_ms)
        deadline_ms = commit_ms;
    if (deadline_ms == UINT64_MAX)
        kb_timer_cancel(s->timer);
    else
        kb_timer_arm(s->timer, deadline_ms > now_ms ? deadline_ms - now_ms : 0);
}

static void tick(struct coord_shard *s)
{
    struct node *n = s->node;
    struct coord_now now = coord_time(s);
    struct coord_effects fx;
    /* Nothing expires by age right after a start: the host may not have set its clock yet. */
    bool expires = s->type->expiry_delay_ms != NULL &&
                   node_now(n) - n->started_ms >= s->type->expiry_delay_ms(n) &&
                   !node_awaits_agreement(n);
    now.due_ms = expires ? node_due_ms(n, s->type->refresh_retention(s->machine, n)) : INT64_MIN;
    if (tick_deadline(s) > node_now(n)) {
        schedule(s, coord_commit_is_stuck(s));
    } else if (!coord_is_writable(s)) {
        schedule(s, true);
    } else {
        coord_effects_init(&fx);
        s->type->tick(s->machine, now, &fx);
        coord_submit(s, &fx);
    }
}

static void on_timer(void *arg)
{
    struct coord_shard *s = arg;
    if (s->failed) {
        unload(s);
        (void)node_retry_pause(s->node, &s->reload, &(struct node_retry_policy){COORD_RETRY_MS});
    }
    switch (s->state) {
    case COORD_UNLOADED:
        if (!s->copying && node_retry_is_due(s->node, &s->reload))
            coord_load_start(s);
        else
            kb_timer_arm(s->timer, COORD_RETRY_MS);
        break;
    case COORD_REPLAYING:
        if (!s->reading && !s->copying && !s->has_bytes)
            coord_load_next(s);
        break;
    case COORD_REPLAYED:
        break;
    case COORD_ACTIVE:
        coord_commit_poll(s);
        tick(s);
        coord_load_follow(s);
        break;
    }
}

/* ---- opening and closing ---- */

void coord_shard_open(struct node_partition *p, const struct coord_registration *registration)
{
    struct coord_shard *s = kb_new(struct coord_shard);
    s->node = node_partition_node(p);
    s->type = registration->type;
    s->shared = registration->shared;
    s->partition = p;
    TAILQ_INIT(&s->batches);
    s->timer = kb_timer_new(s->node->env, on_timer, s);
    node_partition_set_shard(p, s);
    TAILQ_INSERT_TAIL(&s->node->coord->shards, s, entries);
    coord_load_start(s);
}

void coord_shard_free_orphan(struct coord_shard *s)
{
    KB_ASSERT(s->partition == NULL);
    LIST_REMOVE(s, orphans);
    node_load_release(&s->load);
    (void)kb_free(s);
}

void coord_shard_close(struct node_partition *p)
{
    struct coord_shard *s = node_partition_shard(p);
    struct node_request *rq = NULL;
    size_t cursor = 0;
    node_partition_set_shard(p, NULL);
    TAILQ_REMOVE(&s->node->coord->shards, s, entries);
    unload(s);
    while ((rq = kb_map_next(&s->parked, &cursor, NULL)) != NULL)
        node_request_free(rq);
    kb_map_release(&s->parked);
    s->timer = kb_timer_free(s->timer);
    s->partition = NULL;
    LIST_INSERT_HEAD(&s->node->coord->orphans, s, orphans);
    if (!s->copying)
        coord_shard_free_orphan(s);
}

/* ---- commands ---- */

static void submit(struct coord_shard *s, struct coord_effects *fx,
                   const struct coord_waiter *waiter)
{
    KB_ASSERT(s->state == COORD_ACTIVE);
    coord_commit_start(s, fx, waiter);
    schedule(s, coord_commit_is_stuck(s));
}

void coord_submit(struct coord_shard *s, struct coord_effects *fx)
{
    submit(s, fx, NULL);
}

void coord_shard_submit_marker(struct coord_shard *s, struct coord_marker_op *op,
                               struct kb_block *block)
{
    KB_ASSERT(s->state == COORD_ACTIVE);
    coord_commit_start_marker(s, op, block);
    schedule(s, coord_commit_is_stuck(s));
}

void coord_report_limit(const struct coord_shard *s, const struct coord_effects *fx,
                        const struct node_request *rq)
{
    if (fx->limit == 0)
        return;
    struct node_sender sender = node_request_sender(rq, kw_str_null());
    if (s->type->fills_limit != NULL && s->type->fills_limit(s->machine, fx->limit))
        node_limit_hit_by(s->node, s->type->limits[fx->limit], fx->limit_value, &sender);
    else
        node_limit_hit(s->node, s->type->limits[fx->limit], fx->limit_value, rq->client_host);
}

void coord_respond(struct coord_shard *s, struct coord_effects *fx, struct node_request *rq,
                   const void *body, coord_result_fn *fail)
{
    coord_report_limit(s, fx, rq);
    submit(s, fx, &(struct coord_waiter){.rq = rq, .body = body, .done = fail});
}

void coord_commit(struct coord_shard *s, struct coord_effects *fx, coord_commit_fn *fn, void *arg)
{
    if (fx->limit != 0)
        node_limit_hit(s->node, s->type->limits[fx->limit], fx->limit_value, NULL);
    submit(s, fx, &(struct coord_waiter){.committed = fn, .arg = arg});
}

bool coord_shard_await(struct coord_shard *s, bool confirm, struct node_request *rq,
                       coord_result_fn *done)
{
    struct coord_effects fx;
    if ((!confirm || !coord_is_writable(s)) && TAILQ_EMPTY(&s->batches))
        return false;
    coord_effects_init(&fx);
    if (confirm)
        s->type->no_op(s->machine, &fx);
    submit(s, &fx, &(struct coord_waiter){.rq = rq, .done = done});
    return true;
}

struct parked {
    struct coord_shard *shard;
    uint64_t token;
};

static void cancel_parked(struct node_request *rq)
{
    const struct parked *parked = rq->op;
    struct coord_shard *s = parked->shard;
    struct coord_effects fx;
    (void)kb_map_remove(&s->parked, parked->token);
    if (coord_machine(s) != NULL && !s->node->freeing) {
        coord_effects_init(&fx);
        s->type->cancel(s->machine, coord_time(s), parked->token, &fx);
        coord_submit(s, &fx);
    }
}

uint64_t coord_park(struct coord_shard *s, struct node_request *rq)
{
    struct parked *parked = kb_arena_new(&rq->arena, struct parked);
    if (parked == NULL)
        return 0;
    *parked = (struct parked){.shard = s, .token = ++s->node->coord->last_token};
    node_request_attach(rq, parked, cancel_parked);
    (void)kb_map_put(&s->parked, parked->token, rq);
    return parked->token;
}
