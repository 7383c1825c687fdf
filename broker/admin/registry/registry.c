/* Requests to the registry, and their failures. */
#include "broker/admin/registry/registry.h"

#include <errno.h>
#include <stdlib.h>

#include "broker/admin/report/client_text.h"
#include "proto/cluster/field.h"
#include "proto/cluster/unpack.h"

void *cli_registry_refuse(struct cli_registry *r, int code, const char *format, ...)
{
    char *text = NULL;
    va_list list;
    va_start(list, format);
    if (vasprintf(&text, format, list) < 0)
        abort();
    va_end(list);
    const char *kept = kb_arena_strndup(r->arena, text, strlen(text));
    free(text);
    r->code = code;
    r->message = kept != NULL ? kept : "out of memory";
    r->error = r->first_unused_id = r->last_unused_id = 0;
    return NULL;
}

int cli_registry_status(const struct cli_registry *r)
{
    return r->code < 1000 ? r->code : r->code / 100;
}

int cli_registry_fail(const struct cli_registry *r, const char *what)
{
    if (r->error == -ENOTCONN || (r->error < 0 && cli_wire_refusal(r->client->wire) != NULL))
        return cli_unreachable_fail(r->client->wire);
    cli_error("%s: %s", what, r->message);
    switch (r->code) {
    case KC_REGISTRY_DENIED:
        return CLI_UNAUTHORIZED;
    case KC_REGISTRY_NO_SUBJECT:
    case KC_REGISTRY_NO_VERSION:
    case KC_REGISTRY_NO_SCHEMA:
        return CLI_NOT_FOUND;
    case KC_REGISTRY_INVALID_CONFIG:
    case KC_REGISTRY_INVALID_MODE:
    case KC_REGISTRY_INVALID_SUBJECT:
        return CLI_USAGE;
    case KC_REGISTRY_UNAVAILABLE:
        return cli_retriable(r->error) ? CLI_TIMEOUT : CLI_FAILED;
    default:
        return CLI_FAILED;
    }
}

static const Kvorum__RegistryResponse *checked(struct cli_registry *r,
                                               const Kvorum__RegistryResponse *response)
{
    if (response->code == KC_REGISTRY_OK)
        return response;
    r->code = response->code;
    r->message = response->message;
    r->error = response->error;
    r->first_unused_id = response->first_unused_id;
    r->last_unused_id = response->last_unused_id;
    return NULL;
}

static const Kvorum__RegistryResponse *call(struct cli_registry *r,
                                            Kvorum__RegistryRequest *request)
{
    const Kvorum__RegistryResponse *response = cli_registry_call(r->client, r->arena, request);
    if (response->load_id != r->load_id)
        r->load_id = 0;
    return response;
}

const Kvorum__RegistryResponse *cli_registry_send(struct cli_registry *r,
                                                  Kvorum__RegistryRequest *request)
{
    return checked(r, call(r, request));
}

static bool is_complete(const Kvorum__RegistryResponse *found, const struct cli_schema_filter *f)
{
    for (size_t i = 0; i < found->n_schemas; i++) {
        if (found->schemas[i]->subject == NULL || (f->with_text && found->schemas[i]->text == NULL))
            return false;
    }
    return found->skipped + found->n_schemas > 0 || f->referenced_by ||
           (f->subject == NULL && f->id == 0 && f->guid == NULL);
}

const Kvorum__RegistryResponse *cli_registry_find(struct cli_registry *r,
                                                  struct cli_schema_filter filter)
{
    Kvorum__RegistryRequest request = KVORUM__REGISTRY_REQUEST__INIT;
    Kvorum__RegistryFind find = KVORUM__REGISTRY_FIND__INIT;
    filter.with_text |= filter.with_dependencies || filter.guid != NULL;
    struct kb_uuid guid = filter.guid != NULL ? *filter.guid : (struct kb_uuid){0};
    find.has_guid = filter.guid != NULL;
    find.guid = (ProtobufCBinaryData){.len = sizeof(guid.bytes), .data = guid.bytes};
    find.subject = kc_str(filter.subject);
    find.subject_prefix = kc_str(filter.subject_prefix);
    find.text = kc_str(filter.text);
    find.has_version = filter.version != 0;
    find.version = filter.version;
    find.has_id = filter.id != 0;
    find.id = filter.id;
    KC_SET(&find, limit, filter.limit);
    find.has_skip = filter.skip > 0;
    find.skip = filter.skip;
    find.has_before_version = filter.before_version > 0;
    find.before_version = filter.before_version;
    find.refers_to = filter.like != NULL ? filter.like->references : NULL;
    find.n_refers_to = filter.like != NULL ? filter.like->n_references : 0;
    find.known = filter.known;
    find.n_known = filter.known_count;
    find.has_deleted = find.deleted = filter.deleted;
    find.has_referenced_by = find.referenced_by = filter.referenced_by;
    find.has_with_text = find.with_text = filter.with_text;
    find.has_with_dependencies = find.with_dependencies = filter.with_dependencies;
    find.has_unconfirmed = find.unconfirmed = filter.unconfirmed;
    request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_FIND;
    request.find = &find;
    const uint64_t deadline_ms = r->client->deadline_ms;
    const Kvorum__RegistryResponse *found = call(r, &request);
    while (found->code == KC_REGISTRY_STALE && cli_now_ms() < deadline_ms)
        found = call(r, &request);
    if (found->code == KC_REGISTRY_STALE)
        return cli_registry_refuse(r, KC_REGISTRY_UNAVAILABLE, "%s Try again", found->message);
    if (filter.may_be_empty && found->code / 100 == 404 && found->n_schemas == 0)
        return found;
    if (found->code == KC_REGISTRY_OK && !is_complete(found, &filter))
        return cli_registry_refuse(r, KC_REGISTRY_UNAVAILABLE, "The response is incomplete");
    return checked(r, found);
}

const Kvorum__RegistryResponse *cli_registry_remove(struct cli_registry *r, const char *subject,
                                                    int32_t version, bool permanent)
{
    Kvorum__RegistryRequest request = KVORUM__REGISTRY_REQUEST__INIT;
    Kvorum__RegistryRemove remove = KVORUM__REGISTRY_REMOVE__INIT;
    remove.subject = kc_str(subject);
    remove.has_version = version != 0;
    remove.version = version;
    remove.has_permanent = remove.permanent = permanent;
    request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_REMOVE;
    request.remove = &remove;
    return cli_registry_send(r, &request);
}

bool cli_schema_version_parse(const char *text, int32_t *ret)
{
    int64_t version = KC_REGISTRY_LATEST;
    if (strcasecmp(text, "latest") != 0 &&
        (!cli_parse_number(text, KC_REGISTRY_LATEST, INT32_MAX, &version) || version == 0))
        return false;
    *ret = (int32_t)version;
    return true;
}

json_t *cli_schema_references_json(const Kvorum__RegistrySchema *s)
{
    json_t *list = json_array();
    for (size_t i = 0; i < s->n_references; i++) {
        const Kvorum__RegistryReference *to = s->references[i];
        (void)cli_row_add(list, "{s:o, s:o, s:i}", "name", cli_text_json(to->name), "subject",
                          cli_text_json(to->subject), "version", to->version);
    }
    return list;
}

json_t *cli_registry_object(const char *text)
{
    return text != NULL ? json_loads(text, 0, NULL) : NULL;
}
