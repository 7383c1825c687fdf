#include "broker/node/partition/tick.h"
#include "replication/log/format/offsets.h"
#include "tests/sim/sim_cluster_private.h"
#include "tests/sim/disks/sim_dirs_probe.h"

#define FRAMES_A_SECOND_MAX 2000 /* some 450 is the most that work brings */

/* ---- watching ---- */

/* 9.3: after a failed write or sync it hands over and leaves. Looked at twice, for a process that
 * was frozen does so when it goes on. */
static void check_leaves(struct member *m)
{
    uint64_t failed = sim_member_write_failed_us(m);
    uint64_t now = sim_world_now_us(m->cluster->world);
    if (failed == 0 || now < failed + SIM_CLUSTER_LEAVE_MS * UINT64_C(1000))
        return;
    if (m->late_us == 0)
        m->late_us = now;
    if (now < m->late_us + 500000)
        return;
    m->late_us = UINT64_MAX / 2; /* told once */
    sim_check(m->cluster->options.checks, SIM_CHECK_RUN, false,
              "%s still runs %llu ms after its disk failed", sim_host_name(m->host),
              (unsigned long long)(now - failed) / 1000);
}

/* P20, when its log is first open. */
static void check_recovered(struct sim_cluster *c, struct member *m, uint32_t partition,
                            const char *topic, int32_t index)
{
    int64_t end = 0;
    bool told = false;
    uint32_t disk = sim_dirs_disk_of(m->replicas.held[partition]);
    if (sim_probe_recovered(m->node, topic, index, &end, &told))
        sim_recovery_check_opened(c->options.checks, m->index, partition, m->owed[disk][partition],
                                  end, told);
    m->recovering[partition] = false;
}

/* Nothing of a replica has moved: all that check_replica would do was done. */
static bool is_judged(const struct sim_cluster *c, const struct member *m, uint32_t partition,
                      const struct sim_replica_view *view)
{
    int64_t durable = m->durable[partition];
    return sim_epoch_check_knows(c->epochs, m->index, partition, view) &&
           (durable == 0 || (view->open && durable <= view->end)) &&
           (!view->open || !m->recovering[partition]);
}

/* A bit that turned before the heal is found when somebody reads it, however late: P21 counts from
 * then, once for each bit that has turned on this disk. */
static void check_damaged(struct sim_cluster *c, struct member *m)
{
    if (c->heal.healed_us == 0)
        return;
    size_t before = m->damaged;
    m->damaged = sim_probe_damaged(m->node);
    if (m->damaged <= before || m->found >= sim_host_rotten(m->host))
        return;
    m->found++;
    sim_heal_check_found(&c->heal, sim_world_now_us(c->world));
}

static void take_topic_id(struct sim_cluster *c, uint32_t topic, const uint8_t topic_id[16])
{
    memcpy(c->topic_ids[topic], topic_id, sizeof(c->topic_ids[topic]));
    for (uint32_t i = 0; i < c->options.nodes; i++)
        c->members[i].replicas.moved = UINT64_MAX;
}

/* P6 and P8. True when there was nothing to do, nor will be until something moves. */
static bool check_replica(struct sim_cluster *c, struct member *m, uint32_t p)
{
    struct sim_replica_view view = {.life = sim_env_life(m->env)};
    struct sim_metadata_partition now;
    uint8_t topic_id[16];
    uint32_t topic = 0;
    int32_t index = 0;
    sim_probe_replica(m->replicas.held[p], topic_id, &view);
    sim_topics_split(c->options.topics, p, &topic, &index);
    bool same_topic = memcmp(c->topic_ids[topic], topic_id, sizeof(topic_id)) == 0;
    if (same_topic ? is_judged(c, m, p, &view) : sim_cluster_is_deleted(c, topic_id))
        return true;
    /* A log whose topic nobody knows (a bit has turned in its id) is another one. */
    if (!sim_metadata_check_find(sim_raft_check_metadata(c->raft), topic_id, index, &now))
        return false;
    if (!same_topic)
        take_topic_id(c, topic, topic_id);
    if (!view.open || m->durable[p] > view.end)
        m->durable[p] = 0;
    if (view.open && m->recovering[p])
        check_recovered(c, m, p, c->options.topics->topic[topic].name, index);
    view.member = ((now.isr | now.elr) >> (m->index + 1) & 1) != 0;
    sim_epoch_check_step(c->epochs, m->index, p, &view);
    if (view.open && c->options.starts != NULL)
        sim_start_check_committed(c->options.starts, p, view.high_watermark);
    return false;
}

/* A replica that moves to another directory is removed and added again, perhaps in one event. */
static void follow_directory(struct sim_cluster *c, struct member *m, uint32_t p)
{
    const struct node_partition *held = m->replicas.held[p];
    uint8_t disk = held != NULL ? (uint8_t)(sim_dirs_disk_of(held) + 1) : 0;
    struct sim_replica_view gone = {.life = sim_env_life(m->env)};
    uint8_t topic_id[16];
    if (c->dirs != NULL && m->watched_disk[p] != 0 && m->watched_disk[p] != disk) {
        if (m->replicas.retired[p] != NULL)
            sim_probe_replica(m->replicas.retired[p], topic_id, &gone);
        gone.removed = true;
        gone.open = false;
        sim_epoch_check_step(c->epochs, m->index, p, &gone);
        m->durable[p] = 0;
    }
    m->watched_disk[p] = disk;
}

static void check_replicas(struct sim_cluster *c, struct member *m)
{
    for (uint32_t p = 0; p < SIM_REPLICAS_MAX && m->replicas.moved >> p != 0; p++) {
        uint64_t bit = UINT64_C(1) << p;
        if ((m->replicas.moved & bit) == 0)
            continue;
        follow_directory(c, m, p);
        if (m->replicas.held[p] == NULL || check_replica(c, m, p))
            m->replicas.moved &= ~bit;
    }
}

/* P14, whenever a node says more than before. */
void sim_cluster_on_reported(void *arg, uint32_t node, uint32_t partition, int64_t durable)
{
    struct sim_cluster *c = arg;
    struct member *m = &c->members[node];
    if (durable <= m->durable[partition])
        return;
    m->durable[partition] = durable;
    m->replicas.moved |= UINT64_C(1) << partition;
    sim_replica_check_reported(c->replicas, node, partition, durable);
}

int32_t sim_cluster_partition_of(void *arg, struct kb_view topic_id, int32_t index)
{
    const struct sim_cluster *c = arg;
    int32_t first = 0;
    for (uint32_t t = 0; t < c->options.topics->count; t++) {
        int32_t count = c->options.topics->topic[t].partitions;
        if (memcmp(c->topic_ids[t], topic_id.data, sizeof(c->topic_ids[t])) == 0)
            return index >= 0 && index < count ? first + index : -1;
        first += count;
    }
    return -1;
}

uint64_t sim_cluster_epoch_of(void *arg, uint32_t at, uint32_t of)
{
    const struct member *m = &((const struct sim_cluster *)arg)->members[at];
    return m->node != NULL ? sim_probe_epoch_of(m->node, (int32_t)of + 1) : 0;
}

static const struct member *member_at(const struct sim_cluster *c, const struct sim_host *host)
{
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        if (c->members[i].host == host)
            return &c->members[i];
    }
    return NULL;
}

/* One end of a connection between two members. */
static uint64_t end_of(const struct sim_frame *frame, const struct member *at,
                       const struct member *other)
{
    return frame->conn * 2 + (at->index > other->index);
}

/* Two that answer each other at once, for ever, break no promise but use up both. */
static void check_pace(struct sim_cluster *c, uint32_t from, uint32_t to)
{
    uint64_t second = sim_world_now_us(c->world) / 1000000;
    if (c->said[from][to].second != second) {
        c->said[from][to].second = second;
        c->said[from][to].frames = 0;
    }
    uint32_t frames = ++c->said[from][to].frames;
    sim_check(c->options.checks, SIM_CHECK_RUN, frames != FRAMES_A_SECOND_MAX,
              "node %u sends node %u more than %d frames in a second", from + 1, to + 1,
              FRAMES_A_SECOND_MAX);
}

void sim_cluster_on_frame(void *arg, const struct sim_frame *frame)
{
    struct sim_cluster *c = arg;
    const struct member *from = member_at(c, frame->from), *to = member_at(c, frame->to);
    if (from == NULL || to == NULL ||
        (frame->port != CONTROLLER_PORT + c->moved && frame->port != SIM_CLUSTER_PORT))
        return;
    if (frame->sent)
        check_pace(c, from->index, to->index);
    if (sim_cluster_is_recovered(c))
        sim_cluster_check_crossing(c, from, to, frame);
    if (from->old || to->old)
        return;
    if (!frame->sent)
        sim_wire_check_frame(c->wire, end_of(frame, to, from), end_of(frame, from, to),
                             frame->head);
    sim_peer_check_frame(c->peers, from->index, to->index, frame->conn, frame->sent, frame->head);
}

/* P4 and P13, whenever the leader's high watermark or the committed ISR has moved. A restored
 * leader may begin at the remote end, and so would any member that is elected (rule 15.5). */
static void check_led(struct sim_cluster *c, struct member *m)
{
    const struct sim_metadata_check *metadata = sim_raft_check_metadata(c->raft);
    uint32_t count = sim_topics_partitions(c->options.topics);
    for (uint32_t p = 0; p < count; p++) {
        struct sim_leader_view view;
        struct sim_metadata_partition now;
        struct led *led = &m->led[p];
        uint32_t topic = 0;
        int32_t index = 0;
        int64_t epoch_start = 0;
        if (m->replicas.led[p] == NULL)
            continue;
        sim_probe_led(m->replicas.led[p], &view);
        sim_topics_split(c->options.topics, p, &topic, &index);
        const char *name = c->options.topics->topic[topic].name;
        if (!sim_metadata_check_find(metadata, view.topic_id, index, &now) ||
            now.leader != (int32_t)m->index + 1 || now.leader_epoch != view.leader_epoch ||
            (led->high_watermark == view.high_watermark &&
             led->partition_epoch == now.partition_epoch) ||
            view.only_in_bucket || sim_cluster_is_deleted(c, view.topic_id) ||
            !sim_probe_strong(m->node, name, index, &epoch_start))
            continue;
        if (led->leader_epoch == now.leader_epoch)
            sim_replica_check_joined(c->replicas, p, epoch_start, (now.isr & ~led->isr) >> 1);
        *led = (struct led){view.high_watermark, now.leader_epoch, now.partition_epoch, now.isr};
        sim_replica_check_hw(c->replicas, p, view.high_watermark, (now.isr | now.elr) >> 1);
    }
}

/* Another node may have seen a commit that takes somebody into the ISR before the leader does. */
static void check_all_led(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        struct member *m = &c->members[i];
        if (m->env == NULL || sim_env_is_down(m->env) || m->old)
            continue;
        sim_replicas_find(&m->replicas, m->node, c->options.topics);
        check_led(c, m);
    }
}

void sim_cluster_accept_tails(struct sim_cluster *c)
{
    sim_repair_accept_tails(c->accept, c, c->options.checks);
}

/* R14 and P21, once the faults are over. */
static void check_heal(struct sim_cluster *c)
{
    uint64_t committed = sim_raft_check_committed(c->raft);
    if (c->heal.healed_us == 0)
        return;
    if (committed != c->whole_at) { /* nothing else changes it */
        c->whole_at = committed;
        c->whole = sim_metadata_check_whole(sim_raft_check_metadata(c->raft), c->broken);
    }
    if (!c->whole && sim_world_now_us(c->world) - c->heal.healed_us > SIM_HEAL_WHOLE_MS / 2 * 1000)
        sim_cluster_accept_tails(c);
    bool leader = c->heal.judged_quorum || sim_cluster_controller(c) >= 0;
    sim_heal_check_step(&c->heal, sim_world_now_us(c->world), leader, committed,
                        c->whole ? NULL : c->broken);
}

/* ---- where logs begin ---- */

/* The ISR of a partition as committed. */
static bool committed(const struct sim_cluster *c, const uint8_t topic_id[16], int32_t index,
                      struct sim_metadata_partition *ret)
{
    return sim_metadata_check_find(sim_raft_check_metadata(c->raft), topic_id, index, ret);
}

bool sim_member_probe_start(const struct member *m, uint32_t partition, struct sim_start_probe *ret,
                            struct sim_metadata_partition *ret_committed)
{
    const struct sim_cluster *c = m->cluster;
    uint32_t topic = 0;
    int32_t index = 0;
    sim_topics_split(c->options.topics, partition, &topic, &index);
    return m->env != NULL && !sim_env_is_down(m->env) &&
           sim_probe_start(m->node, c->options.topics->topic[topic].name, index, ret) &&
           committed(c, ret->topic_id, index, ret_committed);
}

static bool is_member(const struct member *m, const struct sim_metadata_partition *committed)
{
    return (committed->isr >> (m->index + 1) & 1) != 0 && !m->replaced && !m->old;
}

static int64_t clock_ms(const struct sim_cluster *c)
{
    return sim_world_wall_ms(c->world);
}

static void check_starts(struct sim_cluster *c, struct member *m)
{
    for (uint32_t p = 0; p < sim_topics_partitions(c->options.topics); p++) {
        struct sim_start_probe probe;
        struct sim_metadata_partition now;
        if (!sim_member_probe_start(m, p, &probe, &now))
            continue;
        struct sim_start_view view = {.life = sim_env_life(m->env),
                                      /* One that is not back yet may hold a damaged log. */
                                      .member = is_member(m, &now) &&
                                                node_state(m->node) == NODE_RUNNING,
                                      .start = probe.start,
                                      .high_watermark = probe.high_watermark};
        sim_start_check_node(c->options.starts, m->index, p, &view, clock_ms(c));
    }
}

/* -1 if its log-offsets does not tell. */
static int64_t copied_start(struct sim_cluster *c, uint32_t node, const char *path)
{
    struct sim_dir dir;
    struct kb_view text;
    struct log_offsets offsets;
    bool known = sim_disk_dir(sim_cluster_log_disk(c, node, path), path, true, &dir) &&
                 sim_dir_view(&dir, "log-offsets", &text) && log_offsets_parse(text, &offsets) == 0;
    return known ? offsets.start : -1;
}

/* By the checkpoint on its disk, or by its first segment if that begins later. The log's own copy
 * counts only if a fault may have damaged the checkpoint. */
static int64_t durable_start(struct sim_cluster *c, uint32_t node, uint32_t partition)
{
    char name[64], dir[128], text[4096];
    uint32_t topic = 0;
    int32_t index = 0;
    struct kb_view v;
    int64_t start = sim_replica_check_start(c->replicas, node, partition);
    sim_topics_split(c->options.topics, partition, &topic, &index);
    (void)snprintf(name, sizeof(name), "\n%s %d ", c->options.topics->topic[topic].name, index);
    sim_cluster_dir_of(c, partition, dir);
    int64_t copied = c->members[node].files_damaged ? copied_start(c, node, dir) : -1;
    start = copied > start ? copied : start;
    if (sim_disk_view(sim_cluster_log_disk(c, node, dir), LOG_DIR "/log-start-offset-checkpoint",
                      true, &v) < 0 ||
        v.size >= sizeof(text))
        return start;
    memcpy(text, v.data, v.size);
    text[v.size] = '\0';
    const char *line = strstr(text, name);
    /* Without an entry, a start takes the offset from the log's own file. */
    int64_t told = line != NULL ? strtoll(line + strlen(name), NULL, 10)
                                : copied_start(c, node, dir);
    return told > start ? told : start;
}

void sim_cluster_check_durable_starts(struct sim_cluster *c, uint32_t partition)
{
    struct sim_start_probe probe;
    struct sim_metadata_partition now;
    bool found = false;
    for (uint32_t i = 0; i < c->options.nodes && !found; i++)
        found = sim_member_probe_start(&c->members[i], partition, &probe, &now);
    for (uint32_t i = 0; i < c->options.nodes && found; i++) {
        if (is_member(&c->members[i], &now))
            sim_start_check_durable(c->options.starts, i, partition,
                                    durable_start(c, i, partition));
    }
}

void sim_cluster_on_step(void *arg)
{
    struct sim_cluster *c = arg;
    struct sim_env *env = sim_world_last_env(c->world);
    check_heal(c);
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        struct member *m = &c->members[i];
        struct sim_raft_view view;
        if (m->env == NULL || m->env != env)
            continue;
        sim_member_note_limits(m);
        uint64_t syncs = sim_host_sync_count(m->host);
        if (syncs != m->syncs) {
            m->syncs = syncs;
            sim_raft_check_votes(c->raft, i);
        }
        if (!sim_env_is_down(env))
            check_leaves(m);
        /* A broker without a vote as well: it may be the first to apply. A leader counts durable
         * copies, and while its own disk lags it applies later than others (rule 5.2). */
        if (!sim_env_is_down(env) && !m->old && sim_probe_raft(m->node, &view)) {
            view.life = sim_env_life(env);
            uint64_t committed = sim_raft_check_committed(c->raft);
            sim_raft_check_step(c->raft, i, &view);
            if (sim_raft_check_committed(c->raft) != committed) {
                sim_cluster_forget_deleted(c);
                check_all_led(c);
            }
        }
        sim_replicas_find(&m->replicas, m->node, c->options.topics);
        check_replicas(c, m); /* also the last thing it did */
        check_damaged(c, m);
        if (c->dirs != NULL && !sim_env_is_down(env) && !m->old)
            sim_dirs_check_step(c->dirs, i);
        if (!sim_env_is_down(env) && !m->old)
            check_led(c, m);
        if (c->options.starts != NULL && syncs != m->start_syncs) {
            m->start_syncs = syncs;
            check_starts(c, m);
        }
        if (c->event_fn != NULL)
            c->event_fn(c->event_arg, i);
        return;
    }
}

void sim_cluster_dir_of(void *arg, uint32_t partition, char *text)
{
    struct sim_cluster *c = arg;
    uint32_t topic = 0;
    int32_t index = 0;
    sim_topics_split(c->options.topics, partition, &topic, &index);
    (void)snprintf(text, 128, LOG_DIR "/%s-%d", c->options.topics->topic[topic].name, index);
}

int64_t sim_member_high_watermark(const struct member *m, uint32_t partition)
{
    const struct sim_topics *topics = m->cluster->options.topics;
    uint32_t topic = 0;
    int32_t index = 0;
    sim_topics_split(topics, partition, &topic, &index);
    if (m->env == NULL || m->node == NULL || sim_member_has_deleted(m, partition))
        return -1;
    return sim_probe_high_watermark(m->node, topics->topic[topic].name, index);
}

struct asked {
    const struct node *node;
    const char *topic;
    int32_t index;
    bool files_damaged;
};

/* A batch's CRC does not cover its epoch. So a broker that finds an older epoch file may have to
 * take the last batch for corrupt, and then serves nothing of it (replication/log/OFFSETS.md). */
static int32_t epoch_at(void *arg, int64_t offset)
{
    const struct asked *a = arg;
    if (a->files_damaged && sim_probe_is_corrupt_at(a->node, a->topic, a->index, offset))
        return -1;
    return sim_probe_epoch_at(a->node, a->topic, a->index, offset);
}

static void compare_epochs(struct sim_cluster *c, uint32_t partition)
{
    struct asked asked = {0};
    uint32_t topic = 0;
    sim_topics_split(c->options.topics, partition, &topic, &asked.index);
    asked.topic = c->options.topics->topic[topic].name;
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        asked.node = c->members[i].node;
        asked.files_damaged = c->members[i].files_damaged;
        if (c->members[i].env != NULL && !sim_env_is_down(c->members[i].env) &&
            !sim_member_has_deleted(&c->members[i], partition))
            sim_replica_check_epochs(c->replicas, i, partition, epoch_at, &asked);
    }
}

/* R10: images of one index hold the same, however they came about. */
static void compare_images(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        const struct member *m = &c->members[i];
        uint64_t index = 0, image = 0;
        if (m->env != NULL && !sim_env_is_down(m->env) && !m->old &&
            sim_probe_image(m->node, &index, &image))
            sim_raft_check_image(c->raft, i, index, image);
    }
}

/* R18: what a process takes for its epoch is that of its registration. */
static void compare_broker_epochs(struct sim_cluster *c)
{
    const struct sim_metadata_check *metadata = sim_raft_check_metadata(c->raft);
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        const struct member *m = &c->members[i];
        uint64_t incarnation = 0, epoch = 0, registered = 0;
        if (m->env == NULL || sim_env_is_down(m->env) ||
            !sim_probe_broker_epoch(m->node, &incarnation, &epoch))
            continue;
        uint64_t given = sim_metadata_check_broker_epoch(metadata, (int32_t)i + 1, &registered);
        sim_check(c->options.checks, SIM_CHECK_R18, registered != incarnation || given == epoch,
                  "node %u takes %llu for its epoch, and was given %llu", i + 1,
                  (unsigned long long)epoch, (unsigned long long)given);
    }
}

void sim_cluster_compare(struct sim_cluster *c)
{
    compare_images(c);
    compare_broker_epochs(c);
    for (uint32_t p = 0; p < sim_topics_partitions(c->options.topics); p++) {
        int64_t high_watermarks[SIM_CLUSTER_NODES_MAX];
        for (uint32_t i = 0; i < c->options.nodes; i++)
            high_watermarks[i] = sim_member_has_followed(&c->members[i], p)
                                     ? sim_member_high_watermark(&c->members[i], p)
                                     : -1;
        sim_replica_check_compare(c->replicas, p, high_watermarks);
        if (c->options.starts != NULL)
            sim_cluster_check_durable_starts(c, p);
        compare_epochs(c, p);
    }
}

void sim_cluster_snapshot_damaged(struct sim_cluster *c, const char *dir)
{
    for (uint32_t p = 0; p < sim_cluster_partitions(c); p++) {
        char own[128];
        sim_cluster_dir_of(c, p, own);
        if (strcmp(own, dir) == 0)
            c->snapshot_damaged_ms[p] = clock_ms(c);
    }
}

/* Who is silent since before this time may have gone with a damaged snapshot (seed 4995), or have
 * expired everywhere but in a log that was copied since (6782). */
static int64_t forgotten_ms(const struct sim_cluster *c, uint32_t partition)
{
    int64_t kept_ms = (int64_t)c->options.producers_kept_ms;
    int64_t expired_ms = kept_ms != 0 ? clock_ms(c) - kept_ms : 0;
    int64_t damaged_ms = c->snapshot_damaged_ms[partition];
    return expired_ms > damaged_ms ? expired_ms : damaged_ms;
}

/* A batch that is corrupt and deleted cannot be repaired, so a start that replays it lacks it. A
 * replica that is reset gets its producers from the leader, so any disk counts. */
static bool lost_deleted_batch(const struct sim_cluster *c, uint32_t partition,
                               const struct member *leader, int64_t producer_id)
{
    struct sim_start_probe probe;
    struct sim_metadata_partition now;
    bool lost = false;
    if (!sim_member_probe_start(leader, partition, &probe, &now))
        return false;
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        struct sim_host *host = c->members[i].host;
        for (uint32_t d = 0; d < sim_host_disks(host); d++)
            lost |= sim_disk_corrupted_producer(sim_host_disk_at(host, d), producer_id,
                                                probe.start);
    }
    return lost;
}

static void check_producers(struct sim_cluster *c, uint32_t partition, const struct member *leader,
                            const struct member *m)
{
    struct sim_producer_pair pair;
    uint32_t topic = 0;
    int32_t index = 0;
    size_t count = 0;
    sim_topics_split(c->options.topics, partition, &topic, &index);
    bool differ = sim_probe_producers_differ(leader->node, m->node,
                                             c->options.topics->topic[topic].name, index,
                                             forgotten_ms(c, partition), &count, &pair);
    if (differ && !lost_deleted_batch(c, partition, leader, pair.id))
        sim_check(c->options.checks, SIM_CHECK_P11, false,
                  "partition %u: node %u, the leader, knows producer %lld at epoch %d sequence %d, "
                  "node %u at epoch %d sequence %d",
                  partition, leader->index + 1, (long long)pair.id, pair.epoch[0],
                  pair.last_sequence[0], m->index + 1, pair.epoch[1], pair.last_sequence[1]);
    else if (count > 0)
        sim_check(c->options.checks, SIM_CHECK_P11, true, " ");
}

void sim_cluster_check_producers(struct sim_cluster *c)
{
    for (uint32_t p = 0; p < sim_cluster_partitions(c); p++) {
        int32_t leader = sim_cluster_leader(c, p);
        for (uint32_t i = 0; i < c->options.nodes && leader >= 0; i++) {
            if (i != (uint32_t)leader && sim_cluster_is_running(c, i) &&
                sim_cluster_is_running(c, (uint32_t)leader))
                check_producers(c, p, &c->members[leader], &c->members[i]);
        }
    }
}

void sim_cluster_check_events(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        const struct member *m = &c->members[i];
        char reason[160] = "";
        if (m->env == NULL || sim_env_is_down(m->env))
            continue;
        bool ok = sim_probe_events(m->node, reason);
        sim_check(c->options.checks, SIM_CHECK_RUN, ok, "events of node %u: %s", i + 1, reason);
        sim_check(c->options.checks, SIM_CHECK_RUN, node_tick_stats(m->node).late == 0,
                  "the ticks of node %u overlooked a partition's deadline", i + 1);
    }
}
