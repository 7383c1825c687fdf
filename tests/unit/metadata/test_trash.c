/* Deleted topics in the image: their limits, expiry and restore. */
#include "coordinator/metadata/trash.h"
#include "coordinator/metadata/unregister.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

static struct kw_str why;

static struct toy *begin(void)
{
    struct toy *t = toy_up(3);
    return t;
}

static struct kb_uuid delete_until(struct toy *t, const char *name, int64_t expires_ms)
{
    const struct meta_trash_period period = {.deleted_ms = 100, .expires_ms = expires_ms};
    struct kb_uuid id = meta_image_topic(t->committed, name)->id;
    struct kw_delete_topics_request_topic topic = {.topic_id = id};
    const struct kw_delete_topics_request req = {.topics = &topic, .topics_count = 1};
    struct kw_delete_topics_response resp;
    ck_assert_int_eq(
        meta_controller_delete_topics(t->c, 6, &req, &period, &t->arena, &t->result, &resp), 0);
    ck_assert_uint_eq(toy_commit(t), 1);
    return id;
}

static int16_t request(struct toy *t, struct meta_trash_restore q)
{
    int16_t error = meta_controller_restore(t->c, &q, &t->arena, &t->result, &why);
    size_t records = toy_commit(t);
    ck_assert(error == KW_NONE || records == 0);
    return error;
}

static int16_t restore(struct toy *t, const struct kb_uuid *id, const char *name)
{
    return request(t, (struct meta_trash_restore){*id, name, 500, false});
}

static void expect_same_after_snapshot(const struct toy *t)
{
    struct kb_buf bytes = {0};
    struct meta_image *read = NULL;
    meta_snapshot_write(t->committed, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    struct meta_image *clone = meta_image_clone(read);
    ck_assert_uint_eq(meta_trash_count(clone), meta_trash_count(t->committed));
    ck_assert_uint_eq(meta_image_content_hash(clone), meta_image_content_hash(t->committed));
    (void)meta_image_free(clone);
    (void)meta_image_free(read);
    kb_buf_release(&bytes);
}

START_TEST(restore__keeps_id_replicas_and_configs_in_a_new_epoch)
{
    struct toy *t = begin();
    (void)toy_topic(t, "a", "1,2,3;3,1,2", "retention.ms=5");
    struct kb_uuid id = delete_until(t, "a", 1000);
    (void)toy_topic(t, "a", "1", NULL);
    expect_same_after_snapshot(t);
    ck_assert_int_eq(restore(t, &id, "a"), KW_TOPIC_ALREADY_EXISTS);
    ck_assert_int_eq(restore(t, &id, "a/b"), KW_INVALID_TOPIC_EXCEPTION);
    ck_assert_int_eq(restore(t, &id, META_OFFSETS_TOPIC), KW_INVALID_TOPIC_EXCEPTION);
    ck_assert_int_eq(restore(t, &id, "b"), KW_NONE);
    ck_assert_int_eq(restore(t, &id, "b"), KW_NONE);
    ck_assert_int_eq(restore(t, &id, "c"), KW_UNKNOWN_TOPIC_ID);
    const struct meta_topic *b = meta_image_topic_by_id(t->committed, &id);
    ck_assert_str_eq(meta_configs_get(&b->configs, "retention.ms"), "5");
    ck_assert_uint_eq(b->partitions_count, 2);
    ck_assert_int_eq(b->restored_ms, 500);
    ck_assert_int_eq(b->partitions[1]->replicas[0], 3);
    ck_assert_int_gt(b->partitions[1]->leader_epoch, 0);
    ck_assert(meta_partition_is_restoring(b->partitions[1]));
    toy_assert_state(t, "b", 1, "leader -1 isr - elr - known -");
    ck_assert_uint_eq(meta_trash_count(t->committed), 0);
    expect_same_after_snapshot(t);
    (void)toy_free(t);
}
END_TEST

START_TEST(restore__replaces_a_broker_that_was_unregistered)
{
    struct toy *t = begin();
    toy_join(t, 4);
    (void)toy_topic(t, "a", "4,2,1", NULL);
    (void)toy_topic(t, "c", "1,2,3,4", NULL);
    (void)toy_topic(t, "b", "4", NULL);
    struct kb_uuid a = delete_until(t, "a", 1000);
    struct kb_uuid b = delete_until(t, "b", 1000);
    struct kb_uuid c = delete_until(t, "c", 1000);
    toy_kill(t, 4);
    toy_run(t, 2000);
    ck_assert_int_eq(meta_controller_unregister(t->c, t->now_ms, 4, &t->arena, &t->result, &why),
                     KW_NONE);
    (void)toy_commit(t);
    ck_assert_int_eq(restore(t, &a, "a"), KW_NONE);
    ck_assert_uint_eq(toy_partition(t, "a", 0)->replicas_count, 3);
    ck_assert_mem_eq(toy_partition(t, "a", 0)->replicas, ((int32_t[]){2, 1, 3}),
                     3 * sizeof(int32_t));
    ck_assert_int_eq(meta_min_isr(t->committed, toy_partition(t, "a", 0)), 2);
    ck_assert_int_eq(toy_partition(t, "a", 0)->topic->restored_ms, 500);

    ck_assert_int_eq(restore(t, &b, "b"), KW_POLICY_VIOLATION);
    ck_assert_int_eq(restore(t, &c, "c"), KW_INVALID_REPLICATION_FACTOR);
    ck_assert_int_eq(request(t, (struct meta_trash_restore){b, "b", 500, true}), KW_NONE);
    ck_assert_int_eq(request(t, (struct meta_trash_restore){c, "c", 500, true}), KW_NONE);
    ck_assert_int_ne(toy_partition(t, "b", 0)->replicas[0], 4);
    ck_assert_uint_eq(toy_partition(t, "c", 0)->replicas_count, 3);
    expect_same_after_snapshot(t);
    (void)toy_free(t);
}
END_TEST

START_TEST(trash__loses_what_expires_or_is_purged_or_is_oldest)
{
    struct toy *t = begin();
    struct kb_uuid ids[META_TRASH_TOPICS_MAX + 1];
    (void)toy_topic(t, "a", "1", NULL);
    (void)delete_until(t, "a", 100);
    ck_assert_uint_eq(meta_trash_count(t->committed), 0);
    for (int i = 0; i <= META_TRASH_TOPICS_MAX; i++) {
        (void)toy_topic(t, "a", "1", NULL);
        ids[i] = delete_until(t, "a", 1000 + i);
        kb_arena_reset(&t->arena);
    }
    ck_assert_uint_eq(meta_trash_count(t->committed), META_TRASH_TOPICS_MAX);
    ck_assert_ptr_null(meta_trash_find(t->committed, &ids[0]));
    meta_controller_expire_trash(t->c, 1002, &t->result);
    ck_assert_uint_eq(toy_commit(t), 2);
    ids[4] = ids[3];
    ck_assert_int_eq(meta_controller_purge(t->c, ids, 5, &t->arena, &t->result, &why), KW_NONE);
    ck_assert_uint_eq(toy_commit(t), 1);
    ck_assert_int_eq(restore(t, &ids[3], "a"), KW_UNKNOWN_TOPIC_ID);
    expect_same_after_snapshot(t);
    (void)toy_free(t);
}
END_TEST

START_TEST(strays__lead_the_replicas_of_a_new_topic)
{
    const struct meta_stray_source sources[] = {
        {2, 3, 41, "x", {{0}}}, {0, 2, 7, "y", {{0}}}, {0, 1, 7, "z", {{0}}}};
    struct toy *t = toy_up(3);
    ck_assert_int_eq(
        meta_controller_restore_strays(t->c, "a", sources, 3, &t->arena, &t->result, &why),
        KW_INVALID_REQUEST);
    for (int repeat = 0; repeat < 2; repeat++) {
        ck_assert_int_eq(
            meta_controller_restore_strays(t->c, "a", sources, 2, &t->arena, &t->result, &why),
            KW_NONE);
        ck_assert_int_eq(toy_commit(t) == 0, repeat);
    }
    ck_assert_str_eq(meta_partition_stray(toy_partition(t, "a", 2), 3), "x");
    ck_assert_ptr_null(meta_partition_stray(toy_partition(t, "a", 2), 2));
    ck_assert_ptr_null(
        meta_partition_stray(toy_partition(t, "a", 1), toy_partition(t, "a", 1)->replicas[0]));
    ck_assert_uint_eq(toy_partition(t, "a", 0)->replicas_count, 3);
    ck_assert_int_eq(toy_partition(t, "a", 0)->leader_epoch, 42);
    expect_same_after_snapshot(t);
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("metadata_trash", restore__keeps_id_replicas_and_configs_in_a_new_epoch,
          restore__replaces_a_broker_that_was_unregistered,
          trash__loses_what_expires_or_is_purged_or_is_oldest,
          strays__lead_the_replicas_of_a_new_topic)
