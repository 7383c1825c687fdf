#ifndef TESTS_SIM_EXPECT_H
#define TESTS_SIM_EXPECT_H

#include "tests/sim/sim_checks.h"
#include "tests/unit/unit.h"

/* The checker of this promise has complained, and no other; -1: none has. */
static inline void expect_only(const struct sim_checks *checks, int only)
{
    for (int i = 0; i < SIM_CHECK_MAX_; i++) {
        if (i == only)
            ck_assert_msg(checks->check[i].failures > 0, "%s not noticed", sim_check_name(i));
        else
            ck_assert_msg(checks->check[i].failures == 0, "%s: %s", sim_check_name(i),
                          checks->check[i].first);
    }
}

#endif
