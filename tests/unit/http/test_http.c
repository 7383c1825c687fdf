/* The parts of the console and the metrics that need no cluster. */
#include "broker/cli/report/timeline.h"
#include "broker/http/listener/guard.h"
#include "broker/http/query/exposition.h"
#include "broker/http/query/page.h"
#include "proto/base/histogram.h"
#include "tests/unit/unit.h"

static const struct srv_config config = {
    .http = {.urls = {{true, "console.example", 443}}, .urls_count = 1}};

static void expect_json(json_t *taken, const char *expected)
{
    char *text = json_dumps(taken, JSON_COMPACT);
    ck_assert_pstr_eq(text, expected);
    (void)kb_free(text);
    json_decref(taken);
}

START_TEST(host__only_addresses_and_own_names)
{
    const char *good[] = {"localhost:1", "10.1.2.3",          "[::1]",
                          "[::1]:80",    "Console.Example:8", NULL};
    const char *bad[] = {
        "",  ":80", "localhost.example", "127.0.0.1.example", "a@localhost", "localhost:99999",
        NULL};
    for (size_t i = 0; good[i] != NULL; i++)
        ck_assert_msg(http_host_allowed(&config, good[i]), "%s", good[i]);
    for (size_t i = 0; bad[i] != NULL; i++)
        ck_assert_msg(!http_host_allowed(&config, bad[i]), "%s", bad[i]);
    ck_assert(!http_host_allowed(&config, NULL));
}
END_TEST

START_TEST(origin__scheme_host_and_port_must_match)
{
    const char *good[] = {"http://localhost:1", "http://localhost:2", "https://console.example",
                          NULL};
    const char *bad[] = {"null",
                         "",
                         "http://localhost:3",
                         "https://localhost:2",
                         "http://console.example",
                         "https://console.example.org",
                         NULL};
    json_t *peers = json_pack("[{s:s}]", "url", "http://127.0.0.1:2");
    for (size_t i = 0; good[i] != NULL; i++)
        ck_assert_msg(http_origin_allowed(&config, peers, "localhost:1", good[i]), "%s", good[i]);
    for (size_t i = 0; bad[i] != NULL; i++)
        ck_assert_msg(!http_origin_allowed(&config, peers, "localhost:1", bad[i]), "%s", bad[i]);
    json_decref(peers);
}
END_TEST

START_TEST(parse__credentials_and_parameters)
{
    expect_json(http_parse_authorization("basic YTpiOmM="),
                "{\"user\":\"a\",\"password\":\"b:c\"}");
    expect_json(http_parse_authorization("Bearer x.y"), "{\"token\":\"x.y\"}");
    expect_json(http_parse_authorization("Basic YTo="), NULL); /* no password */
    expect_json(http_parse_authorization("Basic !"), NULL);
    expect_json(http_parse_params("a=%26+&b="), "{\"a\":\"& \",\"b\":\"\"}");
    expect_json(http_parse_params("a=x%00y"), NULL);
    expect_json(http_parse_params("a=%ff"), NULL);
}
END_TEST

START_TEST(page__short_ranges_leave_their_share)
{
    struct http_range r[] = {{.partition = 0, .end = 100},
                             {.partition = 7, .begin = 5, .end = 100}};
    ck_assert(http_page_narrow(r, 2, "0:98,7:1,9:50", false));
    ck_assert(http_page_narrow(r, 2, "0:500", true));
    ck_assert(!http_page_narrow(r, 2, "0:99999999999999999999", true));
    ck_assert(!http_page_narrow(r, 2, "0", true));
    http_page_share(r, 2, 10);
    ck_assert_int_eq(r[1].begin, 5);
    ck_assert_int_eq(r[0].share, 2);
    ck_assert_int_eq(r[1].share, 8);
}
END_TEST

START_TEST(label__stays_one_valid_value)
{
    char *label = http_metric_label("a", KW_STR("é\"\\\n\033"));
    ck_assert_str_eq(label, "a=\"é\\\"\\\\\\n\\\\x1b\"");
    (void)kb_free(label);
    label = http_metric_label("a", KW_STR("\xff"));
    ck_assert_str_eq(label, "a=\"\\\\xff\"");
    (void)kb_free(label);
}
END_TEST

START_TEST(histogram__bounds_are_inclusive)
{
    for (size_t i = 0; i + 1 < KB_HISTOGRAM_BUCKETS; i++) {
        struct kb_histogram h = {0};
        kb_histogram_add(&h, kb_histogram_bound_us(i));
        kb_histogram_add(&h, kb_histogram_bound_us(i) + 1);
        ck_assert_uint_eq(h.counts[i], 1);
        ck_assert_uint_eq(h.counts[i + 1], 1);
    }
}
END_TEST

static Kvorum__StatusEvent event(const char *kind, uint64_t age_ms, uint32_t count)
{
    return (Kvorum__StatusEvent){
        .kind = kc_str(kind), .has_node_id = true, .node_id = 1, .age_ms = age_ms, .count = count};
}

START_TEST(timeline__merges_the_nodes_events)
{
    Kvorum__StatusEvent e[] = {
        event("link_lost", 9000, 0), event("fenced", 8900, 0),     event("isr_left", 8900, 5),
        event("unfenced", 7000, 0),  event("isr_joined", 6900, 2), event("isr_joined", 6500, 3),
        event("link_lost", 3000, 0), event("fenced", 2900, 0),     event("isr_left", 2900, 5),
        event("unfenced", 1000, 0),  event("isr_joined", 900, 2),
    };
    Kvorum__StatusEvent *list[11];
    for (size_t i = 0; i < 11; i++)
        list[i] = &e[i];
    const Kvorum__StatusResponse old = {.node_id = 2, .events = list, .n_events = 11};
    const Kvorum__StatusResponse restarted = {.node_id = 3, .events = list + 6, .n_events = 5};
    struct cli_node nodes[] = {{.id = 1, .in_isr = 2, .assigned = 5},
                               {.id = 2, .status = &old},
                               {.id = 3, .status = &restarted}};
    const struct cli_cluster c = {.nodes = nodes, .nodes_count = 3, .best = &restarted};
    json_t *timeline = cli_timeline_json(&c);
    int returned_ms = 0;
    int in_sync_ms = 0;
    ck_assert_int_eq(json_unpack(timeline, "[{s:i, s:n}, {s:i}!]", "returned_ms", &returned_ms,
                                 "in_sync_ms", "in_sync_ms", &in_sync_ms),
                     0);
    ck_assert_int_eq(returned_ms, 2000);
    ck_assert_int_eq(in_sync_ms, 2500);
    json_decref(timeline);
}
END_TEST

UNIT_MAIN("http", host__only_addresses_and_own_names, origin__scheme_host_and_port_must_match,
          parse__credentials_and_parameters, page__short_ranges_leave_their_share,
          label__stays_one_valid_value, histogram__bounds_are_inclusive,
          timeline__merges_the_nodes_events)
