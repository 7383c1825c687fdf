/* The checkers of committed metadata follow each directory of a broker. Broker 2 has the
 * directories a and b. Its replica is in b, and nobody leads the partition. */
#include "proto/cluster/unpack.h"
#include "proto/kafka/batch.h"
#include "tests/sim/sim_metadata_check.h"
#include "tests/sim/sim_return_check.h"
#include "tests/unit/unit.h"

enum { A, B, FIRST_EPOCH = 1 };

static uint8_t topic_id[16] = {7};
static uint8_t ids[2][16] = {{'a'}, {'b'}};
static ProtobufCBinaryData directories[] = {{16, ids[A]}, {16, ids[B]}};

struct fixture {
    struct sim_checks checks;
    struct sim_metadata_check *check;
    int64_t index;
    int32_t partition_epoch;
    int32_t leader; /* of the next record; 0 = none */
    uint32_t live;  /* at the last election */
};

static void commit(struct fixture *f, const Kc__Record *record)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    struct kb_buf value = {0};
    kw_batch_builder_init(&b);
    b.base_offset = ++f->index;
    (void)kc_pack(&value, &record->base);
    ck_assert_int_eq(
        kw_batch_builder_add(&b, 1, kw_bytes_of(NULL, 0), kw_bytes_of(value.data, value.size)), 0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    sim_metadata_check_batch(f->check, kb_view_of(block->data, block->size));
    (void)kb_block_unref(block);
    kb_buf_release(&value);
    kw_batch_builder_release(&b);
}

static void assign(struct fixture *f, int directory, bool eligible)
{
    int32_t replicas[] = {1, 2};
    ProtobufCBinaryData assigned[] = {directories[A], directories[directory]};
    Kc__PartitionRecord p = KC__PARTITION_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    p.has_topic_id = p.has_partition_epoch = true;
    p.topic_id = (ProtobufCBinaryData){16, topic_id};
    p.partition_epoch = f->partition_epoch++;
    p.replicas = p.elr = replicas;
    p.n_replicas = p.n_directory_ids = 2;
    p.n_elr = eligible ? 2 : 1;
    p.directory_ids = assigned;
    if (f->leader != 0) {
        p.has_leader = p.has_leader_epoch = true;
        p.leader = p.leader_epoch = f->leader;
        p.isr = &f->leader;
        p.n_isr = 1;
        p.n_elr = 0;
    }
    record.kind_case = KC__RECORD__KIND_PARTITION;
    record.partition = &p;
    commit(f, &record);
}

/* With the broker epochs that the two directories know. */
static void start_broker(struct fixture *f, uint64_t incarnation, uint64_t in_a, uint64_t in_b)
{
    Kvorum__PeerDirectory dirs[] = {KVORUM__PEER_DIRECTORY__INIT, KVORUM__PEER_DIRECTORY__INIT};
    Kvorum__PeerLogReport log = KVORUM__PEER_LOG_REPORT__INIT;
    Kvorum__RegisterRequest q = KVORUM__REGISTER_REQUEST__INIT;
    Kc__BrokerRecord broker = KC__BROKER_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    dirs[A].id = q.directory_id = directories[A];
    dirs[A].previous_broker_epoch = q.previous_broker_epoch = in_a;
    dirs[B].id = directories[B];
    dirs[B].previous_broker_epoch = in_b;
    log.topic_id = (ProtobufCBinaryData){16, topic_id};
    log.directory = B;
    q.incarnation = broker.incarnation = incarnation;
    q.directories = (Kvorum__PeerDirectory *[]){&dirs[A], &dirs[B]};
    q.logs = (Kvorum__PeerLogReport *[]){&log};
    q.n_directories = broker.n_directory_ids = 2;
    q.n_logs = 1;
    sim_return_check_asked(sim_metadata_check_returns(f->check), &q);
    broker.has_broker_id = broker.has_incarnation = true;
    broker.broker_id = 2;
    broker.directory_ids = directories;
    record.kind_case = KC__RECORD__KIND_BROKER;
    record.broker = &broker;
    commit(f, &record);
}

static void setup(struct fixture *f)
{
    Kc__BrokerChangeRecord unfence = KC__BROKER_CHANGE_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    *f = (struct fixture){0};
    f->check = sim_metadata_check_new(&f->checks);
    start_broker(f, 100, 0, 0);
    unfence.has_broker_id = unfence.has_broker_epoch = unfence.has_fenced = true;
    unfence.broker_id = 2;
    unfence.broker_epoch = FIRST_EPOCH;
    record.kind_case = KC__RECORD__KIND_BROKER_CHANGE;
    record.broker_change = &unfence;
    commit(f, &record);
    assign(f, B, true);
}

static void finish(struct fixture *f, enum sim_check_id id, bool violated)
{
    ck_assert_uint_eq(f->checks.check[id].failures, violated);
    ck_assert_uint_eq(sim_checks_failures(&f->checks), violated);
    (void)sim_metadata_check_free(f->check);
}

START_TEST(move__must_end_the_eligibility)
{
    for (int stays = 0; stays < 2; stays++) {
        struct fixture f;
        setup(&f);
        assign(&f, A, stays);
        finish(&f, SIM_CHECK_P42, stays);
    }
}
END_TEST

START_TEST(rollback__counts_only_for_the_replicas_of_that_directory)
{
    for (int older = A; older <= B; older++) {
        struct fixture f;
        setup(&f);
        start_broker(&f, 101, older == A ? 0 : FIRST_EPOCH, older == B ? 0 : FIRST_EPOCH);
        finish(&f, SIM_CHECK_R16, older == B);
    }
}
END_TEST

static bool note_live(void *arg, const struct sim_election *e)
{
    ((struct fixture *)arg)->live = e->live;
    return true;
}

/* The controller knows only the records, whatever has happened to the broker's process since. */
START_TEST(election__counts_a_replica_as_live_unless_its_directory_is_recorded_as_offline)
{
    for (int failed = A; failed <= B; failed++) {
        Kc__BrokerDirectory directory = KC__BROKER_DIRECTORY__INIT;
        Kc__BrokerChangeRecord change = KC__BROKER_CHANGE_RECORD__INIT;
        Kc__Record record = KC__RECORD__INIT;
        struct fixture f;
        setup(&f);
        f.checks.on_election = note_live;
        f.checks.on_election_arg = &f;
        directory.has_id = directory.has_failed = directory.failed = true;
        directory.id = directories[failed];
        change.has_broker_id = change.has_broker_epoch = true;
        change.broker_id = 2;
        change.broker_epoch = FIRST_EPOCH;
        change.directory = &directory;
        record.kind_case = KC__RECORD__KIND_BROKER_CHANGE;
        record.broker_change = &change;
        commit(&f, &record);
        f.leader = 2;
        f.live = UINT32_MAX;
        assign(&f, B, false);
        ck_assert_uint_eq(f.live, failed == A ? 1U << 2 : 0);
        finish(&f, SIM_CHECK_P25, false);
    }
}
END_TEST

UNIT_MAIN("sim_directory_check", move__must_end_the_eligibility,
          election__counts_a_replica_as_live_unless_its_directory_is_recorded_as_offline,
          rollback__counts_only_for_the_replicas_of_that_directory)
