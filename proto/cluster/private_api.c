#include "proto/cluster/private_api.h"

#include "proto/base/assert.h"
#include "proto/cluster/backup.pb-c.h"
#include "proto/cluster/clients.pb-c.h"
#include "proto/cluster/directory.pb-c.h"
#include "proto/cluster/election.pb-c.h"
#include "proto/cluster/log_repair.pb-c.h"
#include "proto/cluster/mirror.pb-c.h"
#include "proto/cluster/passwords.pb-c.h"
#include "proto/cluster/registry.pb-c.h"
#include "proto/cluster/restore.pb-c.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/cluster/trash.pb-c.h"
#include "proto/cluster/unread.pb-c.h"
#include "proto/kafka/api.h"

#define TYPE(name) (&kvorum__##name##__descriptor)

static const struct kc_private_api apis[] = {
    {KW_API_KVORUM_STATUS, TYPE(status_request), TYPE(status_response)},
    {KW_API_KVORUM_STRAY_LOGS, TYPE(stray_logs_request), TYPE(stray_logs_response)},
    {KW_API_KVORUM_ACL_CHECK, TYPE(acl_check_request), TYPE(acl_check_response)},
    {KW_API_KVORUM_ELECT, TYPE(elect_request), TYPE(elect_response)},
    {KW_API_KVORUM_LOG_REPAIR, TYPE(log_repair_request), TYPE(log_repair_response)},
    {KW_API_KVORUM_MIRROR, TYPE(mirror_request), TYPE(mirror_response)},
    {KW_API_KVORUM_TRASH, TYPE(trash_request), TYPE(trash_response)},
    {KW_API_KVORUM_MIRROR_SOURCE, TYPE(mirror_source_request), TYPE(mirror_source_response)},
    {KW_API_KVORUM_BACKUP, TYPE(backup_request), TYPE(backup_response)},
    {KW_API_KVORUM_RESTORE, TYPE(restore_request), TYPE(restore_response)},
    {KW_API_KVORUM_REMOVE_LOG_DIR, TYPE(directory_removal), TYPE(directory_result)},
    {KW_API_KVORUM_REGISTRY, TYPE(registry_request), TYPE(registry_response)},
    {KW_API_KVORUM_CLIENTS, TYPE(clients_request), TYPE(clients_response)},
    {KW_API_KVORUM_UNREAD, TYPE(unread_request), TYPE(unread_response)},
    {KW_API_KVORUM_PASSWORDS, TYPE(passwords_request), TYPE(passwords_response)},
};
enum { APIS = sizeof(apis) / sizeof(apis[0]) };

const struct kc_private_api *kc_private_api_find(int16_t key)
{
    for (size_t i = 0; key >= KW_API_KVORUM_STATUS && i < APIS; i++) {
        if (apis[i].key == key)
            return &apis[i];
    }
    return NULL;
}

const struct kc_private_api *kc_private_api_of(const ProtobufCMessage *request)
{
    size_t i = 0;
    while (i < APIS && apis[i].request != request->descriptor)
        i++;
    KB_ASSERT(i < APIS);
    return &apis[i];
}

static const ProtobufCFieldDescriptor *field(const ProtobufCMessage *m, const char *name,
                                             ProtobufCType type)
{
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name);
    return f != NULL && f->type == type && f->label == PROTOBUF_C_LABEL_OPTIONAL ? f : NULL;
}

static int32_t get_int32(const ProtobufCMessage *m, const char *name)
{
    const ProtobufCFieldDescriptor *f = field(m, name, PROTOBUF_C_TYPE_INT32);
    return f != NULL ? *(const int32_t *)((const char *)m + f->offset) : 0;
}

static bool set_int32(ProtobufCMessage *m, const char *name, int32_t value)
{
    const ProtobufCFieldDescriptor *f = field(m, name, PROTOBUF_C_TYPE_INT32);
    if (f == NULL)
        return false;
    *(protobuf_c_boolean *)((char *)m + f->quantifier_offset) = true;
    *(int32_t *)((char *)m + f->offset) = value;
    return true;
}

int32_t kc_request_timeout_ms(const ProtobufCMessage *request)
{
    return get_int32(request, "timeout_ms");
}

void kc_request_set_timeout(ProtobufCMessage *request, int32_t timeout_ms)
{
    (void)set_int32(request, "timeout_ms", timeout_ms);
}

int32_t kc_response_error(const ProtobufCMessage *response)
{
    return get_int32(response, "error");
}

const char *kc_response_text(const ProtobufCMessage *response)
{
    const ProtobufCFieldDescriptor *f = field(response, "message", PROTOBUF_C_TYPE_STRING);
    return f != NULL ? *(char *const *)((const char *)response + f->offset) : NULL;
}

void kc_response_set_error(ProtobufCMessage *response, int32_t error, const char *text)
{
    const ProtobufCFieldDescriptor *f = field(response, "message", PROTOBUF_C_TYPE_STRING);
    bool has_error = set_int32(response, "error", error);
    KB_ASSERT(has_error);
    KB_ASSERT(f != NULL);
    *(const char **)((char *)response + f->offset) = text;
}
