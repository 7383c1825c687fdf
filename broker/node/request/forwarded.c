/* Runs a Kafka request that another broker forwarded to the active controller (rule 6.11), or to
 * the leader of _schemas (18.5). */
#include "broker/node/base/state.h"
#include "broker/node/request/client.h"

struct forwarded {
    struct node *node;
    struct node_reply reply;
};

static void on_forwarded(void *arg, struct kb_chain *frame, bool rejected, uint64_t commit_index)
{
    struct forwarded *f = arg;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ForwardResponse body = KVORUM__FORWARD_RESPONSE__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_FORWARD_RESPONSE;
    m.forward_response = &body;
    KC_SET(&body, error,
           frame != NULL ? KW_NONE
           : rejected    ? KW_INVALID_REQUEST
                         : KW_NOT_CONTROLLER);
    KC_SET(&body, index, commit_index);
    node_reply_send(f->node, &f->reply, &m, frame);
    (void)kb_free(f);
}

void node_clients_take_forward(struct node *n, const struct node_message *msg)
{
    struct forwarded *f = kb_new(struct forwarded);
    f->node = n;
    f->reply = msg->reply;
    node_clients_forwarded(n, msg->frame, msg->payload,
                           msg->m->body_case == KVORUM__PEER_MESSAGE__BODY_REGISTRY_LOOKUP
                               ? msg->m->registry_lookup
                               : msg->m->forward_request,
                           on_forwarded, f);
}
