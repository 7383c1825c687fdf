/* Group calls while commits do not end: a record of __consumer_offsets waits for a replica that is
 * frozen. Who waits hears COORDINATOR_NOT_AVAILABLE after offsets.commit.timeout.ms, nothing that
 * rests on the record is told before (rule 6.3), and the record is there once replicas are back. */
#include "coordinator/groups/shard.h"
#include "tests/unit/node/scenario.h"
#include "coordinator/common/partition.h"
#include "broker/node/coord/group.h"
#include "broker/node/base/hold.h"
#include "broker/node/base/state.h"

static void read_coordinator(void *arg, const void *response)
{
    const struct kw_find_coordinator_response *r = response;
    int32_t *id = arg;
    *id = r->error_code == KW_NONE ? r->node_id : -1;
}

static int32_t coordinator(struct scenario *s)
{
    struct kw_find_coordinator_request rq;
    int32_t id = -1;
    kw_find_coordinator_request_init(&rq);
    rq.key = KW_STR("g");
    (void)scenario_call(s, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &rq, read_coordinator, &id);
    return id;
}

struct commit {
    struct kw_offset_commit_request rq;
    struct kw_offset_commit_request_topic topic;
    struct kw_offset_commit_request_partition partition;
    uint64_t answered_us;
    struct scenario *s;
    int error; /* -1 none yet, -2 lost */
};

static void commit_init(struct commit *c, struct scenario *s, int64_t offset)
{
    *c = (struct commit){.s = s, .error = -1};
    kw_offset_commit_request_init(&c->rq);
    kw_offset_commit_request_topic_init(&c->topic);
    kw_offset_commit_request_partition_init(&c->partition);
    c->rq.group_id = KW_STR("g");
    c->rq.generation_id_or_member_epoch = -1;
    c->rq.topics = &c->topic;
    c->rq.topics_count = 1;
    c->topic.name = KW_STR("orders");
    c->topic.partitions = &c->partition;
    c->topic.partitions_count = 1;
    c->partition.committed_offset = offset;
}

static void read_commit(void *arg, const void *response)
{
    const struct kw_offset_commit_response *r = response;
    struct commit *c = arg;
    c->answered_us = sim_world_now_us(c->s->world);
    c->error = r != NULL ? r->topics[0].partitions[0].error_code : -2;
}

static int commit(struct scenario *s, int64_t offset)
{
    struct commit c;
    int32_t id = coordinator(s);
    commit_init(&c, s, offset);
    if (id < 0)
        return KW_COORDINATOR_NOT_AVAILABLE;
    (void)scenario_call(s, id, KW_API_OFFSET_COMMIT, &c.rq, read_commit, &c);
    return c.error;
}

static bool commits(struct scenario *s)
{
    return commit(s, 5) == KW_NONE;
}

static void read_fetched(void *arg, const void *response)
{
    const struct kw_offset_fetch_response *r = response;
    int64_t *offset = arg;
    if (r->groups_count == 1 && r->groups[0].error_code == KW_NONE)
        *offset = r->groups[0].topics[0].partitions[0].committed_offset;
}

static int64_t committed(struct scenario *s)
{
    struct kw_offset_fetch_request rq;
    struct kw_offset_fetch_request_group group;
    struct kw_offset_fetch_request_group_topic topic;
    int32_t index = 0;
    int64_t offset = -2;
    kw_offset_fetch_request_init(&rq);
    kw_offset_fetch_request_group_init(&group);
    kw_offset_fetch_request_group_topic_init(&topic);
    rq.groups = &group;
    rq.groups_count = 1;
    group.group_id = KW_STR("g");
    group.topics = &topic;
    group.topics_count = 1;
    topic.name = KW_STR("orders");
    topic.partition_indexes = &index;
    topic.partition_indexes_count = 1;
    (void)scenario_call(s, coordinator(s), KW_API_OFFSET_FETCH, &rq, read_fetched, &offset);
    return offset;
}

static bool fetches_seven(struct scenario *s)
{
    return committed(s) == 7;
}

struct described {
    int answers;
    int16_t error;
    uint64_t answered_us;
    struct scenario *s;
};

static void read_described(void *arg, const void *response)
{
    const struct kw_describe_groups_response *r = response;
    struct described *d = arg;
    d->answers++;
    d->error = r != NULL ? r->groups[0].error_code : (int16_t)-2;
    d->answered_us = sim_world_now_us(d->s->world);
}

static void read_listed(void *arg, const void *response)
{
    const struct kw_list_groups_response *r = response;
    struct described *d = arg;
    d->answers++;
    d->error = r != NULL ? r->error_code : (int16_t)-2;
    d->answered_us = sim_world_now_us(d->s->world);
}

static void read_beat(void *arg, const void *response)
{
    const struct kw_heartbeat_response *r = response;
    struct described *d = arg;
    d->answers++;
    d->error = r != NULL ? r->error_code : (int16_t)-2;
    d->answered_us = sim_world_now_us(d->s->world);
}

static uint32_t other_than(int32_t a, int32_t b)
{
    for (uint32_t i = 0; i < 3; i++) {
        if ((int32_t)i + 1 != a && (int32_t)i + 1 != b)
            return i;
    }
    return 0;
}

/* A commit has just gone into the log, and the third replica it needs is frozen. */
static uint32_t hang(struct scenario *s, struct commit *c, int32_t *ret_coordinator)
{
    scenario_start(s, 7);
    scenario_until(s, commits, 20000, "a first commit");
    scenario_set_config(s, "__consumer_offsets", "min.insync.replicas", "3");
    scenario_until(s, commits, 20000, "a commit on three disks");
    *ret_coordinator = coordinator(s);
    uint32_t frozen = other_than(*ret_coordinator, sim_cluster_controller(s->cluster) + 1);
    sim_env_freeze(sim_cluster_env(s->cluster, frozen));
    commit_init(c, s, 7);
    scenario_ask(s, *ret_coordinator, KW_API_OFFSET_COMMIT, &c->rq, read_commit, c);
    scenario_run_for(s, 300);
    ck_assert_int_eq(c->error, -1);
    return frozen;
}

START_TEST(commit__that_does_not_end_is_answered)
{
    struct scenario s;
    struct commit c;
    int32_t id = -1;
    uint32_t frozen = hang(&s, &c, &id);
    uint64_t since_us = sim_world_now_us(s.world) - 300000;
    scenario_run_for(&s, 6000);
    ck_assert_int_eq(c.error, KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_uint_ge(c.answered_us - since_us, 4990000);
    ck_assert_uint_le(c.answered_us - since_us, 5300000);
    /* No queue grows meanwhile. */
    ck_assert_int_eq(commit(&s, 6), KW_COORDINATOR_NOT_AVAILABLE);
    sim_env_thaw(sim_cluster_env(s.cluster, frozen));
    scenario_until(&s, fetches_seven, 20000, "the commit is there");
    scenario_until(&s, commits, 20000, "commits go on");
    scenario_end(&s);
}
END_TEST

/* These see the commit under way: they wait for it, and are given up in their turn. */
START_TEST(readers__wait_for_what_they_saw)
{
    struct scenario s;
    struct commit c;
    int32_t id = -1;
    uint32_t frozen = hang(&s, &c, &id);
    struct described described = {.s = &s};
    struct described listed = {.s = &s};
    struct described beat = {.s = &s};
    struct kw_str name = KW_STR("g");
    struct kw_describe_groups_request dq;
    struct kw_list_groups_request lq;
    struct kw_heartbeat_request hq;
    kw_describe_groups_request_init(&dq);
    kw_list_groups_request_init(&lq);
    kw_heartbeat_request_init(&hq);
    dq.groups = &name;
    dq.groups_count = 1;
    hq.group_id = KW_STR("g");
    hq.member_id = KW_STR("nobody");
    sim_client_call(s.client, id, KW_API_DESCRIBE_GROUPS, &dq, read_described, &described);
    sim_client_call(s.client, id, KW_API_LIST_GROUPS, &lq, read_listed, &listed);
    sim_client_call(s.client, id, KW_API_HEARTBEAT, &hq, read_beat, &beat);
    scenario_run_for(&s, 1500);
    ck_assert_int_eq(described.answers + listed.answers + beat.answers, 0);
    sim_env_thaw(sim_cluster_env(s.cluster, frozen));
    scenario_run_for(&s, 1000);
    ck_assert_int_eq(c.error, KW_NONE);
    ck_assert_int_eq(described.error, KW_NONE);
    ck_assert_int_eq(listed.error, KW_NONE);
    ck_assert_int_eq(beat.error, KW_UNKNOWN_MEMBER_ID);
    ck_assert_int_eq(described.answers + listed.answers + beat.answers, 3);

    described.answers = listed.answers = beat.answers = 0;
    sim_env_freeze(sim_cluster_env(s.cluster, frozen));
    commit_init(&c, &s, 8);
    scenario_ask(&s, id, KW_API_OFFSET_COMMIT, &c.rq, read_commit, &c);
    scenario_run_for(&s, 100);
    sim_client_call(s.client, id, KW_API_HEARTBEAT, &hq, read_beat, &beat);
    sim_client_call(s.client, id, KW_API_DESCRIBE_GROUPS, &dq, read_described, &described);
    sim_client_call(s.client, id, KW_API_LIST_GROUPS, &lq, read_listed, &listed);
    scenario_run_for(&s, 7000);
    ck_assert_int_eq(c.error, KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(described.error, KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(listed.error, KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(beat.error, KW_COORDINATOR_NOT_AVAILABLE);
    sim_env_thaw(sim_cluster_env(s.cluster, frozen));
    scenario_until(&s, commits, 20000, "commits go on");
    scenario_end(&s);
}
END_TEST

enum { MANY = 30000, LOOKS = 200 };

static int32_t loading_node(struct scenario *s)
{
    enum kw_error error = KW_NONE;
    for (uint32_t i = 0; i < 3; i++) {
        struct node *n = sim_cluster_node(s->cluster, i);
        if (n == NULL)
            continue;
        (void)coord_find(n, &coord_groups, KW_STR("g"), &error);
        if (error == KW_COORDINATOR_LOAD_IN_PROGRESS)
            return (int32_t)i + 1;
    }
    return -1;
}

/* 7.7: a log that is all in memory is not loaded in one event; heartbeats would wait for it. */
START_TEST(loading__goes_a_megabyte_at_a_time)
{
    enum { ID_BYTES = 32000, MEGABYTES = 4 };
    static char id[ID_BYTES];
    struct scenario s;
    struct commit c;
    int events = 0;
    scenario_start(&s, 8);
    scenario_until(&s, commits, 20000, "a first commit");
    int32_t old = coordinator(&s);
    memset(id, 'g', ID_BYTES);
    for (int bytes = 0; bytes < MEGABYTES << 20; bytes += ID_BYTES) {
        commit_init(&c, &s, 7);
        c.rq.group_id = (struct kw_str){id, ID_BYTES};
        (void)scenario_call(&s, old, KW_API_OFFSET_COMMIT, &c.rq, read_commit, &c);
        ck_assert_int_eq(c.error, KW_NONE);
    }
    ck_assert_int_eq(commit(&s, 7), KW_NONE);
    for (uint32_t i = 0; i < 3; i++)
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, i)))->cold_ppm = 0;
    scenario_run_for(&s, 500); /* followers know that all is committed */
    sim_cluster_kill(s.cluster, (uint32_t)old - 1, false);
    uint64_t end_us = sim_world_now_us(s.world) + 1000000;
    while (sim_world_now_us(s.world) < end_us) {
        ck_assert(sim_world_step(s.world));
        events += loading_node(&s) > 0;
    }
    ck_assert_int_ge(events, MEGABYTES);
    scenario_until(&s, fetches_seven, 20000, "what was committed last");
    scenario_end(&s);
}
END_TEST

/* Kills the coordinator, and returns its successor, whose reads each take this long. */
static int32_t start_slow_load(struct scenario *s, uint32_t read_us)
{
    int32_t id = -1;
    scenario_start(s, 8);
    scenario_until(s, commits, 20000, "a first commit");
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(s->cluster, i, false);
    scenario_run_for(s, 500);
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_start(s->cluster, i);
    scenario_until(s, scenario_all_running, 30000, "the brokers are back");
    scenario_run_for(s, 5000);
    int32_t old = coordinator(s);
    ck_assert_int_gt(old, 0);
    for (uint32_t i = 0; i < 3; i++) {
        struct sim_disk_settings *d =
            sim_disk_settings(sim_host_disk(sim_cluster_host(s->cluster, i)));
        d->cold_ppm = 1000000;
        d->read_us_min = d->read_us_max = read_us;
    }
    sim_client_refresh(s->second);
    scenario_run_for(s, 500);
    sim_cluster_kill(s->cluster, (uint32_t)old - 1, false);
    for (int i = 0; i < 2000 && id < 0; i++) {
        scenario_run_for(s, 1);
        id = loading_node(s);
    }
    ck_assert_int_gt(id, 0);
    return id;
}

static void read_join_error(void *arg, const void *response)
{
    const struct kw_join_group_response *r = response;
    *(int *)arg = r != NULL ? r->error_code : -2;
}

static void read_sync_error(void *arg, const void *response)
{
    const struct kw_sync_group_response *r = response;
    *(int *)arg = r != NULL ? r->error_code : -2;
}

/* Java's consumer throws if it gets COORDINATOR_LOAD_IN_PROGRESS for this request. */
START_TEST(loading__for_long_makes_a_syncing_member_join_again)
{
    struct scenario s;
    struct kw_sync_group_request rq = {.group_id = KW_STR("g"),
                                       .member_id = KW_STR("m"),
                                       .protocol_type = KW_STR("consumer"),
                                       .protocol_name = KW_STR("range")};
    int error = -1;
    scenario_ask(&s, start_slow_load(&s, 6000000), KW_API_SYNC_GROUP, &rq, read_sync_error, &error);
    scenario_run_for(&s, 5500);
    ck_assert_int_eq(error, KW_REBALANCE_IN_PROGRESS);
    scenario_end(&s);
}
END_TEST

START_TEST(loading__for_seconds_fails_no_join)
{
    struct scenario s;
    struct kw_join_group_request rq;
    struct kw_join_group_request_protocol protocol;
    int error = -1;
    int32_t id = start_slow_load(&s, 1500000);
    kw_join_group_request_init(&rq);
    kw_join_group_request_protocol_init(&protocol);
    rq.group_id = KW_STR("g");
    rq.session_timeout_ms = rq.rebalance_timeout_ms = 30000;
    rq.protocol_type = KW_STR("consumer");
    rq.protocols = &protocol;
    rq.protocols_count = 1;
    protocol.name = KW_STR("range");
    sim_client_set_version(s.second, KW_API_JOIN_GROUP, 5);
    scenario_ask(&s, id, KW_API_JOIN_GROUP, &rq, read_join_error, &error);
    scenario_run_for(&s, 1200);
    ck_assert_int_eq(loading_node(&s), id);
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(error, KW_MEMBER_ID_REQUIRED);
    scenario_end(&s);
}
END_TEST

/* A request that waits for its shard is looked at whenever something moves, and costs no more each
 * time. */
START_TEST(loading__is_waited_for_at_no_growing_cost)
{
    struct scenario s;
    struct commit c;
    int32_t id = start_slow_load(&s, 400000);
    commit_init(&c, &s, 7);
    c.topic.partitions = kb_new_array(struct kw_offset_commit_request_partition, MANY);
    c.topic.partitions_count = MANY;
    for (int32_t i = 0; i < MANY; i++)
        c.topic.partitions[i] = c.partition;
    scenario_ask(&s, id, KW_API_OFFSET_COMMIT, &c.rq, read_commit, &c);
    (void)kb_free(c.topic.partitions);
    struct node *n = sim_cluster_node(s.cluster, (uint32_t)id - 1);
    int looks = 0;
    for (; looks < LOOKS && c.error == -1; looks++) {
        scenario_run_for(&s, 1);
        node_holds_run(n);
    }
    ck_assert_int_eq(looks, LOOKS);
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(c.error, KW_NONE);
    scenario_end(&s);
}
END_TEST

/* ---- what cannot be appended now ---- */

static void read_deleted(void *arg, const void *response)
{
    const struct kw_delete_topics_response *r = response;
    *(int *)arg = r->responses[0].error_code;
}

static int delete_topic(struct scenario *s, struct kw_str name)
{
    struct kw_delete_topics_request rq;
    int error = -1;
    kw_delete_topics_request_init(&rq);
    rq.topic_names = &name;
    rq.topic_names_count = 1;
    rq.timeout_ms = 2000;
    sim_client_set_version(s->client, KW_API_DELETE_TOPICS, 5);
    (void)scenario_call(s, sim_cluster_controller(s->cluster) + 1, KW_API_DELETE_TOPICS, &rq,
                        read_deleted, &error);
    return error;
}

static size_t offsets_held(struct scenario *s, int32_t id)
{
    struct group_shard_stats stats;
    enum kw_error error = KW_NONE;
    struct coord_shard *g = coord_find(sim_cluster_node(s->cluster, (uint32_t)id - 1),
                                       &coord_groups, KW_STR("g"), &error);
    if (g == NULL)
        return 0;
    group_shard_stats(coord_machine(g), &stats);
    return stats.offsets;
}

static bool holds_one(struct scenario *s)
{
    int32_t id = coordinator(s); /* -1: nobody for a moment */
    return id > 0 && offsets_held(s, id) == 1;
}

/* How often the shard is not ready within these milliseconds. */
static int gaps(struct scenario *s, int32_t id, int ms)
{
    enum kw_error error = KW_NONE;
    int count = 0;
    for (; ms > 0; ms -= 10) {
        scenario_run_for(s, 10);
        (void)coord_find(sim_cluster_node(s->cluster, (uint32_t)id - 1), &coord_groups, KW_STR("g"),
                         &error);
        count += error != KW_NONE;
    }
    return count;
}

static bool isr_is_small(struct scenario *s)
{
    struct node *n = sim_cluster_node(s->cluster, (uint32_t)sim_cluster_controller(s->cluster));
    const struct meta_topic *t = meta_image_topic(n->image, NODE_OFFSETS_TOPIC);
    const struct meta_partition *p =
        meta_topic_partition(t, coord_partition_for(KW_STR("g"), (int32_t)t->partitions_count));
    return p->isr_count == 2;
}

/* The offsets of a deleted topic go once that can be written; the shard stays meanwhile. */
START_TEST(topic_deleted__waits_until_it_can_be_appended)
{
    struct scenario s;
    struct commit c;
    scenario_start(&s, 9);
    ck_assert_int_eq(scenario_create(&s, "gone"), KW_NONE);
    scenario_until(&s, commits, 20000, "a first commit");
    int32_t id = coordinator(&s);
    commit_init(&c, &s, 3);
    c.topic.name = KW_STR("gone");
    (void)scenario_call(&s, id, KW_API_OFFSET_COMMIT, &c.rq, read_commit, &c);
    ck_assert_int_eq(c.error, KW_NONE);
    ck_assert_uint_eq(offsets_held(&s, id), 2);
    scenario_set_config(&s, "__consumer_offsets", "min.insync.replicas", "3");
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_node(s.cluster, i)->config.trash_retention_ms = 0;
    scenario_run_for(&s, 2500); /* until the controller has recorded it */
    uint32_t killed = other_than(id, sim_cluster_controller(s.cluster) + 1);
    sim_cluster_kill(s.cluster, killed, false);
    scenario_until(&s, isr_is_small, 10000, "the replica is out of the ISR");
    ck_assert_int_eq(delete_topic(&s, KW_STR("gone")), KW_NONE);
    ck_assert_int_eq(gaps(&s, id, 3000), 0);
    ck_assert_uint_eq(offsets_held(&s, id), 2);
    sim_cluster_start(s.cluster, killed);
    scenario_until(&s, holds_one, 20000, "its offsets are gone");
    scenario_end(&s);
}
END_TEST

static void fill_all(struct scenario *s, bool full)
{
    for (uint32_t i = 0; i < 3; i++) {
        struct sim_disk *d = sim_host_disk(sim_cluster_host(s->cluster, i));
        sim_disk_settings(d)->capacity_bytes = full ? sim_disk_used_bytes(d) : 0;
    }
}

/* 9.3: when every disk is full the groups are refused what must be written (an OffsetFetch, too:
 * its proof of leadership is a record), no attempt costs the shard, and all is there afterwards.
 * Here the ISR is the first to refuse; the log's own word counts where there is but one replica. */
START_TEST(full_disks__cost_no_shard)
{
    struct scenario s;
    int error = KW_NONE;
    scenario_start(&s, 12);
    scenario_until(&s, commits, 20000, "a first commit");
    fill_all(&s, true);
    for (int i = 0; i < 400 && error == KW_NONE; i++)
        error = commit(&s, 7);
    ck_assert_int_ne(error, KW_NONE);
    scenario_run_for(&s, 5000); /* the log has heard it, a shard that met it is loaded again */
    int32_t id = coordinator(&s);
    ck_assert_int_gt(id, 0);
    for (int i = 0; i < 10; i++) {
        struct commit c;
        commit_init(&c, &s, 8);
        (void)scenario_call(&s, id, KW_API_OFFSET_COMMIT, &c.rq, read_commit, &c);
        ck_assert_int_eq(c.error, KW_COORDINATOR_NOT_AVAILABLE);
        ck_assert_int_eq(gaps(&s, id, 300), 0);
    }
    fill_all(&s, false);
    scenario_until(&s, fetches_seven, 30000, "what was committed before");
    scenario_until(&s, commits, 30000, "commits with space again");
    scenario_end(&s);
}
END_TEST

/* Clocks jump a month ahead; then another broker, which has run all the while, takes the groups
 * over. Its first pass over the offsets must not believe the clock. */
START_TEST(takeover__after_a_clock_jump_expires_nothing)
{
    struct scenario s;
    scenario_start(&s, 9);
    scenario_until(&s, commits, 20000, "a first commit");
    ck_assert_int_eq(commit(&s, 7), KW_NONE);
    int32_t old = coordinator(&s);
    for (uint32_t i = 0; i < 3; i++)
        sim_host_set_clock_skew(sim_cluster_host(s.cluster, i), INT64_C(30) * 86400000);
    scenario_run_for(&s, 500);
    sim_cluster_kill(s.cluster, (uint32_t)old - 1, false);
    scenario_run_for(&s, 5000);
    scenario_until(&s, fetches_seven, 10000, "another coordinator tells the offset");
    ck_assert_int_ne(coordinator(&s), old);
    scenario_end(&s);
}
END_TEST

/* The same while brokers start: the clock of the start counts, not that of the end of recovery
 * (simulator seed 3000450, where a cleaner believed it). */
START_TEST(start__believes_no_clock_that_jumps_afterwards)
{
    struct scenario s;
    scenario_start(&s, 9);
    scenario_until(&s, commits, 20000, "a first commit");
    ck_assert_int_eq(commit(&s, 7), KW_NONE);
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 500);
    for (uint32_t i = 0; i < 3; i++) {
        sim_cluster_start(s.cluster, i);
        sim_host_set_clock_skew(sim_cluster_host(s.cluster, i), INT64_C(30) * 86400000);
    }
    scenario_run_for(&s, 5000);
    scenario_until(&s, fetches_seven, 10000, "a coordinator tells the offset");
    scenario_end(&s);
}
END_TEST

/* A clock that is ahead when a machine starts is set right seconds later. What looked old by it is
 * not. */
START_TEST(start__with_a_clock_that_is_set_right_expires_nothing)
{
    struct scenario s;
    scenario_start(&s, 10);
    scenario_until(&s, commits, 20000, "a first commit");
    ck_assert_int_eq(commit(&s, 7), KW_NONE);
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 500);
    for (uint32_t i = 0; i < 3; i++) {
        sim_host_set_clock_skew(sim_cluster_host(s.cluster, i), INT64_C(30) * 86400000);
        sim_cluster_start(s.cluster, i);
        sim_cluster_node(s.cluster, i)->config.offsets_retention_check_ms = 600000;
    }
    scenario_run_for(&s, 20000);
    for (uint32_t i = 0; i < 3; i++)
        sim_host_set_clock_skew(sim_cluster_host(s.cluster, i), 0);
    scenario_run_for(&s, 1200000);
    scenario_until(&s, fetches_seven, 10000, "a coordinator tells the offset");
    scenario_end(&s);
}
END_TEST

/* A clock that is behind when a machine starts is set right seconds later. What is committed then
 * is not old to a coordinator that starts with the right time. */
START_TEST(start__with_a_clock_that_is_behind_makes_no_commit_old)
{
    struct scenario s;
    scenario_start_nodes(&s, 10, 1);
    struct sim_host *host = sim_cluster_host(s.cluster, 0);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 500);
    sim_host_set_clock_skew(host, INT64_C(-30) * 86400000);
    sim_cluster_start(s.cluster, 0);
    scenario_run_for(&s, 5000);
    sim_host_set_clock_skew(host, 0);
    scenario_until(&s, commits, 20000, "a first commit");
    ck_assert_int_eq(commit(&s, 7), KW_NONE);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 500);
    sim_cluster_start(s.cluster, 0);
    scenario_run_for(&s, 5000);
    scenario_until(&s, fetches_seven, 10000, "its next life tells the offset");
    scenario_end(&s);
}
END_TEST

static void read_many(void *arg, const void *response)
{
    const struct kw_offset_fetch_response *r = response;
    *(int32_t *)arg = r->groups_count;
    for (int32_t i = 0; i < r->groups_count; i++) {
        ck_assert_int_eq(r->groups[i].error_code, KW_NONE);
        ck_assert(i % 100 != 0 || kw_str_is(r->groups[i].group_id, "g"));
        ck_assert_int_eq(r->groups[i].topics[0].partitions[0].committed_offset,
                         i % 100 == 0 ? 5 : -1);
    }
}

/* Tools ask for the offsets of all groups at once: a coordinator proves once for all of them that
 * it leads, and not for one after the other, which took longer than they wait. */
START_TEST(fetch__of_many_groups)
{
    enum { COUNT = 5000 };
    struct scenario s;
    struct kw_offset_fetch_request rq;
    struct kw_offset_fetch_request_group *groups =
        kb_new_array(struct kw_offset_fetch_request_group, COUNT);
    struct kw_offset_fetch_request_group_topic topic;
    int32_t index = 0;
    int32_t answered = 0;
    scenario_start(&s, 12);
    scenario_until(&s, commits, 20000, "a first commit");
    int32_t id = coordinator(&s);
    kw_offset_fetch_request_init(&rq);
    kw_offset_fetch_request_group_topic_init(&topic);
    topic.name = KW_STR("orders");
    topic.partition_indexes = &index;
    topic.partition_indexes_count = 1;
    for (int32_t i = 0; i < COUNT; i++) {
        kw_offset_fetch_request_group_init(&groups[i]);
        groups[i].group_id = i % 100 == 0 ? KW_STR("g") : KW_STR("another");
        groups[i].topics = &topic;
        groups[i].topics_count = 1;
    }
    rq.groups = groups;
    rq.groups_count = COUNT;
    uint64_t start_us = sim_world_now_us(s.world);
    ck_assert(scenario_call(&s, id, KW_API_OFFSET_FETCH, &rq, read_many, &answered));
    ck_assert_int_eq(answered, COUNT);
    ck_assert_uint_lt(sim_world_now_us(s.world) - start_us, 1000000);
    scenario_end(&s);
    (void)kb_free(groups);
}
END_TEST

static void read_wide(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    *(int *)arg = r->topics[0].error_code;
}

static void read_group_deleted(void *arg, const void *response)
{
    const struct kw_delete_groups_response *r = response;
    *(int *)arg = r->results[0].error_code;
}

/* What one command writes may be more than a log takes at once: the tombstones of a group with a
 * long name and many offsets cost the shard, each time anew, or (above 128 MB) the broker. */
START_TEST(large_group__is_written_in_parts)
{
    enum { PARTITIONS = 40, ID_BYTES = 30000 };
    struct scenario s;
    struct kw_create_topics_request create;
    struct kw_create_topics_request_topic wide;
    struct kw_delete_groups_request delete;
    struct kw_offset_commit_request_partition parts[PARTITIONS];
    struct commit c;
    char *id = kb_new_array(char, ID_BYTES);
    struct kw_str name = {id, ID_BYTES};
    int error = -1;
    scenario_start(&s, 13);
    scenario_until(&s, commits, 20000, "a first commit");
    scenario_set_config(&s, "__consumer_offsets", "segment.bytes", "1048576");
    kw_create_topics_request_init(&create);
    kw_create_topics_request_topic_init(&wide);
    wide.name = KW_STR("wide");
    wide.num_partitions = PARTITIONS;
    wide.replication_factor = 1;
    create.topics = &wide;
    create.topics_count = 1;
    create.timeout_ms = 5000;
    ck_assert(scenario_call(&s, sim_cluster_controller(s.cluster) + 1, KW_API_CREATE_TOPICS,
                            &create, read_wide, &error));
    ck_assert_int_eq(error, KW_NONE);
    scenario_run_for(&s, 1000);
    memset(id, 'g', ID_BYTES);
    int32_t coordinates = coordinator(&s); /* all groups, here */
    commit_init(&c, &s, 7);
    c.rq.group_id = name;
    c.topic.name = KW_STR("wide");
    c.topic.partitions = parts;
    c.topic.partitions_count = PARTITIONS;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        parts[i] = c.partition;
        parts[i].partition_index = i;
    }
    (void)scenario_call(&s, coordinates, KW_API_OFFSET_COMMIT, &c.rq, read_commit, &c);
    ck_assert_int_eq(c.error, KW_NONE);
    kw_delete_groups_request_init(&delete);
    delete.groups_names = &name;
    delete.groups_names_count = 1;
    (void)scenario_call(&s, coordinates, KW_API_DELETE_GROUPS, &delete, read_group_deleted, &error);
    ck_assert_int_eq(error, KW_NONE);
    ck_assert_int_eq(committed(&s), 5);
    scenario_end(&s);
    (void)kb_free(id);
}
END_TEST

/* ---- what administrators do to the topic ---- */

static void read_grown(void *arg, const void *response)
{
    const struct kw_create_partitions_response *r = response;
    *(int *)arg = r->results[0].error_code;
}

/* With another number of partitions a group would be looked for where its offsets are not. */
START_TEST(offsets_topic__does_not_grow)
{
    struct scenario s;
    struct kw_create_partitions_request rq;
    struct kw_create_partitions_request_topic topic;
    int error = -1;
    scenario_start(&s, 14);
    scenario_until(&s, commits, 20000, "a first commit");
    kw_create_partitions_request_init(&rq);
    kw_create_partitions_request_topic_init(&topic);
    topic.name = KW_STR(NODE_OFFSETS_TOPIC);
    topic.count = 2;
    topic.assignments_count = -1;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.timeout_ms = 5000;
    ck_assert_int_eq(coord_partition_for(KW_STR("g"), topic.count), 1);
    ck_assert(scenario_call(&s, sim_cluster_controller(s.cluster) + 1, KW_API_CREATE_PARTITIONS,
                            &rq, read_grown, &error));
    scenario_run_for(&s, 1000);
    ck_assert_int_eq(committed(&s), 5);
    ck_assert_int_eq(error, KW_INVALID_TOPIC_EXCEPTION);
    scenario_end(&s);
}
END_TEST

/* As in Apache Kafka: all offsets go with it, and it is made anew. */
START_TEST(offsets_topic__is_made_anew_when_deleted)
{
    struct scenario s;
    scenario_start(&s, 14);
    scenario_until(&s, commits, 20000, "a first commit");
    ck_assert_int_eq(delete_topic(&s, KW_STR(NODE_OFFSETS_TOPIC)), KW_NONE);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(committed(&s), -1);
    scenario_until(&s, commits, 20000, "a commit again");
    ck_assert_int_eq(committed(&s), 5);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_groups", offsets_topic__is_made_anew_when_deleted, offsets_topic__does_not_grow,
          start__with_a_clock_that_is_behind_makes_no_commit_old,
          loading__goes_a_megabyte_at_a_time, large_group__is_written_in_parts,
          fetch__of_many_groups, takeover__after_a_clock_jump_expires_nothing,
          start__believes_no_clock_that_jumps_afterwards, commit__that_does_not_end_is_answered,
          readers__wait_for_what_they_saw, loading__is_waited_for_at_no_growing_cost,
          loading__for_long_makes_a_syncing_member_join_again, loading__for_seconds_fails_no_join,
          full_disks__cost_no_shard, topic_deleted__waits_until_it_can_be_appended,
          start__with_a_clock_that_is_set_right_expires_nothing)
