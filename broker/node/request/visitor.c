#include "broker/node/request/visitor.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/node/peer/shared_port.h"
#include "broker/node/request/authorize.h"
#include "broker/node/request/private.h"

uint64_t node_visitor_key(const struct node *n)
{
    return n->incarnation;
}

void node_visitor_sign(uint64_t key, const char *host, char ret[NODE_VISITOR_SIGNATURE_SIZE])
{
    /* The label keeps other uses of the incarnation from yielding a valid signature. */
    uint8_t labelled[] = "........console visitor";
    uint8_t mac[EVP_MAX_MD_SIZE];
    kb_put_be64(labelled, key);
    const uint8_t *made = HMAC(EVP_sha256(), labelled, sizeof(labelled), (const uint8_t *)host,
                               strlen(host), mac, NULL);
    KB_ASSERT(made != NULL);
    for (size_t i = 0; i < NODE_VISITOR_SIGNATURE_SIZE / 2; i++)
        (void)snprintf(ret + 2 * i, 3, "%02x", mac[i]);
}

static bool is_signed_by(uint64_t key, const Kvorum__StatusVisitor *v)
{
    char expected[NODE_VISITOR_SIGNATURE_SIZE];
    node_visitor_sign(key, v->host, expected);
    return key != 0 && strlen(v->signature) == sizeof(expected) - 1 &&
           CRYPTO_memcmp(v->signature, expected, sizeof(expected)) == 0;
}

/* Not every two nodes are connected, and a restarted node cannot register without a quorum. So the
 * key may come from either source. */
static bool is_genuine(struct node *n, const Kvorum__StatusVisitor *v)
{
    const struct node_peer *p = node_peer_find(n, v->node_id);
    const struct meta_broker *b = meta_image_broker(n->image, v->node_id);
    if (v->node_id == n->config.node_id)
        return is_signed_by(n->incarnation, v);
    if (b == NULL || !node_incarnation_is_secret(b))
        return false;
    return is_signed_by(b->incarnation, v) || (p != NULL && is_signed_by(p->incarnation, v));
}

bool node_visitor_is_proof(struct node *n, struct kb_view text)
{
    Kvorum__StatusVisitor v = KVORUM__STATUS_VISITOR__INIT;
    char *copy = kb_strndup((const char *)text.data, text.size);
    char *rest = copy;
    long id = strtol(strsep(&rest, ","), NULL, 10);
    v.node_id = (int32_t)id;
    v.signature = strsep(&rest, ",");
    v.host = rest;
    bool genuine = id >= 0 && id <= INT32_MAX && v.host != NULL && is_genuine(n, &v);
    (void)kb_free(copy);
    return genuine;
}

bool node_visitor_accept(struct node_request *rq, const Kvorum__StatusVisitor *visitor)
{
    struct node_client *c = rq->client;
    if (c == NULL || visitor->host == NULL || visitor->signature == NULL ||
        strlen(visitor->host) >= sizeof(rq->client_host) || !is_genuine(rq->node, visitor))
        return !node_request_is_restricted(rq);
    (void)kb_free(c->visitor_host);
    c->visitor_host = kb_strdup(visitor->host);
    return true;
}
