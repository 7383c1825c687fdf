/* The life of a node: start, clock, stop. */
#include "broker/node/base/sasl.h"
#include "broker/node/base/controller_settings.h"
#include "broker/node/base/agreement.h"
#include "broker/node/hooks.h"
#include "broker/node/peer/opinions.h"
#include "broker/node/base/expiries.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/shares.h"
#include "broker/node/base/storage.h"
#include "broker/node/directories.h"
#include "broker/node/lifecycle/dir_health.h"
#include "broker/node/partition/handover.h"
#include "broker/node/partition/producers.h"
#include "broker/node/peer/discovery.h"
#include "broker/node/private.h"
#include "broker/node/base/token_roles.h"
#include "broker/node/coord/group.h"
#include "broker/node/task/task.h"
#include "broker/node/request/pressure.h"
#include "broker/node/request/readiness.h"
#include "broker/node/share/share.h"
#include "broker/node/txn/txn.h"
#include "broker/node/upkeep/upkeep.h"
#include "broker/node/watch.h"
#include "broker/node/quorum/history.h"
#include "broker/node/quorum/identity.h"
#include "broker/node/controller/controller.h"
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/base/hold.h"
#include "broker/node/base/image.h"

enum { FOUNDING_BYTES_MAX = 4096 };

/* ---- making and freeing
 * -------------------------------------------------------------------------- */

static const struct node_listener_config *find_controller_listener(const struct node *n)
{
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        if (n->config.listeners[i].controller)
            return &n->config.listeners[i];
    }
    return NULL;
}

/* Without configured voters a node is a cluster of its own. */
static void default_voters(struct node *n)
{
    if (n->config.voters_count > 0 || n->config.observer || n->controller_listener == NULL)
        return;
    n->config.voters = kb_realloc(n->config.voters, sizeof(n->config.voters[0]));
    n->config.voters[0] = (struct node_voter_config){
        .id = n->config.node_id,
        .host = kb_strdup(n->controller_listener->advertised_host),
        .port = n->controller_listener->advertised_port,
    };
    n->config.voters_count = 1;
}

struct node *node_new(struct kb_env *env, const struct node_config *config)
{
    struct node *n = kb_new(struct node);
    n->env = env;
    node_config_copy(&n->config, config);
    n->incarnation = kb_env_random_u64(env) | 1;
    n->process_id = kb_env_random_u64(env) | 1;
    kb_flow_init(&n->flow, node_share_bytes(config, NODE_SHARE_RESPONSES, 0));
    n->flow.requests.limit_bytes = node_share_bytes(config, NODE_SHARE_REQUESTS, 0);
    n->data_budget.limit_bytes = node_share_bytes(config, NODE_SHARE_REPLICATION, 0);
    n->flow.reads.limit_bytes = node_share_bytes(config, NODE_SHARE_READS, 0);
    n->flow.waiting.limit_bytes = (size_t)(config->memory_max_bytes * NODE_WAITING_PERCENT / 100);
    n->background_budget.limit_bytes = (size_t)(config->memory_max_bytes / 100 * NODE_TASK_PERCENT);
    node_holds_init(n);
    n->controller_listener = find_controller_listener(n);
    default_voters(n);
    node_dirs_init(n);
    node_dir_health_init(n);
    node_static_configs_init(n);
    node_agreement_init(n);
    n->fenced = true;
    n->disk_failed = node_lifecycle_disk_failed;
    n->process = kb_new(struct node_process);
    node_links_init(n, &node_peer_wiring);
    node_partitions_init(n, &node_partition_wiring);
    node_producers_init(n);
    node_upkeep_init(n);
    node_watch_init(n);
    coord_runtime_init(n);
    coord_register(n, &coord_groups);
    NODE_CALL_HOOKS(n, init, n);
    node_txn_init(n);
    node_share_init(n);
    return n;
}

/* Reads the founding file and the recovery file, before the metadata log is opened. */
struct founding_job {
    struct kb_job job;
    struct node *node;
    char *path;
    struct kb_buf text;
    struct quorum_recovery_record recovery;
    bool recovery_is_newer;
};

static void founding_job_free(struct founding_job *j)
{
    if (j == NULL)
        return;
    kb_buf_release(&j->text);
    (void)kb_free(j->path);
    (void)kb_free(j);
}

struct node *node_free(struct node *n)
{
    if (n == NULL)
        return NULL;
    struct node_partition *p = NULL;
    n->freeing = true;
    (void)kb_timer_free(n->process->tick);
    node_links_fail_calls(n);
    if (n->quorum != NULL)
        node_quorum_fail_waits(n);
    for (p = node_partition_first(n); p != NULL; p = node_partition_next(p))
        node_produce_fail_all(p, REP_FAIL_EPOCH_ENDED);
    node_controller_free(n); /* its surveys hold requests */
    node_clients_free(n);
    if (n->api != NULL)
        n->api_free(n);
    node_hooks_cancel(n);
    node_requests_cancel(n); /* those that have begun to wait meanwhile */
    node_validator_free(n);
    for (size_t i = 0; i < n->dirs_count; i++)
        node_storage_free(&n->dirs[i]);
    node_txn_free(n);
    node_share_stop(n);
    coord_runtime_free(n);
    node_share_free(n);
    node_fetcher_free(n);
    node_handover_waits_free(n);
    node_partitions_free(n);
    node_upkeep_free(n);
    node_lifecycle_free(n);
    node_quorum_free(n);
    KB_ASSERT(LIST_EMPTY(&n->requests));
    node_links_free(n);
    node_watch_free(n);
    node_identity_free(n);
    founding_job_free(n->process->founding_job);
    node_directories_free(n);
    node_dir_health_free(n);
    node_dirs_free(n);
    (void)log_cache_free(n->cache);
    node_hooks_free(n);
    node_tasks_free(n);
    node_holds_free(n);
    kb_flow_release(&n->flow);
    KB_ASSERT(n->background_budget.used_bytes == 0);
    (void)kb_pool_free(n->read_pool);
    node_agreement_free(n);
    node_notices_free(n);
    node_expiries_free(n);
    node_controller_settings_free(n);
    (void)kb_free(n->cluster_id);
    (void)kb_free(n->process->fail_reason);
    (void)kb_free(n->process);
    (void)kb_free(n->static_configs);
    node_config_release(&n->config);
    return kb_free(n);
}

static bool is_serving(const struct node *n)
{
    return n->state == NODE_JOINING || n->state == NODE_FENCED || n->state == NODE_RUNNING;
}

enum node_state node_state(const struct node *n)
{
    return is_serving(n) && n->process->stopped != NULL ? NODE_STOPPING : n->state;
}

static bool is_original_replica(const struct meta_partition *p, int32_t id)
{
    for (size_t i = 0; i < p->original_count; i++) {
        if (p->original[i] == id)
            return true;
    }
    return !meta_partition_moving(p) && meta_partition_replica(p, id) >= 0;
}

uint32_t node_replicas_catching_up(const struct node *n)
{
    uint32_t count = 0;
    for (const struct node_partition *p = node_partition_first(n); p != NULL && n->image != NULL;
         p = node_partition_next(p)) {
        const struct meta_partition *m = node_partition_metadata(p);
        count += !node_partition_status(p).hidden && m != NULL && m->leader >= 0 &&
                 is_original_replica(m, n->config.node_id) &&
                 !meta_partition_in_isr(m, n->config.node_id);
    }
    return count;
}

bool node_awaits_signing_keys(const struct node *n)
{
    const struct node_sasl *s = n->config.controller_only ? NULL : n->config.sasl;
    for (const struct node_sasl_listener *l = s != NULL ? s->listeners : NULL; l != NULL;
         l = l->next) {
        if (l->keys_url != NULL && !l->had_keys && ks_jwks_is_empty(l->server.tokens.keys))
            return true;
    }
    return false;
}

int32_t node_id(const struct node *n)
{
    return n->config.node_id;
}

/* ---- the clock
 * --------------------------------------------------------------------------------------- */

/* Cached batches keep their frames charged, and leave only when others come: a frame that does not
 * fit beside them would wait for ever. Frames of replication are not cached. */
static void make_room_for_frames(struct node *n, struct kb_budget *b, enum node_limit limit)
{
    if (b->awaited_bytes > 0 && b == &n->flow.requests)
        node_pressure_report(n, limit, b->limit_bytes);
    else if (b->awaited_bytes > 0)
        node_limit_hit(n, limit, b->limit_bytes, NULL);
    if (b == &n->flow.requests && b->awaited_bytes + log_cache_bytes(n->cache) > b->limit_bytes)
        log_cache_clear(n->cache);
    b->awaited_bytes = 0;
}

static void make_room_for_state(struct node *n, uint64_t now_ms)
{
    const struct node_producer_stats *producers = node_producers_stats(n);
    size_t used = coord_memory_bytes(n) + node_share_memory_bytes(n);
    node_producers_tick(n, now_ms, used);
    used += (size_t)(producers->bytes + producers->aborted_bytes);
    used += n->flow.waiting.used_bytes + n->background_budget.used_bytes;
    NODE_CALL_HOOKS(n, fit_memory, n, &used);
    n->data_budget.limit_bytes = node_share_bytes(&n->config, NODE_SHARE_REPLICATION, used);
    n->flow.reads.limit_bytes = node_share_bytes(&n->config, NODE_SHARE_READS, used);
    log_cache_set_limit(n->cache, node_share_bytes(&n->config, NODE_SHARE_CACHE, used));
}

static void on_tick(void *arg)
{
    struct node *n = arg;
    uint64_t now_ms = node_now(n);
    uint64_t elapsed_ms = now_ms - n->tick_ms;
    uint64_t gap_ms = node_clock_tick(n, now_ms);
    kb_timer_arm(n->process->tick, NODE_TICK_MS);
    make_room_for_state(n, now_ms);
    make_room_for_frames(n, &n->data_budget, NODE_LIMIT_REPLICATION_MEMORY);
    make_room_for_frames(n, &n->flow.requests, NODE_LIMIT_REQUEST_MEMORY);
    if (kb_flow_applies(&n->flow, KB_FLOW_SHRINK))
        node_pressure_report(n, NODE_LIMIT_RESPONSE_MEMORY,
                             kb_flow_threshold(&n->flow, KB_FLOW_SHRINK));
    kb_flow_tick(&n->flow, gap_ms == 0 ? elapsed_ms : NODE_TICK_MS, node_holds_await_memory(n),
                 kb_conn_evict);
    node_links_tick(n, now_ms, gap_ms);
    node_watch_tick(n, now_ms);
    if (node_agreement_update(n, false))
        node_partitions_defaults_changed(n);
    node_opinions_tick(n);
    node_quorum_tick(n, now_ms, gap_ms);
    node_voters_tick(n, now_ms);
    node_controller_tick(n, now_ms, gap_ms);
    node_lifecycle_tick(n, now_ms);
    node_partitions_tick(n, now_ms);
    NODE_CALL_HOOKS(n, tick, n, now_ms);
    node_tasks_tick(n);
    node_holds_tick(n, now_ms);
    node_clients_tick(n, now_ms);
    node_token_roles_tick(n, now_ms);
    node_directories_tick(n, now_ms);
}

/* ---- start
 * ---------------------------------------------------------------------------------------------- */

static void start_failed(struct node *n, int result, char *reason)
{
    node_started_fn *fn = n->process->started;
    node_set_state(n, NODE_FAILED);
    (void)kb_free(n->process->fail_reason);
    n->process->fail_reason = reason;
    n->process->started = NULL;
    if (fn != NULL)
        fn(n->process->started_arg, result, reason);
}

/* Directory, Raft log and founding file are read: open the doors. */
static void open_doors(struct node *n)
{
    char *reason = NULL;
    int r = node_links_start(n, &reason);
    if (r == 0)
        r = node_clients_start(n, &reason);
    if (r < 0) {
        start_failed(n, r, reason);
        return;
    }
    node_set_state(n, NODE_JOINING);
    n->tick_ms = node_now(n);
    n->process->tick = kb_timer_new(n->env, on_tick, n);
    kb_timer_arm(n->process->tick, NODE_TICK_MS);
    node_lifecycle_start(n);
    node_discovery_start(n, node_identity_check);
    if (node_identity_ready(n))
        node_quorum_begin(n);
    else
        node_identity_check(n);
    if (n->process->started != NULL) {
        node_started_fn *fn = n->process->started;
        n->process->started = NULL;
        fn(n->process->started_arg, 0, NULL);
    }
}

void node_quorum_ready(struct node *n, int result, const char *reason)
{
    if (result < 0) {
        start_failed(n, result, kb_strdup(reason));
        return;
    }
    open_doors(n);
}

static int founding_run(struct kb_job *job, struct kb_fs *fs)
{
    struct founding_job *j = (struct founding_job *)job;
    int r = quorum_recovery_read(fs, j->node->config.log_dir, &j->recovery);
    j->recovery_is_newer = r == -KB_EUNSUPPORTED;
    if (r == 0)
        r = kb_fs_read_all(fs, j->path, FOUNDING_BYTES_MAX, &j->text);
    if (r == 0)
        kb_buf_append(&j->text, "", 1);
    return r == -KB_ENOENT ? 0 : r;
}

static void founding_done(struct kb_job *job, int result)
{
    struct founding_job *j = (struct founding_job *)job;
    struct node *n = j->node;
    const char *obstacle = quorum_recovery_obstacle(j->recovery.state);
    const char *file = j->recovery_is_newer ? QUORUM_RECOVERY_FILE : NODE_FOUNDING_FILE;
    if (result == 0 && obstacle == NULL) {
        node_history_start(n, &j->recovery);
        result = node_identity_start(n, (const char *)j->text.data);
    }
    n->process->founding_job = NULL;
    founding_job_free(j);
    if (obstacle != NULL) {
        start_failed(n, -KB_EINVAL, kb_strdup(obstacle));
        return;
    }
    if (result == 0)
        result = node_quorum_start(n);
    if (result == -KB_EUNSUPPORTED)
        start_failed(n, result, kb_asprintf("%s/%s " NODE_NEWER_FORMAT, n->config.log_dir, file));
    else if (result < 0)
        start_failed(n, result,
                     kb_asprintf("cannot read the identity in %s/%s: %s", n->config.log_dir, file,
                                 kb_err_text(result)));
}

static void read_founding(struct node *n)
{
    struct founding_job *j = kb_new(struct founding_job);
    j->job.run = founding_run;
    j->job.done = founding_done;
    j->node = n;
    j->path = kb_asprintf("%s/" NODE_FOUNDING_FILE, n->config.log_dir);
    n->process->founding_job = j;
    kb_lane_job(n->env, kb_lane_of(0, KB_LANE_RAFT), &j->job);
}

static void on_directories_open(struct node *n, int result, char *reason)
{
    if (result < 0)
        start_failed(n, result, reason);
    else
        read_founding(n);
}

void node_start(struct node *n, node_started_fn *started, void *arg)
{
    n->process->started = started;
    n->process->started_arg = arg;
    n->started_ms = node_now(n);
    n->cache = log_cache_new(node_share_bytes(&n->config, NODE_SHARE_CACHE, 0));
    n->read_pool = kb_pool_new(4U << 20);
    if (n->controller_listener == NULL) {
        start_failed(n, -KB_EINVAL, kb_strdup("no controller listener is configured"));
        return;
    }
    node_directories_open(n, on_directories_open);
}

/* ---- stop
 * -------------------------------------------------------------------------------------------------
 */

static void stop_marked(struct node *n)
{
    node_set_state(n, NODE_STOPPED);
    if (n->process->stopped != NULL)
        n->process->stopped(n->process->stopped_arg);
}

static void stop_quorum_closed(struct node *n)
{
    node_directories_close(n, stop_marked);
}

static void stop_partitions_closed(struct node *n)
{
    node_links_stop(n);
    node_quorum_close(n, stop_quorum_closed);
}

static void stop_handed_over(struct node *n)
{
    node_clients_stop(n);
    KB_ASSERT(!node_partitions_closing(n));
    NODE_CALL_HOOKS(n, stop, n);
    node_partitions_close(n, stop_partitions_closed);
}

static void stop_logins_finished(struct node *n)
{
    uint64_t deadline_ms = n->process->stop_deadline_ms;
    if (!is_serving(n)) {
        stop_marked(n);
        return;
    }
    node_set_state(n, NODE_STOPPING);
    node_lifecycle_stop(n, deadline_ms > node_now(n) ? deadline_ms - node_now(n) : 0,
                        stop_handed_over);
}

void node_stop(struct node *n, uint64_t timeout_ms, node_stopped_fn *done, void *arg)
{
    n->process->stopped = done;
    n->process->stopped_arg = arg;
    n->process->stop_deadline_ms = node_now(n) + timeout_ms;
    if (is_serving(n))
        node_logins_finish(n, timeout_ms / 2, stop_logins_finished);
    else
        stop_marked(n);
}

const char *node_next_console_url(struct node *n, size_t *cursor, int32_t *ret_id)
{
    const struct node_peer *p = NULL;
    while (n->network != NULL && (p = node_peer_next(n, cursor)) != NULL) {
        if (p->console_url[0] != '\0') {
            *ret_id = p->id;
            return p->console_url;
        }
    }
    return NULL;
}
