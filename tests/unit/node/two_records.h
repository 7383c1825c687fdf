#ifndef TESTS_NODE_TWO_RECORDS_H
#define TESTS_NODE_TWO_RECORDS_H

/* Single records and transactions on partition 0, in the cluster of `node` (two_clusters.h). Each
 * request is repeated until it succeeds. */

#include "tests/unit/node/two_clusters.h"

struct two_producer {
    int node;
    const char *transactional_id;
    int64_t id;
    int16_t epoch;
    int32_t sequence; /* so a transaction may write to only one topic */
};
struct two_producer two_producer(int node, const char *transactional_id);
int two_txn_coordinator(const struct two_producer *p);
void two_end_txn(struct two_producer *p, bool commit);

/* value NULL is a tombstone. A producer makes it transactional. */
void two_write(int node, const char *topic, const char *key, const char *value,
               struct two_producer *producer);
void two_write_at(int node, const char *topic, const char *key, const char *value,
                  struct two_producer *producer, int64_t timestamp);
void two_delete_records(int node, const char *topic, int64_t offset);
/* What a read_committed consumer gets up to the last stable offset, as "offset:key=value " for each
 * record. Valid until the next call. */
const char *two_read_committed(int node, const char *topic);
const char *two_read_committed_from(int node, const char *topic, int64_t offset);
/* Appends the records outside transactions that lie above the last stable offset, in that form. */
void two_read_held_back(int node, const char *topic, struct kb_buf *to);

#endif
