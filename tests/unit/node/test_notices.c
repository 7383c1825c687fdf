/* Notices are set, replaced and cleared by key, and warnings cannot crowd out a problem. */
#include <check.h>
#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "tests/unit/unit.h"

START_TEST(set__reports_only_changes)
{
    static struct node n;
    ck_assert(node_notice_set(&n, "a", NODE_NOTICE_WARNING, "disk %d", 1));
    ck_assert(!node_notice_set(&n, "a", NODE_NOTICE_WARNING, "disk %d", 1));
    ck_assert(node_notice_set(&n, "b", NODE_NOTICE_WARNING, "other"));
    ck_assert(node_notice_set(&n, "a", NODE_NOTICE_PROBLEM, "disk %d", 2));
    ck_assert_str_eq(n.notices->text, "disk 2");
    ck_assert_int_eq(n.notices->severity, NODE_NOTICE_PROBLEM);
    ck_assert(node_notice_clear(&n, "a"));
    ck_assert(!node_notice_clear(&n, "a"));
    ck_assert_str_eq(n.notices->key, "b");
    ck_assert_ptr_null(n.notices->next);
    node_notices_free(&n);
}
END_TEST

START_TEST(set__keeps_room_for_problems)
{
    static struct node n;
    for (int i = 0; i <= NODE_NOTICES_MAX; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "%d", i);
        ck_assert(node_notice_set(&n, key, NODE_NOTICE_WARNING, "text") == (i < NODE_NOTICES_MAX));
    }
    ck_assert(node_notice_set(&n, "problem", NODE_NOTICE_PROBLEM, "text"));
    node_notices_free(&n);
}
END_TEST

UNIT_MAIN("notices", set__reports_only_changes, set__keeps_room_for_problems)
