/* Finds what has failed in a response, and records it as gaps. */
#include "broker/admin/client/client.h"
#include "proto/kafka/messages_table.h"

/* Errors that state a fact about the cluster, or that a change is in place already. A command may
 * fail for them, but its result lacks nothing. The key -1 stands for every API. */
static const struct {
    int16_t api_key, error;
} facts[] = {
    {-1, KW_GROUP_ID_NOT_FOUND},
    {-1, KW_RESOURCE_NOT_FOUND},
    {-1, KW_TRANSACTIONAL_ID_NOT_FOUND},
    {KW_API_DESCRIBE_ACLS, KW_SECURITY_DISABLED},
    {-1, KW_TOPIC_ALREADY_EXISTS},
    {-1, KW_ELECTION_NOT_NEEDED},
    {KW_API_METADATA, KW_UNKNOWN_TOPIC_OR_PARTITION},
    {KW_API_METADATA, KW_LEADER_NOT_AVAILABLE},
    {KW_API_METADATA, KW_REPLICA_NOT_AVAILABLE},
    {KW_API_METADATA, KW_LISTENER_NOT_FOUND},
    {KW_API_DELETE_TOPICS, KW_UNKNOWN_TOPIC_OR_PARTITION},
    {KW_API_DELETE_TOPICS, KW_UNKNOWN_TOPIC_ID},
    {KW_API_DESCRIBE_LOG_DIRS, KW_KAFKA_STORAGE_ERROR},
};

static void add(void *arg, int16_t error, struct kw_str message, struct kw_str name)
{
    struct cli_request *r = arg;
    const struct kc_private_api *own = kc_private_api_find(r->api_key);
    char node[32] = "";
    for (size_t i = 0; r->result == 0 && i < sizeof(facts) / sizeof(facts[0]); i++) {
        if (facts[i].error == error && (facts[i].api_key < 0 || facts[i].api_key == r->api_key))
            return;
    }
    if (r->result == 0 &&
        (error == r->expected[0] || error == r->expected[1] || error == r->expected[2]))
        return;
    if (r->error == KW_NONE) {
        r->error = error;
        r->error_message = message;
    }
    if (r->node_id != CLI_ANY_NODE)
        (void)snprintf(node, sizeof(node), " to node %d", r->node_id);
    cli_gap_add(r->api_key, r->result < 0 ? r->result : error, "%s%s%s%.*s: %s%s%s",
                own != NULL ? own->request->short_name : kw_api_find(r->api_key)->name, node,
                name.size > 0 ? " for " : "", CLI_STR(name),
                r->result < 0 ? cli_result_text(r->result) : kw_error_name(error),
                r->result < 0 ? "" : ". ", r->result < 0 ? "" : kw_error_message(error));
}

void cli_failures_record(struct cli_request *r)
{
    const struct kw_message *m = kw_message_of(r->api_key, KW_MESSAGE_RESPONSE);
    r->error = KW_NONE;
    if (r->result < 0)
        add(r, KW_NONE, kw_str_null(), kw_str_null());
    else if (m == NULL && kc_response_error(r->response) != KW_NONE)
        add(r, (int16_t)kc_response_error(r->response), kw_str_null(), kw_str_null());
    else if (m != NULL && m->errors != NULL)
        m->errors(r->response, kw_str_null(), add, r);
}
