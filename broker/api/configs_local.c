/* What only the addressed broker can do for IncrementalAlterConfigs: change its log levels, which
 * are not stored and need no quorum, and recognize the paths of its log directories. */
#include <stdio.h>

#include "broker/api/access/access.h"
#include "broker/api/configs.h"
#include "broker/api/log_dirs.h"
#include "broker/api/stores.h"
#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/loggers.h"

enum { OP_SET = 0, OP_DELETE = 1, OP_APPEND = 2 };

struct outcome {
    enum kw_error error;
    const char *message;
};

bool api_is_own_id(const struct node *n, struct kw_str name)
{
    char own[16];
    (void)snprintf(own, sizeof(own), "%d", n->config.node_id);
    return kw_str_is(name, own);
}

static struct outcome change_level(struct node_request *rq,
                                   const struct kw_incremental_alter_configs_request_config *c,
                                   bool apply)
{
    bool set = c->config_operation == OP_SET;
    const char *name = api_text(rq, c->name);
    const char *level = set ? api_text(rq, c->value) : NULL;
    int logger = name != NULL ? kb_logger_find(name) : -1;
    if (level == NULL && c->config_operation != OP_DELETE)
        return (struct outcome){KW_INVALID_REQUEST, "a log level can only be set or deleted"};
    if (logger < 0)
        return (struct outcome){
            KW_INVALID_CONFIG,
            "unknown logger: use root, or a name from kvorum config get logger ID"};
    if (set && !kb_logger_level_valid(level))
        return (struct outcome){KW_INVALID_CONFIG,
                                "the level must be TRACE, DEBUG, INFO, WARN, ERROR or FATAL"};
    if (!set && logger == KB_LOGGER_ROOT)
        return (struct outcome){KW_INVALID_REQUEST,
                                "the root logger needs a level: set it instead"};
    if (apply) {
        node_audit(rq, "set_log_level", "logger=%s value=%s", name, set ? level : "inherited");
        kb_logger_set_level((size_t)logger, level);
    }
    return (struct outcome){KW_NONE, NULL};
}

static struct outcome change_levels(struct node_request *rq,
                                    const struct kw_incremental_alter_configs_request_resource *r,
                                    bool validate_only)
{
    struct outcome o = {KW_NONE, NULL};
    if (!node_authorize_cluster(rq, KW_ACL_ALTER_CONFIGS))
        return (struct outcome){KW_CLUSTER_AUTHORIZATION_FAILED,
                                kw_error_message(KW_CLUSTER_AUTHORIZATION_FAILED)};
    if (!api_is_own_id(rq->node, r->resource_name))
        return (struct outcome){KW_INVALID_REQUEST,
                                "send the log levels of a broker to that broker"};
    if ((size_t)r->configs_count > kb_loggers_count())
        return (struct outcome){KW_INVALID_REQUEST, "the request names more loggers than exist"};
    for (int32_t i = 0; i < r->configs_count && o.error == KW_NONE; i++)
        o = change_level(rq, &r->configs[i], false);
    for (int32_t i = 0; i < r->configs_count && o.error == KW_NONE && !validate_only; i++)
        o = change_level(rq, &r->configs[i], true);
    return o;
}

/* The controller compares absolute paths, unless the broker has only one directory. */
static bool can_be_cordoned(struct node *n, struct kw_str path)
{
    while (path.size > 0 && path.data[0] == ' ')
        path = (struct kw_str){path.data + 1, path.size - 1};
    while (path.size > 0 && path.data[path.size - 1] == ' ')
        path.size--;
    const struct node_dir *d = api_log_dir_named(n, path);
    if (d == NULL)
        return path.size == 0 || kw_str_is(path, "*");
    return meta_path_equal(path.data, (size_t)path.size, d->absolute_path) ||
           (n->dirs_count == 1 && path.data[0] != '/');
}

static bool names_unknown_directory(struct node *n, struct kw_str list)
{
    for (int32_t start = 0, end = 0; start < list.size; start = ++end) {
        while (end < list.size && list.data[end] != ',')
            end++;
        if (!can_be_cordoned(n, (struct kw_str){list.data + start, end - start}))
            return true;
    }
    return false;
}

static bool cordons_unknown_directory(struct node *n,
                                      const struct kw_incremental_alter_configs_request_resource *r)
{
    if (r->resource_type != META_RESOURCE_BROKER || !api_is_own_id(n, r->resource_name))
        return false;
    for (int32_t i = 0; i < r->configs_count; i++) {
        const struct kw_incremental_alter_configs_request_config *c = &r->configs[i];
        if (kw_str_is(c->name, META_CORDONED_LOG_DIRS) &&
            (c->config_operation == OP_SET || c->config_operation == OP_APPEND))
            return names_unknown_directory(n, c->value);
    }
    return false;
}

bool api_alter_configs_locally(struct node_request *rq)
{
    const struct kw_incremental_alter_configs_request *req = rq->message;
    struct outcome o = {KW_INVALID_REQUEST, META_CORDONED_LOG_DIRS
                        " must be * or absolute paths of the broker's log.dirs"};
    bool local = false;
    /* Clients send each broker's resource in a request of its own. */
    if (req->resources_count == 1) {
        local = req->resources->resource_type == META_RESOURCE_LOGGER;
        if (local)
            o = change_levels(rq, req->resources, req->validate_only);
        else
            local = cordons_unknown_directory(rq->node, req->resources) &&
                    node_allows_cluster(rq, KW_ACL_ALTER_CONFIGS);
    }
    if (local)
        api_admin_fail(rq, (int)o.error, o.message);
    return local || api_check_stores(rq);
}
