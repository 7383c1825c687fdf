#include "tests/sim/recovery/sim_trash_load.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"
#include "tests/sim/recovery/sim_trash_check.h"

#define ID "binner" /* of the group and of the transactional producer */

enum {
    KEYS = 40,
    KEPT_RECORDS = 30, /* by DeleteRecords */
    CALL_MS = 1000,
    TXN_TIMEOUT_MS = 60000,
    STEP_MS = 50,
    END_LIMIT_MS = 30000,
    DECOY = INT32_MAX, /* as a serial number and as an offset */
};

struct record {
    int64_t offset;   /* as acknowledged; -1: it was not */
    int64_t read_at;  /* by the final reader; -1: not */
    bool may_be_read; /* the record is in no transaction, or in one that was asked to commit */
    bool must_be_read;
};

enum step { STEP_INIT, STEP_ADD, STEP_WRITE, STEP_END };

struct actor {
    struct sim_client *client;
    uint64_t next_ms;
    bool asking;
};

struct sim_trash_load {
    const struct sim_workloads_options *o;
    const struct sim_trash_topic *topic;
    struct kb_env *env;
    struct actor writer, committer;
    struct sim_client *other; /* for the decoy and the final read */
    struct record *records;   /* by serial number */
    size_t count, capacity;
    int64_t last_offset;
    int64_t start_min, start_max; /* of the log: acknowledged, and requested */
    int64_t start_asked;
    uint32_t deletions; /* when the request or the transaction began */
    bool ending, ended;
    struct {
        enum step step;
        int64_t producer_id;
        int16_t epoch;
        int32_t sequence;
        size_t first; /* serial number of its first record */
        /* The serial numbers of the last committed transaction's records, until its markers are
         * written. */
        size_t done_from, done_to;
        bool commits;
    } txn;
    struct {
        int64_t sent, acked; /* offsets, which rise; 0: none */
        bool *lost;          /* by offset: without a response, so it may arrive at any time */
        size_t capacity;
    } group;
    struct {
        int64_t position, high_watermark, log_start;
        bool asking;
    } read;
};

static uint64_t draw(struct sim_trash_load *l, uint64_t low, uint64_t high)
{
    return low + kb_env_random_u64(l->env) % (high - low + 1);
}

static int32_t leader_of(const struct meta_topic *t)
{
    return t != NULL ? t->partitions[0]->leader : -1;
}

static void ignore(void *arg, const void *response)
{
}

static void call(struct sim_trash_load *l, struct actor *a, const struct meta_topic *at,
                 int16_t api_key, const void *request, sim_answer_fn *fn)
{
    a->asking = true;
    sim_client_call(a->client, leader_of(at), api_key, request, fn, l);
}

static void pause_for(struct sim_trash_load *l, struct actor *a, uint64_t most_ms)
{
    a->asking = false;
    a->next_ms = kb_env_now_ms(l->env) + draw(l, 10, most_ms);
}

/* No deletion has been committed since l->deletions was noted. */
static bool was_live_throughout(const struct sim_trash_load *l)
{
    struct sim_metadata_deletions d = {0};
    (void)sim_metadata_check_deletions(sim_cluster_metadata(l->o->cluster), l->topic->id.bytes, 0,
                                       &d);
    return d.count == l->deletions && !d.in_trash;
}

static void note_deletions(struct sim_trash_load *l)
{
    l->deletions = l->topic->in_trash ? UINT32_MAX : l->topic->deletions;
}

/* ---- records ---- */

static void produce(struct sim_trash_load *l, struct sim_client *client, const struct meta_topic *t,
                    uint32_t serial, sim_answer_fn *fn)
{
    struct kw_batch_builder b;
    struct kb_block *batch = NULL;
    uint8_t key = (uint8_t)(serial % KEYS);
    uint8_t value[4];
    kb_put_be32(value, serial);
    kw_batch_builder_init(&b);
    if (l->topic->transactional) {
        b.attributes = KW_BATCH_TRANSACTIONAL;
        b.producer_id = l->txn.producer_id;
        b.producer_epoch = l->txn.epoch;
        b.base_sequence = l->txn.sequence;
    }
    (void)kw_batch_builder_add(&b, kb_env_wall_ms(l->env), kw_bytes_of(&key, 1),
                               kw_bytes_of(value, 4));
    int r = kw_batch_builder_finish(&b, &batch);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    struct kw_produce_request_partition partition = {
        .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {.name = kw_str_of(t->name),
                                             .topic_id = t->id,
                                             .partition_data = &partition,
                                             .partition_data_count = 1};
    struct kw_produce_request rq = {
        .transactional_id = kw_str_of(l->topic->transactional ? ID : NULL),
        .acks = -1,
        .timeout_ms = CALL_MS,
        .topic_data = &topic,
        .topic_data_count = 1};
    sim_client_call(client, leader_of(t), KW_API_PRODUCE, &rq, fn, l);
    (void)kb_block_unref(batch);
}

static void on_produced(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_produce_response *rs = response;
    struct record *r = &l->records[l->count - 1];
    pause_for(l, &l->writer, l->topic->transactional ? 200 : 60);
    if (rs == NULL || rs->responses[0].partition_responses[0].error_code != KW_NONE) {
        l->txn.step = STEP_INIT;
        return;
    }
    r->offset = l->last_offset = rs->responses[0].partition_responses[0].base_offset;
    r->must_be_read = !l->topic->transactional && l->deletions != UINT32_MAX;
    l->txn.sequence++;
    l->txn.step = draw(l, 0, 1) == 0 ? STEP_END : STEP_WRITE;
}

static void write_record(struct sim_trash_load *l, const struct meta_topic *t)
{
    kb_array_reserve(l->records, l->count, l->capacity);
    l->records[l->count++] =
        (struct record){.offset = -1, .read_at = -1, .may_be_read = !l->topic->transactional};
    l->writer.asking = true;
    produce(l, l->writer.client, t, (uint32_t)l->count - 1, on_produced);
}

static void on_records_deleted(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_delete_records_response *rs = response;
    pause_for(l, &l->writer, 60);
    if (rs != NULL && rs->topics[0].partitions[0].error_code == KW_NONE && was_live_throughout(l))
        l->start_min = l->start_asked;
}

static void delete_records(struct sim_trash_load *l, const struct meta_topic *t)
{
    l->start_asked = l->last_offset - KEPT_RECORDS;
    l->start_max = l->start_asked > l->start_max ? l->start_asked : l->start_max;
    struct kw_delete_records_request_partition partition = {.offset = l->start_asked};
    struct kw_delete_records_request_topic topic = {
        .name = kw_str_of(t->name), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = CALL_MS};
    call(l, &l->writer, t, KW_API_DELETE_RECORDS, &rq, on_records_deleted);
}

static void write_plain(struct sim_trash_load *l, const struct meta_topic *t)
{
    l->ended = l->ending;
    if (leader_of(t) < 0 || l->ending)
        return;
    note_deletions(l);
    if (l->last_offset > KEPT_RECORDS && l->start_max < (int64_t)2 * KEPT_RECORDS &&
        draw(l, 0, 9) == 0)
        delete_records(l, t);
    else
        write_record(l, t);
}

/* ---- transactions, in protocol 1: nothing tells two of one epoch apart ---- */

/* The coordinator accepts the id's next request once the last markers are written, or given up
 * because the topic is deleted. */
static void markers_are_done(struct sim_trash_load *l)
{
    for (size_t i = l->txn.done_from; i < l->txn.done_to && was_live_throughout(l); i++)
        l->records[i].must_be_read = true;
    l->txn.done_from = l->txn.done_to = 0;
}

static void on_init(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_init_producer_id_response *rs = response;
    pause_for(l, &l->writer, 60);
    if (rs == NULL || rs->error_code != KW_NONE)
        return;
    markers_are_done(l);
    l->txn.producer_id = rs->producer_id;
    l->txn.epoch = rs->producer_epoch;
    l->txn.sequence = 0;
    l->txn.step = STEP_ADD;
    l->ended = l->ending;
}

static void on_added(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_add_partitions_to_txn_response *rs = response;
    int16_t error = KW_NETWORK_EXCEPTION;
    if (rs != NULL)
        error = rs->results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code;
    pause_for(l, &l->writer, 60);
    if (error == KW_UNKNOWN_TOPIC_OR_PARTITION || error == KW_CONCURRENT_TRANSACTIONS)
        return;
    l->txn.step = error == KW_NONE ? STEP_WRITE : STEP_INIT;
    if (error != KW_NONE)
        return;
    markers_are_done(l);
    note_deletions(l);
    l->txn.first = l->count;
}

static void on_ended(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_end_txn_response *rs = response;
    pause_for(l, &l->writer, 60);
    l->txn.step = rs != NULL && rs->error_code == KW_NONE ? STEP_ADD : STEP_INIT;
    if (l->txn.step == STEP_ADD && l->txn.commits) {
        l->txn.done_from = l->txn.first;
        l->txn.done_to = l->count;
    }
}

static void end_txn(struct sim_trash_load *l, const struct meta_topic *coordinator)
{
    l->txn.commits = draw(l, 0, 2) != 0;
    for (size_t i = l->txn.first; i < l->count; i++)
        l->records[i].may_be_read = l->txn.commits;
    struct kw_end_txn_request rq = {.transactional_id = KW_STR(ID),
                                    .producer_id = l->txn.producer_id,
                                    .producer_epoch = l->txn.epoch,
                                    .committed = l->txn.commits};
    call(l, &l->writer, coordinator, KW_API_END_TXN, &rq, on_ended);
}

static void write_in_txn(struct sim_trash_load *l, const struct meta_image *image,
                         const struct meta_topic *t)
{
    const struct meta_topic *coordinator = meta_image_topic(image, "__transaction_state");
    int32_t partition = 0;
    struct kw_init_producer_id_request init = {.transactional_id = KW_STR(ID),
                                               .transaction_timeout_ms = TXN_TIMEOUT_MS,
                                               .producer_id = -1,
                                               .producer_epoch = -1};
    struct kw_add_partitions_to_txn_request_topic topic = {
        .name = kw_str_of(l->o->client.topics->topic[0].name),
        .partitions = &partition,
        .partitions_count = 1};
    struct kw_add_partitions_to_txn_request add = {.v3_and_below_transactional_id = KW_STR(ID),
                                                   .v3_and_below_producer_id = l->txn.producer_id,
                                                   .v3_and_below_producer_epoch = l->txn.epoch,
                                                   .v3_and_below_topics = &topic,
                                                   .v3_and_below_topics_count = 1};
    if (leader_of(coordinator) < 0 || l->ended)
        return;
    if (l->txn.step == STEP_INIT || l->ending)
        call(l, &l->writer, coordinator, KW_API_INIT_PRODUCER_ID, &init, on_init);
    else if (l->txn.step == STEP_ADD)
        call(l, &l->writer, coordinator, KW_API_ADD_PARTITIONS_TO_TXN, &add, on_added);
    else if (l->txn.step == STEP_END || t == NULL)
        end_txn(l, coordinator);
    else if (leader_of(t) >= 0)
        write_record(l, t);
}

/* ---- the group's offset, by topic id ---- */

static void commit(struct sim_trash_load *l, struct sim_client *client, int32_t coordinator,
                   const struct kb_uuid *id, int64_t offset, sim_answer_fn *fn)
{
    struct kw_offset_commit_request rq;
    struct kw_offset_commit_request_partition partition = {.committed_offset = offset};
    struct kw_offset_commit_request_topic topic = {
        .topic_id = *id, .partitions = &partition, .partitions_count = 1};
    kw_offset_commit_request_init(&rq);
    rq.group_id = KW_STR(ID);
    rq.topics = &topic;
    rq.topics_count = 1;
    sim_client_call(client, coordinator, KW_API_OFFSET_COMMIT, &rq, fn, l);
}

static void on_committed(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_offset_commit_response *rs = response;
    pause_for(l, &l->committer, 200);
    if (rs == NULL)
        l->group.lost[l->group.sent] = true;
    else if (rs->topics[0].partitions[0].error_code == KW_NONE)
        l->group.acked = l->group.sent;
}

static void on_fetched(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_offset_fetch_response *rs = response;
    pause_for(l, &l->committer, 100);
    if (rs == NULL || rs->groups[0].error_code != KW_NONE || l->group.acked == 0 ||
        rs->groups[0].topics[0].partitions[0].error_code != KW_NONE)
        return;
    int64_t offset = rs->groups[0].topics[0].partitions[0].committed_offset;
    sim_check(l->o->checks, SIM_CHECK_P28,
              offset > 0 && offset <= l->group.sent &&
                  (offset >= l->group.acked || l->group.lost[offset]),
              "the group has offset %lld in the restored topic, and committed %lld",
              (long long)offset, (long long)l->group.acked);
}

static void use_group(struct sim_trash_load *l, const struct meta_image *image)
{
    const struct meta_topic *coordinator = meta_image_topic(image, META_OFFSETS_TOPIC);
    int32_t partition = 0;
    struct kw_offset_fetch_request_group_topic topic = {
        .topic_id = l->topic->id, .partition_indexes = &partition, .partition_indexes_count = 1};
    struct kw_offset_fetch_request_group group = {
        .group_id = KW_STR(ID), .member_epoch = -1, .topics = &topic, .topics_count = 1};
    struct kw_offset_fetch_request rq;
    kw_offset_fetch_request_init(&rq);
    rq.groups = &group;
    rq.groups_count = 1;
    if (leader_of(coordinator) < 0 || l->ended)
        return;
    if (l->group.acked > 0 && draw(l, 0, 4) != 0) {
        call(l, &l->committer, coordinator, KW_API_OFFSET_FETCH, &rq, on_fetched);
        return;
    }
    size_t used = (size_t)++l->group.sent;
    kb_array_reserve(l->group.lost, used, l->group.capacity);
    l->group.lost[used] = false;
    l->committer.asking = true;
    commit(l, l->committer.client, leader_of(coordinator), &l->topic->id, l->group.sent,
           on_committed);
}

/* ---- the operator's calls ---- */

void sim_trash_load_tick(struct sim_trash_load *l, const struct meta_image *image)
{
    const struct meta_topic *t = meta_image_topic_by_id(image, &l->topic->id);
    uint64_t now_ms = kb_env_now_ms(l->env);
    bool writes = !l->writer.asking && now_ms >= l->writer.next_ms;
    if (writes && l->topic->transactional)
        write_in_txn(l, image, t);
    else if (writes)
        write_plain(l, t);
    if (!l->committer.asking && now_ms >= l->committer.next_ms)
        use_group(l, image);
}

void sim_trash_load_write_decoy(struct sim_trash_load *l, const struct meta_topic *decoy)
{
    const struct meta_image *image = sim_trash_newest_image(l->o->cluster);
    produce(l, l->other, decoy, DECOY, ignore);
    commit(l, l->other, leader_of(meta_image_topic(image, META_OFFSETS_TOPIC)), &decoy->id, DECOY,
           ignore);
}

void sim_trash_load_forget_records(struct sim_trash_load *l)
{
    for (size_t i = 0; i < l->count; i++)
        l->records[i] =
            (struct record){.offset = -1, .read_at = -1, .may_be_read = l->records[i].may_be_read};
    l->deletions = UINT32_MAX; /* a response may be on its way */
    l->last_offset = 0;
    sim_trash_load_forget_start(l);
}

void sim_trash_load_forget_start(struct sim_trash_load *l)
{
    l->start_min = 0;
}

bool sim_trash_load_prepare(struct sim_trash_load *l, const struct meta_image *image)
{
    static const char *const topics[] = {META_OFFSETS_TOPIC, "__transaction_state"};
    bool prepared = image != NULL;
    sim_client_refresh(l->writer.client);
    sim_client_refresh(l->committer.client);
    sim_client_refresh(l->other);
    for (int8_t type = 0; image != NULL && type <= (int8_t)l->topic->transactional; type++) {
        struct kw_find_coordinator_request rq = {.key = KW_STR(ID), .key_type = type};
        const struct meta_topic *t = meta_image_topic(image, topics[type]);
        if (t == NULL)
            sim_client_call(l->other, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &rq, ignore, l);
        prepared = prepared && t != NULL && t->partitions[0]->isr_count > 1;
    }
    return prepared;
}

/* ---- the end: a read_committed consumer ---- */

static void take_records(struct sim_trash_load *l, const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record r;
    if (kw_records_open(b, 1 << 20, &it) < 0)
        return;
    while (kw_records_next(it, &r) == 1) {
        uint32_t serial = r.value.size == 4 ? kb_get_be32(r.value.data) : DECOY;
        if (sim_check(l->o->checks, SIM_CHECK_P28,
                      serial < l->count && l->records[serial].may_be_read,
                      "offset %lld of the restored topic has record %u, which was aborted or "
                      "written to another topic",
                      (long long)r.offset, serial))
            l->records[serial].read_at = r.offset;
    }
    (void)kw_records_close(it);
}

/* Is this producer inside an aborted transaction that began at or after `since`? */
static bool is_aborted(const struct kw_fetch_response_partition *p, const struct kw_batch *b,
                       int64_t since)
{
    for (int32_t i = 0; i < p->aborted_transactions_count; i++) {
        if (p->aborted_transactions[i].producer_id == b->producer_id &&
            p->aborted_transactions[i].first_offset >= since &&
            p->aborted_transactions[i].first_offset <= b->base_offset)
            return true;
    }
    return false;
}

static void on_read(void *arg, const void *response)
{
    struct sim_trash_load *l = arg;
    const struct kw_fetch_response *rs = response;
    struct kw_batches it;
    struct kw_batch b;
    int64_t last_marker = -1;
    l->read.asking = false;
    if (rs == NULL || rs->error_code != KW_NONE || rs->responses_count != 1)
        return;
    const struct kw_fetch_response_partition *p = &rs->responses[0].partitions[0];
    if (p->error_code == KW_OFFSET_OUT_OF_RANGE)
        l->read.position++;
    if (p->error_code != KW_NONE)
        return;
    l->read.high_watermark = p->high_watermark;
    l->read.log_start = p->log_start_offset;
    kw_batches_init(&it, p->records.data, (size_t)p->records.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        if ((b.attributes & KW_BATCH_CONTROL) != 0)
            last_marker = b.base_offset;
        else if (!is_aborted(p, &b, last_marker))
            take_records(l, &b);
        l->read.position = kw_batch_last_offset(&b) + 1;
    }
}

static void read_more(struct sim_trash_load *l)
{
    const struct meta_image *image = sim_trash_newest_image(l->o->cluster);
    const struct meta_topic *t = image != NULL ? meta_image_topic_by_id(image, &l->topic->id)
                                               : NULL;
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {
        .topic_id = l->topic->id, .partitions = &partition, .partitions_count = 1};
    if (l->read.asking || leader_of(t) < 0)
        return;
    kw_fetch_request_partition_init(&partition);
    partition.fetch_offset = l->read.position;
    partition.partition_max_bytes = 1 << 20;
    kw_fetch_request_init(&rq);
    rq.isolation_level = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    l->read.asking = true;
    sim_client_call(l->other, leader_of(t), KW_API_FETCH, &rq, on_read, l);
}

static bool is_superseded(const struct sim_trash_load *l, size_t serial)
{
    for (size_t i = serial % KEYS; l->topic->compacted && i < l->count; i += KEYS) {
        if (l->records[i].read_at > l->records[serial].offset)
            return true;
    }
    return false;
}

void sim_trash_load_judge(struct sim_trash_load *l)
{
    uint64_t ms = 0;
    l->ending = true;
    for (; ms < END_LIMIT_MS && !l->ended; ms += STEP_MS)
        sim_world_run_for(l->o->world, STEP_MS);
    l->read.high_watermark = INT64_MAX;
    for (; ms < END_LIMIT_MS && l->read.position < l->read.high_watermark; ms += 5) {
        read_more(l);
        sim_world_run_for(l->o->world, 5);
    }
    if (!sim_check(l->o->checks, SIM_CHECK_P28, ms < END_LIMIT_MS,
                   "a read_committed consumer of the restored topic stays at %lld of %lld",
                   (long long)l->read.position, (long long)l->read.high_watermark))
        return;
    sim_check(l->o->checks, SIM_CHECK_P28, l->read.log_start >= l->start_min,
              "the restored topic starts at %lld, and records below %lld were deleted",
              (long long)l->read.log_start, (long long)l->start_min);
    for (size_t i = 0; i < l->count; i++) {
        const struct record *r = &l->records[i];
        if (r->must_be_read && r->offset >= l->start_max)
            sim_check(
                l->o->checks, SIM_CHECK_P28, r->read_at == r->offset || is_superseded(l, i),
                "record %zu was acknowledged at offset %lld, and the restored topic has it at %lld",
                i, (long long)r->offset, (long long)r->read_at);
    }
}

/* ---- life ---- */

static struct sim_client *client_new(struct sim_trash_load *l)
{
    static const int16_t versions[][2] = {{KW_API_FETCH, 13},
                                          {KW_API_OFFSET_COMMIT, 10},
                                          {KW_API_OFFSET_FETCH, 10},
                                          {KW_API_END_TXN, 3},
                                          {KW_API_ADD_PARTITIONS_TO_TXN, 3},
                                          {KW_API_INIT_PRODUCER_ID, 4},
                                          {KW_API_FIND_COORDINATOR, 3}};
    struct sim_client *c = sim_client_new(l->env, &l->o->client);
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++)
        sim_client_set_version(c, versions[i][0], versions[i][1]);
    sim_client_set_version(c, KW_API_PRODUCE, l->topic->transactional ? 11 : 13);
    return c;
}

struct sim_trash_load *sim_trash_load_new(struct kb_env *env,
                                          const struct sim_workloads_options *options,
                                          const struct sim_trash_topic *topic)
{
    struct sim_trash_load *l = kb_new(struct sim_trash_load);
    l->o = options;
    l->topic = topic;
    l->env = env;
    l->writer.client = client_new(l);
    l->committer.client = client_new(l);
    l->other = client_new(l);
    return l;
}

struct sim_trash_load *sim_trash_load_free(struct sim_trash_load *l)
{
    if (l == NULL)
        return NULL;
    (void)sim_client_free(l->writer.client);
    (void)sim_client_free(l->committer.client);
    (void)sim_client_free(l->other);
    (void)kb_free(l->records);
    (void)kb_free(l->group.lost);
    return kb_free(l);
}
