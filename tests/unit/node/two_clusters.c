#include "tests/unit/node/two_clusters.h"

#include <stdio.h>

#include "broker/node/coord/group.h"
#include "proto/kafka/call.h"
#include "tests/sim/sim_bucket.h"

enum { APIS_MAX = 128, FRAME_BYTES = 16 << 20, RETRIES = 200 };

static struct {
    struct kb_env *env;
    struct kb_arena arena;
    struct node_api apis[APIS_MAX];
    void (*adjust)(struct node_config *c);
    void (*adjust_more)(struct node_config *c); /* NULL without a bucket */
    struct kb_view response;
    bool closed;
} two;

static void adjust(struct node_config *c)
{
    two.adjust(c);
    c->acl_mode = NODE_ACL_ALLOW_BY_DEFAULT;
    c->offsets_topic_partitions = c->transaction_topic_partitions = c->share_state_partitions = 3;
    if (two.adjust_more != NULL)
        two.adjust_more(c);
}

void two_begin(uint64_t seed)
{
    two_begin_with_bucket(seed, NULL);
}

void two_begin_with_bucket(uint64_t seed, void (*adjust_more)(struct node_config *c))
{
    struct sim_solo *source = &fleet[SOURCE].solo;
    fleet_begin(seed);
    kb_arena_init(&two.arena, SIZE_MAX / 2);
    two.env = sim_env_kb(sim_world_add_env(source->world, "client"));
    two.adjust = source->adjust;
    two.adjust_more = adjust_more;
    if (adjust_more != NULL)
        (void)sim_world_bucket(source->world);
    ck_assert_uint_le(source->apis_count, APIS_MAX);
    memcpy(two.apis, source->apis, source->apis_count * sizeof(two.apis[0]));
    source->apis = two.apis;
    for (int id = 1; id <= SOURCE; id++) {
        fleet[id].solo.adjust = adjust;
        fleet[id].servers = id == SOURCE ? "5" : "1";
        fleet[id].by_id = true;
        fleet[id].controller_only = id == 1;
        fleet[id].broker_only = id != 1 && id != SOURCE;
    }
    fleet_start("12345");
    fleet_expect_cluster("234");
    fleet_expect_cluster("5");
}

void two_end(void)
{
    fleet_end();
    kb_arena_release(&two.arena);
}

struct node_api *two_source_api(int16_t key)
{
    struct node_api *api = two.apis;
    while (api->key != key)
        api++;
    return api;
}

static void serve_versions(struct node_request *rq)
{
    struct kw_api_versions_response_api_key keys[APIS_MAX];
    struct kw_api_versions_response r;
    kw_api_versions_response_init(&r);
    r.api_keys = keys;
    for (size_t i = 0; i < rq->node->config.apis_count; i++)
        keys[r.api_keys_count++] = (struct kw_api_versions_response_api_key){
            two.apis[i].key, two.apis[i].version_min, two.apis[i].version_max};
    node_request_respond(rq, &r);
}

void two_limit_source(int16_t key, int16_t version_max)
{
    two_source_api(key)->version_max = version_max;
    two_source_api(KW_API_API_VERSIONS)->handle = serve_versions;
}

/* ---- requests ---- */

static void on_open(struct kb_conn *conn, void *user)
{
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    two.response = kb_view_of(kb_arena_memdup(&two.arena, frame->data, frame->size), frame->size);
    kb_conn_close(conn);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    two.closed = true;
}

static struct kb_view exchange(int node, struct kb_chain *frame)
{
    static const struct kb_conn_handler handler = {on_open, on_frame, NULL, on_close};
    const struct kb_conn_options options = {.frame_bytes_max = FRAME_BYTES,
                                            .send_high_bytes = FRAME_BYTES};
    char host[16];
    (void)snprintf(host, sizeof(host), "node%d", node);
    two.response = (struct kb_view){0};
    two.closed = false;
    kb_conn_send(kb_env_connect(two.env, host, SIM_SOLO_PORT, 1000, &options, &handler, NULL),
                 frame);
    kb_chain_release(frame);
    for (int waited_ms = 0; !two.closed && waited_ms < TWO_WAIT_MS; waited_ms++)
        fleet_run_for(1);
    ck_assert_msg(two.response.data != NULL, "node %d did not respond", node);
    return two.response;
}

const void *two_call(int node, int16_t api_key, int16_t version, const void *request)
{
    const struct kw_request_header header = {api_key, version, 1, KW_STR("test")};
    struct kb_chain frame = {0};
    void *response = NULL;
    ck_assert_int_eq(kw_call_write(&header, request, &frame), 0);
    ck_assert_int_eq(kw_call_read(&header, exchange(node, &frame), &two.arena, &response), 0);
    return response;
}

const void *two_call_private(int node, int16_t api_key, const ProtobufCMessage *request,
                             const ProtobufCMessageDescriptor *type)
{
    struct kb_chain frame = {0};
    struct kb_buf body = {0};
    struct kw_writer w;
    ProtobufCMessage *response = NULL;
    (void)kc_pack(&body, request);
    kw_writer_init(&w, &frame);
    kw_frame_begin(&w);
    kw_request_header_write(&w, &(struct kw_request_header){api_key, 0, 1, KW_STR("test")});
    kw_put_raw(&w, body.data, body.size);
    kw_frame_end(&w);
    ck_assert_int_eq(kw_writer_finish(&w), 0);
    kb_buf_release(&body);
    struct kb_view bytes = exchange(node, &frame);
    ck_assert_int_eq(kc_unpack(type, &two.arena, kb_view_of(bytes.data + 4, bytes.size - 4),
                               KC_FRAME_BYTES_MAX, &response),
                     0);
    return response;
}

void two_create_topic(int node, const char *name, int32_t partitions)
{
    struct kw_create_topics_request_topic topic = {kw_str_of(name), partitions, -1};
    const struct kw_create_topics_response *r = two_call(
        node, KW_API_CREATE_TOPICS, 7, &(struct kw_create_topics_request){&topic, 1, 10000});
    ck_assert_int_eq(r->topics[0].error_code, KW_NONE);
}

void two_set_config(int node, const char *topic, const char *name, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {kw_str_of(name), value == NULL,
                                                                 kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {
        *topic != '\0' ? META_RESOURCE_TOPIC : META_RESOURCE_BROKER, kw_str_of(topic), &config, 1};
    const struct kw_incremental_alter_configs_response *r =
        two_call(node, KW_API_INCREMENTAL_ALTER_CONFIGS, 1,
                 &(struct kw_incremental_alter_configs_request){&resource, 1});
    ck_assert_int_eq(r->responses[0].error_code, KW_NONE);
}

enum kw_error two_produce(int node, const char *topic, int32_t partition, int count)
{
    struct kw_batch_builder b;
    struct kb_block *block = NULL;
    kw_batch_builder_init(&b);
    for (int i = 0; i < count; i++)
        ck_assert_int_eq(kw_batch_builder_add(&b, kb_env_wall_ms(two.env),
                                              kw_bytes_of(&i, sizeof(i)), kw_bytes_of("value", 5)),
                         0);
    ck_assert_int_eq(kw_batch_builder_finish(&b, &block), 0);
    struct kw_produce_request_partition p = {partition, kw_bytes_of(block->data, block->size)};
    struct kw_produce_request_topic t = {
        .name = kw_str_of(topic), .partition_data = &p, .partition_data_count = 1};
    const struct kw_produce_response *r =
        two_call(meta_image_topic(fleet_node(node)->image, topic)->partitions[partition]->leader,
                 KW_API_PRODUCE, 9, &(struct kw_produce_request){kw_str_null(), -1, 10000, &t, 1});
    (void)kb_block_unref(block);
    kw_batch_builder_release(&b);
    return (enum kw_error)r->responses[0].partition_responses[0].error_code;
}

/* -1 unless it runs. */
static int coordinator_of(int node, const char *group)
{
    const struct meta_partition *p = coord_partition_of(fleet_node(node), &coord_groups,
                                                        kw_str_of(group));
    return p != NULL && p->leader >= 0 && fleet_node(p->leader) != NULL ? p->leader : -1;
}

void two_commit(int node, const char *group, const char *topic, int64_t offset)
{
    struct kw_offset_commit_request_partition p = {0, offset, 0, KW_STR("state")};
    struct kw_offset_commit_request_topic t = {
        .name = kw_str_of(topic), .partitions = &p, .partitions_count = 1};
    struct kw_offset_commit_request q;
    kw_offset_commit_request_init(&q);
    q.group_id = kw_str_of(group);
    q.topics = &t;
    q.topics_count = 1;
    for (int i = 0; i < RETRIES; i++) {
        int coordinator = coordinator_of(node, group);
        const struct kw_offset_commit_response *r =
            coordinator >= 0 ? two_call(coordinator, KW_API_OFFSET_COMMIT, 8, &q) : NULL;
        if (r != NULL && r->topics[0].partitions[0].error_code == KW_NONE)
            return;
        (void)two_call(node, KW_API_FIND_COORDINATOR, 3,
                       &(struct kw_find_coordinator_request){.key = q.group_id});
        fleet_run_for(100);
    }
    ck_abort_msg("the group %s cannot commit", group);
}

int64_t two_offset(int node, const char *group, const char *topic)
{
    int32_t index = 0;
    struct kw_offset_fetch_request_topic t = {kw_str_of(topic), &index, 1};
    int coordinator = coordinator_of(node, group);
    if (coordinator < 0)
        return -1;
    const struct kw_offset_fetch_response *r =
        two_call(coordinator, KW_API_OFFSET_FETCH, 6,
                 &(struct kw_offset_fetch_request){kw_str_of(group), &t, 1});
    if (r->topics_count == 0 || r->topics[0].partitions[0].committed_offset < 0)
        return -1;
    ck_assert(kw_str_is(r->topics[0].partitions[0].metadata, "state"));
    return r->topics[0].partitions[0].committed_offset;
}

void two_acl(int node, bool add, struct kw_acl acl)
{
    struct kw_create_acls_request_creation creation = {acl.resource,  acl.name, acl.pattern,
                                                       acl.principal, acl.host, acl.operation,
                                                       acl.permission};
    struct kw_delete_acls_request_filter filter = {acl.resource,  acl.name, acl.pattern,
                                                   acl.principal, acl.host, acl.operation,
                                                   acl.permission};
    if (add) {
        const struct kw_create_acls_response *r =
            two_call(node, KW_API_CREATE_ACLS, 3, &(struct kw_create_acls_request){&creation, 1});
        ck_assert_int_eq(r->results[0].error_code, KW_NONE);
    } else {
        const struct kw_delete_acls_response *r =
            two_call(node, KW_API_DELETE_ACLS, 3, &(struct kw_delete_acls_request){&filter, 1});
        ck_assert_int_eq(r->filter_results[0].matching_acls_count, 1);
    }
}

/* ---- the mirror ---- */

void two_mirror(Kvorum__MirrorRequest request)
{
    request.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&kvorum__mirror_request__descriptor);
    request.name = kc_str("old");
    const Kvorum__MirrorResponse *r = two_call_private(TARGET, KW_API_KVORUM_MIRROR, &request.base,
                                                       &kvorum__mirror_response__descriptor);
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
}

void two_create_mirror(const char *topics, const char *groups, bool acls)
{
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    settings.source = kc_str("node5:9092");
    settings.source_cluster_id = fleet_node(SOURCE)->cluster_id;
    settings.topics = kc_str(topics);
    settings.groups = kc_str(groups);
    settings.has_acls = settings.acls = acls;
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_CREATE,
                                       .create = &settings});
}

void two_promote(void)
{
    Kvorum__MirrorRequest__Selection all = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    all.has_all = all.all = true;
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_PROMOTE,
                                       .promote = &all});
}

const Kvorum__MirrorSourceResponse *two_ask_source(int node, Kvorum__MirrorSourceRequest request)
{
    request.base =
        (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&kvorum__mirror_source_request__descriptor);
    return two_call_private(node, KW_API_KVORUM_MIRROR_SOURCE, &request.base,
                            &kvorum__mirror_source_response__descriptor);
}

const struct meta_topic *two_copy(const char *topic)
{
    return meta_image_topic(fleet_node(TARGET)->image, topic);
}

const struct mirror_sync_report *two_report(void)
{
    static const struct mirror_sync_report none;
    const struct meta_image *image = fleet_node(TARGET)->image;
    const struct meta_mirror *m = meta_mirror_find(image, "old");
    int32_t id = meta_mirror_poller(image);
    const struct mirror_sync_report *r = m != NULL && id >= 0 && fleet_node(id) != NULL
                                             ? node_mirror_sync_report(fleet_node(id), m->id)
                                             : NULL;
    return r != NULL ? r : &none;
}

bool two_noted(const struct mirror_notes *notes, const char *name, const char *text)
{
    for (size_t i = 0; i < notes->count; i++) {
        if ((name == NULL || kw_str_is(notes->items[i].name, name)) &&
            strstr(notes->items[i].reason, text) != NULL)
            return true;
    }
    return false;
}

static const char *first_reason(const struct mirror_notes *notes)
{
    return notes->count > 0 ? notes->items[0].reason : "-";
}

const char *two_state(void)
{
    static char text[2048];
    const struct mirror_sync_report *r = two_report();
    (void)snprintf(text, sizeof(text), "error: %s; topics: %s; groups: %s; waiting: %s",
                   r->error != NULL ? r->error : "-", first_reason(&r->skipped_topics),
                   first_reason(&r->skipped_groups), first_reason(&r->waiting));
    return text;
}
