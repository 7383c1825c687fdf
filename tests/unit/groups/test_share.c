/* Share group membership on one shard. After each heartbeat the log, compacted or not, must replay
 * to the live state. */
#include <stdio.h>

#include "coordinator/groups/share/share.h"
#include "proto/base/err.h"
#include "proto/base/prng.h"
#include "tests/unit/groups/toy.h"
#include "tests/unit/unit.h"

enum { TOPICS = 3, MEMBERS = 9 };

/* Topics are named a, b and c. One with no partitions does not exist. */
static int32_t partitions[TOPICS];
static struct toy toy;
static struct kb_arena arena;
static struct kw_share_group_heartbeat_response last;

struct member {
    char id[48];
    int32_t epoch;
    uint32_t assigned[TOPICS]; /* masks */
};

static bool find_topic(void *arg, struct kw_str *name, struct kb_uuid *id, int32_t *ret_partitions)
{
    int t = name->data != NULL ? name->data[0] - 'a' : id->bytes[0];
    if (t >= TOPICS || partitions[t] == 0)
        return false;
    *name = (struct kw_str){&"abc"[t], 1};
    *id = (struct kb_uuid){{(uint8_t)t, [12] = (uint8_t)(1 + t * 90)}};
    *ret_partitions = partitions[t];
    return true;
}

static void begin(void)
{
    partitions[0] = 4;
    partitions[1] = 1;
    partitions[2] = 0;
    kb_arena_init(&arena, 1 << 20);
    toy_init(&toy);
    toy.options.topic = find_topic;
    toy_take_over(&toy);
}

static void end(void)
{
    toy_release(&toy);
    kb_arena_release(&arena);
}

static int send_request(struct kw_share_group_heartbeat_request *req)
{
    struct group_caller caller = {.client_id = KW_STR("client"), .client_host = KW_STR("/host")};
    struct coord_effects fx;
    coord_effects_init(&fx);
    kb_arena_reset(&arena);
    int r = group_share_heartbeat(toy.shard, toy_now(&toy), &caller, req, &arena, &last, &fx);
    if (r < 0 || last.error_code != KW_NONE)
        ck_assert_uint_eq(fx.records_count, 0);
    toy_run(&toy, &fx);
    toy_wait(&toy, 0);
    toy_judge(&toy);
    return r < 0 ? r : last.error_code;
}

/* topics: one letter each, or NULL for no change. */
static int heartbeat(struct member *m, const char *topics)
{
    struct kw_str names[8];
    struct kw_share_group_heartbeat_request req = {
        .group_id = KW_STR("workers"),
        .member_id = kw_str_of(m->id),
        .member_epoch = m->epoch,
        .subscribed_topic_names = names,
        .subscribed_topic_names_count = topics != NULL ? (int32_t)strlen(topics) : -1};
    for (int32_t i = 0; i < req.subscribed_topic_names_count; i++)
        names[i] = (struct kw_str){&topics[i], 1};
    int error = send_request(&req);
    if (error != KW_NONE)
        return error;
    m->epoch = last.member_epoch;
    if (last.assignment == NULL)
        return KW_NONE;
    memset(m->assigned, 0, sizeof(m->assigned));
    for (int32_t i = 0; i < last.assignment->topic_partitions_count; i++) {
        const struct kw_share_group_heartbeat_response_topic_partition *t =
            &last.assignment->topic_partitions[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            m->assigned[t->topic_id.bytes[0]] ^= 1U << t->partitions[k];
    }
    return KW_NONE;
}

static void beat(struct member *m, const char *topics)
{
    ck_assert_int_eq(heartbeat(m, topics), KW_NONE);
}

static void leave(struct member *m)
{
    m->epoch = -1;
    beat(m, NULL);
    ck_assert_int_eq(m->epoch, -1);
    m->epoch = 0;
}

static struct kw_share_group_describe_response_group describe(void)
{
    struct kw_share_group_describe_response_group g;
    ck_assert_int_eq(group_share_describe(toy.shard, KW_STR("workers"), &arena, &g), 0);
    return g;
}

static const char *reason(void)
{
    return group_shard_last_rebalance(toy.shard, KW_STR("workers")).reason;
}

static enum kw_error prepare(const char *group, enum group_share_change change)
{
    struct coord_effects fx;
    coord_effects_init(&fx);
    enum kw_error error = group_share_prepare(toy.shard, toy_now(&toy), kw_str_of(group), change,
                                              &fx);
    ck_assert_uint_eq(fx.records_count, error == KW_NONE);
    toy_run(&toy, &fx);
    return error;
}

static enum kw_error delete_group(void)
{
    struct coord_effects fx;
    coord_effects_init(&fx);
    enum kw_error error = group_shard_delete(toy.shard, KW_STR("workers"), &fx);
    toy_run(&toy, &fx);
    toy_judge(&toy);
    return error;
}

static size_t shard_bytes(void)
{
    struct group_shard_stats stats;
    group_shard_stats(toy.shard, &stats);
    return stats.bytes;
}

START_TEST(heartbeat__writes_only_changes)
{
    struct member x = {.id = "x"};
    begin();
    beat(&x, "baab");
    ck_assert(x.assigned[0] == 0xf && x.assigned[1] == 1);
    ck_assert_int_eq(last.heartbeat_interval_ms, 5000);
    ck_assert_str_eq(reason(), "a member joins");
    size_t records = toy.log_count;
    toy_take_over(&toy);
    beat(&x, NULL);
    ck_assert_ptr_null(last.assignment);
    beat(&x, "ab");
    ck_assert_ptr_nonnull(last.assignment);
    x.epoch = 0;
    beat(&x, "ab");
    ck_assert_uint_eq(toy.log_count, records);
    beat(&x, "");
    ck_assert(x.epoch == 3 && x.assigned[0] == 0);
    ck_assert_str_eq(reason(), "a member's subscription changed");
    end();
}
END_TEST

START_TEST(heartbeat__accepts_the_previous_epoch_only)
{
    struct member x = {.id = "x"};
    struct member y = {.id = "y"};
    begin();
    beat(&x, "a");
    beat(&y, "a");
    struct member before = x;
    beat(&x, NULL);
    x = before; /* the response was lost */
    toy_take_over(&toy);
    beat(&x, NULL);
    ck_assert(x.epoch == 3 && (x.assigned[0] ^ y.assigned[0]) == 0xf);
    leave(&y);
    ck_assert_str_eq(reason(), "members leave");
    beat(&x, NULL);
    ck_assert_int_eq(heartbeat(&before, NULL), KW_FENCED_MEMBER_EPOCH);
    x.epoch++;
    ck_assert_int_eq(heartbeat(&x, NULL), KW_FENCED_MEMBER_EPOCH);
    y.epoch = 2;
    ck_assert_int_eq(heartbeat(&y, NULL), KW_UNKNOWN_MEMBER_ID);
    end();
}
END_TEST

START_TEST(heartbeat__refuses_invalid_requests)
{
    struct kw_str topic = KW_STR("a");
    struct kw_share_group_heartbeat_request req = {.group_id = KW_STR("workers"),
                                                   .member_id = KW_STR("x"),
                                                   .rack_id = KW_STR(""),
                                                   .subscribed_topic_names = &topic,
                                                   .subscribed_topic_names_count = 1};
    struct member wordy = {.id = "0123456789012345678901234567890123456"};
    begin();
    ck_assert_int_eq(send_request(&req), KW_INVALID_REQUEST);
    ck_assert_int_eq(heartbeat(&wordy, "a"), KW_INVALID_REQUEST);
    ck_assert_int_eq(heartbeat(&(struct member){.id = ""}, "a"), KW_INVALID_REQUEST);
    ck_assert_int_eq(heartbeat(&(struct member){.id = "x"}, NULL), KW_INVALID_REQUEST);
    ck_assert_int_eq(heartbeat(&(struct member){.id = "x", .epoch = -2}, "a"), KW_INVALID_REQUEST);
    ck_assert_int_eq(heartbeat(&(struct member){.id = "x", .epoch = 1}, "a"),
                     KW_GROUP_ID_NOT_FOUND);
    ck_assert_uint_eq(shard_bytes(), 0);
    req.rack_id = KW_STR("east");
    ck_assert_int_eq(send_request(&req), KW_NONE);
    beat(&(struct member){.id = "x", .epoch = 2}, NULL);
    ck_assert(kw_str_is(describe().members[0].rack_id, "east"));
    end();
}
END_TEST

START_TEST(topics__changes_raise_the_epoch)
{
    struct member x = {.id = "x"};
    begin();
    beat(&x, "ac");
    partitions[1] = 2;
    group_shard_metadata_changed(toy.shard);
    beat(&x, NULL);
    ck_assert_int_eq(x.epoch, 2);
    partitions[2] = 2;
    group_shard_metadata_changed(toy.shard);
    beat(&x, NULL);
    ck_assert(x.epoch == 3 && x.assigned[2] == 3);
    ck_assert_str_eq(reason(), "subscribed topics or their partitions changed");
    partitions[0] = 0; /* while there is no coordinator */
    toy_take_over(&toy);
    struct kw_share_group_describe_response_assignment a = describe().members[0].assignment;
    ck_assert(a.topic_partitions_count == 1 && kw_str_is(a.topic_partitions[0].topic_name, "c"));
    beat(&x, NULL);
    ck_assert(x.epoch == 4 && x.assigned[0] == 0);
    end();
}
END_TEST

static const char *long_timeouts(void *arg, struct kw_str group_id, const char *name)
{
    return strcmp(name, "share.session.timeout.ms") == 0 ? "60000" : "9000";
}

START_TEST(sessions__expire_on_time_and_the_group_stays)
{
    struct member x = {.id = "x"};
    begin();
    beat(&x, "a");
    beat(&(struct member){.id = "y"}, "a");
    toy_wait(&toy, 44999);
    beat(&x, NULL);
    ck_assert_int_eq(describe().members_count, 2);
    toy_wait(&toy, 1);
    ck_assert_int_eq(describe().members_count, 1);
    ck_assert_str_eq(reason(), "a member's session ended");
    toy.options.config = long_timeouts;
    toy_take_over(&toy);
    toy_wait(&toy, 59999);
    beat(&x, NULL);
    ck_assert(x.assigned[0] == 0xf && last.heartbeat_interval_ms == 9000);
    toy_wait(&toy, 2 * toy.options.offset_retention_ms);
    ck_assert(kw_str_is(describe().group_state, "Empty"));
    end();
}
END_TEST

START_TEST(limits__refuse_only_growth)
{
    struct member x = {.id = "x"};
    struct member y = {.id = "y"};
    begin();
    beat(&x, "a");
    struct group_options options[] = {toy.options, toy.options, toy.options};
    options[0].share_members_max = 1;
    options[1].group_bytes_max = 500;
    options[2].shard_bytes_max = shard_bytes() + 100;
    for (int i = 0; i < 3; i++) {
        toy.options = options[i];
        toy_take_over(&toy);
        ck_assert_int_eq(heartbeat(&y, "a"),
                         i < 2 ? KW_GROUP_MAX_SIZE_REACHED : KW_COORDINATOR_NOT_AVAILABLE);
        x.epoch = 0;
        beat(&x, "a");
    }
    ck_assert_int_eq(prepare("other", GROUP_SHARE_ALTER_OFFSETS), KW_COORDINATOR_NOT_AVAILABLE);
    kb_arena_release(&arena);
    kb_arena_init(&arena, 16);
    ck_assert_int_eq(heartbeat(&x, "b"), -KB_ENOMEM);
    end();
}
END_TEST

START_TEST(delete__keeps_members_out_and_frees_the_id)
{
    struct member x = {.id = "x"};
    begin();
    struct toy_client *classic = toy_client(&toy, "classic");
    (void)snprintf(classic->group, sizeof(classic->group), "workers");
    classic->generation = -1;
    ck_assert_int_eq(prepare("workers", GROUP_SHARE_DELETE_OFFSETS), KW_GROUP_ID_NOT_FOUND);
    ck_assert_int_eq(prepare("workers", GROUP_SHARE_ALTER_OFFSETS), KW_NONE);
    ck_assert_int_eq(toy_commit(&toy, classic, "a", 0, 1, ""), KW_GROUP_ID_NOT_FOUND);
    toy_join(&toy, classic);
    ck_assert_int_eq(classic->error, KW_INCONSISTENT_GROUP_PROTOCOL);
    ck_assert_int_eq(prepare("workers", GROUP_SHARE_DELETE_GROUP), KW_NONE);
    ck_assert_int_eq(heartbeat(&x, "a"), KW_COORDINATOR_LOAD_IN_PROGRESS);
    toy_wait(&toy, 10000); /* the deletion has failed */
    beat(&x, "a");
    ck_assert_int_eq(prepare("workers", GROUP_SHARE_ALTER_OFFSETS), KW_NON_EMPTY_GROUP);
    ck_assert_int_eq(delete_group(), KW_NON_EMPTY_GROUP);
    leave(&x);
    ck_assert_int_eq(delete_group(), KW_NONE);
    ck_assert_uint_eq(shard_bytes(), 0);
    ck_assert_int_eq(toy_commit(&toy, classic, "a", 0, 1, ""), KW_NONE);
    ck_assert_int_eq(heartbeat(&x, "a"), KW_GROUP_ID_NOT_FOUND);
    ck_assert(kw_str_is(describe().error_message, "Group workers is not a share group."));
    end();
}
END_TEST

/* A large command may be split into batches, of which only the first ones commit. */
START_TEST(replay__any_prefix_recovers)
{
    for (size_t kept = 0; kept <= 9; kept++) {
        struct member x = {.id = "x"};
        struct member y = {.id = "y"};
        begin();
        beat(&x, "a");
        beat(&y, "a");
        leave(&y);
        ck_assert_uint_eq(toy.log_count, 9);
        for (; toy.log_count > kept; toy.log_count--) {
            (void)kb_free(toy.log[toy.log_count - 1].key);
            (void)kb_free(toy.log[toy.log_count - 1].value);
        }
        toy_take_over(&toy);
        x.epoch = 0;
        for (int i = 0; i < 3; i++) {
            beat(&x, "a");
            toy_wait(&toy, 30000);
        }
        ck_assert(x.assigned[0] == 0xf && describe().members_count == 1);
        end();
    }
}
END_TEST

START_TEST(replay__truncated_records_change_nothing)
{
    begin();
    beat(&(struct member){.id = "x"}, "ab");
    for (size_t i = 0; i < toy.log_count; i++) {
        struct kb_view key = kb_view_of(toy.log[i].key, toy.log[i].key_size);
        struct kb_view value = kb_view_of(toy.log[i].value, toy.log[i].value_size);
        for (size_t size = 0; size < key.size; size++)
            ck_assert_int_eq(group_shard_replay(toy.shard, kb_view_of(key.data, size), value),
                             -KB_ECORRUPT);
        for (size_t size = 0; size < value.size; size++)
            ck_assert_int_eq(group_shard_replay(toy.shard, key, kb_view_of(value.data, size)),
                             -KB_ECORRUPT);
        ck_assert_int_eq(group_shard_replay(toy.shard, key, kb_view_of("\0\1", 2)),
                         GROUP_REPLAY_IGNORED);
    }
    toy_judge(&toy);
    end();
}
END_TEST

static void check_balance(const struct member *members, const char *const *topics, int t)
{
    int consumers[32] = {0};
    int subscribers = 0;
    int least = 32;
    int most = 0;
    for (int i = 0; i < MEMBERS; i++) {
        if (topics[i] == NULL)
            continue;
        int count = __builtin_popcount(members[i].assigned[t]);
        ck_assert_int_eq(count > 0, partitions[t] > 0 && strchr(topics[i], 'a' + t) != NULL);
        subscribers += count > 0;
        least = count > 0 && count < least ? count : least;
        most = count > most ? count : most;
        for (int p = 0; p < 32; p++)
            consumers[p] += (int)(members[i].assigned[t] >> p & 1);
    }
    ck_assert_int_le(most - least, 1);
    for (int p = 0; p < 32; p++)
        ck_assert_int_eq(consumers[p],
                         p < partitions[t] ? (subscribers + partitions[t] - 1) / partitions[t] : 0);
}

START_TEST(assignor__is_balanced_after_one_heartbeat_each)
{
    static const char *const choices[] = {"a", "ab", "abc", "abc", "cb"};
    struct member members[MEMBERS] = {0};
    const char *topics[MEMBERS] = {0};
    struct kb_prng prng;
    kb_prng_init(&prng, 1);
    begin();
    for (int step = 0; step < 150; step++) {
        uint64_t i = kb_prng_range(&prng, 0, MEMBERS - 1);
        uint64_t action = kb_prng_range(&prng, 0, 9);
        members[i].id[0] = (char)('m' + i);
        if (action < 5) {
            topics[i] = choices[action];
            beat(&members[i], topics[i]);
        } else if (action < 7 && topics[i] != NULL) {
            topics[i] = NULL;
            leave(&members[i]);
        } else if (action < 9) {
            partitions[i % TOPICS] = (int32_t)kb_prng_range(&prng, 0, 12);
            group_shard_metadata_changed(toy.shard);
        } else {
            toy_take_over(&toy);
        }
        for (int k = 0; k < MEMBERS; k++) {
            if (topics[k] != NULL)
                beat(&members[k], NULL);
        }
        for (int t = 0; t < TOPICS; t++)
            check_balance(members, topics, t);
        toy_compact(&toy);
    }
    end();
}
END_TEST

UNIT_MAIN("groups_share", heartbeat__writes_only_changes,
          heartbeat__accepts_the_previous_epoch_only, heartbeat__refuses_invalid_requests,
          topics__changes_raise_the_epoch, sessions__expire_on_time_and_the_group_stays,
          limits__refuse_only_growth, delete__keeps_members_out_and_frees_the_id,
          replay__any_prefix_recovers, replay__truncated_records_change_nothing,
          assignor__is_balanced_after_one_heartbeat_each)
