#include "broker/features/registry/lookup.h"

#include "broker/node/base/state.h"
#include "broker/node/request/authorize.h"
#include "proto/cluster/registry.h"
#include "proto/cluster/unpack.h"

enum { TIMEOUT_MS = 1500 }; /* longer than the leader holds a request */

static struct kb_block *request_frame(const struct node_lookup *lookup)
{
    const struct kw_request_header header = {.api_key = KW_API_KVORUM_REGISTRY,
                                             .client_id = KW_STR("kvorum-registry")};
    Kvorum__RegistryRequest request = KVORUM__REGISTRY_REQUEST__INIT;
    Kvorum__RegistryFind find = KVORUM__REGISTRY_FIND__INIT;
    struct kb_chain chain = {0};
    struct kb_buf bytes = {0};
    struct kw_writer w;
    find.has_id = find.has_with_text = find.with_text = lookup->subject == NULL;
    find.id = lookup->id;
    find.subject = kc_str(lookup->subject);
    find.has_version = lookup->subject != NULL;
    find.version = lookup->version;
    KC_SET(&find, deleted, true);
    KC_SET(&find, limit, 1);
    request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_FIND;
    request.find = &find;
    kw_writer_init(&w, &chain);
    kw_request_header_write(&w, &header);
    int r = kw_writer_finish(&w);
    KB_ASSERT(r == 0);
    for (size_t i = 0; i < chain.count; i++) {
        const struct kb_slice *s = &chain.slices[i];
        kb_buf_append(&bytes, s->block->data + s->position, (size_t)s->size);
    }
    (void)kc_pack(&bytes, &request.base);
    struct kb_block *frame = kb_block_copy(bytes.data, bytes.size);
    kb_chain_release(&chain);
    kb_buf_release(&bytes);
    return frame;
}

static void on_response(void *arg, const Kvorum__PeerMessage *response, struct kb_block *frame,
                        struct kb_view payload)
{
    struct node_lookup *lookup = arg;
    struct kb_view body = {0};
    if (response != NULL && payload.size > sizeof(int32_t)) { /* the frame starts with its size */
        struct kw_reader rd;
        int32_t correlation_id = 0;
        kw_reader_init(&rd, payload.data + sizeof(int32_t), payload.size - sizeof(int32_t));
        if (kw_response_header_read(&rd, KW_API_KVORUM_REGISTRY, 0, &correlation_id) == 0)
            body = kb_view_of(rd.next, kw_reader_left(&rd));
    }
    lookup->done(lookup, body);
}

void node_registry_look_up(struct node *n, struct node_lookup *lookup)
{
    if (n->state != NODE_RUNNING || n->config.controller_only) {
        lookup->done(lookup, (struct kb_view){0});
        return;
    }
    const struct meta_topic *t = meta_image_topic(n->image, KC_REGISTRY_TOPIC);
    struct kb_block *frame = request_frame(lookup);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ForwardRequest origin = KVORUM__FORWARD_REQUEST__INIT;
    origin.principal = kc_str(lookup->principal != NULL ? lookup->principal
                                                        : NODE_PRINCIPAL_ANONYMOUS);
    origin.roles = kc_str(lookup->roles);
    origin.client_host = kc_str(lookup->host);
    KC_SET(&origin, acl_mode, node_acl_mode_of(n, origin.principal, origin.roles));
    m.body_case = KVORUM__PEER_MESSAGE__BODY_REGISTRY_LOOKUP;
    m.registry_lookup = &origin;
    (void)node_call_send(n, (struct node_call){.node_id = t != NULL
                                                              ? meta_topic_partition(t, 0)->leader
                                                              : n->config.node_id,
                                               .request = &m,
                                               .payload = frame,
                                               .timeout_ms = TIMEOUT_MS,
                                               .handle = &lookup->call,
                                               .done = on_response,
                                               .arg = lookup});
    (void)kb_block_unref(frame);
}
