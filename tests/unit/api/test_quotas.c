/* Client quotas, on whole brokers and the simulated clock. The clients ignore throttle_time_ms, so
 * only the muting of their connections slows them down. */
#include <math.h>

#include "broker/node/request/bucket.h"
#include "broker/node/request/quota.h"
#include "tests/unit/api/calls.h"

enum { BATCH_BYTES = 10000, RATE = 100000, SECONDS = 20, BURST_SECONDS = 11 };

/* ---- defining quotas ---- */

static void read_altered(void *error, const void *response)
{
    const struct kw_alter_client_quotas_response *r = response;
    *(int *)error = r->entries[0].error_code;
}

static int alter(struct scenario *s, struct kw_alter_client_quotas_request_entry *entries,
                 int32_t count, bool validate_only)
{
    const struct kw_alter_client_quotas_request rq = {entries, count, validate_only};
    int error = -1;
    ck_assert(scenario_call(s, 1, KW_API_ALTER_CLIENT_QUOTAS, &rq, read_altered, &error));
    return error;
}

/* A name is NULL if it is no part of the entity, and "*" for the default. A limit of 0 removes. */
static int try_set(struct scenario *s, const char *user, const char *client, const char *key,
                   double limit)
{
    const char *names[2] = {user, client};
    struct kw_alter_client_quotas_request_entity entity[2];
    struct kw_alter_client_quotas_request_op op = {kw_str_of(key), limit, limit == 0};
    struct kw_alter_client_quotas_request_entry entry = {entity, 0, &op, 1};
    for (int i = 0; i < 2; i++) {
        if (names[i] != NULL)
            entity[entry.entity_count++] = (struct kw_alter_client_quotas_request_entity){
                kw_str_of(i == 0 ? "user" : "client-id"),
                kw_str_of(names[i][0] == '*' ? NULL : names[i])};
    }
    return alter(s, &entry, 1, false);
}

static void set(struct scenario *s, const char *user, const char *client, enum meta_quota_kind kind,
                double limit)
{
    ck_assert_int_eq(try_set(s, user, client, meta_quota_key(kind), limit), KW_NONE);
}

static void read_count(void *count, const void *response)
{
    const struct kw_describe_client_quotas_response *r = response;
    *(int *)count = r->error_code != KW_NONE ? -r->error_code : r->entries_count;
}

/* The number of matches, or the negated error. */
static int matches(struct scenario *s, const char *type, int8_t match_type, const char *name,
                   bool strict)
{
    struct kw_describe_client_quotas_request_component c = {kw_str_of(type), match_type,
                                                            kw_str_of(name)};
    const struct kw_describe_client_quotas_request rq = {&c, type != NULL, strict};
    int count = 0;
    ck_assert(scenario_call(s, 1, KW_API_DESCRIBE_CLIENT_QUOTAS, &rq, read_count, &count));
    return count;
}

static const char *const PRECEDENCE[8][2] = {{"u", "c"}, {"u", "*"},  {"u", NULL}, {"*", "c"},
                                             {"*", "*"}, {"*", NULL}, {NULL, "c"}, {NULL, "*"}};

static void start_with_all_entities(struct scenario *s)
{
    scenario_start_nodes(s, 1, 1);
    for (int i = 0; i < 8; i++)
        set(s, PRECEDENCE[i][0], PRECEDENCE[i][1], META_QUOTA_PRODUCE, i + 1);
}

START_TEST(resolve__follows_kafkas_precedence_after_a_snapshot)
{
    struct scenario s;
    start_with_all_entities(&s);
    set(&s, "u", "c", META_QUOTA_FETCH, 99); /* must not hide the produce quotas of others */
    for (int i = 0; i < 8; i++) {
        struct kb_buf bytes = {0};
        struct meta_image *clone = meta_image_clone(call_node(&s, 1)->image);
        struct meta_image *image = NULL;
        meta_snapshot_write(clone, &bytes);
        ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &image), 0);
        const struct meta_quota *q = meta_quota_resolve(image, META_QUOTA_PRODUCE, KW_STR("u"),
                                                        KW_STR("c"));
        ck_assert(q != NULL && q->limits[META_QUOTA_PRODUCE] == i + 1);
        set(&s, PRECEDENCE[i][0], PRECEDENCE[i][1], META_QUOTA_PRODUCE, 0);
        (void)meta_image_free(image);
        (void)meta_image_free(clone);
        kb_buf_release(&bytes);
    }
    ck_assert_int_eq(matches(&s, NULL, 0, NULL, false), 1);
    scenario_end(&s);
}
END_TEST

START_TEST(describe__filters)
{
    struct scenario s;
    start_with_all_entities(&s);
    ck_assert_int_eq(matches(&s, NULL, 0, NULL, true), 0);
    ck_assert_int_eq(matches(&s, "user", 0, "u", false), 3);
    ck_assert_int_eq(matches(&s, "user", 0, "u", true), 1);
    ck_assert_int_eq(matches(&s, "user", 0, "", false), 0);
    ck_assert_int_eq(matches(&s, "client-id", 1, NULL, false), 3);
    ck_assert_int_eq(matches(&s, "client-id", 2, NULL, true), 2);
    ck_assert_int_eq(matches(&s, "ip", 2, NULL, false), 0);
    ck_assert_int_eq(matches(&s, "user", 0, NULL, false), -KW_INVALID_REQUEST);
    ck_assert_int_eq(matches(&s, "planet", 2, NULL, false), -KW_UNSUPPORTED_VERSION);
    scenario_end(&s);
}
END_TEST

START_TEST(alter__refuses_bad_input_and_changes_nothing)
{
    static const double limits[] = {-1, 0.5, 1e30, NAN, INFINITY};
    struct kw_alter_client_quotas_request_entity entity = {KW_STR("user"), KW_STR("u")};
    struct kw_alter_client_quotas_request_op op = {KW_STR("producer_byte_rate"), 1, false};
    struct kw_alter_client_quotas_request_op ops[2] = {op, op};
    struct kw_alter_client_quotas_request_entry entries[3] = {
        {&entity, 1, ops, 1}, {&entity, 1, ops, 1}, {&entity, 1, ops, 2}};
    struct scenario s;
    scenario_start_nodes(&s, 1, 1);
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
        ck_assert_int_eq(try_set(&s, "u", NULL, op.key.data, limits[i]), KW_INVALID_REQUEST);
    ck_assert_int_eq(try_set(&s, "u", NULL, "speed", 1), KW_INVALID_REQUEST);
    ck_assert_int_eq(try_set(&s, "", NULL, op.key.data, 1), KW_INVALID_REQUEST);
    ck_assert_int_eq(try_set(&s, NULL, NULL, op.key.data, 1), KW_INVALID_REQUEST);
    ck_assert_int_eq(alter(&s, entries, 1, true), KW_NONE);
    ck_assert_int_eq(alter(&s, entries, 2, false), KW_INVALID_REQUEST);
    ck_assert_int_eq(alter(&s, &entries[2], 1, false), KW_INVALID_REQUEST);
    entity.entity_type = KW_STR("ip");
    ck_assert_int_eq(alter(&s, entries, 1, false), KW_INVALID_REQUEST);
    ck_assert_int_eq(matches(&s, NULL, 0, NULL, false), 0);
    scenario_end(&s);
}
END_TEST

/* ---- rates ---- */

/* Sends its next request as soon as it has a response. */
struct load {
    int16_t api;
    struct sim_client *client;
    struct kb_block *batch;
    int bytes;
    int responses;
    int32_t throttle_ms; /* the longest */
};

static void send_next(struct load *l);

static void on_response(void *arg, const void *response)
{
    struct load *l = arg;
    const struct kw_produce_response *produced = response;
    const struct kw_fetch_response *fetched = response;
    ck_assert_ptr_nonnull(response);
    int32_t ms = l->api == KW_API_FETCH ? fetched->throttle_time_ms : produced->throttle_time_ms;
    if (l->api == KW_API_FETCH)
        l->bytes += (int)fetched->responses[0].partitions[0].records.size;
    else if (produced->responses[0].partition_responses[0].error_code == KW_NONE)
        l->bytes += BATCH_BYTES;
    if (ms > l->throttle_ms)
        l->throttle_ms = ms;
    l->responses++;
    if (l->bytes < 2 * RATE * SECONDS)
        send_next(l);
}

static void send_next(struct load *l)
{
    struct kw_produce_request_partition data = {
        .records = kw_bytes_of(l->batch->data, l->batch->size)};
    struct kw_produce_request_topic to = {
        .name = KW_STR("orders"), .partition_data = &data, .partition_data_count = 1};
    struct kw_produce_request produce = {
        .acks = -1, .timeout_ms = 30000, .topic_data = &to, .topic_data_count = 1};
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic from = {
        .topic = to.name, .partitions = &partition, .partitions_count = 1};
    struct kw_fetch_request fetch;
    kw_fetch_request_partition_init(&partition);
    partition.partition_max_bytes = INT32_MAX;
    kw_fetch_request_init(&fetch);
    fetch.topics = &from;
    fetch.topics_count = 1;
    sim_client_call(l->client, 1, l->api, l->api == KW_API_FETCH ? (void *)&fetch : &produce,
                    on_response, l);
}

static void start(struct scenario *s, struct load *l, int16_t api, const char *client_id)
{
    static const uint8_t value[BATCH_BYTES];
    const struct sim_client_options options = {.topics = &s->topics,
                                               .bootstrap = s->bootstrap,
                                               .bootstrap_count = 1,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = 60000,
                                               .client_id = client_id};
    *l = (struct load){.api = api,
                       .client = sim_client_new(sim_client_env(s->client), &options),
                       .batch = call_batch(s, KW_CODEC_NONE, value, sizeof(value))};
    sim_client_set_version(l->client, api, 11);
    sim_client_refresh(l->client);
    scenario_run_for(s, 100);
    for (int i = 0; i < (api == KW_API_PRODUCE ? 20 : 1); i++)
        send_next(l);
}

static void stop(struct load *l)
{
    (void)sim_client_free(l->client);
    (void)kb_block_unref(l->batch);
}

/* Starts a broker whose topic has more than any quota lets a client read. */
static void start_filled(struct scenario *s)
{
    struct load l;
    scenario_start_nodes(s, 1, 1);
    set(s, NULL, "other", META_QUOTA_PRODUCE, 1);
    start(s, &l, KW_API_PRODUCE, "free");
    scenario_run_for(s, 3000);
    ck_assert_int_ge(l.bytes, 2L * RATE * SECONDS);
    ck_assert_int_eq(l.throttle_ms, 0);
    stop(&l);
}

static void expect_near(int value, int expected)
{
    ck_assert_msg(value > 0.8 * expected && value < 1.2 * expected, "%d, expected %d", value,
                  expected);
}

START_TEST(bytes__hold_for_each_client_id_and_are_shared_by_a_user)
{
    for (int i = 0; i < 4; i++) {
        enum meta_quota_kind kind = i % 2 == 0 ? META_QUOTA_PRODUCE : META_QUOTA_FETCH;
        bool shared = i >= 2;
        struct scenario s;
        struct load loads[2];
        start_filled(&s);
        set(&s, shared ? "ANONYMOUS" : NULL, shared ? NULL : "*", kind, RATE);
        for (int k = 0; k < 2; k++)
            start(&s, &loads[k], kind == META_QUOTA_FETCH ? KW_API_FETCH : KW_API_PRODUCE,
                  k == 0 ? "a" : "b");
        scenario_run_for(&s, 2000); /* the first client gets more of a shared burst */
        loads[0].bytes = loads[1].bytes = 0;
        scenario_run_for(&s, SECONDS * 1000UL);
        for (int k = 0; k < 2; k++) {
            expect_near(loads[k].bytes, RATE * SECONDS / (shared ? 2 : 1));
            ck_assert(loads[k].throttle_ms > 0 && loads[k].throttle_ms < 1000);
            stop(&loads[k]);
        }
        ck_assert_uint_gt(node_quota_throttles(call_node(&s, 1), kind)->count, SECONDS);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(bytes__allow_a_burst_of_kafkas_window)
{
    struct scenario s;
    struct load l;
    start_filled(&s);
    set(&s, NULL, "a", META_QUOTA_PRODUCE, RATE);
    start(&s, &l, KW_API_PRODUCE, "a");
    scenario_run_for(&s, 1000);
    expect_near(l.bytes, RATE * (1 + BURST_SECONDS));
    stop(&l);
    scenario_end(&s);
}
END_TEST

START_TEST(fetch__a_new_connection_waits_until_the_quota_is_lifted)
{
    struct scenario s;
    struct load first;
    struct load second;
    start_filled(&s);
    set(&s, NULL, "a", META_QUOTA_FETCH, 1);
    start(&s, &first, KW_API_FETCH, "a");
    start(&s, &second, KW_API_FETCH, "a");
    scenario_run_for(&s, 5000);
    expect_near(first.bytes, BATCH_BYTES); /* a batch above the quota is still delivered */
    expect_near(second.throttle_ms, BATCH_BYTES * 1000);
    ck_assert(second.bytes == 0 && second.responses == 1);
    stop(&first);
    set(&s, NULL, "a", META_QUOTA_FETCH, 0);
    scenario_run_for(&s, 2000);
    ck_assert_int_gt(second.bytes, RATE);
    stop(&second);
    scenario_end(&s);
}
END_TEST

/* Handlers take no simulated time, so each request costs the fixed 10 microseconds. */
START_TEST(request_time__limits_requests_and_delays_by_a_second_at_most)
{
    struct scenario s;
    struct load normal;
    struct load tiny;
    scenario_start_nodes(&s, 1, 1);
    set(&s, NULL, "normal", META_QUOTA_REQUEST, 0.02);
    set(&s, NULL, "tiny", META_QUOTA_REQUEST, 1e-300);
    start(&s, &normal, KW_API_FETCH, "normal");
    start(&s, &tiny, KW_API_FETCH, "tiny");
    scenario_run_for(&s, SECONDS * 1000UL);
    expect_near(normal.responses, 20 * (SECONDS + BURST_SECONDS));
    expect_near(tiny.responses, SECONDS);
    ck_assert_int_eq(tiny.throttle_ms, 1000);
    stop(&normal);
    stop(&tiny);
    scenario_end(&s);
}
END_TEST

/* ---- controller mutations ---- */

struct outcome {
    int16_t api;
    int errors[2];
    int32_t throttle_ms;
};

static void read_mutation(void *arg, const void *response)
{
    struct outcome *o = arg;
    const struct kw_create_topics_response *created = response;
    const struct kw_create_partitions_response *grown = response;
    const struct kw_delete_topics_response *deleted = response;
    o->throttle_ms = *(const int32_t *)response;
    for (int i = 0; i < 2; i++)
        o->errors[i] = o->api == KW_API_CREATE_TOPICS   ? created->topics[i].error_code
                       : o->api == KW_API_DELETE_TOPICS ? deleted->responses[i].error_code
                                                        : grown->results[i].error_code;
}

/* The request names two topics, and the first one alone exceeds the burst. */
static void expect_throttled(struct scenario *s, int32_t broker, int16_t api, int16_t version,
                             const void *request, int second_error)
{
    struct outcome o = {.api = api};
    struct kb_env *env = sim_client_env(s->client);
    sim_client_set_version(s->client, api, version);
    ck_assert(scenario_call(s, broker, api, request, read_mutation, &o));
    ck_assert_int_eq(o.errors[0], KW_NONE);
    ck_assert_int_eq(o.errors[1], second_error);
    ck_assert_int_ge(o.throttle_ms, 1000);
    uint64_t since_ms = kb_env_now_ms(env);
    int count = 0;
    ck_assert(scenario_call(s, broker, KW_API_DESCRIBE_CLIENT_QUOTAS,
                            &(struct kw_describe_client_quotas_request){0}, read_count, &count));
    expect_near((int)(kb_env_now_ms(env) - since_ms), o.throttle_ms);
}

START_TEST(mutations__are_refused_or_delayed_through_any_broker)
{
    struct kw_create_topics_request_topic topics[3] = {
        {KW_STR("a"), 14, 1}, {KW_STR("b"), 2, 1}, {KW_STR("c"), 2, 1}};
    struct kw_create_partitions_request_topic growth[2] = {{KW_STR("b"), 5, NULL, -1},
                                                           {KW_STR("c"), 5, NULL, -1}};
    struct kw_str names[2] = {KW_STR("b"), KW_STR("c")};
    struct kw_create_topics_request create = {topics, 2, 30000};
    const struct kw_create_partitions_request grow = {growth, 2, 30000};
    const struct kw_delete_topics_request delete = {
        .topic_names = names, .topic_names_count = 2, .timeout_ms = 30000};
    struct scenario s;
    scenario_start(&s, 1);
    sim_client_set_timeout(s.client, 30000);
    set(&s, "*", NULL, META_QUOTA_MUTATION, 1);
    expect_throttled(&s, 1, KW_API_CREATE_TOPICS, 6, &create, KW_THROTTLING_QUOTA_EXCEEDED);
    create.topics++;
    expect_throttled(&s, 2, KW_API_CREATE_TOPICS, 4, &create, KW_NONE);
    expect_throttled(&s, 3, KW_API_CREATE_PARTITIONS, 3, &grow, KW_THROTTLING_QUOTA_EXCEEDED);
    expect_throttled(&s, 1, KW_API_DELETE_TOPICS, 5, &delete, KW_THROTTLING_QUOTA_EXCEEDED);
    scenario_end(&s);
}
END_TEST

START_TEST(buckets__stay_bounded_and_keep_the_debt_of_active_clients)
{
    struct node_buckets t;
    const struct node_rate active = {.per_second = 1, .burst = 1, .debt_max = 1000};
    struct node_rate other = active;
    node_buckets_init(&t);
    for (other.key = 1; other.key < 100; other.key++)
        (void)node_buckets_take(&t, &other, 1, other.key * 1000000);
    ck_assert_uint_eq(t.by_key.count, 1); /* each was full again when the next came */
    (void)node_buckets_take(&t, &active, 101, UINT32_MAX);
    for (; other.key < 2UL * NODE_BUCKETS_MAX; other.key++) {
        (void)node_buckets_take(&t, &other, 1, UINT32_MAX);
        if (other.key % 10000 == 0)
            ck_assert(node_buckets_take(&t, &active, 0, UINT32_MAX) == -100);
    }
    ck_assert_uint_eq(t.by_key.count, NODE_BUCKETS_MAX);
    node_buckets_release(&t);
}
END_TEST

UNIT_MAIN("quotas", resolve__follows_kafkas_precedence_after_a_snapshot, describe__filters,
          alter__refuses_bad_input_and_changes_nothing,
          bytes__hold_for_each_client_id_and_are_shared_by_a_user,
          bytes__allow_a_burst_of_kafkas_window,
          fetch__a_new_connection_waits_until_the_quota_is_lifted,
          request_time__limits_requests_and_delays_by_a_second_at_most,
          mutations__are_refused_or_delayed_through_any_broker,
          buckets__stay_bounded_and_keep_the_debt_of_active_clients)
