#ifndef TESTS_NODE_BACKUP_KIT_H
#define TESTS_NODE_BACKUP_KIT_H

/* The clusters of two_clusters.h with one bucket. Requests go to TARGET unless a node is given.
 * Results live until kit_end. */

#include "broker/features/backup/index.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/node/two_records.h"

extern struct sim_bucket *kit_bucket;
extern struct node_backup_config kit_schedule; /* read at each start */

void kit_begin(uint64_t seed);
void kit_end(void);
/* Each way. */
void kit_slow_bucket(uint32_t delay_ms);

/* One partition on these brokers, such as "23", with min.insync.replicas=1. */
void kit_topic(const char *name, const char *brokers);
/* So many batches with the key "k" and this value. */
void kit_fill(const char *topic, int count, const char *value);
struct node_partition *kit_leader(const char *topic);

/* Only the action and its arguments need to be set. */
const Kvorum__BackupResponse *kit_ask(int node, Kvorum__BackupRequest request);
#define KIT_ASK(node, ACTION, ...)                                                                 \
    kit_ask((node), (Kvorum__BackupRequest){                                                       \
                        .action_case = KVORUM__BACKUP_REQUEST__ACTION_##ACTION, __VA_ARGS__})
const Kvorum__BackupResponse *kit_create(uint64_t token, bool full);
/* Waits until the backup is done or has failed. */
const Kvorum__BackupSummary *kit_await(uint64_t sequence);
/* Makes a backup, which must be complete. */
const Kvorum__BackupSummary *kit_backup(void);
/* Also waits until its objects are deleted. */
void kit_remove(const Kvorum__BackupSummary *b);
/* All steps; returns "topic: reason; " for each problem. */
const char *kit_verify(int node, const Kvorum__BackupSummary *b);

/* ---- straight from the bucket ---- */

const Kvorum__BackupIndex *kit_index(const Kvorum__BackupSummary *b);
const Kvorum__BackupPartition *kit_partition(const Kvorum__BackupSummary *b, const char *topic);
/* Partition 0 as "key=value " for each record, with "key= " for a tombstone and "| " for a marker.
 */
const char *kit_records(const Kvorum__BackupSummary *b, const char *topic);
/* The keys that contain this text. A folder's marker is not counted. */
size_t kit_count(const char *part);
const char *kit_first_key(const char *part);
/* count times this text. */
const char *kit_repeat(int count, const char *text);
const char *kit_join(const char *a, const char *b);

#endif
