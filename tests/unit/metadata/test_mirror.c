/* Mirrors in the image, and the controller's decisions about them (rules 14.x). */
#include "coordinator/metadata/access/acl.h"
#include "coordinator/metadata/access/acl_admin.h"
#include "coordinator/metadata/mirror/mirror_admin.h"
#include "coordinator/metadata/recover.h"
#include "coordinator/metadata/repeat.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define ACTION(name) KVORUM__MIRROR_REQUEST__ACTION_##name

static const struct kb_uuid SOURCE_ID = {{1}};
static const struct kb_uuid OTHER_SOURCE_ID = {{2}};
static struct toy *t;
static struct meta_trash_period trash;
static size_t records; /* of the last command */

static struct meta_image *through_snapshot(const struct meta_image *image)
{
    struct kb_buf bytes = {0};
    struct meta_image *read = NULL;
    meta_snapshot_write(image, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    kb_buf_release(&bytes);
    ck_assert_uint_eq(meta_image_content_hash(read), meta_image_content_hash(image));
    ck_assert_uint_eq(meta_mirrored_topics_count(read), meta_mirrored_topics_count(image));
    return read;
}

/* Every test then reads its results from a snapshot's image. */
static void commit(void)
{
    records = toy_commit(t);
    struct meta_image *read = through_snapshot(t->committed);
    (void)meta_image_free(t->committed);
    t->committed = read;
}

static const struct meta_mirror *mirror(void)
{
    return meta_mirror_find(t->committed, "old");
}

static const struct meta_topic *topic(const char *name)
{
    return meta_image_topic(t->committed, name);
}

/* ---- an operator's requests ---- */

static int16_t decide(Kvorum__MirrorRequest *req)
{
    struct kw_str why;
    req->name = req->name != NULL ? req->name : kc_str("old");
    int16_t error = meta_controller_mirror_request(t->c, req, (struct meta_trash_period){100, 900},
                                                   &t->arena, &t->result, &why);
    ck_assert_int_eq(error == KW_NONE, why.data == NULL);
    return error;
}

static int16_t request(Kvorum__MirrorRequest req)
{
    int16_t error = decide(&req);
    commit();
    ck_assert(error == KW_NONE || records == 0);
    return error;
}

static int16_t create(const char *name, const char *source)
{
    Kvorum__MirrorSettings s = {
        .source = kc_str(source), .source_cluster_id = kc_str("kafka"), .acls = 1};
    return request(
        (Kvorum__MirrorRequest){.name = kc_str(name), .action_case = ACTION(CREATE), .create = &s});
}

static int16_t act(Kvorum__MirrorRequest__ActionCase action)
{
    return request((Kvorum__MirrorRequest){.action_case = action});
}

static int16_t resume(const char *name)
{
    return request((Kvorum__MirrorRequest){.action_case = ACTION(RESUME),
                                           .resumed_topics = (char *[]){kc_str(name)},
                                           .n_resumed_topics = 1});
}

/* name NULL = all topics. */
static int16_t stop(Kvorum__MirrorRequest__ActionCase action, const char *name)
{
    char *names[] = {kc_str(name), kc_str(name)};
    Kvorum__MirrorRequest__Selection s = {
        .all = name == NULL, .topics = names, .n_topics = name != NULL ? 2 : 0};
    return request((Kvorum__MirrorRequest){.action_case = action, .promote = &s});
}

static int16_t recopy(const char *name, const struct kb_uuid *id)
{
    Kvorum__MirrorRequest__Recopy r = {.topic = kc_str(name), .has_topic_id = id != NULL};
    if (id != NULL)
        r.topic_id = kc_uuid_field(id);
    return request((Kvorum__MirrorRequest){.action_case = ACTION(RECOPY), .recopy = &r});
}

/* ---- brokers' updates; they return the error of the whole, or else of the first item ---- */

static int32_t update(int32_t broker, Kvorum__MirrorUpdate u)
{
    Kvorum__MirrorUpdateResult result;
    struct meta_mirror_sender sender = {broker, meta_image_broker(t->committed, broker)->epoch};
    u.mirror_id = mirror() != NULL ? mirror()->id : 0;
    meta_controller_mirror_update(t->c, sender, &u, 5000, trash, &t->arena, &t->result, &result);
    commit();
    return result.n_refusals > 0 ? result.refusals[0]->error : result.error;
}

/* Names the copy if there is one, as the polling broker does. key may be NULL. */
static int32_t sync_config(const char *name, int32_t partitions, const struct kb_uuid *source_id,
                           const char *key, const char *value)
{
    Kvorum__MirrorTopicUpdate__Config config = {.name = kc_str(key), .value = kc_str(value)};
    Kvorum__MirrorTopicUpdate__Config *configs = &config;
    Kvorum__MirrorTopicUpdate item = {.name = kc_str(name),
                                      .has_source_topic_id = 1,
                                      .source_topic_id = kc_uuid_field(source_id),
                                      .partitions = partitions,
                                      .set_configs = 1,
                                      .configs = &configs,
                                      .n_configs = key != NULL};
    Kvorum__MirrorTopicUpdate *items = &item;
    item.has_topic_id = topic(name) != NULL && topic(name)->mirrored != NULL;
    if (item.has_topic_id)
        item.topic_id = kc_uuid_field(&topic(name)->id);
    return update(meta_mirror_poller(t->committed),
                  (Kvorum__MirrorUpdate){.topics = &items, .n_topics = 1});
}

static int32_t sync_topic(const char *name, int32_t partitions)
{
    return sync_config(name, partitions, &SOURCE_ID, NULL, NULL);
}

/* item.leader_epoch is added to the present one. */
static int32_t report(const char *name, int32_t index, Kvorum__MirrorPartitionUpdate item)
{
    const struct meta_partition *p = toy_partition(t, name, index);
    Kvorum__MirrorPartitionUpdate *items = &item;
    item.has_topic_id = 1;
    item.topic_id = kc_uuid_field(&p->topic->id);
    item.partition = index;
    item.leader_epoch += p->leader_epoch;
    return update(p->leader, (Kvorum__MirrorUpdate){.partitions = &items, .n_partitions = 1});
}

static int32_t seal(const char *name, int32_t index)
{
    return report(name, index, (Kvorum__MirrorPartitionUpdate){.sealed = 1});
}

static int32_t halt(const char *name, int32_t index)
{
    return report(name, index,
                  (Kvorum__MirrorPartitionUpdate){.halt_reason = kc_str("diverged"),
                                                  .halt_message = kc_str("a\nb")});
}

static int32_t ready(uint64_t changed_index, const char *name, int32_t partitions)
{
    Kvorum__MirrorReady__Topic item = {
        .has_topic_id = 1, .topic_id = kc_uuid_field(&topic(name)->id), .partitions = partitions};
    Kvorum__MirrorReady__Topic *items = &item;
    Kvorum__MirrorReady r = {.changed_index = changed_index, .topics = &items, .n_topics = 1};
    return update(1, (Kvorum__MirrorUpdate){.ready = &r});
}

/* ---- clients' requests ---- */

static int16_t create_topic(const char *name)
{
    struct kw_create_topics_request_topic item = {
        .name = kw_str_of(name), .num_partitions = 1, .replication_factor = 1};
    struct kw_create_topics_request req = {.topics = &item, .topics_count = 1};
    struct kw_create_topics_response resp;
    ck_assert_int_eq(meta_controller_create_topics(t->c, &req, &t->arena, &t->result, &resp), 0);
    commit();
    return resp.topics[0].error_code;
}

static int16_t add_partitions(const char *name, int32_t count)
{
    struct kw_create_partitions_request_topic item = {
        .name = kw_str_of(name), .count = count, .assignments_count = -1};
    struct kw_create_partitions_request req = {.topics = &item, .topics_count = 1};
    struct kw_create_partitions_response resp;
    ck_assert_int_eq(meta_controller_create_partitions(t->c, &req, &t->arena, &t->result, &resp),
                     0);
    commit();
    return resp.results[0].error_code;
}

static struct kb_uuid delete_topic(const char *name)
{
    struct kw_delete_topics_request_topic item = {.topic_id = topic(name)->id};
    const struct kw_delete_topics_request req = {.topics = &item, .topics_count = 1};
    struct kw_delete_topics_response resp;
    ck_assert_int_eq(meta_controller_delete_topics(t->c, 6, &req, &(struct meta_trash_period){1, 9},
                                                   &t->arena, &t->result, &resp),
                     0);
    commit();
    return item.topic_id;
}

/* The mirror "old" with the copy "a" of two partitions. */
static void begin(void)
{
    t = toy_up(3);
    ck_assert_int_eq(create("old", "kafka:9092"), KW_NONE);
    ck_assert_int_eq(sync_topic("a", 2), KW_NONE);
}

/* ---- mirrors and their topics ---- */

START_TEST(create__needs_valid_settings_and_is_repeatable)
{
    t = toy_up(3);
    ck_assert_int_eq(act(ACTION(PAUSE)), KW_RESOURCE_NOT_FOUND);
    ck_assert_int_eq(create("../old", "kafka:9092"), KW_INVALID_REQUEST);
    ck_assert_int_eq(create(".old", "kafka:9092"), KW_INVALID_REQUEST);
    ck_assert_int_eq(create("old", ""), KW_INVALID_REQUEST);
    ck_assert_int_eq(create("old", "kafka\n:9092"), KW_INVALID_REQUEST);
    ck_assert_int_eq(create("old", "kafka:9092"), KW_NONE);
    ck_assert_int_eq(create("old", "kafka:9092"), KW_NONE);
    ck_assert_uint_eq(records, 0);
    ck_assert_int_eq(create("old", "other:9092"), KW_DUPLICATE_RESOURCE);
    ck_assert_str_eq(mirror()->source, "kafka:9092");
    for (int i = 1; i <= META_MIRRORS_MAX; i++)
        ck_assert_int_eq(create(kb_arena_printf(&t->arena, "m%d", i), "kafka:9092"),
                         i < META_MIRRORS_MAX ? KW_NONE : KW_POLICY_VIOLATION);
    ck_assert_int_eq(act(ACTION(REMOVE)), KW_NONE);
    ck_assert_ptr_null(mirror());
    (void)toy_free(t);
}
END_TEST

START_TEST(topics__are_never_adopted_and_never_internal)
{
    begin();
    ck_assert(meta_topic_is_read_only(topic("a")));
    ck_assert_ptr_eq(meta_mirror_fetching(t->committed, toy_partition(t, "a", 1)), mirror());
    ck_assert_int_eq(create_topic("mine"), KW_NONE);
    ck_assert_int_eq(sync_topic("mine", 1), KW_TOPIC_ALREADY_EXISTS);
    ck_assert_int_eq(recopy("mine", &topic("mine")->id), KW_TOPIC_ALREADY_EXISTS);
    ck_assert_ptr_null(topic("mine")->mirrored);
    ck_assert_int_eq(sync_topic(META_OFFSETS_TOPIC, 1), KW_POLICY_VIOLATION);
    ck_assert_int_eq(sync_topic("b/c", 1), KW_INVALID_TOPIC_EXCEPTION);
    ck_assert_int_eq(sync_topic("b", META_PARTITIONS_MAX + 1), KW_INVALID_PARTITIONS);
    ck_assert_int_eq(act(ACTION(PAUSE)), KW_NONE);
    ck_assert_ptr_null(meta_mirror_fetching(t->committed, toy_partition(t, "a", 1)));
    ck_assert_int_eq(sync_topic("b", 1), KW_POLICY_VIOLATION);
    ck_assert_uint_eq(meta_mirrored_topics_count(t->committed), 1);
    (void)toy_free(t);
}
END_TEST

START_TEST(topics__follow_the_source_and_not_the_clients)
{
    begin();
    ck_assert_int_eq(add_partitions("a", 3), KW_POLICY_VIOLATION);
    ck_assert_int_eq(toy_set_config(t, "a", "retention.ms", "1"), KW_POLICY_VIOLATION);
    ck_assert_int_eq(toy_set_config(t, "a", "min.insync.replicas", "1"), KW_NONE);
    ck_assert_int_eq(sync_config("a", 3, &SOURCE_ID, "segment.bytes", "1048576"), KW_NONE);
    ck_assert_str_eq(meta_configs_get(&topic("a")->configs, "segment.bytes"), "1048576");
    ck_assert_int_eq(meta_mirrored_partition(toy_partition(t, "a", 2))->complete_as_of_ms, 5000);
    ck_assert_int_eq(toy_set_config(t, "a", "segment.bytes", NULL), KW_POLICY_VIOLATION);
    ck_assert_int_eq(sync_config("a", 3, &SOURCE_ID, "cleanup.policy", "x"), KW_INVALID_CONFIG);
    ck_assert_int_eq(sync_config("a", 1, &SOURCE_ID, "min.insync.replicas", "3"), KW_NONE);
    ck_assert_uint_eq(topic("a")->partitions_count, 3);
    ck_assert_ptr_null(meta_configs_get(&topic("a")->configs, "segment.bytes"));
    ck_assert_str_eq(meta_configs_get(&topic("a")->configs, "min.insync.replicas"), "1");
    ck_assert_int_eq(sync_config("a", 4, &OTHER_SOURCE_ID, NULL, NULL), KW_NONE);
    ck_assert_uint_eq(topic("a")->partitions_count, 3);
    ck_assert_str_eq(meta_mirror_halt(toy_partition(t, "a", 2))->reason, "recreated");
    (void)toy_free(t);
}
END_TEST

START_TEST(topics__beyond_one_batch_wait_for_the_next_update)
{
    Kvorum__MirrorTopicUpdate items[2];
    Kvorum__MirrorTopicUpdate *list[] = {&items[0], &items[1]};
    begin();
    for (int i = 0; i < 2; i++)
        items[i] = (Kvorum__MirrorTopicUpdate){.name = kc_str(i == 0 ? "b" : "c"),
                                               .has_source_topic_id = 1,
                                               .source_topic_id = kc_uuid_field(&SOURCE_ID),
                                               .partitions = 5001};
    const Kvorum__MirrorUpdate both = {.topics = list, .n_topics = 2};
    ck_assert_int_eq(update(2, both), KW_NOT_COORDINATOR);
    ck_assert_int_eq(update(1, both), KW_REQUEST_TIMED_OUT);
    ck_assert_ptr_null(topic("c"));
    ck_assert_int_eq(update(1, both), KW_NONE);
    ck_assert_uint_eq(meta_image_partitions_count(t->committed), 10004);
    (void)toy_free(t);
}
END_TEST

/* ---- source epochs and halts ---- */

static void commit_epoch(int32_t source_epoch, int64_t offset)
{
    ck_assert_int_eq(report("a", 0,
                            (Kvorum__MirrorPartitionUpdate){.has_source_epoch = 1,
                                                            .source_epoch = source_epoch,
                                                            .has_source_epoch_offset = 1,
                                                            .source_epoch_offset = offset}),
                     KW_NONE);
}

/* -2 = unknown. */
static int32_t source_epoch(int32_t leader_epoch, int64_t offset)
{
    int32_t ret = -2;
    (void)meta_mirror_source_epoch(toy_partition(t, "a", 0), leader_epoch, offset, &ret);
    return ret;
}

static void next_leader(void)
{
    const struct meta_partition *p = toy_partition(t, "a", 0);
    struct meta_election_item item = {p->topic->id, 0, p->leader_epoch, false, -1};
    ck_assert_int_eq(meta_controller_ask_election(t->c, t->now_ms, p->leader,
                                                  p->leader_broker_epoch, &item, 1, &t->result),
                     KW_NONE);
    commit();
}

/* The second leader has a shorter log, and the source has other records there by then. */
START_TEST(source_epochs__stay_right_for_a_former_leaders_tail)
{
    begin();
    ck_assert_int_eq(source_epoch(0, 0), -2);
    commit_epoch(-1, 0);
    commit_epoch(7, 100);
    commit_epoch(7, 100);
    ck_assert_uint_eq(records, 0);
    next_leader();
    ck_assert_int_eq(source_epoch(1, 90), -1);
    commit_epoch(8, 95);
    ck_assert_int_eq(source_epoch(0, 97), -1);
    ck_assert_int_eq(source_epoch(0, 109), 7);
    ck_assert_int_eq(source_epoch(1, 94), -1);
    ck_assert_int_eq(source_epoch(1, 109), 8);
    for (int i = 0; i < 100; i++) /* unused entries push no others out */
        commit_epoch(9 + i, 200);
    ck_assert_int_eq(source_epoch(0, 97), -1);
    for (int i = 0; i < 100; i++)
        commit_epoch(200 + i, 300 + i);
    ck_assert_uint_eq(meta_mirrored_partition(toy_partition(t, "a", 0))->epochs_count,
                      META_MIRROR_EPOCHS_MAX);
    ck_assert_int_eq(source_epoch(1, 398), 298);
    ck_assert_int_eq(source_epoch(0, 109), -2);
    (void)toy_free(t);
}
END_TEST

START_TEST(halt__comes_from_the_present_leader_and_lasts_until_resume)
{
    begin();
    next_leader();
    ck_assert_int_eq(
        report("a", 0,
               (Kvorum__MirrorPartitionUpdate){.leader_epoch = -1, .halt_reason = kc_str("x")}),
        KW_FENCED_LEADER_EPOCH);
    ck_assert_int_eq(report("a", 0, (Kvorum__MirrorPartitionUpdate){.halt_reason = kc_str("a b")}),
                     KW_INVALID_REQUEST);
    ck_assert_int_eq(halt("a", 0), KW_NONE);
    next_leader();
    ck_assert_str_eq(meta_mirror_halt(toy_partition(t, "a", 0))->message, "a?b");
    ck_assert_ptr_null(meta_mirror_fetching(t->committed, toy_partition(t, "a", 0)));
    ck_assert_ptr_nonnull(meta_mirror_fetching(t->committed, toy_partition(t, "a", 1)));
    ck_assert_int_eq(stop(ACTION(PROMOTE), NULL), KW_POLICY_VIOLATION);
    ck_assert_int_eq(act(ACTION(RESUME)), KW_NONE);
    ck_assert_int_eq(resume("missing"), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_ptr_null(meta_mirror_fetching(t->committed, toy_partition(t, "a", 0)));
    ck_assert_int_eq(resume("a"), KW_NONE);
    ck_assert_ptr_nonnull(meta_mirror_fetching(t->committed, toy_partition(t, "a", 0)));
    ck_assert_int_eq(resume("a"), KW_NONE);
    ck_assert_uint_eq(records, 0);
    ck_assert_int_eq(
        report("a", 1, (Kvorum__MirrorPartitionUpdate){.halt_reason = kc_str("tombstones_lost")}),
        KW_NONE);
    ck_assert_int_eq(resume("a"), KW_POLICY_VIOLATION);
    (void)toy_free(t);
}
END_TEST

/* ---- promote and failover ---- */

START_TEST(promote__seals_only_what_the_poller_has_checked)
{
    begin();
    ck_assert_int_eq(ready(mirror()->changed_index, "a", 2), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(stop(ACTION(PROMOTE), NULL), KW_NONE);
    uint64_t cancelled = mirror()->changed_index;
    ck_assert_int_eq(seal("a", 0), KW_INVALID_REQUEST);
    ck_assert_int_eq(act(ACTION(RESUME)), KW_NONE);
    ck_assert_int_eq(topic("a")->mirrored->state, META_MIRRORED_COPYING);
    ck_assert_int_eq(stop(ACTION(PROMOTE), NULL), KW_NONE);
    ck_assert_int_eq(ready(cancelled, "a", 2), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(sync_topic("a", 3), KW_NONE);
    ck_assert_int_eq(ready(mirror()->changed_index, "a", 2), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(sync_topic("late", 1), KW_NONE);
    ck_assert_int_eq(ready(mirror()->changed_index, "a", 3), KW_INVALID_UPDATE_VERSION);
    (void)delete_topic("late");
    ck_assert_int_eq(ready(mirror()->changed_index, "a", 3), KW_NONE);
    ck_assert_int_eq(mirror()->phase, META_MIRROR_ENDED);
    ck_assert_int_eq(topic("a")->mirrored->state, META_MIRRORED_SEALING);
    ck_assert(!topic("a")->mirrored->failed_over);
    ck_assert_int_eq(act(ACTION(RESUME)), KW_POLICY_VIOLATION);
    ck_assert_int_eq(sync_topic("later", 1), KW_POLICY_VIOLATION);
    ck_assert_int_eq(stop(ACTION(PROMOTE), NULL), KW_NONE);
    ck_assert_uint_eq(records, 0);
    (void)toy_free(t);
}
END_TEST

static int32_t hand_over(int32_t broker, uint64_t changed_index, ProtobufCBinaryData group)
{
    Kvorum__MirrorHandover item = {.group = group, .commits_count = 2, .commits_sum = 70};
    Kvorum__MirrorHandover *items = &item;
    return update(broker, (Kvorum__MirrorUpdate){.has_changed_index = 1,
                                                 .changed_index = changed_index,
                                                 .handovers = &items,
                                                 .n_handovers = 1});
}

START_TEST(handover__needs_the_pollers_word_and_outlasts_a_resume)
{
    ProtobufCBinaryData id = {1, (uint8_t *)kc_str("g")};
    Kvorum__MirrorRequest__Selection s = {.groups = &id, .n_groups = 1};
    const Kvorum__MirrorRequest promote = {.action_case = ACTION(PROMOTE), .promote = &s};
    begin();
    ck_assert_int_eq(request(promote), KW_NONE);
    uint64_t cancelled = mirror()->changed_index;
    ck_assert_int_eq(act(ACTION(RESUME)), KW_NONE);
    ck_assert_ptr_null(meta_mirror_group_find(mirror(), KW_STR("g")));
    ck_assert_int_eq(request(promote), KW_NONE);
    ck_assert_int_ne(hand_over(1, cancelled, id), KW_NONE);
    ck_assert_int_ne(hand_over(2, mirror()->changed_index, id), KW_NONE);
    ck_assert(meta_mirror_group_find(mirror(), KW_STR("g"))->waits);
    ck_assert_int_eq(hand_over(1, mirror()->changed_index, id), KW_NONE);
    ck_assert(!meta_mirror_group_find(mirror(), KW_STR("g"))->waits);
    ck_assert_int_eq(request(promote), KW_NONE);
    ck_assert_int_eq(act(ACTION(RESUME)), KW_NONE);
    const struct meta_mirror_group *g = meta_mirror_group_find(mirror(), KW_STR("g"));
    ck_assert(!g->waits && g->commits.known && g->commits.count == 2 && g->commits.sum == 70);
    ck_assert_int_eq(topic("a")->mirrored->state, META_MIRRORED_COPYING);
    (void)toy_free(t);
}
END_TEST

START_TEST(failover__makes_a_topic_writable_with_its_last_seal)
{
    begin();
    next_leader();
    ck_assert_int_eq(sync_topic("b", 1), KW_NONE);
    ck_assert_int_eq(halt("a", 0), KW_NONE);
    ck_assert_int_eq(stop(ACTION(FAILOVER), "c"), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(stop(ACTION(FAILOVER), "a"), KW_NONE);
    ck_assert_int_eq(stop(ACTION(FAILOVER), "a"), KW_NONE);
    ck_assert_uint_eq(records, 0);
    ck_assert_int_eq(toy_partition(t, "a", 0)->leader_epoch, 2);
    ck_assert_int_eq(meta_mirrored_partition(toy_partition(t, "a", 0))->seal_epoch, 2);
    ck_assert_int_eq(meta_mirrored_partition(toy_partition(t, "a", 1))->seal_epoch, 1);
    ck_assert_ptr_null(meta_mirror_fetching(t->committed, toy_partition(t, "a", 1)));
    ck_assert_ptr_nonnull(meta_mirror_fetching(t->committed, toy_partition(t, "b", 0)));
    ck_assert_int_eq(
        report("a", 0,
               (Kvorum__MirrorPartitionUpdate){
                   .sealed = 1, .has_source_end = 1, .source_end = 50, .lag_records = 8}),
        KW_NONE);
    ck_assert_int_eq(seal("a", 0), KW_NONE);
    ck_assert(meta_topic_is_read_only(topic("a")));
    toy_take_over(t, (int32_t[]){1, 2, 3}, 3);
    ck_assert(meta_mirror_needs_seal(toy_partition(t, "a", 1)));
    ck_assert_int_eq(seal("a", 1), KW_NONE);
    ck_assert(!meta_topic_is_read_only(topic("a")));
    ck_assert_int_eq(meta_mirrored_partition(toy_partition(t, "a", 0))->lag_records, 8);
    ck_assert_int_eq(add_partitions("a", 3), KW_NONE);
    ck_assert(!meta_mirror_needs_seal(toy_partition(t, "a", 2)));
    ck_assert_int_eq(toy_set_config(t, "a", "retention.ms", "1"), KW_NONE);
    ck_assert_int_eq(recopy("a", &topic("a")->id), KW_TOPIC_ALREADY_EXISTS);
    ck_assert_int_eq(act(ACTION(REMOVE)), KW_POLICY_VIOLATION);
    (void)delete_topic("b");
    ck_assert_int_eq(act(ACTION(REMOVE)), KW_NONE);
    ck_assert_int_eq(meta_mirrored_partition(toy_partition(t, "a", 0))->seal_epoch, 2);
    (void)toy_free(t);
}
END_TEST

START_TEST(repeat__does_not_undo_a_later_command)
{
    begin();
    uint64_t first_attempt = meta_image_last_index(t->committed);
    ck_assert_int_eq(act(ACTION(PAUSE)), KW_NONE);
    ck_assert_int_eq(act(ACTION(RESUME)), KW_NONE);
    ck_assert_int_eq(decide(&(Kvorum__MirrorRequest){.action_case = ACTION(PAUSE)}), KW_NONE);
    ck_assert(meta_repeat_is_outdated(t->committed, &t->result.records, first_attempt));
    ck_assert(!meta_repeat_is_outdated(t->committed, &t->result.records, mirror()->changed_index));
    (void)toy_free(t);
}
END_TEST

/* ---- the trash and quorum recovery ---- */

START_TEST(deleted_copy__returns_only_by_recopy)
{
    begin();
    ck_assert_int_eq(recopy("b", NULL), KW_UNKNOWN_TOPIC_OR_PARTITION);
    (void)delete_topic("a");
    ck_assert_int_eq(sync_topic("a", 2), KW_POLICY_VIOLATION);
    ck_assert_int_eq(recopy("a", NULL), KW_NONE);
    ck_assert_int_eq(create_topic("a"), KW_POLICY_VIOLATION);
    ck_assert_int_eq(sync_topic("a", 2), KW_NONE);
    struct kb_uuid second = topic("a")->id;
    ck_assert_int_eq(recopy("a", &second), KW_NONE);
    ck_assert_ptr_nonnull(meta_trash_find(t->committed, &second));
    ck_assert_int_eq(sync_config("a", 1, &OTHER_SOURCE_ID, NULL, NULL), KW_NONE);
    ck_assert_int_eq(recopy("a", &second), KW_NONE);
    ck_assert_uint_eq(records, 0);
    ck_assert_ptr_nonnull(meta_mirror_fetching(t->committed, toy_partition(t, "a", 0)));
    (void)toy_free(t);
}
END_TEST

START_TEST(restored_copy__is_sealed_and_leaves_its_mirror)
{
    struct kw_str why;
    begin();
    struct kb_uuid id = delete_topic("a");
    const struct meta_trash_restore restore = {.id = id, .name = "a"};
    ck_assert_int_eq(meta_controller_restore(t->c, &restore, &t->arena, &t->result, &why), KW_NONE);
    commit();
    const struct meta_partition *p = toy_partition(t, "a", 1);
    ck_assert(meta_topic_is_read_only(p->topic));
    ck_assert(meta_mirror_needs_seal(p));
    ck_assert_ptr_null(meta_mirror_fetching(t->committed, p));
    ck_assert_int_eq(meta_mirrored_partition(p)->seal_epoch, p->leader_epoch);
    ck_assert_int_eq(sync_topic("a", 3), KW_UNKNOWN_TOPIC_ID);
    ck_assert_int_eq(act(ACTION(REMOVE)), KW_NONE);
    ck_assert_uint_eq(meta_mirrored_topics_count(t->committed), 1);
    (void)toy_free(t);
}
END_TEST

START_TEST(quorum_recovery__stops_all_copying)
{
    begin();
    struct meta_image *image = meta_image_clone(t->committed);
    meta_image_recover(image, &(struct meta_recovery){.founding_id = 77,
                                                      .voter = {.id = 2, .host = kc_str("two")}});
    struct meta_image *read = through_snapshot(image);
    ck_assert(meta_mirror_find(read, "old")->paused);
    ck_assert_str_eq(meta_mirror_halt(meta_image_topic(read, "a")->partitions[1])->reason,
                     "quorum_recovered");
    (void)meta_image_free(read);
    (void)meta_image_free(image);
    (void)toy_free(t);
}
END_TEST

/* ---- ACLs ---- */

static int try_acl(const char *name, int8_t pattern, bool remove)
{
    Kvorum__MirrorAclUpdate item = {.resource_type = KW_ACL_TOPIC,
                                    .resource_name = kc_str(name),
                                    .pattern_type = (uint32_t)pattern,
                                    .principal = kc_str("User:shop"),
                                    .host = kc_str("*"),
                                    .operation = KW_ACL_WRITE,
                                    .permission_type = KW_ACL_ALLOW,
                                    .remove = remove};
    Kvorum__MirrorAclUpdate *items = &item;
    return update(1, (Kvorum__MirrorUpdate){.acls = &items, .n_acls = 1});
}

static void sync_acl(const char *name, int8_t pattern, bool remove)
{
    ck_assert_int_eq(try_acl(name, pattern, remove), KW_NONE);
}

static void create_acl(const char *name)
{
    struct kw_create_acls_request_creation item = {.resource_type = KW_ACL_TOPIC,
                                                   .resource_name = kw_str_of(name),
                                                   .resource_pattern_type = KW_ACL_LITERAL,
                                                   .principal = KW_STR("User:shop"),
                                                   .host = KW_STR("*"),
                                                   .operation = KW_ACL_WRITE,
                                                   .permission_type = KW_ACL_ALLOW};
    struct kw_create_acls_request req = {.creations = &item, .creations_count = 1};
    struct kw_create_acls_response resp;
    ck_assert_int_eq(meta_controller_create_acls(t->c, &req, &t->arena, &t->result, &resp), 0);
    ck_assert_int_eq(resp.results[0].error_code, KW_NONE);
    commit();
}

static size_t acls_count(void)
{
    const struct kw_acl any = {.resource = KW_ACL_ANY};
    return meta_acl_scan(t->committed, &any).end;
}

START_TEST(acls__are_removed_only_if_they_are_the_mirrors)
{
    begin();
    create_acl("before");
    sync_acl("before", KW_ACL_LITERAL, false);
    sync_acl("taken", KW_ACL_LITERAL, false);
    sync_acl("copied", KW_ACL_LITERAL, false);
    create_acl("taken");
    ck_assert_uint_eq(meta_mirror_acls_count(mirror()), 1);
    sync_acl("before", KW_ACL_LITERAL, true);
    sync_acl("taken", KW_ACL_LITERAL, true);
    ck_assert_uint_eq(acls_count(), 3);
    sync_acl("copied", KW_ACL_LITERAL, true);
    ck_assert_uint_eq(acls_count(), 2);
    ck_assert_uint_eq(meta_mirror_acls_count(mirror()), 0);
    (void)toy_free(t);
}
END_TEST

/* The operator revokes Write at the source to stop the producers. */
START_TEST(acls__freeze_until_a_switch_is_undone)
{
    begin();
    sync_acl("b", KW_ACL_PREFIXED, false);
    for (int whole = 0; whole < 2; whole++) {
        ck_assert_int_eq(stop(ACTION(PROMOTE), whole ? NULL : "a"), KW_NONE);
        ck_assert_int_eq(try_acl("b", KW_ACL_PREFIXED, true), KW_POLICY_VIOLATION);
        ck_assert_int_eq(try_acl("c", KW_ACL_LITERAL, false), KW_POLICY_VIOLATION);
        ck_assert_uint_eq(acls_count(), 1);
        ck_assert_int_eq(act(ACTION(RESUME)), KW_NONE);
    }
    sync_acl("b", KW_ACL_PREFIXED, true);
    ck_assert_uint_eq(acls_count(), 0);
    (void)toy_free(t);
}
END_TEST

/* ---- replay ---- */

#define ALTER(...)                                                                                 \
    request((Kvorum__MirrorRequest){.action_case = ACTION(ALTER),                                  \
                                    .alter = &(Kvorum__MirrorRequest__Alter){                      \
                                        .settings = &(Kvorum__MirrorSettings){__VA_ARGS__}}})

START_TEST(alter__keeps_the_cluster_and_every_copy)
{
    Kvorum__MirrorUpdate found = {.source_brokers = kc_str("b:1"), .started = 1};
    begin();
    ck_assert_int_eq(ALTER(.source = kc_str("")), KW_INVALID_REQUEST);
    ck_assert_int_eq(ALTER(.exclude_groups = kc_str("(")), KW_INVALID_REQUEST);
    ck_assert_int_eq(ALTER(.source_cluster_id = kc_str("other")), KW_INCONSISTENT_CLUSTER_ID);
    ck_assert_int_eq(ALTER(.exclude_topics = kc_str("a")), KW_POLICY_VIOLATION);
    (void)delete_topic("a");
    ck_assert_int_eq(ALTER(.exclude_topics = kc_str("a"), .has_start_ms = 1, .start_ms = -1),
                     KW_NONE);
    ck_assert_str_eq(mirror()->exclude_topics, "a");
    ck_assert_int_eq(mirror()->start_ms, 100);
    int64_t start = 7;
    Kvorum__MirrorTopicUpdate *item =
        &(Kvorum__MirrorTopicUpdate){.name = kc_str("b"),
                                     .has_source_topic_id = 1,
                                     .source_topic_id = kc_uuid_field(&SOURCE_ID),
                                     .partitions = 1,
                                     .start_offsets = &start,
                                     .n_start_offsets = 1};
    ck_assert_int_eq(update(1, (Kvorum__MirrorUpdate){.topics = &item, .n_topics = 1}), KW_NONE);
    ck_assert_int_eq(sync_topic("b", 2), KW_NONE);
    ck_assert_int_eq(meta_mirror_start_offset(toy_partition(t, "b", 0)), 7);
    ck_assert_int_eq(meta_mirror_start_offset(toy_partition(t, "b", 1)), 0);
    found.has_changed_index = 1;
    found.changed_index = mirror()->changed_index;
    ck_assert_int_eq(update(1, found), KW_NONE);
    ck_assert_str_eq(mirror()->source_brokers, "b:1");
    ck_assert_int_eq(mirror()->start_ms, 0);
    ck_assert_uint_eq(mirror()->changed_index, found.changed_index);
    ck_assert_int_eq(ALTER(.source = kc_str("new:1")), KW_NONE);
    ck_assert_int_eq(update(1, found), KW_INVALID_UPDATE_VERSION);
    ck_assert_ptr_null(mirror()->source_brokers);
    (void)toy_free(t);
}
END_TEST

START_TEST(deletion__is_followed_only_into_the_trash)
{
    const Kvorum__MirrorPartitionUpdate gone = {.halt_reason = kc_str("deleted"),
                                                .halt_message = kc_str("gone")};
    begin();
    const struct kb_uuid id = topic("a")->id;
    Kvorum__MirrorTopicUpdate *item = &(Kvorum__MirrorTopicUpdate){
        .has_topic_id = 1, .topic_id = kc_uuid_field(&id), .deleted = 1};
    const Kvorum__MirrorUpdate deletion = {.topics = &item, .n_topics = 1};
    ck_assert_int_eq(ALTER(.has_follows_deletions = 1, .follows_deletions = 1), KW_NONE);
    ck_assert_int_eq(report("a", 0, gone), KW_NONE);
    ck_assert_int_eq(update(1, deletion), KW_POLICY_VIOLATION);
    ck_assert_int_eq(report("a", 1, gone), KW_NONE);
    ck_assert_int_eq(update(1, deletion), KW_TOPIC_DELETION_DISABLED);
    trash = (struct meta_trash_period){100, 900};
    ck_assert_int_eq(update(1, deletion), KW_NONE);
    ck_assert_ptr_nonnull(meta_trash_find(t->committed, &id));
    ck_assert_int_eq(sync_topic("a", 1), KW_NONE);
    (void)toy_free(t);
}
END_TEST

static int apply_state(enum meta_mirrored_state state)
{
    struct meta_records batch = {0};
    struct meta_image *image = meta_image_clone(t->committed);
    Kc__MirrorTopicRecord r = KC__MIRROR_TOPIC_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    r.has_topic_id = r.has_state = 1;
    r.topic_id = kc_uuid_field(&topic("a")->id);
    r.state = state;
    record.kind_case = KC__RECORD__KIND_MIRROR_TOPIC;
    record.mirror_topic = &r;
    meta_records_add(&batch, &record);
    int result = meta_image_apply(image, meta_image_last_index(image) + 1, t->term,
                                  meta_records_at(&batch, 0), NULL);
    meta_records_release(&batch);
    (void)meta_image_free(image);
    return result;
}

START_TEST(replay__refuses_a_writable_topic_without_seals_and_a_way_back)
{
    begin();
    ck_assert_int_eq(apply_state(META_MIRRORED_PROMOTING), 0);
    ck_assert_int_eq(apply_state(META_MIRRORED_WRITABLE), -KB_ECORRUPT);
    ck_assert_int_eq(stop(ACTION(FAILOVER), NULL), KW_NONE);
    ck_assert_int_eq(seal("a", 0), KW_NONE);
    ck_assert_int_eq(apply_state(META_MIRRORED_WRITABLE), -KB_ECORRUPT);
    ck_assert_int_eq(apply_state(META_MIRRORED_COPYING), -KB_ECORRUPT);
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("metadata_mirror", create__needs_valid_settings_and_is_repeatable,
          alter__keeps_the_cluster_and_every_copy, deletion__is_followed_only_into_the_trash,
          topics__are_never_adopted_and_never_internal,
          topics__follow_the_source_and_not_the_clients,
          topics__beyond_one_batch_wait_for_the_next_update,
          source_epochs__stay_right_for_a_former_leaders_tail,
          halt__comes_from_the_present_leader_and_lasts_until_resume,
          promote__seals_only_what_the_poller_has_checked,
          handover__needs_the_pollers_word_and_outlasts_a_resume,
          failover__makes_a_topic_writable_with_its_last_seal,
          repeat__does_not_undo_a_later_command, deleted_copy__returns_only_by_recopy,
          restored_copy__is_sealed_and_leaves_its_mirror, quorum_recovery__stops_all_copying,
          acls__are_removed_only_if_they_are_the_mirrors, acls__freeze_until_a_switch_is_undone,
          replay__refuses_a_writable_topic_without_seals_and_a_way_back)
