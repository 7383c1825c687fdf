#include "tests/sim/sim_cluster_private.h"

#include "broker/node/base/agreement.h"
#include "broker/node/upkeep/upkeep.h"
#include "coordinator/metadata/floor.h"

#define STOP_TIMEOUT_MS 3000
#define DEFAULT_STOP_TIMEOUT_MS 15000 /* the leaders' half of kvorum.stop.timeout.ms */

/* ---- nodes ---- */

static struct node_listener_config listener(const char *name, const char *host, uint16_t port,
                                            bool controller)
{
    return (struct node_listener_config){.name = kb_strdup(name),
                                         .host = kb_strdup(""),
                                         .port = port,
                                         .advertised_host = kb_strdup(host),
                                         .advertised_port = port,
                                         .controller = controller};
}

static const char *host_prefix(const struct sim_cluster *c)
{
    return c->options.host_prefix != NULL ? c->options.host_prefix : "node";
}

static void configure_roles(const struct member *m, struct node_config *c)
{
    const struct sim_cluster *cluster = m->cluster;
    const char *name = sim_host_name(m->host);
    uint16_t port = (uint16_t)(CONTROLLER_PORT + cluster->moved);
    c->observer = m->index >= sim_cluster_voters(cluster) && !m->promoted;
    c->controller_only = m->index >= sim_cluster_brokers(cluster);
    c->listeners = kb_new_array(struct node_listener_config, 2);
    if (!c->controller_only)
        c->listeners[c->listeners_count++] = listener("PLAINTEXT", name, SIM_CLUSTER_PORT, false);
    c->listeners[c->listeners_count++] = listener("CONTROLLER", name, port, true);
    if (c->observer && !c->controller_only && m->index % 2 == 1) { /* configured as for Kafka */
        c->listeners[0].inter_broker = true;
        c->listeners[1].unbound = true;
    }
    /* When all addresses change, only the configuration can tell the new ones. */
    c->voters_count = cluster->moved > 0 ? sim_cluster_voters(cluster) : cluster->options.voters;
    uint32_t first_id = 1;
    if (cluster->histories.only_listed != 0 && (!m->old || m->held)) {
        first_id = cluster->histories.only_listed;
        c->voters_count = 1;
    }
    c->voters = kb_new_array(struct node_voter_config, c->voters_count);
    for (uint32_t i = 0; i < c->voters_count; i++)
        c->voters[i] = (struct node_voter_config){
            .id = (int32_t)(first_id + i),
            .host = kb_asprintf("%s%u", host_prefix(cluster), first_id + i),
            .port = port};
}

static void configure_idle_ids(const struct sim_cluster_options *o, struct node_config *c)
{
    c->evicts_eagerly = o->evicts;
    if (o->evicts)
        c->producer_id_min_idle_ms = c->transactional_id_min_idle_ms = UINT32_MAX;
    if (o->producers_kept_ms != 0 && o->evicts)
        c->producer_id_min_idle_ms = (uint32_t)o->producers_kept_ms;
    else if (o->producers_kept_ms != 0)
        c->producer_id_expiration_ms = o->producers_kept_ms;
    if (o->txn_ids_kept_ms == 0)
        return;
    c->transactional_id_expiration_ms = (uint32_t)o->txn_ids_kept_ms;
    if (o->evicts)
        c->transactional_id_min_idle_ms = (uint32_t)o->txn_ids_kept_ms / 100;
}

void sim_member_configure(const struct member *m, struct node_config *c)
{
    const struct sim_cluster *cluster = m->cluster;
    node_config_init(c);
    c->group_initial_delay_ms = 100; /* in proportion to the short sessions */
    c->node_id = (int32_t)m->index + 1;
    sim_member_configure_dirs(m, c);
    c->version = kb_strdup("sim");
    c->boot_id = kb_asprintf("boot-%u-%u", m->index, m->boots);
    c->journal_file_bytes = 4 << 10; /* files are reused, and some appends are too large */
    c->journal_interval_ms = 2000;
    c->slow_disk.recovery_ms = 1000;
    c->reserve_bytes = 16 << 10;
    c->snapshot_bytes = 8 << 10; /* snapshots happen in every run */
    c->auto_create_topics = false;
    /* Its level is in every handshake, so it would change the events of seeds that lack it. */
    c->features_withheld = 1U << META_FEATURE_STREAMS;
    c->offsets_topic_partitions = 1;
    c->transaction_topic_partitions = 1;
    /* Longer than clocks of two nodes differ, unless they begin right. */
    c->offsets_retention_ms = cluster->options.offsets_retention_ms != 0
                                  ? cluster->options.offsets_retention_ms
                                  : UINT64_C(180) * 60000;
    c->offsets_retention_check_ms = 1000;
    configure_idle_ids(&cluster->options, c);
    c->transactional_id_check_ms = 1000;
    c->cleaner_backoff_ms = 1000;
    if (cluster->options.small_buffers)
        c->cleaner_dedupe_bytes = 100;
    c->retention_check_ms = 700;
    c->scrub_interval_ms = 5000;
    if (!cluster->options.default_timeouts)
        c->times.broker_session = SIM_SHORT_SESSION_MS;
    c->times.sequence_skip = 5000;   /* the simulated clients' requests time out sooner */
    c->leader_rebalance_delay_s = 2; /* leaders return in every run */
    c->group_session_min_ms = 500;
    c->memory_max_bytes = 64 << 20;
    configure_roles(m, c);
    c->apis = cluster->options.apis;
    c->apis_count = cluster->options.apis_count;
    if (cluster->options.adjust != NULL)
        cluster->options.adjust(cluster->options.adjust_arg, m->index, c);
}

void sim_member_note_limits(struct member *m)
{
    for (uint32_t d = 0; d < sim_host_disks(m->host); d++)
        m->was_limited |= sim_disk_settings(sim_host_disk_at(m->host, d))->capacity_bytes != 0;
}

static void on_started(void *arg, int result, const char *reason)
{
    struct member *m = arg;
    const char *why = reason != NULL ? reason : "?";
    /* A start may need space: then the process exits cleanly and comes back later (row 29). */
    m->no_space = result == -KB_ENOSPC && m->was_limited;
    m->disks.new_one_failed = result < 0 && sim_member_new_disk_failed(m);
    bool must_rejoin = m->old && result == -KB_EINVAL;
    sim_check(m->cluster->options.checks, SIM_CHECK_RUN,
              result == 0 || m->no_space || must_rejoin || sim_member_failed_us(m) != 0 ||
                  m->disks.new_one_failed || m->files_removed,
              "%s cannot start: %s", sim_host_name(m->host), why);
    if (result < 0)
        kb_env_exit(sim_env_kb(m->env), 1, why); /* as the server does */
}

struct recovering {
    struct sim_disk *disk;
    const char *topic;
    int32_t index;
};

static int recover(void *arg, struct kb_fs *fs, const char *dir, struct sim_recovered *ret)
{
    const struct recovering *r = arg;
    return sim_probe_recover(fs, dir, sim_probe_mark(r->disk, LOG_DIR, r->topic, r->index), ret);
}

/* For each disk, because a start may open either of two copies. */
static void note_owed(struct sim_cluster *c, struct member *m, uint32_t partition)
{
    char dir[128];
    sim_cluster_dir_of(c, partition, dir);
    const struct sim_disk *usual = sim_cluster_log_disk(c, m->index, dir);
    m->recovering[partition] = true;
    for (uint32_t d = 0; d < sim_host_disks(m->host); d++) {
        struct sim_disk *disk = sim_host_disk_at(m->host, d);
        struct sim_log other = {0};
        if (disk != usual)
            sim_log_refresh(&other, disk, dir, true);
        int64_t end = disk == usual ? sim_replica_check_end(c->replicas, m->index, partition)
                                    : sim_log_end(&other);
        m->owed[d][partition] = sim_recovery_owed(disk, dir, end);
        sim_log_release(&other);
    }
}

/* P20, before it starts: of one partition each RECOVERED_EVERY-th time, for it is no small work. */
static void check_recovery(struct sim_cluster *c, struct member *m)
{
    uint32_t count = sim_topics_partitions(c->options.topics);
    if (count == 0)
        return;
    uint32_t chosen = (uint32_t)(c->counts.starts / RECOVERED_EVERY) % count;
    char dir[128];
    for (uint32_t p = 0; p < count; p++)
        note_owed(c, m, p);
    sim_cluster_dir_of(c, chosen, dir);
    struct recovering r = {.disk = sim_cluster_log_disk(c, m->index, dir)};
    int64_t end = sim_replica_check_end(c->replicas, m->index, chosen);
    if (c->counts.starts % RECOVERED_EVERY != 0 || m->files_damaged ||
        sim_recovery_owed(r.disk, dir, end) == 0)
        return;
    uint32_t topic = 0;
    sim_topics_split(c->options.topics, chosen, &topic, &r.index);
    r.topic = c->options.topics->topic[topic].name;
    sim_recovery_check(c->options.checks, m->index, r.disk, dir,
                       (c->options.compacted >> chosen & 1) != 0, recover, &r);
}

uint32_t sim_cluster_clock_victim(const struct sim_cluster *c, uint32_t i)
{
    return c->options.right_clocks ? (uint32_t)(sim_cluster_seed(c) % c->options.nodes) : i;
}

bool sim_cluster_clock_may_lag(const struct sim_cluster *c)
{
    int32_t level = sim_metadata_check_level(sim_raft_check_metadata(c->raft));
    return !c->options.right_clocks || level >= META_KVORUM_FLOOR;
}

void sim_cluster_correct_clock(struct sim_cluster *c, uint32_t i)
{
    sim_host_set_clock_skew(c->members[i].host, 0);
    if (c->options.right_clocks && c->members[i].env != NULL && c->options.nodes == 1)
        sim_cluster_restart(c, i, SIM_RESTART_STOP);
}

void sim_cluster_start(struct sim_cluster *c, uint32_t i)
{
    struct member *m = &c->members[i];
    struct node_config config;
    if (m->env != NULL || m->held)
        return;
    c->counts.starts++;
    sim_world_note(c->world, "start %s", sim_host_name(m->host));
    sim_member_mount_disks(m);
    m->late_us = 0;
    m->no_space = m->was_limited = false;
    m->stopping = false;
    memset(m->durable, 0, sizeof(m->durable));
    memset(m->watched_disk, 0, sizeof(m->watched_disk));
    m->replicas.moved = UINT64_MAX;
    check_recovery(c, m);
    if (c->options.right_clocks)
        sim_host_set_clock_skew(m->host, 0);
    m->env = sim_host_start(m->host);
    sim_member_configure(m, &config);
    m->node = node_new(sim_env_kb(m->env), &config);
    node_config_release(&config);
    if (c->options.small_buffers)
        node_savepoints_set_unit(m->node, 4);
    node_start(m->node, on_started, m);
}

static void member_free(struct member *m)
{
    if (m->env == NULL)
        return;
    m->node = node_free(m->node);
    sim_check(m->cluster->options.checks, SIM_CHECK_RUN, sim_env_leaks(m->env) == 0,
              "%s leaves %zu timers, files or listeners behind", sim_host_name(m->host),
              sim_env_leaks(m->env));
    m->env = sim_env_free(m->env);
}

static void on_down(void *arg, struct sim_env *env)
{
    struct sim_cluster *c = arg;
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        struct member *m = &c->members[i];
        if (m->env != env)
            continue;
        c->counts.crashes += sim_env_exit_status(env) < 0;
        if (sim_env_exit_status(env) >= 0) {
            c->counts.exits++;
            bool superseded = strcmp(sim_env_exit_reason(env), NODE_SUPERSEDED) == 0 ||
                              (m->old && strstr(sim_env_exit_reason(env), "quorum rejoin") != NULL);
            bool rotten = sim_host_rotten(m->host) != 0 && m->node != NULL &&
                          sim_probe_cut_met_damage(m->node);
            sim_check(c->options.checks, SIM_CHECK_RUN,
                      sim_member_failed_us(m) != 0 || m->no_space || m->stopping || superseded ||
                          m->disks.new_one_failed || rotten || m->files_removed,
                      "%s exits by itself: %s", sim_host_name(m->host), sim_env_exit_reason(env));
        }
        sim_dirs_check_down(c->dirs, i);
        member_free(m);
        if (c->event_fn != NULL)
            c->event_fn(c->event_arg, i);
        if (m->disks.restarts)
            sim_cluster_start(c, i);
        return;
    }
}

/* ---- the world has one callback of each kind, which the second cluster takes ---- */

static void on_down_of_two(void *arg, struct sim_env *env)
{
    struct sim_cluster *c = arg;
    bool own = false;
    for (uint32_t i = 0; i < c->options.nodes; i++)
        own |= c->members[i].env == env;
    on_down(own ? c : c->options.neighbour, env);
}

static void on_step_of_two(void *arg)
{
    sim_cluster_on_step(((struct sim_cluster *)arg)->options.neighbour);
    sim_cluster_on_step(arg);
}

static void on_frame_of_two(void *arg, const struct sim_frame *frame)
{
    sim_cluster_on_frame(((struct sim_cluster *)arg)->options.neighbour, frame);
    sim_cluster_on_frame(arg, frame);
}

static void watch_world(struct sim_cluster *c)
{
    bool two = c->options.neighbour != NULL;
    if (two)
        c->shares_world = c->options.neighbour->shares_world = true;
    sim_net_on_frame(c->world, two ? on_frame_of_two : sim_cluster_on_frame, c);
    sim_world_on_down(c->world, two ? on_down_of_two : on_down, c);
    sim_world_on_step(c->world, two ? on_step_of_two : sim_cluster_on_step, c);
}

/* ---- faults ---- */

void sim_cluster_kill(struct sim_cluster *c, uint32_t i, bool power)
{
    struct member *m = &c->members[i];
    if (m->env == NULL)
        return;
    sim_world_note(c->world, "%s %s", power ? "power cut" : "kill", sim_host_name(m->host));
    if (power) {
        c->counts.power_cuts++;
        m->boots++;
        sim_env_power_cut(m->env);
    } else {
        c->counts.kills++;
        sim_env_kill(m->env);
    }
}

static void on_stopped(void *arg)
{
    struct member *m = arg;
    kb_env_exit(sim_env_kb(m->env), 0, "stopped"); /* as the server does */
}

bool sim_cluster_stop(struct sim_cluster *c, uint32_t i)
{
    struct member *m = &c->members[i];
    if (m->env == NULL || m->stopping || sim_env_is_down(m->env) || sim_env_is_frozen(m->env))
        return false;
    sim_world_note(c->world, "stop %s", sim_host_name(m->host));
    m->stopping = true;
    node_stop(m->node, c->options.default_timeouts ? DEFAULT_STOP_TIMEOUT_MS : STOP_TIMEOUT_MS,
              on_stopped, m);
    return true;
}

void sim_cluster_move(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->options.nodes; i++)
        KB_ASSERT(c->members[i].env == NULL);
    c->moved++;
}

void sim_cluster_damage_vote(struct sim_cluster *c, uint32_t i)
{
    KB_ASSERT(c->members[i].env == NULL);
    sim_raft_check_damaged(c->raft, i);
}

void sim_cluster_damage_files(struct sim_cluster *c, uint32_t i)
{
    KB_ASSERT(c->members[i].env == NULL);
    c->members[i].files_damaged = true;
}

void sim_cluster_remove_files(struct sim_cluster *c, uint32_t i)
{
    sim_cluster_damage_files(c, i);
    c->members[i].files_removed = true;
    sim_raft_check_replaced(c->raft, i);
}

/* ---- the heal ---- */

void sim_cluster_faults_resume(struct sim_cluster *c)
{
    c->heal.healed_us = 0;
}

void sim_cluster_healed(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(c); i++) {
        struct member *m = &c->members[i];
        m->damaged = m->env != NULL && !sim_env_is_down(m->env) ? sim_probe_damaged(m->node) : 0;
    }
    sim_heal_check_begin(&c->heal, c->options.checks, sim_world_now_us(c->world),
                         sim_raft_check_committed(c->raft));
}

const struct sim_heal_check *sim_cluster_heal(const struct sim_cluster *c)
{
    return &c->heal;
}

void sim_cluster_check_whole(struct sim_cluster *c)
{
    char text[96];
    bool whole = sim_metadata_check_whole(sim_raft_check_metadata(c->raft), text);
    sim_heal_check_end(&c->heal, whole ? NULL : text);
    sim_dirs_check_copies(c->dirs);
}

const struct sim_metadata_check *sim_cluster_metadata(const struct sim_cluster *c)
{
    return sim_raft_check_metadata(c->raft);
}

bool sim_cluster_is_alone(const struct sim_cluster *c, uint32_t i)
{
    return sim_raft_check_alone(c->raft, (int32_t)i + 1);
}

/* ---- life ---- */

static uint64_t now_us(void *arg)
{
    return sim_world_now_us(((struct sim_cluster *)arg)->world);
}

static uint64_t log_bytes(void *arg, uint32_t partition, int64_t offset)
{
    return sim_replica_check_bytes(((struct sim_cluster *)arg)->replicas, partition, offset);
}

static uint64_t heard_us(void *arg, uint32_t from, uint32_t to, uint64_t *ret_steady_us)
{
    const struct sim_cluster *c = arg;
    const struct sim_host *a = c->members[from].host, *b = c->members[to].host;
    *ret_steady_us = sim_net_steady_us(a, b);
    return sim_net_heard_us(a, b);
}

static struct sim_disk *log_disk(void *arg, uint32_t node, const char *dir)
{
    return sim_cluster_log_disk(arg, node, dir);
}

static int32_t committed_level(void *arg)
{
    return sim_metadata_check_level(sim_cluster_metadata(arg));
}

struct sim_cluster *sim_cluster_new(struct sim_world *w, const struct sim_cluster_options *options)
{
    struct sim_cluster *c = kb_new(struct sim_cluster);
    c->accept = sim_repair_accept_new();
    uint32_t voters = options->voters != 0 ? options->voters : options->nodes;
    struct sim_raft_options ro = {.checks = options->checks,
                                  .voter_count = options->voters_change ? options->nodes : voters,
                                  .voters_change = options->voters_change,
                                  .first_id = 1,
                                  .log_dir = METADATA_DIR,
                                  .vote_of = sim_probe_vote,
                                  .disk_count = options->nodes,
                                  .directory_of = sim_probe_directory,
                                  .barred_of = sim_probe_barred,
                                  .now_us = now_us,
                                  .heard_us = heard_us,
                                  .arg = c};
    struct sim_replica_options po = {.checks = options->checks,
                                     .disk_count = options->nodes,
                                     .partitions = sim_topics_partitions(options->topics),
                                     .compacted = options->compacted,
                                     .dir_of = sim_cluster_dir_of,
                                     .disk_of = log_disk,
                                     .arg = c,
                                     .min_insync = options->nodes >= 3 ? 2 : 1,
                                     .starts = options->starts};
    KB_ASSERT(options->nodes <= SIM_CLUSTER_NODES_MAX);
    KB_ASSERT(sim_topics_partitions(options->topics) <= LED_MAX);
    c->world = w;
    c->options = *options;
    c->options.voters = voters;
    for (uint32_t i = 0; i < options->nodes; i++) {
        struct member *m = &c->members[i];
        char name[16];
        (void)snprintf(name, sizeof(name), "%s%u", host_prefix(c), i + 1);
        m->cluster = c;
        m->index = i;
        m->host = sim_world_add_host(w, name);
        sim_member_add_disks(m);
        ro.disks[i] = sim_host_disk(m->host);
    }
    c->raft = sim_raft_check_new(&ro);
    c->epochs = sim_epoch_check_new(options->checks, options->nodes, po.partitions);
    po.epochs = c->epochs;
    c->replicas = sim_replica_check_new(&po);
    c->wire = sim_wire_check_new(options->checks, sim_raft_check_metadata(c->raft));
    struct sim_peer_options eo = {.checks = options->checks,
                                  .partitions = po.partitions,
                                  .partition_of = sim_cluster_partition_of,
                                  .on_reported = sim_cluster_on_reported,
                                  .broker_epoch = sim_cluster_epoch_of,
                                  .leader_epoch = sim_cluster_leader_epoch,
                                  .isr_of = sim_cluster_isr_of,
                                  .level = committed_level,
                                  .arg = c};
    c->peers = sim_peer_check_new(&eo);
    if (options->starts != NULL)
        sim_start_check_bytes(options->starts, log_bytes, c);
    c->dirs = sim_dirs_check_new(c->world, c, options->checks);
    watch_world(c);
    for (uint32_t i = 0; i < options->nodes; i++)
        sim_cluster_start(c, i);
    return c;
}

struct sim_cluster *sim_cluster_free(struct sim_cluster *c)
{
    if (c == NULL)
        return NULL;
    sim_net_on_frame(c->world, NULL, NULL);
    sim_world_on_down(c->world, NULL, NULL);
    sim_world_on_step(c->world, NULL, NULL);
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        if (c->members[i].env != NULL)
            sim_env_kill(c->members[i].env);
        member_free(&c->members[i]);
        sim_replicas_release(&c->members[i].replicas);
    }
    c->accept = sim_repair_accept_free(c->accept);
    c->dirs = sim_dirs_check_free(c->dirs);
    c->wire = sim_wire_check_free(c->wire);
    c->raft = sim_raft_check_free(c->raft);
    c->replicas = sim_replica_check_free(c->replicas);
    c->epochs = sim_epoch_check_free(c->epochs);
    c->peers = sim_peer_check_free(c->peers);
    kb_map_release(&c->histories.crossings);
    free(c);
    return NULL;
}

void sim_cluster_on_event(struct sim_cluster *c, sim_node_event_fn *fn, void *arg)
{
    c->event_fn = fn;
    c->event_arg = arg;
}

uint64_t sim_cluster_seed(const struct sim_cluster *c)
{
    return sim_world_seed(c->world) ^ (c->options.neighbour != NULL ? UINT64_C(0x736f75726365) : 0);
}

bool sim_cluster_has_neighbour(const struct sim_cluster *c)
{
    return c->shares_world;
}

uint32_t sim_cluster_nodes(const struct sim_cluster *c)
{
    return c->options.nodes;
}

uint32_t sim_cluster_voters(const struct sim_cluster *c)
{
    return c->options.voters_change ? c->options.nodes : c->options.voters;
}

uint32_t sim_cluster_brokers(const struct sim_cluster *c)
{
    return c->options.nodes - c->options.controllers_only;
}

bool sim_cluster_disks_keep_data(const struct sim_cluster *c)
{
    return c->options.disks_keep_data;
}

struct sim_host *sim_cluster_host(const struct sim_cluster *c, uint32_t i)
{
    return c->members[i].host;
}

struct node *sim_cluster_node(const struct sim_cluster *c, uint32_t i)
{
    return c->members[i].node;
}

struct sim_env *sim_cluster_env(const struct sim_cluster *c, uint32_t i)
{
    return c->members[i].env;
}

struct sim_replica_check *sim_cluster_replicas(struct sim_cluster *c)
{
    return c->replicas;
}

struct sim_cluster_counts sim_cluster_counts(const struct sim_cluster *c)
{
    struct sim_cluster_counts counts = c->counts;
    counts.old_requests = sim_wire_check_old(c->wire);
    counts.leader_terms = sim_raft_check_leaders(c->raft);
    counts.elections = sim_raft_check_elections(c->raft);
    counts.committed = sim_raft_check_committed(c->raft);
    return counts;
}
