#ifndef TESTS_SHARE_QUEUE_H
#define TESTS_SHARE_QUEUE_H

#include "broker/node/share/admin.h"
#include "broker/node/share/session.h"
#include "broker/node/share/share.h"
#include "tests/unit/transactions/producer.h"

/* The share group "workers" on partition 0 of "orders" in a fleet. The partition's leader and the
 * state's coordinator are not voters, so that tests can kill both. */
enum { COORDINATOR = 4, LEADER = 5, SETTLE_MS = 500, LOCK_MS = 3000 };
#define WORKERS "workers"

extern struct producer admin;
/* Both topics get this many replicas. The group starts at the earliest offset. */
void queue_begin(int32_t replicas);
void queue_end(void);
void create_topic(const char *name, int32_t leader, int32_t replicas);
void configure(enum meta_resource type, const char *name, const char *key, const char *value);
/* One batch, with one record for each letter. */
void produce(const char *values);
/* Like produce, for another partition, which must have the same leader as the first. */
void produce_to(int32_t index, const char *values);
/* The values and header values of a topic's records, as "value|header|...;". */
const char *topic_text(const char *name);
/* Runs on node 1. Returns "start+lag" of each partition in a summary, "none", or the error. */
const char *administer(enum node_share_admin_kind kind, int64_t start_offset);
/* Returns a partition's idle time from a new summary, which must list all partitions up to this
 * one. */
int64_t idle_ms(int32_t partition);

/* Never retries. Results are text: errors ("ack:" before that of an acknowledgement), then the
 * acquired ranges as "first-last:deliveries". */
struct consumer {
    struct sim_client *client;
    int32_t broker, partition;
    struct kw_share_fetch_request request; /* the next one, without its topics */
    bool done;
    char result[200];
    int32_t leader_hint;
};
struct consumer consumer_new(const char *member);
/* Begin a new session at the current leader. */
void consumer_reopen(struct consumer *c);
/* types has a letter per offset from first on: accept, release, x for reject, n for renew. */
void fetch_start(struct consumer *c, int64_t first, const char *types);
const char *consumer_wait(struct consumer *c);
const char *fetch(struct consumer *c);
const char *acknowledge(struct consumer *c, int64_t first, const char *types);

#endif
