/* The controller's side of reassignments (rules 4.10-4.12). Replica lists are strings of digits. */
#include <string.h>

#include "coordinator/metadata/features.h"
#include "coordinator/metadata/reassign.h"
#include "proto/kafka/error.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

static struct toy *t;

static void begin(const char *assignment, const char *configs)
{
    t = toy_up(5);
    (void)toy_topic(t, "a", assignment, configs);
}

static int32_t parse(const char *digits, int32_t *ret)
{
    int32_t count = 0;
    for (; digits[count] != '\0'; count++)
        ret[count] = digits[count] - '0';
    return count;
}

/* Names the partition `times` times and returns the last error. target NULL cancels. */
static int request(const char *name, int32_t index, const char *target, bool any_factor, int times)
{
    int32_t ids[TOY_BROKERS_MAX];
    struct kw_alter_partition_reassignments_request_partition p[2] = {
        {.partition_index = index,
         .replicas = ids,
         .replicas_count = target != NULL ? parse(target, ids) : -1}};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = kw_str_of(name), .partitions = p, .partitions_count = times};
    struct kw_alter_partition_reassignments_request req = {
        .allow_replication_factor_change = any_factor, .topics = &topic, .topics_count = 1};
    struct kw_alter_partition_reassignments_response resp;
    p[1] = p[0];
    ck_assert_int_eq(meta_controller_reassign(t->c, t->now_ms, &req, &t->arena, &t->result, &resp),
                     0);
    (void)toy_commit(t);
    toy_tick(t);
    return resp.error_code != KW_NONE ? resp.error_code
                                      : resp.responses[0].partitions[times - 1].error_code;
}

static void move(const char *target)
{
    ck_assert_int_eq(request("a", 0, target, true, 1), KW_NONE);
}

static void set_isr(const char *digits)
{
    int32_t ids[TOY_BROKERS_MAX];
    ck_assert_int_eq(toy_alter(t, "a", 0, ids, (size_t)parse(digits, ids)), KW_NONE);
    toy_tick(t);
}

static void kill_broker(int32_t id)
{
    toy_kill(t, id);
    toy_tick(t);
}

static const char *digits(const int32_t *ids, size_t count)
{
    char *text = kb_arena_calloc(&t->arena, count + 1, 1);
    for (size_t i = 0; i < count; i++)
        text[i] = (char)('0' + ids[i]);
    return text;
}

/* "replicas", or "replicas +adding -removing" if the partition is listed as moving. */
static const char *listed(void)
{
    struct kw_list_partition_reassignments_request all = {.topics_count = -1};
    struct kw_list_partition_reassignments_response resp;
    ck_assert_int_eq(meta_list_reassignments(t->committed, &all, &t->arena, &resp), 0);
    if (resp.topics_count == 0)
        return digits(toy_partition(t, "a", 0)->replicas, toy_partition(t, "a", 0)->replicas_count);
    const struct kw_list_partition_reassignments_response_partition *p = resp.topics[0].partitions;
    return kb_arena_printf(&t->arena, "%s +%s -%s", digits(p->replicas, (size_t)p->replicas_count),
                           digits(p->adding_replicas, (size_t)p->adding_replicas_count),
                           digits(p->removing_replicas, (size_t)p->removing_replicas_count));
}

static int32_t min_isr(int32_t index)
{
    return meta_min_isr(t->committed, toy_partition(t, "a", index));
}

START_TEST(move__completes_when_all_new_replicas_are_in_sync)
{
    begin("1,2,3", NULL);
    move("452");
    move("452");
    ck_assert_int_eq(toy_partition(t, "a", 0)->partition_epoch, 1);
    set_isr("1234");
    ck_assert_str_eq(listed(), "45213 +45 -13");
    const int32_t all[] = {1, 2, 3, 4, 5};
    ck_assert_int_eq(toy_alter(t, "a", 0, all, 5), KW_NONE);
    toy_take_over(t, all, 5); /* before the tick that would complete it */
    toy_run(t, 500);
    ck_assert_str_eq(listed(), "452");
    toy_assert_state(t, "a", 0, "leader 4 isr 4,5,2 elr - known -");
    move("254");
    ck_assert_str_eq(listed(), "254");
    ck_assert_int_eq(toy_partition(t, "a", 0)->leader_epoch, 1);
    toy_free(t);
}
END_TEST

START_TEST(factor__changes_the_minimum_only_at_the_end)
{
    begin("1;1", NULL);
    move("123");
    ck_assert_int_eq(min_isr(0), 1);
    set_isr("123");
    ck_assert_int_eq(min_isr(0), 2);
    ck_assert_int_eq(min_isr(1), 1);
    (void)toy_topic(t, "b", "1,2,3;1,2,3", NULL);
    ck_assert_int_eq(request("b", 0, "1", true, 1), KW_NONE);
    ck_assert_int_eq(meta_min_isr(t->committed, toy_partition(t, "b", 1)), 2);
    toy_free(t);
}
END_TEST

START_TEST(shrink__waits_rather_than_drop_in_sync_copies)
{
    begin("1,2,3", NULL);
    set_isr("13");
    move("2");
    ck_assert_str_eq(listed(), "213 + -13");
    move("12");
    ck_assert_str_eq(listed(), "123 + -3");
    set_isr("123");
    ck_assert_str_eq(listed(), "12");
    ck_assert_int_eq(toy_partition(t, "a", 0)->leader_epoch, 1);
    toy_free(t);
}
END_TEST

START_TEST(cancel__restores_the_original_after_new_targets)
{
    begin("2,1", NULL);
    move("345");
    set_isr("123");
    move("15");
    ck_assert_str_eq(listed(), "1532 +5 -32");
    move(NULL);
    ck_assert_str_eq(listed(), "21");
    toy_assert_state(t, "a", 0, "leader 2 isr 2,1 elr - known -");
    toy_free(t);
}
END_TEST

START_TEST(cancel__keeps_the_last_in_sync_copy)
{
    begin("2", NULL);
    move("34");
    set_isr("23");
    for (int32_t id = 2; id <= 3; id++) { /* 3 is the only member of the ISR, then of the ELR */
        kill_broker(id);
        ck_assert_int_eq(request("a", 0, NULL, true, 1), KW_INVALID_REPLICA_ASSIGNMENT);
    }
    move("5");
    ck_assert_str_eq(listed(), "532 +5 -32");
    toy_free(t);
}
END_TEST

START_TEST(unclean_election__takes_an_unfinished_copy_only_on_request)
{
    begin("2", "unclean.leader.election.enable=true");
    move("3");
    kill_broker(2);
    toy_assert_state(t, "a", 0, "leader -1 isr - elr 2 known -");
    int32_t index = 0;
    struct kw_elect_leaders_request_topic_partition topic = {
        .topic = KW_STR("a"), .partitions = &index, .partitions_count = 1};
    struct kw_elect_leaders_request req = {
        .election_type = 1, .topic_partitions = &topic, .topic_partitions_count = 1};
    struct kw_elect_leaders_response resp;
    t->allow_any = true;
    toy_elect_leaders(t, &req, 3, &resp);
    (void)toy_commit(t);
    toy_tick(t);
    ck_assert_str_eq(listed(), "3");
    toy_free(t);
}
END_TEST

/* Neither for an old replica (2) nor for an added one (3), whatever its directory has recorded. */
START_TEST(lost_log__does_not_count_as_new_after_a_move)
{
    for (int32_t id = 2; id <= 3; id++) {
        begin("2", "min.insync.replicas=2");
        uint64_t created = toy_partition(t, "a", 0)->assigned_index;
        move("23");
        set_isr("23");
        kill_broker(id);
        ck_assert(meta_partition_in_elr(toy_partition(t, "a", 0), id));
        struct toy_start how = {.no_logs = true, .creations_synced = id == 2 ? created : 1};
        ck_assert_int_eq(toy_start(t, id, &how), KW_NONE);
        ck_assert(!meta_partition_in_elr(toy_partition(t, "a", 0), id));
        toy_free(t);
    }
}
END_TEST

START_TEST(snapshot__keeps_a_move_in_progress)
{
    struct kb_buf bytes = {0};
    begin("1,2", NULL);
    uint64_t created = toy_partition(t, "a", 0)->assigned_index;
    move("1");
    move("23");
    meta_snapshot_write(t->committed, &bytes);
    t->committed = meta_image_free(t->committed);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &t->committed), 0);
    const struct meta_partition *p = toy_partition(t, "a", 0);
    ck_assert_str_eq(listed(), "231 +23 -1");
    ck_assert_uint_eq(meta_replica_since(p, 1), created);
    ck_assert_uint_eq(meta_replica_since(p, 2), meta_image_last_index(t->committed));
    ck_assert_int_eq(p->last_removal_epoch, 1);
    kb_buf_release(&bytes);
    toy_free(t);
}
END_TEST

START_TEST(request__refusals_change_nothing)
{
    static const char *const invalid[] = {"", "11", "17", "5", "14"};
    t = toy_up(5);
    (void)toy_topic(t, "a", "1,2", NULL);
    kill_broker(5);
    struct meta_heartbeat_request full = toy_beat(t, 4);
    full.disk_full = true;
    (void)toy_heartbeat(t, &full);
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        ck_assert_int_eq(request("a", 0, invalid[i], true, 1), KW_INVALID_REPLICA_ASSIGNMENT);
    ck_assert_int_eq(request("b", 0, "1", true, 1), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(request("a", -1, "1", true, 1), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(request("a", 0, "123", false, 1), KW_INVALID_REPLICATION_FACTOR);
    ck_assert_int_eq(request("a", 0, NULL, true, 1), KW_NO_REASSIGNMENT_IN_PROGRESS);
    ck_assert_int_eq(toy_partition(t, "a", 0)->partition_epoch, 0);
    ck_assert_int_eq(request("a", 0, "13", false, 2), KW_INVALID_REQUEST);
    ck_assert_str_eq(listed(), "132 +3 -2");
    toy_free(t);
}
END_TEST

UNIT_MAIN("reassign", move__completes_when_all_new_replicas_are_in_sync,
          factor__changes_the_minimum_only_at_the_end,
          shrink__waits_rather_than_drop_in_sync_copies,
          cancel__restores_the_original_after_new_targets, cancel__keeps_the_last_in_sync_copy,
          unclean_election__takes_an_unfinished_copy_only_on_request,
          lost_log__does_not_count_as_new_after_a_move, snapshot__keeps_a_move_in_progress,
          request__refusals_change_nothing)
