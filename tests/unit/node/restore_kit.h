#ifndef TESTS_NODE_RESTORE_KIT_H
#define TESTS_NODE_RESTORE_KIT_H

/* Backups and restores between the clusters of two_clusters.h, which share a bucket. */

#include "coordinator/metadata/backup/restore.h"
#include "proto/cluster/backup.pb-c.h"
#include "proto/cluster/restore.pb-c.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/node/two_records.h"

#define OPTIONS(...) ((struct meta_restore_options){__VA_ARGS__})

/* tiering: the nodes that have it, such as "2345". */
void kit_begin(uint64_t seed, const char *tiering);
struct sim_bucket *kit_bucket(void);
const struct meta_topic *kit_topic(int node, const char *name);
/* Batches of 100 records, for each partition. */
void kit_fill(int node, const char *topic, int batches);
void kit_delete_records(int node, const char *topic, int64_t offset);
void kit_delete_topic(int node, const char *topic);

const Kvorum__BackupSummary *kit_begin_backup(int node);
void kit_await_backup(int node, const Kvorum__BackupSummary *b);
/* Does both, and returns its id. */
char *kit_backup(int node);
const Kvorum__BackupResponse *kit_list(int node);
/* Repeats the request while it has more to do. */
int32_t kit_remove_backup(int node, char *id);

const Kvorum__RestoreResponse *kit_plan(int node, struct meta_restore_options o);
const Kvorum__RestoreResponse *kit_start(int node, struct meta_restore_options o, uint64_t id);
const Kvorum__RestoreResponse *kit_cancel(int node, uint64_t id);
const Kvorum__RestoreStatus *kit_status(int node);
const Kvorum__RestoreStatus *kit_await(int node);
/* Starts it and waits. It must omit nothing. */
void kit_restore(int node, struct meta_restore_options o);
/* NULL if the plan has no such finding. */
const Kvorum__RestorePlan__Finding *kit_finding(const Kvorum__RestoreResponse *r, const char *kind);

const struct kw_fetch_response_partition *kit_fetch(int node, const char *topic, int32_t partition,
                                                    int64_t offset);
/* Consumers get the same log start offsets, and the same records at the same offsets. */
void kit_expect_equal(int node, const char *topic, int other_node, const char *other_topic);

#endif
