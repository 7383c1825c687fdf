#include "broker/admin/client/registry.h"

#include <errno.h>

#include "proto/cluster/field.h"

enum { PATIENCE_MS = 1500 }; /* longer than a broker holds a request */

struct call {
    struct cli_client *client;
    struct kb_arena *arena;
    Kvorum__RegistryRequest *request;
    int32_t node_id;
    unsigned timeouts;
    Kvorum__RegistryResponse last; /* the latest response; its error may be an errno */
};

static void fail(struct call *k, int error, const char *text)
{
    kvorum__registry_response__init(&k->last);
    kc_response_set_error(&k->last.base, error, text);
}

/* Apache Kafka closes the connection on a request that it does not know. */
static bool lacks_registry(struct call *k)
{
    const struct kw_api_versions_response *versions = cli_client_versions(k->client, k->arena);
    if (versions == NULL)
        return false;
    for (int32_t i = 0; i < versions->supported_features_count; i++) {
        if (kw_str_is(versions->supported_features[i].name, "kvorum.version"))
            return false;
    }
    return true;
}

/* A leader whose host has died stays silent, while its successor could respond. */
static void exchange(struct call *k, struct cli_request *r, bool repeatable)
{
    struct cli_client *c = k->client;
    uint64_t deadline_ms = c->deadline_ms;
    uint64_t patience_ms = cli_now_ms() + (uint64_t)PATIENCE_MS * (k->timeouts + 1);
    if (repeatable && patience_ms < deadline_ms)
        c->deadline_ms = patience_ms;
    k->timeouts += cli_client_call(c, k->arena, r, 1) == -ETIMEDOUT;
    c->deadline_ms = deadline_ms;
    if (r->result == 0 && kc_response_error(r->response) == KW_NONE)
        cli_client_progress(c);
}

/* Returns whether to try again. */
static bool attempt(struct call *k)
{
    struct cli_request r = {.node_id = k->node_id, .message = &k->request->base};
    /* A second deletion of the latest version would delete another one. */
    bool repeatable = k->request->kind_case != KVORUM__REGISTRY_REQUEST__KIND_REMOVE;
    cli_client_prepare(k->client, &r, 1);
    if (r.result < 0) {
        fail(k, r.result,
             k->node_id == CLI_ANY_NODE ? "No broker can be reached."
                                        : "The leader of " KC_REGISTRY_TOPIC " cannot be reached.");
        return k->node_id != CLI_ANY_NODE;
    }
    exchange(k, &r, repeatable);
    if (r.result == 0) {
        k->last = *(const Kvorum__RegistryResponse *)r.response;
        return k->last.error == KW_REQUEST_TIMED_OUT ? repeatable : cli_retriable(k->last.error);
    }
    if (r.result != -ETIMEDOUT && k->node_id == CLI_ANY_NODE && lacks_registry(k)) {
        fail(k, -EPROTONOSUPPORT, "This cluster has no built-in schema registry.");
        return false;
    }
    /* The deadline may cut the last attempt short. An error from an earlier attempt then tells the
     * user more than that timeout does. */
    const bool has_reason = k->last.error == KW_COORDINATOR_NOT_AVAILABLE ||
                            (k->last.error == KW_NOT_COORDINATOR && k->last.leader_id < 0);
    if (!repeatable)
        fail(k, r.result, "The broker did not respond. The deletion may have taken effect.");
    else if (!has_reason)
        fail(k, r.result, "The broker did not respond.");
    return repeatable && cli_retriable(r.result);
}

static void call_leader(struct call *k)
{
    CLI_GAPS_EXCUSED; /* cli_registry_call records the last attempt */
    while (attempt(k)) {
        if (k->node_id == CLI_ANY_NODE && k->last.leader_id >= 0) {
            k->node_id = k->last.leader_id;
            if (!cli_client_knows(k->client, k->node_id))
                (void)cli_client_refresh(k->client, NULL, 0);
            continue;
        }
        k->node_id = CLI_ANY_NODE;
        if (!cli_client_pause(k->client))
            return;
    }
}

/* Puts the earlier entries in front of the list. */
static void join(struct kb_arena *arena, Kvorum__RegistrySchema ***list, size_t *count,
                 Kvorum__RegistrySchema *const *earlier, size_t earlier_count)
{
    size_t total = earlier_count + *count;
    Kvorum__RegistrySchema **all = kb_arena_new_array(arena, Kvorum__RegistrySchema *, total);
    for (size_t i = 0; all != NULL && i < total; i++)
        all[i] = i < earlier_count ? earlier[i] : (*list)[i - earlier_count];
    *list = all;
    *count = all != NULL ? total : 0;
}

static void read_further_pages(struct call *k)
{
    Kvorum__RegistryFind *original = k->request->find;
    Kvorum__RegistryFind next = *original;
    Kvorum__RegistryResponse *r = &k->last;
    next.has_skip = false;
    k->request->find = &next;
    while (r->more && r->n_schemas > 0) {
        const Kvorum__RegistryResponse earlier = *r;
        next.after_subject = r->schemas[r->n_schemas - 1]->subject;
        KC_SET(&next, after_version, r->schemas[r->n_schemas - 1]->version);
        if (original->has_limit && original->limit > 0)
            next.limit = original->limit - r->skipped - (uint32_t)r->n_schemas;
        call_leader(k);
        if (r->error != KW_NONE || r->code != KC_REGISTRY_OK)
            break;
        r->changed_at = earlier.changed_at; /* a change between two pages makes an add stale */
        r->skipped = earlier.skipped;
        join(k->arena, &r->schemas, &r->n_schemas, earlier.schemas, earlier.n_schemas);
        join(k->arena, &r->dependencies, &r->n_dependencies, earlier.dependencies,
             earlier.n_dependencies);
    }
    k->request->find = original;
}

const Kvorum__RegistryResponse *cli_registry_call(struct cli_client *c, struct kb_arena *arena,
                                                  Kvorum__RegistryRequest *request)
{
    static Kvorum__RegistrySettings no_settings = KVORUM__REGISTRY_SETTINGS__INIT;
    static Kvorum__RegistryResponse no_memory;
    struct call k = {.client = c, .arena = arena, .request = request, .node_id = CLI_ANY_NODE};
    Kvorum__RegistryResponse *response = kb_arena_new(arena, Kvorum__RegistryResponse);
    call_leader(&k);
    if (request->kind_case == KVORUM__REGISTRY_REQUEST__KIND_FIND)
        read_further_pages(&k);
    if (response == NULL || arena->failed) {
        fail(&k, -ENOMEM, "The registry's response is too large.");
        response = &no_memory;
    }
    *response = k.last;
    if (response->error == KW_UNSUPPORTED_VERSION)
        response->error = -EPROTONOSUPPORT;
    if (response->error != KW_NONE)
        response->code = KC_REGISTRY_UNAVAILABLE;
    else if (response->code == KC_REGISTRY_UNAVAILABLE)
        response->error = KW_COORDINATOR_NOT_AVAILABLE;
    if (response->code != KC_REGISTRY_OK && response->message == NULL)
        response->message = kc_str("The schema registry is not available.");
    if (response->settings == NULL)
        response->settings = &no_settings;
    if (response->error != KW_NONE)
        cli_gap_add(KW_API_KVORUM_REGISTRY, response->error, "%s", response->message);
    return response;
}
