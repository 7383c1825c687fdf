/* The plan of a reversal, and the controller's steps that carry it out (rules 14.30 to 14.32). */
#include "coordinator/metadata/mirror/mirror_admin.h"
#include "proto/cluster/reversal.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define ACTION(name) KVORUM__MIRROR_REQUEST__ACTION_##name

static const struct kb_uuid COPY_ID = {{1}};
static struct toy *t;
static struct kb_arena arena;
static struct kb_uuid topic_id;
static struct meta_trash_period period;
static size_t records; /* of the last request */

/* The source has the epochs 0 and 2, and its copy failed over at offset 80. */
static int32_t source_epochs[2];
static int64_t purged_ms;
static Kvorum__MirrorLog source, copy;

static const struct meta_topic *topic(void)
{
    return meta_image_topic(t->committed, "orders");
}

/* Every test reads its results from a snapshot's image. */
static int16_t request(Kvorum__MirrorRequest req)
{
    struct kw_str why;
    struct kb_buf bytes = {0};
    struct meta_image *read = NULL;
    req.name = kc_str("standby");
    int16_t error = meta_controller_mirror_request(t->c, &req, period, &t->arena, &t->result, &why);
    records = toy_commit(t);
    meta_snapshot_write(t->committed, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    ck_assert_uint_eq(meta_image_content_hash(read), meta_image_content_hash(t->committed));
    kb_buf_release(&bytes);
    (void)meta_image_free(t->committed);
    t->committed = read;
    return error;
}

static int16_t act(Kvorum__MirrorRequest__ActionCase action)
{
    return request((Kvorum__MirrorRequest){.action_case = action});
}

static int16_t fence(void)
{
    Kvorum__MirrorTopicNames names = {.names = (char *[]){kc_str("orders"), kc_str("none")},
                                      .n_names = 2};
    return request((Kvorum__MirrorRequest){.action_case = ACTION(FENCE), .fence = &names});
}

static struct kc_topic_logs merge(Kvorum__MirrorTopicLogs *about, Kvorum__MirrorLog **log)
{
    about->partitions = about->n_logs = 1;
    about->logs = log;
    const Kvorum__MirrorResponse response = {.logs = &about, .n_logs = 1};
    return kc_topic_logs_merge(&arena, (const Kvorum__MirrorResponse *[]){NULL, &response}, 2, 0);
}

static struct kc_reversal plan(void)
{
    Kvorum__MirrorLog *logs[] = {&source, &copy};
    Kvorum__MirrorTopicLogs old = {.topic_id = kc_uuid_field(&topic_id)};
    Kvorum__MirrorTopicLogs new = {.topic_id = kc_uuid_field(&COPY_ID),
                                   .source_topic_id = old.topic_id};
    const struct kc_topic_logs a = merge(&old, &logs[0]);
    const struct kc_topic_logs b = merge(&new, &logs[1]);
    return kc_reversal_plan(&arena, &a, &b, 77, purged_ms);
}

static int16_t carry_out(void)
{
    struct kc_reversal p = plan();
    return request((Kvorum__MirrorRequest){.action_case = ACTION(REWIND), .rewind = &p.rewind});
}

static void setup(void)
{
    static int64_t starts[] = {0, 50};
    static int64_t ends[] = {50, 80};
    static int32_t numbers[] = {0, 2};
    static Kvorum__MirrorEpochs own = {
        .n_epochs = 2, .n_offsets = 2, .epochs = source_epochs, .offsets = starts};
    static Kvorum__MirrorEpochs other = {
        .n_epochs = 2, .n_offsets = 2, .epochs = numbers, .offsets = starts};
    static Kvorum__MirrorEpochs copied = {
        .n_epochs = 2, .n_offsets = 2, .epochs = numbers, .offsets = ends};
    Kvorum__MirrorSettings s = {
        .source = kc_str("b:1"), .source_cluster_id = kc_str("b"), .reverses_ms = 5};
    source_epochs[1] = 2;
    purged_ms = 0;
    source = (Kvorum__MirrorLog){.has_leader_epoch = 1, .replicas = 1, .end = 100, .epochs = &own};
    copy = (Kvorum__MirrorLog){.has_leader_epoch = 1,
                               .end = 85,
                               .copied_end = 80,
                               .stable_end = 70,
                               .epochs = &other,
                               .copied = &copied};
    period = (struct meta_trash_period){100, 900};
    kb_arena_init(&arena, 1 << 20);
    t = toy_up(3);
    t->allow_unclean = true;
    topic_id = toy_topic(t, "orders", "1,2,3", NULL)->id;
    ck_assert_int_eq(request((Kvorum__MirrorRequest){.action_case = ACTION(CREATE), .create = &s}),
                     KW_NONE);
}

static void teardown(void)
{
    kb_arena_release(&arena);
    t = toy_free(t);
}

START_TEST(plan__ends_the_common_history_where_the_epochs_part)
{
    setup();
    ck_assert_int_eq(plan().kept, 80);
    ck_assert_int_eq(plan().trashed, 20);
    ck_assert_int_eq(plan().missing, 5);
    ck_assert_int_eq(plan().rewind.complete_as_of_ms, 77);
    source.end = 60;
    ck_assert_int_eq(plan().kept, 60);
    source_epochs[1] = 3; /* an unclean election */
    ck_assert_int_eq(plan().kept, 50);
    ck_assert_int_eq(plan().rewind.complete_as_of_ms, 0);
    teardown();
}
END_TEST

START_TEST(plan__begins_the_tail_at_the_first_open_transaction)
{
    setup();
    copy.has_stable_end = 1;
    ck_assert_int_eq(plan().kept, 70);
    ck_assert_int_eq(plan().common_ends[0], 80);
    ck_assert_int_eq(plan().rewind.complete_as_of_ms, 77);
    copy.start = 71;
    ck_assert_ptr_nonnull(plan().replaced);
    source.end = 80;
    ck_assert_int_eq(plan().trashed, 0);
    teardown();
}
END_TEST

START_TEST(plan__replaces_a_topic_that_may_miss_tombstones)
{
    setup();
    copy.compacted_below = 81;
    purged_ms = 77;
    ck_assert_ptr_null(plan().replaced);
    purged_ms++;
    ck_assert_ptr_nonnull(plan().replaced);
    copy.compacted_below--;
    ck_assert_ptr_null(plan().replaced);
    teardown();
}
END_TEST

START_TEST(plan__replaces_what_a_truncation_would_spoil)
{
    setup();
    int64_t *const limits[] = {&source.compacted_below, &source.remote_end, &source.start,
                               &copy.start};
    for (size_t i = 0; i < 4; i++) {
        *limits[i] = i < 2 ? copy.stable_end : copy.copied_end;
        ck_assert_ptr_null(plan().replaced);
        ++*limits[i];
        ck_assert_ptr_nonnull(plan().replaced);
        *limits[i] = 0;
    }
    source.compacted = 1;
    source.replicas = 2;
    ck_assert_ptr_nonnull(plan().replaced);
    source.end = source.compacted_below = source.remote_end = 80;
    ck_assert_ptr_null(plan().replaced);
    teardown();
}
END_TEST

START_TEST(fence__lasts_while_the_mirror_prepares)
{
    setup();
    ck_assert_int_eq(carry_out(), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(fence(), KW_NONE);
    ck_assert(meta_topic_refuses_clients(topic()));
    ck_assert_int_eq(fence(), KW_NONE);
    ck_assert_uint_eq(records, 0);
    ck_assert_int_eq(act(ACTION(RESUME)), KW_POLICY_VIOLATION);
    ck_assert_int_eq(act(ACTION(RETIRE)), KW_POLICY_VIOLATION);
    ck_assert_int_eq(act(ACTION(REMOVE)), KW_NONE);
    ck_assert(!meta_topic_refuses_clients(topic()));
    teardown();
}
END_TEST

START_TEST(rewind__makes_a_copy_and_a_topic_in_the_trash_once)
{
    setup();
    int32_t epoch = -1;
    ck_assert_int_eq(fence(), KW_NONE);
    source.leader_epoch++;
    ck_assert_int_eq(carry_out(), KW_INVALID_UPDATE_VERSION);
    source.leader_epoch--;
    ck_assert_int_eq(carry_out(), KW_NONE);
    ck_assert_int_eq(carry_out(), KW_NONE);
    ck_assert_uint_eq(records, 0);
    const struct meta_partition *p = topic()->partitions[0];
    const struct meta_rewind *r = &meta_mirrored_partition(p)->rewind;
    ck_assert_int_eq(r->epoch, p->leader_epoch);
    ck_assert_int_eq(r->offset, 80);
    ck_assert_str_eq(meta_trash_find(t->committed, &r->tail_topic_id)->name, "orders-diverged");
    ck_assert(meta_mirror_source_epoch(p, 0, 79, &epoch) && epoch == 2);
    ck_assert_ptr_null(meta_mirror_fetching(t->committed, p));
    ck_assert_int_eq(act(ACTION(START)), KW_NONE);
    ck_assert_ptr_nonnull(meta_mirror_fetching(t->committed, topic()->partitions[0]));
    ck_assert_int_eq(fence(), KW_POLICY_VIOLATION);
    teardown();
}
END_TEST

START_TEST(rewind__replaces_a_topic_only_through_the_trash)
{
    setup();
    source.start = 90;
    ck_assert_int_eq(fence(), KW_NONE);
    period.expires_ms = period.deleted_ms;
    ck_assert_int_eq(carry_out(), KW_POLICY_VIOLATION);
    period.expires_ms++;
    ck_assert_int_eq(carry_out(), KW_NONE);
    ck_assert_ptr_nonnull(meta_trash_find(t->committed, &topic_id));
    ck_assert(meta_topic_is_copying(topic()));
    ck_assert_int_eq(carry_out(), KW_NONE);
    ck_assert_uint_eq(records, 0);
    teardown();
}
END_TEST

UNIT_MAIN("metadata_reverse", plan__ends_the_common_history_where_the_epochs_part,
          plan__begins_the_tail_at_the_first_open_transaction,
          plan__replaces_a_topic_that_may_miss_tombstones,
          plan__replaces_what_a_truncation_would_spoil, fence__lasts_while_the_mirror_prepares,
          rewind__makes_a_copy_and_a_topic_in_the_trash_once,
          rewind__replaces_a_topic_only_through_the_trash)
