#include "broker/node/request/workarounds.h"

#include "broker/node/request/private.h"
#include "proto/base/quote.h"

enum {
    /* kafkajs notices a moved coordinator at its next heartbeat, which is due within 3 s. */
    UNSETTLED_MS = 5000,
    SHORT_WAIT_MS = 100,
};

void node_client_set_class(struct node_client *c, const struct node_request *rq,
                           enum kw_client_class class)
{
    const char *software = c->software_name != NULL ? c->software_name : "";
    if (class != c->class && class != KW_CLIENT_OTHER)
        kb_log_debug("client", "event=client_class class=%s software=%s client_id=%s",
                     kw_client_class_name(class), KB_QUOTE(software),
                     KB_QUOTE_BYTES(rq->header.client_id.data, rq->header.client_id.size));
    c->class = class;
}

bool node_request_needs(const struct node_request *rq, enum kw_workaround which)
{
    enum kw_client_class class = rq->client != NULL ? rq->client->class : KW_CLIENT_UNKNOWN;
    return kw_client_needs(class, rq->header.api_version, which);
}

bool node_request_is_from_own_client(const struct node_request *rq)
{
    static const char *const own[] = {"kvorum", "kvorum-cli", "kvorum-console", "kvorum-perf",
                                      "kvorum-registry"};
    const struct kw_str mirror = KW_STR("kvorum-mirror-");
    const struct kw_str id = rq->header.client_id;
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++) {
        if (kw_str_is(id, own[i]))
            return true;
    }
    return id.size >= mirror.size && kw_str_equal((struct kw_str){id.data, mirror.size}, mirror);
}

void node_request_close(struct node_request *rq)
{
    node_pipeline_finish(rq, NULL, true);
}

uint64_t node_request_short_wait_until(const struct node_request *rq)
{
    uint64_t received_ms = rq->received_us / 1000;
    return received_ms < rq->node->clients->unsettled_until_ms &&
                   node_request_needs(rq, KW_WORKAROUND_SHORT_FETCH_WAIT)
               ? received_ms + SHORT_WAIT_MS
               : UINT64_MAX;
}

static bool moves_a_leader(const struct node *n, const struct meta_delta *delta)
{
    for (size_t i = 0; i < delta->partitions_count; i++) {
        const struct meta_delta_partition *d = &delta->partitions[i];
        const struct meta_partition *m = meta_image_partition(n->image, &d->topic_id, d->index);
        if (!d->created && m != NULL && m->leader != d->former_leader)
            return true;
    }
    return false;
}

void node_workarounds_applied(struct node *n, const struct meta_delta *delta)
{
    if (n->clients != NULL && (delta->all || delta->brokers_count > 0 || moves_a_leader(n, delta)))
        n->clients->unsettled_until_ms = node_now(n) + UNSETTLED_MS;
}
