/* Frames over real loopback sockets: a plain blocking client socket of the test talks to a listener
 * of the environment, whose connections echo, pause or are closed. */
#include <stdio.h>

#include "tests/unit/server/service.h"

START_TEST(frame__cut_at_every_byte_arrives_whole)
{
    struct world w;
    struct service s;
    uint8_t out[64];
    uint8_t in[64];
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    int fd = client_open(&s);
    size_t size = make_frame(out, "first frame");
    size += make_frame(out + size, "");
    size += make_frame(out + size, "the second one");
    for (size_t cut = 0; cut <= size; cut++) {
        client_write(&s, fd, out, cut);
        rounds(&s, 2);
        client_write(&s, fd, out + cut, size - cut);
        ck_assert_uint_eq(client_read(&s, fd, in, size), size);
        ck_assert_mem_eq(in, out, size);
    }
    ck_assert_uint_eq(s.n_frames, 3 * (size + 1));
    (void)close(fd);
    until_closed(&s, 1);
    ck_assert_int_eq(s.reason, KB_CLOSE_PEER);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(frame__tells_how_much_of_it_has_come)
{
    struct world w;
    struct service s;
    uint8_t out[64];
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    int fd = client_open(&s);
    size_t size = make_frame(out, "in two parts");
    client_write(&s, fd, out, 9);
    uint64_t end_ms = kb_env_now_ms(w.env) + 10000;
    uint32_t announced = 0;
    while (s.last == NULL || kb_conn_partial_frame(s.last, &announced).size != 5) {
        ck_assert_uint_lt(kb_env_now_ms(w.env), end_ms);
        srv_env_round(w.srv, 10);
    }
    ck_assert_mem_eq(kb_conn_partial_frame(s.last, &announced).data, "in tw", 5);
    ck_assert_uint_eq(announced, size - 4);
    client_write(&s, fd, out + 9, size - 9);
    until_frames(&s, 1);
    ck_assert_uint_eq(kb_conn_partial_frame(s.last, &announced).size, 0);
    (void)close(fd);
    until_closed(&s, 1);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(frame__size_out_of_bounds_closes_only_that_connection)
{
    static const uint32_t sizes[] = {(1u << 20) + 1, 0x7fffffff, 0x80000000, 0xffffffff};
    struct world w;
    struct service s;
    uint8_t buffer[64];
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    int good = client_open(&s);
    for (size_t i = 0; i < 4; i++) {
        int fd = client_open(&s);
        kb_put_be32(buffer, sizes[i]);
        client_write(&s, fd, buffer, 4);
        ck_assert_uint_eq(client_read(&s, fd, buffer, 1), 0);
        until_closed(&s, i + 1);
        ck_assert_int_eq(s.reason, KB_CLOSE_BAD_FRAME);
        (void)close(fd);
    }
    client_write(&s, good, buffer, make_frame(buffer, "alive"));
    ck_assert_uint_eq(client_read(&s, good, buffer, 9), 9);
    (void)close(good);
    until_closed(&s, 5);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(frame__largest_and_many_small_ones_are_echoed)
{
    struct world w;
    struct service s;
    size_t size = (1 << 20) + 4;
    uint8_t *out = kb_alloc(size);
    uint8_t *in = kb_alloc(size);
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    int fd = client_open(&s);
    for (size_t i = 4; i < size; i++)
        out[i] = world_byte(i);
    kb_put_be32(out, 1 << 20);
    client_write(&s, fd, out, size);
    ck_assert_uint_eq(client_read(&s, fd, in, size), size);
    ck_assert_mem_eq(in, out, size);
    size_t total = 0;
    for (int i = 0; total < size - 64; i++) {
        char text[32];
        (void)snprintf(text, sizeof(text), "number %d", i);
        total += make_frame(out + total, text);
    }
    client_write(&s, fd, out, total);
    ck_assert_uint_eq(client_read(&s, fd, in, total), total);
    ck_assert_mem_eq(in, out, total);
    (void)close(fd);
    until_closed(&s, 1);
    (void)kb_free(out);
    (void)kb_free(in);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(pause__delivers_one_request_at_a_time_and_keeps_order)
{
    struct world w;
    struct service s;
    uint8_t out[512];
    uint8_t in[512];
    size_t size = 0;
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    s.pause = true;
    int fd = client_open(&s);
    for (int i = 0; i < 20; i++) {
        char text[32];
        (void)snprintf(text, sizeof(text), "request %d", i);
        size += make_frame(out + size, text);
    }
    client_write(&s, fd, out, size);
    for (size_t i = 1; i <= 20; i++) {
        until_frames(&s, i);
        rounds(&s, 3);
        ck_assert_uint_eq(s.n_frames, i);
        kb_conn_resume(s.last);
    }
    ck_assert_uint_eq(client_read(&s, fd, in, size), size);
    ck_assert_mem_eq(in, out, size);
    /* Pipelined requests before the end of the stream are not lost by a pause. */
    size = make_frame(out, "one");
    size += make_frame(out + size, "two");
    client_write(&s, fd, out, size);
    (void)close(fd);
    until_frames(&s, 21);
    rounds(&s, 5);
    kb_conn_resume(s.last);
    until_frames(&s, 22);
    s.pause = false;
    if (s.last != NULL)
        kb_conn_resume(s.last);
    until_closed(&s, 1);
    ck_assert_int_eq(s.reason, KB_CLOSE_PEER);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(pause__notices_a_peer_that_leaves)
{
    struct world w;
    struct service s;
    uint8_t out[64];
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    s.pause = true;
    s.echo = false;
    int fd = client_open(&s);
    client_write(&s, fd, out, make_frame(out, "a long poll"));
    until_frames(&s, 1);
    (void)close(fd);
    until_closed(&s, 1);
    ck_assert_int_eq(s.reason, KB_CLOSE_PEER);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(send__slow_reader_is_congested_then_drains)
{
    struct world w;
    struct service s;
    struct kb_conn_options o = {.frame_bytes_max = 1 << 20, .send_high_bytes = 256 * 1024};
    static uint8_t data[1 << 20];
    size_t total = 16 * (sizeof(data) + 4);
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    int fd = client_open(&s);
    while (s.last == NULL)
        srv_env_round(w.srv, 10);
    for (int i = 0; i < 16; i++)
        send_frame(s.last, data, sizeof(data));
    rounds(&s, 20);
    ck_assert(kb_conn_congested(s.last));
    ck_assert_uint_gt(kb_conn_queued_bytes(s.last), o.send_high_bytes);
    ck_assert_uint_eq(s.n_drained, 0);
    uint8_t *in = kb_alloc(total);
    ck_assert_uint_eq(client_read(&s, fd, in, total), total);
    WORLD_UNTIL(&w, kb_conn_queued_bytes(s.last) == 0);
    rounds(&s, 2);
    ck_assert_uint_eq(s.n_drained, 1);
    ck_assert(!kb_conn_congested(s.last));
    (void)kb_free(in);
    (void)close(fd);
    until_closed(&s, 1);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(close__after_send_loses_nothing_even_with_unread_input)
{
    struct world w;
    struct service s;
    uint8_t buffer[64];
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    s.echo = false;
    int fd = client_open(&s);
    client_write(&s, fd, buffer, make_frame(buffer, "hello"));
    until_frames(&s, 1);
    client_write(&s, fd, buffer, 3); /* never answered */
    send_frame(s.last, "last words", 10);
    kb_conn_close_after_send(s.last);
    kb_conn_close_after_send(s.last);
    send_frame(s.last, "too late", 8);
    ck_assert_uint_eq(client_read(&s, fd, buffer, 64), 14);
    ck_assert_mem_eq(buffer + 4, "last words", 10);
    (void)close(fd);
    until_closed(&s, 1);
    ck_assert_int_eq(s.reason, KB_CLOSE_LOCAL);
    /* And at once, from inside the callback of another event. */
    fd = client_open(&s);
    while (s.n_accepted < 2)
        srv_env_round(w.srv, 10);
    kb_conn_close(s.last);
    kb_conn_close(s.last);
    ck_assert_uint_eq(s.n_closed, 1); /* never from inside the call */
    until_closed(&s, 2);
    ck_assert_int_eq(s.reason, KB_CLOSE_LOCAL);
    (void)close(fd);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(connections__two_hundred_at_once)
{
    struct world w;
    struct service s;
    int fds[200];
    uint8_t buffer[64];
    uint8_t in[64];
    struct srv_env_stats stats;
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    for (int i = 0; i < 200; i++) {
        fds[i] = client_open(&s);
        srv_env_round(w.srv, 0);
    }
    for (int turn = 0; turn < 5; turn++) {
        for (int i = 0; i < 200; i++) {
            char text[32];
            (void)snprintf(text, sizeof(text), "client %d turn %d", i, turn);
            client_write(&s, fds[i], buffer, make_frame(buffer, text));
        }
        for (int i = 0; i < 200; i++) {
            char text[32];
            (void)snprintf(text, sizeof(text), "client %d turn %d", i, turn);
            size_t size = make_frame(buffer, text);
            ck_assert_uint_eq(client_read(&s, fds[i], in, size), size);
            ck_assert_mem_eq(in, buffer, size);
        }
    }
    srv_env_stats(w.srv, &stats);
    ck_assert_uint_eq(stats.connections, 200);
    for (int i = 0; i < 200; i++)
        (void)close(fds[i]);
    until_closed(&s, 200);
    service_close(&s);
    world_close(&w);
}
END_TEST

/* A link that has a frame in each round, which takes more than the clients' time of it. */
struct slow {
    struct kb_conn *conn;
    struct kb_timer *timer;
    size_t n_frames;
};

static void on_slow_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct slow *s = user;
    (void)frame;
    s->n_frames++;
    (void)usleep(12000);
    kb_conn_pause(conn);
    kb_timer_arm(s->timer, 0);
}

static void on_slow_timer(void *arg)
{
    struct slow *s = arg;
    if (s->conn != NULL)
        kb_conn_resume(s->conn);
}

static void on_slow_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct slow *s = user;
    (void)conn;
    (void)reason;
    s->conn = NULL;
}

static void on_slow_accept(struct kb_conn *conn, const char *host, uint16_t port, void *arg)
{
    static const struct kb_conn_handler handler_ = {.on_frame = on_slow_frame,
                                                    .on_close = on_slow_close};
    struct slow *s = arg;
    (void)host;
    (void)port;
    s->conn = conn;
    kb_conn_set_handler(conn, &handler_, s);
}

/* However long that takes which comes before clients, each round one of them gets on. */
START_TEST(pause__goes_on_beside_links_that_take_all_the_time)
{
    static const struct kb_conn_options control = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .control = true};
    static uint8_t out[2000 * 5];
    struct world w;
    struct service links;
    struct service s;
    struct slow slow = {0};
    size_t size = 0;
    world_open(&w, NULL);
    slow.timer = kb_timer_new(w.env, on_slow_timer, &slow);
    service_open(&links, &w, &control);
    links.listener = kb_listener_close(links.listener);
    ck_assert_int_eq(
        kb_env_listen(w.env, "127.0.0.1", 0, &control, on_slow_accept, &slow, &links.listener), 0);
    service_open(&s, &w, &plain);
    s.pause = true;
    int fd = client_open(&s);
    client_write(&s, fd, out, make_frame(out, "one") + make_frame(out + 7, "two"));
    until_frames(&s, 1);
    int link = client_open(&links);
    for (int i = 0; i < 2000; i++)
        size += make_frame(out + size, "x");
    client_write(&links, link, out, size);
    while (slow.n_frames < 2)
        srv_env_round(w.srv, 10);
    kb_conn_resume(s.last);
    until_frames(&s, 2);
    ck_assert_uint_lt(slow.n_frames, 100);
    slow.timer = kb_timer_free(slow.timer);
    (void)close(fd);
    (void)close(link);
    service_close(&s);
    service_close(&links);
    world_close(&w);
}
END_TEST

/* Work in steps, each begun by the result of the last, as the loading of groups. The next result is
 * always there before the loop looks, as it is when several such chains run side by side. */
#define STEPS_MAX 1000

struct step {
    struct kb_job job;
    struct steps *steps;
    _Atomic bool ran;
};
struct steps {
    struct kb_env *env;
    struct step work[STEPS_MAX];
    struct step behind[STEPS_MAX]; /* of one thread: when it has run, work has been reported */
    size_t count;
};

static int step_run(struct kb_job *job, struct kb_fs *fs)
{
    (void)fs;
    ((struct step *)job)->ran = true;
    return 0;
}

static void step_ignored(struct kb_job *job, int result)
{
    (void)job;
    (void)result;
}

static void step_next(struct kb_job *job, int result)
{
    struct steps *s = ((struct step *)job)->steps;
    (void)result;
    if (s->count == STEPS_MAX)
        return;
    struct step *work = &s->work[s->count];
    struct step *behind = &s->behind[s->count++];
    work->steps = s;
    work->job = (struct kb_job){.run = step_run, .done = step_next};
    behind->job = (struct kb_job){.run = step_run, .done = step_ignored};
    kb_env_job(s->env, &work->job);
    kb_env_job(s->env, &behind->job);
    while (!behind->ran)
        (void)usleep(100);
}

START_TEST(round__ends_beside_results_that_never_do)
{
    static struct steps steps;
    struct step first = {.steps = &steps};
    struct world w;
    struct service s;
    uint8_t buffer[64];
    world_open(&w, &(struct srv_env_options){.job_threads = 1});
    service_open(&s, &w, &plain);
    int fd = client_open(&s);
    while (s.last == NULL)
        srv_env_round(w.srv, 10);
    ck_assert_int_eq(send(fd, buffer, make_frame(buffer, "hello"), MSG_NOSIGNAL), 9);
    steps.env = w.env;
    step_next(&first.job, 0);
    ck_assert_uint_eq(client_read(&s, fd, buffer, 9), 9);
    ck_assert_uint_lt(steps.count, STEPS_MAX);
    size_t count = steps.count;
    while (steps.count < count + 3 && steps.count < STEPS_MAX) /* nor are they forgotten */
        srv_env_round(w.srv, 10);
    (void)close(fd);
    service_close(&s);
    world_close(&w);
}
END_TEST

UNIT_MAIN("env_frames", frame__tells_how_much_of_it_has_come,
          frame__cut_at_every_byte_arrives_whole,
          frame__size_out_of_bounds_closes_only_that_connection,
          frame__largest_and_many_small_ones_are_echoed,
          pause__delivers_one_request_at_a_time_and_keeps_order, pause__notices_a_peer_that_leaves,
          send__slow_reader_is_congested_then_drains,
          close__after_send_loses_nothing_even_with_unread_input, connections__two_hundred_at_once,
          pause__goes_on_beside_links_that_take_all_the_time,
          round__ends_beside_results_that_never_do)
