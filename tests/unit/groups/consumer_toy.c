#include "tests/unit/groups/consumer_toy.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/assert.h"

enum { MASK_TOPICS = 4, MASK_BITS = 16 };

static struct kb_uuid topic_id(size_t topic)
{
    struct kb_uuid id = {.bytes[15] = 1};
    kb_put_be32(id.bytes, (uint32_t)topic);
    return id;
}

static bool find_topic(void *arg, struct kw_str *name, struct kb_uuid *id, int32_t *ret_partitions)
{
    const struct world *w = arg;
    size_t topic = name->data != NULL ? 0 : kb_get_be32(id->bytes);
    for (int32_t i = 1; name->data != NULL && i < name->size; i++)
        topic = topic * 10 + (size_t)(name->data[i] - '0');
    if (topic >= w->topics_count || w->partitions[topic] == 0)
        return false;
    *name = kw_str_of(w->names[topic]);
    *id = topic_id(topic);
    *ret_partitions = w->partitions[topic];
    return true;
}

static struct kw_str topic_at(void *arg, size_t index)
{
    const struct world *w = arg;
    return kw_str_of(index < w->topics_count ? w->names[index] : NULL);
}

static const char *find_config(void *arg, struct kw_str group_id, const char *name)
{
    const struct world *w = arg;
    return w->config_name != NULL && strcmp(name, w->config_name) == 0 ? w->config_value : NULL;
}

struct world *world_new(void)
{
    struct world *w = kb_new(struct world);
    for (int i = 0; i < WORLD_TOPICS_MAX; i++)
        (void)snprintf(w->names[i], sizeof(w->names[i]), "t%04d", i);
    kb_arena_init(&w->arena, SIZE_MAX / 2);
    w->caller = (struct consumer_caller){
        .version = 1, .client_id = KW_STR("client"), .client_host = KW_STR("/host")};
    toy_init(&w->toy);
    w->toy.options.topic = find_topic;
    w->toy.options.topic_at = topic_at;
    w->toy.options.config = find_config;
    w->toy.options.topic_arg = w;
    toy_take_over(&w->toy);
    world_set_topic(w, 0, 4);
    return w;
}

void world_free(struct world *w)
{
    toy_judge(&w->toy);
    toy_compact(&w->toy);
    toy_judge(&w->toy);
    toy_release(&w->toy);
    kb_arena_release(&w->arena);
    (void)kb_free(w);
}

void world_set_topic(struct world *w, size_t topic, int32_t partitions)
{
    w->partitions[topic] = partitions;
    if (topic >= w->topics_count)
        w->topics_count = topic + 1;
    group_shard_metadata_changed(w->toy.shard);
}

struct kw_consumer_group_describe_response_group world_describe(struct world *w)
{
    struct kw_consumer_group_describe_response_group g;
    int r = consumer_describe(w->toy.shard, KW_STR("g"), &w->arena, &g);
    KB_ASSERT(r == 0);
    return g;
}

const char *world_state(struct world *w)
{
    struct kw_list_groups_response_group *groups = NULL;
    int32_t count = 0;
    int r = group_shard_list(w->toy.shard, &(struct kw_list_groups_request){0}, &w->arena, &groups,
                             &count);
    KB_ASSERT(r == 0);
    return count > 0 ? kb_arena_printf(&w->arena, "%s %s", groups->group_type.data,
                                       groups->group_state.data)
                     : "none";
}

static int32_t *indexes_of(struct world *w, uint64_t mask, int32_t *count)
{
    int32_t *indexes = kb_arena_new_array(&w->arena, int32_t, MASK_BITS);
    for (int32_t p = 0; p < MASK_BITS; p++) {
        if ((mask >> p & 1) != 0)
            indexes[(*count)++] = p;
    }
    return indexes;
}

static uint64_t mask_of(uint32_t topic, const int32_t *indexes, int32_t count)
{
    uint64_t mask = 0;
    for (int32_t i = 0; topic < MASK_TOPICS && i < count && indexes[i] < MASK_BITS; i++)
        mask |= UINT64_C(1) << (topic * MASK_BITS + (uint32_t)indexes[i]);
    return mask;
}

struct kw_consumer_group_heartbeat_request member_request(struct world *w, const struct member *m)
{
    unsigned topics = m->topics == 0 && m->pattern == NULL ? 1 : m->topics;
    struct kw_consumer_group_heartbeat_request req = {
        .group_id = KW_STR("g"),
        .member_id = kw_str_of(m->id),
        .member_epoch = m->epoch,
        .instance_id = kw_str_of(m->instance),
        .rebalance_timeout_ms = 20000,
        .subscribed_topic_regex = kw_str_of(m->pattern),
        .server_assignor = kw_str_of(m->assignor)};
    req.subscribed_topic_names = kb_arena_new_array(&w->arena, struct kw_str, MASK_TOPICS);
    req.topic_partitions = kb_arena_calloc(&w->arena, MASK_TOPICS, sizeof(*req.topic_partitions));
    for (size_t t = 0; t < MASK_TOPICS; t++) {
        struct kw_consumer_group_heartbeat_request_topic_partition *owned =
            &req.topic_partitions[req.topic_partitions_count];
        if ((topics >> t & 1) != 0)
            req.subscribed_topic_names[req.subscribed_topic_names_count++] = kw_str_of(w->names[t]);
        owned->topic_id = topic_id(t);
        owned->partitions = indexes_of(w, m->owned >> t * MASK_BITS, &owned->partitions_count);
        req.topic_partitions_count += owned->partitions_count > 0;
    }
    return req;
}

enum kw_error member_send(struct world *w, struct member *m,
                          const struct kw_consumer_group_heartbeat_request *req)
{
    struct coord_effects fx;
    coord_effects_init(&fx);
    consumer_heartbeat(w->toy.shard, toy_now(&w->toy), &w->caller, req, &w->arena, &w->last, &fx);
    toy_run(&w->toy, &fx);
    if (w->last.error_code == KW_NONE)
        m->epoch = w->last.member_epoch;
    if (w->last.assignment != NULL)
        m->assigned = 0;
    for (int32_t i = 0;
         w->last.assignment != NULL && i < w->last.assignment->topic_partitions_count; i++) {
        const struct kw_consumer_group_heartbeat_response_topic_partition *t =
            &w->last.assignment->topic_partitions[i];
        m->assigned |= mask_of(kb_get_be32(t->topic_id.bytes), t->partitions, t->partitions_count);
    }
    return (enum kw_error)w->last.error_code;
}

enum kw_error member_beat_at(struct world *w, struct member *m, int32_t epoch)
{
    struct kw_consumer_group_heartbeat_request req = member_request(w, m);
    req.member_epoch = epoch;
    return member_send(w, m, &req);
}

enum kw_error member_beat(struct world *w, struct member *m)
{
    return member_beat_at(w, m, m->epoch);
}

void members_settle(struct world *w, struct member *members, size_t count)
{
    /* Join, revoke, acknowledge, receive, acknowledge. */
    for (size_t i = 0; i < 5 * count; i++) {
        struct member *m = &members[i % count];
        enum kw_error error = member_beat(w, m);
        KB_ASSERT(error == KW_NONE);
        m->owned = m->assigned;
    }
    KB_ASSERT(strcmp(world_state(w), "consumer Stable") == 0);
}

enum kw_error member_commit(struct world *w, const struct member *m, int32_t epoch,
                            int32_t partition, int version)
{
    struct kw_offset_commit_request_partition p = {.partition_index = partition,
                                                   .committed_offset = 7};
    struct kw_offset_commit_request_topic t = {.name = kw_str_of(w->names[0]),
                                               .topic_id = topic_id(0),
                                               .partitions = &p,
                                               .partitions_count = 1};
    struct kw_offset_commit_request req = {.group_id = KW_STR("g"),
                                           .member_id = kw_str_of(m->id),
                                           .generation_id_or_member_epoch = epoch,
                                           .topics = &t,
                                           .topics_count = 1};
    struct kw_offset_commit_response resp;
    struct coord_effects fx;
    coord_effects_init(&fx);
    int r = version < 0
                ? group_shard_commit_txn(w->toy.shard, toy_now(&w->toy), (int16_t)-version,
                                         (struct coord_producer){1, 0}, &req, &w->arena, &resp, &fx)
                : group_shard_commit(w->toy.shard, toy_now(&w->toy), (int16_t)version, &req,
                                     &w->arena, &resp, &fx);
    KB_ASSERT(r == 0);
    toy_run(&w->toy, &fx);
    group_shard_replay_marker(w->toy.shard, 1, true);
    return (enum kw_error)resp.topics->partitions->error_code;
}

/* ---- the classic protocol ---- */

static struct kw_bytes written(struct world *w, struct kw_writer *writer, struct kb_chain *chain)
{
    int r = kw_writer_finish(writer);
    KB_ASSERT(r == 0);
    KB_ASSERT(chain->count == 1);
    struct kw_bytes bytes =
        kw_bytes_of(kb_arena_memdup(&w->arena, chain->slices->block->data + chain->slices->position,
                                    chain->size),
                    chain->size);
    kb_chain_release(chain);
    return bytes;
}

static struct toy_client *client_of(struct world *w, const struct member *m)
{
    struct toy_client *c = toy_client(&w->toy, "classic");
    (void)snprintf(c->member, sizeof(c->member), "%s", m->id);
    (void)snprintf(c->instance, sizeof(c->instance), "%s", m->instance != NULL ? m->instance : "");
    c->generation = m->epoch;
    return c;
}

static struct group_caller caller_of(struct world *w, struct toy_client *c)
{
    c->waiting = ++w->toy.token;
    return (struct group_caller){c->waiting, 5, w->caller.client_id, w->caller.client_host};
}

enum kw_error classic_join(struct world *w, struct member *m)
{
    struct kw_consumer_protocol_subscription_owned_partition owned = {
        .topic = kw_str_of(w->names[0])};
    struct kw_consumer_protocol_subscription s = {.topics = &owned.topic,
                                                  .topics_count = 1,
                                                  .owned_partitions = &owned,
                                                  .owned_partitions_count = 1};
    struct toy_client *c = client_of(w, m);
    struct kb_chain chain = {0};
    struct kw_writer writer;
    owned.partitions = indexes_of(w, m->owned, &owned.partitions_count);
    kw_writer_init(&writer, &chain);
    kw_put_int16(&writer, 3);
    kw_consumer_protocol_subscription_write(&writer, 3, &s);
    struct kw_join_group_request_protocol protocol = {
        kw_str_of(m->assignor != NULL ? m->assignor : "range"), written(w, &writer, &chain)};
    do {
        struct kw_join_group_request req = {.group_id = KW_STR("g"),
                                            .member_id = kw_str_of(c->member),
                                            .group_instance_id = kw_str_of(m->instance),
                                            .session_timeout_ms = 30000,
                                            .rebalance_timeout_ms = 20000,
                                            .protocol_type = KW_STR("consumer"),
                                            .protocols = &protocol,
                                            .protocols_count = 1};
        struct group_caller caller = caller_of(w, c);
        struct coord_effects fx;
        coord_effects_init(&fx);
        group_shard_join(w->toy.shard, toy_now(&w->toy), &caller, &req, &fx);
        toy_run(&w->toy, &fx);
        while (c->waiting != 0)
            toy_wait(&w->toy, 100);
    } while (c->error == KW_MEMBER_ID_REQUIRED);
    (void)snprintf(m->id, sizeof(m->id), "%.79s", c->member);
    m->epoch = c->generation;
    return c->error;
}

enum kw_error classic_sync(struct world *w, struct member *m, const char *user_data)
{
    struct kw_consumer_protocol_assignment_assigned_partition t = {.topic = kw_str_of(w->names[0])};
    struct kw_consumer_protocol_assignment a = {&t, 1, kw_bytes_of(user_data, strlen(user_data))};
    struct toy_client *c = client_of(w, m);
    struct group_caller caller = caller_of(w, c);
    struct kb_chain chain = {0};
    struct kw_writer writer;
    struct kw_reader rd;
    struct coord_effects fx;
    t.partitions = indexes_of(w, m->assigned, &t.partitions_count);
    kw_writer_init(&writer, &chain);
    kw_put_int16(&writer, 0);
    kw_consumer_protocol_assignment_write(&writer, 0, &a);
    struct kw_sync_group_request_assignment own = {kw_str_of(m->id), written(w, &writer, &chain)};
    struct kw_sync_group_request req = {.group_id = KW_STR("g"),
                                        .member_id = own.member_id,
                                        .generation_id = m->epoch,
                                        .assignments = &own,
                                        .assignments_count = 1};
    coord_effects_init(&fx);
    group_shard_sync(w->toy.shard, toy_now(&w->toy), &caller, &req, &fx);
    toy_run(&w->toy, &fx);
    if (c->error != KW_NONE)
        return c->error;
    kw_reader_init(&rd, c->assignment + 2, sizeof(c->assignment) - 2);
    int r = kw_consumer_protocol_assignment_read(&rd, 0, &w->arena, &a);
    KB_ASSERT(r == 0);
    m->assigned = a.assigned_partitions_count > 0 ? mask_of(0, a.assigned_partitions->partitions,
                                                            a.assigned_partitions->partitions_count)
                                                  : 0;
    m->owned = m->assigned;
    return KW_NONE;
}

enum kw_error classic_beat(struct world *w, const struct member *m)
{
    return toy_heartbeat(&w->toy, client_of(w, m));
}

enum kw_error classic_leave(struct world *w, const struct member *m)
{
    return toy_leave(&w->toy, client_of(w, m));
}
