/* Each seed interrupts a mirror, and restores, truncates and compacts its source at random. What a
 * read_committed consumer gets from the two sides is the reference:
 *
 * 1. Whenever verify passes, the sides are equal.
 * 2. A copy that is caught up is equal, unless the source may have destroyed the evidence.
 * 3. A copy that is caught up with a source that was not restored or reconfigured passes verify.
 *
 * MIRROR_SEEDS=FIRST..LAST runs other seeds; raise CK_TIMEOUT_MULTIPLIER for many. */
#include <stdio.h>

#include "broker/features/mirror/mirror.h"
#include "broker/node/partition/partition.h"
#include "proto/cluster/mirror_verdict.h"
#include "tests/sim/sim_net.h"
#include "tests/unit/node/two_records.h"

enum { PLAIN, KEYED, TOPICS, KEYS = 6, ROUNDS = 8, TRANSACTIONS_MAX = 12, ERRORS_MAX = 5 };
static const char *const names[TOPICS] = {"plain", "keyed"};

static struct {
    uint64_t seed;
    struct kb_prng prng;
    int round, serial, transactions;
    struct two_producer producer;
    bool in_transaction;
    struct sim_disk_copy *backup;
    bool upset[TOPICS]; /* restored, or its config has changed back, in this round */
} run;

static struct {
    int passed, refused, halted;
} seen;

static int draw(int low, int high)
{
    return (int)kb_prng_range(&run.prng, (uint64_t)low, (uint64_t)high);
}

/* On its leader in the cluster of that node, or NULL. */
static struct node_partition *partition_of(int node, int topic)
{
    const struct meta_partition *m =
        meta_topic_partition(meta_image_topic(fleet_node(node)->image, names[topic]), 0);
    struct node_partition *p = m != NULL && m->leader >= 0
                                   ? node_partition_find(fleet_node(m->leader), &m->topic->id, 0)
                                   : NULL;
    int64_t end = 0;
    return node_partition_leads(p) && node_partition_latest(p, &end) ? p : NULL;
}

static void await_leaders(int node)
{
    TWO_UNTIL(partition_of(node, PLAIN) != NULL && partition_of(node, KEYED) != NULL)
}

/* ---- the source ---- */

static void write_one(int topic, int key, struct two_producer *producer)
{
    char value[16];
    (void)snprintf(value, sizeof(value), "%d", ++run.serial);
    two_write(SOURCE, names[topic], (char[]){(char)('a' + key), '\0'},
              draw(0, 3) > 0 ? value : NULL, producer);
}

static void write_some(void)
{
    for (int i = draw(2, 12); i > 0; i--)
        write_one(draw(PLAIN, KEYED), draw(0, KEYS - 1), NULL);
}

static void end_transaction(void)
{
    if (run.in_transaction)
        two_end_txn(&run.producer, draw(0, 1) == 0);
    run.in_transaction = false;
    fleet_run_for(100); /* for its marker */
}

static void transact(void)
{
    if (run.in_transaction || run.transactions == TRANSACTIONS_MAX) {
        end_transaction();
        return;
    }
    run.transactions++;
    run.in_transaction = true;
    write_one(KEYED, draw(0, KEYS - 1), &run.producer);
}

/* Each write closes a segment. */
static void compact(void)
{
    for (int i = draw(2, 8); i > 0; i--) {
        fleet_run_for(300);
        write_one(KEYED, 0, NULL);
    }
}

static void purge(void)
{
    two_set_config(SOURCE, "keyed", "delete.retention.ms", "200");
    write_some();
    two_write(SOURCE, "keyed", (char[]){(char)('a' + draw(1, KEYS - 1)), '\0'}, NULL, NULL);
    compact();
    compact();
    if (draw(0, 1) == 0)
        return;
    two_set_config(SOURCE, "keyed", "delete.retention.ms", "86400000");
    run.upset[KEYED] = true;
}

static void delete_head(void)
{
    two_delete_records(SOURCE, "plain",
                       draw(0, (int)node_partition_high_watermark(partition_of(SOURCE, PLAIN))));
}

static void restart_source(void)
{
    fleet_start("5");
    fleet_expect_cluster("5");
    await_leaders(SOURCE);
}

static void back_up(void)
{
    fleet_kill("5");
    (void)sim_disk_copy_free(run.backup);
    run.backup = sim_disk_copy_new(fleet_disk(SOURCE));
    restart_source();
}

/* Restores the source from its backup, which truncates the tails of its logs and lowers its leader
 * epochs. */
static void restore(void)
{
    fleet_kill("5");
    sim_disk_restore(fleet_disk(SOURCE), run.backup);
    restart_source();
    run.producer = two_producer(SOURCE, "writer");
    run.in_transaction = false;
    run.upset[PLAIN] = run.upset[KEYED] = true;
    for (int i = draw(0, 4); i > 0; i--)
        write_some();
}

static void disturb_source(void)
{
    static void (*const actions[])(void) = {write_some,  write_some, write_some, transact,
                                            transact,    compact,    compact,    purge,
                                            delete_head, back_up,    restore};
    for (int i = draw(1, 4); i > 0; i--)
        actions[draw(0, (int)(sizeof(actions) / sizeof(actions[0])) - 1)]();
}

/* ---- the comparison ---- */

/* All records of "plain" from this offset on, or the live keys of "keyed" after a switch, which
 * aborts the open transaction. The caller frees it. */
static char *contents(int node, int topic, int64_t from)
{
    const char *stable = two_read_committed_from(node, names[topic], from);
    const char *live[KEYS] = {0};
    struct kb_buf records = {0};
    struct kb_buf text = {0};
    char *rest = NULL;
    if (topic == PLAIN)
        return kb_strdup(stable);
    kb_buf_printf(&records, " %s", stable);
    two_read_held_back(node, names[topic], &records);
    kb_buf_append(&records, "", 1);
    for (char *r = strtok_r((char *)records.data, " ", &rest); r != NULL;
         r = strtok_r(NULL, " ", &rest)) {
        const char *equals = r + strcspn(r, "=");
        live[equals[-1] - 'a'] = equals[1] != '\0' ? r : NULL;
    }
    for (int key = 0; key < KEYS; key++)
        kb_buf_printf(&text, "%s ", live[key] != NULL ? live[key] : "-");
    char *all = kb_asprintf("%.*s", (int)text.size, (const char *)text.data);
    kb_buf_release(&text);
    kb_buf_release(&records);
    return all;
}

/* Only `whole` demands the records below the copy's start, which a restore can bring back. */
static void expect_equal(int topic, bool whole, const char *claim)
{
    await_leaders(TARGET);
    int64_t source_start = node_partition_log_start(partition_of(SOURCE, topic));
    int64_t copy_start = node_partition_log_start(partition_of(TARGET, topic));
    int64_t start = source_start > copy_start ? source_start : copy_start;
    char *copy = contents(TARGET, topic, start);
    char *source = contents(SOURCE, topic, whole ? source_start : start);
    ck_assert_msg(strcmp(source, copy) == 0,
                  "seed %d, round %d: %s %s, but the source has [%.900s] and the copy [%.900s]",
                  (int)run.seed, run.round, names[topic], claim, source, copy);
    (void)kb_free(source);
    (void)kb_free(copy);
}

/* Returns NULL if it passes, or why not. */
static const char *verify(int topic)
{
    struct kc_verdict v = {0};
    const char *why = NULL;
    for (int errors = 0; errors < ERRORS_MAX && v.state == KC_VERDICT_PENDING;) {
        Kvorum__MirrorVerifyRequest step = kc_verdict_request(&v, "old", names[topic], 0);
        await_leaders(TARGET);
        const Kvorum__MirrorSourceResponse *r = two_ask_source(
            two_copy(names[topic])->partitions[0]->leader,
            (Kvorum__MirrorSourceRequest){
                .action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_VERIFY, .verify = &step});
        why = r->error == KW_NONE ? r->verify->difference : r->message;
        if (r->error == KW_NONE)
            kc_verdict_take(&v, r->verify);
        else
            errors++;
    }
    kc_verdict_release(&v);
    if (v.state != KC_VERDICT_EQUAL) {
        seen.refused++;
        return why != NULL ? why : "it is behind or halted";
    }
    seen.passed++;
    expect_equal(topic, true, "passes verify");
    return NULL;
}

/* ---- the mirror ---- */

static bool is_halted(int topic)
{
    return meta_mirror_halt(two_copy(names[topic])->partitions[0]) != NULL;
}

/* By a fetch from after since_ms. A source that is back in an older epoch is retried for ever. */
static bool has_settled(int topic, uint64_t since_ms, bool *ret_caught_up)
{
    const struct node_partition *p = partition_of(TARGET, topic);
    struct mirror_progress now;
    if (p == NULL || !node_mirror_progress(p, &now))
        return false;
    *ret_caught_up = now.activity == MIRROR_CAUGHT_UP &&
                     (uint64_t)now.source_age_ms < node_now(fleet_node(TARGET)) - since_ms;
    return *ret_caught_up || is_halted(topic) ||
           (now.error != NULL && strstr(now.error, "restored from a backup") != NULL);
}

static bool catches_up(int topic)
{
    uint64_t since_ms = node_now(fleet_node(TARGET));
    bool caught_up = false;
    TWO_UNTIL(has_settled(topic, since_ms, &caught_up))
    return caught_up;
}

static void recopy(int topic)
{
    const struct kb_uuid id = two_copy(names[topic])->id;
    Kvorum__MirrorRequest__Recopy body = KVORUM__MIRROR_REQUEST__RECOPY__INIT;
    body.topic = kc_str(names[topic]);
    body.has_topic_id = true;
    body.topic_id = kc_uuid_field(&id);
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_RECOPY,
                                       .recopy = &body});
    TWO_UNTIL(meta_image_topic_by_id(fleet_node(TARGET)->image, &id) == NULL)
    (void)catches_up(topic);
}

static void judge(int topic)
{
    bool caught_up = catches_up(topic);
    if (caught_up && (topic == PLAIN || !run.upset[topic]))
        expect_equal(topic, false, "is caught up");
    const char *why = verify(topic);
    ck_assert_msg(why == NULL || !caught_up || run.upset[topic],
                  "seed %d, round %d: %s is equal, but verify says: %s", (int)run.seed, run.round,
                  names[topic], why);
    seen.halted += is_halted(topic);
    if (why != NULL || !caught_up)
        recopy(topic);
    run.upset[topic] = false;
}

static void act(Kvorum__MirrorRequest__ActionCase action)
{
    two_mirror((Kvorum__MirrorRequest){.action_case = action, .pause = true});
}

static void run_round(void)
{
    enum { NOTHING, KILL, CUT, PAUSE };
    int interruption = draw(NOTHING, PAUSE + 1);
    if (interruption == KILL)
        fleet_kill("234");
    for (int id = 2; interruption == CUT && id <= TARGET; id++)
        sim_net_cut(fleet[id].solo.host, fleet[SOURCE].solo.host);
    if (interruption >= PAUSE)
        act(KVORUM__MIRROR_REQUEST__ACTION_PAUSE);
    disturb_source();
    sim_net_heal_all(fleet[SOURCE].solo.world);
    if (interruption == KILL) {
        fleet_start("234");
        fleet_expect_cluster("234");
    }
    for (int topic = 0; topic < TOPICS; topic++)
        (void)verify(topic);
    if (interruption >= PAUSE)
        act(KVORUM__MIRROR_REQUEST__ACTION_RESUME);
    for (int topic = 0; topic < TOPICS; topic++)
        judge(topic);
}

static void run_seed(uint64_t seed)
{
    memset(&run, 0, sizeof(run));
    run.seed = seed;
    kb_prng_init(&run.prng, seed);
    two_begin(seed);
    two_create_topic(SOURCE, "plain", 1);
    two_create_topic(SOURCE, "keyed", 1);
    two_set_config(SOURCE, "", "log.cleaner.backoff.ms", "100");
    two_set_config(TARGET, "", "log.cleaner.backoff.ms", seed % 2 == 0 ? "100" : "15000");
    two_set_config(SOURCE, "keyed", "cleanup.policy", "compact");
    two_set_config(SOURCE, "keyed", "segment.ms", "100");
    two_set_config(SOURCE, "keyed", "min.cleanable.dirty.ratio", "0");
    run.producer = two_producer(SOURCE, "writer");
    write_some();
    back_up();
    write_some();
    two_create_mirror(NULL, NULL, false);
    await_leaders(TARGET);
    for (run.round = 0; run.round < ROUNDS; run.round++)
        run_round();
    (void)sim_disk_copy_free(run.backup);
    two_end();
}

START_TEST(verify__passes_only_if_a_consumer_finds_both_sides_equal)
{
    const char *seeds = getenv("MIRROR_SEEDS");
    char *dots = NULL;
    uint64_t first = strtoull(seeds != NULL ? seeds : "1..20", &dots, 10);
    ck_assert_msg(strncmp(dots, "..", 2) == 0, "MIRROR_SEEDS must be FIRST..LAST");
    for (uint64_t seed = first; seed <= strtoull(dots + 2, NULL, 10); seed++)
        run_seed(seed);
    (void)fprintf(stderr, "verify passed %d times and failed %d times; %d halts\n", seen.passed,
                  seen.refused, seen.halted);
    ck_assert(seeds != NULL || (seen.passed > 0 && seen.refused > 0 && seen.halted > 0));
}
END_TEST

UNIT_MAIN("node_mirror_property", verify__passes_only_if_a_consumer_finds_both_sides_equal)
