/* What others send and do not read: budgets for frames and answers, and who gives way when memory
 * or descriptors are short. */
#include <malloc.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>

#include "broker/server/net/private.h"
#include "tests/unit/server/service.h"

START_TEST(budget__stops_reading_and_goes_on_when_given_back)
{
    struct world w;
    struct service s;
    struct kb_budget budget = {.limit_bytes = (size_t)64 * 1024};
    struct kb_conn_options o = {
        .frame_bytes_max = 32 * 1024, .send_high_bytes = 1 << 20, .budget = &budget};
    static uint8_t out[16 * 1024 + 4];
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    s.echo = false;
    s.hold = true;
    int fds[3];
    kb_put_be32(out, sizeof(out) - 4);
    for (int i = 0; i < 3; i++) {
        fds[i] = client_open(&s);
        rounds(&s, 2);
    }
    for (int i = 0; i < 12; i++) /* 4 fit; the sockets take the others */
        ck_assert_int_eq(send(fds[i % 3], out, sizeof(out), MSG_NOSIGNAL), sizeof(out));
    until_frames(&s, 4);
    WORLD_UNTIL(&w, world_stats(&w).reading_stopped >= 2);
    rounds(&s, 10);
    ck_assert_uint_eq(s.n_frames, 4);
    ck_assert_uint_le(budget.peak_bytes, budget.limit_bytes);
    budget.awaited_bytes = 0;
    rounds(&s, 2);
    ck_assert_uint_eq(budget.awaited_bytes, sizeof(out) - 4);
    for (size_t i = 0; i < 12; i++) {
        until_frames(&s, i < 8 ? i + 4 : 12);
        ck_assert_uint_le(s.n_frames, i + 4);
        s.held[i] = kb_block_unref(s.held[i]);
    }
    ck_assert_uint_eq(s.n_frames, 12);
    for (int i = 0; i < 3; i++)
        (void)close(fds[i]);
    until_closed(&s, 3);
    ck_assert_uint_eq(budget.used_bytes, 0);
    service_close(&s);
    world_close(&w);
}
END_TEST

/* Three have sent their next request, of 60 KB, before the first was answered. There is room for
 * it, unless what was read of it takes that room already. */
START_TEST(budget__requests_sent_early_leave_room_for_frames)
{
    struct world w;
    struct service s;
    struct kb_budget budget = {.limit_bytes = (size_t)240 * 1024};
    struct kb_flow flow = {.responses_.limit_bytes = 1 << 20};
    struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .budget = &budget, .flow = &flow};
    static uint8_t out[1004 + 60004];
    struct kb_conn *conns[3];
    int fds[3];
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    s.echo = false;
    s.pause = true;
    kb_put_be32(out, 1000);
    kb_put_be32(out + 1004, 60000);
    for (size_t i = 0; i < 3; i++) {
        fds[i] = client_open(&s);
        while (s.n_accepted <= i)
            srv_env_round(w.srv, 10);
        conns[i] = s.last;
        ck_assert_int_eq(send(fds[i], out, sizeof(out), MSG_NOSIGNAL), sizeof(out));
        until_frames(&s, i + 1);
    }
    for (int i = 0; i < 3; i++)
        kb_conn_resume(conns[i]);
    until_frames(&s, 6);
    for (int i = 0; i < 3; i++)
        (void)close(fds[i]);
    until_closed(&s, 3);
    ck_assert_uint_eq(budget.used_bytes, 0);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(budget__frame_above_the_whole_budget_is_refused)
{
    struct world w;
    struct service s;
    struct kb_budget budget = {.limit_bytes = 4096};
    struct kb_flow flow = {.responses_.limit_bytes = 4096};
    struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .budget = &budget, .flow = &flow};
    uint8_t out[8];
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    int fd = client_open(&s);
    kb_put_be32(out, 8192);
    client_write(&s, fd, out, 5);
    until_closed(&s, 1);
    ck_assert_int_eq(s.reason, KB_CLOSE_BAD_FRAME);
    (void)close(fd);
    service_close(&s);
    world_close(&w);
}
END_TEST

/* A leader has taken it, so its follower must be able to fetch it. */
START_TEST(budget__frame_above_it_passes_between_brokers)
{
    struct world w;
    struct service s;
    struct kb_budget budget = {.limit_bytes = 4096};
    struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .budget = &budget};
    static uint8_t out[8196];
    static uint8_t in[8196];
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    int fd = client_open(&s);
    kb_put_be32(out, 8192);
    client_write(&s, fd, out, sizeof(out));
    ck_assert_uint_eq(client_read(&s, fd, in, sizeof(in)), sizeof(in));
    (void)close(fd);
    until_closed(&s, 1);
    service_close(&s);
    world_close(&w);
}
END_TEST

/* Three announce 400 KB and send one byte; there is room for two of them. A heartbeat passes. */
START_TEST(budget__large_frames_that_never_come_hold_up_no_small_one)
{
    struct world w;
    struct service s;
    struct kb_budget budget = {.limit_bytes = (size_t)1280 * 1024};
    struct kb_flow flow = {.responses_.limit_bytes = 1 << 20};
    struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .budget = &budget, .flow = &flow};
    uint8_t buffer[64];
    uint8_t in[64];
    int fds[4];
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    for (int i = 0; i < 4; i++) {
        fds[i] = client_open(&s);
        rounds(&s, 2);
    }
    for (int i = 0; i < 3; i++) {
        kb_put_be32(buffer, 400 * 1024);
        client_write(&s, fds[i], buffer, 5);
    }
    WORLD_UNTIL(&w, world_stats(&w).reading_stopped == 1);
    size_t size = make_frame(buffer, "heartbeat");
    for (int i = 0; i < 10; i++) {
        client_write(&s, fds[3], buffer, size);
        ck_assert_uint_eq(client_read(&s, fds[3], in, size), size);
    }
    for (int i = 0; i < 4; i++)
        (void)close(fds[i]);
    until_closed(&s, 4);
    ck_assert_uint_eq(budget.used_bytes, 0);
    service_close(&s);
    world_close(&w);
}
END_TEST

static struct kb_timer *tick;

static void tick_as_a_node(void *flow)
{
    kb_flow_tick(flow, 50, false, kb_conn_evict);
    kb_timer_arm(tick, 50);
}

/* Eight ask for 64 KB again and again and read nothing, until the answers are above their limit.
 * They are closed, and one that reads is answered. */
START_TEST(answers__who_does_not_read_is_closed_when_memory_is_short)
{
    struct world w;
    struct service s;
    struct kb_budget budget = {.limit_bytes = 8 << 20};
    struct kb_flow flow = {.responses_.limit_bytes = 1 << 20};
    struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .budget = &budget, .flow = &flow};
    static uint8_t out[64 * 1024 + 4];
    static uint8_t in[64 * 1024 + 4];
    int fds[9];
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    for (int i = 0; i < 9; i++) {
        fds[i] = client_open(&s);
        rounds(&s, 2);
    }
    kb_put_be32(out, sizeof(out) - 4);
    size_t at[8] = {0};
    tick = kb_timer_new(w.env, tick_as_a_node, &flow);
    kb_timer_arm(tick, 0);
    for (int turn = 0; s.n_closed == 0; turn++) {
        ck_assert_int_lt(turn, 30000);
        int i = turn % 8;
        ssize_t n = send(fds[i], out + at[i], sizeof(out) - at[i], MSG_NOSIGNAL);
        at[i] = n > 0 ? (at[i] + (size_t)n) % sizeof(out) : at[i];
        srv_env_round(w.srv, n > 0 ? 0 : 1);
    }
    ck_assert_uint_gt(flow.responses_.peak_bytes, flow.responses_.limit_bytes);
    ck_assert_uint_lt(flow.responses_.peak_bytes, flow.responses_.limit_bytes + 16 * sizeof(out));
    client_write(&s, fds[8], out, sizeof(out));
    ck_assert_uint_eq(client_read(&s, fds[8], in, sizeof(in)), sizeof(in));
    ck_assert_mem_eq(in, out, sizeof(in));
    ck_assert_uint_le(s.n_closed, 8);
    ck_assert_int_eq(s.reason, KB_CLOSE_LOCAL);
    for (int i = 0; i < 9; i++)
        (void)close(fds[i]);
    until_closed(&s, 9);
    tick = kb_timer_free(tick);
    ck_assert_uint_eq(flow.responses_.used_bytes, 0);
    service_close(&s);
    world_close(&w);
}
END_TEST

START_TEST(frame__of_a_stranger_is_small_between_brokers)
{
    static const struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .control = true};
    static uint8_t out[100004];
    static uint8_t in[100004];
    struct world w;
    struct service s;
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    int fd = client_open(&s);
    kb_put_be32(out, sizeof(out) - 4);
    client_write(&s, fd, out, 5);
    until_closed(&s, 1);
    ck_assert_int_eq(s.reason, KB_CLOSE_BAD_FRAME);
    (void)close(fd);
    fd = client_open(&s);
    client_write(&s, fd, in, make_frame(in, "hello"));
    ck_assert_uint_eq(client_read(&s, fd, in, 9), 9);
    client_write(&s, fd, out, sizeof(out));
    ck_assert_uint_eq(client_read(&s, fd, in, sizeof(in)), sizeof(in));
    (void)close(fd);
    until_closed(&s, 2);
    service_close(&s);
    world_close(&w);
}
END_TEST

/* 300 send a request and 60 KB of the next one, which is not wanted yet. */
START_TEST(pause__what_was_read_early_is_bounded)
{
    enum { COUNT = 300 };
    static uint8_t out[16 + 60000];
    uint8_t in[32];
    struct world w;
    struct service s;
    int fds[COUNT];
    world_open(&w, NULL);
    service_open(&s, &w, &plain);
    s.pause = true;
    s.echo = false;
    kb_put_be32(out, 12);
    kb_put_be32(out + 16, 100000);
    for (int i = 0; i < COUNT; i++)
        fds[i] = client_open(&s);
    rounds(&s, 5);
    size_t before = mallinfo2().uordblks + mallinfo2().hblkhd;
    for (int i = 0; i < COUNT; i++)
        client_write(&s, fds[i], out, sizeof(out));
    until_frames(&s, COUNT);
    ck_assert_uint_lt(mallinfo2().uordblks + mallinfo2().hblkhd - before, 10 << 20);
    /* Others are read frame by frame now. */
    s.pause = false;
    s.echo = true;
    int fd = client_open(&s);
    size_t size = make_frame(out, "one");
    size += make_frame(out + size, "");
    size += make_frame(out + size, "two");
    client_write(&s, fd, out, size);
    ck_assert_uint_eq(client_read(&s, fd, in, size), size);
    ck_assert_mem_eq(in, out, size);
    (void)close(fd);
    for (int i = 0; i < COUNT; i++)
        (void)close(fds[i]);
    service_close(&s);
    world_close(&w);
}
END_TEST

/* In place of libc's: time passes when a test says so. */
static _Atomic time_t skipped_s;
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc has its own */
int clock_gettime(clockid_t clock, struct timespec *ret)
{
    int r = (int)syscall(SYS_clock_gettime, clock, ret);
    ret->tv_sec += skipped_s;
    return r;
}

/* Three take all the memory with frames of 20 KB that come a byte at a time. */
START_TEST(budget__frames_that_trickle_make_room_for_others)
{
    struct world w;
    struct service s;
    struct kb_budget budget = {.limit_bytes = (size_t)3 * 32 * 1024};
    struct kb_flow flow = {.responses_.limit_bytes = 1 << 20};
    struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .budget = &budget, .flow = &flow};
    uint8_t buffer[64];
    int fds[4];
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    kb_put_be32(buffer, 20 * 1024);
    for (int i = 0; i < 4; i++) {
        fds[i] = client_open(&s);
        client_write(&s, fds[i], buffer, i < 3 ? 5 : make_frame(buffer, "heartbeat"));
        WORLD_UNTIL(&w,
                    i < 3 ? budget.used_bytes > (size_t)i * 32 * 1024 : budget.awaited_bytes > 0);
    }
    ck_assert_uint_eq(s.n_frames, 0);
    skipped_s += 31;
    for (int turn = 0; turn < 100 && s.n_frames == 0; turn++) {
        for (int i = 0; i < 3; i++)
            (void)send(fds[i], "x", 1, MSG_NOSIGNAL);
        (void)usleep(50000);
        for (int i = 0; i < 5; i++)
            srv_env_round(w.srv, 0);
    }
    ck_assert_uint_eq(s.n_frames, 1);
    until_closed(&s, 3);
    ck_assert_uint_eq(s.n_closed, 3);
    for (int i = 0; i < 4; i++)
        (void)close(fds[i]);
    until_closed(&s, 4);
    service_close(&s);
    world_close(&w);
}
END_TEST

static void pass_time(struct service *s, struct kb_flow *flow, time_t seconds)
{
    kb_flow_tick(flow, (uint64_t)seconds * 1000, false, kb_conn_evict);
    (void)usleep(20000);
    for (int i = 0; i < 5; i++)
        srv_env_round(s->w->srv, 0);
}

/* For how many seconds a consumer may leave this share of the budget unread. */
static time_t seconds_until_closed(size_t percent)
{
    enum { BYTES = 100 << 20 }; /* the socket takes only a few percent */
    struct world w;
    struct service s;
    struct kb_flow flow = {.responses_.limit_bytes = BYTES / percent * 100};
    struct kb_conn_options o = {.frame_bytes_max = 1024, .send_high_bytes = 1 << 20, .flow = &flow};
    struct kb_chain response = {0};
    struct kb_block *block = kb_block_new(BYTES);
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    int fd = client_open(&s);
    WORLD_UNTIL(&w, s.n_accepted == 1);
    block->size = BYTES;
    kb_chain_add_block(&response, block, 0, BYTES);
    s.last->output.consumes = true;
    (void)kb_conn_send(s.last, &response);
    time_t seconds = 0;
    for (; seconds < 1000 && flow.responses_.used_bytes > 0; seconds += 2)
        pass_time(&s, &flow, 2);
    for (int i = 0; i < 1000 && s.n_closed == 0; i++)
        pass_time(&s, &flow, 0);
    ck_assert_uint_eq(s.n_closed, 1);
    ck_assert_uint_eq(flow.responses_.used_bytes, 0);
    (void)kb_block_unref(block);
    (void)close(fd);
    service_close(&s);
    world_close(&w);
    return seconds;
}

/* The socket takes some bytes at first, so the bounds are loose. */
START_TEST(answers__a_consumer_may_pause_longer_while_nobody_waits)
{
    time_t with_room = seconds_until_closed(70);
    time_t without_room = seconds_until_closed(99);
    ck_assert_int_ge(with_room, 40);
    ck_assert_int_ge(without_room, 6);
    ck_assert_int_lt(without_room, 56);
}
END_TEST

/* Who connects to the listener of the brokers and says nothing takes no descriptor that files need.
 */
START_TEST(connections__strangers_leave_descriptors)
{
    static const struct kb_conn_options o = {
        .frame_bytes_max = 1 << 20, .send_high_bytes = 1 << 20, .control = true};
    struct world w;
    struct service s;
    struct rlimit limit;
    int fds[60];
    uint8_t byte = 0;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = 256;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    world_open(&w, NULL);
    service_open(&s, &w, &o);
    for (int i = 0; i < 60; i++)
        fds[i] = client_open(&s);
    ck_assert_uint_eq(client_read(&s, fds[59], &byte, 1), 0); /* turned away */
    ck_assert_uint_eq(s.n_accepted, 16);
    for (int i = 0; i < 60; i++)
        (void)close(fds[i]);
    until_closed(&s, 16);
    fds[0] = client_open(&s);
    client_write(&s, fds[0], "\0\0\0\1x", 5);
    until_frames(&s, 1);
    (void)close(fds[0]);
    until_closed(&s, 17);
    service_close(&s);
    world_close(&w);
}
END_TEST

UNIT_MAIN("env_memory", budget__stops_reading_and_goes_on_when_given_back,
          budget__requests_sent_early_leave_room_for_frames,
          budget__frame_above_the_whole_budget_is_refused,
          budget__frame_above_it_passes_between_brokers,
          budget__large_frames_that_never_come_hold_up_no_small_one,
          answers__who_does_not_read_is_closed_when_memory_is_short,
          frame__of_a_stranger_is_small_between_brokers, pause__what_was_read_early_is_bounded,
          budget__frames_that_trickle_make_room_for_others,
          answers__a_consumer_may_pause_longer_while_nobody_waits,
          connections__strangers_leave_descriptors)
