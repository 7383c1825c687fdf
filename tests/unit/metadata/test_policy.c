/* A topic of each owner meets each operation. */
#include "coordinator/metadata/mirror/mirror.h"
#include "coordinator/metadata/policy.h"
#include "tests/unit/unit.h"

static char orders[] = "orders", schemas[] = "_schemas", offsets[] = "__consumer_offsets";
static char standby[] = "standby", unnamed[] = "";

/* A letter for each operation that is allowed. */
static void expect_allowed(struct meta_topic t, bool has_registry, const char *expected)
{
    char found[] = "PBJDASECF";
    _Static_assert(sizeof(found) == META_OP_COUNT_ + 1, "one letter for each operation");
    for (enum meta_operation op = 0; op < META_OP_COUNT_; op++) {
        struct meta_permit permit = meta_owner_permits(meta_topic_owner(&t, has_registry), op);
        if (permit.error == KW_NONE)
            continue;
        found[op] = '-';
        if (op == META_OP_ADD_PARTITIONS || op == META_OP_SET_CLEANUP)
            ck_assert_ptr_nonnull(permit.text);
    }
    ck_assert_str_eq(found, expected);
}

START_TEST(owner__follows_from_the_name)
{
    expect_allowed((struct meta_topic){.name = orders}, true, "PBJDASECF");
    expect_allowed((struct meta_topic){.name = offsets}, true, "-B---SECF");
    expect_allowed((struct meta_topic){.name = schemas}, true, "-BJ----CF");
    expect_allowed((struct meta_topic){.name = schemas}, false, "PBJDASECF");
}
END_TEST

START_TEST(owner__of_a_copy_comes_first_until_it_is_writable)
{
    struct meta_mirrored copy = {.mirror_name = standby};
    struct meta_topic t = {.name = schemas, .mirrored = &copy};
    ck_assert_int_eq(meta_topic_owner(&t, true), META_OWNER_MIRROR);
    expect_allowed(t, true, "-----S-CF");
    copy = (struct meta_mirrored){.mirror_name = unnamed, .state = META_MIRRORED_SEALING};
    ck_assert_int_eq(meta_topic_owner(&t, true), META_OWNER_RESTORE);
    expect_allowed(t, true, "-----S-CF");
    copy.state = META_MIRRORED_WRITABLE;
    ck_assert_int_eq(meta_topic_owner(&t, true), META_OWNER_REGISTRY);
    t.fenced_by = 1;
    expect_allowed(t, true, "-B---S---");
}
END_TEST

UNIT_MAIN("metadata_policy", owner__follows_from_the_name,
          owner__of_a_copy_comes_first_until_it_is_writable)
