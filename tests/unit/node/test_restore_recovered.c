/* The backups that a cluster has made before a quorum recovery. */
#include "broker/node/quorum/recovery.h"
#include "coordinator/metadata/backup/backup.h"
#include "tests/unit/node/restore_kit.h"

enum { RECOVERED = TARGET, OTHER = SOURCE, ELECT_UNCLEAN = 1 };

/* A recovery needs a majority to be lost, so the brokers 2 to 4 are their own voters. */
static void adjust(struct node_config *c)
{
    c->tier.object_bytes = 8192;
    if (c->node_id == 1 || c->node_id == OTHER)
        return;
    (void)kb_free(c->voters[0].host);
    (void)kb_free(c->voters);
    c->observer = false;
    c->voters_count = 3;
    c->voters = kb_new_array(struct node_voter_config, c->voters_count);
    for (int id = 2; id <= 4; id++)
        c->voters[id - 2] = (struct node_voter_config){
            .id = id, .host = kb_asprintf("node%d", id), .port = SIM_SOLO_PEER_PORT};
}

/* Only on the node that survives. */
static void make_topic(const char *name, int batches)
{
    int32_t id = RECOVERED;
    struct kw_create_topics_request_assignment assignment = {0, &id, 1};
    struct kw_create_topics_request_topic t = {kw_str_of(name), -1, -1, &assignment, 1};
    const struct kw_create_topics_response *r = two_call(
        RECOVERED, KW_API_CREATE_TOPICS, 7, &(struct kw_create_topics_request){&t, 1, 10000});
    ck_assert_int_eq(r->topics[0].error_code, KW_NONE);
    kit_fill(RECOVERED, name, batches);
}

static void on_recovered(void *outcome, const struct node_recovery_report *report)
{
    ck_assert_msg(report->outcome == NODE_RECOVERY_DONE, "%s", report->reason);
    *(bool *)outcome = true;
}

static void recover(void)
{
    struct sim_solo *s = &fleet[RECOVERED].solo;
    struct node_config config;
    bool done = false;
    fleet_kill("234");
    struct sim_env *env = sim_host_start(s->host);
    sim_solo_config(s, &config);
    struct node_recovery *r = node_recovery_start(
        sim_env_kb(env), &config, &(struct node_recovery_options){.action = NODE_RECOVER},
        on_recovered, &done);
    node_config_release(&config);
    for (int waited_ms = 0; !done && waited_ms < TWO_WAIT_MS; waited_ms += 100)
        fleet_run_for(100);
    ck_assert(done);
    sim_env_kill(env);
    (void)node_recovery_free(r);
    (void)sim_env_free(env);
    fleet_start("4");
    fleet_expect_cluster("4");
    int32_t partition = 0;
    struct kw_elect_leaders_request_topic_partition t = {KW_STR("orders"), &partition, 1};
    (void)two_call(RECOVERED, KW_API_ELECT_LEADERS, 2,
                   &(struct kw_elect_leaders_request){ELECT_UNCLEAN, &t, 1, 30000});
    TWO_UNTIL(kit_topic(RECOVERED, "orders")->partitions[0]->leader == RECOVERED)
}

/* Of the keys in the folder of this backup's cluster. */
static size_t count_keys(const char *backup, const char *part)
{
    size_t count = 0;
    for (size_t i = 0; i < sim_bucket_count(kit_bucket()); i++) {
        const char *key = sim_bucket_at(kit_bucket(), i)->key;
        count += strncmp(key, backup, strcspn(backup, "-")) == 0 && strstr(key, part) != NULL;
    }
    return count;
}

static char *first, *second;

/* The second backup shares the objects of the first. */
static void begin_recovered(uint64_t seed)
{
    two_begin_with_bucket(seed, adjust);
    make_topic("orders", 20);
    make_topic("old", 40);
    first = kit_backup(RECOVERED);
    kit_delete_topic(RECOVERED, "old");
    kit_fill(RECOVERED, "orders", 1);
    second = kit_backup(RECOVERED);
    recover();
}

START_TEST(latest__is_the_newest_backup_of_either_history)
{
    begin_recovered(1);
    ck_assert_str_eq(kit_plan(RECOVERED, OPTIONS(0))->plan->backup, second);
    kit_fill(RECOVERED, "orders", 1);
    char *third = kit_backup(RECOVERED);
    const Kvorum__BackupResponse *all = kit_list(RECOVERED);
    ck_assert_uint_eq(all->n_backups, 3);
    for (size_t i = 0; i < all->n_backups; i++) {
        ck_assert(!all->backups[i]->foreign);
        ck_assert_int_eq(all->backups[i]->former, i < 2);
    }
    ck_assert_str_eq(kit_plan(RECOVERED, OPTIONS(0))->plan->backup, third);
    ck_assert_str_eq(kit_plan(OTHER, OPTIONS(.topic = kc_str("old")))->plan->backup, first);
    kit_restore(OTHER, OPTIONS(0));
    kit_expect_equal(RECOVERED, "orders", OTHER, "orders");
    two_end();
}
END_TEST

START_TEST(remove__deletes_what_no_other_former_backup_has)
{
    begin_recovered(2);
    const size_t objects = count_keys(first, "/backup/");
    ck_assert_int_eq(kit_remove_backup(OTHER, first), KW_POLICY_VIOLATION);
    ck_assert_int_eq(kit_start(RECOVERED, OPTIONS(first, kc_str("old")), 1)->error, KW_NONE);
    ck_assert_int_eq(kit_remove_backup(RECOVERED, first), KW_POLICY_VIOLATION);
    ck_assert_str_eq(kit_await(RECOVERED)->phase, "done");

    struct sim_bucket_settings *faults = sim_bucket_settings(kit_bucket());
    faults->delay_us_min = faults->delay_us_max = 600000; /* so that it takes several steps */
    ck_assert_int_eq(kit_remove_backup(RECOVERED, first), KW_NONE);
    faults->delay_us_min = faults->delay_us_max = 1000;
    ck_assert_int_eq(kit_remove_backup(RECOVERED, first), KW_RESOURCE_NOT_FOUND);
    ck_assert_uint_lt(count_keys(first, "/backup/"), objects / 2);
    ck_assert_uint_eq(count_keys(first, "/catalog/"), 3);
    kit_restore(OTHER, OPTIONS(0));
    kit_expect_equal(RECOVERED, "orders", OTHER, "orders");
    ck_assert_int_eq(kit_remove_backup(RECOVERED, second), KW_NONE);
    ck_assert_uint_eq(count_keys(first, "/"), 0);
    two_end();
}
END_TEST

START_TEST(remove__deletes_no_object_while_other_pins_are_unreadable)
{
    char pins[META_BACKUP_KEY_SIZE];
    begin_recovered(3);
    const size_t objects = count_keys(first, "/backup/");
    const Kvorum__BackupSummary *b = kit_list(RECOVERED)->backups[1];
    meta_backup_key_format(
        &(struct meta_backup_key){{b->bootstrap_id, b->sequence}, b->attempt, META_BACKUP_PINS},
        pins);
    ck_assert_int_eq(sim_bucket_flip_bit(kit_bucket(), pins, 5, 0), 0);
    ck_assert_int_eq(kit_remove_backup(RECOVERED, first), KW_CORRUPT_MESSAGE);
    ck_assert_uint_eq(count_keys(first, "/backup/"), objects);
    ck_assert_uint_eq(kit_list(RECOVERED)->backups[0]->state, META_BACKUP_REMOVING);
    ck_assert_uint_eq(kit_list(OTHER)->n_backups, 1);
    ck_assert_int_eq(kit_remove_backup(RECOVERED, second), KW_NONE);
    ck_assert_uint_eq(count_keys(first, "/"), 0);
    two_end();
}
END_TEST

UNIT_MAIN("restore_recovered", latest__is_the_newest_backup_of_either_history,
          remove__deletes_what_no_other_former_backup_has,
          remove__deletes_no_object_while_other_pins_are_unreadable)
