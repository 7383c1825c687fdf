#include "broker/node/peer/certificates.h"

#include <stdio.h>

#include "broker/node/base/peer_security.h"
#include "proto/base/certificate.h"

#define NOT_OF_NODE "the certificate does not belong to node %d: "

/* The hosts come from the configuration or from nodes that were verified, never from a hello. While
 * the id is not among the configured ones, the bootstrap servers without an id count. */
static bool names_voter(struct node *n, const struct kb_conn *conn, int32_t node_id)
{
    const struct node_peer *p = node_peer_find(n, node_id);
    int32_t listed_id = node_configured_voter(n, node_id) != NULL ? node_id : -1;
    if (p != NULL && p->voter && kb_conn_certificate_names(conn, p->host))
        return true;
    for (size_t i = 0; i < n->config.voters_count; i++) {
        const struct node_voter_config *v = &n->config.voters[i];
        if (v->id == listed_id && kb_conn_certificate_names(conn, v->host))
            return true;
    }
    return false;
}

static bool has_node_principal(const struct node *n, const struct kb_certificate *c)
{
    return c->has_own_subject ||
           node_peer_security_lists(node_peer_security_of(&n->config), c->principal);
}

/* With an authorizer or a list of principals, the operator has said who the nodes are. */
static bool needs_node_principal(const struct node *n)
{
    return n->config.acl_mode != NODE_ACL_UNRESTRICTED ||
           node_peer_security_of(&n->config)->principals != NULL;
}

/* This node chose the address, so the certificate only has to fit it, as in Kafka. */
static enum node_certificate_verdict judge_dialled(const struct node_link *l,
                                                   const struct kb_certificate *c)
{
    const struct node_peer *p = node_peer_find(l->node, l->peer_id);
    if (kb_conn_certificate_names(l->conn, p->host) ||
        kb_conn_certificate_names(l->conn, p->fallback_host))
        return NODE_CERTIFICATE_PLAUSIBLE;
    if (!node_peer_security_of(&l->node->config)->skips_host_check)
        return NODE_CERTIFICATE_WRONG;
    return l->shared_port || !needs_node_principal(l->node) || has_node_principal(l->node, c)
               ? NODE_CERTIFICATE_PLAUSIBLE
               : NODE_CERTIFICATE_IF_LOGIN;
}

static enum node_certificate_verdict judge_accepted(const struct node_link *l,
                                                    const struct kb_certificate *c, int32_t node_id,
                                                    const char *advertised_host)
{
    struct node *n = l->node;
    const struct node_peer *p = node_peer_find(n, node_id);
    bool is_voter = p != NULL && p->voter && p->host != NULL;
    bool any_host = node_peer_security_of(&n->config)->skips_host_check;
    bool names_host = !is_voter && kb_conn_certificate_names(l->conn, advertised_host);
    if ((names_host || any_host) && has_node_principal(n, c))
        return NODE_CERTIFICATE_PLAUSIBLE;
    if (needs_node_principal(n))
        return NODE_CERTIFICATE_IF_LOGIN;
    if (names_host)
        return NODE_CERTIFICATE_IF_ORIGIN;
    return is_voter && any_host ? NODE_CERTIFICATE_IF_SERVED : NODE_CERTIFICATE_IF_LOGIN;
}

enum node_certificate_verdict node_certificate_judge(const struct node_link *l, int32_t node_id,
                                                     const char *advertised_host)
{
    struct kb_certificate c;
    kb_conn_certificate(l->conn, node_id, &c);
    if (c.owner == KB_CERTIFICATE_NO_TLS)
        return NODE_CERTIFICATE_ABSENT;
    /* On a shared port the registration identifies a broker, and ssl.client.auth has applied. */
    if (l->shared_port)
        return l->dialled && c.owner != KB_CERTIFICATE_NODE ? judge_dialled(l, &c)
                                                            : NODE_CERTIFICATE_PLAUSIBLE;
    if (c.owner == KB_CERTIFICATE_OTHER)
        return NODE_CERTIFICATE_WRONG;
    if (c.owner == KB_CERTIFICATE_NODE || names_voter(l->node, l->conn, node_id))
        return NODE_CERTIFICATE_BOUND;
    return l->dialled ? judge_dialled(l, &c) : judge_accepted(l, &c, node_id, advertised_host);
}

static const char *refusal_by_name(int32_t node_id, char text[NODE_HELLO_REFUSAL_SIZE])
{
    (void)snprintf(text, NODE_HELLO_REFUSAL_SIZE,
                   NOT_OF_NODE "issue it with the name URI:kvorum:node:%d, or list its name in "
                               "kvorum.peer.certificate.names on all nodes",
                   node_id, node_id);
    return text;
}

const char *node_certificate_refusal(const struct node_link *l, int32_t node_id,
                                     char text[NODE_HELLO_REFUSAL_SIZE])
{
    struct kb_certificate c;
    const char *remedy = "issue it for the host that the node advertises and connects from, or "
                         "list its name in kvorum.peer.certificate.names on all nodes";
    kb_conn_certificate(l->conn, node_id, &c);
    if (c.owner == KB_CERTIFICATE_OTHER && !l->shared_port)
        return refusal_by_name(node_id, text);
    if (l->shared_port)
        remedy = "issue it for the host that its inter-broker listener advertises";
    else if (needs_node_principal(l->node) && !has_node_principal(l->node, &c))
        remedy = "issue it for the node's host, and add its principal to super.users (or to "
                 "kvorum.peer.users, if that is set) on all nodes";
    (void)snprintf(text, NODE_HELLO_REFUSAL_SIZE, NOT_OF_NODE "%s", node_id, remedy);
    return text;
}

const char *node_hello_impostor(struct node *n, const struct kb_conn *conn,
                                const Kvorum__PeerHello *h, char text[NODE_HELLO_REFUSAL_SIZE])
{
    struct kb_certificate c;
    kb_conn_certificate(conn, h->node_id, &c);
    bool fits = c.owner == KB_CERTIFICATE_UNKNOWN
                    ? node_peer_security_of(&n->config)->skips_host_check ||
                          names_voter(n, conn, h->node_id)
                    : c.owner != KB_CERTIFICATE_OTHER;
    return fits ? NULL : refusal_by_name(h->node_id, text);
}
