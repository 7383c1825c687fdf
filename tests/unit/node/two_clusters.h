#ifndef TESTS_NODE_TWO_CLUSTERS_H
#define TESTS_NODE_TWO_CLUSTERS_H

/* A fleet as two clusters. The target has the controller 1 and the brokers 2 to 4, and the source
 * is node 5. Both allow everything that no ACL covers. All requests go over the network and must
 * succeed unless their result is returned. Results live until two_end. */

#include "broker/features/mirror/sync.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/cluster/mirror.pb-c.h"
#include "tests/unit/node/fleet.h"

enum { SOURCE = 5, TARGET = 4, TWO_WAIT_MS = 60000, TWO_POLLS_MS = 12000 };

void two_begin(uint64_t seed);
/* The same with one bucket for both. adjust runs at each start of a node. */
void two_begin_with_bucket(uint64_t seed, void (*adjust)(struct node_config *c));
void two_end(void);
/* A test may replace the source's handler. */
struct node_api *two_source_api(int16_t key);
/* From now on, the source knows this API only up to this version. */
void two_limit_source(int16_t key, int16_t version_max);

#define TWO_UNTIL(condition)                                                                       \
    for (uint64_t waited_ms_ = 0;; waited_ms_ += 100) {                                            \
        if (condition)                                                                             \
            break;                                                                                 \
        ck_assert_msg(waited_ms_ < TWO_WAIT_MS, "never: %s; %s", #condition, two_state());         \
        fleet_run_for(100);                                                                        \
    }
/* The poller's report, as text. */
const char *two_state(void);

const void *two_call(int node, int16_t api_key, int16_t version, const void *request);
const void *two_call_private(int node, int16_t api_key, const ProtobufCMessage *request,
                             const ProtobufCMessageDescriptor *type);
void two_create_topic(int node, const char *name, int32_t partitions);
void two_set_config(int node, const char *topic, const char *name, const char *value);
/* count records in one batch, to the partition's leader in the cluster of node. */
enum kw_error two_produce(int node, const char *topic, int32_t partition, int count);
void two_commit(int node, const char *group, const char *topic, int64_t offset);
/* Of partition 0; -1 if there is none, or no coordinator. */
int64_t two_offset(int node, const char *group, const char *topic);
void two_acl(int node, bool add, struct kw_acl acl);

/* A command for the mirror "old". */
void two_mirror(Kvorum__MirrorRequest request);
void two_create_mirror(const char *topics, const char *groups, bool acls);
void two_promote(void);
const Kvorum__MirrorSourceResponse *two_ask_source(int node, Kvorum__MirrorSourceRequest request);

/* NULL if the target does not have it. */
const struct meta_topic *two_copy(const char *topic);
/* All zero while no broker polls. */
const struct mirror_sync_report *two_report(void);
/* Some note has this name (unless it is NULL) and this text in its reason. */
bool two_noted(const struct mirror_notes *notes, const char *name, const char *text);

#endif
