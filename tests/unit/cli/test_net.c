/* Connecting to a host of two addresses, the first of which swallows what is sent to it: as IPv6
 * does where packets find no way back. */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/admin/client/calls.h"
#include "proto/cluster/status.pb-c.h"
#include "tests/unit/unit.h"

/* In place of libc's: every name has the addresses 127.0.0.1 and 127.0.0.2, and they are known at
 * once. */
int getaddrinfo_a(int mode, struct gaicb *list[restrict], int count,
                  struct sigevent *restrict event)
{
    (void)mode;
    (void)event;
    ck_assert_int_eq(count, 1);
    struct gaicb *b = list[0];
    ck_assert_int_eq(getaddrinfo("127.0.0.1", b->ar_service, b->ar_request, &b->ar_result), 0);
    ck_assert_int_eq(getaddrinfo("127.0.0.2", b->ar_service, b->ar_request, &b->ar_result->ai_next),
                     0);
    return 0;
}

int gai_error(struct gaicb *request)
{
    (void)request;
    return 0;
}

struct host {
    int silent; /* a listener whose queue is full */
    int filler[3];
    int good;
    uint16_t port;
};

/* -1 if the port is taken at this address. */
static int listen_at(const char *address, uint16_t *port, int queue)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(*port)};
    socklen_t size = sizeof(a);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(inet_pton(AF_INET, address, &a.sin_addr), 1);
    if (bind(fd, (struct sockaddr *)&a, sizeof(a)) < 0) {
        ck_assert_int_eq(errno, EADDRINUSE);
        (void)close(fd);
        return -1;
    }
    ck_assert_int_eq(listen(fd, queue), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&a, &size), 0);
    *port = ntohs(a.sin_port);
    return fd;
}

static void host_open(struct host *h)
{
    /* A port that is free at one address may be in use, or in TIME_WAIT, at the other. */
    for (;;) {
        h->port = 0;
        h->silent = listen_at("127.0.0.1", &h->port, 0);
        ck_assert_int_ge(h->silent, 0);
        h->good = listen_at("127.0.0.2", &h->port, 5);
        if (h->good >= 0)
            break;
        (void)close(h->silent);
    }
    struct sockaddr_in a = {
        .sin_family = AF_INET, .sin_port = htons(h->port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    for (int i = 0; i < 3; i++) {
        h->filler[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        (void)connect(h->filler[i], (struct sockaddr *)&a, sizeof(a));
    }
}

static void host_close(struct host *h)
{
    for (int i = 0; i < 3; i++)
        (void)close(h->filler[i]);
    (void)close(h->silent);
    (void)close(h->good);
}

/* One request, answered with an empty response. */
static void *serve(void *arg)
{
    static const uint8_t empty[8] = {0, 0, 0, 4};
    struct host *h = arg;
    uint8_t request[64];
    int fd = accept(h->good, NULL, NULL);
    ck_assert_int_eq(recv(fd, request, 4, MSG_WAITALL), 4);
    size_t size = kb_get_be32(request);
    ck_assert_uint_le(size, sizeof(request));
    ck_assert_int_eq(recv(fd, request, size, MSG_WAITALL), (ssize_t)size);
    ck_assert_int_eq(send(fd, empty, sizeof(empty), MSG_NOSIGNAL), sizeof(empty));
    (void)close(fd);
    return NULL;
}

START_TEST(calls__leave_time_for_the_next_address)
{
    struct host h;
    struct cli_calls calls = {0};
    Kvorum__StatusRequest request = KVORUM__STATUS_REQUEST__INIT;
    pthread_t server;
    host_open(&h);
    ck_assert_int_eq(pthread_create(&server, NULL, serve, &h), 0);
    struct cli_call *call = cli_calls_add(&calls, "two-addresses.test", h.port, &request.base);
    cli_calls_run(&calls, cli_now_ms() + CLI_NODE_TIMEOUT_MS, NULL, NULL);
    ck_assert_int_eq(call->result, 0);
    ck_assert_int_eq(pthread_join(server, NULL), 0);
    cli_calls_release(&calls);
    host_close(&h);
}
END_TEST

struct client {
    struct cli_loop loop;
    int result;
};

static void on_open(void *arg)
{
    struct client *c = arg;
    c->loop.stop = true;
}

static void on_close(void *arg, int result)
{
    struct client *c = arg;
    c->result = result;
    c->loop.stop = true;
}

START_TEST(conn__leaves_time_for_the_next_address)
{
    static const struct cli_conn_handler handler = {.on_open = on_open, .on_close = on_close};
    struct host h;
    struct client c = {0};
    host_open(&h);
    cli_loop_init(&c.loop);
    struct cli_conn *conn = cli_conn_new(&c.loop, "two-addresses.test", h.port, CLI_NODE_TIMEOUT_MS,
                                         &handler, &c);
    cli_loop_run(&c.loop);
    ck_assert_int_eq(c.result, 0);
    (void)cli_conn_free(conn);
    cli_loop_release(&c.loop);
    host_close(&h);
}
END_TEST

UNIT_MAIN("cli_net", calls__leave_time_for_the_next_address, conn__leaves_time_for_the_next_address)
