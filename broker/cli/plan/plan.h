#ifndef CLI_PLAN_H
#define CLI_PLAN_H

#include <stddef.h>
#include <stdint.h>

/* Decides where replicas should be. It does no I/O, and equal input gives an equal plan.
 * The caller owns all arrays. Nodes are referred to by their position in `nodes`. */

struct plan_list {
    int32_t *at;
    int32_t count;
};

static inline bool plan_has(struct plan_list list, int32_t node)
{
    for (int32_t i = 0; i < list.count; i++) {
        if (list.at[i] == node)
            return true;
    }
    return false;
}

enum plan_role {
    PLAN_OPEN,
    PLAN_CLOSED,  /* down or cordoned: keeps its replicas and gets no more */
    PLAN_LEAVING, /* gives up all replicas */
};

struct plan_node {
    enum plan_role role;
    int32_t rack;       /* equal numbers mean the same rack */
    int64_t room_bytes; /* the most it may receive; what it gives up is freed too late to count */
    int64_t reserved_bytes; /* the part of room_bytes that only required changes may use */
};

struct plan_partition {
    int32_t topic; /* below topics_count */
    int32_t index;
    int64_t size_bytes;
    struct plan_list replicas; /* the first is the preferred leader */
    struct plan_list in_sync;  /* empty if there is no leader to copy from */
    int32_t factor;            /* the wanted number of replicas, at least 1 */
    bool balance;              /* may also move to improve the balance or the spread over racks */
    struct plan_list target;   /* the result; needs room for `replicas` and for `factor` nodes */
};

struct plan {
    const struct plan_node *nodes;
    int32_t nodes_count;
    int32_t topics_count;
    struct plan_partition *partitions;
    size_t partitions_count;
};

enum plan_result { PLAN_OK, PLAN_TOO_FEW_NODES, PLAN_NO_ROOM, PLAN_NO_SOURCE };

/* Sets every target. On failure the targets are meaningless, and *ret_failed is the position of a
 * partition that cannot be placed. */
enum plan_result plan_make(const struct plan *plan, size_t *ret_failed);

#endif
