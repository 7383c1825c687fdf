#include "tests/unit/node/scripted_source.h"

#include "broker/api/api.h"
#include "broker/node/controller/controller.h"
#include "broker/features/mirror/update.h"
#include "coordinator/metadata/mirror/mirror_admin.h"
#include "proto/kafka/messages_table.h"

enum { PORT = 9092, BROKER_ID = 7, ARENA_BYTES = 1 << 20, POLL_MS = 100, WAIT_MS = 20000 };

struct scripted_client {
    struct scripted_source *source;
    struct kb_conn *conn;
    struct kb_timer *timer;
    struct kb_block *request;
    struct kw_request_header header;
    uint64_t session_end_ms; /* 0: not logged in */
    LIST_ENTRY(scripted_client) entries;
};

/* ---- the log ---- */

static struct kw_batch batch_at(const struct scripted_source *s, size_t i)
{
    struct kw_batch b = {.base_offset = (int64_t)kb_get_be64(s->batches[i]->data)};
    (void)kw_batch_parse(s->batches[i]->data, s->batches[i]->size, &b);
    return b;
}

void scripted_produce(struct scripted_source *s, int32_t records, size_t value_bytes)
{
    struct kw_batch_builder b;
    uint8_t *value = kb_alloc(value_bytes);
    KB_ASSERT(s->batches_count < SCRIPTED_BATCHES_MAX);
    kw_batch_builder_init(&b);
    b.base_offset = s->end;
    b.leader_epoch = s->leader_epoch;
    for (int32_t i = 0; i < records; i++, s->end++) {
        int r = kw_batch_builder_add(&b, kb_env_wall_ms(s->env_), kw_bytes_of(&s->end, 8),
                                     kw_bytes_of(value, value_bytes));
        KB_ASSERT(r == 0);
    }
    int r = kw_batch_builder_finish(&b, &s->batches[s->batches_count++]);
    KB_ASSERT(r == 0);
    kw_batch_builder_release(&b);
    (void)kb_free(value);
}

void scripted_remove(struct scripted_source *s, int64_t from, int64_t to)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->batches_count; i++) {
        int64_t offset = batch_at(s, i).base_offset;
        if (offset >= from && offset < to)
            (void)kb_block_unref(s->batches[i]);
        else
            s->batches[kept++] = s->batches[i];
    }
    s->batches_count = kept;
}

/* Where the first later epoch begins. */
static int64_t epoch_end(const struct scripted_source *s, int32_t epoch)
{
    for (size_t i = 0; i < s->batches_count; i++) {
        if (batch_at(s, i).leader_epoch > epoch)
            return batch_at(s, i).base_offset;
    }
    return s->end;
}

/* ---- responses ---- */

static const struct kw_message *message_of(int16_t api_key, enum kw_message_kind kind)
{
    size_t count = 0;
    const struct kw_message *m = kw_message_table(&count);
    while (m->api_key != api_key || m->kind != kind)
        m++;
    return m;
}

static void respond(struct scripted_client *c, const void *response)
{
    const struct kw_request_header *h = &c->header;
    struct kb_chain chain = {0};
    struct kb_buf frame = {0};
    struct kw_writer w;
    kw_writer_init(&w, &chain);
    kw_frame_begin(&w);
    kw_response_header_write(&w, h->api_key, h->api_version, h->correlation_id);
    message_of(h->api_key, KW_MESSAGE_RESPONSE)->write(&w, h->api_version, response);
    kw_frame_end(&w);
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    for (size_t i = 0; i < chain.count; i++)
        kb_buf_append(&frame, chain.slices[i].block->data + chain.slices[i].position,
                      chain.slices[i].size);
    kb_chain_release(&chain);
    if (c->source->tamper != NULL)
        c->source->tamper(c->source, h->api_key, &frame);
    kb_chain_add_copy(&chain, frame.data, frame.size);
    kb_conn_send(c->conn, &chain);
    kb_chain_release(&chain);
    kb_buf_release(&frame);
}

/* Responds with the API versions of Kafka 2.8, except for Fetch. */
static void serve_versions(struct scripted_client *c)
{
    enum { OWN_APIS = 5 };
    struct kw_api_versions_response_api_key keys[OWN_APIS + SCRIPTED_CANNED_MAX] = {
        {KW_API_FETCH, 0, c->source->fetch_version_max},
        {KW_API_LIST_OFFSETS, 0, 6},
        {KW_API_METADATA, 0, 11},
        {KW_API_DESCRIBE_CONFIGS, 0, 4},
        {KW_API_FIND_COORDINATOR, 0, 3}};
    struct kw_api_versions_response m;
    kw_api_versions_response_init(&m);
    m.api_keys = keys;
    m.api_keys_count = OWN_APIS;
    for (size_t i = 0; i < SCRIPTED_CANNED_MAX; i++) {
        const struct scripted_canned *canned = &c->source->canned[i];
        if (canned->response != NULL)
            keys[m.api_keys_count++] =
                (struct kw_api_versions_response_api_key){canned->api_key, 0, canned->version_max};
    }
    respond(c, &m);
}

static void serve_metadata(struct scripted_client *c, const struct kw_metadata_request *rq)
{
    const struct scripted_source *s = c->source;
    struct kw_metadata_response_broker broker = {
        .node_id = BROKER_ID, .host = kw_str_of(s->advertised_host), .port = PORT};
    struct kw_metadata_response_partition partition = {.leader_id = BROKER_ID,
                                                       .leader_epoch = s->leader_epoch};
    struct kw_metadata_response_topic topic;
    struct kw_metadata_response m;
    bool exists = !kb_uuid_is_zero(&s->topic_id);
    kw_metadata_response_topic_init(&topic);
    topic.name = KW_STR("orders");
    topic.topic_id = s->topic_id;
    topic.error_code = exists ? KW_NONE : KW_UNKNOWN_TOPIC_OR_PARTITION;
    topic.partitions = &partition;
    topic.partitions_count = exists;
    kw_metadata_response_init(&m);
    m.cluster_id = kw_str_of(s->cluster_id);
    m.brokers = &broker;
    m.brokers_count = 1;
    m.topics = &topic;
    m.topics_count = rq->topics_count != 0;
    respond(c, &m);
}

static void serve_offsets(struct scripted_client *c, const struct kw_list_offsets_request *rq)
{
    const struct scripted_source *s = c->source;
    bool earliest = rq->topics_count > 0 && rq->topics[0].partitions[0].timestamp == -2;
    struct kw_list_offsets_response_partition partition = {
        .error_code = !earliest && s->high_watermark_lag > 0 ? KW_OFFSET_NOT_AVAILABLE : KW_NONE,
        .offset = earliest ? s->start : s->end};
    struct kw_list_offsets_response_topic topic = {KW_STR("orders"), &partition, 1};
    respond(c, &(struct kw_list_offsets_response){.topics = &topic, .topics_count = 1});
}

/* Too few for the poll, which therefore leaves the copy's configs as they are. */
static void serve_configs(struct scripted_client *c)
{
    const char *retention_ms = c->source->delete_retention_ms;
    struct kw_describe_configs_response_config configs[] = {
        {KW_STR("cleanup.policy"), kw_str_of(retention_ms != NULL ? "compact" : "delete")},
        {KW_STR("delete.retention.ms"), kw_str_of(retention_ms != NULL ? retention_ms : "0")}};
    struct kw_describe_configs_response_result result = {
        .resource_name = KW_STR("orders"), .configs = configs, .configs_count = 2};
    respond(c, &(struct kw_describe_configs_response){.results = &result, .results_count = 1});
}

static int16_t fetch_error(const struct scripted_client *c, const struct kw_fetch_request_topic *t)
{
    const struct scripted_source *s = c->source;
    const struct kw_fetch_request_partition *p = &t->partitions[0];
    if (s->fetch_error != KW_NONE)
        return s->fetch_error;
    if (c->header.api_version >= 13 && !kb_uuid_equal(&t->topic_id, &s->topic_id))
        return KW_UNKNOWN_TOPIC_ID;
    if (kb_uuid_is_zero(&s->topic_id))
        return KW_UNKNOWN_TOPIC_OR_PARTITION;
    if (p->current_leader_epoch != s->leader_epoch)
        return KW_FENCED_LEADER_EPOCH;
    bool beyond = p->fetch_offset > s->end && p->last_fetched_epoch < 0;
    return p->fetch_offset < s->start || beyond ? KW_OFFSET_OUT_OF_RANGE : KW_NONE;
}

/* How much to send of a batch that does not fit: at least one byte, and never all of it. */
static size_t cut_size(size_t size, size_t used, size_t limit)
{
    size_t room = limit > used ? limit - used : 1;
    return room < size ? room : size - 1;
}

static void read_log(const struct scripted_source *s, const struct kw_fetch_request *rq,
                     struct kw_fetch_response_partition *ret, struct kb_chain *records)
{
    const struct kw_fetch_request_partition *p = &rq->topics[0].partitions[0];
    ret->high_watermark = ret->last_stable_offset = s->end - s->high_watermark_lag;
    ret->log_start_offset = s->start;
    if (p->last_fetched_epoch >= 0 && epoch_end(s, p->last_fetched_epoch) < p->fetch_offset) {
        ret->diverging_epoch.epoch = p->last_fetched_epoch;
        ret->diverging_epoch.end_offset = epoch_end(s, p->last_fetched_epoch);
        return;
    }
    for (size_t i = 0; i < s->batches_count; i++) {
        const struct kw_batch b = batch_at(s, i);
        size_t size = s->batches[i]->size;
        if (kw_batch_last_offset(&b) < p->fetch_offset || b.base_offset >= ret->high_watermark)
            continue;
        bool partial = records->size > 0 && records->size + size > (size_t)rq->max_bytes;
        kb_chain_add_block(records, s->batches[i], 0,
                           partial ? cut_size(size, records->size, (size_t)rq->max_bytes) : size);
        if (partial)
            return;
    }
}

static void serve_fetch(struct scripted_client *c, const struct kw_fetch_request *rq, bool waited)
{
    struct scripted_source *s = c->source;
    struct kb_chain records = {0};
    struct kw_fetch_response_partition partition;
    struct kw_fetch_response_topic topic = {KW_STR("orders"), {{0}}, &partition, 1};
    struct kw_fetch_response m = {.throttle_time_ms = s->throttle_time_ms, .responses = &topic};
    kw_fetch_response_partition_init(&partition);
    partition.high_watermark = -1;
    partition.records_chain = &records;
    if (rq->topics_count > 0) {
        m.responses_count = 1;
        topic.topic_id = rq->topics[0].topic_id;
        s->last_fetched_epoch = rq->topics[0].partitions[0].last_fetched_epoch;
        partition.error_code = fetch_error(c, &rq->topics[0]);
        if (partition.error_code == KW_NONE)
            read_log(s, rq, &partition, &records);
    }
    s->fetches += !waited;
    s->sent_bytes += records.size;
    s->sessions_asked += !waited && rq->session_epoch == 0;
    if (waited || records.size > 0 || partition.error_code != KW_NONE)
        respond(c, &m);
    else
        kb_timer_arm(c->timer, POLL_MS);
    kb_chain_release(&records);
}

static void serve_login(struct scripted_client *c, const struct kw_sasl_authenticate_request *rq)
{
    struct scripted_source *s = c->source;
    struct kb_buf expected = {0};
    kb_buf_printf(&expected, "%cmirror%c%s", 0, 0, s->password);
    bool good = kb_view_equal(kw_bytes_view(rq->auth_bytes),
                              kb_view_of(expected.data, expected.size));
    kb_buf_release(&expected);
    s->logins += good;
    if (good)
        c->session_end_ms = s->session_ms > 0 ? kb_env_now_ms(s->env_) + (uint64_t)s->session_ms
                                              : UINT64_MAX;
    respond(c, &(struct kw_sasl_authenticate_response){
                   .error_code = good ? KW_NONE : KW_SASL_AUTHENTICATION_FAILED,
                   .session_lifetime_ms = s->session_ms});
}

static void serve_handshake(struct scripted_client *c, const struct kw_sasl_handshake_request *rq)
{
    struct kw_str plain = KW_STR("PLAIN");
    struct kw_sasl_handshake_response m = {.mechanisms = &plain, .mechanisms_count = 1};
    if (c->source->password == NULL)
        m.error_code = KW_ILLEGAL_SASL_STATE;
    else if (!kw_str_equal(rq->mechanism, plain))
        m.error_code = KW_UNSUPPORTED_SASL_MECHANISM;
    respond(c, &m);
}

static void serve_canned(struct scripted_client *c)
{
    for (size_t i = 0; i < SCRIPTED_CANNED_MAX; i++) {
        const struct scripted_canned *canned = &c->source->canned[i];
        if (canned->response != NULL && canned->api_key == c->header.api_key) {
            respond(c, canned->response);
            return;
        }
    }
    if (c->header.api_key == KW_API_DESCRIBE_CONFIGS)
        serve_configs(c);
}

static void dispatch(struct scripted_client *c, const void *request, bool waited)
{
    int16_t key = c->header.api_key;
    if (key == KW_API_API_VERSIONS)
        serve_versions(c);
    else if (key == KW_API_SASL_HANDSHAKE)
        serve_handshake(c, request);
    else if (key == KW_API_SASL_AUTHENTICATE && c->source->password != NULL)
        serve_login(c, request);
    else if (c->source->password != NULL && !waited &&
             kb_env_now_ms(c->source->env_) >= c->session_end_ms)
        kb_conn_close(c->conn);
    else if (key == KW_API_METADATA)
        serve_metadata(c, request);
    else if (key == KW_API_FETCH)
        serve_fetch(c, request, waited);
    else if (key == KW_API_LIST_OFFSETS)
        serve_offsets(c, request);
    else if (key == KW_API_FIND_COORDINATOR)
        respond(c, &(struct kw_find_coordinator_response){
                       .node_id = BROKER_ID, .host = KW_STR("kafka"), .port = PORT});
    else
        serve_canned(c);
}

static void serve(struct scripted_client *c, bool waited)
{
    struct kw_reader rd;
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    kw_reader_init(&rd, c->request->data, c->request->size);
    int r = kw_request_header_read(&rd, &c->header);
    KB_ASSERT(r == KW_HEADER_OK);
    const struct kw_message *m = message_of(c->header.api_key, KW_MESSAGE_REQUEST);
    void *request = kb_arena_alloc(&arena, m->size);
    r = m->read(&rd, c->header.api_version, &arena, request);
    KB_ASSERT(r == 0);
    if (!c->source->silent)
        dispatch(c, request, waited);
    kb_arena_release(&arena);
}

/* ---- connections ---- */

static void on_timer(void *arg)
{
    serve(arg, true);
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct scripted_client *c = user;
    kb_timer_cancel(c->timer);
    (void)kb_block_unref(c->request);
    c->request = kb_block_ref(frame);
    serve(c, false);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct scripted_client *c = user;
    LIST_REMOVE(c, entries);
    (void)kb_timer_free(c->timer);
    (void)kb_block_unref(c->request);
    (void)kb_free(c);
}

static void on_accept(struct kb_conn *conn, const char *host, uint16_t port, void *arg)
{
    static const struct kb_conn_handler handler = {.on_frame = on_frame, .on_close = on_close};
    struct scripted_source *s = arg;
    struct scripted_client *c = kb_new(struct scripted_client);
    c->source = s;
    c->conn = conn;
    c->timer = kb_timer_new(s->env_, on_timer, c);
    LIST_INSERT_HEAD(&s->clients_, c, entries);
    kb_conn_set_handler(conn, &handler, c);
    s->accepted++;
}

void scripted_disconnect(struct scripted_source *s)
{
    struct scripted_client *c = NULL;
    LIST_FOREACH(c, &s->clients_, entries)
    {
        kb_conn_close(c->conn);
    }
}

static void adjust(struct node_config *c)
{
    node_config_set(c, "kvorum.mirror.config.dir", "/mirrors");
    node_config_set(c, "kvorum.mirror.sync.interval.ms", "3600000");
    node_config_set(c, "socket.request.max.bytes", "8000000");
}

void scripted_begin(struct scripted_source *s, uint64_t seed)
{
    const struct kb_conn_options options = {.frame_bytes_max = ARENA_BYTES,
                                            .send_high_bytes = ARENA_BYTES};
    *s = (struct scripted_source){.cluster_id = "source",
                                  .advertised_host = "kafka",
                                  .topic_id = {{1}},
                                  .fetch_version_max = 17};
    sim_solo_init(&s->solo, seed, 1);
    s->solo.apis = api_table(&s->solo.apis_count);
    s->solo.adjust = adjust;
    struct sim_env *env = sim_world_add_env(s->solo.world, "kafka");
    s->env_ = sim_env_kb(env);
    s->host = sim_env_host(env);
    int r = kb_env_listen(s->env_, "", PORT, &options, on_accept, s, &s->listener_);
    KB_ASSERT(r == 0);
    sim_solo_start(&s->solo);
    bool runs = sim_solo_run_until(&s->solo, NODE_RUNNING, WAIT_MS);
    KB_ASSERT(runs);
}

void scripted_end(struct scripted_source *s)
{
    struct scripted_client *c = NULL;
    struct scripted_client *next = NULL;
    LIST_FOREACH_SAFE(c, &s->clients_, entries, next)
    {
        on_close(NULL, c, KB_CLOSE_LOCAL);
    }
    (void)kb_listener_close(s->listener_);
    scripted_remove(s, INT64_MIN, INT64_MAX);
    sim_solo_release(&s->solo);
}

void scripted_run_for(struct scripted_source *s, uint64_t ms)
{
    sim_world_run_for(s->solo.world, ms);
}

/* ---- the mirror ---- */

static void on_committed(void *arg, int result, uint64_t index)
{
    KB_ASSERT(result == 0);
    *(bool *)arg = true;
}

static void command(struct scripted_source *s, Kvorum__MirrorRequest *request)
{
    struct node *n = s->solo.node;
    struct meta_result result = {0};
    struct kw_str why = kw_str_null();
    struct kb_arena arena;
    bool done = false;
    kb_arena_init(&arena, ARENA_BYTES);
    request->name = (char *)"old";
    int r = meta_controller_mirror_request(node_controller_get(n), request,
                                           (struct meta_trash_period){0}, &arena, &result, &why);
    KB_ASSERT(r == KW_NONE);
    r = node_controller_submit(n, &result, on_committed, &done);
    KB_ASSERT(r >= 0);
    (void)sim_world_run_until_flag(s->solo.world, &done, WAIT_MS);
    KB_ASSERT(done);
    kb_arena_release(&arena);
}

void scripted_command(struct scripted_source *s, int action)
{
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Selection all = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    all.has_all = all.all = true;
    request.resumed_topics = (char *[]){kc_str("orders")};
    request.n_resumed_topics = action == KVORUM__MIRROR_REQUEST__ACTION_RESUME;
    request.action_case = (Kvorum__MirrorRequest__ActionCase)action;
    if (action == KVORUM__MIRROR_REQUEST__ACTION_FAILOVER)
        request.failover = &all;
    else
        request.pause = true; /* which shares its place with the other flags */
    command(s, &request);
}

static void on_updated(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    KB_ASSERT(result->error == KW_NONE);
    KB_ASSERT(result->n_refusals == 0);
    *(bool *)arg = true;
}

static void create_copy(struct scripted_source *s, const char *retention_ms)
{
    Kvorum__MirrorUpdate update = KVORUM__MIRROR_UPDATE__INIT;
    Kvorum__MirrorTopicUpdate topic = KVORUM__MIRROR_TOPIC_UPDATE__INIT;
    Kvorum__MirrorTopicUpdate__Config policy = KVORUM__MIRROR_TOPIC_UPDATE__CONFIG__INIT;
    Kvorum__MirrorTopicUpdate__Config retention = policy;
    bool done = false;
    policy.name = (char *)"cleanup.policy";
    policy.value = (char *)"compact";
    retention.name = (char *)"delete.retention.ms";
    retention.value = (char *)retention_ms;
    topic.name = (char *)"orders";
    topic.has_source_topic_id = topic.has_partitions = true;
    topic.source_topic_id = kc_uuid_field(&s->topic_id);
    topic.partitions = 1;
    topic.configs = (Kvorum__MirrorTopicUpdate__Config *[]){&policy, &retention};
    topic.n_configs = retention_ms != NULL ? 2 : 0;
    update.has_mirror_id = true;
    update.mirror_id = meta_mirror_find(s->solo.node->image, "old")->id;
    update.topics = (Kvorum__MirrorTopicUpdate *[]){&topic};
    update.n_topics = 1;
    (void)node_mirror_update_send(node_root_task(s->solo.node), &update, on_updated, &done);
    (void)sim_world_run_until_flag(s->solo.world, &done, WAIT_MS);
    KB_ASSERT(done);
}

void scripted_mirror(struct scripted_source *s, uint64_t throttle_bytes, const char *retention_ms)
{
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    settings.source = (char *)SCRIPTED_ADDRESS;
    settings.source_cluster_id = (char *)"source";
    settings.has_acls = settings.acls = s->copies_acls;
    settings.has_throttle_bytes = true;
    settings.throttle_bytes = throttle_bytes;
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_CREATE;
    request.create = &settings;
    s->delete_retention_ms = retention_ms;
    command(s, &request);
    create_copy(s, retention_ms);
}

const struct meta_partition *scripted_metadata(const struct scripted_source *s)
{
    return meta_topic_partition(meta_image_topic(s->solo.node->image, "orders"), 0);
}

struct node_partition *scripted_copy(const struct scripted_source *s)
{
    struct node_partition *p = node_partition_find_named(s->solo.node, KW_STR("orders"), 0);
    return node_partition_leads(p) ? p : NULL;
}
