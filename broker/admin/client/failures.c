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
    {-1, KW_SECURITY_DISABLED},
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

struct findings {
    int16_t api_key;
    const char *request, *where;
    bool may_pass; /* a failure was temporary */
};

static void add(void *arg, int16_t error, struct kw_str name)
{
    struct findings *f = arg;
    for (size_t i = 0; i < sizeof(facts) / sizeof(facts[0]); i++) {
        if (facts[i].error == error && (facts[i].api_key < 0 || facts[i].api_key == f->api_key))
            return;
    }
    f->may_pass |= kw_error_retriable(error);
    cli_gap_add(f->api_key, error, "%s to %s%s%.*s: %s (%s)", f->request, f->where,
                name.size > 0 ? ", for " : "", CLI_STR(name), kw_error_message(error),
                kw_error_name(error));
}

bool cli_failures_record(int16_t api_key, const char *where, int result, const void *response)
{
    const struct kc_private_api *own = kc_private_api_find(api_key);
    const struct kw_message *m = kw_message_of(api_key, KW_MESSAGE_RESPONSE);
    struct findings f = {api_key,
                         own != NULL ? own->request->short_name : kw_api_find(api_key)->name, where,
                         result < 0};
    if (result < 0)
        cli_gap_add(api_key, result, "%s to %s: %s", f.request, where, cli_result_text(result));
    else if (own != NULL && kc_response_error(response) != KW_NONE)
        add(&f, (int16_t)kc_response_error(response), kw_str_null());
    else if (own == NULL && m->errors != NULL)
        m->errors(response, kw_str_null(), add, &f);
    return !f.may_pass;
}
