/* The checker of replicas, shown disks on which one promise is broken. It must name that one. */
#include "proto/base/mem.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/sim_replica_check.h"
#include "tests/unit/sim/expect.h"

enum { NODES = 4 };

struct fixture {
    struct sim_checks checks;
    struct sim_world *world;
    struct sim_disk *disks[NODES];
    struct kb_buf logs[NODES];
};

static void setup(struct fixture *f)
{
    *f = (struct fixture){.world = sim_world_new(1)};
    for (int i = 0; i < NODES; i++) {
        char name[8] = {'n', (char)('1' + i)};
        f->disks[i] = sim_host_disk(sim_world_add_host(f->world, name));
    }
}

static void end(struct fixture *f)
{
    for (int i = 0; i < NODES; i++)
        kb_buf_release(&f->logs[i]);
    (void)sim_world_free(f->world);
}

static void expect(struct fixture *f, int only)
{
    expect_only(&f->checks, only);
    end(f);
}

/* A batch of one record, which the caller owns. pid is the producer id, or -1. */
static struct kb_block *data_batch(int64_t offset, int32_t epoch, const char *text, int64_t pid,
                                   int32_t sequence)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    b.base_offset = offset;
    b.leader_epoch = epoch;
    b.producer_id = pid;
    b.producer_epoch = pid >= 0 ? 0 : -1;
    b.base_sequence = sequence;
    (void)kw_batch_builder_add(&b, 1, kw_bytes_of(NULL, 0), kw_bytes_of(text, strlen(text)));
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    kw_batch_builder_release(&b);
    return block;
}

static void dir_of(void *arg, uint32_t partition, char *text)
{
    (void)snprintf(text, 128, "data/t-%u", partition);
}

static void raw_record(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    (*(int *)arg)++;
}

static void put_data(struct fixture *f, int node, struct kb_block *b)
{
    kb_buf_append(&f->logs[node], b->data, b->size);
    sim_disk_put(f->disks[node], "data/t-0/00000000000000000000.log", f->logs[node].data,
                 f->logs[node].size);
}

static struct sim_disk *disk_of(void *arg, uint32_t node, const char *dir)
{
    return ((struct fixture *)arg)->disks[node];
}

static struct sim_replica_check *replicas_new(struct fixture *f)
{
    struct sim_replica_options o = {.checks = &f->checks,
                                    .disk_count = 3,
                                    .partitions = 1,
                                    .dir_of = dir_of,
                                    .disk_of = disk_of,
                                    .arg = f,
                                    .min_insync = 2};
    return sim_replica_check_new(&o);
}

START_TEST(replica_check__accepts_equal_replicas_and_names_the_rest)
{
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 1, "first", 9, 0), *b = data_batch(1, 1, "second", 9, 1);
    struct kb_block *other = data_batch(1, 2, "other", -1, -1);
    int raw = 0;
    for (int i = 0; i < 3; i++)
        put_data(&f, i, a);
    put_data(&f, 0, b);
    put_data(&f, 1, b);
    sim_replica_check_ack(c, 0, 1, 1, -1, kb_view_of(b->data, b->size));
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P9].failures, 0);
    sim_replica_check_compare(c, 0, (int64_t[]){2, 2, 1});
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P3].failures, 0);
    ck_assert_uint_gt(f.checks.check[SIM_CHECK_P3].checks, 0);
    put_data(&f, 2, other);
    sim_replica_check_compare(c, 0, (int64_t[]){2, 2, 1});
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P3].failures, 0);
    sim_replica_check_compare(c, 0, (int64_t[]){2, 2, 2});
    ck_assert_uint_gt(f.checks.check[SIM_CHECK_P3].failures, 0);
    sim_replica_check_ack(c, 0, 1, 1, -1, kb_view_of(other->data, other->size));
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P9].failures, 1);
    sim_replica_check_ack(c, 0, 1, 1, 1, kb_view_of(b->data, b->size));
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P22].failures, 0);
    sim_replica_check_ack(c, 0, 2, 2, 1, kb_view_of(b->data, b->size));
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P22].failures, 1);
    sim_replica_check_final(c, raw_record, &raw);
    ck_assert_int_eq(raw, 2);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P2].failures, 1);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P12].failures, 0);
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    (void)kb_block_unref(b);
    (void)kb_block_unref(other);
    end(&f);
}
END_TEST

START_TEST(replica_check__sees_an_earlier_segment_grow)
{ /* a power loss takes the end of a rolled segment, and the journal's replay puts it back */
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *batches[3];
    for (int i = 0; i < 3; i++) {
        batches[i] = data_batch(i, 1, "one", -1, -1);
        put_data(&f, 0, batches[i]);
    }
    put_data(&f, 1, batches[0]);
    sim_disk_put(f.disks[1], "data/t-0/00000000000000000002.log", batches[2]->data,
                 batches[2]->size);
    sim_replica_check_compare(c, 0, (int64_t[]){3, 3, 0});
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P3].failures, 1);
    put_data(&f, 1, batches[1]);
    sim_replica_check_compare(c, 0, (int64_t[]){3, 3, 0});
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P3].failures, 1);
    (void)sim_replica_check_free(c);
    for (int i = 0; i < 3; i++)
        (void)kb_block_unref(batches[i]);
    end(&f);
}
END_TEST

START_TEST(replica_check__remembers_what_was_committed)
{ /* the others have deleted it by the time a third one takes its own record for it */
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 2, "one", -1, -1), *b = data_batch(0, 1, "two", -1, -1);
    put_data(&f, 0, a);
    put_data(&f, 2, b);
    sim_replica_check_compare(c, 0, (int64_t[]){1, 0, 0});
    f.logs[0].size = 0;
    sim_disk_put(f.disks[0], "data/t-0/00000000000000000000.log", "", 0);
    sim_replica_check_compare(c, 0, (int64_t[]){1, 0, 0});
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P2].failures, 0);
    sim_replica_check_compare(c, 0, (int64_t[]){1, 0, 1});
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P2].failures, 1);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P3].failures, 0);
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    (void)kb_block_unref(b);
    end(&f);
}
END_TEST

START_TEST(replica_check__names_one_epoch_and_offset_with_two_values)
{
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 1, "one", -1, -1), *b = data_batch(0, 1, "two", -1, -1);
    put_data(&f, 0, a);
    put_data(&f, 1, b);
    sim_replica_check_compare(c, 0, (int64_t[]){0, 0, 0});
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P2].failures, 1);
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    (void)kb_block_unref(b);
    end(&f);
}
END_TEST

START_TEST(replica_check__knows_replicas_that_are_copied_anew)
{
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 1, "one", -1, -1);
    const char *path = "data/t-0/00000000000000000000.log";
    put_data(&f, 0, a);
    put_data(&f, 1, a);
    ck_assert_int_eq(sim_disk_rot_bit(f.disks[1], path, 70, 0), 0);
    sim_disk_put(f.disks[1], path, "", 0);
    sim_replica_check_ack(c, 0, 0, 0, -1, kb_view_of(a->data, a->size));
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P9].failures, 0);
    sim_disk_put(f.disks[0], path, "", 0); /* no bit has turned here */
    sim_replica_check_ack(c, 0, 0, 0, -1, kb_view_of(a->data, a->size));
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    expect(&f, SIM_CHECK_P9);
}
END_TEST

START_TEST(replica_check__names_members_that_lack_what_is_committed)
{
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 1, "one", -1, -1);
    put_data(&f, 0, a);
    put_data(&f, 1, a);
    sim_replica_check_hw(c, 0, 1, 3);
    sim_replica_check_hw(c, 0, 0, 7);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P4].checks, 5);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P4].failures, 0);
    sim_replica_check_hw(c, 0, 1, 7);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P4].failures, 1);
    sim_replica_check_replaced(c, 2);
    sim_replica_check_hw(c, 0, 1, 7);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P4].failures, 1);
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    expect(&f, SIM_CHECK_P4);
}
END_TEST

START_TEST(replica_check__names_who_reports_what_is_not_durable)
{
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 1, "one", -1, -1);
    sim_replica_check_reported(c, 1, 0, 0); /* no log exists yet */
    put_data(&f, 1, a);
    sim_replica_check_reported(c, 1, 0, 1);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P14].checks, 2);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P14].failures, 0);
    sim_disk_put(f.disks[2], "data/t-0/00000000000000000040.log", "", 0);
    sim_replica_check_reported(c, 2, 0, 40); /* emptied, to begin there */
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P14].failures, 0);
    sim_replica_check_reported(c, 1, 0, 2);
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    expect(&f, SIM_CHECK_P14);
}
END_TEST

static int32_t epoch_two(void *arg, int64_t offset)
{
    return offset == 0 ? -1 : 2;
}

START_TEST(replica_check__names_who_joins_too_early_and_wrong_epochs)
{
    struct fixture f;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 1, "one", -1, -1), *b = data_batch(1, 1, "two", -1, -1);
    put_data(&f, 1, a);
    sim_replica_check_joined(c, 0, 1, 2);
    sim_replica_check_epochs(c, 1, 0, epoch_two, NULL);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P7].checks, 0); /* the node reports none */
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P13].failures, 0);
    sim_replica_check_joined(c, 0, 2, 2);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P13].failures, 1);
    put_data(&f, 1, b);
    sim_replica_check_epochs(c, 1, 0, epoch_two, NULL);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P7].failures, 1);
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    (void)kb_block_unref(b);
    end(&f);
}
END_TEST

START_TEST(replica_check__names_repeated_and_missing_sequences)
{
    for (int missing = 0; missing < 2; missing++) {
        struct fixture f;
        int raw = 0;
        setup(&f);
        struct sim_replica_check *c = replicas_new(&f);
        struct kb_block *a = data_batch(0, 1, "one", 9, 0);
        struct kb_block *b = data_batch(1, 1, "two", 9, missing ? 2 : 0);
        for (int i = 0; i < 3; i++) {
            put_data(&f, i, a);
            put_data(&f, i, b);
        }
        sim_replica_check_final(c, raw_record, &raw);
        ck_assert_uint_eq(f.checks.check[SIM_CHECK_P11].failures, missing ? 1 : 0);
        ck_assert_uint_eq(f.checks.check[SIM_CHECK_P12].failures, missing ? 0 : 1);
        (void)sim_replica_check_free(c);
        (void)kb_block_unref(a);
        (void)kb_block_unref(b);
        end(&f);
    }
}
END_TEST

/* Only who is to hold a partition counts: copies elsewhere do not, and one that is missing there
 * does. */
START_TEST(replica_check__looks_at_those_who_hold_the_partition)
{
    struct fixture f;
    int raw = 0;
    setup(&f);
    struct sim_replica_check *c = replicas_new(&f);
    struct kb_block *a = data_batch(0, 1, "one", -1, -1);
    put_data(&f, 1, a);
    put_data(&f, 2, a);
    ck_assert(!sim_replica_check_ends_alike(c, 0));
    sim_replica_check_assign(c, 0, 1U << 1 | 1U << 2);
    ck_assert(sim_replica_check_ends_alike(c, 0));
    ck_assert_int_eq(sim_replica_check_first_end(c, 0), 1);
    sim_replica_check_ack(c, 0, 0, 0, -1, kb_view_of(a->data, a->size));
    sim_replica_check_final(c, raw_record, &raw);
    ck_assert_int_eq(raw, 1);
    ck_assert_uint_eq(sim_checks_failures(&f.checks), 0);
    sim_replica_check_assign(c, 0, 1U << 0 | 1U << 1);
    ck_assert(!sim_replica_check_ends_alike(c, 0));
    sim_replica_check_ack(c, 0, 0, 0, -1, kb_view_of(a->data, a->size));
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P9].failures, 1);
    sim_replica_check_final(c, raw_record, &raw);
    ck_assert_uint_eq(f.checks.check[SIM_CHECK_P3].failures, 1);
    (void)sim_replica_check_free(c);
    (void)kb_block_unref(a);
    end(&f);
}
END_TEST

UNIT_MAIN("sim_replica_check", replica_check__accepts_equal_replicas_and_names_the_rest,
          replica_check__sees_an_earlier_segment_grow, replica_check__remembers_what_was_committed,
          replica_check__names_one_epoch_and_offset_with_two_values,
          replica_check__knows_replicas_that_are_copied_anew,
          replica_check__names_members_that_lack_what_is_committed,
          replica_check__names_who_reports_what_is_not_durable,
          replica_check__names_who_joins_too_early_and_wrong_epochs,
          replica_check__names_repeated_and_missing_sequences,
          replica_check__looks_at_those_who_hold_the_partition)
