#include "broker/admin/util/local.h"

#include <stdio.h>

#include "broker/admin/util/util.h"

enum { ADDRESS_BYTES = 288 };

char cli_default_bootstrap[ADDRESS_BYTES] = "localhost:9092";

static const struct cli_local *broker;

void cli_local_set(const struct cli_local *local)
{
    broker = local;
}

void cli_local_choose_default(void)
{
    char *address = broker != NULL && broker->other_default != NULL ? broker->other_default()
                                                                    : NULL;
    if (address != NULL && strlen(address) < ADDRESS_BYTES)
        (void)snprintf(cli_default_bootstrap, ADDRESS_BYTES, "%s", address);
    (void)kb_free(address);
}

bool cli_local_address(char *ret, size_t ret_size, bool tell)
{
    char *note = NULL;
    char *address = broker != NULL ? broker->address(&note) : NULL;
    if (note != NULL && tell)
        cli_error("%s", note);
    (void)kb_free(note);
    bool found = address != NULL && (size_t)snprintf(ret, ret_size, "%s", address) < ret_size;
    (void)kb_free(address);
    return found;
}

const char *cli_local_probe(const char *bootstrap, int32_t *ret_node_id, bool *ret_in_sync,
                            bool *ret_awaits_keys)
{
    char *host = NULL;
    uint16_t port = 0;
    if (broker == NULL || broker->probe == NULL || cli_address_next(&bootstrap, &host, &port) < 0)
        return NULL;
    const char *state = broker->probe(host, port, ret_node_id, ret_in_sync, ret_awaits_keys);
    (void)kb_free(host);
    return state;
}

json_t *cli_local_keys(void)
{
    return broker != NULL ? broker->keys() : json_array();
}

char *cli_local_key_name(const char *word)
{
    char *key = broker != NULL ? broker->variable_key(word) : NULL;
    return key != NULL ? key : kb_strdup(word);
}

json_t *cli_local_recover(const char *action, bool force, int argc, char *const *argv,
                          bool (*approve)(void *arg, const json_t *plan), void *arg)
{
    if (broker == NULL || broker->recover == NULL)
        return json_pack("{ss ss}", "outcome", "failed", "reason", "this program has no broker");
    return broker->recover(action, force, argc, argv, approve, arg);
}

json_t *cli_local_copy(json_t *request, void (*progress)(void *arg, const json_t *report),
                       void *arg)
{
    if (broker == NULL || broker->copy == NULL)
        return json_pack("{ss ss}", "status", "failed", "error", "this program has no broker");
    return broker->copy(request, progress, arg);
}

bool cli_local_ignores(int8_t resource_type, const char *key)
{
    return broker != NULL && broker->ignores(resource_type, key);
}

bool cli_local_parse_credential(const char *line, struct ks_credential *ret)
{
    return broker != NULL && broker->parse_credential != NULL &&
           broker->parse_credential(line, ret) == NULL;
}

char *cli_local_settings_error(const char *path)
{
    return broker != NULL && broker->settings_error != NULL ? broker->settings_error(path) : NULL;
}
