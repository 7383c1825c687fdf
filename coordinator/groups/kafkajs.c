#include "coordinator/groups/kafkajs.h"

#include "coordinator/groups/group.h"

enum { ASSIGNMENT_ARENA_BYTES_MAX = 16 << 20 };

bool group_needs(const struct group *g, enum kw_workaround which)
{
    bool is_classic_consumer = g->type == NULL && g->image != NULL && group_is_consumer(g);
    return is_classic_consumer &&
           kw_client_needs(kw_client_of_assignor(g->image->protocol), 0, which);
}

static void list_partitions(const struct group_member *live, const struct group_image_member *m,
                            group_reader_fn *fn, void *arg)
{
    struct kw_consumer_protocol_assignment assignment;
    struct kw_reader rd;
    struct kb_arena arena;
    kw_reader_init(&rd, m->assignment.data, (size_t)m->assignment.size);
    (void)kw_get_int16(&rd); /* later versions only add fields */
    kb_arena_init(&arena, ASSIGNMENT_ARENA_BYTES_MAX);
    bool valid = kw_consumer_protocol_assignment_read(&rd, 0, &arena, &assignment) == 0;
    struct group_reader reader = {.client_host = m->client_host,
                                  .client_id = m->client_id,
                                  .is_stranded = live->is_stranded && !group_member_waits(live)};
    for (int32_t i = 0; valid && i < assignment.assigned_partitions_count; i++) {
        reader.topic = assignment.assigned_partitions[i].topic;
        for (int32_t k = 0; k < assignment.assigned_partitions[i].partitions_count; k++) {
            reader.partition = assignment.assigned_partitions[i].partitions[k];
            fn(arg, &reader);
        }
    }
    kb_arena_release(&arena);
}

void group_shard_list_kafkajs(const struct group_shard *s, group_reader_fn *fn, void *arg)
{
    KB_ASSERT(s->loaded);
    for (const struct group *g = s->groups; g != NULL; g = g->hh.next) {
        if (!group_needs(g, KW_WORKAROUND_FAILOVER_HINT))
            continue;
        for (const struct group_image_member *im = g->image->members; im != NULL;
             im = im->hh.next) {
            const struct group_member *m = group_member_find(g, im->id);
            if (m != NULL)
                list_partitions(m, im, fn, arg);
        }
    }
}
