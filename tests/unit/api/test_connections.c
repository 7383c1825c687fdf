/* Who may connect: the limits by address, and admin clients on the controller listener. */
#include "coordinator/metadata/address.h"
#include "coordinator/metadata/access/quota.h"
#include "tests/unit/api/direct.h"

enum { BROKER = META_RESOURCE_BROKER };

static bool connects(const char *host)
{
    return direct_advertises(direct_open(host, SIM_SOLO_PORT), KW_API_PRODUCE);
}

/* A NULL address is the default, and a rate of 0 removes the quota. */
static int set_rate(struct direct_conn *c, const char *address, const char *key, double rate)
{
    struct kw_alter_client_quotas_request_entity entity = {KW_STR("ip"), kw_str_of(address)};
    struct kw_alter_client_quotas_request_op op = {kw_str_of(key), rate, rate == 0};
    struct kw_alter_client_quotas_request_entry entry = {&entity, 1, &op, 1};
    const struct kw_alter_client_quotas_response *r = direct_call(
        c, KW_API_ALTER_CLIENT_QUOTAS, &(struct kw_alter_client_quotas_request){&entry, 1});
    ck_assert_ptr_nonnull(r);
    return r->entries[0].error_code;
}
#define RATE "connection_creation_rate"

START_TEST(overrides__are_parsed_like_kafkas)
{
    static const char *const bad[] = {"a",       "a:",    ":1", "a:-1", "a:1x", "a:2147483648",
                                      "1.2.3:4", "a b:1", "::1"};
    const char *list = " App-1:5 ,,[0:0::1]:0, ::ffff:10.0.0.7 : 2147483647,";
    struct meta_address_limit l;
    ck_assert_int_eq(meta_address_limit_next(&list, &l), 1);
    ck_assert(l.is_name && strcmp(l.host, "App-1") == 0 && l.connections == 5);
    ck_assert_int_eq(meta_address_limit_next(&list, &l), 1);
    ck_assert(!l.is_name && strcmp(l.host, "::1") == 0 && l.connections == 0);
    ck_assert_int_eq(meta_address_limit_next(&list, &l), 1);
    ck_assert(strcmp(l.host, "10.0.0.7") == 0 && l.connections == INT32_MAX);
    ck_assert_int_eq(meta_address_limit_next(&list, &l), 0);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        ck_assert_msg(meta_address_limits_check(bad[i]) != NULL, "%s", bad[i]);
}
END_TEST

static void allow_two(struct node_config *c)
{
    node_config_set(c, META_PER_IP, "2");
}

START_TEST(per_ip__counts_open_connections_of_each_address)
{
    (void)direct_begin(allow_two);
    struct direct_conn *first = direct_open("a", SIM_SOLO_PORT);
    ck_assert(connects("a"));
    ck_assert(!connects("a"));
    ck_assert(direct_logged("connections_per_ip"));
    ck_assert(connects("b"));
    direct_close(first);
    ck_assert(connects("a"));
    direct_end();
}
END_TEST

START_TEST(per_ip__a_lockout_is_undone_through_the_controller)
{
    (void)direct_begin(NULL);
    struct direct_conn *c = direct_open("a", SIM_SOLO_PORT);
    ck_assert_int_eq(direct_set(c, BROKER, "", META_PER_IP, "0"), KW_INVALID_REQUEST);
    ck_assert_int_eq(direct_set(c, BROKER, "", META_PER_IP_OVERRIDES, "b"), KW_INVALID_REQUEST);
    ck_assert_int_eq(direct_set(c, BROKER, "", META_PER_IP_OVERRIDES, "nowhere:9,b:1"), KW_NONE);
    ck_assert_int_eq(direct_set(c, BROKER, "1", META_PER_IP, "0"), KW_NONE);
    direct_run_for(500);
    ck_assert(direct_logged("event=override_unresolved"));
    ck_assert(!connects("a"));
    ck_assert(connects("b"));
    ck_assert(!connects("b"));
    ck_assert_int_eq(
        direct_set(direct_open("a", SIM_SOLO_PEER_PORT), BROKER, "1", META_PER_IP, NULL), KW_NONE);
    ck_assert(connects("a"));
    direct_end();
}
END_TEST

START_TEST(rate__allows_a_burst_and_then_its_pace)
{
    (void)direct_begin(NULL);
    struct direct_conn *c = direct_open("b", SIM_SOLO_PORT);
    int accepted = 0;
    ck_assert_int_eq(set_rate(c, NULL, RATE, 1), KW_NONE);
    for (int i = 0; i < 11; i++)
        ck_assert(connects("a"));
    ck_assert(!connects("a"));
    ck_assert(connects("b"));
    for (int i = 0; i < 50; i++) { /* about 5 s, in which refusals must not count */
        direct_run_for(80);
        accepted += connects("a");
    }
    ck_assert_int_eq(accepted, 5);
    ck_assert_int_eq(set_rate(c, NULL, RATE, 0), KW_NONE);
    ck_assert(connects("a") && connects("a"));
    direct_end();
}
END_TEST

START_TEST(rate__is_stored_by_normalized_address)
{
    struct node *n = direct_begin(NULL);
    struct direct_conn *c = direct_open("a", SIM_SOLO_PORT);
    struct kw_describe_client_quotas_request_component filter = {KW_STR("ip"), 0, KW_STR("0::1")};
    struct meta_image *image = NULL;
    struct kb_buf bytes = {0};
    ck_assert_int_eq(set_rate(c, "localhost", RATE, 1), KW_INVALID_REQUEST);
    ck_assert_int_eq(set_rate(c, "", RATE, 1), KW_INVALID_REQUEST);
    ck_assert_int_eq(set_rate(c, "::1", RATE, 1.5), KW_INVALID_REQUEST);
    ck_assert_int_eq(set_rate(c, "::1", RATE, 3e9), KW_INVALID_REQUEST);
    ck_assert_int_eq(set_rate(c, "::1", "producer_byte_rate", 1), KW_INVALID_REQUEST);
    ck_assert_uint_eq(meta_quotas_count(n->image), 0);
    ck_assert_int_eq(set_rate(c, "0:0:0:0:0:0:0:1", RATE, 7), KW_NONE);
    ck_assert_int_eq(set_rate(c, NULL, RATE, 100), KW_NONE);
    const struct kw_describe_client_quotas_response *r = direct_call(
        c, KW_API_DESCRIBE_CLIENT_QUOTAS, &(struct kw_describe_client_quotas_request){&filter, 1});
    ck_assert_int_eq(r->entries_count, 1);
    ck_assert(kw_str_is(r->entries[0].entity[0].entity_name, "::1"));
    meta_snapshot_write(n->image, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &image), 0);
    ck_assert(meta_quota_connection_rate(image, "::1") == 7);
    ck_assert(meta_quota_connection_rate(image, "::2") == 100);
    (void)meta_image_free(image);
    kb_buf_release(&bytes);
    direct_end();
}
END_TEST

static const struct kw_describe_cluster_response *describe(struct direct_conn *c,
                                                           int8_t endpoint_type)
{
    return direct_call(c, KW_API_DESCRIBE_CLUSTER,
                       &(struct kw_describe_cluster_request){.endpoint_type = endpoint_type});
}

START_TEST(controller_listener__serves_only_admin_requests)
{
    (void)direct_begin(NULL);
    struct direct_conn *c = direct_open("a", SIM_SOLO_PEER_PORT);
    ck_assert(direct_advertises(c, KW_API_DESCRIBE_QUORUM));
    ck_assert(!direct_advertises(c, KW_API_METADATA));
    direct_run_for(60000); /* longer than a node may take for its hello */
    const struct kw_describe_cluster_response *r = describe(c, 2);
    ck_assert_int_eq(r->error_code, KW_NONE);
    ck_assert_int_eq(r->endpoint_type, 2);
    ck_assert_int_eq(r->controller_id, 1);
    ck_assert_int_eq(r->brokers_count, 1);
    ck_assert_int_eq(r->brokers[0].port, SIM_SOLO_PEER_PORT);
    ck_assert_int_eq(describe(c, 1)->error_code, KW_MISMATCHED_ENDPOINT_TYPE);
    ck_assert_int_eq(describe(c, 3)->error_code, KW_UNSUPPORTED_ENDPOINT_TYPE);
    ck_assert_ptr_null(direct_call(c, KW_API_METADATA, &(struct kw_metadata_request){0}));
    ck_assert(direct_logged("connect to a broker"));
    direct_end();
}
END_TEST

static void deny_by_default(struct node_config *c)
{
    c->acl_mode = NODE_ACL_DENY_BY_DEFAULT;
}

START_TEST(controller_listener__applies_acls)
{
    (void)direct_begin(deny_by_default);
    struct direct_conn *c = direct_open("a", SIM_SOLO_PEER_PORT);
    ck_assert_int_eq(describe(c, 2)->error_code, KW_CLUSTER_AUTHORIZATION_FAILED);
    ck_assert_int_eq(direct_set(c, BROKER, "", META_PER_IP, "9"), KW_CLUSTER_AUTHORIZATION_FAILED);
    direct_end();
}
END_TEST

START_TEST(controller_listener__keeps_room_for_nodes)
{
    (void)direct_begin(NULL);
    struct direct_conn *last = NULL;
    for (int i = 0; i < 32; i++) {
        last = direct_open("a", SIM_SOLO_PEER_PORT);
        ck_assert_ptr_nonnull(describe(last, 2));
    }
    ck_assert_ptr_null(describe(direct_open("b", SIM_SOLO_PEER_PORT), 2));
    direct_close(last);
    ck_assert_ptr_nonnull(describe(direct_open("b", SIM_SOLO_PEER_PORT), 2));
    direct_end();
}
END_TEST

UNIT_MAIN("connections", overrides__are_parsed_like_kafkas,
          per_ip__counts_open_connections_of_each_address,
          per_ip__a_lockout_is_undone_through_the_controller,
          rate__allows_a_burst_and_then_its_pace, rate__is_stored_by_normalized_address,
          controller_listener__serves_only_admin_requests, controller_listener__applies_acls,
          controller_listener__keeps_room_for_nodes)
