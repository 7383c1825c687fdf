/* The planner for one broker's log directories, on seeded random brokers. */
#include <string.h>

#include "broker/cli/plan/directories.h"
#include "proto/base/prng.h"
#include "tests/unit/unit.h"

enum { DIRECTORIES_MAX = 5, REPLICAS_MAX = 120 };

/* The largest difference between two open directories. Topic -1 counts all. */
static size_t imbalance(const struct plan_directory *d, size_t count, const struct plan_replica *r,
                        size_t replicas, int32_t topic)
{
    size_t low = SIZE_MAX;
    size_t high = 0;
    for (size_t i = 0; i < count; i++) {
        size_t held = 0;
        for (size_t k = 0; k < replicas; k++)
            held += r[k].directory == i && (topic < 0 || r[k].topic == topic);
        ck_assert(!d[i].leaving || held == 0);
        low = d[i].open && held < low ? held : low;
        high = d[i].open && held > high ? held : high;
    }
    return high - low;
}

START_TEST(plan__evens_out_and_is_stable)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct plan_directory d[DIRECTORIES_MAX];
        struct plan_replica r[REPLICAS_MAX];
        struct plan_replica again[REPLICAS_MAX];
        struct kb_prng prng;
        int32_t topic = 0;
        kb_prng_init(&prng, seed);
        size_t count = 2 + seed % (DIRECTORIES_MAX - 1);
        size_t replicas = kb_prng_below(&prng, REPLICAS_MAX);
        for (size_t i = 0; i < count; i++) {
            bool leaving = i > 0 && kb_prng_below(&prng, 4) == 0;
            d[i] = (struct plan_directory){!leaving, leaving, INT64_MAX, 0, 0};
        }
        for (size_t k = 0; k < replicas; k++) {
            topic += kb_prng_below(&prng, 1 + seed % 9) == 0;
            r[k] = (struct plan_replica){
                topic, (int64_t)kb_prng_below(&prng, 1000), k % 3 == 0, true,
                kb_prng_below(&prng, seed % 7 < count ? 1 + seed % 7 : count)};
        }
        plan_directories(d, count, r, replicas);
        for (int32_t t = -1; t <= topic; t++)
            ck_assert_uint_le(imbalance(d, count, r, replicas, t), 1);
        memcpy(again, r, replicas * sizeof(r[0]));
        plan_directories(d, count, again, replicas);
        for (size_t k = 0; k < replicas; k++)
            ck_assert_uint_eq(again[k].directory, r[k].directory);
    }
}
END_TEST

START_TEST(plan__leaves_what_cannot_move_or_does_not_fit)
{
    struct plan_directory d[] = {{.leaving = true}, {.open = true, .room_bytes = 100}, {0}};
    struct plan_replica r[] = {{.size_bytes = 1},
                               {.size_bytes = 60, .movable = true},
                               {.size_bytes = 60, .movable = true}};
    plan_directories(d, 3, r, 3);
    ck_assert(r[0].directory == 0 && r[1].directory == 1 && r[2].directory == 0);
}
END_TEST

START_TEST(plan__counts_the_room_of_a_shared_volume_once)
{
    for (int64_t second_volume = 7; second_volume <= 8; second_volume++) {
        struct plan_directory d[] = {{.leaving = true},
                                     {.open = true, .room_bytes = 100, .volume_id = 7},
                                     {.open = true, .room_bytes = 100, .volume_id = second_volume}};
        struct plan_replica r[] = {{.size_bytes = 60, .movable = true},
                                   {.size_bytes = 60, .movable = true}};
        plan_directories(d, 3, r, 2);
        ck_assert_uint_eq(r[0].directory, 1);
        ck_assert_uint_eq(r[1].directory, second_volume == 7 ? 0 : 2);
    }
}
END_TEST

START_TEST(plan__spreads_the_leaders_of_a_topic)
{
    struct plan_directory d[] = {{.open = true, .room_bytes = 100},
                                 {.open = true, .room_bytes = 100}};
    struct plan_replica r[6];
    for (size_t k = 0; k < 6; k++)
        r[k] =
            (struct plan_replica){.size_bytes = 9 - (int64_t)k, .leader = k < 2, .movable = true};
    plan_directories(d, 2, r, 6);
    ck_assert_uint_eq(r[0].directory + r[1].directory, 1);
}
END_TEST

START_TEST(plan__shares_the_bytes_by_volume_size_and_is_stable)
{
    enum { COUNT = 60, LARGEST = 1 << 30 };
    for (uint64_t seed = 0; seed < 100; seed++) {
        int64_t ratio = 1 + (int64_t)(seed % 3);
        struct plan_directory d[] = {
            {.open = true, .room_bytes = INT64_MAX, .total_bytes = 1000},
            {.open = true, .room_bytes = INT64_MAX, .total_bytes = 1000 * ratio}};
        struct plan_replica r[COUNT];
        struct plan_replica again[COUNT];
        struct kb_prng prng;
        double bytes[2] = {0};
        kb_prng_init(&prng, seed);
        for (size_t k = 0; k < COUNT; k++)
            r[k] = (struct plan_replica){(int32_t)(k / 4),
                                         (int64_t)kb_prng_below(&prng, k % 2 == 0 ? LARGEST : 1000),
                                         false, true, k % 2};
        plan_directories(d, 2, r, COUNT);
        memcpy(again, r, sizeof(r));
        plan_directories(d, 2, again, COUNT);
        for (size_t k = 0; k < COUNT; k++) {
            ck_assert_uint_eq(again[k].directory, r[k].directory);
            bytes[r[k].directory] += (double)r[k].size_bytes;
        }
        double part = bytes[0] * (double)(1 + ratio) / (bytes[0] + bytes[1]);
        ck_assert_msg(part > 0.9 && part < 1.1, "seed %d: %f of its share", (int)seed, part);
    }
}
END_TEST

UNIT_MAIN("plan_directories", plan__shares_the_bytes_by_volume_size_and_is_stable,
          plan__evens_out_and_is_stable, plan__leaves_what_cannot_move_or_does_not_fit,
          plan__counts_the_room_of_a_shared_volume_once, plan__spreads_the_leaders_of_a_topic)
