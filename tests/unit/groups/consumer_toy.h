#ifndef TESTS_GROUPS_CONSUMER_TOY_H
#define TESTS_GROUPS_CONSUMER_TOY_H

/* The toy coordinator with topics, and members of the group "g". Topic i is named "t0000" + i. A
 * mask of partitions has 16 bits for each of the first four topics. */

#include "coordinator/groups/consumer/consumer.h"
#include "tests/unit/groups/toy.h"

enum { WORLD_TOPICS_MAX = 2000 };

struct world {
    struct toy toy;
    struct kb_arena arena; /* responses */
    struct consumer_caller caller;
    char names[WORLD_TOPICS_MAX][8];
    int32_t partitions[WORLD_TOPICS_MAX]; /* 0: deleted */
    size_t topics_count;
    const char *config_name, *config_value;
    struct kw_consumer_group_heartbeat_response last;
};

struct member {
    char id[80];
    const char *instance, *pattern, *assignor;
    unsigned topics; /* mask; 0 and no pattern: topic 0 */
    int32_t epoch;
    uint64_t assigned, owned;
};

/* Topic 0 has four partitions. Change toy.options and call toy_take_over to apply them. */
struct world *world_new(void);
/* Checks that the log, whole and compacted, replays to the live state. */
void world_free(struct world *w);
void world_set_topic(struct world *w, size_t topic, int32_t partitions);
struct kw_consumer_group_describe_response_group world_describe(struct world *w);
/* "TYPE STATE" by ListGroups, or "none". */
const char *world_state(struct world *w);

/* A heartbeat with all fields. */
struct kw_consumer_group_heartbeat_request member_request(struct world *w, const struct member *m);
enum kw_error member_send(struct world *w, struct member *m,
                          const struct kw_consumer_group_heartbeat_request *req);
enum kw_error member_beat(struct world *w, struct member *m);
enum kw_error member_beat_at(struct world *w, struct member *m, int32_t epoch);
/* Heartbeats, with each assignment applied at once, until the group is stable. */
void members_settle(struct world *w, struct member *members, size_t count);
/* A partition of topic 0. A negative version is that version in a transaction. */
enum kw_error member_commit(struct world *w, const struct member *m, int32_t epoch,
                            int32_t partition, int version);

/* The classic protocol, on topic 0. */
enum kw_error classic_join(struct world *w, struct member *m);
/* A leader assigns itself m->assigned. */
enum kw_error classic_sync(struct world *w, struct member *m, const char *user_data);
enum kw_error classic_beat(struct world *w, const struct member *m);
enum kw_error classic_leave(struct world *w, const struct member *m);

#endif
