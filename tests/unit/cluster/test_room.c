/* The floors of free space, and the estimate of where new replicas go. */
#include "proto/cluster/room.h"
#include "tests/unit/unit.h"

#define GIB (UINT64_C(1) << 30)

static struct kc_room_directory disk(uint64_t free_gib, uint64_t volume_id)
{
    return (struct kc_room_directory){.open = true,
                                      .volume_id = volume_id,
                                      .total_bytes = 100 * GIB,
                                      .free_bytes = free_gib * GIB};
}

START_TEST(floors__rise_with_the_class_on_every_size)
{
    for (uint64_t total = 1 << 20; total <= INT64_MAX; total += total / 3) {
        uint64_t margin = total / 16 < 16 << 20 ? total / 16 : 16 << 20;
        for (enum kc_space_class c = KC_SPACE_CLEANUP; c < KC_SPACE_COPY; c++)
            ck_assert_uint_lt(kc_space_floor(c, total, margin),
                              kc_space_floor(c + 1, total, margin));
        ck_assert_uint_le(kc_space_floor(KC_SPACE_COPY, total, margin),
                          kc_space_floor(KC_SPACE_OPTIONAL, total, margin));
    }
}
END_TEST

START_TEST(place__avoids_an_almost_full_directory_unless_all_are)
{
    struct kc_room_directory d[] = {disk(14, 0), disk(80, 0)};
    struct kc_room room = {d, 2};
    for (int i = 0; i < 4; i++)
        ck_assert_uint_eq(kc_room_place(room, GIB, false), 1);
    d[1] = disk(14, 0);
    for (int i = 0; i < 4; i++)
        (void)kc_room_place(room, GIB, false);
    ck_assert_uint_eq(d[0].incoming_bytes, 2 * GIB);
    d[0].open = d[1].open = false;
    ck_assert_uint_eq(kc_room_place(room, GIB, false), 2);
    ck_assert_int_eq(kc_room_spread(room, KC_SPACE_COPY), 0);
}
END_TEST

START_TEST(spread__ends_at_the_tightest_directory)
{
    struct kc_room_directory d[] = {disk(25, 0), disk(80, 0)};
    ck_assert_int_eq(kc_room_spread((struct kc_room){d, 2}, KC_SPACE_COPY), 40 * GIB);
}
END_TEST

START_TEST(directories__on_one_volume_share_its_room)
{
    struct kc_room_directory d[] = {disk(25, 7), disk(25, 7)};
    struct kc_room room = {d, 2};
    ck_assert_int_eq(kc_room_spread(room, KC_SPACE_COPY), 20 * GIB);
    d[1].incoming_bytes = 21 * GIB;
    ck_assert_int_eq(kc_room_left(room, 0, KC_SPACE_COPY), -(int64_t)GIB);
}
END_TEST

START_TEST(volume__without_a_size_has_no_limit)
{
    struct kc_room_directory d = {.open = true};
    ck_assert_int_eq(kc_room_spread((struct kc_room){&d, 1}, KC_SPACE_COPY), INT64_MAX);
}
END_TEST

START_TEST(large_volume__takes_copies_but_no_balancing_beyond_85_percent)
{
    struct kc_room_directory d = {.open = true, .total_bytes = 1000 * GIB, .free_bytes = 45 * GIB};
    ck_assert_int_eq(kc_room_left((struct kc_room){&d, 1}, 0, KC_SPACE_COPY), 29 * GIB);
    ck_assert_int_eq(kc_room_left((struct kc_room){&d, 1}, 0, KC_SPACE_OPTIONAL),
                     -105 * (int64_t)GIB);
}
END_TEST

START_TEST(elastic_volume__has_room_for_every_class)
{
    struct kc_room_directory d = {
        .open = true, .total_bytes = INT64_MAX, .free_bytes = INT64_MAX, .incoming_bytes = GIB};
    struct kc_room room = {&d, 1};
    for (enum kc_space_class c = KC_SPACE_CLEANUP; c <= KC_SPACE_OPTIONAL; c++)
        ck_assert_int_gt(kc_room_spread(room, c), 1000000 * GIB);
    ck_assert_int_eq(kc_room_free(room, 0), INT64_MAX - GIB);
    d.free_bytes = INT64_MAX / 10;
    ck_assert_int_lt(kc_room_left(room, 0, KC_SPACE_OPTIONAL), 0);
}
END_TEST

START_TEST(figures_of_a_peer__do_not_overflow)
{
    struct kc_room_directory huge = {
        .open = true, .volume_id = 7, .total_bytes = UINT64_MAX, .free_bytes = UINT64_MAX};
    struct kc_room_directory d[] = {huge, huge};
    struct kc_room room = {d, 2};
    ck_assert_int_gt(kc_room_spread(room, KC_SPACE_OPTIONAL), 0);
    ck_assert_uint_eq(kc_space_add(INT64_MAX, UINT64_MAX), INT64_MAX);
    d[0].free_bytes = 0;
    d[0].margin_bytes = INT64_MAX;
    d[0].incoming_bytes = d[1].incoming_bytes = UINT64_C(1) << 63;
    ck_assert_int_lt(kc_room_free(room, 0), 0);
    ck_assert_int_lt(kc_room_left(room, 0, KC_SPACE_COPY), 0);
}
END_TEST

UNIT_MAIN("room", floors__rise_with_the_class_on_every_size,
          place__avoids_an_almost_full_directory_unless_all_are,
          spread__ends_at_the_tightest_directory, directories__on_one_volume_share_its_room,
          volume__without_a_size_has_no_limit,
          large_volume__takes_copies_but_no_balancing_beyond_85_percent,
          elastic_volume__has_room_for_every_class, figures_of_a_peer__do_not_overflow)
