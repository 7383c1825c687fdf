#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/mirror/sim_mirror_private.h"
#include "tests/sim/recovery/sim_trash_check.h"

enum { RETRY_MS = 100 };

const struct meta_image *sim_mirror_image(const struct sim_mirror_side *side)
{
    return sim_trash_newest_image(side->cluster);
}

const char *sim_mirror_topic_name(uint32_t partition)
{
    uint32_t topic = 0;
    int32_t index = 0;
    sim_topics_split(&sim_mirror_topics, partition, &topic, &index);
    return sim_mirror_topics.topic[topic].name;
}

const struct meta_partition *sim_mirror_partition(const struct meta_image *image,
                                                  uint32_t partition)
{
    const char *name = sim_mirror_topic_name(partition);
    const struct meta_topic *t = image != NULL ? meta_image_topic(image, name) : NULL;
    return t != NULL ? meta_topic_partition(t, partition == SIM_MIRROR_ADDED) : NULL;
}

struct sim_copy *sim_mirror_copy_now(const struct sim_mirror *m, uint32_t partition)
{
    const struct meta_partition *p = sim_mirror_partition(sim_mirror_image(&m->target), partition);
    return p != NULL ? sim_mirror_find_copy(m->check, partition, &p->topic->id) : NULL;
}

void sim_mirror_actor_init(struct sim_mirror_actor *a, struct sim_mirror *m,
                           struct sim_mirror_side *side)
{
    static const int16_t versions[][2] = {
        {KW_API_FETCH, 13},           {KW_API_PRODUCE, 13},
        {KW_API_OFFSET_COMMIT, 10},   {KW_API_OFFSET_FETCH, 10},
        {KW_API_END_TXN, 5},          {KW_API_INIT_PRODUCER_ID, 5},
        {KW_API_FIND_COORDINATOR, 3}, {KW_API_DELETE_TOPICS, 6},
        {KW_API_ELECT_LEADERS, 2},    {KW_API_ADD_PARTITIONS_TO_TXN, 3}};
    *a = (struct sim_mirror_actor){
        .mirror = m, .side = side, .client = sim_client_new(side->env, &side->client)};
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++)
        sim_client_set_version(a->client, versions[i][0], versions[i][1]);
}

bool sim_mirror_actor_is_due(const struct sim_mirror_actor *a)
{
    return !a->asking && sim_mirror_now_ms(a->mirror) >= a->next_ms;
}

static void on_response(void *arg, const void *response)
{
    sim_mirror_actor_rest(arg, response != NULL, RETRY_MS);
}

void sim_mirror_actor_call(struct sim_mirror_actor *a, int32_t broker, int16_t api_key,
                           const void *request, sim_answer_fn *fn)
{
    a->asking = true;
    sim_client_call(a->client, broker, api_key, request, fn != NULL ? fn : on_response, a);
}

void sim_mirror_actor_rest(struct sim_mirror_actor *a, bool succeeded, uint64_t most_ms)
{
    a->asking = false;
    a->next_ms = sim_mirror_now_ms(a->mirror) + sim_mirror_draw(a->mirror, 0, most_ms);
    if (succeeded)
        return;
    a->next_ms += RETRY_MS / 2;
    sim_client_refresh(a->client); /* the client may not know the broker's address */
}

int32_t sim_mirror_actor_coordinator(struct sim_mirror_actor *a, bool transactions)
{
    const struct meta_image *image = sim_mirror_image(a->side);
    struct kw_find_coordinator_request rq = {.key = KW_STR("any"), .key_type = transactions};
    if (image == NULL)
        return -1;
    const struct meta_topic *t = meta_image_topic(image, transactions ? "__transaction_state"
                                                                      : META_OFFSETS_TOPIC);
    if (t == NULL)
        sim_mirror_actor_call(a, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &rq, NULL);
    return t != NULL ? t->partitions[0]->leader : -1;
}

void sim_mirror_actor_probe(struct sim_mirror_actor *a, uint64_t ticks)
{
    const struct sim_heal_check *heal = sim_cluster_heal(a->side->cluster);
    char value[24];
    if (heal->healed_us == 0 || heal->quorum_us != 0 || !sim_mirror_actor_is_due(a))
        return;
    (void)snprintf(value, sizeof(value), "%" PRIu64, 45000 + ticks % 15000);
    struct kw_incremental_alter_configs_request_config config = {
        .name = KW_STR("consumer.session.timeout.ms"), .value = kw_str_of(value)};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = META_RESOURCE_GROUP,
        .resource_name = KW_STR("probe"),
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    sim_mirror_actor_call(a, SIM_ANY_BROKER, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, NULL);
}

bool sim_mirror_side_is_whole(const struct sim_mirror_side *side)
{
    const struct sim_cluster *c = side->cluster;
    bool whole = sim_cluster_heal(c)->quorum_us != 0 && sim_cluster_heal(c)->was_whole;
    for (uint32_t n = 0; n < SIM_MIRROR_NODES; n++)
        whole = whole && sim_cluster_is_member(c, n) && sim_cluster_disks_work(c, n);
    return whole;
}
