/* A controller-only node has no bucket, and its defaults for topics and groups are not the
 * brokers'. So its console sends Kafka requests to the brokers. */
#include "broker/http/query/private.h"

int http_find_brokers(const struct cli_args *args, struct kb_buf *ret)
{
    struct cli_client c;
    struct cli_request asked = {.node_id = CLI_ANY_NODE, .api_key = KW_API_METADATA};
    int r = cli_client_init(&c, args);
    if (r == CLI_OK)
        asked.result = cli_client_refresh(&c, NULL, 0);
    if (asked.result < 0)
        r = cli_client_fail(&c, "cannot find the brokers", &asked);
    for (int32_t i = 0; r == CLI_OK && i < c.metadata->brokers_count; i++) {
        const struct kw_metadata_response_broker *b = &c.metadata->brokers[i];
        bool ipv6 = b->host.size > 0 && memchr(b->host.data, ':', (size_t)b->host.size) != NULL;
        kb_buf_printf(ret, "%s%s%.*s%s:%d", i > 0 ? "," : "", ipv6 ? "[" : "", CLI_STR(b->host),
                      ipv6 ? "]" : "", b->port);
    }
    if (ret->size > 0)
        kb_buf_append(ret, "", 1);
    cli_client_release(&c);
    return r;
}
