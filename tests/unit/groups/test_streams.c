/* Membership, tasks and offsets of streams groups (KIP-1071) in one shard. */
#include <stdio.h>

#include "coordinator/groups/export.h"
#include "proto/base/prng.h"
#include "tests/unit/groups/streams_toy.h"
#include "tests/unit/unit.h"

static enum kw_error short_beat(struct app *a, struct thread *t)
{
    struct kw_streams_group_heartbeat_request req = thread_request(a, t);
    req.active_tasks_count = req.standby_tasks_count = req.warmup_tasks_count = -1;
    return thread_send(a, t, &req);
}

static enum kw_error leave(struct app *a, struct thread *t)
{
    enum kw_error error = thread_beat_at(a, t, t->instance != NULL ? -2 : -1);
    t->epoch = 0;
    t->assigned = t->owned = 0;
    return error;
}

static enum kw_error commit(struct app *a, const struct thread *t, int32_t epoch, int32_t partition,
                            int version)
{
    struct member m = {0};
    (void)snprintf(m.id, sizeof(m.id), "%s", t->id);
    return member_commit(a->w, &m, epoch, partition, version);
}

static enum kw_error delete_group(struct app *a)
{
    struct coord_effects fx;
    coord_effects_init(&fx);
    enum kw_error error = group_shard_delete(a->w->toy.shard, KW_STR("g"), &fx);
    toy_run(&a->w->toy, &fx);
    return error;
}

static void set_config(struct app *a, const char *name, const char *value)
{
    a->w->config_name = name;
    a->w->config_value = value;
}

START_TEST(task__moves_only_after_its_owner_lets_go)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    threads_settle(a, t, 1);
    ck_assert_uint_eq(t[0].owned, ALL_TASKS);
    ck_assert_int_eq(thread_beat(a, &t[1]), KW_NONE);
    ck_assert_int_eq(short_beat(a, &t[0]), KW_NONE);
    ck_assert_uint_eq(t[0].assigned, 0x30003); /* half of each subtopology */
    toy_compact(&a->w->toy);
    toy_take_over(&a->w->toy);
    ck_assert_int_eq(short_beat(a, &t[0]), KW_NONE);
    ck_assert_int_eq(thread_beat(a, &t[0]), KW_NONE);
    ck_assert_int_eq(short_beat(a, &t[1]), KW_NONE);
    ck_assert_uint_eq(t[1].assigned, 0);
    ck_assert_int_eq(a->last.response.heartbeat_interval_ms, 100);
    ck_assert_str_eq(world_state(a->w), "streams Reconciling");
    t[0].owned = t[0].assigned;
    ck_assert_int_eq(thread_beat(a, &t[0]), KW_NONE);
    ck_assert_int_eq(short_beat(a, &t[1]), KW_NONE);
    ck_assert_uint_eq(t[1].assigned, 0xc000c);
    t[1].assigned = 0; /* as if that response was lost */
    ck_assert_int_eq(short_beat(a, &t[1]), KW_NONE);
    ck_assert_uint_eq(t[1].assigned, 0xc000c);
    ck_assert_str_eq(world_state(a->w), "streams Stable");
    app_free(a);
}
END_TEST

START_TEST(stable_group__writes_nothing_and_slows_down)
{
    struct app *a = app_new();
    struct thread t = {"a"};
    threads_settle(a, &t, 1);
    size_t records = a->w->toy.log_count;
    toy_take_over(&a->w->toy);
    world_set_topic(a->w, 3, 3);
    toy_wait(&a->w->toy, 10000);
    ck_assert_int_eq(thread_beat(a, &t), KW_NONE);
    ck_assert_int_eq(a->last.response.active_tasks_count, -1);
    ck_assert_int_eq(a->last.response.status_count, 0);
    ck_assert_int_eq(a->last.response.heartbeat_interval_ms, 5000);
    ck_assert_int_eq(a->last.response.task_offset_interval_ms, 60000);
    ck_assert_int_eq(a->last.response.acceptable_recovery_lag, 10000);
    ck_assert_uint_eq(a->w->toy.log_count, records);
    app_free(a);
}
END_TEST

START_TEST(initial_delay__gives_all_members_their_tasks_at_once)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    set_config(a, "streams.initial.rebalance.delay.ms", "3000");
    ck_assert_int_eq(thread_beat(a, &t[0]), KW_NONE);
    toy_wait(&a->w->toy, 2999);
    ck_assert_int_eq(thread_beat(a, &t[1]), KW_NONE);
    ck_assert_int_gt(t[1].epoch, 0);
    ck_assert_ptr_nonnull(app_status(a, STREAMS_ASSIGNMENT_DELAYED));
    ck_assert_str_eq(world_state(a->w), "streams Assigning");
    toy_wait(&a->w->toy, 1);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(short_beat(a, &t[i]), KW_NONE);
        ck_assert_int_eq(a->last.response.status_count, 0);
        ck_assert_int_eq(__builtin_popcountll(t[i].assigned), 4);
    }
    app_free(a);
}
END_TEST

START_TEST(standby__is_in_another_process_and_takes_over)
{
    struct app *a = app_new();
    struct thread t[] = {{"a1", "a"}, {"a2", "a"}, {"c"}, {"b"}};
    threads_settle(a, t, 2);
    set_config(a, "streams.num.standby.replicas", "1");
    threads_settle(a, t, 2);
    ck_assert_uint_eq(STANDBY(t[0].owned | t[1].owned), 0);
    threads_settle(a, t, 4);
    ck_assert_uint_eq(STANDBY(t[0].owned ^ t[1].owned ^ t[2].owned ^ t[3].owned), 0xf0000);
    ck_assert_uint_eq(STANDBY(t[0].owned | t[1].owned) & (t[0].owned | t[1].owned), 0);
    if ((t[3].owned & 0xf0000) == 0) { /* the one that leaves needs a stateful task */
        const struct thread stateless = t[3];
        t[3] = t[2];
        t[2] = stateless;
    }
    uint64_t lost = t[3].owned & 0xf0000;
    uint64_t warm[] = {STANDBY(t[0].owned | t[1].owned) & lost, STANDBY(t[2].owned) & lost};
    ck_assert_uint_ne(lost, 0);
    ck_assert_int_eq(leave(a, &t[3]), KW_NONE);
    threads_settle(a, t, 3);
    ck_assert_uint_eq((t[0].owned | t[1].owned) & lost, warm[0]);
    ck_assert_uint_eq(t[2].owned & lost, warm[1]);
    app_free(a);
}
END_TEST

START_TEST(roles__change_without_a_gap)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    a->caller.version = 0; /* also for clients before Kafka 4.4, whose own brokers leave a gap */
    set_config(a, "streams.num.standby.replicas", "1");
    threads_settle(a, t, 1);
    ck_assert_int_eq(thread_beat(a, &t[1]), KW_NONE);
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    ck_assert_uint_eq(t[0].assigned, UINT64_C(0xc000000030003));
    threads_settle(a, t, 2);
    const struct thread before = t[0];
    ck_assert_int_eq(leave(a, &t[1]), KW_NONE);
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    ck_assert_uint_eq(t[0].assigned, ALL_TASKS);
    t[0] = before; /* the response is lost */
    threads_settle(a, t, 1);
    ck_assert_uint_eq(t[0].owned, ALL_TASKS);
    app_free(a);
}
END_TEST

START_TEST(task_offsets__bring_tasks_to_their_state_and_are_described)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    struct kw_streams_group_heartbeat_request_offset offsets[2][3] = {
        {{KW_STR("1"), 1, 50}, {KW_STR("1"), 0, 5}, {KW_STR("gone"), 0, 9}},
        {{KW_STR("1"), 1, 7}, {KW_STR("1"), 0, 90}, {KW_STR("1"), 2, 1}}};
    set_config(a, "streams.initial.rebalance.delay.ms", "10");
    for (int i = 0; i < 2; i++) {
        struct kw_streams_group_heartbeat_request req = thread_request(a, &t[i]);
        req.task_offsets = offsets[i];
        req.task_offsets_count = 3;
        ck_assert_int_eq(thread_send(a, &t[i], &req), KW_NONE);
    }
    toy_wait(&a->w->toy, 10);
    threads_settle(a, t, 2);
    ck_assert_uint_eq(t[1].owned & 0x70000, 0x50000);
    struct kw_streams_group_describe_response_group g = app_describe(a);
    ck_assert_int_eq(g.members[0].task_offsets_count, 2);
    ck_assert_int_eq(g.members[0].task_offsets[0].offset, 50);
    ck_assert_int_eq(g.members[1].assignment.active_tasks_count, 2);
    ck_assert_str_eq(g.members[1].target_assignment.active_tasks[1].subtopology_id.data, "1");
    app_free(a);
}
END_TEST

START_TEST(epochs__fence_all_but_a_lost_response)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    threads_settle(a, t, 2);
    int32_t old = t[0].epoch;
    ck_assert_int_eq(thread_beat_at(a, t, old + 1), KW_FENCED_MEMBER_EPOCH);
    ck_assert_int_eq(leave(a, &t[1]), KW_NONE);
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    t[0].assigned = 0;
    ck_assert_int_eq(thread_beat_at(a, t, old), KW_NONE);
    ck_assert_uint_eq(t[0].assigned, ALL_TASKS);
    ck_assert_int_eq(thread_beat_at(a, t, old - 1), KW_FENCED_MEMBER_EPOCH);
    ck_assert_int_eq(thread_beat_at(a, &t[1], old), KW_UNKNOWN_MEMBER_ID);
    t[0].owned = 0x10;
    ck_assert_int_eq(thread_beat(a, t), KW_INVALID_REQUEST);
    app_free(a);
}
END_TEST

START_TEST(bad_requests__change_nothing)
{
    struct app *a = app_new();
    struct thread t = {"a"};
    struct kw_streams_group_heartbeat_request req[10];
    for (int i = 0; i < 10; i++)
        req[i] = thread_request(a, &t);
    req[0].group_id = KW_STR(" ");
    req[1].member_id = req[2].instance_id = req[3].rack_id = KW_STR("");
    req[4].member_epoch = -3;
    req[5].member_epoch = -2;
    req[6].rebalance_timeout_ms = req[7].standby_tasks_count = -1;
    req[8].topology = NULL;
    req[9].member_epoch = 1;
    for (int i = 0; i < 10; i++)
        ck_assert_int_eq(thread_send(a, &t, &req[i]), KW_INVALID_REQUEST);
    ck_assert_int_eq(thread_beat_at(a, &t, 1), KW_GROUP_ID_NOT_FOUND);
    ck_assert_int_eq(app_describe(a).error_code, KW_GROUP_ID_NOT_FOUND);
    ck_assert_uint_eq(a->w->toy.log_count, 0);
    app_free(a);
}
END_TEST

START_TEST(timeouts__remove_slow_and_silent_members)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    threads_settle(a, t, 1);
    ck_assert_int_eq(thread_beat(a, &t[1]), KW_NONE);
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    toy_wait(&a->w->toy, 19999);
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    toy_wait(&a->w->toy, 1);
    ck_assert_int_eq(thread_beat(a, t), KW_UNKNOWN_MEMBER_ID);
    set_config(a, "streams.session.timeout.ms", "60000");
    threads_settle(a, &t[1], 1);
    toy_wait(&a->w->toy, 59999);
    ck_assert_str_eq(world_state(a->w), "streams Stable");
    toy_wait(&a->w->toy, 1);
    ck_assert_str_eq(world_state(a->w), "streams Empty");
    app_free(a);
}
END_TEST

START_TEST(static_member__returns_without_a_rebalance)
{
    struct app *a = app_new();
    struct thread t[] = {{"a", "p", "one"}, {"b"}};
    struct thread next = {"c", "p", "one"};
    threads_settle(a, t, 2);
    const struct thread before = t[0];
    ck_assert_int_eq(thread_beat(a, &next), KW_UNRELEASED_INSTANCE_ID);
    ck_assert_int_eq(leave(a, t), KW_NONE);
    toy_take_over(&a->w->toy);
    ck_assert_int_eq(thread_beat(a, &next), KW_NONE);
    ck_assert_uint_eq(next.assigned, before.owned);
    ck_assert_int_eq(next.epoch, before.epoch);
    ck_assert_int_eq(thread_beat_at(a, t, before.epoch), KW_FENCED_INSTANCE_ID);
    app_free(a);
}
END_TEST

START_TEST(endpoints__list_each_process_once_and_only_after_a_change)
{
    struct app *a = app_new();
    const struct kw_streams_group_heartbeat_response *r = &a->last.response;
    struct thread t[] = {{"a1", "a", .port = 1}, {"a2", "a", .port = 1}, {"b", .port = 2}, {"c"}};
    world_set_topic(a->w, 3, 1); /* a second input, with fewer partitions than there are tasks */
    a->subtopologies[0].source_topics_count = 2;
    threads_settle(a, t, 2);
    toy_take_over(&a->w->toy);
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    ck_assert_int_eq(r->partitions_by_user_endpoint_count, -1);
    t[0].endpoints_epoch = -1;
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    ck_assert_int_eq(r->partitions_by_user_endpoint_count, 1);
    const struct kw_streams_group_heartbeat_response_location *l = r->partitions_by_user_endpoint;
    ck_assert_int_eq(l->active_partitions_count, 3);
    ck_assert_int_eq(l->active_partitions[0].partitions_count, 4);
    ck_assert_str_eq(l->active_partitions[1].topic.data, "t0003");
    ck_assert_int_eq(l->active_partitions[1].partitions_count, 1);
    int32_t known = t[0].endpoints_epoch;
    set_config(a, "streams.num.standby.replicas", "2");
    threads_settle(a, t, 4);
    t[3].endpoints_epoch = known;
    ck_assert_int_eq(thread_beat(a, &t[3]), KW_NONE);
    ck_assert_int_eq(r->partitions_by_user_endpoint_count, 2);
    l = &r->partitions_by_user_endpoint[1];
    ck_assert_int_eq(l->user_endpoint.port, 2);
    ck_assert_str_eq(l->standby_partitions->topic.data, "t0001");
    ck_assert_int_eq(l->standby_partitions->partitions_count,
                     __builtin_popcountll(STANDBY(t[2].owned)));
    app_free(a);
}
END_TEST

START_TEST(shutdown__reaches_every_member_until_the_group_is_empty)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    threads_settle(a, t, 2);
    struct kw_streams_group_heartbeat_request req = thread_request(a, t);
    req.shutdown_application = true;
    req.member_epoch++;
    ck_assert_int_eq(thread_send(a, t, &req), KW_FENCED_MEMBER_EPOCH);
    ck_assert_int_eq(thread_beat(a, &t[1]), KW_NONE);
    ck_assert_ptr_null(app_status(a, STREAMS_SHUTDOWN_APPLICATION));
    req.member_epoch = -1;
    ck_assert_int_eq(thread_send(a, t, &req), KW_NONE);
    ck_assert_int_eq(thread_beat(a, &t[1]), KW_NONE);
    ck_assert_ptr_nonnull(strstr(app_status(a, STREAMS_SHUTDOWN_APPLICATION), "\"a\""));
    ck_assert_int_eq(leave(a, &t[1]), KW_NONE);
    ck_assert_int_eq(thread_beat(a, &t[1]), KW_NONE);
    ck_assert_ptr_null(app_status(a, STREAMS_SHUTDOWN_APPLICATION));
    app_free(a);
}
END_TEST

START_TEST(missing_client_tag__is_reported_from_version_1)
{
    struct app *a = app_new();
    struct thread t = {"a"};
    struct kw_streams_group_heartbeat_request req = thread_request(a, &t);
    req.client_tags = &(struct kw_streams_group_heartbeat_request_pair){KW_STR("zone"),
                                                                        KW_STR("a")};
    req.client_tags_count = 1;
    set_config(a, "streams.rack.aware.assignment.tags", "zone,row");
    ck_assert_int_eq(thread_send(a, &t, &req), KW_NONE);
    ck_assert_ptr_nonnull(strstr(app_status(a, STREAMS_MISSING_CLIENT_TAGS), "client.tag.row."));
    a->caller.version = 0;
    ck_assert_int_eq(thread_beat(a, &t), KW_NONE);
    ck_assert_int_eq(a->last.response.status_count, 0);
    app_free(a);
}
END_TEST

START_TEST(limits__refuse_growth_and_spare_the_members)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}, {"c"}};
    struct toy *toy = &a->w->toy;
    toy->options.shard_bytes_max = 3000;
    toy_take_over(toy);
    ck_assert_int_eq(thread_beat(a, t), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_uint_eq(toy->log_count, 0);
    toy->options.shard_bytes_max = 100000;
    toy->options.streams.members_max = 2;
    toy_take_over(toy);
    threads_settle(a, t, 2);
    ck_assert_int_eq(thread_beat(a, &t[2]), KW_GROUP_MAX_SIZE_REACHED);
    for (size_t topic = 0; topic < 3; topic++)
        world_set_topic(a->w, topic, 10000);
    ck_assert_int_eq(thread_beat(a, t), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(thread_beat(a, t), KW_NONE);
    ck_assert_uint_eq(t[0].assigned, t[0].owned);
    app_free(a);
}
END_TEST

START_TEST(read_only_log__keeps_sessions_alive)
{
    struct app *a = app_new();
    struct thread t = {"a"};
    threads_settle(a, &t, 1);
    size_t records = a->w->toy.log_count;
    a->caller.read_only = true;
    world_set_topic(a->w, 0, 5);
    toy_wait(&a->w->toy, 40000);
    ck_assert_int_eq(thread_beat(a, &t), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(thread_beat_at(a, &t, -1), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(thread_beat(a, &(struct thread){"b"}), KW_COORDINATOR_NOT_AVAILABLE);
    toy_wait(&a->w->toy, 40000);
    ck_assert_int_eq(short_beat(a, &t), KW_NONE);
    ck_assert_uint_eq(a->w->toy.log_count, records);
    app_free(a);
}
END_TEST

START_TEST(old_epoch__commits_only_what_it_has_owned_since)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}};
    threads_settle(a, t, 2);
    int32_t old = t[0].epoch;
    int32_t kept = __builtin_ctzll(t[0].owned);
    int32_t gained = __builtin_ctzll(t[1].owned);
    ck_assert_int_eq(leave(a, &t[1]), KW_NONE);
    threads_settle(a, t, 1);
    toy_take_over(&a->w->toy);
    for (int version = -10; version <= 10; version += 20) {
        ck_assert_int_eq(commit(a, t, old, kept, version), KW_NONE);
        ck_assert_int_eq(commit(a, t, old, gained, version), KW_STALE_MEMBER_EPOCH);
        ck_assert_int_eq(commit(a, t, t[0].epoch, gained, version), KW_NONE);
        ck_assert_int_eq(commit(a, t, t[0].epoch + 1, kept, version), KW_STALE_MEMBER_EPOCH);
        ck_assert_int_eq(commit(a, &t[1], old, gained, version), KW_UNKNOWN_MEMBER_ID);
    }
    ck_assert_int_eq(commit(a, t, old, gained, -8), KW_ILLEGAL_GENERATION);
    ck_assert_int_eq(commit(a, t, t[0].epoch, kept, 8), KW_UNSUPPORTED_VERSION);
    ck_assert_int_eq(commit(a, &(struct thread){""}, -1, kept, 9), KW_UNKNOWN_MEMBER_ID);
    app_free(a);
}
END_TEST

static bool count_offsets(void *arg, const struct group_mirrored *g)
{
    *(size_t *)arg += g->share ? 0 : g->offsets_count;
    return true;
}

START_TEST(offsets__are_backed_up_and_expire_after_the_last_member_left)
{
    struct app *a = app_new();
    struct toy *toy = &a->w->toy;
    struct thread t = {"a"};
    size_t exported = 0;
    toy->options.offset_retention_ms = 10000;
    toy->options.expiry_interval_ms = 1000;
    toy_take_over(toy);
    threads_settle(a, &t, 1);
    ck_assert_int_eq(commit(a, &t, t.epoch, 0, 9), KW_NONE);
    (void)group_shard_export(toy->shard, kw_str_null(), &a->w->arena, count_offsets, &exported);
    ck_assert_uint_eq(exported, 1);
    toy_wait(toy, 30000);
    ck_assert_int_eq(delete_group(a), KW_NON_EMPTY_GROUP);
    ck_assert_int_eq(leave(a, &t), KW_NONE);
    toy_wait(toy, 9000);
    ck_assert_int_eq(toy_fetch(toy, "g", "t0000", 0), 7);
    toy_wait(toy, 3000);
    ck_assert_str_eq(world_state(a->w), "none");
    toy_compact(toy);
    ck_assert_uint_eq(toy->log_count, 0);
    app_free(a);
}
END_TEST

START_TEST(protocol__changes_only_in_an_empty_group_and_keeps_offsets)
{
    struct app *a = app_new();
    struct world *w = a->w;
    struct thread t = {"a"};
    struct toy_client *c = toy_client(&w->toy, "classic");
    c->version = 3;
    toy_join(&w->toy, c);
    toy_wait(&w->toy, 200);
    toy_sync(&w->toy, c, NULL);
    ck_assert_int_eq(toy_commit(&w->toy, c, "t0000", 0, 5, ""), KW_NONE);
    ck_assert_int_eq(thread_beat(a, &t), KW_GROUP_ID_NOT_FOUND);
    ck_assert_int_eq(toy_leave(&w->toy, c), KW_NONE);
    threads_settle(a, &t, 1);
    toy_judge(&w->toy);
    c->member[0] = '\0';
    toy_join(&w->toy, c);
    ck_assert_int_eq(c->error, KW_INCONSISTENT_GROUP_PROTOCOL);
    ck_assert_int_eq(member_beat(w, &(struct member){.id = "m"}), KW_GROUP_ID_NOT_FOUND);
    ck_assert_int_eq(leave(a, &t), KW_NONE);
    toy_join(&w->toy, c);
    toy_wait(&w->toy, 200);
    toy_sync(&w->toy, c, NULL);
    ck_assert_str_eq(world_state(w), "classic Stable");
    ck_assert_int_eq(toy_fetch(&w->toy, "g", "t0000", 0), 5);
    app_free(a);
}
END_TEST

START_TEST(every_prefix_of_the_log__loads_and_assigns_all_tasks)
{
    bool whole = false;
    for (size_t kept = 0; !whole; kept++) {
        struct app *a = app_new();
        struct toy *toy = &a->w->toy;
        struct thread t[] = {{"a", "p", "one"}, {"b"}};
        threads_settle(a, t, 2);
        ck_assert_int_eq(leave(a, t), KW_NONE);
        t[0].id = "c";
        threads_settle(a, t, 2);
        toy_wait(toy, 50000);
        ck_assert_int_eq(delete_group(a), KW_NONE);
        whole = kept == toy->log_count;
        for (; toy->log_count > kept; toy->log_count--) {
            free(toy->log[toy->log_count - 1].key);
            free(toy->log[toy->log_count - 1].value);
        }
        toy_take_over(toy);
        struct thread late = {"late"};
        for (int i = 0; i < 2; i++) {
            ck_assert_int_eq(thread_beat(a, &late), KW_NONE);
            toy_wait(toy, 30000);
        }
        threads_settle(a, &late, 1);
        ck_assert_uint_eq(late.owned, ALL_TASKS);
        app_free(a);
    }
}
END_TEST

static void random_step(struct app *a, struct thread *t, struct kb_prng *prng)
{
    uint64_t choice = kb_prng_range(prng, 0, 29);
    const struct thread before = *t;
    if (choice == 0 && t->epoch > 0) {
        ck_assert_int_eq(leave(a, t), KW_NONE);
    } else if (choice == 1) {
        toy_compact(&a->w->toy);
        toy_take_over(&a->w->toy);
    } else if (choice == 2) {
        set_config(a, "streams.num.standby.replicas", kb_prng_range(prng, 0, 1) == 0 ? "1" : "2");
    } else if (choice < 10) {
        t->owned = t->assigned;
    } else {
        ck_assert_int_eq(thread_beat(a, t), KW_NONE);
        if (choice == 10 && before.epoch > 0)
            *t = before; /* the response is lost */
        /* The client starts new tasks at once, and changes a task's role when it gives up the old
         * role. */
        t->owned |= t->assigned & ~(t->owned << 32 | t->owned >> 32);
    }
}

START_TEST(random_members__never_share_a_task)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct app *a = app_new();
        struct thread t[] = {{"a1", "a"}, {"a2", "a", "one"}, {"b"}, {"c"}};
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        for (int step = 0; step < 500; step++) {
            uint64_t active = 0;
            random_step(a, &t[kb_prng_range(&prng, 0, 3)], &prng);
            toy_wait(&a->w->toy, 30);
            for (int i = 0; i < 4; i++) {
                ck_assert_uint_eq(active & t[i].owned, 0);
                ck_assert_uint_eq(ACTIVE(t[i].owned) & STANDBY(t[i].owned), 0);
                active |= ACTIVE(t[i].owned);
            }
            ck_assert_uint_eq((ACTIVE(t[0].owned) | STANDBY(t[0].owned)) &
                                  (ACTIVE(t[1].owned) | STANDBY(t[1].owned)),
                              0);
        }
        threads_settle(a, t, 4);
        app_free(a);
    }
}
END_TEST

UNIT_MAIN("groups_streams", task__moves_only_after_its_owner_lets_go,
          stable_group__writes_nothing_and_slows_down,
          initial_delay__gives_all_members_their_tasks_at_once,
          standby__is_in_another_process_and_takes_over, roles__change_without_a_gap,
          task_offsets__bring_tasks_to_their_state_and_are_described,
          epochs__fence_all_but_a_lost_response, bad_requests__change_nothing,
          timeouts__remove_slow_and_silent_members, static_member__returns_without_a_rebalance,
          endpoints__list_each_process_once_and_only_after_a_change,
          shutdown__reaches_every_member_until_the_group_is_empty,
          missing_client_tag__is_reported_from_version_1,
          limits__refuse_growth_and_spare_the_members, read_only_log__keeps_sessions_alive,
          old_epoch__commits_only_what_it_has_owned_since,
          offsets__are_backed_up_and_expire_after_the_last_member_left,
          protocol__changes_only_in_an_empty_group_and_keeps_offsets,
          every_prefix_of_the_log__loads_and_assigns_all_tasks, random_members__never_share_a_task)
