/* Decides what a failed read means: nothing yet, a range to repair, or a log to copy again. */
#include "broker/node/upkeep/repair_private.h"

enum { UNREAD_MS = 30000 }; /* a place that nobody has tried for so long is forgotten */

void node_upkeep_corrupt(struct node_partition *p, uint32_t generation, int64_t offset)
{
    if (!node_partition_is_open(p) || log_generation(log_of(p)) != generation)
        return;
    if (node_partition_is_damaged(p))
        node_partition_damaged(p, generation, offset);
    else
        node_repair_suspect(p, offset);
}

/* Have reads from this offset failed for long, and none succeeded? One place is watched at a time:
 * readers that are stuck at different ones must not make each other's begin anew. */
static bool stays_unreadable(struct node_partition *p, int64_t offset)
{
    struct upkeep_read_errors *e = &node_partition_upkeep(p)->read_errors;
    uint64_t now_ms = node_now(node_partition_node(p));
    int32_t epoch = node_partition_leader_epoch(p);
    if (e->last_ms == 0 || e->leader_epoch != epoch || now_ms - e->last_ms > UNREAD_MS) {
        e->offset = offset;
        e->leader_epoch = epoch;
        e->first_ms = now_ms;
    }
    if (e->offset != offset)
        return false;
    bool stays = now_ms - e->first_ms >= UPKEEP_UNREADABLE_MS;
    e->last_ms = stays ? 0 : now_ms;
    return stays;
}

/* An error, unlike a bad CRC, does not prove that the bytes are lost, and the next leader may meet
 * one too: a leader drops them only where two copies are left. */
void node_upkeep_unreadable(struct node_partition *p, int64_t from)
{
    size_t copies = node_partition_other_copies(p);
    if (copies == 0) {
        kb_log_error("scrub",
                     "event=damaged_only_copy tp=%s from=%lld error=%s action=\"no other "
                     "replica is in sync; copy what can be read\"",
                     node_partition_name(p), (long long)from, kb_err_name(-KB_EIO));
        return;
    }
    bool copy = copies > 1 || node_partition_role(p) != REP_LEADER;
    kb_log_error("scrub", "event=unreadable tp=%s from=%lld action=%s", node_partition_name(p),
                 (long long)from, copy ? "copy_anew" : "hand_over");
    if (copy)
        node_partition_damaged(p, log_generation(log_of(p)), from);
    else
        node_hand_over(p);
}

void node_upkeep_read_ended(struct node_partition *p, const struct log_read *r, int result)
{
    struct upkeep_read_errors *e = &node_partition_upkeep(p)->read_errors;
    if (result == LOG_READ_OK) {
        if (r->offset <= e->offset && e->offset < r->next_offset)
            e->last_ms = 0;
    } else if (result == -KB_ECORRUPT) {
        node_upkeep_corrupt(p, log_generation(log_of(p)), r->offset);
    } else if (result == -KB_EIO && node_partition_role(p) == REP_LEADER &&
               stays_unreadable(p, r->offset)) {
        node_repair_suspect(p, r->offset);
    }
}
