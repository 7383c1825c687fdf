#include "broker/admin/report/group_types.h"

#include <errno.h>

/* The consumer protocol's assignment; others' bytes are their own business. */
static void take_assignment(struct cli_group *g, struct kb_arena *arena,
                            const struct kw_describe_groups_response_member *m)
{
    struct kw_consumer_protocol_assignment a;
    struct kw_reader rd;
    kw_reader_init(&rd, m->member_assignment.data, (size_t)m->member_assignment.size);
    int16_t version = kw_get_int16(&rd);
    if (!kw_reader_ok(&rd) || version < 0)
        return;
    if (version > 3)
        version = 3;
    kw_consumer_protocol_assignment_init(&a);
    if (kw_consumer_protocol_assignment_read(&rd, version, arena, &a) < 0)
        return;
    for (int32_t i = 0; i < a.assigned_partitions_count; i++)
        cli_group_assign(g, m, a.assigned_partitions[i].topic, a.assigned_partitions[i].partitions,
                         a.assigned_partitions[i].partitions_count);
}

int cli_classic_group_take(struct kb_arena *arena, struct cli_group *g,
                           const struct kw_describe_groups_response_group *from)
{
    g->rebalance_reason = from->rebalance_reason;
    g->rebalance_wall_ms = from->rebalance_time_ms;
    if (from->error_code == KW_GROUP_ID_NOT_FOUND || kw_str_is(from->group_state, "Dead"))
        return 0;
    if (from->error_code != KW_NONE)
        return from->error_code;
    g->about = from;
    for (int32_t i = 0; kw_str_is(from->protocol_type, "consumer") && i < from->members_count; i++)
        take_assignment(g, arena, &from->members[i]);
    return 0;
}

/* A cluster with a lower feature level has no group of the type. */
static int unless_absent(int result)
{
    return result == KW_UNSUPPORTED_VERSION || result == KW_GROUP_ID_NOT_FOUND ? 0 : result;
}

/* Returns the members to fill, or NULL if the arena is full. */
static struct kw_describe_groups_response_member *
set_about(struct kb_arena *arena, struct cli_group *g, enum cli_group_type type,
          struct kw_str state, struct kw_str assignor, int32_t count)
{
    struct kw_describe_groups_response_group *about =
        kb_arena_new(arena, struct kw_describe_groups_response_group);
    struct kw_describe_groups_response_member *members =
        kb_arena_new_array(arena, struct kw_describe_groups_response_member, (size_t)count + 1);
    if (about == NULL || members == NULL)
        return NULL;
    g->type = type;
    g->about = about;
    kw_describe_groups_response_group_init(about);
    about->group_state = state;
    about->protocol_type = kw_str_of(cli_group_type_name(g));
    about->protocol_data = assignor;
    about->members = members;
    about->members_count = count;
    return members;
}

int cli_consumer_group_take(struct kb_arena *arena, struct cli_group *g,
                            const struct kw_consumer_group_describe_response_group *from)
{
    if (from->error_code != KW_NONE)
        return unless_absent(from->error_code);
    struct kw_describe_groups_response_member *to = set_about(
        arena, g, CLI_GROUP_CONSUMER, from->group_state, from->assignor_name, from->members_count);
    if (to == NULL)
        return -ENOMEM;
    g->consumer = from;
    for (int32_t i = 0; i < from->members_count; i++) {
        const struct kw_consumer_group_describe_response_member *m = &from->members[i];
        to[i] = (struct kw_describe_groups_response_member){.member_id = m->member_id,
                                                            .group_instance_id = m->instance_id,
                                                            .client_id = m->client_id,
                                                            .client_host = m->client_host};
        for (int32_t k = 0; k < m->assignment.topic_partitions_count; k++) {
            const struct kw_consumer_group_describe_response_topic_partition *t =
                &m->assignment.topic_partitions[k];
            cli_group_assign(g, &to[i], t->topic_name, t->partitions, t->partitions_count);
        }
    }
    return 0;
}

int cli_share_group_take(struct kb_arena *arena, struct cli_group *g,
                         const struct kw_share_group_describe_response_group *from)
{
    if (from->error_code != KW_NONE)
        return unless_absent(from->error_code);
    struct kw_describe_groups_response_member *to = set_about(
        arena, g, CLI_GROUP_SHARE, from->group_state, from->assignor_name, from->members_count);
    if (to == NULL)
        return -ENOMEM;
    for (int32_t i = 0; i < from->members_count; i++) {
        const struct kw_share_group_describe_response_member *m = &from->members[i];
        to[i] = (struct kw_describe_groups_response_member){.member_id = m->member_id,
                                                            .group_instance_id = kw_str_null(),
                                                            .client_id = m->client_id,
                                                            .client_host = m->client_host};
        for (int32_t k = 0; k < m->assignment.topic_partitions_count; k++) {
            const struct kw_share_group_describe_response_topic_partition *t =
                &m->assignment.topic_partitions[k];
            cli_group_assign(g, NULL, t->topic_name, t->partitions, t->partitions_count);
        }
    }
    return 0;
}

/* A task reads one partition of each input that has so many. */
static void assign_input(const struct cli_client *c, struct cli_group *g,
                         const struct kw_describe_groups_response_member *member,
                         struct kw_str topic,
                         const struct kw_streams_group_describe_response_tasks *tasks)
{
    const struct kw_metadata_response_topic *known = cli_client_topic(c, topic);
    for (int32_t i = 0; i < tasks->partitions_count; i++) {
        if (known == NULL || tasks->partitions[i] < known->partitions_count)
            cli_group_assign(g, member, topic, &tasks->partitions[i], 1);
    }
}

static void assign_tasks(const struct cli_client *c, struct cli_group *g,
                         const struct kw_describe_groups_response_member *member,
                         const struct kw_streams_group_describe_response_tasks *tasks)
{
    const struct kw_streams_group_describe_response_topology *t = g->streams->topology;
    for (int32_t i = 0; t != NULL && i < t->subtopologies_count; i++) {
        const struct kw_streams_group_describe_response_subtopology *s = &t->subtopologies[i];
        if (!kw_str_equal(s->subtopology_id, tasks->subtopology_id))
            continue;
        for (int32_t k = 0; k < s->source_topics_count; k++)
            assign_input(c, g, member, s->source_topics[k], tasks);
        for (int32_t k = 0; k < s->repartition_source_topics_count; k++)
            assign_input(c, g, member, s->repartition_source_topics[k].name, tasks);
    }
}

static bool has_several_inputs(const struct kw_streams_group_describe_response_topology *t)
{
    for (int32_t i = 0; t != NULL && i < t->subtopologies_count; i++) {
        const struct kw_streams_group_describe_response_subtopology *s = &t->subtopologies[i];
        if (s->source_topics_count + s->repartition_source_topics_count > 1)
            return true;
    }
    return false;
}

int cli_streams_group_take(struct cli_client *c, struct kb_arena *arena, struct cli_group *g,
                           const struct kw_streams_group_describe_response_group *from)
{
    if (from->error_code != KW_NONE)
        return unless_absent(from->error_code);
    struct kw_describe_groups_response_member *to = set_about(
        arena, g, CLI_GROUP_STREAMS, from->group_state,
        from->assignor_name.data != NULL ? from->assignor_name : KW_STR(""), from->members_count);
    if (to == NULL)
        return -ENOMEM;
    g->streams = from;
    if (has_several_inputs(from->topology) &&
        (c->metadata == NULL || c->metadata->topics_count == 0))
        (void)cli_client_refresh(c, NULL, -1);
    for (int32_t i = 0; i < from->members_count; i++) {
        const struct kw_streams_group_describe_response_member *m = &from->members[i];
        to[i] = (struct kw_describe_groups_response_member){.member_id = m->member_id,
                                                            .group_instance_id = m->instance_id,
                                                            .client_id = m->client_id,
                                                            .client_host = m->client_host};
        for (int32_t k = 0; k < m->assignment.active_tasks_count; k++)
            assign_tasks(c, g, &to[i], &m->assignment.active_tasks[k]);
    }
    return 0;
}

int cli_share_group_take_offsets(struct cli_group *g,
                                 const struct kw_describe_share_group_offsets_response_group *from)
{
    for (int32_t i = 0; from->error_code == KW_NONE && i < from->topics_count; i++) {
        const struct kw_describe_share_group_offsets_response_topic *t = &from->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kw_describe_share_group_offsets_response_partition *p = &t->partitions[k];
            struct cli_group_row *row = cli_group_row(g, t->topic_name, p->partition_index);
            row->is_share = true;
            row->changed_ms = p->changed_ms;
            row->failed = p->error_code != KW_NONE || (p->start_offset >= 0 && p->lag < 0);
            row->committed = p->error_code == KW_NONE ? p->start_offset : -1;
            row->share_lag = row->failed || p->lag < 0 ? -1 : p->lag;
        }
    }
    return from->error_code;
}

static int take_reset(const struct cli_group *g,
                      const struct kw_alter_share_group_offsets_response *got, int16_t *ret_errors)
{
    size_t next = 0; /* the response is usually in the order of the rows */
    for (size_t i = 0; i < g->count; i++)
        ret_errors[i] = (int16_t)(got->error_code != KW_NONE ? got->error_code
                                                             : KW_UNKNOWN_SERVER_ERROR);
    for (int32_t i = 0; got->error_code == KW_NONE && i < got->responses_count; i++) {
        const struct kw_alter_share_group_offsets_response_response *t = &got->responses[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            for (size_t tried = 0; tried < g->count; tried++) {
                size_t row = next++ % g->count;
                if (g->rows[row].partition == t->partitions[k].partition_index &&
                    kw_str_equal(g->rows[row].topic, t->topic_name)) {
                    ret_errors[row] = t->partitions[k].error_code;
                    break;
                }
            }
        }
    }
    for (size_t i = 0; i < g->count; i++) {
        if (ret_errors[i] != KW_NONE)
            return ret_errors[i];
    }
    return 0;
}

int cli_share_group_reset(struct cli_client *c, struct kb_arena *arena, struct cli_group *g,
                          const int64_t *offsets, int16_t *ret_errors, struct cli_request *r)
{
    struct kw_alter_share_group_offsets_request request = {.group_id = kw_str_of(g->name)};
    struct kw_alter_share_group_offsets_request_topic *t = NULL;
    struct kw_alter_share_group_offsets_request_partition *partitions =
        kb_new_array(struct kw_alter_share_group_offsets_request_partition, g->count);
    request.topics = kb_new_array(struct kw_alter_share_group_offsets_request_topic, g->count);
    for (size_t i = 0; i < g->count; i++) {
        if (t == NULL || !kw_str_equal(t->topic_name, g->rows[i].topic)) {
            t = &request.topics[request.topics_count++];
            t->topic_name = g->rows[i].topic;
            t->partitions = &partitions[i];
        }
        partitions[i].partition_index = g->rows[i].partition;
        partitions[i].start_offset = offsets[i];
        t->partitions_count++;
    }
    *r = (struct cli_request){.node_id = g->coordinator,
                              .api_key = KW_API_ALTER_SHARE_GROUP_OFFSETS,
                              .request = &request};
    int result = cli_client_call(c, arena, r, 1);
    r->request = NULL;
    (void)kb_free(request.topics);
    (void)kb_free(partitions);
    return result == 0 ? take_reset(g, r->response, ret_errors) : result;
}
