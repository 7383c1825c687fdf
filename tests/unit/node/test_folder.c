/* The folder's marker on three nodes: mismatches, folders without a marker, and a new folder. */
#include "broker/node/controller/controller.h"
#include "broker/features/tier/folder.h"
#include "broker/features/tier/folder_listing.h"
#include "coordinator/metadata/backup/backup.h"
#include "tests/unit/node/tiered_fleet.h"

static const struct meta_image *image(void)
{
    return tiered_controller()->image;
}

static uint64_t writes(void)
{
    const uint64_t *calls = sim_bucket_counts(tiered_bucket)->calls;
    return calls[KB_BUCKET_PUT] + calls[KB_BUCKET_DELETE];
}

static void upload(void)
{
    int64_t end = tiered_fill(1, 2);
    tiered_until(tiered_record()->end_offset == end);
}

/* The committed one, or one so many generations later. Valid until the next call. */
static const char *marker(uint64_t ahead)
{
    static char key[TIER_NAME_SIZE];
    struct meta_folder_marker m = meta_folder_marker(image());
    m.generation += ahead;
    tier_marker_format(meta_bucket_folder(image()), m, key);
    return key;
}

static bool all_report(const char *text)
{
    for (int id = 1; id <= 3; id++) {
        const char *why = node_folder_mismatch(fleet_node(id));
        if (text == NULL ? why != NULL : why == NULL || strstr(why, text) == NULL)
            return false;
    }
    return true;
}

static void restart(void)
{
    fleet_start("123");
    fleet_expect_cluster("123");
    fleet_run_for(4000); /* the preferred leader returns */
}

static void begin(void)
{
    tiered_begin(1);
    upload();
    fleet_run_for(4000);
    tiered_expect_tidy(0);
}

static void expect_no_writes(void)
{
    uint64_t before = writes();
    (void)tiered_fill(1, 2);
    fleet_run_for(10000);
    ck_assert_uint_eq(writes(), before);
}

START_TEST(marker__changes_before_each_commit_and_at_a_start_but_not_while_idle)
{
    begin();
    uint64_t generation = meta_folder_marker(image()).generation;
    upload();
    ck_assert_uint_gt(meta_folder_marker(image()).generation, generation);
    tiered_expect_tidy(0);
    generation = meta_folder_marker(image()).generation;
    fleet_run_for(70000);
    ck_assert_uint_eq(meta_folder_marker(image()).generation, generation);
    sim_bucket_store(tiered_bucket, marker(1), "", 0); /* of a claim that a crash has ended */
    restart();
    fleet_run_for(4000); /* a running owner could still claim */
    ck_assert_uint_gt(meta_folder_marker(image()).generation, generation);
    upload();
    tiered_expect_tidy(0);
    ck_assert_uint_eq(sim_bucket_count(tiered_bucket), tiered_stored() + 2);
    ck_assert(!fleet_logged("folder_mismatch"));
    fleet_end();
}
END_TEST

START_TEST(marker__that_is_missing_stops_commits_and_deletions_until_it_is_back)
{
    begin();
    upload();
    size_t with_garbage = tiered_stored();
    ck_assert_uint_gt(with_garbage, tiered_verify().names);
    ck_assert_int_eq(sim_bucket_remove(tiered_bucket, marker(0)), 0);
    tiered_until(all_report("lacks the object"));
    ck_assert_uint_eq(tiered_stored(), with_garbage);
    expect_no_writes();
    sim_bucket_store(tiered_bucket, marker(0), "", 0);
    tiered_until(all_report(NULL) && tiered_record()->end_offset == 6);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(marker__of_a_clone_makes_the_running_owner_claim)
{
    char shared[TIER_NAME_SIZE];
    begin();
    memcpy(shared, marker(0), sizeof(shared));
    sim_bucket_store(tiered_bucket, marker(1), "", 0);
    fleet_run_for(3000);
    ck_assert_ptr_null(sim_bucket_find(tiered_bucket, shared));
    ck_assert(all_report(NULL));
    fleet_end();
}
END_TEST

START_TEST(marker__is_left_to_a_running_owner_after_a_start)
{
    begin();
    uint64_t generation = meta_folder_marker(image()).generation;
    size_t stored = tiered_stored();
    restart();
    ck_assert_uint_eq(meta_folder_marker(image()).generation, generation);
    sim_bucket_store(tiered_bucket, marker(1), "", 0); /* the owner's claim */
    ck_assert_int_eq(sim_bucket_remove(tiered_bucket, marker(0)), 0);
    tiered_set("retention.ms", "1");
    tiered_until(all_report("this cluster is older"));
    fleet_run_for(10000);
    ck_assert_uint_eq(tiered_stored(), stored);
    fleet_end();
}
END_TEST

/* The other copy may not delete, so the committed marker is still there. */
START_TEST(new_folder__leaves_a_newer_folder_as_it_is)
{
    struct meta_result result = {0};
    begin();
    sim_bucket_store(tiered_bucket, marker(2), "", 0);
    (void)tiered_fill(1, 2);
    tiered_until(all_report("this cluster is older"));
    ck_assert_int_eq(tiered_record()->end_offset, 2);
    expect_no_writes();
    size_t old = tiered_stored();
    meta_folder_leave(image(), 7, &result);
    tiered_submit(&result);
    tiered_until(all_report(NULL) && tiered_record()->end_offset == 6);
    tiered_expect_tidy(old - 1); /* the manifest still refers to the first object */
    tiered_set("retention.ms", "1");
    tiered_until(tiered_record()->manifest == NULL);
    fleet_run_for(10000);
    ck_assert_uint_eq(tiered_stored(), old);
    fleet_end();
}
END_TEST

START_TEST(new_folder__commits_no_upload_to_the_old_one)
{
    struct meta_result result = {0};
    struct tier_name name;
    begin();
    sim_bucket_settings(tiered_bucket)->delay_us_min = 300000;
    sim_bucket_settings(tiered_bucket)->delay_us_max = 300000;
    int64_t end = tiered_fill(1, 2);
    tiered_until(sim_bucket_in_flight(tiered_bucket) > 0);
    meta_folder_leave(image(), 7, &result);
    tiered_submit(&result);
    tiered_until(tiered_record()->end_offset == end);
    ck_assert_int_eq(tier_name_parse(tiered_record()->manifest, &name), 0);
    ck_assert_uint_eq(name.bootstrap_id, 7);
    fleet_end();
}
END_TEST

/* Leaves the metadata and the bucket as release 0.5.0 did. */
static void remove_marker(void)
{
    Kc__FolderRecord r = KC__FOLDER_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    struct meta_result result = {0};
    r.has_folder = r.has_generation = r.has_token = true;
    r.folder = meta_bucket_folder(image());
    ck_assert_int_eq(sim_bucket_remove(tiered_bucket, marker(0)), 0);
    record.kind_case = KC__RECORD__KIND_FOLDER;
    record.folder = &r;
    meta_records_add(&result.records, &record);
    ck_assert_int_eq(node_controller_submit(tiered_controller(), &result, NULL, NULL), 0);
    tiered_until(meta_folder_marker(image()).generation == 0);
}

START_TEST(unmarked_folder__shows_its_age_by_its_contents)
{
    enum { CRASH, TWO_UPLOADS, ONE_UPLOAD, BACKUP, MARKER, CASES };
    for (int i = CRASH; i < CASES; i++) {
        char key[TIER_NAME_SIZE];
        struct tier_name name;
        begin();
        remove_marker();
        ck_assert_uint_eq(sim_bucket_count(tiered_bucket), tiered_stored() + 1);
        ck_assert_int_eq(tier_name_parse(tiered_record()->manifest, &name), 0);
        name.sequence += i == TWO_UPLOADS ? 2 : 1;
        tier_name_format(&name, key);
        if (i == BACKUP)
            meta_backup_key_format(&(struct meta_backup_key){.id = {name.bootstrap_id, 1}}, key);
        if (i == ONE_UPLOAD)
            ck_assert_int_eq(sim_bucket_remove(tiered_bucket, tiered_record()->manifest), 0);
        sim_bucket_store(tiered_bucket, i == MARKER ? marker(2) : key, "", 0);
        restart();
        ck_assert_msg(all_report(i == CRASH ? NULL : "this cluster is older"), "case %d", i);
        if (i == CRASH)
            upload();
        else
            expect_no_writes();
        fleet_end();
    }
}
END_TEST

UNIT_MAIN("node_folder", marker__changes_before_each_commit_and_at_a_start_but_not_while_idle,
          marker__that_is_missing_stops_commits_and_deletions_until_it_is_back,
          marker__of_a_clone_makes_the_running_owner_claim,
          marker__is_left_to_a_running_owner_after_a_start,
          new_folder__leaves_a_newer_folder_as_it_is, new_folder__commits_no_upload_to_the_old_one,
          unmarked_folder__shows_its_age_by_its_contents)
