/* Any bytes as an HTTP header, a query string, a change, a list of offsets or of partitions, a
 * search text, a metric label and a request to the schema registry. */
#include "broker/http/listener/guard.h"
#include "broker/http/query/change.h"
#include "broker/http/query/exposition.h"
#include "broker/admin/search/fields.h"
#include "broker/admin/search/match.h"
#include "broker/http/query/page.h"
#include "broker/http/registry/input.h"
#include "broker/http/registry/registry.h"
#include "proto/base/assert.h"
#include "proto/sasl/jwt.h"
#include "tests/fuzz/input.h"

static void check_origin(const char *text)
{
    static const struct srv_config config = {0};
    (void)http_host_allowed(&config, text);
    if (http_origin_allowed(&config, NULL, "node:8080", text))
        KB_ASSERT(strcasestr(text, "node") != NULL);
}

/* Whatever is accepted: only known options precede "--", a plan never has --yes, and the log line
 * keeps its three quoted values. */
static void check_change(const uint8_t *data, size_t size)
{
    char *why = NULL;
    json_t *change = http_change_parse((const char *)data, size, &why);
    KB_ASSERT((change == NULL) == (why != NULL));
    (void)kb_free(why);
    for (int plan = 0; change != NULL && plan < 2; plan++) {
        json_t *words = http_change_words(change, plan);
        size_t operands = json_array_size(json_object_get(change, "operands"));
        for (size_t i = 0; i + operands < json_array_size(words); i++) {
            const char *word = json_string_value(json_array_get(words, i));
            KB_ASSERT((strcmp(word, "--") == 0) == (i + operands + 1 == json_array_size(words)));
            KB_ASSERT(i < 2 || strncmp(word, "--", 2) == 0);
            KB_ASSERT(!plan || strcmp(word, "--yes") != 0);
        }
        json_decref(words);
    }
    char *summary = change != NULL ? http_change_summary(change) : NULL;
    size_t quotes = 0;
    for (const char *at = summary; at != NULL && *at != '\0'; at++) {
        KB_ASSERT(*at >= ' ' && *at <= '~');
        quotes += *at == '"';
    }
    KB_ASSERT(summary == NULL || quotes == 6);
    (void)kb_free(summary);
    json_decref(change);
}

static void check_login(const char *text)
{
    json_t *login = http_parse_authorization(text);
    (void)kb_free(http_login_user(login, &(struct ks_jwt_policy){0}));
    json_decref(login);
}

static void check_offsets(const char *text)
{
    struct http_range r = {.begin = 10, .end = 1000};
    (void)http_page_narrow(&r, 1, text, strlen(text) % 2 == 0);
    KB_ASSERT(r.begin >= 10);
    KB_ASSERT(r.begin <= r.end);
    KB_ASSERT(r.end <= 1000);
}

/* What a search returns as `next` must select the same ranges again. */
static void check_partitions(const char *text)
{
    enum { PARTITIONS = 16 };
    struct http_range first[PARTITIONS];
    struct http_range second[PARTITIONS];
    int count = http_page_select(text, PARTITIONS, first);
    char *list = count > 0 ? http_page_format(first, (size_t)count) : NULL;
    int again = list != NULL ? http_page_select(list, PARTITIONS, second) : 0;
    int k = 0;
    for (int i = 0; i < count; i++) {
        if (http_range_is_empty(&first[i]))
            continue;
        KB_ASSERT(k < again);
        KB_ASSERT(second[k].partition == first[i].partition);
        KB_ASSERT(second[k].begin == first[i].begin);
        KB_ASSERT(second[k].end == first[i].end);
        k++;
    }
    KB_ASSERT(k == again);
    (void)kb_free(list);
}

/* The first line is the search text. The whole input is a record's key, value and headers. */
static void check_search(const char *text, struct kw_bytes bytes)
{
    static const char *const hows[] = {"contains", "ignore-case", "equals", "hex"};
    const struct kw_record record = {
        .key = bytes, .value = bytes, .headers = bytes, .header_count = 3};
    char *sought = kb_strndup(text, strcspn(text, "\n"));
    for (size_t i = 0; i < sizeof(hows) / sizeof(hows[0]); i++) {
        const char *error = NULL;
        struct cli_match *any = cli_match_new(sought, NULL, hows[i], &error);
        struct cli_match *header = cli_match_new(sought, "header", hows[i], &error);
        KB_ASSERT((any == NULL) == (error != NULL));
        if (any != NULL && !cli_match_record(any, &record))
            KB_ASSERT(i >= 2);
        if (header != NULL)
            (void)cli_match_record(header, &record);
        (void)cli_match_free(any);
        (void)cli_match_free(header);
    }
    (void)kb_free(sought);
}

/* The first line has conditions, and the rest is a value. */
static void check_fields(const char *text)
{
    char *conditions = kb_strndup(text, strcspn(text, "\n"));
    json_t *value = json_loads(text + strlen(conditions), JSON_ALLOW_NUL, NULL);
    const char *error = NULL;
    struct cli_fields *f = cli_fields_new(conditions, &error);
    KB_ASSERT((f == NULL) == (error != NULL));
    if (f != NULL && cli_fields_match(f, value))
        KB_ASSERT(value != NULL);
    (void)cli_fields_free(f);
    json_decref(value);
    (void)kb_free(conditions);
}

/* Prometheus's escapes are a subset of JSON's, so the value must be exactly one JSON string. */
static void check_label(struct kw_str value)
{
    char *label = http_metric_label("a", value);
    json_t *parsed = json_loads(label + 2, JSON_DECODE_ANY, NULL);
    KB_ASSERT(json_is_string(parsed));
    json_decref(parsed);
    (void)kb_free(label);
}

static void check_registry(const char *text)
{
    static const char pattern[] = "/subjects/S/versions/V";
    struct kb_arena arena;
    struct cli_registry r = {.arena = &arena};
    struct http_rest q = {.registry = &r};
    struct cli_candidate c;
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    cli_candidate_init(&c);
    if (http_rest_matches(pattern, text) && http_rest_read_path(&q, pattern, text)) {
        KB_ASSERT(*q.subject != '\0');
        KB_ASSERT(q.version != 0); /* which would delete the whole subject */
    }
    const struct http_registry_request request = {.method = "GET", .path = text};
    struct http_registry_basis basis = http_registry_basis(&request, &arena);
    KB_ASSERT((basis.constant != NULL) + (basis.id != 0) + (basis.subject != NULL) <= 1);
    struct kb_uuid guid;
    char again[KC_GUID_TEXT_SIZE];
    if (kc_guid_parse(text, &guid)) {
        kc_guid_format(&guid, again);
        KB_ASSERT(strcasecmp(text, again) == 0);
    }
    r.code = 0;
    bool valid = http_rest_read_body(&q, text) && http_rest_read_schema(&q, &c);
    KB_ASSERT(valid == (r.code == 0));
    cli_candidate_release(&c);
    json_decref(q.body);
    kb_arena_release(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = kb_strndup((const char *)data, size);
    check_login(text);
    check_registry(text);
    check_change(data, size);
    json_decref(http_parse_params(text));
    check_origin(text);
    check_offsets(text);
    check_partitions(text);
    check_fields(text);
    check_search(text, kw_bytes_of(data, size));
    check_label((struct kw_str){.data = text, .size = (int32_t)size});
    (void)kb_free(text);
    return 0;
}
