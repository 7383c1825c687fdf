/* What a replica reports about its log before an unclean election. */
#include "broker/node/partition/log_info.h"

#include "broker/node/partition/private.h"
#include "coordinator/metadata/survey.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"
#include "replication/log/ranges.h"

enum { ARENA_BYTES = 2 << 20 }; /* the response is smaller, and so fits a frame */

/* Without a leader nothing is appended or truncated, so the report holds for this leader epoch. */
static bool is_at_rest(const struct node_partition *p)
{
    return p != NULL && p->state == NODE_PARTITION_OPEN && rep_leader_epoch(p->rep) >= 0 &&
           rep_leader(p->rep) < 0 &&
           (rep_state(p->rep) == REP_IDLE || rep_state(p->rep) == REP_WAITING);
}

/* Only epochs with records count: a leader that wrote nothing must not win by its epoch (1.6). */
static void fill_epochs(const struct log *log, struct kb_arena *arena,
                        Kvorum__LogInfoResponse__Item *w)
{
    struct log_epochs table = {0};
    log_epochs_take(log, &table);
    if (!KB_MUTANT("empty-epoch-wins"))
        log_epochs_truncate_end(&table, w->log_start < w->log_end ? w->log_end : 0);
    size_t first = table.count > META_SURVEY_EPOCHS_MAX ? table.count - META_SURVEY_EPOCHS_MAX : 0;
    w->epochs = kb_arena_new_array(arena, int32_t, table.count - first);
    w->epoch_ends = kb_arena_new_array(arena, int64_t, table.count - first);
    for (size_t i = first; !arena->failed && i < table.count; i++) {
        w->epochs[w->n_epochs++] = table.entries[i].epoch;
        w->epoch_ends[w->n_epoch_ends++] = i + 1 < table.count ? table.entries[i + 1].start_offset
                                                               : w->log_end;
    }
    log_epochs_release(&table);
}

static int64_t count_corrupt_offsets(const struct log *log, int64_t end)
{
    struct log_range range = {0};
    int64_t count = 0;
    while (log_range_next(log, range.to, &range) && range.from < end)
        count += (range.to < end ? range.to : end) - range.from;
    return count;
}

/* NULL if the replica is not ready, or the arena is full. */
static Kvorum__LogInfoResponse__Item *describe(struct node_partition *p, struct kb_arena *arena)
{
    if (!is_at_rest(p))
        return NULL;
    if (log_durable_offset(p->log) < log_end_offset(p->log)) {
        log_flush(p->log);
        return NULL;
    }
    Kvorum__LogInfoResponse__Item *w = kb_arena_new(arena, Kvorum__LogInfoResponse__Item);
    if (w == NULL)
        return NULL;
    kvorum__log_info_response__item__init(w);
    KC_SET(w, topic_id, (ProtobufCBinaryData){sizeof(p->topic_id), p->topic_id.bytes});
    KC_SET(w, partition, p->index);
    KC_SET(w, leader_epoch, rep_leader_epoch(p->rep));
    KC_SET(w, log_end, rep_usable_end(p->rep));
    KC_SET(w, log_start,
           log_start_offset(p->log) < w->log_end ? log_start_offset(p->log) : w->log_end);
    KC_SET(w, high_watermark, rep_hw(p->rep));
    KC_SET(w, corrupt_offsets, count_corrupt_offsets(p->log, w->log_end));
    w->has_corrupt_end = w->corrupt_end = rep_log_state(p->rep) == REP_LOG_DAMAGED;
    fill_epochs(p->log, arena, w);
    return arena->failed ? NULL : w;
}

void node_log_info_serve(struct node *n, const struct node_message *msg)
{
    const Kvorum__LogInfoRequest *request = msg->m->log_info_request;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__LogInfoResponse response = KVORUM__LOG_INFO_RESPONSE__INIT;
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    KC_SET(&response, broker_epoch, n->broker_epoch);
    response.items = kb_arena_calloc(&arena, request->n_items, sizeof(void *));
    for (size_t i = 0; !arena.failed && i < request->n_items; i++) {
        const Kvorum__LogInfoRequest__Item *q = request->items[i];
        struct kb_uuid topic_id;
        if (kc_uuid_get(q->has_topic_id, &q->topic_id, &topic_id) < 0)
            continue;
        Kvorum__LogInfoResponse__Item *w = describe(node_partition_find(n, &topic_id, q->partition),
                                                    &arena);
        if (w != NULL)
            response.items[response.n_items++] = w;
    }
    m.body_case = KVORUM__PEER_MESSAGE__BODY_LOG_INFO_RESPONSE;
    m.log_info_response = &response;
    node_reply_send(n, &msg->reply, &m, NULL);
    kb_arena_release(&arena);
}
