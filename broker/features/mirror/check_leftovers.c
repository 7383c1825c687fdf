/* What a mirror would leave behind: groups that are used here, group configs and quotas. */
#include "broker/features/mirror/check_private.h"
#include "broker/features/mirror/sync_private.h"

enum { GROUPS_PER_STEP = 200, DYNAMIC_GROUP_CONFIG = 8, ENTITY_PARTS_MAX = 3 };

static void find_group(struct mirror_check *c, const char *text, struct kw_str id)
{
    bool may_name = c->caller.may_describe(c->caller.arg, KW_ACL_GROUP, id);
    check_name(c, "groups", text, "group", may_name ? id : kw_str_null());
}

static void on_probed(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    struct mirror_check *c = (struct mirror_check *)t;
    const Kvorum__MirrorPeerRequest *q = arg;
    for (size_t i = 0; i < q->n_groups; i++) {
        enum kw_error error = import_group_error(r, i, q->n_groups);
        if (error == KW_NON_EMPTY_GROUP)
            find_group(c,
                       "it has had members or commits here, so it gets no offsets. Delete it here "
                       "with kvorum group rm, or leave it out with --exclude-groups",
                       import_str_of(&q->groups[i]->name));
        else if (error != KW_NONE)
            check_find(c, false, "incomplete",
                       "not every coordinator here has reported which groups are in use", NULL);
    }
}

static void probe(struct node_task *t, const struct sync_group *groups, size_t count)
{
    for (size_t i = 0; i < count;) {
        Kvorum__MirrorPeerRequest *q = kb_arena_new(&t->scratch, Kvorum__MirrorPeerRequest);
        kvorum__mirror_peer_request__init(q);
        KC_SET(q, probe, true);
        for (int32_t shard = groups[i].shard; i < count && groups[i].shard == shard; i++)
            import_add_group(q, &t->scratch, groups[i].id, groups[i].share);
        import_send_groups(t, q, on_probed, q);
    }
}

static void on_group_configs(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct mirror_check *c = arg;
    const struct kw_describe_configs_response *r = response->message;
    c->has_group_configs = check_was_told(c, "group configs", response, KW_NONE);
    for (int32_t i = 0; r != NULL && i < r->results_count; i++) {
        const struct kw_describe_configs_response_result *from = &r->results[i];
        bool has_own = false;
        for (int32_t k = 0; k < from->configs_count; k++)
            has_own |= from->configs[k].config_source == DYNAMIC_GROUP_CONFIG;
        if (from->error_code == KW_GROUP_AUTHORIZATION_FAILED)
            check_find(c, false, "incomplete",
                       "group configs are not copied. To list them, grant DescribeConfigs on the "
                       "source's groups",
                       NULL);
        else if (check_was_told(c, "group configs", response, from->error_code) && has_own)
            find_group(c, "its configs are not copied. Use: kvorum config set group",
                       from->resource_name);
    }
}

static void read_group_configs(struct mirror_check *c, const struct sync_group *groups,
                               size_t count)
{
    struct node_task *t = &c->task;
    struct kw_describe_configs_request *q = kb_arena_new(&t->scratch,
                                                         struct kw_describe_configs_request);
    for (size_t i = 0; i < count; i++)
        *NODE_PUSH(&t->scratch, q->resources, q->resources_count) =
            (struct kw_describe_configs_request_resource){.resource_type = META_RESOURCE_GROUP,
                                                          .resource_name = groups[i].id,
                                                          .configuration_keys_count = -1};
    sync_ask_source(t, &c->survey.client,
                    (struct sync_request){SYNC_ANY_BROKER, KW_API_DESCRIBE_CONFIGS, 1, 4, q},
                    on_group_configs, c);
}

bool check_next_groups(struct mirror_check *c)
{
    struct node *n = c->task.node;
    bool probes = meta_image_topic(n->image, META_OFFSETS_TOPIC) != NULL;
    if (c->next_group == c->survey.groups_count)
        return false;
    if (c->next_group == 0 && probes)
        sync_sort_groups(n, &c->survey);
    const struct sync_group *groups = &c->survey.groups[c->next_group];
    size_t count = c->survey.groups_count - c->next_group;
    count = count < GROUPS_PER_STEP ? count : GROUPS_PER_STEP;
    c->next_group += count;
    if (probes)
        probe(&c->task, groups, count);
    if (c->has_group_configs)
        read_group_configs(c, groups, count);
    return true;
}

static void on_quotas(struct node_task *t, void *arg, struct mirror_response *response)
{
    const struct kw_describe_client_quotas_response *r = response->message;
    int16_t error = r != NULL ? r->error_code : (int16_t)KW_NONE;
    if (error == KW_CLUSTER_AUTHORIZATION_FAILED) {
        check_find(arg, false, "incomplete",
                   "quotas are not copied. To list them, grant DescribeConfigs on the source's "
                   "cluster",
                   NULL);
        return;
    }
    if (response->result == MIRROR_UNSUPPORTED || !check_was_told(arg, "quotas", response, error))
        return;
    for (int32_t i = 0; r != NULL && i < r->entries_count; i++) {
        const char *text = "";
        for (int32_t k = 0; k < r->entries[i].entity_count && k < ENTITY_PARTS_MAX; k++) {
            const struct kw_describe_client_quotas_response_entity *e = &r->entries[i].entity[k];
            struct kw_str name = e->entity_name.data != NULL ? e->entity_name : KW_STR("<default>");
            text = kb_arena_printf(&t->scratch, "%s%s%.*s=%.*s", text, k > 0 ? " " : "",
                                   e->entity_type.size, e->entity_type.data, name.size, name.data);
        }
        check_name(arg, "quotas", "it is not copied. Use: kvorum quota set", "quota",
                   kw_str_of(text));
    }
}

void check_quotas(struct mirror_check *c)
{
    static const struct kw_describe_client_quotas_request all = {0};
    sync_ask_source(
        &c->task, &c->survey.client,
        (struct sync_request){SYNC_ANY_BROKER, KW_API_DESCRIBE_CLIENT_QUOTAS, 0, 1, &all},
        on_quotas, c);
}
