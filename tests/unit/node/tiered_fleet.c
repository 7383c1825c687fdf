#include "tests/unit/node/tiered_fleet.h"

#include <stdio.h>

#include "broker/node/controller/controller.h"
#include "broker/node/partition/inspect.h"
#include "broker/features/tier/identity.h"
#include "replication/log/format/head.h"

enum { VALUE_BYTES = 100 };

struct sim_bucket *tiered_bucket;
struct sim_bucket_settings *tiered_faults;
static void (*fleet_adjust)(struct node_config *c);

static void adjust(struct node_config *c)
{
    fleet_adjust(c);
    c->retention_check_ms = 500;
    c->tier.enabled = true;
    c->tier.task_interval_ms = TIERED_INTERVAL_MS;
    c->tier.object_bytes = 6 * TIERED_BATCH_BYTES;
}

static struct node *find_controller(void)
{
    for (int id = 1; id <= 3; id++) {
        struct node *n = fleet_node(id);
        if (n != NULL && node_controller_get(n) != NULL && n->state == NODE_RUNNING)
            return n;
    }
    return NULL;
}

struct node *tiered_controller(void)
{
    tiered_until(find_controller() != NULL);
    return find_controller();
}

static struct node_partition *find_leader(void)
{
    for (int id = 1; id <= 3; id++) {
        struct node *n = fleet_node(id);
        struct node_partition *p = n != NULL ? node_partition_find_named(n, KW_STR("orders"), 0)
                                             : NULL;
        if (node_partition_leads(p))
            return p;
    }
    return NULL;
}

struct node_partition *tiered_leader(void)
{
    tiered_until(find_leader() != NULL);
    return find_leader();
}

void tiered_submit(struct meta_result *result)
{
    ck_assert_int_eq(node_controller_submit(find_controller(), result, NULL, NULL), 0);
    fleet_run_for(200);
}

void tiered_set(const char *name, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {.name = kw_str_of(name),
                                                                 .value = kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = META_RESOURCE_TOPIC,
        .resource_name = KW_STR("orders"),
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request req = {.resources = &resource,
                                                       .resources_count = 1};
    struct kw_incremental_alter_configs_response resp;
    struct meta_result result = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    (void)meta_controller_incremental_alter_configs(node_controller_get(tiered_controller()), &req,
                                                    &arena, &result, &resp);
    ck_assert_msg(resp.responses[0].error_code == KW_NONE, "%s=%s", name, value);
    kb_arena_release(&arena);
    tiered_submit(&result);
}

static void create_topic(void)
{
    struct kw_create_topics_request_topic topic = {
        .name = KW_STR("orders"), .num_partitions = 1, .replication_factor = 3};
    struct kw_create_topics_request req = {.topics = &topic, .topics_count = 1};
    struct kw_create_topics_response resp;
    struct meta_result result = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    (void)meta_controller_create_topics(node_controller_get(tiered_controller()), &req, &arena,
                                        &result, &resp);
    ck_assert_int_eq(resp.topics[0].error_code, KW_NONE);
    kb_arena_release(&arena);
    tiered_submit(&result);
}

void tiered_begin(uint64_t seed)
{
    fleet_begin(seed);
    fleet_adjust = fleet[1].solo.adjust;
    for (int id = 1; id <= 3; id++)
        fleet[id].solo.adjust = adjust;
    tiered_bucket = sim_world_bucket(fleet[1].solo.world);
    tiered_faults = sim_bucket_settings(tiered_bucket);
    fleet_start("123");
    fleet_expect_cluster("123");
    (void)tiered_controller(); /* waits for one */
    create_topic();
    tiered_set("remote.storage.enable", "true");
}

const struct meta_tier *tiered_record(void)
{
    return meta_tier_state(meta_image_topic(tiered_controller()->image, "orders")->partitions[0]);
}

/* ---- writing ---- */

static void format_value(int64_t offset, char ret[VALUE_BYTES + 1])
{
    (void)snprintf(ret, VALUE_BYTES + 1, "%0*lld", VALUE_BYTES, (long long)offset);
}

struct kb_block *tiered_batch(int64_t producer_id)
{
    const struct node_partition *p = tiered_leader();
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    char value[VALUE_BYTES + 1];
    format_value(node_partition_log_end(p), value);
    kw_batch_builder_init(&builder);
    if (producer_id >= 0) {
        builder.attributes = KW_BATCH_TRANSACTIONAL;
        builder.producer_id = producer_id;
        builder.producer_epoch = 0;
        builder.base_sequence = 0;
    }
    ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(node_partition_node(p)->env),
                                          kw_bytes_of(NULL, 0), kw_bytes_of(value, VALUE_BYTES)),
                     0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    ck_assert_uint_eq(batch->size, TIERED_BATCH_BYTES);
    kw_batch_builder_release(&builder);
    return batch;
}

void tiered_append(struct kb_block *batch)
{
    struct node_partition *p = tiered_leader();
    struct log_appended appended;
    struct rep_effects fx;
    tiered_until(log_append_leader(node_partition_inspect(p).log, batch, 0, batch->size,
                                   node_partition_leader_epoch(p), &appended) == LOG_APPEND_OK);
    (void)kb_block_unref(batch);
    rep_on_appended(node_partition_inspect(p).rep, node_partition_log_end(p),
                    node_now(node_partition_node(p)), &fx);
    node_partition_run(p, &fx);
    tiered_until(node_partition_high_watermark(p) > appended.last_offset);
}

void tiered_produce(int count)
{
    for (int i = 0; i < count; i++)
        tiered_append(tiered_batch(-1));
}

int64_t tiered_fill(int segments, int records)
{
    for (int i = 0; i < segments; i++) {
        tiered_produce(records);
        if (!log_is_rolling(node_partition_log(tiered_leader())))
            log_roll(node_partition_inspect(tiered_leader()).log, NULL, NULL);
        tiered_until(!log_is_rolling(node_partition_log(tiered_leader())));
    }
    return node_partition_log_end(tiered_leader());
}

/* ---- looking into the bucket ---- */

static struct kb_view bytes_of(const char *name)
{
    const struct sim_object *o = sim_bucket_find(tiered_bucket, name);
    ck_assert_msg(o != NULL, "%s is missing", name);
    return o->bytes;
}

static void verify_object(const struct tier_entry *e, struct tiered_contents *contents)
{
    struct kb_view bytes = bytes_of(e->name);
    struct tier_footer f;
    struct log_head h;
    char value[VALUE_BYTES + 1];
    int64_t offset = e->start_offset;
    ck_assert_uint_eq(bytes.size, e->size_bytes);
    ck_assert_int_eq(tier_footer_parse(
                         kb_view_of(bytes.data + e->data_bytes, bytes.size - e->data_bytes), e, &f),
                     0);
    ck_assert_int_eq(
        tier_chunks_verify(f.chunks, f.chunk_count, kb_view_of(bytes.data, e->data_bytes)), 0);
    for (size_t at = 0; at < e->data_bytes; at += h.size) {
        ck_assert(log_head_parse(bytes.data + at, e->data_bytes - at, &h));
        ck_assert_int_eq(h.base_offset, offset);
        format_value(offset++, value);
        if (h.size == TIERED_BATCH_BYTES) /* not a marker */
            ck_assert_mem_eq(bytes.data + at + h.size - 1 - VALUE_BYTES, value, VALUE_BYTES);
    }
    ck_assert_int_eq(offset, e->end_offset);
    contents->aborted += f.aborted.count;
    tier_footer_release(&f);
}

struct tiered_contents tiered_verify(void)
{
    const struct meta_tier *record = tiered_record();
    struct tiered_contents contents = {0};
    struct tier_manifest m;
    struct tier_manifest page;
    if (record->manifest == NULL)
        return contents;
    ck_assert_int_eq(tier_manifest_parse(bytes_of(record->manifest), record->manifest, &m), 0);
    for (size_t i = 0; i < m.count; i++) {
        if (m.entries[i].is_page) {
            ck_assert_int_eq(tier_page_parse(bytes_of(m.entries[i].name), &m.entries[i], &page), 0);
            tier_manifest_expand(&m, i, &page);
            tier_manifest_release(&page);
            contents.pages++;
        }
        verify_object(&m.entries[i], &contents);
    }
    struct tier_entry total = tier_manifest_total(&m);
    ck_assert_int_le(total.start_offset, record->start_offset);
    ck_assert_int_eq(total.end_offset, record->end_offset);
    ck_assert_uint_eq(total.data_bytes, record->size_bytes);
    contents.names = 1 + contents.pages + m.count;
    tier_manifest_release(&m);
    return contents;
}

const char *tiered_marker(void)
{
    static char key[TIER_NAME_SIZE];
    (void)snprintf(key, sizeof(key), NODE_TIER_MARKER_PREFIX "%016llx",
                   (unsigned long long)meta_bucket_id(tiered_controller()->image));
    return key;
}

size_t tiered_stored(void)
{
    size_t count = 0;
    for (size_t i = 0; i < sim_bucket_count(tiered_bucket); i++) {
        const char *key = sim_bucket_at(tiered_bucket, i)->key;
        count += strstr(key, NODE_TIER_MARKER_PREFIX) == NULL && strstr(key, ".marker") == NULL;
    }
    return count;
}

void tiered_expect_tidy(size_t others)
{
    tiered_until(sim_bucket_in_flight(tiered_bucket) == 0 &&
                 tiered_stored() == tiered_verify().names + others);
}
