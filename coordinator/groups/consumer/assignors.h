#ifndef GROUP_CONSUMER_ASSIGNORS_H
#define GROUP_CONSUMER_ASSIGNORS_H

/* The uniform and range assignors. They work on numbers: members, partitions over all topics, and
 * cohorts, which are the members with the same subscription. */

#include <stddef.h>

#include "coordinator/groups/consumer/options.h"

#define CONSUMER_NOBODY UINT32_MAX

struct consumer_list {
    uint32_t *items; /* ascending */
    size_t count;
    size_t capacity;
};

struct consumer_problem_topic {
    uint32_t first; /* the number of its partition 0 */
    uint32_t partitions;
    struct consumer_list cohorts; /* the topic's subscribers; not empty */
};

struct consumer_problem {
    struct consumer_problem_topic *topics;
    uint32_t topics_count;
    uint32_t partitions_count;
    uint32_t *cohort_of; /* by member; every cohort has a member */
    uint32_t members_count;
    uint32_t cohorts_count;
    /* By partition. Before: the previous owner, subscribed or not, or CONSUMER_NOBODY. After: a
     * subscriber. */
    uint32_t *owners;
};

void consumer_list_add(struct consumer_list *list, uint32_t item);
const char *consumer_assignor_name(enum consumer_assignor assignor);

/* uniform: with one cohort, loads differ by at most one and the fewest partitions move. With
 * several, partitions move while another subscriber has at least two fewer than their owner.
 * range: each topic is cut into consecutive ranges in member order, so topics with equal
 * subscribers and partition counts are co-partitioned.
 * Returns the approximate number of steps taken. */
uint64_t consumer_assign(enum consumer_assignor assignor, struct consumer_problem *p);

#endif
