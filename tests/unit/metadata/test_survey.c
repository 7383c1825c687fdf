/* The controller's side of unclean elections (rules 4.6, 4.13). */
#include "coordinator/metadata/recover.h"
#include "coordinator/metadata/survey.h"
#include "proto/base/mem.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define OFFLINE "leader -1 isr - elr 2 known -"

static struct toy *t;

/* Nodes 3, 4 and 5 are live, and only the dead node 2 is eligible. */
static void begin(const char *configs)
{
    t = toy_up(5);
    (void)toy_topic(t, "a", "2,3,4,5", configs);
    ck_assert_int_eq(toy_set_config(t, "a", "min.insync.replicas", "1"), KW_NONE);
    ck_assert_int_eq(toy_alter(t, "a", 0, (int32_t[]){2}, 1), KW_NONE);
    toy_kill(t, 2);
    toy_tick(t);
    toy_assert_state(t, "a", 0, OFFLINE);
    t->allow_any = true;
}

static size_t ask(struct meta_survey *s, int32_t id)
{
    size_t count = 0;
    (void)kb_free(meta_survey_ask(s, id, t->now_ms, &count));
    return count;
}

/* A log with up to two epochs: 0 until `end_of_0`, then `epoch` until `end`. */
struct log {
    int64_t end_of_0;
    int32_t epoch;
    int64_t end;
    int64_t corrupt;
    int32_t epochs_behind;
};

static void respond(struct meta_survey *s, int32_t id, struct log log)
{
    const struct meta_partition *p = toy_partition(t, "a", 0);
    struct kb_uuid topic_id = p->topic->id;
    Kvorum__LogInfoResponse__Item item = {
        .has_topic_id = true,
        .topic_id = {sizeof(topic_id), topic_id.bytes},
        .leader_epoch = p->leader_epoch - log.epochs_behind,
        .log_end = log.end > 0 ? log.end : log.end_of_0,
        .corrupt_offsets = log.corrupt,
        .epochs = (int32_t[]){0, log.epoch},
        .epoch_ends = (int64_t[]){log.end_of_0, log.end},
        .n_epochs = log.end > 0 ? 2 : 1,
        .n_epoch_ends = log.end > 0 ? 2 : 1,
    };
    Kvorum__LogInfoResponse__Item *items[] = {&item};
    (void)ask(s, id);
    meta_survey_take(s, id,
                     &(Kvorum__LogInfoResponse){
                         .broker_epoch = t->brokers[id].epoch, .n_items = 1, .items = items});
}

static Kvorum__ElectRequest__Item item;
static Kvorum__ElectRequest__Item *twice[] = {&item, &item};
static Kvorum__ElectRequest request = {.n_items = 2, .items = twice};

/* Node 3 has the longest log, and nodes 4 and 5 the latest records, of which 4 cannot read some. */
static struct meta_survey *survey_all(void)
{
    kvorum__elect_request__item__init(&item);
    item.topic = kc_str("a");
    struct meta_survey *s = meta_survey_for_elect(t->c, &request);
    respond(s, 3, (struct log){.end_of_0 = 500});
    respond(s, 4, (struct log){.end_of_0 = 100, .epoch = 1, .end = 130, .corrupt = 2});
    ck_assert(!meta_survey_is_complete(s, t->now_ms));
    respond(s, 5, (struct log){.end_of_0 = 100, .epoch = 1, .end = 130});
    ck_assert(meta_survey_is_complete(s, t->now_ms));
    return s;
}

static const Kvorum__ElectResponse__Item *elect(const struct meta_survey *s, bool dry_run)
{
    Kvorum__ElectResponse response;
    request.dry_run = dry_run;
    ck_assert_int_eq(
        meta_controller_elect(t->c, t->now_ms, s, &request, &t->arena, &t->result, &response), 0);
    ck_assert_int_eq(response.error, KW_NONE);
    ck_assert_uint_eq(t->result.unclean_elections, t->result.records.count);
    ck_assert_uint_le(t->result.records.count, dry_run ? 0 : 1);
    return response.items[1];
}

START_TEST(plan__ranks_by_epoch_end_and_corruption_and_counts_losses)
{
    begin(NULL);
    struct meta_survey *s = survey_all();
    const Kvorum__ElectResponse__Item *plan = elect(s, true);
    ck_assert_int_eq(plan->leader, 5);
    ck_assert(!plan->replicas[0]->live);
    ck_assert_int_eq(plan->replicas[1]->loss, 30);
    ck_assert_int_eq(plan->replicas[3]->loss, 400);
    ck_assert_int_eq(elect(s, false)->error, KW_NONE);
    (void)toy_commit(t);
    toy_assert_state(t, "a", 0, "leader 5 isr 5 elr - known -");
    ck_assert_int_eq(elect(s, false)->error, KW_ELECTION_NOT_NEEDED);
    (void)meta_survey_free(s);
    (void)toy_free(t);
}
END_TEST

START_TEST(election__is_refused_if_it_differs_from_its_plan)
{
    begin(NULL);
    struct meta_survey *s = survey_all();
    item.has_leader = item.has_leader_epoch = true;
    item.leader = 3;
    item.leader_epoch = toy_partition(t, "a", 0)->leader_epoch;
    ck_assert_int_eq(elect(s, false)->error, KW_FENCED_LEADER_EPOCH);
    item.node_id = 3;
    item.leader_epoch--;
    ck_assert_int_eq(elect(s, false)->error, KW_FENCED_LEADER_EPOCH);
    ck_assert_uint_eq(toy_commit(t), 0);
    item.leader_epoch++;
    ck_assert_int_eq(elect(s, false)->error, KW_NONE);
    (void)toy_commit(t);
    toy_assert_state(t, "a", 0, "leader 3 isr 3 elr - known -");
    (void)meta_survey_free(s);
    (void)toy_free(t);
}
END_TEST

START_TEST(response__is_void_after_a_restart_or_from_an_earlier_epoch)
{
    begin(NULL);
    struct meta_survey *s = survey_all();
    ck_assert_uint_eq(ask(s, 5), 0);
    toy_kill(t, 5);
    toy_tick(t);
    toy_join(t, 5);
    ck_assert(!meta_survey_is_complete(s, t->now_ms));
    respond(s, 5, (struct log){.end_of_0 = 7, .epochs_behind = 1});
    ck_assert_uint_eq(ask(s, 5), 1);
    respond(s, 5, (struct log){.end_of_0 = 7});
    ck_assert_int_eq(elect(s, true)->leader, 4);
    (void)meta_survey_free(s);
    (void)toy_free(t);
}
END_TEST

START_TEST(setting__waits_ten_seconds_for_a_silent_replica)
{
    begin("unclean.leader.election.enable=true");
    struct meta_survey *s = meta_controller_survey(t->c);
    respond(s, 3, (struct log){.end_of_0 = 100});
    respond(s, 4, (struct log){.end_of_0 = 1100});
    ck_assert_uint_eq(ask(s, 5), 1);
    toy_run(t, META_SURVEY_WAIT_MS - 100);
    toy_assert_state(t, "a", 0, OFFLINE);
    toy_run(t, 100);
    toy_assert_state(t, "a", 0, "leader 4 isr 4 elr - known -");
    ck_assert(meta_survey_is_empty(s));
    (void)toy_free(t);
}
END_TEST

START_TEST(setting__elects_nobody_once_it_is_turned_off)
{
    begin("unclean.leader.election.enable=true");
    for (int32_t id = 3; id <= 5; id++)
        respond(meta_controller_survey(t->c), id, (struct log){.end_of_0 = 100});
    ck_assert_int_eq(toy_set_config(t, "a", "unclean.leader.election.enable", "false"), KW_NONE);
    toy_run(t, 1000);
    toy_assert_state(t, "a", 0, OFFLINE);
    ck_assert(meta_survey_is_empty(meta_controller_survey(t->c)));
    (void)toy_free(t);
}
END_TEST

START_TEST(setting__does_not_apply_after_a_quorum_recovery)
{
    begin("unclean.leader.election.enable=true");
    struct meta_recovery recovery = {
        .founding_id = 7,
        .voter = {.id = 1, .directory = t->brokers[1].directory, .host = kc_str("host"), .port = 1},
        .term = t->term};
    meta_image_recover(t->committed, &recovery);
    t->term = meta_image_last_term(t->committed);
    toy_take_over(t, NULL, 0);
    toy_run(t, 1000);
    toy_join(t, 3);
    toy_run(t, 1000);
    ck_assert(meta_partition_awaits_request(toy_partition(t, "a", 0)));
    ck_assert(meta_survey_is_empty(meta_controller_survey(t->c)));
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("survey", plan__ranks_by_epoch_end_and_corruption_and_counts_losses,
          election__is_refused_if_it_differs_from_its_plan,
          response__is_void_after_a_restart_or_from_an_earlier_epoch,
          setting__waits_ten_seconds_for_a_silent_replica,
          setting__elects_nobody_once_it_is_turned_off,
          setting__does_not_apply_after_a_quorum_recovery)
