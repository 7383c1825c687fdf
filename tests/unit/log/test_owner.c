/* The start of a data directory on a real file system, next to files, links and locks of other
 * programs and files of newer releases. A refused start must leave every name and byte in place. */
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/server/disk/file_private.h"
#include "broker/server/disk/fs_private.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/recover.h"
#include "tests/unit/unit.h"

#define BASE "00000000000000000000"
#define DELETED "data/t-0.00000000000000000123456789abcdef-delete"
#define METADATA "version: 0\ntopic_id: AAAAAAAAQACAAAAAAAAAAQ\n"
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static char root[64];
static struct srv_files files;
static struct srv_fs posix;
static struct kb_fs *const fs = &posix.fs;
static char reason[1024];
static size_t log_count;
static uint32_t digest;

static void enter(void)
{
    (void)snprintf(root, sizeof(root), "/tmp/kvorum-data-dir-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
    ck_assert_int_eq(chdir(root), 0);
    srv_files_init(&files, 8);
    srv_fs_init(&posix, &files);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    return remove(path);
}

static void leave(void)
{
    srv_files_release(&files);
    ck_assert_int_eq(chdir("/"), 0);
    ck_assert_int_eq(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void put_bytes(const char *path, const void *data, size_t size)
{
    char *parent = kb_strndup(path, (size_t)(strrchr(path, '/') - path));
    ck_assert_int_eq(kb_fs_mkdirs(fs, parent), 0);
    ck_assert_int_eq(kb_fs_replace(fs, path, data, size), 0);
    (void)kb_free(parent);
}

static void put(const char *path, const char *text)
{
    put_bytes(path, text, strlen(text));
}

static bool exists(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0;
}

static int digest_one(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    struct kb_buf bytes = {0};
    if (type == FTW_F)
        ck_assert_int_eq(kb_fs_read_all(fs, path, 1 << 20, &bytes), 0);
    kb_buf_append_str(&bytes, path);
    kb_buf_append(&bytes, &st->st_mtim, sizeof(st->st_mtim));
    digest += kb_crc32c(0, bytes.data, bytes.size);
    kb_buf_release(&bytes);
    return 0;
}

static uint32_t digest_all(void)
{
    digest = 0;
    ck_assert_int_eq(nftw(".", digest_one, 8, FTW_PHYS), 0);
    return digest;
}

static int start(void)
{
    struct dir_start s = {.path = kb_strdup("data"), .node_id = 1, .new_directory_id = {{7}}};
    int r = dir_start_run(&s, fs);
    (void)snprintf(reason, sizeof(reason), "%s", s.reason != NULL ? s.reason : "");
    log_count = s.log_count;
    dir_start_release(&s);
    kb_fs_unlock(fs, "data/.lock");
    return r;
}

static void expect_refusal(int error, const char *word)
{
    uint32_t before = digest_all();
    int r = start();
    ck_assert_msg(r == error && strstr(reason, word) != NULL, "%s: %d, %s", word, r, reason);
    ck_assert_uint_eq(digest_all(), before);
}

START_TEST(start__refuses_directories_of_other_programs)
{
    static const char *const cases[][3] = {
        {"data/meta.properties",
         "#\n#Mon Nov 23 11:20:11 UTC 2026\ncluster.id=kraft\n"
         "directory.id=AAAAAAAAQACAAAAAAAAAAQ\nnode.id=1\nversion=1\n",
         "Apache Kafka"},
        {"data/meta.properties", "#\nbroker.id=1\nversion=0\ncluster.id=zk\n", "Apache Kafka"},
        {"data/recovery-point-offset-checkpoint", "0\n0\n", "Apache Kafka"},
        {"data/00000000000000000000.log", "x", "00000000000000000000.log"},
        {"data/log-start-offset-checkpoint", "0\n0\n", "log-start-offset-checkpoint"},
        {"data/bootstrap.checkpoint", "x", "bootstrap.checkpoint"},
        {"data/orders-0/00000000000000000000.log", "x", "orders-0"},
        {"data/version-2/log.1", "ZKLG", "version-2"},
        {"data/do-not-delete/notes", "mine", "do-not-delete"},
        {"data/\033[2J\n/x", "", "\"?[2J?\""},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        enter();
        put(cases[i][0], cases[i][1]);
        expect_refusal(-KB_EEXIST, cases[i][2]);
        put("data/kvorum.reserve", ""); /* the first release was tried there */
        expect_refusal(-KB_EEXIST, cases[i][2]);
        leave();
    }
}
END_TEST

START_TEST(start__accepts_a_new_volume_and_its_own_directory)
{
    enter();
    put("data/lost+found/#12", "x");
    put("data/.snapshot/hourly", "x");
    put("data/server.properties", "x");
    put("data/clusterID", "x");           /* DataHub's Compose file saves it there */
    put("data/kvorum.state.tmp", "vers"); /* a crash during the first start */
    ck_assert_int_eq(start(), 0);
    put("data/t-0/partition.metadata", METADATA);
    put("data/backup-2024/notes.tmp", "x");
    put("data/notes.txt", "x");
    ck_assert_int_eq(start(), 0);
    ck_assert_uint_eq(log_count, 1);
    ck_assert_int_eq(unlink("data/kvorum.state"), 0);
    ck_assert_int_eq(start(), 0);
    put("data/copy-0/partition.metadata", METADATA);
    expect_refusal(-KB_EEXIST, "copy-0");
    put("data/do-not-delete/notes", "mine");
    expect_refusal(-KB_EEXIST, "do-not-delete");
    leave();
}
END_TEST

/* Java's FileLock is an fcntl lock, which flock does not see. */
START_TEST(lock__excludes_fcntl_locks_in_both_directions)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    enter();
    put("data/.lock", "");
    int fd = open("data/.lock", O_RDWR | O_CLOEXEC);
    ck_assert_int_eq(kb_fs_lock(fs, "data/.lock"), 0);
    ck_assert_int_eq(fcntl(fd, F_SETLK, &whole), -1);
    kb_fs_unlock(fs, "data/.lock");
    ck_assert_int_eq(fcntl(fd, F_SETLK, &whole), 0);
    ck_assert_int_eq(start(), -KB_EBUSY);
    ck_assert_int_eq(close(fd), 0);
    leave();
}
END_TEST

START_TEST(delete__removes_a_linked_partition_but_not_the_target)
{
    enter();
    ck_assert_int_eq(start(), 0);
    put("disk2/" BASE ".log", "records");
    put("disk2/notes", "mine");
    ck_assert_int_eq(symlink("../disk2", DELETED), 0);
    ck_assert_int_eq(start(), 0);
    ck_assert(!exists(DELETED) && !exists("disk2/" BASE ".log") && exists("disk2/notes"));
    leave();
}
END_TEST

START_TEST(delete__keeps_foreign_files_and_follows_no_inner_link)
{
    enter();
    ck_assert_int_eq(start(), 0);
    put(DELETED "/" BASE ".log", "records");
    put(DELETED "/" BASE ".log.bak", "mine");
    put("archive/" BASE ".log", "mine");
    ck_assert_int_eq(symlink("../../archive", DELETED "/archive"), 0);
    ck_assert_int_eq(start(), 0);
    ck_assert(!exists(DELETED "/" BASE ".log"));
    ck_assert(exists(DELETED "/" BASE ".log.bak") && exists("archive/" BASE ".log"));
    leave();
}
END_TEST

START_TEST(recovery__removes_only_its_own_temporary_files)
{
    static const char *const ours[] = {"t-0/cut-limit.tmp", "t-0/" BASE ".log.7.deleted",
                                       "t-0/" BASE ".index.swap",
                                       "t-0/" BASE "-0000000001.checkpoint.tmp"};
    static const char *const foreign[] = {"t-0/notes.tmp", "t-0/keys.deleted", "t-0/myindex.swap",
                                          "t-0/" BASE ".csv.cleaned"};
    struct log_recovery recovery = {.dir = "t-0"};
    enter();
    for (size_t i = 0; i < COUNT(ours); i++) {
        put(ours[i], "x");
        put(foreign[i], "x");
    }
    ck_assert_int_eq(log_recovery_run(fs, &recovery), 0);
    for (size_t i = 0; i < COUNT(ours); i++)
        ck_assert_msg(!exists(ours[i]) && exists(foreign[i]), "%s, %s", ours[i], foreign[i]);
    log_recovery_release(&recovery);
    leave();
}
END_TEST

START_TEST(start__refuses_newer_formats_by_name)
{
    static const char *const cases[][2] = {
        {"data/meta.properties", "#\nnode.id=1\nversion=7\n"},
        {"data/kvorum.state", "version=6\njournal=1\n"},
        {"data/kvorum.state", "version=7\njournal=1\n"},
        {"data/.kafka_cleanshutdown", "{\"version\":1,\"brokerEpoch\":4}"},
        {"data/replication-offset-checkpoint", "1\n0\n"},
        {"data/recovery-point-offset-checkpoint", "1\n0\n"},
        {"data/log-start-offset-checkpoint", "1\n1\nt 0 5\n"},
        {"data/cleaner-offset-checkpoint", "12\n"},
        {"data/t-0/partition.metadata", "version: 1\n"},
        {"data/t-0/leader-epoch-checkpoint", "1\n1\n0 0\n"},
        {"data/t-0/leader-epoch-copy", "1\n1\n0 0 0\n"},
        {"data/t-0/cut-limit", "1\ncut 5\n"},
        {"data/t-0/cut-tail", "1\n"},
        {"data/t-0/suspect", "1\n"},
        {"data/t-0/" BASE ".snapshot", NULL},
        {"data/t-0/reset-producers", NULL},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        enter();
        ck_assert_int_eq(start(), 0);
        put("data/.kafka_cleanshutdown", "{\"version\":0,\"brokerEpoch\":4}");
        if (cases[i][1] != NULL)
            put(cases[i][0], cases[i][1]);
        else
            put_bytes(cases[i][0], "\0\2another layout", 16);
        expect_refusal(-KB_EUNSUPPORTED, cases[i][0]);
        leave();
    }
}
END_TEST

static void start_with_each_flip(const char *path, struct kb_buf *bytes)
{
    for (size_t bit = 0; bit < 16; bit++) {
        bytes->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        put_bytes(path, bytes->data, bytes->size);
        ck_assert_msg(start() == 0, "bit %zu: %s", bit, reason);
        bytes->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    kb_buf_release(bytes);
}

START_TEST(start__tells_a_flipped_version_by_the_checksum)
{
    struct log_producers *producers = log_producers_new(&(struct log_producers_config){0});
    struct log_epoch_entry entry = {3, 0};
    struct kb_buf epochs = {0};
    struct kb_buf snapshot = {0};
    enter();
    ck_assert_int_eq(start(), 0);
    log_epochs_format(&(struct log_epochs){&entry, 1, 1}, &epochs);
    start_with_each_flip("data/t-0/leader-epoch-checkpoint", &epochs);
    log_producers_serialize(producers, &snapshot);
    start_with_each_flip("data/t-0/" BASE ".snapshot", &snapshot);
    (void)log_producers_free(producers);
    leave();
}
END_TEST

UNIT_MAIN("log_owner", start__refuses_directories_of_other_programs,
          start__accepts_a_new_volume_and_its_own_directory,
          lock__excludes_fcntl_locks_in_both_directions,
          delete__removes_a_linked_partition_but_not_the_target,
          delete__keeps_foreign_files_and_follows_no_inner_link,
          recovery__removes_only_its_own_temporary_files, start__refuses_newer_formats_by_name,
          start__tells_a_flipped_version_by_the_checksum)
