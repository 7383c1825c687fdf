/* Kafka's admin clients on the controller listener (KIP-919). They count against no limit of the
 * client listeners, so an operator can still undo a limit that locks everybody out. */
#include "broker/node/request/private.h"
#include "proto/base/certificate.h"

/* Limits admin connections, because they use descriptors that are reserved for nodes. */
enum { ADMINS_MAX = 32 };

bool node_controller_listener_serves(int16_t api_key)
{
    static const int16_t keys[] = {
        KW_API_SASL_HANDSHAKE,
        KW_API_API_VERSIONS,
        KW_API_CREATE_TOPICS,
        KW_API_DELETE_TOPICS,
        KW_API_DESCRIBE_ACLS,
        KW_API_CREATE_ACLS,
        KW_API_DELETE_ACLS,
        KW_API_DESCRIBE_CONFIGS,
        KW_API_ALTER_CONFIGS,
        KW_API_SASL_AUTHENTICATE,
        KW_API_CREATE_PARTITIONS,
        KW_API_CREATE_DELEGATION_TOKEN,
        KW_API_RENEW_DELEGATION_TOKEN,
        KW_API_EXPIRE_DELEGATION_TOKEN,
        KW_API_DESCRIBE_DELEGATION_TOKEN,
        KW_API_ELECT_LEADERS,
        KW_API_INCREMENTAL_ALTER_CONFIGS,
        KW_API_ALTER_PARTITION_REASSIGNMENTS,
        KW_API_LIST_PARTITION_REASSIGNMENTS,
        KW_API_ALTER_CLIENT_QUOTAS,
        KW_API_DESCRIBE_USER_SCRAM_CREDENTIALS,
        KW_API_ALTER_USER_SCRAM_CREDENTIALS,
        KW_API_DESCRIBE_QUORUM,
        KW_API_UPDATE_FEATURES,
        KW_API_DESCRIBE_CLUSTER,
        KW_API_UNREGISTER_BROKER,
        KW_API_ADD_RAFT_VOTER,
        KW_API_REMOVE_RAFT_VOTER,
        KW_API_UNREGISTER_CONTROLLER,
    };
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (keys[i] == api_key)
            return true;
    }
    return false;
}

bool node_request_is_to_controller(const struct node_request *rq)
{
    return rq->listener != NULL && rq->listener->config->controller;
}

static bool has_tls(const struct kb_conn *conn)
{
    struct kb_certificate certificate;
    kb_conn_certificate(conn, -1, &certificate);
    return certificate.owner != KB_CERTIFICATE_NO_TLS;
}

static bool admits(struct node *n, const struct kb_conn *conn, const char *host)
{
    struct node_client_table *t = n->clients;
    enum node_protocol protocol = n->controller_listener->protocol;
    if (t->stopped)
        return false;
    if (t->admins >= ADMINS_MAX) {
        node_limit_hit(n, NODE_LIMIT_CONTROLLER_CLIENTS, ADMINS_MAX, host);
        return false;
    }
    /* kvorum.peer.tls.mode lets only nodes connect in plaintext. */
    const char *why = NULL;
    if (node_protocol_has_tls(protocol) && !has_tls(conn))
        why = "this listener requires TLS";
    else if (protocol == NODE_SSL && kb_conn_principal(conn) == NULL)
        why = "ssl.principal.mapping.rules gives no name for its certificate";
    if (why != NULL)
        kb_log_rate_warn(&t->rate, node_now(n), "client",
                         "event=connection_refused host=%s listener=%s why=\"%s\"", host,
                         n->controller_listener->name, why);
    return why == NULL;
}

/* A node's first frame starts with the size of its header, which is below 64 KiB. Read as an API
 * key that is Produce, which this listener does not serve. */
bool node_clients_take_admin(struct node *n, struct kb_conn *conn, const char *host,
                             struct kb_block *frame)
{
    if (frame->size < sizeof(int16_t) ||
        !node_controller_listener_serves((int16_t)kb_get_be16(frame->data)))
        return false;
    node_client_adopt(&n->clients->controller, conn, host, admits(n, conn, host) ? frame : NULL);
    return true;
}
