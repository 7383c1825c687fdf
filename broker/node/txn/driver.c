/* Connects coordinator/transactions to the coordinator runtime, and keeps commands waiting. */
#include "broker/node/base/shares.h"
#include "broker/node/base/defaults.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/txn/private.h"
#include "proto/base/loggers.h"
#include "proto/base/quote.h"

static const enum node_limit limits[TXN_LIMIT_COUNT_] = {
    [TXN_LIMIT_MEMORY] = NODE_LIMIT_TRANSACTION_MEMORY,
    [TXN_LIMIT_IDLE_IDS] = NODE_LIMIT_TRANSACTIONAL_IDS,
    [TXN_LIMIT_TIMEOUT] = NODE_LIMIT_TRANSACTION_TIMEOUT,
};

void node_txn_init(struct node *n)
{
    n->transactions = kb_new(struct node_transactions);
    node_txn_verify_start(n);
    coord_register(n, &coord_transactions);
}

void node_txn_free(struct node *n)
{
    node_txn_verify_stop(n);
    node_txn_serve_stop(n);
    n->transactions = kb_free(n->transactions);
}

const struct txn_shard *node_txn_state(const struct coord_shard *s)
{
    const struct node_txn_driver *d = coord_machine(s);
    return d != NULL ? d->state : NULL;
}

/* ---- commands ---- */

void node_txn_cancel(struct node_txn_op *op)
{
    if (op->driver_ != NULL)
        TAILQ_REMOVE(&op->driver_->ops, op, entries_);
    op->driver_ = NULL;
}

static void finish(struct node_txn_op *op)
{
    node_txn_cancel(op);
    op->done(op);
}

static void fail(struct node_txn_op *op, enum kw_error error)
{
    op->result = (struct txn_result){.error = error, .producer = TXN_NO_PRODUCER};
    finish(op);
}

static size_t memory_limit_bytes(const struct node *n)
{
    return (size_t)(n->config.memory_max_bytes / 100 * NODE_TRANSACTIONS_PERCENT);
}

/* Ids normally get less than half of the memory. A broker that stands in for another gets more, in
 * proportion to the shards that it leads, so a failover refuses no id that was accepted before. */
static size_t id_bytes_max(const struct node *n, unsigned sixteenths)
{
    const struct meta_topic *t = meta_image_topic(n->image, NODE_TRANSACTIONS_TOPIC);
    size_t sixteenth = memory_limit_bytes(n) / 16;
    size_t led = 0;
    size_t preferred = 0;
    for (size_t i = 0; t != NULL && i < t->partitions_count; i++) {
        led += t->partitions[i]->leader == n->config.node_id;
        preferred += t->partitions[i]->replicas[0] == n->config.node_id;
    }
    size_t bytes = sixteenth * sixteenths;
    if (led > preferred)
        bytes = preferred > 0 ? bytes * led / preferred : SIZE_MAX;
    return bytes < sixteenth * 15 ? bytes : sixteenth * 15; /* the rest is for open transactions */
}

/* Clients that add few ids may use a reserve that the others cannot. */
static enum node_demand limit_new_id(struct node *n, struct node_txn_op *op)
{
    static const unsigned sixteenths[] = {
        [NODE_DEMAND_HIGH] = 7, [NODE_DEMAND_HIGH_AT_ADDRESS] = 8, [NODE_DEMAND_LOW] = 9};
    enum node_demand demand = node_fairness_demand(&n->transactions->fairness, &op->sender,
                                                   node_now(n));
    op->command.evict_above_bytes = n->config.evicts_eagerly
                                        ? 0
                                        : id_bytes_max(n, sixteenths[NODE_DEMAND_HIGH]);
    op->command.refuse_above_bytes = id_bytes_max(n, sixteenths[demand]);
    return demand;
}

static void execute(struct node_txn_driver *d, struct node_txn_op *op)
{
    struct coord_effects fx;
    struct txn_record known = {.state = TXN_EMPTY};
    bool is_new = op->command.kind == TXN_INIT &&
                  !txn_shard_describe(d->state, op->command.id, &known);
    enum node_demand demand = is_new ? limit_new_id(d->node, op) : NODE_DEMAND_LOW;
    coord_effects_init(&fx);
    op->result = txn_shard_run(d->state, coord_time(d->shard), &op->command, &fx);
    if (known.state == TXN_ONGOING && fx.records_count > 0) /* only TXN_INIT has looked it up */
        kb_log_change("event=abort_transaction principal=%s host=%s transactional_id=%s "
                      "producer_id=%lld reason=fenced",
                      KB_QUOTE(op->sender.principal), KB_QUOTE(op->sender.host),
                      KB_QUOTE_BYTES(known.id.data, known.id.size), (long long)known.producer.id);
    if (is_new && op->result.error == KW_NONE)
        node_fairness_add(&d->node->transactions->fairness, &op->sender, node_now(d->node));
    if (fx.limit != TXN_LIMIT_NONE && demand == NODE_DEMAND_HIGH)
        node_limit_hit_by(d->node, limits[fx.limit], fx.limit_value, &op->sender);
    else if (fx.limit != TXN_LIMIT_NONE)
        node_limit_hit(d->node, limits[fx.limit], fx.limit_value, op->client_host);
    coord_submit(d->shard, &fx);
}

/* kafkajs retries neither EndTxn nor AddOffsetsToTxn. So a client's command waits for a slow commit
 * for almost as long as clients wait for a response. */
static uint64_t deadline_of(const struct node_txn_driver *d, const struct node_txn_op *op)
{
    bool is_patient = op->command.connection != 0 && op->result.outcome != TXN_BLOCKED &&
                      node_partition_is_writable(coord_partition(d->shard));
    return op->started_ms_ + (is_patient ? NODE_TXN_CLIENT_WAIT_MS : NODE_TXN_WAIT_MS);
}

/* A blocked command waits here, because CONCURRENT_TRANSACTIONS would cost the client a backoff. */
static void finish_if_ready(struct node_txn_driver *d, struct node_txn_op *op, uint64_t now_ms)
{
    bool blocked = op->result.outcome == TXN_BLOCKED;
    if (now_ms >= op->started_ms_ + NODE_TXN_CLIENT_WAIT_MS)
        op->result.after_markers = false; /* Kafka never waits for them */
    if (!blocked && txn_shard_may_respond(d->state, op->command.id, &op->result))
        finish(op);
    else if (now_ms >= deadline_of(d, op))
        fail(op, blocked ? KW_CONCURRENT_TRANSACTIONS : KW_COORDINATOR_NOT_AVAILABLE);
}

static void keep_polling(struct node_txn_driver *d)
{
    if (!kb_timer_armed(d->timer) && !(TAILQ_EMPTY(&d->ops) && TAILQ_EMPTY(&d->senders)))
        kb_timer_arm(d->timer, NODE_TXN_RETRY_MS);
}

void node_txn_run(struct node *n, struct node_txn_op *op)
{
    enum kw_error error = KW_COORDINATOR_NOT_AVAILABLE;
    op->driver_ = NULL;
    struct coord_shard *s = coord_find_writable(n, &coord_transactions, op->command.id, &error);
    if (s == NULL) {
        fail(op, error);
        return;
    }
    struct node_txn_driver *d = coord_machine(s);
    uint64_t now_ms = node_now(n) - node_paused_ms(n);
    op->driver_ = d;
    op->coordinator_epoch = d->epoch;
    op->started_ms_ = now_ms;
    TAILQ_INSERT_TAIL(&d->ops, op, entries_);
    execute(d, op);
    finish_if_ready(d, op, now_ms);
    keep_polling(d);
}

static void on_timer(void *arg)
{
    struct node_txn_driver *d = arg;
    struct node_txn_op *op = NULL;
    struct node_txn_op *next = NULL;
    uint64_t now_ms = node_now(d->node) - node_paused_ms(d->node);
    if (coord_machine(d->shard) == NULL)
        return; /* an append has failed, and the runtime is about to destroy d */
    if (node_txn_markers_poll(d)) {
        struct coord_effects none; /* reschedules the tick, for the Complete records */
        coord_effects_init(&none);
        coord_submit(d->shard, &none);
    }
    TAILQ_FOREACH_SAFE(op, &d->ops, entries_, next)
    {
        if (op->result.outcome == TXN_BLOCKED && !txn_shard_is_ending(d->state, op->command.id) &&
            coord_is_writable(d->shard))
            execute(d, op);
        finish_if_ready(d, op, now_ms);
    }
    keep_polling(d);
}

/* ---- the coord_type ---- */

static size_t memory_bytes(const void *shared)
{
    return ((const struct kb_budget *)shared)->used_bytes;
}

static void *create(struct node *n, void *shared)
{
    struct node_txn_driver *d = kb_new(struct node_txn_driver);
    struct txn_options options = {
        .timeout_max_ms = (int32_t)n->config.transaction_timeout_max_ms,
        .id_expiration_ms = n->config.transactional_id_expiration_ms,
        .expiry_interval_ms = n->config.transactional_id_check_ms,
        .evict_idle_ms = n->config.transactional_id_min_idle_ms,
        .memory = shared,
        .first_connection = node_clients_accepted(n) + 1,
    };
    options.memory->limit_bytes = memory_limit_bytes(n);
    d->node = n;
    d->state = txn_shard_new(&options);
    d->timer = kb_timer_new(n->env, on_timer, d);
    TAILQ_INIT(&d->ops);
    TAILQ_INIT(&d->senders);
    return d;
}

static void attach(void *machine, struct coord_shard *s)
{
    struct node_txn_driver *d = machine;
    d->shard = s;
    d->epoch = node_partition_leader_epoch(coord_partition(s));
}

static void destroy(void *machine, enum kw_error error, struct coord_effects *fx)
{
    struct node_txn_driver *d = machine;
    (void)fx;
    while (!TAILQ_EMPTY(&d->ops))
        fail(TAILQ_FIRST(&d->ops), error);
    node_txn_markers_stop(d);
    (void)kb_timer_free(d->timer);
    (void)txn_shard_free(d->state);
    (void)kb_free(d);
}

static int replay(void *machine, struct kb_view key, struct kb_view value)
{
    return txn_shard_replay(((struct node_txn_driver *)machine)->state, key, value);
}

static void no_op(void *machine, struct coord_effects *fx)
{
    (void)machine;
    txn_add_no_op(fx);
}

static void loaded(void *machine, struct coord_now now, struct coord_effects *fx)
{
    struct node_txn_driver *d = machine;
    (void)fx;
    now.due_ms = node_due_ms(d->node, (int64_t)d->node->config.transaction_timeout_max_ms);
    txn_shard_loaded(d->state, now);
    kb_timer_arm(d->timer, 0);
}

static void committed(void *machine, size_t records)
{
    struct node_txn_driver *d = machine;
    txn_shard_committed(d->state, records);
    kb_timer_arm(d->timer, 0);
}

static uint64_t deadline(const void *machine)
{
    return txn_shard_deadline(((const struct node_txn_driver *)machine)->state);
}

static void tick(void *machine, struct coord_now now, struct coord_effects *fx)
{
    txn_shard_tick(((struct node_txn_driver *)machine)->state, now, fx);
}

static uint32_t expiry_delay_ms(const struct node *n)
{
    return n->config.transactional_id_check_ms;
}

static int64_t refresh_retention(void *machine, const struct node *n)
{
    int64_t ms = node_default(n, META_DELETION_TRANSACTIONAL_ID_MS);
    txn_shard_set_id_expiration(((struct node_txn_driver *)machine)->state, (uint64_t)ms);
    return ms;
}

const struct coord_type coord_transactions = {
    .name = "transactions",
    .topic = NODE_TRANSACTIONS_TOPIC,
    .key_type = 1,
    .shared_bytes = sizeof(struct kb_budget),
    .memory_bytes = memory_bytes,
    .limits = limits,
    .create = create,
    .attach = attach,
    .destroy = destroy,
    .replay = replay,
    .no_op = no_op,
    .loaded = loaded,
    .committed = committed,
    .deadline = deadline,
    .tick = tick,
    .expiry_delay_ms = expiry_delay_ms,
    .refresh_retention = refresh_retention,
};
