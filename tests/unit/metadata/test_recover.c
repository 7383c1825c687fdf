/* The image that a quorum recovery starts from (rule 11.8). */
#include "coordinator/metadata/image_private.h"
#include "coordinator/metadata/reassign.h"
#include "coordinator/metadata/recover.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

static struct toy *t;

/* Recovers a copy of the toy's image on node 2, and reads it back from its snapshot. */
static struct meta_image *recovered(void)
{
    struct meta_image *image = meta_image_clone(t->committed);
    struct meta_recovery r = {
        .founding_id = 77, .voter = {.id = 2, .host = (char[]){"two"}, .port = 9093}, .term = 40};
    struct kb_buf bytes = {0};
    meta_image_recover(image, &r);
    meta_snapshot_write(image, &bytes);
    image = meta_image_free(image);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &image), 0);
    kb_buf_release(&bytes);
    return image;
}

START_TEST(recover__trusts_no_replica_and_skips_all_numbers)
{
    const struct meta_voter *voters = NULL;
    const uint64_t *previous = NULL;
    t = toy_up(3);
    (void)toy_topic(t, "a", "1,2,3", "retention.ms=5");
    ck_assert_int_eq(toy_alter(t, "a", 0, (int32_t[]){1}, 1), KW_NONE);
    const struct meta_partition *old = toy_partition(t, "a", 0);
    struct meta_image *image = recovered();
    const struct meta_partition *p = meta_image_topic(image, "a")->partitions[0];
    ck_assert_uint_eq(old->elr_count, 2);
    ck_assert_int_eq(p->leader, -1);
    ck_assert_uint_eq(p->isr_count + p->elr_count + p->last_known_elr_count, 0);
    ck_assert_uint_eq(p->replicas_count, 3);
    ck_assert_int_eq(p->leader_epoch, old->leader_epoch + (1 << 20));
    ck_assert_int_eq(p->partition_epoch, old->partition_epoch + (1 << 20));
    ck_assert_str_eq(meta_configs_get(&p->topic->configs, "retention.ms"), "5");
    ck_assert_uint_eq(meta_image_last_index(image) - meta_image_last_index(t->committed),
                      UINT64_C(1) << 32);
    ck_assert_uint_eq(meta_image_last_term(image), 40 + (1 << 20));
    ck_assert_int_eq(meta_image_next_producer_id(image), INT64_C(1) << 40);
    ck_assert_uint_eq(meta_image_voters(image, &voters), 1);
    ck_assert_str_eq(voters[0].host, "two");
    ck_assert(!meta_image_broker_live(image, 2));
    ck_assert_uint_eq(meta_image_founding_id(image), 77);
    ck_assert_uint_eq(meta_image_previous_founding_ids(image, &previous), 1);
    ck_assert_uint_eq(previous[0], meta_image_founding_id(t->committed));
    ck_assert_int_gt(meta_first_leader_epoch(image, "unknown"), 1 << 20);
    (void)meta_image_free(image);
    (void)toy_free(t);
}
END_TEST

START_TEST(recover__counts_replicas_that_were_being_added)
{
    int32_t target[] = {3};
    struct kw_alter_partition_reassignments_request_partition partition = {.replicas = target,
                                                                           .replicas_count = 1};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = kw_str_of("a"), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request request = {.topics = &topic, .topics_count = 1};
    struct kw_alter_partition_reassignments_response response;
    t = toy_up(3);
    (void)toy_topic(t, "a", "1", NULL);
    (void)meta_controller_reassign(t->c, t->now_ms, &request, &t->arena, &t->result, &response);
    (void)toy_commit(t);
    ck_assert(meta_replica_adding(toy_partition(t, "a", 0), 0));
    struct meta_image *image = recovered();
    const struct meta_partition *p = meta_image_topic(image, "a")->partitions[0];
    ck_assert(!meta_replica_adding(p, 0));
    ck_assert(meta_replica_removing(p, 1));
    (void)meta_image_free(image);
    (void)toy_free(t);
}
END_TEST

/* The lost voters may have added the same partition, and a broker may return with its log. */
START_TEST(added_partition__outranks_the_logs_of_the_old_history)
{
    struct kw_create_partitions_request_topic topic = {
        .name = kw_str_of("a"), .count = 2, .assignments_count = -1};
    struct kw_create_partitions_request request = {.topics = &topic, .topics_count = 1};
    struct kw_create_partitions_response response;
    t = toy_up(3);
    (void)toy_topic(t, "a", "2", NULL);
    struct meta_image *image = recovered();
    (void)meta_image_free(t->committed);
    t->committed = image;
    t->term = meta_image_last_term(image);
    toy_kill(t, 2);
    toy_kill(t, 3);
    toy_take_over(t, NULL, 0);
    toy_run(t, 1000);
    toy_join(t, 2);
    (void)meta_controller_create_partitions(t->c, &request, &t->arena, &t->result, &response);
    (void)toy_commit(t);
    ck_assert_int_eq(response.results[0].error_code, KW_NONE);
    ck_assert_int_eq(toy_partition(t, "a", 1)->last_unclean_epoch, 1 << 20);
    ck_assert_int_gt(toy_partition(t, "a", 1)->leader_epoch, 1 << 20);
    ck_assert_int_eq(toy_topic(t, "b", "2", NULL)->partitions[0]->last_unclean_epoch, -1);
    (void)toy_free(t);
}
END_TEST

START_TEST(recover__is_impossible_without_room_for_the_steps)
{
    t = toy_up(1);
    (void)toy_topic(t, "a", "1", NULL);
    struct meta_image *image = meta_image_clone(t->committed);
    ck_assert(meta_image_can_recover(image, 1));
    ck_assert(!meta_image_can_recover(image, (1 << 30) - 5));
    image->recoveries = META_RECOVERIES_MAX;
    ck_assert(!meta_image_can_recover(image, 1));
    image->recoveries = 0;
    image->topics[0]->partitions[0]->leader_epoch = INT32_MAX - 5;
    ck_assert(!meta_image_can_recover(image, 1));
    (void)meta_image_free(image);
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("recover", recover__trusts_no_replica_and_skips_all_numbers,
          recover__counts_replicas_that_were_being_added,
          added_partition__outranks_the_logs_of_the_old_history,
          recover__is_impossible_without_room_for_the_steps)
