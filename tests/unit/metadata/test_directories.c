/* Broker 2 has several log directories, "/a", "/b" and so on (rules 9.11-9.15). In a list of them,
 * a capital letter is offline, and a letter followed by + is a new disk at that path. */
#include <ctype.h>
#include <string.h>

#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/update.h"
#include "proto/base/mem.h"
#include "proto/cluster/directory.pb-c.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

enum { BROKER = 2, DISKS = 3, LOGS_MAX = 64 };

static struct toy *t;
static const char *const paths[DISKS] = {"/a", "/b", "/c"};
static struct meta_directory_report disks[DISKS]; /* what each would report */
static struct {
    const char *topic;
    char disk;
    struct kb_uuid origin;
    uint64_t origin_epoch;
} found_elsewhere;        /* partition 0 of this topic */
static bool stale_copies; /* each log has one in every other directory */

static const struct meta_broker *broker(void)
{
    return meta_image_broker(t->committed, BROKER);
}

static const struct meta_directory *directory(char name)
{
    return meta_broker_directory(broker(), &disks[name - 'a'].id);
}

static char directory_of(const char *topic, int32_t index)
{
    const struct meta_directory *d = meta_broker_directory(
        broker(), meta_replica_directory(toy_partition(t, topic, index), BROKER));
    ck_assert_ptr_nonnull(d);
    return d->path[1];
}

static size_t report_logs(const struct meta_directory_report *list, size_t count,
                          struct meta_log_report *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < meta_image_topics_count(t->committed); i++) {
        const struct meta_topic *topic = meta_image_topic_at(t->committed, i);
        bool moved = found_elsewhere.topic != NULL &&
                     strcmp(topic->name, found_elsewhere.topic) == 0;
        for (size_t k = 0; k < topic->partitions_count * count; k++) {
            const struct meta_partition *p = topic->partitions[k / count];
            const struct kb_uuid *id = moved && p->index == 0
                                           ? &disks[found_elsewhere.disk - 'a'].id
                                           : meta_replica_directory(p, BROKER);
            if (id != NULL && !list[k % count].offline &&
                (stale_copies || kb_uuid_equal(id, &list[k % count].id)))
                ret[n++] = (struct meta_log_report){.topic_id = topic->id,
                                                    .partition = p->index,
                                                    .end_offset = 100,
                                                    .origin = found_elsewhere.origin,
                                                    .origin_epoch = found_elsewhere.origin_epoch,
                                                    .directory = k % count};
        }
    }
    return n;
}

static size_t parse(const char *names, struct meta_directory_report *ret)
{
    size_t count = 0;
    for (; *names != '\0'; names++) {
        if (*names == '+')
            continue;
        struct meta_directory_report *d = &disks[tolower(*names) - 'a'];
        if (names[1] == '+') {
            d->id.bytes[14]++;
            d->previous_broker_epoch = d->creations_synced_index = 0;
        }
        ret[count] = *d;
        ret[count++].offline = isupper(*names) != 0;
    }
    return count;
}

static int16_t send_registration(const char *names)
{
    static char name[] = "kvorum.version";
    static const struct meta_endpoint endpoint = {name, name, 9092, 0};
    struct meta_directory_report list[DISKS];
    struct meta_log_report logs[LOGS_MAX];
    struct meta_register_response response;
    struct toy_broker *b = &t->brokers[BROKER];
    struct meta_register_request req = {.broker_id = BROKER,
                                        .incarnation = b->incarnation,
                                        .directory = disks[0].id,
                                        .previous_broker_epoch = disks[0].previous_broker_epoch,
                                        .boot_id = b->boot_id,
                                        .endpoints = &endpoint,
                                        .endpoints_count = 1,
                                        .features = toy_features,
                                        .features_count = 1,
                                        .directories = list,
                                        .logs = logs};
    req.directories_count = parse(names, list);
    req.logs_count = report_logs(list, req.directories_count, logs);
    meta_controller_register(t->c, t->now_ms, &req, &t->arena, &t->result, &response);
    (void)toy_commit(t);
    b->up = response.error == KW_NONE;
    b->epoch = b->up ? response.broker_epoch : b->epoch;
    return response.error;
}

static int16_t restart(const char *names)
{
    for (size_t i = 0; i < DISKS; i++) {
        if (disks[i].previous_broker_epoch == t->brokers[BROKER].epoch)
            disks[i].creations_synced_index = meta_image_last_index(t->committed);
    }
    toy_kill(t, BROKER);
    toy_tick(t);
    t->brokers[BROKER].incarnation = ++t->incarnations;
    int16_t error = send_registration(names);
    if (error != KW_NONE)
        return error;
    for (size_t i = 0; i < DISKS; i++) {
        if (strchr(names, 'a' + (int)i) != NULL)
            disks[i].previous_broker_epoch = t->brokers[BROKER].epoch;
    }
    toy_unfence(t, BROKER);
    toy_tick(t);
    return KW_NONE;
}

static void begin_empty(void)
{
    t = toy_up(3);
    memset(&found_elsewhere, 0, sizeof(found_elsewhere));
    for (size_t i = 0; i < DISKS; i++) {
        disks[i] = (struct meta_directory_report){
            .id = t->brokers[BROKER].directory, .path = paths[i], .clean = true};
        disks[i].id.bytes[1] = (uint8_t)i;
    }
    disks[0].previous_broker_epoch = t->brokers[BROKER].epoch;
}

/* Partition 0 of each topic is in /a, and partition 1 in /b. */
static void begin(void)
{
    begin_empty();
    ck_assert_int_eq(restart("ab"), KW_NONE);
    (void)toy_topic(t, "three", "2,1,3;2,1,3", NULL);
    (void)toy_topic(t, "one", "2;2", NULL);
    ck_assert(directory_of("three", 0) == 'a' && directory_of("three", 1) == 'b');
    ck_assert(directory_of("one", 0) == 'a' && directory_of("one", 1) == 'b');
}

/* /a is fine, and /b as given. */
static void beat(struct meta_directory_health b)
{
    struct meta_directory_health both[] = {
        {.id = disks[0].id, .sample = {.wait_us = 1000, .bytes = 1000}}, b};
    struct meta_heartbeat_request r = toy_beat(t, BROKER);
    both[1].id = disks[1].id;
    r.directories = both;
    r.directories_count = 2;
    ck_assert_int_eq(toy_heartbeat(t, &r).error, KW_NONE);
}

static const Kvorum__DirectoryResult *update(const Kvorum__DirectoryUpdate *q)
{
    struct kb_buf body = {0};
    struct kb_buf response = {0};
    ProtobufCMessage *result = NULL;
    (void)kc_pack(&body, &q->base);
    const struct meta_update u = {.broker_id = BROKER,
                                  .body = kb_view_of(body.data, body.size),
                                  .arena = &t->arena,
                                  .result = &t->result,
                                  .response = &response};
    ck_assert_int_eq(meta_controller_directory_update(t->c, t->now_ms, &u), KW_NONE);
    (void)toy_commit(t);
    ck_assert_int_eq(kc_unpack(&kvorum__directory_result__descriptor, &t->arena,
                               kb_view_of(response.data, response.size), SIZE_MAX, &result),
                     0);
    kb_buf_release(&body);
    kb_buf_release(&response);
    return (const Kvorum__DirectoryResult *)result;
}

static int32_t assign(const char *topic, int32_t index, char to, int32_t partition_epoch)
{
    Kvorum__DirectoryUpdate q = KVORUM__DIRECTORY_UPDATE__INIT;
    Kvorum__DirectoryMove one = KVORUM__DIRECTORY_MOVE__INIT;
    Kvorum__DirectoryMove *list = &one;
    one.has_topic_id = one.has_partition = one.has_directory_id = 1;
    one.topic_id = kc_uuid_field(&meta_image_topic(t->committed, topic)->id);
    one.partition = index;
    one.directory_id = kc_uuid_field(&disks[to - 'a'].id);
    one.has_partition_epoch = true;
    one.partition_epoch = partition_epoch;
    q.moves = &list;
    q.n_moves = 1;
    return update(&q)->move_errors[0];
}

static int32_t move(const char *topic, int32_t index, char to)
{
    return assign(topic, index, to, toy_partition(t, topic, 0)->partition_epoch);
}

static int32_t give_up(const char *path, bool force)
{
    Kvorum__DirectoryUpdate q = KVORUM__DIRECTORY_UPDATE__INIT;
    Kvorum__DirectoryRemoval removal = KVORUM__DIRECTORY_REMOVAL__INIT;
    removal.has_node_id = 1;
    removal.node_id = BROKER;
    removal.directory = kc_str(path);
    removal.has_force = removal.force = force;
    q.removal = &removal;
    return update(&q)->error;
}

static void cordon(const char *list)
{
    Kc__ConfigRecord config = KC__CONFIG_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    config.has_resource_type = 1;
    config.resource_type = META_RESOURCE_BROKER;
    config.resource_name = kc_str("2");
    config.name = kc_str("cordoned.log.dirs");
    config.value = kc_str(list);
    record.kind_case = KC__RECORD__KIND_CONFIG;
    record.config = &config;
    meta_records_add(&t->result.records, &record);
    (void)toy_commit(t);
}

static const int32_t ALL[] = {1, 2, 3};
#define WITHOUT_BROKER "leader 1 isr 1,3 elr - known -"
#define LED_BY_BROKER "leader 2 isr 2,1,3 elr - known -"
#define ONLY_COPY "leader 2 isr 2 elr - known -"
#define AWAITED "leader -1 isr - elr 2 known -"
#define LOST "leader -1 isr - elr - known 2"

START_TEST(register__records_paths_and_refuses_invalid_lists)
{
    begin_empty();
    ck_assert_int_eq(restart("a"), KW_NONE);
    ck_assert_str_eq(directory('a')->path, "/a");
    ck_assert(!broker()->fenced);
    ck_assert_int_eq(restart("AB"), KW_INVALID_REGISTRATION);
    ck_assert_int_eq(restart("aa"), KW_INVALID_REGISTRATION);
    toy_free(t);
}
END_TEST

START_TEST(placement__spreads_replicas_and_leaders)
{
    size_t replicas[2] = {0};
    size_t leaders[2] = {0};
    begin();
    (void)toy_topic(t, "wide", "1,2;2,1;1,2;2,3;3,2;2,1;1,2;2,3", NULL);
    for (int32_t i = 0; i < 8; i++) {
        replicas[directory_of("wide", i) - 'a']++;
        leaders[directory_of("wide", i) - 'a'] += toy_partition(t, "wide", i)->leader == BROKER;
    }
    ck_assert(replicas[0] == 4 && leaders[0] == 2 && leaders[1] == 2);
    ck_assert_int_eq(restart("abc"), KW_NONE);
    (void)toy_topic(t, "to-the-emptiest", "2", NULL);
    ck_assert_int_eq(directory_of("to-the-emptiest", 0), 'c');
    cordon("/a/,/c");
    (void)toy_topic(t, "uncordoned", "2;2", NULL);
    ck_assert(directory_of("uncordoned", 0) == 'b' && directory_of("uncordoned", 1) == 'b');
    ck_assert(!meta_broker_cordoned(t->committed, BROKER));
    beat((struct meta_directory_health){.failed = true});
    ck_assert(meta_broker_cordoned(t->committed, BROKER));
    toy_free(t);
}
END_TEST

START_TEST(failure__takes_only_its_own_replicas_and_they_return)
{
    begin();
    int32_t epoch = toy_partition(t, "three", 0)->leader_epoch;
    beat((struct meta_directory_health){.failed = true});
    toy_take_over(t, ALL, 3); /* the next controller continues from the mark */
    toy_tick(t);
    ck_assert_int_eq(send_registration("ab"), KW_NONE);
    ck_assert(directory('b')->failed);
    toy_assert_state(t, "three", 0, LED_BY_BROKER);
    ck_assert_int_eq(toy_partition(t, "three", 0)->leader_epoch, epoch);
    toy_assert_state(t, "three", 1, WITHOUT_BROKER);
    toy_assert_state(t, "one", 1, AWAITED);
    ck_assert_int_eq(toy_alter(t, "three", 1, ALL, 3), KW_INELIGIBLE_REPLICA);
    (void)toy_topic(t, "later", "2;2", NULL);
    ck_assert(directory_of("later", 0) == 'a' && directory_of("later", 1) == 'a');
    ck_assert_int_eq(restart("aB"), KW_NONE);
    toy_assert_state(t, "one", 0, ONLY_COPY);
    toy_assert_state(t, "one", 1, AWAITED);
    ck_assert(directory_of("one", 1) == 'b' && directory('b')->failed);
    ck_assert_int_eq(restart("ab"), KW_NONE);
    toy_assert_state(t, "one", 1, ONLY_COPY);
    toy_free(t);
}
END_TEST

START_TEST(absence__loses_nothing_and_an_empty_directory_is_forgotten)
{
    begin();
    ck_assert_int_eq(restart("abc"), KW_NONE);
    ck_assert_int_eq(restart("a"), KW_NONE);
    ck_assert_ptr_null(directory('c'));
    toy_assert_state(t, "one", 1, AWAITED);
    ck_assert_int_eq(restart("ab"), KW_NONE);
    toy_assert_state(t, "one", 1, ONLY_COPY);
    toy_free(t);
}
END_TEST

START_TEST(failure__may_lose_unsynced_records_without_a_reboot)
{
    begin();
    (void)toy_topic(t, "weak", "2;2", "flush.messages=1000");
    beat((struct meta_directory_health){.failed = true});
    disks[0].clean = disks[1].clean = false;
    ck_assert_int_eq(restart("ab"), KW_NONE);
    toy_assert_state(t, "weak", 0, ONLY_COPY);
    toy_assert_state(t, "weak", 1, LOST);
    toy_free(t);
}
END_TEST

START_TEST(stall__and_a_slow_disk_move_only_their_own_leaders)
{
    begin();
    beat((struct meta_directory_health){.full = true});
    toy_tick(t);
    toy_assert_state(t, "three", 0, LED_BY_BROKER);
    toy_assert_state(t, "three", 1, WITHOUT_BROKER);
    toy_assert_state(t, "one", 1, ONLY_COPY);
    ck_assert_int_eq(toy_alter(t, "three", 1, ALL, 3), KW_INELIGIBLE_REPLICA);
    t->config.slow_disk = (struct meta_slow_disk_config){10, 30000, 5 << 20};
    toy_take_over(t, ALL, 3);
    toy_tick(t);
    beat((struct meta_directory_health){0});
    ck_assert_int_eq(toy_alter(t, "three", 1, ALL, 3), KW_NONE);
    for (int i = 0; i < 20; i++) {
        toy_run(t, 300);
        beat((struct meta_directory_health){.sample = {.wait_us = 200000, .bytes = 1000}});
    }
    ck_assert(directory('b')->slow && !directory('a')->slow && !broker()->slow);
    toy_assert_state(t, "three", 0, LED_BY_BROKER);
    toy_assert_state(t, "three", 1, WITHOUT_BROKER);
    toy_free(t);
}
END_TEST

static void expect_loss_of_b(const char *names)
{
    ck_assert_int_eq(restart(names), KW_NONE);
    ck_assert_uint_eq(broker()->directories_count, 3);
    toy_assert_state(t, "one", 0, ONLY_COPY);
    toy_assert_state(t, "one", 1, LOST);
    ck_assert(directory_of("one", 1) == 'b' && directory_of("three", 1) == 'b');
    toy_free(t);
}

START_TEST(replacement__loses_only_its_own_replicas)
{
    begin();
    expect_loss_of_b("ab+c");
}
END_TEST

START_TEST(replacement__that_fails_at_first_takes_over_later)
{
    begin();
    ck_assert_int_eq(restart("aB+c"), KW_NONE);
    toy_assert_state(t, "one", 1, AWAITED);
    expect_loss_of_b("abc");
}
END_TEST

START_TEST(rollback__loses_only_its_own_replicas)
{
    begin();
    disks[1].previous_broker_epoch--;
    expect_loss_of_b("abc");
}
END_TEST

START_TEST(rollback__is_judged_by_the_assigned_copy)
{
    begin();
    disks[1].previous_broker_epoch--;
    stale_copies = true;
    expect_loss_of_b("abc");
    stale_copies = false;
}
END_TEST

/* Rule 4.18. Nothing has recorded broker 2's stop, and it starts without one of its disks. */
START_TEST(last_leader__keeps_the_records_of_an_offline_directory)
{
    begin();
    (void)toy_topic(t, "two", "2,3;2,3", "min.insync.replicas=2");
    ck_assert(directory_of("two", 1) == 'b');
    toy_kill(t, 3);
    toy_tick(t);
    toy_kill(t, BROKER);
    toy_tick(t);
    toy_join(t, 3);
    ck_assert_int_eq(restart("aB"), KW_NONE);
    toy_assert_state(t, "two", 1, "leader 3 isr 3 elr 2 known -");
    const struct meta_partition *p = toy_partition(t, "two", 1);
    ck_assert_int_eq(p->last_bypass_epoch, p->leader_epoch);
    t = toy_free(t);
}
END_TEST

START_TEST(removal__needs_an_offline_directory_and_force_for_a_last_copy)
{
    begin();
    ck_assert_int_eq(give_up("/b", true), KW_INVALID_REQUEST);
    beat((struct meta_directory_health){.failed = true});
    toy_tick(t);
    int32_t epoch = toy_partition(t, "three", 1)->leader_epoch;
    ck_assert_int_eq(give_up("/x", true), KW_LOG_DIR_NOT_FOUND);
    ck_assert_int_eq(give_up("/b", false), KW_NOT_ENOUGH_REPLICAS);
    toy_assert_state(t, "one", 1, AWAITED);
    ck_assert_int_eq(give_up("/b/", true), KW_NONE);
    toy_tick(t);
    ck_assert_ptr_null(directory('b'));
    toy_assert_state(t, "one", 1, LOST);
    ck_assert(directory_of("three", 1) == 'a' &&
              toy_partition(t, "three", 1)->leader_epoch > epoch);
    ck_assert_int_eq(toy_alter(t, "three", 1, ALL, 3), KW_NONE);
    toy_free(t);
}
END_TEST

START_TEST(assignment__needs_a_known_directory_and_replica)
{
    begin();
    ck_assert_int_eq(move("three", 0, 'c'), KW_LOG_DIR_NOT_FOUND);
    ck_assert_int_eq(move("three", 7, 'b'), KW_REPLICA_NOT_AVAILABLE);
    toy_free(t);
}
END_TEST

static void expect_adoption(const char *state)
{
    found_elsewhere.topic = "one";
    found_elsewhere.disk = 'b';
    ck_assert_int_eq(restart("ab"), KW_NONE);
    ck_assert_int_eq(directory_of("one", 0), 'b');
    toy_assert_state(t, "one", 0, state);
    toy_free(t);
}

START_TEST(log_elsewhere__is_trusted_only_after_a_clean_stop_of_both)
{
    begin();
    expect_adoption(ONLY_COPY);
    begin();
    disks[0].clean = false;
    expect_adoption(LOST);
    begin();
    ck_assert_int_eq(restart("aB"), KW_NONE);
    expect_adoption(LOST);
}
END_TEST

START_TEST(assignment__keeps_the_isr_and_holds_in_one_partition_epoch)
{
    begin();
    const struct meta_partition before = *toy_partition(t, "one", 0);
    ck_assert_int_eq(assign("one", 0, 'a', before.partition_epoch), KW_NONE);
    ck_assert_int_eq(assign("one", 0, 'b', before.partition_epoch), KW_REPLICA_NOT_AVAILABLE);
    ck_assert_int_eq(assign("one", 0, 'b', before.partition_epoch + 1), KW_NONE);
    ck_assert_int_eq(directory_of("one", 0), 'b');
    ck_assert_int_eq(toy_partition(t, "one", 0)->leader_epoch, before.leader_epoch + 2);
    toy_assert_state(t, "one", 0, ONLY_COPY);
    toy_free(t);
}
END_TEST

START_TEST(log_elsewhere__is_current_only_if_its_directory_closed_it_last)
{
    static const struct {
        size_t origin;
        uint64_t age;
        const char *listed, *state;
    } cases[] = {{0, 0, "b", ONLY_COPY}, {0, 0, "Ab", ONLY_COPY}, {0, 0, "a+b", ONLY_COPY},
                 {0, 1, "b", AWAITED},   {1, 0, "b", AWAITED},    {0, 1, "ab", LOST}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        begin();
        found_elsewhere.topic = "one";
        found_elsewhere.disk = 'b';
        found_elsewhere.origin = disks[cases[i].origin].id;
        found_elsewhere.origin_epoch = broker()->epoch - cases[i].age;
        ck_assert_int_eq(restart(cases[i].listed), KW_NONE);
        toy_assert_state(t, "one", 0, cases[i].state);
        toy_free(t);
    }
}
END_TEST

START_TEST(snapshot__keeps_the_directories)
{
    struct kb_buf bytes = {0};
    struct meta_image *copy = NULL;
    begin();
    ck_assert_int_eq(restart("abC"), KW_NONE);
    beat((struct meta_directory_health){.stall_ms = 5000});
    meta_snapshot_write(t->committed, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &copy), 0);
    const struct meta_directory *d = meta_image_broker(copy, BROKER)->directories;
    ck_assert_str_eq(d[1].path, "/b");
    ck_assert(!d[0].stalled && d[1].stalled && !d[1].failed && d[2].failed);
    ck_assert(d[1].last_unfenced_epoch == broker()->epoch && d[2].last_unfenced_epoch == 0);
    ck_assert_uint_eq(meta_image_content_hash(copy), meta_image_content_hash(t->committed));
    (void)meta_image_free(copy);
    kb_buf_release(&bytes);
    toy_free(t);
}
END_TEST

UNIT_MAIN("directories", register__records_paths_and_refuses_invalid_lists,
          placement__spreads_replicas_and_leaders,
          failure__takes_only_its_own_replicas_and_they_return,
          absence__loses_nothing_and_an_empty_directory_is_forgotten,
          failure__may_lose_unsynced_records_without_a_reboot,
          stall__and_a_slow_disk_move_only_their_own_leaders,
          replacement__loses_only_its_own_replicas,
          replacement__that_fails_at_first_takes_over_later, rollback__loses_only_its_own_replicas,
          rollback__is_judged_by_the_assigned_copy,
          last_leader__keeps_the_records_of_an_offline_directory,
          removal__needs_an_offline_directory_and_force_for_a_last_copy,
          assignment__needs_a_known_directory_and_replica,
          log_elsewhere__is_trusted_only_after_a_clean_stop_of_both,
          assignment__keeps_the_isr_and_holds_in_one_partition_epoch,
          log_elsewhere__is_current_only_if_its_directory_closed_it_last,
          snapshot__keeps_the_directories)
