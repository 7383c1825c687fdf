/* The parts of the console and the metrics that need no cluster. */
#include "broker/admin/report/timeline.h"
#include "broker/http/listener/guard.h"
#include "broker/http/query/exposition.h"
#include "broker/admin/search/match.h"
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

START_TEST(narrow__only_shrinks_ranges)
{
    struct http_range r[] = {{.partition = 0, .end = 100},
                             {.partition = 7, .begin = 5, .end = 100}};
    ck_assert(http_page_narrow(r, 2, "0:98,7:1,9:50", false));
    ck_assert(http_page_narrow(r, 2, "0:500", true));
    ck_assert(!http_page_narrow(r, 2, "0:99999999999999999999", true));
    ck_assert(!http_page_narrow(r, 2, "0", true));
    ck_assert_int_eq(r[1].begin, 5);
    ck_assert_int_eq(r[0].begin, 98);
    ck_assert_int_eq(r[0].end, 100);
}
END_TEST

static void expect_selection(const char *list, int count, const char *formatted)
{
    struct http_range r[10];
    ck_assert_int_eq(http_page_select(list, 10, r), count);
    char *text = count > 0 ? http_page_format(r, (size_t)count) : NULL;
    ck_assert_pstr_eq(text, formatted);
    (void)kb_free(text);
}

START_TEST(select__keeps_the_order_and_drops_repeats)
{
    const char *bad[] = {"", "1,", "-1", "3-2", "1:5", "1:5:4", "1-2:3:4", "1 2", NULL};
    expect_selection(NULL, 10, "0-9");
    expect_selection(" 7 , 0 - 2,1,3 ", 5, "7,0-3");
    expect_selection("9:120:900,1:5:5,2,3", 4, "9:120:900,2-3");
    expect_selection("1:5:5", 1, NULL);
    expect_selection("0-10", -KB_ELIMIT, NULL);
    for (size_t i = 0; bad[i] != NULL; i++)
        expect_selection(bad[i], -KB_EINVAL, NULL);
}
END_TEST

static bool finds(const char *text, const char *where, const char *how, const struct kw_record *r)
{
    const char *error = NULL;
    struct cli_match *m = cli_match_new(text, where, how, &error);
    ck_assert_pstr_eq(error, NULL);
    bool found = cli_match_record(m, r);
    (void)cli_match_free(m);
    return found;
}

START_TEST(match__json_escapes)
{
    static const struct {
        const char *value, *text, *how;
        bool found;
    } cases[] = {
        {"\"Zo\\u00eb\"", "Zoë", "contains", true},
        {"\"Zo\\u00CB\"", "zoë", "ignore-case", true},
        {"Zo\\u00eb", "Zoë", "equals", true},
        {"Zo\\u00eb", "Zo\\u00eb", "contains", true},
        {"Zo\\u00eb", "c3 ab", "hex", false},
        {"Zo\\\\u00eb", "Zoë", "contains", false},
        {"a\\/b \\\"c\\\" \\u20ac", "a/b \"c\" €", "equals", true},
        {"\\ud83d\\ude00", "😀", "contains", true},
        {"\\ud83d\\u0041\\x\\u00", "\\ud83dA\\x\\u00", "equals", true},
        {"\\u0041\\", "A\\", "equals", true},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct kw_record r = {.value = kw_bytes_of(cases[i].value, strlen(cases[i].value))};
        ck_assert_msg(finds(cases[i].text, NULL, cases[i].how, &r) == cases[i].found, "%zu", i);
    }
    /* Across the border of a chunk. */
    for (int blanks = 16370; blanks < 16390; blanks++) {
        char *value = kb_asprintf("%*sZO\\u00cb \\u00cb", blanks, "");
        const struct kw_record r = {.value = kw_bytes_of(value, strlen(value))};
        ck_assert(finds("zoë ë", NULL, "ignore-case", &r));
        (void)kb_free(value);
    }
}
END_TEST

START_TEST(match__each_field_and_mode)
{
    static const char headers[] = "\x0aTrace\x06"
                                  "abc\x08null\x01";
    const struct kw_record r = {.key = kw_bytes_of("\xff\xff\xff\xd6", 4),
                                .value = kw_bytes_of("Paid in full", 12),
                                .headers = kw_bytes_of(headers, sizeof(headers) - 1),
                                .header_count = 2};
    const char *error = NULL;
    ck_assert_ptr_null(cli_match_new(NULL, NULL, NULL, &error));
    ck_assert_ptr_nonnull(strstr(error, "the text to search for"));
    ck_assert(finds("-42", "key", "equals", &r));
    ck_assert(!finds("4294967254", "key", NULL, &r));
    ck_assert(finds("FF d6", "key", "hex", &r));
    ck_assert(finds("pAID", "value", "ignore-case", &r));
    ck_assert(!finds("paid", NULL, NULL, &r));
    ck_assert(!finds("Paid", "value", "equals", &r));
    ck_assert(!finds("Paid", "header", NULL, &r));
    ck_assert(finds("Trace=abc", "header", "equals", &r));
    ck_assert(!finds("race=ab", "header", "equals", &r));
    ck_assert(finds("CE=A", NULL, "ignore-case", &r));
    ck_assert(finds("null", "header", "equals", &r));
    ck_assert(!finds("Trace=null", "header", NULL, &r));
}
END_TEST

START_TEST(match__ignores_the_case_of_ascii_letters_only)
{
    uint8_t value[11] = {0};
    const struct kw_record r = {.value = kw_bytes_of(value, sizeof(value))};
    for (int sought = 1; sought < 256; sought++) {
        const char text[] = {(char)sought, (char)sought, (char)sought, (char)sought, '\0'};
        int small = sought | 0x20;
        memset(value, sought ^ 0x20, sizeof(value));
        ck_assert(finds(text, NULL, "ignore-case", &r) == (small >= 'a' && small <= 'z'));
    }
}
END_TEST

START_TEST(match__finds_text_across_chunks)
{
    enum { SIZE = 16 << 10 };
    static uint8_t value[SIZE + 8];
    const struct kw_record r = {.value = kw_bytes_of(value, sizeof(value))};
    for (size_t at = SIZE - 8; at + 4 <= sizeof(value); at++) {
        memset(value, 0, sizeof(value));
        kb_put_be32(value + at, 0x41424344);
        ck_assert(finds("abcd", NULL, "ignore-case", &r));
    }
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
          parse__credentials_and_parameters, narrow__only_shrinks_ranges,
          select__keeps_the_order_and_drops_repeats, match__each_field_and_mode,
          match__json_escapes, match__ignores_the_case_of_ascii_letters_only,
          match__finds_text_across_chunks, label__stays_one_valid_value,
          histogram__bounds_are_inclusive, timeline__merges_the_nodes_events)
