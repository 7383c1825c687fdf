#include "tests/unit/node/restore_kit.h"

#include "broker/node/partition/offsets.h"
#include "coordinator/metadata/backup/backup.h"
#include "proto/base/crc32c.h"

enum { BATCH_HEADER_BYTES = 61 };

static const char *tiering_nodes;

static void adjust(struct node_config *c)
{
    c->tier.enabled = strchr(tiering_nodes, '0' + c->node_id) != NULL;
    c->tier.task_interval_ms = c->retention_check_ms = c->cleaner_backoff_ms = 200;
    c->tier.object_bytes = 8192;
}

void kit_begin(uint64_t seed, const char *tiering)
{
    tiering_nodes = tiering;
    two_begin_with_bucket(seed, adjust);
}

struct sim_bucket *kit_bucket(void)
{
    return sim_world_bucket(fleet[1].solo.world);
}

const struct meta_topic *kit_topic(int node, const char *name)
{
    return meta_image_topic(fleet_node(node)->image, name);
}

void kit_fill(int node, const char *topic, int batches)
{
    for (size_t p = 0; p < kit_topic(node, topic)->partitions_count; p++) {
        for (int i = 0; i < batches; i++)
            TWO_UNTIL(two_produce(node, topic, (int32_t)p, 100) == KW_NONE)
    }
}

void kit_delete_records(int node, const char *topic, int64_t offset)
{
    struct kw_delete_records_request_partition p = {0, offset};
    struct kw_delete_records_request_topic t = {kw_str_of(topic), &p, 1};
    const struct kw_delete_records_response *r =
        two_call(kit_topic(node, topic)->partitions[0]->leader, KW_API_DELETE_RECORDS, 2,
                 &(struct kw_delete_records_request){&t, 1, 10000});
    ck_assert_int_eq(r->topics[0].partitions[0].error_code, KW_NONE);
}

void kit_delete_topic(int node, const char *topic)
{
    struct kw_str name = kw_str_of(topic);
    const struct kw_delete_topics_response *r =
        two_call(node, KW_API_DELETE_TOPICS, 5,
                 &(struct kw_delete_topics_request){
                     .topic_names = &name, .topic_names_count = 1, .timeout_ms = 10000});
    ck_assert_int_eq(r->responses[0].error_code, KW_NONE);
}

/* ---- backups ---- */

static const Kvorum__BackupResponse *ask_backup(int node, Kvorum__BackupRequest *q)
{
    q->has_timeout_ms = true;
    q->timeout_ms = 10000;
    return two_call_private(node, KW_API_KVORUM_BACKUP, &q->base,
                            &kvorum__backup_response__descriptor);
}

static bool is_done(int node, uint64_t sequence)
{
    const struct meta_backup *b = meta_backup_find(fleet_node(node)->image, sequence);
    return b != NULL && b->state == META_BACKUP_DONE;
}

const Kvorum__BackupSummary *kit_begin_backup(int node)
{
    Kvorum__BackupRequest q = KVORUM__BACKUP_REQUEST__INIT;
    Kvorum__BackupRequest__Create create = KVORUM__BACKUP_REQUEST__CREATE__INIT;
    create.has_token = true;
    create.token = meta_backup_last_sequence(fleet_node(node)->image) + 1;
    q.action_case = KVORUM__BACKUP_REQUEST__ACTION_CREATE;
    q.create = &create;
    const Kvorum__BackupResponse *r = ask_backup(node, &q);
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    return r->backups[0];
}

void kit_await_backup(int node, const Kvorum__BackupSummary *b)
{
    TWO_UNTIL(is_done(node, b->sequence))
}

char *kit_backup(int node)
{
    const Kvorum__BackupSummary *b = kit_begin_backup(node);
    kit_await_backup(node, b);
    return b->id;
}

int32_t kit_remove_backup(int node, char *id)
{
    Kvorum__BackupRequest q = KVORUM__BACKUP_REQUEST__INIT;
    q.id = id;
    q.action_case = KVORUM__BACKUP_REQUEST__ACTION_REMOVE;
    q.remove = true;
    const Kvorum__BackupResponse *r = NULL;
    TWO_UNTIL(!(r = ask_backup(node, &q))->collecting)
    return r->error;
}

const Kvorum__BackupResponse *kit_list(int node)
{
    Kvorum__BackupRequest q = KVORUM__BACKUP_REQUEST__INIT;
    q.action_case = KVORUM__BACKUP_REQUEST__ACTION_LIST;
    q.list = true;
    return ask_backup(node, &q);
}

/* ---- restores ---- */

static const Kvorum__RestoreResponse *ask(int node, Kvorum__RestoreRequest q)
{
    q.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&kvorum__restore_request__descriptor);
    return two_call_private(node, KW_API_KVORUM_RESTORE, &q.base,
                            &kvorum__restore_response__descriptor);
}

const Kvorum__RestoreResponse *kit_plan(int node, struct meta_restore_options o)
{
    Kvorum__RestoreOptions options;
    meta_restore_options_fill(&o, &options);
    return ask(node, (Kvorum__RestoreRequest){.action_case = KVORUM__RESTORE_REQUEST__ACTION_PLAN,
                                              .plan = &options});
}

const Kvorum__RestoreResponse *kit_start(int node, struct meta_restore_options o, uint64_t id)
{
    Kvorum__RestoreOptions options;
    Kvorum__RestoreRequest__Start start = KVORUM__RESTORE_REQUEST__START__INIT;
    meta_restore_options_fill(&o, &options);
    start.options = &options;
    start.has_request_id = true;
    start.request_id = id;
    return ask(node, (Kvorum__RestoreRequest){.action_case = KVORUM__RESTORE_REQUEST__ACTION_START,
                                              .start = &start});
}

const Kvorum__RestoreResponse *kit_cancel(int node, uint64_t id)
{
    return ask(node, (Kvorum__RestoreRequest){.action_case = KVORUM__RESTORE_REQUEST__ACTION_CANCEL,
                                              .cancel = id});
}

const Kvorum__RestoreStatus *kit_status(int node)
{
    const Kvorum__RestoreResponse *r =
        ask(node, (Kvorum__RestoreRequest){.action_case = KVORUM__RESTORE_REQUEST__ACTION_STATUS,
                                           .status = true});
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    return r->status;
}

const Kvorum__RestoreStatus *kit_await(int node)
{
    const Kvorum__RestoreStatus *s = kit_status(node);
    for (int waited_ms = 0; s->running; waited_ms += 200) {
        const char *problem = s->n_problems != 0 ? s->problems[0]->text : "no problem";
        ck_assert_msg(waited_ms < TWO_WAIT_MS, "it stays in phase %s with %u of %u partitions: %s",
                      s->phase, s->complete_partitions, s->partitions, problem);
        fleet_run_for(200);
        s = kit_status(node);
    }
    return s;
}

void kit_restore(int node, struct meta_restore_options o)
{
    const Kvorum__RestoreResponse *r = kit_start(node, o, 0);
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    const Kvorum__RestoreStatus *s = kit_await(node);
    ck_assert_str_eq(s->phase, "done");
    ck_assert_msg(s->omissions_count == 0, "%s", s->omissions[0]);
}

const Kvorum__RestorePlan__Finding *kit_finding(const Kvorum__RestoreResponse *r, const char *kind)
{
    ck_assert_msg(r->plan != NULL, "%s", r->message);
    for (size_t i = 0; i < r->plan->n_findings; i++) {
        if (strcmp(r->plan->findings[i]->kind, kind) == 0)
            return r->plan->findings[i];
    }
    return NULL;
}

/* ---- reading ---- */

const struct kw_fetch_response_partition *kit_fetch(int node, const char *topic, int32_t partition,
                                                    int64_t offset)
{
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic t = {
        .topic = kw_str_of(topic), .partitions = &p, .partitions_count = 1};
    struct kw_fetch_request q;
    kw_fetch_request_init(&q);
    kw_fetch_request_partition_init(&p);
    p.partition = partition;
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    q.topics = &t;
    q.topics_count = q.min_bytes = 1;
    q.max_wait_ms = 100;
    const struct kw_fetch_response *r =
        two_call(kit_topic(node, topic)->partitions[partition]->leader, KW_API_FETCH, 11, &q);
    return &r->responses[0].partitions[0];
}

struct contents {
    int64_t start, records;
    uint32_t crc;
};

static struct node_partition *leader_of(int node, const char *topic, int32_t partition)
{
    const struct meta_topic *t = kit_topic(node, topic);
    int32_t id = t->partitions[partition]->leader;
    struct node_partition *p = id >= 0 && fleet_node(id) != NULL
                                   ? node_partition_find(fleet_node(id), &t->id, partition)
                                   : NULL;
    return p != NULL && node_partition_check_leader(p, -1) == KW_NONE ? p : NULL;
}

static struct contents read_all(int node, const char *topic, int32_t partition)
{
    TWO_UNTIL(leader_of(node, topic, partition) != NULL)
    struct node_offsets offsets = node_partition_offsets(leader_of(node, topic, partition));
    struct contents c = {.start = offsets.log_start};
    int64_t offset = c.start;
    for (int fetches = 0; offset < offsets.log_end; fetches++) {
        const struct kw_fetch_response_partition *p = kit_fetch(node, topic, partition, offset);
        struct kb_view bytes = kw_bytes_view(p->records);
        struct kw_batch b;
        ck_assert_msg(fetches < 500, "%s stays at %lld with %s", topic, (long long)offset,
                      kw_error_name(p->error_code));
        for (size_t at = 0; at < bytes.size &&
                            kw_batch_parse(bytes.data + at, bytes.size - at, &b) == KW_BATCH_WHOLE;
             at += b.size) {
            offset = kw_batch_last_offset(&b) + 1;
            if ((b.attributes & KW_BATCH_CONTROL) != 0 || b.record_count == 0)
                continue;
            c.records += b.record_count;
            c.crc = kb_crc32c(c.crc, &b.base_offset, sizeof(b.base_offset));
            c.crc = kb_crc32c(c.crc, &b.base_timestamp, sizeof(b.base_timestamp));
            c.crc = kb_crc32c(c.crc, b.data + BATCH_HEADER_BYTES, b.size - BATCH_HEADER_BYTES);
        }
    }
    return c;
}

void kit_expect_equal(int node, const char *topic, int other_node, const char *other_topic)
{
    size_t count = kit_topic(node, topic)->partitions_count;
    ck_assert_uint_eq(kit_topic(other_node, other_topic)->partitions_count, count);
    for (int32_t i = 0; (size_t)i < count; i++) {
        struct contents a = read_all(node, topic, i);
        struct contents b = read_all(other_node, other_topic, i);
        ck_assert_int_eq(a.start, b.start);
        ck_assert_int_eq(a.records, b.records);
        ck_assert_uint_eq(a.crc, b.crc);
    }
}
