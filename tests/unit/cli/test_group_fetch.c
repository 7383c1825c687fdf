/* A coordinator responds about several groups in another order than that of the request, as Kafka
 * does, and leaves one out. It has none of the newer group APIs. */
#include <arpa/inet.h>
#include <errno.h>
#include <pthread.h>
#include <unistd.h>

#include "broker/admin/report/group.h"
#include "tests/unit/unit.h"

static void write_body(struct kw_writer *w, const struct kw_request_header *h)
{
    struct kw_api_versions_response_api_key keys[] = {{KW_API_DESCRIBE_GROUPS, 0, 5},
                                                      {KW_API_OFFSET_FETCH, 1, 8}};
    struct kw_describe_groups_response_group described[] = {
        {.group_id = KW_STR("gone"), .group_state = KW_STR("Dead")},
        {.group_id = KW_STR("b"), .group_state = KW_STR("Empty")},
        {.group_id = KW_STR("a"), .group_state = KW_STR("Stable")}};
    struct kw_offset_fetch_response_group_topic_partition partition = {.committed_offset = 7};
    struct kw_offset_fetch_response_group_topic topic = {
        .name = KW_STR("t"), .partitions = &partition, .partitions_count = 1};
    struct kw_offset_fetch_response_group offsets[] = {
        {.group_id = KW_STR("b"), .topics = &topic, .topics_count = 1},
        {.group_id = KW_STR("gone")},
        {.group_id = KW_STR("a")}};
    struct kw_api_versions_response versions = {.api_keys = keys, .api_keys_count = 2};
    struct kw_describe_groups_response groups = {.groups = described, .groups_count = 3};
    struct kw_offset_fetch_response fetched = {.groups = offsets, .groups_count = 3};
    for (size_t i = 0; i < 3; i++)
        described[i].protocol_type = described[i].protocol_data = KW_STR("");
    if (h->api_key == KW_API_API_VERSIONS)
        kw_api_versions_response_write(w, h->api_version, &versions);
    else if (h->api_key == KW_API_DESCRIBE_GROUPS)
        kw_describe_groups_response_write(w, h->api_version, &groups);
    else
        kw_offset_fetch_response_write(w, h->api_version, &fetched);
}

static void serve(int fd)
{
    uint8_t request[512];
    while (recv(fd, request, 4, MSG_WAITALL) == 4) {
        struct kw_request_header h;
        struct kw_reader rd;
        struct kw_writer w;
        struct kb_chain frame = {0};
        size_t size = kb_get_be32(request);
        ck_assert_uint_le(size, sizeof(request));
        ck_assert_int_eq(recv(fd, request, size, MSG_WAITALL), (ssize_t)size);
        kw_reader_init(&rd, request, size);
        ck_assert_int_ge(kw_request_header_read(&rd, &h), 0);
        kw_writer_init(&w, &frame);
        kw_frame_begin(&w);
        kw_response_header_write(&w, h.api_key, h.api_version, h.correlation_id);
        write_body(&w, &h);
        kw_frame_end(&w);
        ck_assert_int_eq(kw_writer_finish(&w), 0);
        for (size_t i = 0; i < frame.count; i++)
            (void)send(fd, frame.slices[i].block->data + frame.slices[i].position,
                       frame.slices[i].size, MSG_NOSIGNAL);
        kb_chain_release(&frame);
    }
    (void)close(fd);
}

static void *accept_all(void *listener)
{
    for (int fd = 0; (fd = accept(*(int *)listener, NULL, NULL)) >= 0;)
        serve(fd);
    return NULL;
}

static int fetch_and_check(struct cli_client *c, struct kb_arena *arena)
{
    static const char *const ids[] = {"a", "b", "omitted", "gone"};
    struct cli_group *g = kb_new_array(struct cli_group, 4);
    for (size_t i = 0; i < 4; i++)
        g[i] = (struct cli_group){.id = kw_str_of(ids[i]), .coordinator = CLI_ANY_NODE};
    /* On a busy machine, the first attempt to connect can time out. */
    struct cli_request probe = {.node_id = CLI_ANY_NODE, .api_key = KW_API_DESCRIBE_GROUPS};
    do {
        cli_client_prepare(c, &probe, 1);
    } while (probe.result != 0 && cli_client_pause(c));
    cli_groups_fetch(c, arena, g, 4, false);
    ck_assert(g[0].result == 0 && kw_str_is(g[0].about->group_state, "Stable") && g[0].count == 0);
    ck_assert(g[1].result == 0 && kw_str_is(g[1].about->group_state, "Empty") && g[1].count == 1);
    ck_assert_int_eq(g[1].rows[0].committed, 7);
    ck_assert_int_eq(g[2].result, -EPROTO);
    ck_assert(g[3].result == 0 && g[3].about == NULL);
    (void)cli_groups_free(g, 4);
    return CLI_OK;
}

START_TEST(groups_fetch__matches_responses_by_id)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(a);
    char address[32];
    pthread_t server;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(listener, (struct sockaddr *)&a, size), 0);
    ck_assert_int_eq(listen(listener, 8), 0);
    ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&a, &size), 0);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", ntohs(a.sin_port));
    ck_assert_int_eq(pthread_create(&server, NULL, accept_all, &listener), 0);
    const struct cli_args args = {.bootstrap = address, .timeout_ms = 60000};
    ck_assert_int_eq(cli_with_client(&args, fetch_and_check), CLI_OK);
    ck_assert_int_eq(shutdown(listener, SHUT_RDWR), 0);
    ck_assert_int_eq(pthread_join(server, NULL), 0);
    (void)close(listener);
}
END_TEST

UNIT_MAIN("cli_group_fetch", groups_fetch__matches_responses_by_id)
