/* Membership by the consumer protocol (KIP-848). Every heartbeat carries the member's whole state,
 * so every response carries the whole assignment, and a lost one needs no special care. When the
 * assignment changes, the member commits and starts over with the new partitions. */
#include <openssl/rand.h>

#include "broker/admin/client/consume_private.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

enum { ARENA_BYTES = 64 << 20, EPOCH_JOIN = 0, EPOCH_LEAVE = -1 };

static const struct cli_topic *topic_at(const struct cli_membership *g, size_t index)
{
    return cli_wire_topic_at(g->options.wire, g->options.topics[index]);
}

static void take_target(struct cli_membership *g,
                        const struct kw_consumer_group_heartbeat_response_assignment *assignment)
{
    g->target_count = 0;
    for (int32_t i = 0; i < assignment->topic_partitions_count; i++) {
        const struct kw_consumer_group_heartbeat_response_topic_partition *t =
            &assignment->topic_partitions[i];
        size_t k = 0;
        while (k < g->options.topics_count && !kb_uuid_equal(&topic_at(g, k)->id, &t->topic_id))
            k++;
        if (k == g->options.topics_count) { /* a later heartbeat will find it */
            cli_wire_refresh(g->options.wire);
            continue;
        }
        for (int32_t p = 0; p < t->partitions_count; p++) {
            kb_array_reserve(g->target, g->target_count, g->target_capacity);
            g->target[g->target_count++] = (struct membership_part){g->options.topics[k],
                                                                    t->partitions[p], -1};
        }
    }
    membership_sort(g->target, g->target_count);
}

static bool owns_target(const struct cli_membership *g)
{
    bool same = g->parts_count == g->target_count;
    for (size_t i = 0; same && i < g->parts_count; i++)
        same = g->parts[i].topic == g->target[i].topic && g->parts[i].index == g->target[i].index;
    return same;
}

void membership_adopt_target(struct cli_membership *g)
{
    KB_ASSERT(g->parts_count == 0);
    for (size_t i = 0; i < g->target_count; i++) {
        kb_array_reserve(g->parts, g->parts_count, g->parts_capacity);
        g->parts[g->parts_count++] = g->target[i];
    }
    g->beat_at_ms = 0; /* another member may be waiting for what this one has given up */
    membership_set_state(g, GROUP_FETCHING);
}

static void on_response(void *arg, int result, const void *response)
{
    struct cli_membership *g = arg;
    const struct kw_consumer_group_heartbeat_response *r = response;
    g->beating = false;
    if (g->leave_sent || g->state == GROUP_CLOSED) {
        membership_set_state(g, GROUP_CLOSED);
        return;
    }
    if (membership_take_error(g, result, result == 0 ? r->error_code : (int16_t)KW_NONE))
        return;
    g->generation = r->member_epoch;
    g->beat_at_ms = cli_now_ms() + (uint64_t)(r->heartbeat_interval_ms > GROUP_RETRY_MS
                                                  ? r->heartbeat_interval_ms
                                                  : GROUP_RETRY_MS);
    if (r->assignment != NULL)
        take_target(g, r->assignment);
    if (g->state == GROUP_JOINING)
        membership_adopt_target(g);
    else
        g->rejoin = !owns_target(g);
}

static void choose_member_id(struct cli_membership *g)
{
    uint8_t random[16];
    char text[KB_UUID_TEXT_SIZE];
    struct kb_uuid id;
    int done = RAND_bytes(random, sizeof(random));
    KB_ASSERT(done == 1);
    kb_uuid_from_random(&id, random);
    kb_uuid_format(&id, text);
    (void)kb_free(g->member_id);
    g->member_id = kb_strdup(text);
}

static void describe_member(const struct cli_membership *g, struct kb_arena *arena,
                            struct kw_consumer_group_heartbeat_request *rq)
{
    struct kw_consumer_group_heartbeat_request_topic_partition *t = NULL;
    rq->rebalance_timeout_ms = GROUP_REBALANCE_MS;
    rq->subscribed_topic_names = kb_arena_new_array(arena, struct kw_str, g->options.topics_count);
    rq->subscribed_topic_names_count = 0;
    for (size_t i = 0; i < g->options.topics_count; i++)
        rq->subscribed_topic_names[rq->subscribed_topic_names_count++] =
            kw_str_of(topic_at(g, i)->name);
    rq->topic_partitions = kb_arena_new_array(
        arena, struct kw_consumer_group_heartbeat_request_topic_partition, g->options.topics_count);
    rq->topic_partitions_count = 0;
    int32_t *indexes = kb_arena_new_array(arena, int32_t, g->parts_count);
    for (size_t i = 0; i < g->parts_count; i++) {
        if (i == 0 || g->parts[i].topic != g->parts[i - 1].topic) {
            t = &rq->topic_partitions[rq->topic_partitions_count++];
            t->topic_id = cli_wire_topic_at(g->options.wire, g->parts[i].topic)->id;
            t->partitions = &indexes[i];
        }
        t->partitions[t->partitions_count++] = g->parts[i].index;
    }
}

void membership_heartbeat(struct cli_membership *g)
{
    struct kw_consumer_group_heartbeat_request rq;
    KB_SCOPED_ARENA arena = kb_arena_empty(ARENA_BYTES);
    if (g->beating || !membership_ready(g))
        return;
    if (cli_wire_version(g->options.wire, g->coordinator, KW_API_CONSUMER_GROUP_HEARTBEAT) < 0) {
        g->options.on_error(
            g->options.arg, KW_UNSUPPORTED_VERSION,
            "the coordinator lacks the consumer protocol. Use group.protocol=classic");
        membership_set_state(g, GROUP_CLOSED);
        return;
    }
    if (*g->member_id == '\0')
        choose_member_id(g);
    g->beating = true;
    g->leave_sent = g->state == GROUP_LEAVING;
    kw_consumer_group_heartbeat_request_init(&rq);
    rq.group_id = kw_str_of(g->options.name);
    rq.member_id = kw_str_of(g->member_id);
    rq.member_epoch = g->leave_sent               ? EPOCH_LEAVE
                      : g->state == GROUP_JOINING ? EPOCH_JOIN
                                                  : g->generation;
    describe_member(g, &arena, &rq);
    cli_wire_send(g->options.wire, g->coordinator, KW_API_CONSUMER_GROUP_HEARTBEAT, &rq,
                  GROUP_ANSWER_MS, on_response, g);
}
