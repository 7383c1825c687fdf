/* The contract of proto/base/bucket.h on a directory, or on the loopback S3 server whose settings
 * are in KVORUM_TEST_BUCKET; and what is special about a directory. */
#include <fcntl.h>
#include <sys/stat.h>

#include "broker/server/base/thread.h"
#include "tests/unit/server/bucket_calls.h"

static struct srv_bucket_setting *open_directory(struct world *w, const char *more)
{
    char *directory = world_path(w, "bucket");
    char *data = world_path(w, "data");
    char *text = kb_asprintf("kvorum.bucket.dir=%s\n%s", directory, more);
    (void)mkdir(directory, 0755);
    (void)mkdir(data, 0755);
    struct srv_bucket_setting *setting = bucket_open(w, text, NULL);
    (void)kb_free(text);
    (void)kb_free(data);
    (void)kb_free(directory);
    return setting;
}

/* Each test has a prefix of its own. */
static struct srv_bucket_setting *open_any(struct world *w)
{
    const char *server = getenv("KVORUM_TEST_BUCKET");
    world_open(w, NULL);
    char *text = kb_asprintf("rsm.config.key.prefix=%s/p-\n%s", w->dir + 2,
                             server != NULL ? server : "");
    struct srv_bucket_setting *setting = server != NULL ? bucket_open(w, text, NULL)
                                                        : open_directory(w, text);
    (void)kb_free(text);
    return setting;
}

START_TEST(get__returns_the_range_of_what_was_put)
{
    struct world w;
    open_any(&w);
    expect_failure(bucket_get(&w, "a/b=c+d/e.f", 0, 9), KB_BUCKET_NOT_FOUND, "does not exist");
    expect_ok(bucket_put(&w, "a/b=c+d/e.f", "old"));
    expect_ok(bucket_put(&w, "a/b=c+d/e.f", "0123456789"));
    expect_text(bucket_get(&w, "a/b=c+d/e.f", 0, UINT32_MAX), "0123456789");
    expect_text(bucket_get(&w, "a/b=c+d/e.f", 8, 5), "89");
    expect_text(bucket_get(&w, "a/b=c+d/e.f", 10, 5), "");
    expect_text(bucket_get(&w, "a/b=c+d/e.f", 99, 5), "");
    struct outcome middle = bucket_get(&w, "a/b=c+d/e.f", 2, 3);
    expect_text(middle, "234");
    ck_assert_uint_eq(middle.object_size, 10);
    expect_ok(bucket_put(&w, "empty", ""));
    expect_text(bucket_get(&w, "empty", 0, 5), "");
    expect_ok(bucket_delete(&w, "a/b=c+d/e.f"));
    expect_ok(bucket_delete(&w, "a/b=c+d/e.f"));
    expect_failure(bucket_get(&w, "a/b=c+d/e.f", 0, 9), KB_BUCKET_NOT_FOUND, "");
    ck_assert_uint_eq(kb_bucket_stats(w.env)->put_bytes, 13);
    ck_assert_uint_eq(kb_bucket_stats(w.env)->failures[KB_BUCKET_GET], 0);
    world_close(&w);
}
END_TEST

static struct kb_file *pattern_file(struct world *w, const char *name, size_t size)
{
    char *path = world_file(w, name, size);
    struct kb_file *file = kb_file_new(w->env, 0, path);
    (void)kb_free(path);
    return file;
}

static void keep_block(void *arg, const struct kb_bucket_result *r)
{
    ck_assert_msg(r->status == KB_BUCKET_OK, "%s", r->why);
    *(struct kb_block **)arg = kb_block_ref(r->block);
}

START_TEST(put__streams_file_ranges)
{
    enum { SIZE = 3 << 20, SKIP = 1000 };
    struct world w;
    struct kb_chain chain = {0};
    struct outcome put = {0};
    struct kb_block *got = NULL;
    open_any(&w);
    struct kb_file *source = pattern_file(&w, "source", SIZE);
    kb_chain_add_copy(&chain, "head", 4);
    kb_chain_add_file(&chain, source, SKIP, SIZE - SKIP);
    kb_chain_add_copy(&chain, "tail", 4);
    (void)kb_bucket_put(w.env, "big", &chain, on_outcome, &put);
    bucket_wait(&w, &put);
    expect_ok(put);
    expect_text(bucket_get(&w, "big", 4 + SIZE - SKIP, 99), "tail");
    (void)kb_bucket_get(w.env, "big", 4, SIZE - SKIP, keep_block, (void *)&got);
    while (got == NULL)
        srv_env_round(w.srv, 50);
    size_t same = 0;
    while (same < got->size && got->data[same] == world_byte(SKIP + same))
        same++;
    ck_assert_uint_eq(same, SIZE - SKIP);
    (void)kb_block_unref(got);
    (void)kb_file_unref(source);
    world_close(&w);
}
END_TEST

START_TEST(calls__report_local_files_that_change_or_fail)
{
    struct world w;
    struct kb_chain chain = {0};
    struct outcome stale = {0}, cut = {0}, lost = {0};
    open_any(&w);
    struct kb_file *file = pattern_file(&w, "source", 100);
    struct kb_file *absent = kb_file_new(w.env, 0, "no/such/file");
    kb_chain_add_file(&chain, file, 0, 100);
    (void)kb_bucket_put(w.env, "stale", &chain, on_outcome, &stale);
    kb_file_bump(file);
    bucket_wait(&w, &stale);
    expect_failure(stale, KB_BUCKET_STALE, "truncated");
    kb_chain_add_file(&chain, file, 50, 100);
    (void)kb_bucket_put(w.env, "short", &chain, on_outcome, &cut);
    bucket_wait(&w, &cut);
    expect_failure(cut, KB_BUCKET_LOCAL, "read");
    expect_failure(bucket_get(&w, "short", 0, 1), KB_BUCKET_NOT_FOUND, "");
    kb_chain_add_file(&chain, absent, 0, 1);
    (void)kb_bucket_put(w.env, "lost", &chain, on_outcome, &lost);
    bucket_wait(&w, &lost);
    expect_failure(lost, KB_BUCKET_LOCAL, "read");
    ck_assert_int_eq(lost.local_error, -KB_ENOENT);
    (void)kb_file_unref(file);
    (void)kb_file_unref(absent);
    world_close(&w);
}
END_TEST

START_TEST(list__selects_by_prefix_and_merges_folders)
{
    struct world w;
    open_any(&w);
    expect_text(bucket_list(&w, "", false, NULL), "");
    expect_ok(bucket_put(&w, "t/a/1", "x"));
    expect_ok(bucket_put(&w, "t/a/2", "xx"));
    expect_ok(bucket_put(&w, "t/b/c/3", "xxx"));
    expect_ok(bucket_put(&w, "u", "xxxx"));
    expect_text(bucket_list(&w, "", false, NULL), "t/a/1:1 t/a/2:2 t/b/c/3:3 u:4 ");
    expect_text(bucket_list(&w, "t/b", false, NULL), "t/b/c/3:3 ");
    expect_text(bucket_list(&w, "t/", true, NULL), "t/a/:0 t/b/:0 ");
    expect_text(bucket_list(&w, "t/x/", false, NULL), "");
    int64_t age_ms = kb_env_wall_ms(w.env) - bucket_list(&w, "u", true, NULL).modified_wall_ms;
    ck_assert_int_lt(llabs(age_ms), 600000);
    world_close(&w);
}
END_TEST

START_TEST(list__pages_while_objects_are_deleted)
{
    enum { OBJECTS = 1010 };
    struct world w;
    struct outcome *puts = kb_new_array(struct outcome, OBJECTS);
    open_any(&w);
    for (size_t i = 0; i < OBJECTS; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "m/%zu/%04zu", i / 600, i);
        (void)bucket_start_put(&w, key, "x", &puts[i]);
    }
    for (size_t i = 0; i < OBJECTS; i++) {
        bucket_wait(&w, &puts[i]);
        expect_ok(puts[i]);
    }
    struct outcome first = bucket_list(&w, "m/", false, NULL);
    ck_assert_uint_eq(first.entries, 1000);
    expect_ok(bucket_delete(&w, "m/1/0999"));
    struct outcome second = bucket_list(&w, "m/", false, first.next);
    ck_assert_uint_eq(second.entries, OBJECTS - 1000);
    ck_assert(strncmp(second.text, "m/1/1000:1 ", 11) == 0);
    ck_assert_str_eq(second.next, "");
    (void)kb_free(puts);
    world_close(&w);
}
END_TEST

START_TEST(calls__refuse_keys_that_leave_the_bucket)
{
    static const char *const keys[] = {"", "/a", "a/", "../a", "a/../../b", "a//b", ".a", "a b"};
    struct world w;
    open_any(&w);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        expect_failure(bucket_put(&w, keys[i], "x"), KB_BUCKET_FAILED, "invalid");
    expect_failure(bucket_list(&w, "../", false, NULL), KB_BUCKET_FAILED, "invalid");
    world_close(&w);
}
END_TEST

START_TEST(cancel__and_halt_end_callbacks)
{
    struct world w;
    struct outcome never = {0};
    open_any(&w);
    for (int i = 0; i < 10; i++)
        (void)kb_bucket_cancel(bucket_start_put(&w, "cancelled", "x", &never));
    expect_ok(bucket_put(&w, "k", "v"));
    struct kb_bucket_call *call = bucket_start_put(&w, "halted", "x", &never);
    (void)bucket_start_put(&w, "forgotten", "x", &never);
    srv_env_halt(w.srv);
    (void)kb_bucket_cancel(call);
    world_close(&w);
    ck_assert(!never.done);
}
END_TEST

static size_t bucket_threads(void)
{
    struct kb_thread_group groups[KB_THREAD_GROUPS_MAX];
    size_t at = 0;
    (void)srv_thread_groups(groups);
    while (strcmp(groups[at].name, "bucket") != 0)
        at++;
    return groups[at].threads;
}

static void put_a_burst(struct world *w)
{
    struct outcome puts[12] = {{0}};
    for (size_t i = 0; i < 12; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "topic%zu/0/object", i);
        (void)bucket_start_put(w, key, "text", &puts[i]);
    }
    for (size_t i = 0; i < 12; i++) {
        bucket_wait(w, &puts[i]);
        ck_assert_int_eq(puts[i].status, KB_BUCKET_OK);
    }
}

/* Requests that follow each other must not keep the threads alive by taking turns on them. */
START_TEST(threads__of_a_burst_end_while_single_calls_go_on)
{
    struct world w;
    open_any(&w)->idle_ms = 1000;
    for (int round = 0; round < 2; round++) {
        while (bucket_threads() < 2)
            put_a_burst(&w);
        while (bucket_threads() > 1)
            ck_assert_int_eq(bucket_put(&w, "single", "text").status, KB_BUCKET_OK);
    }
    world_close(&w);
}
END_TEST

START_TEST(threads__that_are_ending_lose_no_call)
{
    struct world w;
    open_any(&w)->idle_ms = 0;
    for (int round = 0; round < 30; round++)
        put_a_burst(&w);
    world_close(&w);
}
END_TEST

START_TEST(directory__is_missing_when_its_mount_is_gone)
{
    struct world w;
    world_open(&w, NULL);
    open_directory(&w, "");
    char *directory = world_path(&w, "bucket");
    char *away = world_path(&w, "away");
    expect_ok(bucket_put(&w, "k", "v"));
    ck_assert_int_eq(rename(directory, away), 0);
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_MISSING, "does not exist");
    open_directory(&w, ""); /* a restart, with an empty mount point */
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_MISSING, "mounted");
    expect_failure(bucket_list(&w, "", false, NULL), KB_BUCKET_MISSING, "mounted");
    expect_failure(bucket_put(&w, "k", "v"), KB_BUCKET_MISSING, "mounted");
    expect_failure(bucket_delete(&w, "k"), KB_BUCKET_MISSING, "mounted");
    ck_assert_int_eq(rename(away, directory), 0); /* needs it to be empty still */
    expect_text(bucket_get(&w, "k", 0, 1), "v");
    expect_ok(bucket_put(&w, "a/b/c", "v"));
    expect_ok(bucket_delete(&w, "a/b/c"));
    expect_text(bucket_list(&w, "", true, NULL), "k:1 ");
    (void)kb_free(directory);
    (void)kb_free(away);
    world_close(&w);
}
END_TEST

/* Opening a FIFO hangs as a dead network mount does. */
START_TEST(directory__that_hangs_times_out_and_delays_no_shutdown)
{
    enum { CALLS = 6 }; /* more than there are threads */
    struct world w;
    struct outcome hung[CALLS] = {{0}};
    world_open(&w, NULL);
    open_directory(&w, "kvorum.bucket.timeout.ms=100");
    char *fifo = world_path(&w, "bucket/fifo");
    ck_assert_int_eq(mkfifo(fifo, 0600), 0);
    for (size_t i = 0; i < CALLS; i++)
        (void)kb_bucket_get(w.env, "fifo", 0, 1, on_outcome, &hung[i]);
    for (size_t i = 0; i < CALLS; i++) {
        bucket_wait(&w, &hung[i]);
        expect_failure(hung[i], KB_BUCKET_TIMEOUT, "no progress for 100 ms");
    }
    ck_assert_int_eq(srv_env_quiesce(w.srv, 10000), 0);
    w.srv = srv_env_free(w.srv);
    int fd = open(fifo, O_RDWR | O_CLOEXEC); /* the threads go on, without their environment */
    ck_assert_int_ge(fd, 0);
    world_close(&w);
    (void)close(fd);
    (void)kb_free(fifo);
}
END_TEST

UNIT_MAIN("bucket", get__returns_the_range_of_what_was_put, put__streams_file_ranges,
          calls__report_local_files_that_change_or_fail, list__selects_by_prefix_and_merges_folders,
          list__pages_while_objects_are_deleted, calls__refuse_keys_that_leave_the_bucket,
          cancel__and_halt_end_callbacks, threads__of_a_burst_end_while_single_calls_go_on,
          threads__that_are_ending_lose_no_call, directory__is_missing_when_its_mount_is_gone,
          directory__that_hangs_times_out_and_delays_no_shutdown)
