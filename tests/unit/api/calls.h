#ifndef TESTS_API_CALLS_H
#define TESTS_API_CALLS_H

#include "broker/node/base/state.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/partition.h"

/* One request about one topic, sent without waiting, so that a test can look at the broker while
 * the request is in progress. */
struct call {
    int16_t
        api; /* Produce, Fetch, ListOffsets, OffsetForLeaderEpoch, DeleteRecords, CreateTopics */
    int32_t broker;
    const char *topic;
    int32_t timeout_ms;           /* 0: 10 s */
    const struct kb_block *batch; /* Produce; NULL: one small record */
    bool no_acks;                 /* Produce */
    int64_t timestamp;            /* ListOffsets; 0: the latest offset */
    int32_t leader;               /* CreateTopics: of its only partition */
    /* Results, of partition 0. */
    bool done;
    int error; /* -1: the connection closed */
    int64_t offset;
};
void call_send(struct scenario *s, struct sim_client *client, struct call *c);
/* Both return the error. */
int call_wait(struct scenario *s, struct call *c);
int call_run(struct scenario *s, struct call c);

/* A batch of one record with the key "k". */
struct kb_block *call_batch(struct scenario *s, int codec, const void *value, size_t size);
struct node *call_node(struct scenario *s, int32_t broker);
/* Partition 0; NULL if the broker does not have it. */
struct node_partition *call_partition(struct scenario *s, int32_t broker, const char *topic);
struct sim_disk *call_disk(struct scenario *s, int32_t broker);

#endif
