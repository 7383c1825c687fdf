/* What only network threads can get wrong. The other programs here also run with threads, through
 * KVORUM_TEST_THREADS. */
#include <event2/event.h>
#include <poll.h>
#include <pthread.h>

#include "broker/server/base/timer.h"
#include "broker/server/base/wakeup.h"
#include "broker/server/net/relay_private.h"
#include "tests/unit/server/service.h"

enum { PATIENCE_MS = 3000 }; /* below the period of the loop's own timer */

static struct world world;
static struct service service;
static int client;

/* The plaintext transport, watched. */
static struct srv_transport transport;
static pthread_t state_thread;
static _Atomic size_t bytes_on_loop, bytes_on_threads;
static _Atomic bool hold_read, read_held, saw_end;
static _Atomic pid_t last_writer;
static struct kb_file *truncated;

static ssize_t counted(ssize_t n)
{
    if (n > 0)
        *(pthread_equal(pthread_self(), state_thread) ? &bytes_on_loop
                                                      : &bytes_on_threads) += (size_t)n;
    return n;
}

static ssize_t watched_read(struct srv_stream *s, const struct iovec *iov, int count)
{
    for (; hold_read; (void)usleep(1000))
        read_held = true;
    ssize_t n = srv_transport_plaintext.read(s, iov, count);
    saw_end = n == SRV_IO_CLOSED;
    return counted(n);
}

static ssize_t watched_write(struct srv_stream *s, const struct iovec *iov, int count)
{
    last_writer = gettid();
    return counted(srv_transport_plaintext.write(s, iov, count));
}

/* Acts as if the socket took everything while the state loop truncated the file. */
static ssize_t overtaken_sendfile(struct srv_stream *s, int fd, uint64_t position, size_t size)
{
    kb_file_bump(truncated);
    return (ssize_t)size;
}

static void start_threads(const struct kb_conn_options *options, unsigned count)
{
    transport = srv_transport_plaintext;
    transport.read = watched_read;
    transport.write = watched_write;
    transport.sendfile = overtaken_sendfile;
    state_thread = pthread_self();
    bytes_on_loop = bytes_on_threads = 0;
    saw_end = false;
    world_open(&world, &(struct srv_env_options){
                           .network_threads = count, .conns_max = count, .transport = &transport});
    service_open(&service, &world, options);
    client = client_open(&service);
    WORLD_UNTIL(&world, service.last != NULL);
}

static void start(const struct kb_conn_options *options)
{
    start_threads(options, 1);
}

static void finish(void)
{
    (void)close(client);
    service_close(&service);
    world_close(&world);
}

static void request(const char *text)
{
    uint8_t frame[64];
    client_write(&service, client, frame, make_frame(frame, text));
}

static void expect(const char *text)
{
    char frame[64] = "";
    (void)client_read(&service, client, frame, 4 + strlen(text));
    ck_assert_str_eq(frame + 4, text);
}

START_TEST(wakeup__is_never_lost_and_is_free_while_awake)
{
    struct event_base *loop = event_base_new();
    struct srv_wakeup w;
    ck_assert_int_eq(event_base_priority_init(loop, SRV_PRIORITIES), 0);
    ck_assert_int_eq(srv_wakeup_init(&w, loop, NULL, NULL), 0);
    struct pollfd signalled = {.fd = w.fd, .events = POLLIN};
    srv_wakeup_signal(&w);
    ck_assert(!srv_wakeup_may_sleep(&w));
    ck_assert_int_eq(poll(&signalled, 1, 0), 0);
    srv_wakeup_clear(&w);
    ck_assert(srv_wakeup_may_sleep(&w));
    srv_wakeup_signal(&w);
    ck_assert_int_eq(poll(&signalled, 1, 0), 1);
    srv_wakeup_release(&w);
    event_base_free(loop);
}
END_TEST

START_TEST(control__stays_on_the_loop_until_it_is_bulk)
{
    start(&(struct kb_conn_options){.frame_bytes_max = 100, .control = true});
    request("ping");
    expect("ping");
    ck_assert_uint_eq(bytes_on_loop, 16);
    service.last->bulk = true;
    send_frame(service.last, "hello", 5);
    expect("hello");
    request("records");
    expect("records");
    ck_assert_uint_eq(bytes_on_loop, 16);
    finish();
}
END_TEST

START_TEST(pause__keeps_the_order_of_frames_and_of_the_end)
{
    static const char *const texts[] = {"1st", "2nd", "3rd", "4th"};
    start(&plain);
    kb_conn_pause(service.last);
    for (size_t i = 0; i < 4; i++) {
        request(texts[i]);
        WORLD_UNTIL(&world, bytes_on_threads == 7 * (i + 1));
        rounds(&service, 10);
    }
    ck_assert_int_eq(shutdown(client, SHUT_WR), 0);
    WORLD_UNTIL(&world, saw_end);
    rounds(&service, 100);
    ck_assert_uint_eq(service.n_frames + service.n_closed, 0);
    kb_conn_resume(service.last);
    for (size_t i = 0; i < 4; i++)
        expect(texts[i]);
    until_closed(&service, 1);
    ck_assert_uint_eq(bytes_on_loop, 0);
    finish();
}
END_TEST

START_TEST(pause__bounds_the_read_ahead)
{
    enum { FRAME_BYTES = 4096, FRAMES = 1024, TOTAL = FRAME_BYTES * FRAMES };
    static uint8_t out[TOTAL];
    size_t sent = 0;
    for (size_t i = 0; i < FRAMES; i++)
        kb_put_be32(out + i * FRAME_BYTES, FRAME_BYTES - 4);
    start(&plain);
    service.echo = false;
    kb_conn_pause(service.last);
    for (int i = 0; i < 200; i++) {
        ssize_t n = send(client, out + sent, TOTAL - sent, 0);
        sent += n > 0 ? (size_t)n : 0;
        rounds(&service, 1);
    }
    ck_assert_uint_le(bytes_on_threads, 600000);
    kb_conn_resume(service.last);
    client_write(&service, client, out + sent, TOTAL - sent);
    until_frames(&service, FRAMES);
    finish();
}
END_TEST

/* Keeps the connection's thread inside a read until hold_read is cleared. */
static void hold_thread(void)
{
    read_held = false;
    hold_read = true;
    client_write(&service, client, "", 1);
    WORLD_UNTIL(&world, read_held);
}

static void *release_thread_later(void *arg)
{
    (void)usleep(100000);
    hold_read = false;
    return NULL;
}

START_TEST(send__wakes_an_idle_loop_to_release_the_output)
{
    pthread_t helper;
    start(&plain);
    hold_thread();
    send_frame(service.last, "news", 4);
    ck_assert_int_eq(pthread_create(&helper, NULL, release_thread_later, NULL), 0);
    uint64_t began_ms = kb_env_now_ms(world.env);
    while (kb_conn_queued_bytes(service.last) > 0) {
        srv_env_round(world.srv, PATIENCE_MS);
        ck_assert_uint_lt(kb_env_now_ms(world.env) - began_ms, PATIENCE_MS);
    }
    (void)pthread_join(helper, NULL);
    finish();
}
END_TEST

START_TEST(close__does_not_drop_the_output_of_earlier_rounds)
{
    start(&plain);
    hold_thread();
    send_frame(service.last, "goodbye", 7);
    rounds(&service, 1);
    kb_conn_close(service.last);
    rounds(&service, 1);
    hold_read = false;
    expect("goodbye");
    until_closed(&service, 1);
    finish();
}
END_TEST

START_TEST(range__truncated_during_sendfile_is_never_completed)
{
    enum { SIZE = 300000 };
    struct kb_chain chain = {0};
    start(&plain);
    char *path = world_file(&world, "segment", SIZE);
    truncated = kb_file_new(world.env, 0, path);
    kb_chain_add_file(&chain, truncated, 0, SIZE);
    kb_conn_send(service.last, &chain);
    until_closed(&service, 1);
    ck_assert_int_eq(service.reason, KB_CLOSE_STALE_RANGE);
    ck_assert_uint_eq(bytes_on_threads, 0);
    truncated = kb_file_unref(truncated);
    (void)kb_free(path);
    finish();
}
END_TEST

static bool displace_newest(void *arg, size_t conns_max, const char *host)
{
    kb_conn_close(service.last);
    return true;
}

START_TEST(accept__waits_for_the_descriptors_of_displaced_connections)
{
    enum { COUNT = 50 };
    int fds[COUNT];
    start(&(struct kb_conn_options){.on_full = displace_newest});
    hold_thread();
    for (int i = 0; i < COUNT; i++)
        fds[i] = client_open(&service);
    rounds(&service, 30);
    ck_assert_uint_lt(service.n_accepted, 10);
    hold_read = false;
    until_closed(&service, COUNT);
    for (int i = 0; i < COUNT; i++)
        (void)close(fds[i]);
    finish();
}
END_TEST

/* Sends two frames in a row, and returns the thread that has echoed them. */
static pid_t echo(int fd, size_t size)
{
    static uint8_t out[2 * 100000];
    static uint8_t in[sizeof(out)];
    static uint64_t position;
    for (size_t i = 0; i < 2 * size; i++)
        out[i] = world_byte(position++);
    for (size_t i = 0; i < 2; i++) {
        kb_put_be32(out + i * size, (uint32_t)size - 4);
        client_write(&service, fd, out + i * size, size);
        rounds(&service, 1);
    }
    (void)client_read(&service, fd, in, 2 * size);
    ck_assert_mem_eq(in, out, 2 * size);
    return last_writer;
}

START_TEST(placement__small_messages_share_a_thread_and_large_ones_do_not)
{
    start_threads(&plain, 2);
    pid_t home = echo(client, 20); /* links are spread from the last thread */
    int other = client_open(&service);
    pid_t shared = echo(other, 20);
    ck_assert_int_ne(home, shared);
    for (int i = 0; i < 3; i++) {
        WORLD_UNTIL(&world, echo(client, 20) == shared);
        WORLD_UNTIL(&world, echo(client, 100000) == home);
    }
    ck_assert_uint_eq(service.n_closed, 0);
    (void)close(other);
    finish();
}
END_TEST

START_TEST(placement__shares_more_threads_under_load)
{
    ck_assert_uint_eq(srv_net_threads_needed(1, 6, 49), 1);
    ck_assert_uint_eq(srv_net_threads_needed(1, 6, 50), 2);
    ck_assert_uint_eq(srv_net_threads_needed(4, 6, 90), 6);
    ck_assert_uint_eq(srv_net_threads_needed(6, 6, 25), 6);
    ck_assert_uint_eq(srv_net_threads_needed(6, 6, 10), 3);
    ck_assert_uint_eq(srv_net_threads_needed(1, 6, 0), 1);
}
END_TEST

UNIT_MAIN("env_threads", placement__small_messages_share_a_thread_and_large_ones_do_not,
          placement__shares_more_threads_under_load,
          accept__waits_for_the_descriptors_of_displaced_connections,
          wakeup__is_never_lost_and_is_free_while_awake,
          control__stays_on_the_loop_until_it_is_bulk,
          pause__keeps_the_order_of_frames_and_of_the_end, pause__bounds_the_read_ahead,
          send__wakes_an_idle_loop_to_release_the_output,
          close__does_not_drop_the_output_of_earlier_rounds,
          range__truncated_during_sendfile_is_never_completed)
