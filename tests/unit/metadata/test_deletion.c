/* The cluster's deletion defaults change only when the operator has made all files equal. */
#include "coordinator/metadata/deletion.h"
#include "coordinator/metadata/image_private.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define FOREVER META_KEEP_ALL
enum { UNHEARD = -1, HOUR = 1, WEEK = 168 };

static struct meta_deletion_defaults files[TOY_BROKERS_MAX + 1];

static const struct meta_deletion_defaults *file_of(void *arg, const struct meta_broker *b)
{
    return files[b->id].values[0] != UNHEARD ? &files[b->id] : NULL;
}

static size_t record(struct toy *t)
{
    meta_controller_record_defaults(t->c, file_of, NULL, &t->result);
    return toy_commit(t);
}

static void set_file(int32_t id, int64_t value)
{
    for (size_t key = 0; key < META_DELETION_KEYS; key++)
        files[id].values[key] = value;
}

static void start(struct toy *t, int32_t id, int64_t value, bool new_directory)
{
    if (id != 1) { /* the toy's controller cannot restart */
        if (t->brokers[id].up)
            toy_kill(t, id);
        toy_run(t, 1000);
        ck_assert_int_eq(toy_start(t, id, &(struct toy_start){.new_directory = new_directory}),
                         KW_NONE);
        toy_unfence(t, id);
    }
    set_file(id, value);
    (void)record(t);
}

static int64_t recorded(const struct toy *t, enum meta_deletion_key key)
{
    const struct meta_deletion_defaults *d = meta_cluster_defaults(t->committed);
    return d != NULL ? d->values[key] : UNHEARD;
}

static int64_t retention(const struct toy *t)
{
    return recorded(t, META_DELETION_RETENTION_MS);
}

static struct toy *cluster_with(int voters, int64_t value)
{
    struct toy *t = toy_up(voters);
    for (int32_t id = 1; id <= voters; id++)
        set_file(id, value);
    ck_assert_uint_eq(record(t), 1);
    ck_assert_uint_eq(record(t), 0);
    (void)toy_topic(t, "t", "1", NULL);
    return t;
}

/* The record of level 11: the cluster's value, and the present files of the nodes 1 to `nodes`. */
static void record_as_level_11(struct toy *t, int64_t value, int32_t nodes)
{
    struct meta_deletion_defaults cluster;
    Kc__DeletionDefaultsRecord r = KC__DELETION_DEFAULTS_RECORD__INIT;
    Kc__DeletionDefaultsRecord__File items[TOY_BROKERS_MAX];
    Kc__DeletionDefaultsRecord__File *list[TOY_BROKERS_MAX];
    for (size_t key = 0; key < META_DELETION_KEYS; key++)
        cluster.values[key] = value;
    r.cluster = cluster.values;
    r.n_cluster = META_DELETION_KEYS;
    r.files = list;
    for (int32_t id = 1; id <= nodes; id++) {
        Kc__DeletionDefaultsRecord__File *f = list[r.n_files++] = &items[id - 1];
        kc__deletion_defaults_record__file__init(f);
        f->has_node_id = f->has_directory_id = true;
        f->node_id = id;
        f->directory_id = kc_uuid_field(&t->brokers[id].directory);
        f->values = files[id].values;
        f->n_values = META_DELETION_KEYS;
    }
    meta_records_add(&t->result.records, META_RECORD(DELETION_DEFAULTS, .deletion_defaults = &r));
    (void)toy_commit(t);
}

START_TEST(first_record__needs_all_files_and_keeps_most)
{
    struct toy *t = toy_up(3);
    set_file(1, HOUR);
    set_file(2, HOUR);
    set_file(3, WEEK);
    (void)toy_topic(t, "t", "1", NULL);
    set_file(3, UNHEARD);
    ck_assert_uint_eq(record(t), 0);
    set_file(3, WEEK);
    ck_assert_uint_eq(record(t), 1);
    ck_assert_int_eq(retention(t), WEEK);
    (void)toy_free(t);
}

START_TEST(edits__apply_with_the_last_file)
{
    static const int64_t values[] = {HOUR, FOREVER};
    struct toy *t = cluster_with(3, WEEK);
    for (size_t i = 0; i < 2; i++) {
        int64_t before = retention(t);
        for (int32_t id = 3; id >= 1; id--) {
            ck_assert_int_eq(retention(t), before);
            start(t, id, values[i], false);
        }
        for (enum meta_deletion_key key = 0; key < META_DELETION_KEYS; key++)
            ck_assert_int_eq(recorded(t, key), values[i]);
    }
    (void)toy_free(t);
}

START_TEST(nodes__that_join_change_nothing)
{
    struct toy *t = cluster_with(1, WEEK);
    start(t, 2, HOUR, false);
    start(t, 3, HOUR, false);
    start(t, 4, FOREVER, false);
    ck_assert_int_eq(retention(t), WEEK);
    ck_assert_int_eq(meta_file_defaults(t->committed, 4)->values[0], FOREVER);
    (void)toy_free(t);
}

START_TEST(empty_cluster__follows_its_longest_file)
{
    struct toy *t = toy_up(3);
    set_file(1, HOUR);
    set_file(2, HOUR);
    start(t, 3, FOREVER, false);
    ck_assert_int_eq(retention(t), FOREVER);
    start(t, 3, WEEK, true);
    ck_assert_int_eq(retention(t), WEEK);
    (void)toy_free(t);
}

START_TEST(node__that_is_replaced_is_no_edit)
{
    struct toy *t = cluster_with(3, WEEK);
    set_file(1, HOUR);
    record_as_level_11(t, WEEK, 3); /* which lacks the edit */
    start(t, 2, 2L * HOUR, false);
    start(t, 2, HOUR, true);
    start(t, 3, HOUR, true);
    start(t, 3, HOUR, false);
    ck_assert_int_eq(retention(t), WEEK);
    (void)toy_free(t);
}

START_TEST(edit__applies_when_the_last_node_gets_the_value_with_a_new_disk)
{
    struct toy *t = cluster_with(3, WEEK);
    start(t, 2, HOUR, false);
    start(t, 2, HOUR, true);
    start(t, 3, HOUR, true);
    ck_assert_int_eq(retention(t), WEEK);
    start(t, 1, HOUR, false);
    ck_assert_int_eq(retention(t), HOUR);

    start(t, 1, 0, false);
    start(t, 2, 0, false);
    ck_assert_int_eq(retention(t), HOUR);
    start(t, 3, 0, true);
    ck_assert_int_eq(retention(t), 0);
    (void)toy_free(t);
}

START_TEST(upgrade__keeps_what_any_file_kept_at_level_11)
{
    struct toy *t = cluster_with(3, HOUR);
    start(t, 4, WEEK, false);
    record_as_level_11(t, HOUR, 4);
    set_file(4, UNHEARD);
    ck_assert(!meta_own_file_suffices(t->committed));
    ck_assert_uint_eq(record(t), 1);
    ck_assert(meta_own_file_suffices(t->committed));
    ck_assert_int_eq(retention(t), WEEK);
    start(t, 4, HOUR, false);
    start(t, 4, FOREVER, false);
    ck_assert_int_eq(retention(t), HOUR);
    (void)toy_free(t);
}

START_TEST(file__of_an_unheard_node_stays)
{
    struct toy *t = cluster_with(3, WEEK);
    set_file(3, UNHEARD);
    start(t, 1, HOUR, false);
    start(t, 2, HOUR, false);
    ck_assert_int_eq(retention(t), WEEK);
    ck_assert_int_eq(meta_file_defaults(t->committed, 3)->values[0], WEEK);
    (void)toy_free(t);
}

START_TEST(trash__depends_only_on_the_voters)
{
    struct toy *t = cluster_with(1, WEEK);
    start(t, 2, WEEK, false);
    start(t, 1, HOUR, false);
    ck_assert_int_eq(recorded(t, META_DELETION_TRASH_MS), HOUR);
    ck_assert_int_eq(retention(t), WEEK);
    (void)toy_free(t);
}

START_TEST(time__is_recorded_only_where_a_broker_can_be_alone)
{
    for (int voters = 1; voters <= 3; voters += 2) {
        struct toy *t = cluster_with(voters, WEEK);
        meta_controller_confirm_time(t->c, 1000, &t->result);
        ck_assert_uint_eq(toy_commit(t), 0);
        start(t, 4, WEEK, false);
        meta_controller_confirm_time(t->c, 2000, &t->result);
        (void)toy_commit(t);
        ck_assert_int_eq(meta_confirmed_ms(t->committed), voters == 1 ? 2000 : 0);
        (void)toy_free(t);
    }
}

START_TEST(replay__rejects_corrupt_records)
{
    struct toy *t = cluster_with(1, WEEK);
    int64_t values[META_DELETION_KEYS] = {0};
    Kc__DeletionDefaultsRecord__File file = KC__DELETION_DEFAULTS_RECORD__FILE__INIT;
    Kc__DeletionDefaultsRecord__File *list[] = {&file};
    Kc__DeletionDefaultsRecord r = KC__DELETION_DEFAULTS_RECORD__INIT;
    const Kc__Record *whole = META_RECORD(DELETION_DEFAULTS, .deletion_defaults = &r);
    r.cluster = values;
    r.n_cluster = META_DELETION_KEYS - 1;
    ck_assert_int_eq(meta_image_apply_unpacked(t->committed, 0, whole, false, NULL), -KB_ECORRUPT);
    r.n_cluster++;
    values[0] = -1;
    ck_assert_int_eq(meta_image_apply_unpacked(t->committed, 0, whole, false, NULL), -KB_ECORRUPT);
    values[0] = 0;
    r.files = list;
    r.n_files = 1;
    ck_assert_int_eq(meta_image_apply_unpacked(t->committed, 0, whole, false, NULL), -KB_ECORRUPT);
    ck_assert_int_eq(retention(t), WEEK);
    (void)toy_free(t);
}

UNIT_MAIN("metadata_deletion", first_record__needs_all_files_and_keeps_most,
          edits__apply_with_the_last_file, nodes__that_join_change_nothing,
          empty_cluster__follows_its_longest_file, node__that_is_replaced_is_no_edit,
          edit__applies_when_the_last_node_gets_the_value_with_a_new_disk,
          upgrade__keeps_what_any_file_kept_at_level_11, file__of_an_unheard_node_stays,
          trash__depends_only_on_the_voters, time__is_recorded_only_where_a_broker_can_be_alone,
          replay__rejects_corrupt_records)
