/* Large batches of new logs, which share the inodes of their text files. */
#include "proto/base/err.h"
#include "replication/log/create.h"
#include "replication/log/recover.h"
#include "tests/unit/log/log_world.h"
#include "tests/unit/unit.h"

enum { LOGS = 150, EXISTING = 17 };

static struct item {
    struct kb_job job;
    struct log_creation creation;
    char dir[32];
} items[LOGS];
static int finished;

static int take_over(struct kb_job *job, struct kb_fs *fs)
{
    return -KB_EEXIST;
}

static void on_done(struct kb_job *job, int result)
{
    ck_assert_int_eq(result, job == &items[EXISTING].job ? -KB_EEXIST : 0);
    finished++;
}

static void create_all(struct lw *l)
{
    struct log_creator creator = {0};
    ck_assert_int_eq(kb_fs_mkdir(sim_env_fs(l->env), "/data"), 0);
    ck_assert_int_eq(kb_fs_sync_dir(sim_env_fs(l->env), "/"), 0);
    for (int i = 0; i < LOGS; i++) {
        struct item *it = &items[i];
        (void)snprintf(it->dir, sizeof(it->dir), "/data/t-%d", i);
        it->job = (struct kb_job){.run = take_over, .done = on_done};
        it->creation = (struct log_creation){.job = &it->job,
                                             .dir = it->dir,
                                             .topic_id = {{(uint8_t)(1 + i / 70)}},
                                             .first_epoch = i / 40,
                                             .first_offset = i / 100,
                                             .allocate_bytes = 4096};
        if (i == EXISTING)
            ck_assert_int_eq(kb_fs_mkdir(sim_env_fs(l->env), it->dir), 0);
        log_creator_add(&creator, sim_env_kb(l->env), &it->creation);
    }
    lw_run(l, 60000);
    ck_assert_int_eq(finished, LOGS);
}

static void expect_file(struct kb_fs *fs, const char *dir, const char *name, struct kb_buf *text)
{
    struct kb_buf found = {0};
    char *path = kb_asprintf("%s/%s", dir, name);
    ck_assert_int_eq(kb_fs_read_all(fs, path, 4096, &found), 0);
    ck_assert_uint_eq(found.size, text->size);
    ck_assert_mem_eq(found.data, text->data, found.size);
    (void)kb_free(path);
    kb_buf_release(&found);
    kb_buf_release(text);
}

START_TEST(every_log_keeps_its_own_text_through_a_change_and_a_power_loss)
{
    struct lw l;
    struct log_epochs epochs = {0};
    lw_init(&l, 1);
    create_all(&l);
    ck_assert_ptr_eq(items[2].creation.same_as, &items[1].creation);
    ck_assert_ptr_eq(items[EXISTING + 1].creation.same_as, &items[EXISTING].creation);
    items[2].creation.first_epoch = 9;
    (void)log_epochs_assign(&epochs, 9, 0);
    ck_assert_int_eq(log_epochs_save(sim_env_fs(l.env), items[2].dir, &epochs), 0);
    log_epochs_release(&epochs);
    lw_power_cut(&l, SIM_CRASH_DROP);
    for (int i = 0; i < LOGS; i++) {
        const struct log_creation *c = &items[i].creation;
        struct kb_buf text = {0};
        if (i == EXISTING)
            continue;
        log_metadata_format(&c->topic_id, 0, &text);
        expect_file(sim_env_fs(l.env), c->dir, LOG_FILE_METADATA, &text);
        (void)log_epochs_assign(&epochs, c->first_epoch, c->first_offset);
        log_epochs_format(&epochs, &text);
        log_epochs_release(&epochs);
        expect_file(sim_env_fs(l.env), c->dir, LOG_FILE_EPOCHS, &text);
    }
    lw_release(&l);
}
END_TEST

UNIT_MAIN("create", every_log_keeps_its_own_text_through_a_change_and_a_power_loss)
