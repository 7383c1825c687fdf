/* Restoring users, ACLs, quotas and dynamic configs. What this cluster has is never replaced. */
#include "coordinator/metadata/access/quota.h"
#include "coordinator/metadata/backup/restore_state_private.h"
#include "coordinator/metadata/access/scram.h"
#include "proto/base/mutant.h"

enum { OPERATION_SET = 0 };

static struct kw_acl acl_of(const Kc__AclRecord *r)
{
    return (struct kw_acl){.resource = (int8_t)r->resource_type,
                           .pattern = (int8_t)r->pattern_type,
                           .operation = (int8_t)r->operation,
                           .permission = (int8_t)r->permission_type,
                           .name = kw_str_of(r->resource_name),
                           .principal = kw_str_of(r->principal),
                           .host = kw_str_of(r->host)};
}

/* ---- judging ---- */

static bool adds_something(const Kc__Record *r)
{
    switch (r->kind_case) {
    case KC__RECORD__KIND_SCRAM:
        return r->scram->user != NULL && r->scram->has_stored_key;
    case KC__RECORD__KIND_ACL:
        return !r->acl->removed && !r->acl->has_mirror_id;
    case KC__RECORD__KIND_QUOTA:
        return true;
    case KC__RECORD__KIND_CONFIG:
        return r->config->value != NULL &&
               (r->config->resource_type == META_RESOURCE_BROKER ||
                r->config->resource_type == META_RESOURCE_GROUP ||
                r->config->resource_type == META_RESOURCE_CLIENT_METRICS);
    default:
        return false;
    }
}

/* A record that replay refuses would stop every node. */
static bool is_valid(const Kc__Record *r)
{
    if (!adds_something(r))
        return false;
    struct meta_image *scratch = meta_image_new();
    bool valid = meta_image_apply_unpacked(scratch, 1, r, false, NULL) == 0;
    (void)meta_image_free(scratch);
    return valid;
}

/* A user with either mechanism is present, or an old password would come back beside a new one. */
static bool is_present(const struct meta_image *image, const Kc__Record *r)
{
    if (r->kind_case == KC__RECORD__KIND_SCRAM)
        return (meta_scram_find(image, r->scram->user, KS_SCRAM_SHA_256) != NULL ||
                meta_scram_find(image, r->scram->user, KS_SCRAM_SHA_512) != NULL) &&
               !KB_MUTANT("restore-replaces-users");
    if (r->kind_case == KC__RECORD__KIND_QUOTA)
        return meta_quota_find_entity(
                   image, &(struct meta_quota){.user = kw_str_of(r->quota->user),
                                               .client_id = kw_str_of(r->quota->client_id),
                                               .ip = kw_str_of(r->quota->ip)}) != NULL;
    if (r->kind_case == KC__RECORD__KIND_ACL) {
        struct kw_acl acl = acl_of(r->acl);
        size_t at = meta_acls_lower_bound(&image->acls, &acl, META_ACL_BY_ALL);
        return meta_acls_has_at(&image->acls, at, &acl, META_ACL_BY_ALL);
    }
    const struct meta_configs *configs = meta_image_resource_configs(
        image, (enum meta_resource)r->config->resource_type, r->config->resource_name);
    return configs != NULL && meta_configs_get(configs, r->config->name) != NULL;
}

static bool is_cluster_acl(const Kc__Record *r)
{
    return r->kind_case == KC__RECORD__KIND_ACL && r->acl->resource_type == KW_ACL_CLUSTER;
}

static bool locks_out(const Kc__Record *r, const struct meta_acl_client *admin)
{
    if (admin == NULL || !is_cluster_acl(r))
        return false;
    struct kw_acl acl = acl_of(r->acl);
    return acl.permission == KW_ACL_DENY &&
           (acl.operation == KW_ACL_ALL || acl.operation == KW_ACL_ALTER ||
            acl.operation == KW_ACL_DESCRIBE) &&
           meta_acl_names_client(&acl, admin) && kw_acl_host_covers(acl.host, admin->host);
}

enum meta_restore_setting meta_restore_judge(const struct meta_image *image,
                                             const Kc__Record *record,
                                             const struct meta_acl_client *admin)
{
    if (!is_valid(record))
        return META_SETTING_INVALID;
    if (is_present(image, record))
        return META_SETTING_PRESENT;
    return locks_out(record, admin) ? META_SETTING_LOCKS_OUT : META_SETTING_NEW;
}

bool meta_restore_needs_grant(const struct meta_image *image, Kc__Record *const *records,
                              size_t count, const struct meta_acl_client *admin)
{
    struct meta_image *next = NULL;
    for (size_t i = 0; admin != NULL && i < count; i++) {
        if (!is_cluster_acl(records[i]) ||
            meta_restore_judge(image, records[i], admin) != META_SETTING_NEW)
            continue;
        if (next == NULL) {
            next = meta_image_new();
            meta_acls_copy(&next->acls, &image->acls);
        }
        (void)meta_acls_apply(&next->acls, records[i]->acl);
    }
    bool needs =
        next != NULL &&
        !meta_acl_decide(next, admin, KW_ACL_ALTER, KW_ACL_CLUSTER, KW_ACL_CLUSTER_NAME).allowed;
    (void)meta_image_free(next);
    return needs;
}

/* ---- adding ---- */

static void add_record(struct meta_restore_command *k, const Kc__Record *r, size_t *added)
{
    const struct meta_image *image = k->c->image;
    if (r->kind_case == KC__RECORD__KIND_ACL) {
        struct kw_acl acl = acl_of(r->acl);
        struct meta_verdict v = meta_change_mirrored_acl(k->c, k->arena, k->result, 0, &acl, false);
        if (v.error != KW_NONE)
            meta_restore_omit(k, kb_arena_printf(k->arena, "An ACL of %s on %s is left out. %s",
                                                 r->acl->principal, r->acl->resource_name,
                                                 meta_text(k->arena, v.message)));
    } else if (r->kind_case == KC__RECORD__KIND_SCRAM
                   ? meta_scram_count(image) + *added < META_SCRAM_CREDENTIALS_MAX
                   : meta_quotas_count(image) + *added < META_QUOTAS_MAX) {
        meta_records_add(&k->result->records, r);
        (*added)++;
    } else {
        meta_restore_omit(k, "A user or a quota is left out, because the cluster has too many.");
    }
}

/* items has room for all configs, and a resource's configs follow each other. */
static void collect_config(struct kw_incremental_alter_configs_request *q,
                           struct kw_incremental_alter_configs_request_config *item,
                           const Kc__ConfigRecord *r)
{
    struct kw_incremental_alter_configs_request_resource *last =
        q->resources_count > 0 ? &q->resources[q->resources_count - 1] : NULL;
    *item = (struct kw_incremental_alter_configs_request_config){kw_str_of(r->name), OPERATION_SET,
                                                                 kw_str_of(r->value)};
    if (last != NULL && last->resource_type == r->resource_type &&
        kw_str_is(last->resource_name, r->resource_name))
        last->configs_count++;
    else
        q->resources[q->resources_count++] = (struct kw_incremental_alter_configs_request_resource){
            (int8_t)r->resource_type, kw_str_of(r->resource_name), item, 1};
}

static void add_configs(struct meta_restore_command *k,
                        const struct kw_incremental_alter_configs_request *q)
{
    struct kw_incremental_alter_configs_response response;
    if (q->resources_count == 0 ||
        meta_controller_incremental_alter_configs(k->c, q, k->arena, k->result, &response) < 0)
        return;
    for (int32_t i = 0; i < response.responses_count; i++) {
        const struct kw_incremental_alter_configs_response_topic *r = &response.responses[i];
        bool named = r->resource_type != META_RESOURCE_BROKER;
        const char *kind = r->resource_type == META_RESOURCE_GROUP ? "group " : "subscription ";
        if (r->error_code != KW_NONE)
            meta_restore_omit(k, kb_arena_printf(k->arena, "The configs of %s%s are left out: %.*s",
                                                 named ? kind : "the brokers",
                                                 named ? r->resource_name.data : "",
                                                 r->error_message.size, r->error_message.data));
    }
}

void meta_restore_add_settings(struct meta_restore_command *k, Kc__Record *const *records,
                               size_t count)
{
    struct kw_incremental_alter_configs_request configs = {0};
    struct kw_incremental_alter_configs_request_config *item =
        kb_arena_new_array(k->arena, struct kw_incremental_alter_configs_request_config, count);
    size_t added = 0;
    configs.resources =
        kb_arena_new_array(k->arena, struct kw_incremental_alter_configs_request_resource, count);
    for (size_t i = 0; i < count && !k->arena->failed; i++) {
        enum meta_restore_setting verdict = meta_restore_judge(k->c->image, records[i], NULL);
        if (verdict == META_SETTING_INVALID)
            meta_restore_omit(k, "A user, ACL, quota or config in the backup is invalid.");
        else if (verdict == META_SETTING_NEW && records[i]->kind_case == KC__RECORD__KIND_CONFIG)
            collect_config(&configs, item++, records[i]->config);
        else if (verdict == META_SETTING_NEW)
            add_record(k, records[i], &added);
    }
    if (!k->arena->failed)
        add_configs(k, &configs);
}
