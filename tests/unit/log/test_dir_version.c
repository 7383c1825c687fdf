/* The version of a data directory, which keeps earlier releases out. */
#include <string.h>

#include "tests/unit/log/dir_life.h"

static void expect_version(struct life *l, const char *line)
{
    static const char *const files[] = {ROOT "/meta.properties", ROOT "/kvorum.state"};
    for (size_t f = 0; f < 2; f++) {
        struct kb_view v;
        ck_assert_int_eq(sim_disk_view(sim_host_disk(l->host), files[f], true, &v), 0);
        ck_assert_msg(memmem(v.data, v.size, line, strlen(line)) != NULL, "%s", files[f]);
    }
}

static void raise_version(struct life *l, enum log_dir_version version)
{
    log_dir_raise_version(l->dir, version);
    /* Raising the version takes two writes, and each of these calls queues behind one of them. */
    for (int write = 0; write < 2; write++) {
        struct answer a = {0};
        log_dir_set_creations(l->dir, 1, on_done, &a);
        ck_assert(wait_for(l, &a));
    }
}

/* A flipped bit must not prevent a rollback, and a lost file must not allow one. */
START_TEST(version__rises_only_on_request_and_never_falls)
{
    struct life l;
    struct kb_view v;
    life_init(&l, 3);
    struct sim_disk *disk = sim_host_disk(l.host);
    ck_assert(life_open(&l));
    raise_version(&l, LOG_DIR_V2);
    life_end(&l, true);
    ck_assert_int_eq(sim_disk_view(disk, ROOT "/meta.properties", true, &v), 0);
    const uint8_t *digit = (const uint8_t *)memmem(v.data, v.size, "version=2", 9) + 8;
    ck_assert_int_eq(sim_disk_flip_bit(disk, ROOT "/meta.properties", (size_t)(digit - v.data), 0),
                     0);
    ck_assert(life_open(&l));
    raise_version(&l, LOG_DIR_V2);
    expect_version(&l, "version=2\n");

    raise_version(&l, LOG_DIR_V3);
    life_end(&l, true);
    expect_version(&l, "version=3\n");
    sim_disk_put(disk, ROOT "/kvorum.state", "", 0);
    ck_assert(life_open(&l));
    raise_version(&l, LOG_DIR_V2); /* as happens while the metadata is replayed */
    expect_version(&l, "version=3\n");
    life_release(&l);
}
END_TEST

UNIT_MAIN("log_dir_version", version__rises_only_on_request_and_never_falls)
