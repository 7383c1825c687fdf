/* ApiVersions: what is in the table, and feature levels. A version above ours is answered with
 * v0 and one entry. */
#include "broker/api/internal.h"
#include "broker/api/telemetry.h"
#include "broker/node/request/login.h"

static void write_v0(struct kw_writer *w, int16_t version, const void *body)
{
    (void)version;
    kw_api_versions_response_write(w, 0, body);
}

static void unsupported(struct node_request *rq)
{
    struct kw_api_versions_response resp;
    struct kw_api_versions_response_api_key key = {.api_key = KW_API_API_VERSIONS};
    const struct kw_api *a = kw_api_find(KW_API_API_VERSIONS);
    kw_api_versions_response_init(&resp);
    key.min_version = a->advertised_min;
    key.max_version = a->version_max;
    resp.error_code = KW_UNSUPPORTED_VERSION;
    resp.api_keys = &key;
    resp.api_keys_count = 1;
    node_request_reply(rq, write_v0, &resp);
}

/* KIP-511: letters and digits, with '-' and '.' inside. */
static bool good_name(struct kw_str s)
{
    if (s.size == 0)
        return false;
    for (int32_t i = 0; i < s.size; i++) {
        char c = s.data[i];
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        bool inner = (c == '-' || c == '.') && i > 0 && i < s.size - 1;
        if (!plain && !inner)
            return false;
    }
    return true;
}

static enum kw_error check_request(const struct node_request *rq,
                                   const struct kw_api_versions_request *req)
{
    const struct node *n = rq->node;
    if (node_sasl_is_in_progress(rq))
        return KW_ILLEGAL_SASL_STATE;
    if (rq->header.api_version >= 3 &&
        (!good_name(req->client_software_name) || !good_name(req->client_software_version)))
        return KW_INVALID_REQUEST;
    /* KIP-1242: the client may name the node that it expects at this address. */
    bool names_node = req->node_id != -1;
    if (names_node != (req->cluster_id.data != NULL))
        return KW_INVALID_REQUEST;
    if (!names_node)
        return KW_NONE;
    /* A node with an empty data directory learns the cluster id only when it joins. */
    bool other_cluster = n->cluster_id != NULL && !kw_str_is(req->cluster_id, n->cluster_id);
    return other_cluster || req->node_id != n->config.node_id ? KW_REBOOTSTRAP_REQUIRED : KW_NONE;
}

static void add_feature(const struct node_request *rq, struct kw_api_versions_response *resp,
                        const char *name, struct meta_level_range supported, int16_t level)
{
    /* Clients before v4 fail on a minimum of 0 (KAFKA-17011). */
    if (supported.min > 0 || rq->header.api_version >= 4)
        resp->supported_features[resp->supported_features_count++] =
            (struct kw_api_versions_response_supported_feature){.name = kw_str_of(name),
                                                                .min_version = supported.min,
                                                                .max_version = supported.max};
    if (resp->finalized_features_epoch >= 0 && level > 0)
        resp->finalized_features[resp->finalized_features_count++] =
            (struct kw_api_versions_response_finalized_feature){
                .name = kw_str_of(name), .min_version_level = level, .max_version_level = level};
}

static void fill_features(struct node_request *rq, struct kw_api_versions_response *resp)
{
    enum { COUNT = META_FEATURE_COUNT + META_FIXED_FEATURE_COUNT };
    struct node *n = rq->node;
    struct meta_supported own = node_config_supported(&n->config);
    struct meta_levels finalized = meta_features_finalized(n->image);
    resp->supported_features = api_new_array(rq, struct kw_api_versions_response_supported_feature,
                                             COUNT);
    resp->finalized_features = api_new_array(rq, struct kw_api_versions_response_finalized_feature,
                                             COUNT);
    if (resp->supported_features == NULL || resp->finalized_features == NULL)
        return;
    bool known = meta_image_cluster_id(n->image) != NULL;
    resp->finalized_features_epoch = known ? (int64_t)meta_image_last_index(n->image) : -1;
    for (size_t i = 0; i < META_FEATURE_COUNT; i++)
        add_feature(rq, resp, meta_feature_table[i].name, own.range[i], finalized.level[i]);
    for (size_t i = 0; i < META_FIXED_FEATURE_COUNT; i++) {
        const struct meta_fixed_feature *f = &meta_fixed_features[i];
        add_feature(rq, resp, f->name, (struct meta_level_range){f->level, f->level}, f->level);
    }
}

static bool is_advertised(const struct node_request *rq, int16_t key)
{
    if (node_request_is_to_controller(rq))
        return node_controller_listener_serves(key);
    bool telemetry = key == KW_API_GET_TELEMETRY_SUBSCRIPTIONS || key == KW_API_PUSH_TELEMETRY;
    return !telemetry || api_telemetry_is_enabled(rq->node);
}

void api_api_versions(struct node_request *rq)
{
    struct node *n = rq->node;
    const struct kw_api_versions_request *req = rq->message;
    struct kw_api_versions_response resp;
    if (req == NULL) {
        unsupported(rq);
        return;
    }
    kw_api_versions_response_init(&resp);
    resp.error_code = (int16_t)check_request(rq, req);
    if (resp.error_code == KW_NONE && rq->header.api_version >= 3)
        node_request_note_software(rq, req->client_software_name, req->client_software_version);
    resp.api_keys = api_new_array(rq, struct kw_api_versions_response_api_key,
                                  n->config.apis_count);
    for (size_t i = 0; resp.api_keys != NULL && i < n->config.apis_count; i++) {
        const struct kw_api *a = kw_api_find(n->config.apis[i].key);
        if (a == NULL || !is_advertised(rq, a->key))
            continue;
        struct kw_api_versions_response_api_key *k = &resp.api_keys[resp.api_keys_count++];
        k->api_key = a->key;
        k->min_version = a->advertised_min;
        k->max_version = a->version_max;
    }
    fill_features(rq, &resp);
    node_request_respond(rq, &resp);
}
