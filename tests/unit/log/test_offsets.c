/* The checkpoints, log-offsets and partition.metadata check each other. One of them is damaged, or
 * the log is moved, while the broker is down. */
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/copies.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/dir/stray.h"
#include "replication/log/dir/trash.h"
#include "tests/unit/log/dir_life.h"

#define LOG ROOT "/orders-0"

static const struct kb_uuid topic = {.bytes = {1, 2, 3}};
static struct life l;

static struct sim_disk *disk(void)
{
    return sim_host_disk(l.host);
}

static struct log_dir_log *orders(void)
{
    return log_dir_log_add(l.dir, "orders", 0);
}

static void make_log(const char *path)
{
    char *segment = kb_asprintf("%s/00000000000000000000.log", path);
    sim_disk_put(disk(), segment, "", 0);
    ck_assert_int_eq(log_metadata_save(sim_env_fs(l.env), path, &topic, 500), 0);
    (void)kb_free(segment);
}

static void start(void)
{
    ck_assert(life_open(&l));
    ck_assert_int_eq(l.result, 0);
}

static void begin(bool with_copies)
{
    life_init(&l, 1);
    start();
    make_log(LOG);
    if (with_copies)
        log_dir_enable_copies(l.dir);
}

static void finish(struct answer *a)
{
    ck_assert(wait_for(&l, a));
    ck_assert_int_eq(a->result, 0);
    *a = (struct answer){0};
}

/* Each mark becomes base plus its number. */
static void save_marks(int64_t base)
{
    struct answer a = {0};
    for (enum log_dir_mark m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        log_dir_mark_set(l.dir, orders(), m, base + m);
        log_dir_mark_flush(l.dir, m, on_done, &a);
        finish(&a);
    }
}

static void expect_copied_marks(int64_t base)
{
    for (enum log_dir_mark m = LOG_DIR_START; m < LOG_DIR_MARK_COUNT_; m++)
        ck_assert_int_eq(log_dir_mark_get(orders(), m), base + m);
}

static struct kb_buf read_file(const char *path)
{
    struct kb_buf text = {0};
    ck_assert_int_eq(sim_disk_read(disk(), path, &text), 0);
    return text;
}

static void put_back(const char *path, struct kb_buf *text)
{
    sim_disk_put(disk(), path, text->data, text->size);
    kb_buf_release(text);
}

/* Changes the character that follows `before` in the file. */
static void change(const char *path, const char *before)
{
    struct kb_buf text = read_file(path);
    uint8_t *at = memmem(text.data, text.size, before, strlen(before));
    ck_assert_ptr_nonnull(at);
    at[strlen(before)] ^= 8;
    put_back(path, &text);
}

static void put_checkpoint(const char *path, const char *file, struct kb_uuid directory_id)
{
    struct kb_buf text = {0};
    dir_checkpoint_begin(&text, 1);
    dir_checkpoint_line(&text, "orders", 0, 900);
    dir_checkpoint_end(&text, &(struct dir_checkpoint_label){kb_view_str(file), directory_id, 99});
    put_back(path, &text);
}

enum damage { DIGIT, MISSING, OLDER, NO_CHECKSUM, OTHER_DISK, OTHER_KIND, DAMAGES };

static void check_bad_checkpoint(int variant)
{
    static const char legacy[] = "0\n1\norders 0 900\n";
    enum log_dir_mark mark = (enum log_dir_mark)(variant / DAMAGES);
    enum damage damage = (enum damage)(variant % DAMAGES);
    char *path = dir_join(ROOT, dir_mark_file(mark));
    begin(true);
    save_marks(300);
    struct kb_buf older = read_file(path);
    save_marks(100);
    life_end(&l, true);
    if (damage == DIGIT)
        change(path, "orders 0 ");
    else if (damage == MISSING)
        ck_assert_int_eq(sim_disk_remove(disk(), path), 0);
    else if (damage == OLDER)
        put_back(path, &older);
    else if (damage == NO_CHECKSUM)
        sim_disk_put(disk(), path, legacy, strlen(legacy));
    else if (damage == OTHER_DISK)
        put_checkpoint(path, dir_mark_file(mark), topic);
    else
        put_checkpoint(path, "other", l.found.directory_id);
    start();
    expect_copied_marks(100);
    if (mark < LOG_DIR_START)
        ck_assert_int_eq(log_dir_mark_get(orders(), mark), -1);
    save_marks(200);
    life_end(&l, true);
    start();
    ck_assert_int_eq(log_dir_mark_get(orders(), mark), 200 + mark);
    kb_buf_release(&older);
    (void)kb_free(path);
    life_release(&l);
}

START_TEST(bad_checkpoint__is_not_believed)
{
    for (int i = 0; i < LOG_DIR_MARK_COUNT_ * DAMAGES; i++)
        check_bad_checkpoint(i);
}
END_TEST

START_TEST(older_copy__deletes_nothing)
{
    begin(true);
    save_marks(300);
    struct kb_buf older = read_file(LOG "/log-offsets");
    save_marks(100);
    life_end(&l, true);
    put_back(LOG "/log-offsets", &older);
    start();
    ck_assert_int_eq(log_dir_mark_get(orders(), LOG_DIR_START), 100 + LOG_DIR_START);
    ck_assert_int_eq(log_dir_mark_get(orders(), LOG_DIR_CLEANER), 100 + LOG_DIR_CLEANER);
    life_release(&l);
}
END_TEST

static void check_moved_log(int with_copies)
{
    begin(with_copies);
    save_marks(100);
    ck_assert_int_eq(exists(&l, "orders-0/log-offsets"), with_copies);
    life_end(&l, true);
    l.options.path = "/data/other";
    start();
    life_end(&l, true);
    ck_assert_int_eq(kb_fs_rename(sim_env_fs(l.env), LOG, "/data/other/orders-0"), 0);
    start();
    if (with_copies)
        expect_copied_marks(100);
    else
        ck_assert_int_eq(log_dir_mark_get(orders(), LOG_DIR_PURGED), LOG_DIR_PURGED_UNKNOWN);
    life_release(&l);
}

START_TEST(moved_log__keeps_its_offsets_or_knows_that_it_has_not)
{
    for (int i = 0; i < 2; i++)
        check_moved_log(i);
}
END_TEST

START_TEST(earlier_checkpoint__is_read_and_gets_a_checksum)
{
    static const char legacy[] = "0\n1\norders 0 7\n";
    struct dir_checkpoint_label label;
    begin(false);
    life_end(&l, true);
    sim_disk_put(disk(), ROOT "/log-start-offset-checkpoint", legacy, strlen(legacy));
    start();
    ck_assert_int_eq(log_dir_mark_get(orders(), LOG_DIR_START), 7);
    ck_assert_int_eq(log_dir_mark_get(orders(), LOG_DIR_PURGED), -1);
    (void)log_dir_due(l.dir, kb_env_now_ms(sim_env_kb(l.env)) + 1000);
    sim_world_run_for(l.world, 1000);
    struct kb_buf text = read_file(ROOT "/log-start-offset-checkpoint");
    ck_assert_int_eq(dir_checkpoint_verify(kb_view_of(text.data, text.size), &label), 0);
    ck_assert_int_eq(label.sequence, 1);
    ck_assert(!exists(&l, "orders-0/log-offsets"));
    log_dir_enable_copies(l.dir);
    sim_world_run_for(l.world, 1000);
    ck_assert(exists(&l, "orders-0/log-offsets"));
    kb_buf_release(&text);
    life_release(&l);
}
END_TEST

static void check_bad_partition_metadata(int damage)
{
    struct log_metadata m;
    begin(true);
    save_marks(100);
    life_end(&l, true);
    if (damage == DIGIT)
        change(LOG "/partition.metadata", "topic_id: ");
    else if (damage == MISSING)
        ck_assert_int_eq(sim_disk_remove(disk(), LOG "/partition.metadata"), 0);
    else
        ck_assert_int_eq(log_metadata_save(sim_env_fs(l.env), LOG, &topic, 0), 0);
    start();
    ck_assert(kb_uuid_equal(&l.first_topic, &topic));
    ck_assert_int_eq(log_metadata_load(sim_env_fs(l.env), LOG, &m), 0);
    ck_assert(kb_uuid_equal(&m.topic_id, &topic));
    ck_assert_int_ge(m.gaps_below, 500);
    life_release(&l);
}

START_TEST(bad_partition_metadata__is_rebuilt)
{
    for (int i = DIGIT; i < OLDER + 1; i++)
        check_bad_partition_metadata(i);
}
END_TEST

START_TEST(files_of_two_topics__refuse_the_start_until_one_is_gone)
{
    begin(true);
    save_marks(100);
    life_end(&l, true);
    ck_assert_int_eq(log_metadata_save(sim_env_fs(l.env), LOG, &l.found.directory_id, 0), 0);
    ck_assert(life_open(&l));
    ck_assert_int_eq(l.result, -KB_EEXIST);
    ck_assert_ptr_nonnull(strstr(l.reason, LOG "/partition.metadata"));
    ck_assert_ptr_nonnull(strstr(l.reason, LOG "/log-offsets"));
    life_end(&l, true);
    ck_assert_int_eq(sim_disk_remove(disk(), LOG "/partition.metadata"), 0);
    start();
    ck_assert(kb_uuid_equal(&l.first_topic, &topic));
    life_release(&l);
}
END_TEST

static void check_trash_entry(int variant)
{
    static const char *const files[] = {"partition.metadata", "set-aside", "log-offsets"};
    struct answer a = {0};
    char *name = dir_trash_name("orders", 0, &topic);
    char *path = kb_asprintf(ROOT "/%s/%s", name, files[variant]);
    begin(true);
    save_marks(100);
    log_trash_put(l.dir, orders(), &topic, on_done, &a);
    finish(&a);
    life_end(&l, true);
    ck_assert_int_eq(sim_disk_remove(disk(), path), 0);
    start();
    log_adopt_marks(l.dir, orders(), name, 1, on_done, &a);
    finish(&a);
    while (!log_dir_marks_gone(l.dir, orders(), on_done, &a))
        finish(&a);
    log_adopt(l.dir, orders(), name, &topic, on_done, &a);
    finish(&a);
    expect_copied_marks(100);
    ck_assert(exists(&l, "orders-0/partition.metadata"));
    (void)kb_free(name);
    (void)kb_free(path);
    life_release(&l);
}

START_TEST(trash_entry__survives_the_loss_of_any_small_file)
{
    for (int i = 0; i < 3; i++)
        check_trash_entry(i);
}
END_TEST

START_TEST(trash_entry__without_its_topic_id_becomes_stray)
{
    struct log_strays strays = {0};
    begin(false);
    life_end(&l, true);
    sim_disk_put(disk(),
                 ROOT "/t-0.0123456789abcdef0123456789abcdef-trash/00000000000000000000.log",
                 "records", 7);
    start();
    /* A lone segment was moved there by hand, and stays where it is. */
    ck_assert_int_eq(log_strays_list(sim_env_fs(l.env), ROOT, &strays), 0);
    ck_assert_uint_eq(strays.count, 0);
    life_end(&l, true);
    sim_disk_put(disk(), ROOT "/t-0.0123456789abcdef0123456789abcdef-trash/set-aside", "", 0);
    start();
    ck_assert_int_eq(log_strays_list(sim_env_fs(l.env), ROOT, &strays), 0);
    ck_assert_uint_eq(strays.count, 1);
    ck_assert_uint_eq(strays.items[0].size_bytes, 7);
    log_strays_release(&strays);
    life_release(&l);
}
END_TEST

enum { MANY = 200 };

static int count_copies(bool durable)
{
    int count = 0;
    for (int i = 0; i < MANY; i++) {
        struct kb_view text;
        struct log_offsets o;
        char *path = kb_asprintf(ROOT "/many-%d/log-offsets", i);
        count += sim_disk_view(disk(), path, durable, &text) == 0 &&
                 log_offsets_parse(text, &o) == 0 && o.start == 5;
        (void)kb_free(path);
    }
    return count;
}

START_TEST(many_logs__are_synced_only_at_the_close)
{
    struct answer a = {0};
    begin(true);
    for (int i = 0; i < MANY; i++) {
        struct log_dir_log *log = log_dir_log_add(l.dir, "many", i);
        make_log(log_dir_log_path(log));
        log_dir_mark_set(l.dir, log, LOG_DIR_START, 5);
    }
    log_dir_mark_flush(l.dir, LOG_DIR_START, on_done, &a);
    finish(&a);
    ck_assert_int_eq(count_copies(false), MANY);
    ck_assert_int_le(count_copies(true), 8);
    log_dir_close(l.dir, 1, on_done, &a);
    finish(&a);
    ck_assert_int_eq(count_copies(true), MANY);
    life_release(&l);
}
END_TEST

START_TEST(appends__do_not_write_the_copy)
{
    struct answer a = {0};
    begin(true);
    save_marks(100);
    struct kb_buf before = read_file(LOG "/log-offsets");
    log_dir_mark_set(l.dir, orders(), LOG_DIR_DURABLE, 200);
    log_dir_mark_set(l.dir, orders(), LOG_DIR_HIGH_WATERMARK, 200);
    log_dir_close(l.dir, 1, on_done, &a);
    finish(&a);
    struct kb_buf after = read_file(LOG "/log-offsets");
    ck_assert(
        kb_view_equal(kb_view_of(before.data, before.size), kb_view_of(after.data, after.size)));
    kb_buf_release(&before);
    kb_buf_release(&after);
    life_release(&l);
}
END_TEST

START_TEST(new_copy__does_not_vouch_for_missing_segments)
{
    struct kb_view bytes;
    begin(true);
    sim_disk_put(disk(), LOG "/00000000000000000200.log", "x", 1);
    save_marks(100); /* the first segment is empty */
    ck_assert_int_eq(sim_disk_remove(disk(), LOG "/00000000000000000000.log"), 0);
    save_marks(110);
    ck_assert_int_eq(sim_disk_view(disk(), LOG "/log-offsets", false, &bytes), -KB_ENOENT);
    save_marks(200);
    ck_assert_int_eq(sim_disk_view(disk(), LOG "/log-offsets", false, &bytes), 0);
    life_release(&l);
}
END_TEST

UNIT_MAIN("log_offsets", new_copy__does_not_vouch_for_missing_segments,
          bad_checkpoint__is_not_believed, older_copy__deletes_nothing,
          moved_log__keeps_its_offsets_or_knows_that_it_has_not,
          earlier_checkpoint__is_read_and_gets_a_checksum, bad_partition_metadata__is_rebuilt,
          files_of_two_topics__refuse_the_start_until_one_is_gone,
          trash_entry__survives_the_loss_of_any_small_file,
          trash_entry__without_its_topic_id_becomes_stray, many_logs__are_synced_only_at_the_close,
          appends__do_not_write_the_copy)
