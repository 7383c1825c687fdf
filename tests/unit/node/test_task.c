/* Tasks, their calls, retries and purges, on one running broker with a bucket. */
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/node/base/notices.h"
#include "broker/features/import/import.h"
#include "broker/features/tier/purge.h"
#include "proto/cluster/scrub.pb-c.h"
#include "tests/sim/sim_bucket.h"
#include "tests/sim/sim_solo.h"
#include "tests/unit/unit.h"

static struct sim_solo solo;
static struct sim_bucket *bucket;
static struct node_task task;
static struct seen {
    int steps, callbacks, cancels, purges, limits[2];
    struct node_purge_result purge;
} seen;

static struct node *begin(void)
{
    seen = (struct seen){0};
    kb_log_set_sink(NULL, NULL, KB_LOG_ERROR);
    sim_solo_init(&solo, 1, 1);
    bucket = sim_world_bucket(solo.world);
    sim_host_set_bucket(solo.host, true);
    sim_solo_start(&solo);
    ck_assert(sim_solo_run_until(&solo, NODE_RUNNING, 30000));
    node_task_init(&task, solo.node);
    return solo.node;
}

static void end(void)
{
    node_task_release(&task);
    sim_solo_release(&solo);
}

static void run_for(uint64_t ms)
{
    sim_world_run_for(solo.world, ms);
}

static void count_step(struct node_task *t)
{
    seen.steps++;
}

static void count_cancel(void *arg)
{
    seen.cancels++;
}

static void count_release(struct node_task *t)
{
    ck_assert(node_task_is_idle(t));
    seen.cancels++;
}

static struct node_task *child_of(struct node_task *parent)
{
    struct node_task *child = kb_new(struct node_task);
    node_task_start(child, parent, count_release);
    return child;
}

static void on_bucket(void *arg, const struct kb_bucket_result *r)
{
    ck_assert_int_eq(seen.steps, 0);
    seen.callbacks++;
    if (arg != NULL)
        node_task_delete(arg, "a", on_bucket, NULL);
}

static void on_update(void *arg, int32_t error, struct kb_view response)
{
    on_bucket(NULL, NULL);
}

static void on_peer(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    ck_assert_ptr_nonnull(r);
    on_bucket(NULL, NULL);
}

/* The callback of the first one makes a fourth. */
static void send_calls(struct node_task *t)
{
    const Kc__ScrubUpdate update = KC__SCRUB_UPDATE__INIT;
    const Kvorum__MirrorPeerRequest request = KVORUM__MIRROR_PEER_REQUEST__INIT;
    node_task_get(t, "a", 0, 1, on_bucket, t);
    node_task_update(t, NODE_UPDATE_SCRUB, &update.base, on_update, NULL);
    import_ask_broker(t, t->node->config.node_id, &request, on_peer, NULL);
    ck_assert_int_eq(seen.callbacks, 0);
}

/* ---- tasks ---- */

START_TEST(then__waits_for_all_calls_and_for_those_that_they_start)
{
    (void)begin();
    node_task_then(&task, count_step);
    send_calls(&task);
    run_for(1000);
    ck_assert_int_eq(seen.callbacks, 4);
    ck_assert_int_eq(seen.steps, 1);
    ck_assert(node_task_is_idle(&task));
    end();
}
END_TEST

START_TEST(after__does_not_wait_for_children)
{
    (void)begin();
    (void)child_of(&task);
    node_task_after(&task, 500, count_step);
    run_for(450);
    ck_assert_int_eq(seen.steps, 0);
    run_for(100);
    ck_assert_int_eq(seen.steps, 1);
    end();
}
END_TEST

START_TEST(release__cancels_everything_below_it)
{
    struct node_wait wait = {0};
    (void)begin();
    struct node_task *child = child_of(&task);
    send_calls(&task);
    send_calls(child);
    node_wait_begin(&wait, child, count_cancel, NULL);
    node_task_poll(child_of(child), count_step);
    node_task_after(child, 0, count_step);
    node_task_then(&task, count_step);
    node_task_release(&task);
    run_for(20000);
    ck_assert_int_eq(seen.cancels, 3);
    ck_assert_int_eq(seen.callbacks + seen.steps, 0);
    end();
}
END_TEST

START_TEST(complete__lets_a_child_outlive_its_parent)
{
    (void)begin();
    struct node_task *child = child_of(&task);
    node_task_complete(child);
    ck_assert(node_task_is_idle(&task));
    node_task_release(&task);
    ck_assert_int_eq(seen.cancels, 0);
    (void)node_task_free(child);
    ck_assert_int_eq(seen.cancels, 1);
    end();
}
END_TEST

static void misuse(int kind)
{
    static struct node_wait wait;
    node_wait_begin(&wait, &task, count_cancel, NULL);
    node_task_then(&task, count_step);
    if (kind > 0)
        node_task_complete(&task);
    if (kind <= 1)
        node_task_then(&task, count_step);
    else if (kind == 2)
        node_task_complete(&task);
    else
        node_wait_end(&wait);
}

START_TEST(assertions__catch_extra_steps_a_second_completion_and_a_late_callback)
{
    (void)begin();
    for (int kind = 0; kind < 4; kind++) {
        int status = 0;
        pid_t pid = fork();
        if (pid == 0) {
            (void)close(STDERR_FILENO);
            misuse(kind);
            _exit(0);
        }
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        ck_assert_msg(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT, "kind %d", kind);
    }
    end();
}
END_TEST

START_TEST(poll__runs_only_while_the_task_is_ready)
{
    struct node *n = begin();
    node_task_poll(&task, count_step);
    struct node_task *child = child_of(&task);
    run_for(500);
    (void)node_task_free(child);
    (void)node_retry_pause(n, &task.retry, &(struct node_retry_policy){.pause_ms = 500});
    node_task_wake(&task);
    run_for(490);
    ck_assert_int_eq(seen.steps, 0);
    run_for(500);
    ck_assert_int_ge(seen.steps, 9);
    ck_assert_int_le(seen.steps, 10);
    node_task_wake(&task);
    node_task_poll(&task, NULL);
    seen.steps = 0;
    run_for(500);
    ck_assert_int_eq(seen.steps, 1);
    end();
}
END_TEST

START_TEST(poll__adds_no_event)
{
    uint64_t events[2];
    for (int polls = 0; polls < 2; polls++) {
        (void)begin();
        node_task_poll(&task, polls ? count_step : NULL);
        run_for(5000);
        events[polls] = sim_world_event_count(solo.world);
        end();
    }
    ck_assert_int_gt(seen.steps, 0);
    ck_assert_uint_eq(events[0], events[1]);
}
END_TEST

static void cancel_siblings(struct node_task *t)
{
    seen.steps++;
    node_task_cancel(&task);
}

START_TEST(poll__may_end_any_polled_task)
{
    (void)begin();
    for (int i = 0; i < 3; i++)
        node_task_poll(child_of(&task), cancel_siblings);
    run_for(500);
    ck_assert_int_eq(seen.steps, 1);
    ck_assert_int_eq(seen.cancels, 3);
    end();
}
END_TEST

static void on_exceeded(struct node_task *t, enum node_task_limit limit)
{
    ck_assert(node_task_is_idle(t));
    seen.limits[limit]++;
}

START_TEST(exceeded__replaces_the_step_after_no_progress_or_with_too_much_memory)
{
    struct node *n = begin();
    size_t used_bytes = n->background_budget.used_bytes;
    struct node_task *first = child_of(&task);
    (void)child_of(&task);
    task.exceeded = on_exceeded;
    node_task_then(&task, count_step);
    run_for(5000);
    (void)node_task_free(first);
    run_for(NODE_TASK_TIMEOUT_MS - 100);
    ck_assert_int_eq(seen.limits[NODE_TASK_TIMED_OUT], 0);
    run_for(200);
    ck_assert_int_eq(seen.limits[NODE_TASK_TIMED_OUT], 1);
    (void)kb_arena_calloc(&task.scratch, n->background_budget.limit_bytes + 1, 1);
    node_task_then(&task, count_step);
    run_for(10);
    ck_assert_int_eq(seen.limits[NODE_TASK_TOO_LARGE], 1);
    ck_assert_int_eq(seen.steps, 0);
    node_task_release(&task);
    ck_assert_uint_eq(n->background_budget.used_bytes, used_bytes);
    end();
}
END_TEST

/* ---- retries ---- */

START_TEST(retry__pauses_as_its_policy_says)
{
    const struct node_retry_policy doubling = {.pause_ms = 100, .pause_ms_max = 500};
    const struct node_retry_policy elapsed = {
        .pause_ms = 10, .pause_ms_max = 500, .elapsed_divisor = 4};
    struct node *n = begin();
    struct node_retry r = {0};
    for (int i = 0; i < 100; i++)
        ck_assert_uint_eq(node_retry_pause(n, &r, &doubling), i < 3 ? 100U << i : 500);
    run_for(200);
    ck_assert_uint_eq(node_retry_wait_ms(n, &r), 300);
    ck_assert_uint_eq(node_retry_pause(n, &r, &elapsed), 60);
    ck_assert_uint_eq(node_retry_update(n, &r, false), 200);
    ck_assert(node_retry_has_lasted(n, &r, 200) && !node_retry_has_lasted(n, &r, 201));
    ck_assert_uint_eq(node_retry_update(n, &r, true), 0);
    ck_assert(node_retry_is_due(n, &r) && !node_retry_has_lasted(n, &r, 0));
    ck_assert_uint_eq(node_retry_pause(n, &r, &doubling), 100);
    end();
}
END_TEST

static const char *notice_text(void)
{
    const struct node_notice *notice = solo.node->notices;
    while (notice != NULL && strcmp(notice->key, "test") != 0)
        notice = notice->next;
    return notice != NULL ? notice->text : "";
}

START_TEST(retry__shows_a_notice_from_both_thresholds_until_the_task_ends)
{
    const struct node_retry_policy policy = {.notice = {"test", "<", ">", 3, 1000}};
    struct node *n = begin();
    for (int i = 0; i < 5; i++)
        ck_assert(!node_retry_failed(n, &task.retry, &policy, "error %d", i));
    ck_assert_str_eq(task.retry.error, "error 4");
    node_retry_reset(n, &task.retry);
    for (int i = 1; i <= 4; i++) {
        ck_assert(node_retry_failed(n, &task.retry, &policy, "denied") == (i == 3));
        ck_assert_str_eq(notice_text(), i >= 3 ? "<denied>" : "");
        run_for(1000);
    }
    node_task_release(&task);
    ck_assert_str_eq(notice_text(), "");
    end();
}
END_TEST

/* ---- purges ---- */

static enum node_purge_verdict verdict; /* for a/11; other odd keys are garbage */
static uint64_t deleted;

static enum node_purge_verdict judge(struct node_task *t, const char *key)
{
    if (strcmp(key, "a/11") == 0)
        return verdict;
    return key[3] % 2 == 1 ? NODE_PURGE_DELETE : NODE_PURGE_KEEP;
}

static void on_purged(struct node_task *t, const struct node_purge_result *r)
{
    seen.purges++;
    seen.purge = *r;
    seen.purge.key = r->why != NULL ? kb_arena_printf(&t->arena, "%s", r->key) : NULL;
}

/* Begins a purge that gets as far as the key a/11. */
static void begin_purge(const struct node_retry_policy *policy)
{
    char key[16];
    (void)begin();
    for (int i = 0; i < 40; i++) {
        (void)snprintf(key, sizeof(key), "%c/%02d", i < 30 ? 'a' : 'b', i);
        sim_bucket_store(bucket, key, "", 0);
    }
    verdict = NODE_PURGE_WAIT;
    deleted = 0;
    node_purge(&task, &(struct node_purge_options){.prefix = "a/",
                                                   .parallel = policy != NULL,
                                                   .retry_policy = policy,
                                                   .deleted = &deleted,
                                                   .judge = judge,
                                                   .done = on_purged});
    run_for(1000);
    ck_assert_int_eq(seen.purges, 0);
}

START_TEST(purge__repeats_failed_requests_with_a_policy)
{
    static const struct node_retry_policy policy = {.pause_ms = 100};
    begin_purge(&policy);
    verdict = NODE_PURGE_DELETE;
    sim_bucket_settings(bucket)->outage = KB_BUCKET_DENIED;
    run_for(1000);
    ck_assert_ptr_nonnull(task.retry.error);
    sim_bucket_heal(bucket);
    run_for(1000);
    ck_assert_ptr_null(task.retry.error);
    ck_assert_int_eq(seen.purges, 1);
    ck_assert_uint_eq(seen.purge.listed, 30);
    ck_assert_uint_eq(deleted, 15);
    ck_assert_uint_eq(sim_bucket_count(bucket), 25);
    end();
}
END_TEST

START_TEST(purge__pauses_although_a_parallel_request_succeeds)
{
    static const struct node_retry_policy policy = {.pause_ms = 2000};
    begin_purge(&policy);
    struct sim_bucket_settings *settings = sim_bucket_settings(bucket);
    settings->delay_us_max = settings->delay_us_min; /* the failure arrives first */
    settings->fail_next = 1;
    verdict = NODE_PURGE_DELETE;
    run_for(1000);
    ck_assert_int_eq(seen.purges, 0);
    run_for(2000);
    ck_assert_int_eq(seen.purges, 1);
    ck_assert_uint_eq(deleted, 15);
    end();
}
END_TEST

START_TEST(purge__ends_at_a_failure_or_a_stop)
{
    for (int stops = 0; stops < 2; stops++) {
        begin_purge(NULL);
        verdict = stops ? NODE_PURGE_STOP : NODE_PURGE_DELETE;
        sim_bucket_settings(bucket)->outage = KB_BUCKET_DENIED;
        run_for(1000);
        ck_assert_int_eq(seen.purges, 1);
        ck_assert(seen.purge.stopped == stops);
        ck_assert_pstr_eq(seen.purge.key, stops ? NULL : "a/11");
        end();
    }
}
END_TEST

UNIT_MAIN("node_task", then__waits_for_all_calls_and_for_those_that_they_start,
          after__does_not_wait_for_children, release__cancels_everything_below_it,
          complete__lets_a_child_outlive_its_parent,
          assertions__catch_extra_steps_a_second_completion_and_a_late_callback,
          poll__runs_only_while_the_task_is_ready, poll__adds_no_event,
          poll__may_end_any_polled_task,
          exceeded__replaces_the_step_after_no_progress_or_with_too_much_memory,
          retry__pauses_as_its_policy_says,
          retry__shows_a_notice_from_both_thresholds_until_the_task_ends,
          purge__repeats_failed_requests_with_a_policy,
          purge__pauses_although_a_parallel_request_succeeds, purge__ends_at_a_failure_or_a_stop)
