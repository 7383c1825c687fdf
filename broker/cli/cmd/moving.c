#include "broker/cli/cmd/moving.h"

enum { WAIT_MS = 500 }; /* there may be no controller to respond */

/* A move ends when all replicas are in sync. */
static bool may_have_moves(const struct kw_metadata_response *m)
{
    for (int32_t i = 0; i < m->topics_count; i++) {
        for (int32_t k = 0; k < m->topics[i].partitions_count; k++) {
            const struct kw_metadata_response_partition *p = &m->topics[i].partitions[k];
            if (p->isr_nodes_count < p->replica_nodes_count)
                return true;
        }
    }
    return false;
}

struct cli_moving cli_moving_load(struct cli_client *c, struct kb_arena *arena)
{
    CLI_GAPS_EXCUSED; /* the response is then NULL, or has the error */
    const struct kw_list_partition_reassignments_request request = {.timeout_ms = WAIT_MS,
                                                                    .topics_count = -1};
    struct cli_request r = {.api_key = KW_API_LIST_PARTITION_REASSIGNMENTS, .request = &request};
    if (may_have_moves(c->metadata))
        (void)cli_client_ask(c, arena, &r);
    return (struct cli_moving){r.response};
}

const struct kw_list_partition_reassignments_response_partition *
cli_moving_find(struct cli_moving moving, struct kw_str topic, int32_t index)
{
    static const struct kw_list_partition_reassignments_response_partition none;
    for (int32_t i = 0; moving.response != NULL && i < moving.response->topics_count; i++) {
        const struct kw_list_partition_reassignments_response_topic *t =
            &moving.response->topics[i];
        int32_t count = kw_str_equal(t->name, topic) ? t->partitions_count : 0;
        for (int32_t k = 0; k < count; k++) {
            if (t->partitions[k].partition_index == index)
                return &t->partitions[k];
        }
    }
    return &none;
}

int32_t cli_moving_factor(struct cli_moving moving, struct kw_str topic,
                          const struct kw_metadata_response_partition *p)
{
    const struct kw_list_partition_reassignments_response_partition *move =
        cli_moving_find(moving, topic, p->partition_index);
    return move->replicas_count > 0 ? move->replicas_count - move->adding_replicas_count
                                    : p->replica_nodes_count;
}
