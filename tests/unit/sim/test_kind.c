#include "tests/sim/sim_kind.h"
#include "tests/unit/unit.h"

START_TEST(any_100_seeds__include_every_kind)
{
    uint64_t last[SIM_KINDS] = {0};
    for (uint64_t seed = 1; seed <= 1000100; seed++) {
        last[sim_kind_of(seed)] = seed;
        for (int kind = 0; kind < SIM_KINDS; kind++) {
            if (seed - last[kind] >= 100)
                ck_abort_msg("no kind %d up to seed %llu", kind, (unsigned long long)seed);
        }
    }
}
END_TEST

START_TEST(named_seeds__keep_their_kind)
{
    ck_assert_int_eq(sim_kind_of(81231413), SIM_KIND_MIRROR);
    for (uint64_t i = 0; i < 100; i++) {
        ck_assert_int_eq(sim_kind_of(30000000000 + i), SIM_KIND_REVERSAL);
        ck_assert_int_eq(sim_kind_of(31000000000 + i), SIM_KIND_SCHEMAS);
        ck_assert_int_eq(sim_kind_of(32000000000 + i), SIM_KIND_DELAY);
    }
}
END_TEST

UNIT_MAIN("sim_kind", any_100_seeds__include_every_kind, named_seeds__keep_their_kind)
