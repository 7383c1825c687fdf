#include "tests/unit/node/backup_kit.h"

#include "broker/node/partition/partition.h"
#include "replication/tier/object.h"

enum { BACKUP_WAIT_MS = 200000 };

struct sim_bucket *kit_bucket;
struct node_backup_config kit_schedule;
static struct {
    struct kb_arena arena;
    void (*adjust)(struct node_config *c);
    uint64_t token;
} kit;

static void adjust(struct node_config *c)
{
    kit.adjust(c);
    c->tier.enabled = true;
    c->tier.object_bytes = 1024;
    c->tier.task_interval_ms = c->cleaner_backoff_ms = c->retention_check_ms = 200;
    c->backup = kit_schedule;
}

void kit_begin(uint64_t seed)
{
    two_begin(seed);
    fleet_kill("12345");
    kb_arena_init(&kit.arena, SIZE_MAX / 2);
    kit_schedule = (struct node_backup_config){0};
    kit_bucket = sim_world_bucket(fleet[1].solo.world);
    sim_host_set_bucket(fleet[1].solo.host, false);
    kit.adjust = fleet[1].solo.adjust;
    for (int id = 2; id <= SOURCE; id++)
        fleet[id].solo.adjust = adjust;
    fleet_start("12345");
    fleet_expect_cluster("234");
    fleet_expect_cluster("5");
}

void kit_end(void)
{
    two_end();
    kb_arena_release(&kit.arena);
}

void kit_slow_bucket(uint32_t delay_ms)
{
    sim_bucket_settings(kit_bucket)->delay_us_min = delay_ms * 1000;
    sim_bucket_settings(kit_bucket)->delay_us_max = delay_ms * 1000;
}

static const char *keep_text(struct kb_buf *text)
{
    const char *kept = kb_arena_strndup(&kit.arena, text->size > 0 ? (char *)text->data : "",
                                        text->size);
    kb_buf_release(text);
    return kept;
}

const char *kit_repeat(int count, const char *text)
{
    struct kb_buf all = {0};
    for (int i = 0; i < count; i++)
        kb_buf_append_str(&all, text);
    return keep_text(&all);
}

const char *kit_join(const char *a, const char *b)
{
    return kb_arena_printf(&kit.arena, "%s%s", a, b);
}

/* ---- topics ---- */

void kit_topic(const char *name, const char *brokers)
{
    int32_t ids[FLEET_MAX];
    struct kw_create_topics_request_assignment assignment = {0, ids, (int32_t)strlen(brokers)};
    struct kw_create_topics_request_config config = {KW_STR("min.insync.replicas"), KW_STR("1")};
    struct kw_create_topics_request_topic t = {kw_str_of(name), -1, -1, &assignment, 1, &config, 1};
    for (size_t i = 0; brokers[i] != '\0'; i++)
        ids[i] = brokers[i] - '0';
    const struct kw_create_topics_response *r =
        two_call(TARGET, KW_API_CREATE_TOPICS, 7, &(struct kw_create_topics_request){&t, 1, 10000});
    ck_assert_int_eq(r->topics[0].error_code, KW_NONE);
}

struct node_partition *kit_leader(const char *topic)
{
    const struct meta_topic *t = meta_image_topic(fleet_node(TARGET)->image, topic);
    int32_t id = t->partitions[0]->leader;
    struct node_partition *p = id >= 0 && fleet_node(id) != NULL
                                   ? node_partition_find(fleet_node(id), &t->id, 0)
                                   : NULL;
    return node_partition_leads(p) ? p : NULL;
}

void kit_fill(const char *topic, int count, const char *value)
{
    for (int i = 0; i < count; i++)
        two_write(TARGET, topic, "k", value, NULL);
}

/* ---- requests ---- */

const Kvorum__BackupResponse *kit_ask(int node, Kvorum__BackupRequest request)
{
    request.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&kvorum__backup_request__descriptor);
    return two_call_private(node, KW_API_KVORUM_BACKUP, &request.base,
                            &kvorum__backup_response__descriptor);
}

const Kvorum__BackupResponse *kit_create(uint64_t token, bool full)
{
    Kvorum__BackupRequest__Create create = KVORUM__BACKUP_REQUEST__CREATE__INIT;
    create.has_token = create.has_full = true;
    create.token = token;
    create.full = full;
    return KIT_ASK(TARGET, CREATE, .create = &create);
}

const Kvorum__BackupSummary *kit_await(uint64_t sequence)
{
    for (int waited_ms = 0; waited_ms < BACKUP_WAIT_MS; waited_ms += 100) {
        const struct meta_image *image = fleet_node(TARGET)->image;
        const struct meta_backup *b = meta_backup_find(image, sequence);
        if (b != NULL && b->state >= META_BACKUP_DONE)
            return backup_summary_new(image, b, &kit.arena);
        fleet_run_for(100);
    }
    ck_abort_msg("backup %d does not end", (int)sequence);
    return NULL;
}

const Kvorum__BackupSummary *kit_backup(void)
{
    const Kvorum__BackupResponse *r = kit_create(++kit.token << 32, false);
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    const Kvorum__BackupSummary *b = kit_await(r->backups[0]->sequence);
    ck_assert_msg(b->state == META_BACKUP_DONE, "%s", b->error);
    ck_assert_msg(b->missing == 0, "%s", kit_index(b)->missing[0]->reason);
    return b;
}

void kit_remove(const Kvorum__BackupSummary *b)
{
    const Kvorum__BackupResponse *r = KIT_ASK(TARGET, REMOVE, .id = b->id);
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    TWO_UNTIL(meta_backup_find(fleet_node(r->coordinator)->image, b->sequence) == NULL &&
              meta_backup_find(fleet_node(TARGET)->image, b->sequence) == NULL)
    TWO_UNTIL(!KIT_ASK(r->coordinator, STATUS, .status = true)->collecting)
}

const char *kit_verify(int node, const Kvorum__BackupSummary *b)
{
    Kvorum__BackupCursor first = KVORUM__BACKUP_CURSOR__INIT;
    struct kb_buf problems = {0};
    uint64_t bytes = 0;
    for (Kvorum__BackupCursor *next = &first; next != NULL;) {
        const Kvorum__BackupResponse *r = KIT_ASK(node, VERIFY, .id = b->id, .verify = next);
        ck_assert_msg(r->error == KW_NONE, "%s", r->message);
        for (size_t i = 0; i < r->verify->n_problems; i++) {
            const Kvorum__BackupVerifyStep__Problem *p = r->verify->problems[i];
            kb_buf_printf(&problems, "%s: %s; ", p->topic != NULL ? p->topic : "-", p->reason);
        }
        bytes += r->verify->data_bytes;
        next = r->verify->next;
    }
    if (problems.size == 0)
        ck_assert_uint_eq(bytes, b->data_bytes);
    return keep_text(&problems);
}

/* ---- the bucket ---- */

static struct kb_view stored(const char *key)
{
    const struct sim_object *o = sim_bucket_find(kit_bucket, key);
    ck_assert_msg(o != NULL, "the bucket lacks %s", key);
    return o->bytes;
}

const Kvorum__BackupIndex *kit_index(const Kvorum__BackupSummary *b)
{
    const struct meta_backup_key key = {
        {b->bootstrap_id, b->sequence}, b->attempt, META_BACKUP_INDEX};
    char name[META_BACKUP_KEY_SIZE];
    Kvorum__BackupIndex *index = NULL;
    meta_backup_key_format(&key, name);
    ck_assert_int_eq(backup_index_parse(stored(name), &key, &kit.arena, &index), 0);
    return index;
}

const Kvorum__BackupPartition *kit_partition(const Kvorum__BackupSummary *b, const char *topic)
{
    const Kvorum__BackupTopic *t = backup_index_topic(kit_index(b), topic);
    ck_assert_ptr_nonnull(t);
    return t->partitions[0];
}

static void print_batch(const struct kw_batch *batch, int64_t start_offset, struct kb_buf *to)
{
    struct kw_records *records = NULL;
    struct kw_record r;
    ck_assert_int_eq(kw_records_open(batch, 1 << 20, &records), 0);
    while (kw_records_next(records, &r) == 1) {
        if (r.offset >= start_offset && kw_batch_is(batch, KW_BATCH_CONTROL))
            kb_buf_append_str(to, "| ");
        else if (r.offset >= start_offset)
            kb_buf_printf(to, "%.*s=%.*s ", (int)r.key.size, (const char *)r.key.data,
                          r.value.data != NULL ? (int)r.value.size : 0,
                          r.value.data != NULL ? (const char *)r.value.data : "");
    }
    (void)kw_records_close(records);
}

const char *kit_records(const Kvorum__BackupSummary *b, const char *topic)
{
    const Kvorum__BackupPartition *p = kit_partition(b, topic);
    struct tier_manifest m = {0};
    struct kb_buf text = {0};
    if (p->manifest != NULL)
        ck_assert_int_eq(tier_manifest_parse(stored(p->manifest), p->manifest, &m), 0);
    for (size_t i = 0; i < m.count; i++) {
        struct tier_manifest page = {0};
        struct kw_batches batches;
        struct kw_batch batch;
        if (m.entries[i].is_page) {
            ck_assert_int_eq(tier_page_parse(stored(m.entries[i].name), &m.entries[i], &page), 0);
            tier_manifest_expand(&m, i, &page);
            tier_manifest_release(&page);
        }
        kw_batches_init(&batches, stored(m.entries[i].name).data, m.entries[i].data_bytes);
        while (kw_batches_next(&batches, &batch) == KW_BATCHES_ONE)
            print_batch(&batch, p->start_offset, &text);
    }
    tier_manifest_release(&m);
    return keep_text(&text);
}

size_t kit_count(const char *part)
{
    size_t count = 0;
    for (size_t i = 0; i < sim_bucket_count(kit_bucket); i++) {
        const char *key = sim_bucket_at(kit_bucket, i)->key;
        count += strstr(key, part) != NULL && strstr(key, ".marker") == NULL;
    }
    return count;
}

const char *kit_first_key(const char *part)
{
    size_t i = 0;
    ck_assert_uint_gt(kit_count(part), 0);
    while (strstr(sim_bucket_at(kit_bucket, i)->key, part) == NULL)
        i++;
    return kit_join(sim_bucket_at(kit_bucket, i)->key, "");
}
