/* Any bytes as an HTTP header, a query string, a list of offsets and a metric label. */
#include "broker/http/listener/guard.h"
#include "broker/http/query/exposition.h"
#include "broker/http/query/page.h"
#include "proto/base/assert.h"
#include "tests/fuzz/input.h"

static void check_origin(const char *text)
{
    static const struct srv_config config = {0};
    (void)http_host_allowed(&config, text);
    if (http_origin_allowed(&config, NULL, "node:8080", text))
        KB_ASSERT(strcasestr(text, "node") != NULL);
}

static void check_offsets(const char *text)
{
    struct http_range r = {.begin = 10, .end = 1000};
    (void)http_page_narrow(&r, 1, text, strlen(text) % 2 == 0);
    KB_ASSERT(r.begin >= 10);
    KB_ASSERT(r.begin <= r.end);
    KB_ASSERT(r.end <= 1000);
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = kb_strndup((const char *)data, size);
    json_decref(http_parse_authorization(text));
    json_decref(http_parse_params(text));
    check_origin(text);
    check_offsets(text);
    check_label((struct kw_str){.data = text, .size = (int32_t)size});
    (void)kb_free(text);
    return 0;
}
