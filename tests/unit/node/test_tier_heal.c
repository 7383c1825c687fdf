/* Objects, pages and manifests of a tiered partition are lost or corrupt, on three nodes. */
#include "broker/features/tier/findings.h"
#include "broker/features/tier/tier.h"
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/features.h"
#include "tests/unit/node/tiered_fleet.h"

static void (*tiered_adjust)(struct node_config *);
static uint32_t scrub_requests_per_s;
static uint64_t backup_interval_ms;

static void adjust(struct node_config *c)
{
    tiered_adjust(c);
    c->tier.scrub_requests_per_hour = scrub_requests_per_s * 3600;
    c->tier.scrub_interval_ms = 1000;
    c->backup.interval_ms = backup_interval_ms;
    c->backup.keep = 2;
}

static void restart_with(uint32_t requests_per_s, uint64_t interval_ms)
{
    scrub_requests_per_s = requests_per_s;
    backup_interval_ms = interval_ms;
    tiered_adjust = fleet[1].solo.adjust != adjust ? fleet[1].solo.adjust : tiered_adjust;
    for (int id = 1; id <= 3; id++)
        fleet[id].solo.adjust = adjust;
    fleet_start("123");
    fleet_expect_cluster("123");
}

/* Each has two records. */
static void upload(int objects)
{
    int64_t end = tiered_fill(objects, 2);
    tiered_until(tiered_record()->end_offset == end);
}

static void empty_disks(void)
{
    tiered_set("local.retention.ms", "1");
    tiered_until(node_partition_local_start(tiered_leader()) == tiered_record()->end_offset);
}

static struct tier_entry entry_at(int64_t offset)
{
    const char *name = tiered_record()->manifest;
    struct tier_manifest m;
    ck_assert_int_eq(tier_manifest_parse(sim_bucket_find(tiered_bucket, name)->bytes, name, &m), 0);
    const struct tier_entry e = m.entries[tier_manifest_find(&m, offset)];
    tier_manifest_release(&m);
    return e;
}

static void lose(const char *name)
{
    ck_assert_int_eq(sim_bucket_remove(tiered_bucket, name), 0);
}

static struct node_finding_counts counts(void)
{
    return node_finding_counts(tiered_controller());
}

static struct meta_scrub_cursor cursor(void)
{
    return meta_image_scrub(tiered_controller()->image)->cursor;
}

/* An upload of other records, which was abandoned before `real` was stored in its place. */
static void store_abandoned(const struct tier_entry *real, int32_t epoch)
{
    struct kb_block *batch = tiered_batch(-1);
    struct kb_buf bytes = {0};
    struct tier_name name;
    struct tier_entry e;
    char key[TIER_NAME_SIZE];
    ck_assert_int_eq(tier_name_parse(real->name, &name), 0);
    name.random--;
    tier_name_format(&name, key);
    kb_put_be64(batch->data, (uint64_t)real->start_offset);
    kb_put_be32(batch->data + 12, (uint32_t)epoch);
    kb_buf_append(&bytes, batch->data, batch->size);
    struct tier_builder *b = tier_builder_new(&(struct tier_builder_options){
        .name = key, .topic_id = name.topic_id, .start_offset = real->start_offset});
    ck_assert_int_eq(tier_builder_add(b, kb_view_of(batch->data, batch->size)), 0);
    ck_assert_int_eq(tier_builder_finish(b, real->start_offset + 1, NULL, 0, &bytes, &e), 0);
    sim_bucket_store(tiered_bucket, key, bytes.data, bytes.size);
    (void)tier_builder_free(b);
    (void)kb_block_unref(batch);
    kb_buf_release(&bytes);
}

START_TEST(rebuild__replaces_manifest_and_pages_without_abandoned_uploads)
{
    tiered_begin(1);
    upload(18);
    empty_disks();
    tiered_expect_tidy(0);
    const struct tier_entry real = entry_at(2);
    store_abandoned(&real, real.last_epoch);
    lose(tiered_record()->manifest);
    upload(1);
    tiered_expect_tidy(0);
    ck_assert_uint_eq(tiered_verify().pages, 2);

    const struct tier_entry page = entry_at(8);
    ck_assert(page.is_page);
    ck_assert_int_eq(sim_bucket_flip_bit(tiered_bucket, page.name, 200, 0), 0);
    upload(1);
    tiered_until(sim_bucket_find(tiered_bucket, page.name) == NULL);
    tiered_expect_tidy(0);
    ck_assert_int_eq(tiered_record()->start_offset, 0);
    fleet_end();
}
END_TEST

START_TEST(rebuild__leaves_a_gap_open_and_deletes_nothing_until_the_object_is_back)
{
    tiered_begin(2);
    upload(3);
    empty_disks();
    tiered_expect_tidy(0);
    const struct tier_entry real = entry_at(2);
    uint64_t deleted = node_tier_stats(node_partition_node(tiered_leader())).deleted_objects;
    store_abandoned(&real, real.last_epoch + 1);
    sim_bucket_damage(tiered_bucket, real.name, SIM_OBJECT_LOST);
    lose(tiered_record()->manifest);
    upload(1);
    tiered_until(counts().lost == 1);
    ck_assert(entry_at(2).is_page);
    fleet_run_for(5000);
    ck_assert_uint_eq(node_tier_stats(node_partition_node(tiered_leader())).deleted_objects,
                      deleted);
    restart_with(0, 0);
    ck_assert_uint_eq(counts().lost, 1);
    sim_bucket_damage(tiered_bucket, real.name, SIM_OBJECT_INTACT);
    tiered_until(counts().objects == 0);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(repair__uploads_a_whole_folder_again)
{
    tiered_begin(3);
    upload(10);
    for (size_t i = sim_bucket_count(tiered_bucket); i > 0; i--) {
        if (strstr(sim_bucket_at(tiered_bucket, i - 1)->key, "/tier/") != NULL)
            lose(sim_bucket_at(tiered_bucket, i - 1)->key);
    }
    empty_disks();
    tiered_expect_tidy(0);
    ck_assert_int_eq(tiered_record()->start_offset, 0);
    fleet_end();
}
END_TEST

START_TEST(repair__by_the_next_leader_finds_the_segment_and_the_object_in_a_page)
{
    tiered_begin(4);
    upload(5);
    const struct tier_entry bad = entry_at(8);
    upload(5);
    ck_assert(entry_at(8).is_page);
    ck_assert_int_eq(sim_bucket_flip_bit(tiered_bucket, bad.name, 100, 0), 0);
    tiered_faults->outage = KB_BUCKET_UNREACHABLE;
    tiered_set("local.retention.ms", "1");
    fleet_run_for(5000);
    fleet_kill((char[]){(char)('0' + node_partition_node(tiered_leader())->config.node_id), '\0'});
    sim_bucket_heal(tiered_bucket);
    tiered_until(node_partition_local_start(tiered_leader()) == 20);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(scrub__keeps_to_its_budget_and_continues_after_restarts)
{
    tiered_begin(5);
    upload(80);
    const struct tier_entry last = entry_at(159);
    ck_assert_int_eq(sim_bucket_flip_bit(tiered_bucket, last.name, 100, 0), 0);
    /* A pass takes over 160 requests, and no process has time for half of them. */
    for (int lives = 0; cursor().finished_ms == 0; lives++) {
        ck_assert_int_lt(lives, 8);
        uint64_t gets = sim_bucket_counts(tiered_bucket)->calls[KB_BUCKET_GET];
        restart_with(4, 0);
        fleet_run_for(6000 + 15000); /* the broker first waits for a running owner of the folder */
        ck_assert_uint_lt(sim_bucket_counts(tiered_bucket)->calls[KB_BUCKET_GET] - gets, 130);
    }
    tiered_until(sim_bucket_find(tiered_bucket, last.name) == NULL);
    tiered_expect_tidy(0);
    fleet_end();
}
END_TEST

START_TEST(scrub__takes_corrupt_downloads_for_no_damage)
{
    tiered_begin(6);
    upload(4);
    restart_with(100, 0);
    tiered_faults->corrupt_ppm = 700000;
    tiered_until(cursor().finished_ms > 0);
    ck_assert(!fleet_logged("object_damaged"));
    fleet_end();
}
END_TEST

static bool is_done(uint64_t sequence)
{
    const struct meta_backup *b = meta_backup_find(tiered_controller()->image, sequence);
    return b != NULL && b->state == META_BACKUP_DONE;
}

START_TEST(keep__spares_the_last_backup_without_the_lost_object)
{
    tiered_begin(7);
    upload(1);
    restart_with(0, 5000);
    tiered_until(is_done(1));
    upload(1);
    empty_disks();
    tiered_until(is_done(2));
    const struct tier_entry bad = entry_at(2);
    sim_bucket_damage(tiered_bucket, bad.name, SIM_OBJECT_CORRUPT);
    tiered_until(is_done(5));
    tiered_until(!is_done(3));
    ck_assert(is_done(2)); /* backup 2 is damaged, but the later ones are incomplete */
    ck_assert_uint_eq(meta_backup_last_done(tiered_controller()->image, true)->sequence, 1);
    sim_bucket_damage(tiered_bucket, bad.name, SIM_OBJECT_INTACT);
    tiered_until(!is_done(1));
    ck_assert_uint_eq(counts().objects, 0);
    fleet_end();
}
END_TEST

UNIT_MAIN("node_tier_heal", rebuild__replaces_manifest_and_pages_without_abandoned_uploads,
          rebuild__leaves_a_gap_open_and_deletes_nothing_until_the_object_is_back,
          repair__uploads_a_whole_folder_again,
          repair__by_the_next_leader_finds_the_segment_and_the_object_in_a_page,
          scrub__keeps_to_its_budget_and_continues_after_restarts,
          scrub__takes_corrupt_downloads_for_no_damage,
          keep__spares_the_last_backup_without_the_lost_object)
