#include "tests/unit/share/queue.h"

#include <stdio.h>

enum { TYPES_MAX = 16, PARTITIONS_MAX = 8 };

struct producer admin;
static struct kb_uuid orders_id;
static struct kb_buf text;
static int64_t idle_times_ms[PARTITIONS_MAX]; /* from the last summary */

void create_topic(const char *name, int32_t leader, int32_t replicas)
{
    int32_t ids[] = {leader, 2, 3};
    struct kw_create_topics_request_assignment assignment = {.broker_ids = ids,
                                                             .broker_ids_count = replicas};
    struct kw_create_topics_request_topic topic = {.name = kw_str_of(name),
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = &assignment,
                                                   .assignments_count = 1};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 5000};
    const struct kw_create_topics_response *r = producer_call(&admin, 1, KW_API_CREATE_TOPICS, 4,
                                                              &rq);
    ck_assert_int_eq(r->topics->error_code, KW_NONE);
    fleet_run_for(SETTLE_MS);
}

void configure(enum meta_resource type, const char *name, const char *key, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {.name = kw_str_of(key),
                                                                 .value = kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = (int8_t)type,
        .resource_name = kw_str_of(name),
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    const struct kw_incremental_alter_configs_response *r =
        producer_call(&admin, 1, KW_API_INCREMENTAL_ALTER_CONFIGS, 1, &rq);
    ck_assert_int_eq(r->responses->error_code, KW_NONE);
    fleet_run_for(SETTLE_MS);
}

void queue_begin(int32_t replicas)
{
    fleet_begin(1);
    fleet[COORDINATOR].broker_only = fleet[LEADER].broker_only = true;
    fleet_start("12345");
    fleet_expect_cluster("12345");
    fleet_run_for(SETTLE_MS);
    fleet_node(LEADER)->config.share_lock_ms = LOCK_MS;
    admin = producer_new(true);
    create_topic(NODE_SHARE_STATE_TOPIC, COORDINATOR, replicas);
    create_topic(ORDERS, LEADER, replicas);
    orders_id = meta_image_topic(fleet_node(1)->image, ORDERS)->id;
    configure(META_RESOURCE_GROUP, WORKERS, "share.auto.offset.reset", "earliest");
}

void queue_end(void)
{
    producers_free();
    fleet_end();
    kb_buf_release(&text);
}

void produce(const char *values)
{
    produce_to(0, values);
}

void produce_to(int32_t index, const char *values)
{
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    kw_batch_builder_init(&builder);
    for (; *values != '\0'; values++)
        (void)kw_batch_builder_add(&builder, kb_env_wall_ms(fleet_node(leader_of(ORDERS))->env),
                                   kw_bytes_of(values, 1), kw_bytes_of(values, 1));
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    struct kw_produce_request_partition partition = {
        .index = index, .records = kw_bytes_of(batch->data, batch->size)};
    struct kw_produce_request_topic topic = {
        .name = KW_STR(ORDERS), .partition_data = &partition, .partition_data_count = 1};
    struct kw_produce_request rq = {
        .acks = -1, .timeout_ms = 5000, .topic_data = &topic, .topic_data_count = 1};
    const struct kw_produce_response *r = producer_call(&admin, leader_of(ORDERS), KW_API_PRODUCE,
                                                        7, &rq);
    ck_assert_int_eq(r->responses->partition_responses->error_code, KW_NONE);
    kw_batch_builder_release(&builder);
    (void)kb_block_unref(batch);
}

static void print_batch(const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    ck_assert_int_eq(kw_records_open(b, 1 << 20, &it), 0);
    while (kw_records_next(it, &record) == 1) {
        struct kw_reader rd;
        struct kw_record_header header;
        kb_buf_append(&text, record.value.data, (size_t)record.value.size);
        kw_reader_init(&rd, record.headers.data, (size_t)record.headers.size);
        while (kw_record_header_next(&rd, &header) == 0)
            kb_buf_printf(&text, "|%.*s", header.value.size, (const char *)header.value.data);
        kb_buf_printf(&text, ";");
    }
    (void)kw_records_close(it);
}

static void on_records(void *done, const void *response)
{
    const struct kw_fetch_response *r = response;
    struct kw_bytes records = r->responses->partitions->records;
    struct kw_batches it;
    struct kw_batch b;
    kw_batches_init(&it, records.data, (size_t)records.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE)
        print_batch(&b);
    *(bool *)done = true;
}

static void wait_for(bool *done)
{
    ck_assert(*done || sim_world_run_until_flag(fleet[1].solo.world, done, FLEET_WAIT_MS));
}

const char *topic_text(const char *name)
{
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request rq;
    bool done = false;
    kw_fetch_request_partition_init(&partition);
    kw_fetch_request_init(&rq);
    partition.partition_max_bytes = 1 << 20;
    rq.topics = &(struct kw_fetch_request_topic){
        .topic = kw_str_of(name), .partitions = &partition, .partitions_count = 1};
    rq.topics_count = 1;
    text.size = 0;
    fleet_run_for(SETTLE_MS);
    sim_client_set_version(admin.client, KW_API_FETCH, 11);
    sim_client_call(admin.client, leader_of(name), KW_API_FETCH, &rq, on_records, &done);
    wait_for(&done);
    return text.size > 0 ? (const char *)text.data : "";
}

struct admin_wait {
    struct node_share_admin_op op; /* first */
    bool done;
};

static void on_administered(struct node_share_admin_op *op, enum kw_error error,
                            const struct node_share_offset *summary, size_t count)
{
    text.size = 0;
    for (size_t i = 0; i < count; i++) {
        kb_buf_printf(&text, "%s%d+%d", i > 0 ? " " : "", (int)summary[i].start_offset,
                      (int)summary[i].lag);
        idle_times_ms[i] = summary[i].idle_ms;
    }
    if (count == 0)
        kb_buf_printf(&text, "%s", error == KW_NONE ? "none" : kw_error_name(error));
    ((struct admin_wait *)op)->done = true;
}

const char *administer(enum node_share_admin_kind kind, int64_t start_offset)
{
    struct node_share_offset item = {.topic_id = orders_id, .start_offset = start_offset};
    struct admin_wait w = {.op = {kind, KW_STR(WORKERS), &item,
                                  kind == NODE_SHARE_RESET || kind == NODE_SHARE_DELETE,
                                  on_administered}};
    node_share_admin_run(fleet_node(1), &w.op);
    wait_for(&w.done);
    return (const char *)text.data;
}

int64_t idle_ms(int32_t partition)
{
    (void)administer(NODE_SHARE_SUMMARIZE, 0);
    return idle_times_ms[partition];
}

/* ---- consumers ---- */

struct consumer consumer_new(const char *member)
{
    struct consumer c = {.client = producer_new(false).client,
                         .broker = LEADER,
                         .request = {.group_id = KW_STR(WORKERS),
                                     .member_id = kw_str_of(member),
                                     .max_wait_ms = 300,
                                     .max_bytes = 1 << 20,
                                     .max_records = 100,
                                     .batch_size = 100}};
    sim_client_set_version(c.client, KW_API_SHARE_FETCH, 2);
    sim_client_set_version(c.client, KW_API_SHARE_ACKNOWLEDGE, 2);
    return c;
}

void consumer_reopen(struct consumer *c)
{
    c->broker = leader_of(ORDERS);
    c->request.share_session_epoch = 0;
}

static void add_word(struct consumer *c, const char *prefix, const char *word)
{
    size_t size = strlen(c->result);
    (void)snprintf(c->result + size, sizeof(c->result) - size, "%s%s%s", size > 0 ? " " : "",
                   prefix, word);
}

static void add_error(struct consumer *c, const char *prefix, int16_t error)
{
    if (error != KW_NONE)
        add_word(c, prefix, kw_error_name((enum kw_error)error));
}

static bool begin_result(struct consumer *c, const int16_t *error)
{
    c->done = true;
    c->result[0] = '\0';
    if (error == NULL)
        add_word(c, "", "closed");
    else if (*error != KW_NONE)
        add_error(c, "", *error);
    else
        c->request.share_session_epoch++;
    return c->result[0] == '\0';
}

static void on_fetched(void *arg, const void *response)
{
    const struct kw_share_fetch_response *r = response;
    struct consumer *c = arg;
    if (!begin_result(c, r != NULL ? &r->error_code : NULL) || r == NULL || r->responses_count == 0)
        return;
    const struct kw_share_fetch_response_partition *p = r->responses->partitions;
    add_error(c, "", p->error_code);
    add_error(c, "ack:", p->acknowledge_error_code);
    c->leader_hint = r->node_endpoints_count > 0 ? p->current_leader.leader_id : -1;
    ck_assert_int_eq(p->records.size > 0, p->acquired_records_count > 0);
    for (int32_t i = 0; i < p->acquired_records_count; i++) {
        char range[40];
        (void)snprintf(range, sizeof(range), "%d-%d:%d", (int)p->acquired_records[i].first_offset,
                       (int)p->acquired_records[i].last_offset,
                       p->acquired_records[i].delivery_count);
        add_word(c, "", range);
    }
}

static void on_acknowledged(void *arg, const void *response)
{
    const struct kw_share_acknowledge_response *r = response;
    if (begin_result(arg, r != NULL ? &r->error_code : NULL) && r != NULL)
        add_error(arg, "ack:", r->responses->partitions->error_code);
}

static int32_t parse_types(const char *letters, int8_t ret[TYPES_MAX])
{
    int32_t count = 0;
    for (; *letters != '\0'; letters++)
        ret[count++] = (int8_t)strcspn("garxn", (char[]){*letters, '\0'});
    return count;
}

void fetch_start(struct consumer *c, int64_t first, const char *types)
{
    int8_t list[TYPES_MAX];
    int32_t count = parse_types(types, list);
    struct kw_share_fetch_request_acknowledgement_batch batch = {.first_offset = first,
                                                                 .last_offset = first + count - 1,
                                                                 .acknowledge_types = list,
                                                                 .acknowledge_types_count = count};
    struct kw_share_fetch_request_partition partition = {.partition_index = c->partition,
                                                         .acknowledgement_batches = &batch,
                                                         .acknowledgement_batches_count = count >
                                                                                          0};
    struct kw_share_fetch_request rq = c->request;
    rq.topics = &(struct kw_share_fetch_request_topic){
        .topic_id = orders_id, .partitions = &partition, .partitions_count = 1};
    rq.topics_count = count > 0 || rq.share_session_epoch == 0;
    c->done = false;
    sim_client_call(c->client, c->broker, KW_API_SHARE_FETCH, &rq, on_fetched, c);
}

const char *consumer_wait(struct consumer *c)
{
    wait_for(&c->done);
    return c->result;
}

const char *fetch(struct consumer *c)
{
    fetch_start(c, 0, "");
    return consumer_wait(c);
}

const char *acknowledge(struct consumer *c, int64_t first, const char *types)
{
    int8_t list[TYPES_MAX];
    int32_t count = parse_types(types, list);
    struct kw_share_acknowledge_request_acknowledgement_batch batch = {
        .first_offset = first,
        .last_offset = first + count - 1,
        .acknowledge_types = list,
        .acknowledge_types_count = count};
    struct kw_share_acknowledge_request_partition partition = {.partition_index = c->partition,
                                                               .acknowledgement_batches = &batch,
                                                               .acknowledgement_batches_count = 1};
    struct kw_share_acknowledge_request_topic topic = {
        .topic_id = orders_id, .partitions = &partition, .partitions_count = 1};
    struct kw_share_acknowledge_request rq = {.group_id = c->request.group_id,
                                              .member_id = c->request.member_id,
                                              .share_session_epoch = c->request.share_session_epoch,
                                              .is_renew_ack = strchr(types, 'n') != NULL,
                                              .topics = &topic,
                                              .topics_count = 1};
    c->done = false;
    sim_client_call(c->client, c->broker, KW_API_SHARE_ACKNOWLEDGE, &rq, on_acknowledged, c);
    return consumer_wait(c);
}
