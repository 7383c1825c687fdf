#ifndef CLI_CMD_H
#define CLI_CMD_H

#include "broker/admin/util/args.h"

/* The commands that talk to a cluster. Each prints its own errors and returns the exit code. */

int cli_status(const struct cli_args *args);
int cli_health(const struct cli_args *args);
int cli_top(const struct cli_args *args);
int cli_events(const struct cli_args *args);
int cli_perf(const struct cli_args *args);
int cli_topic_ls(struct cli_client *c, struct kb_arena *arena);
int cli_topic_create(const struct cli_args *args);
int cli_topic_describe(const struct cli_args *args);
int cli_topic_alter(const struct cli_args *args);
int cli_topic_rm(const struct cli_args *args);
int cli_topic_trim(struct cli_client *c, struct kb_arena *arena);
int cli_partition_sizes(struct cli_client *c, struct kb_arena *arena);
int cli_group_ls(struct cli_client *c, struct kb_arena *arena);
int cli_group_describe(const struct cli_args *args);
int cli_group_reset(const struct cli_args *args);
int cli_group_rm(const struct cli_args *args);
int cli_group_rm_offsets(struct cli_client *c, struct kb_arena *arena);
int cli_txn_ls(struct cli_client *c, struct kb_arena *arena);
int cli_txn_describe(const struct cli_args *args);
int cli_txn_find_hanging(struct cli_client *c, struct kb_arena *arena);
int cli_txn_abort(const struct cli_args *args);
int cli_quorum_status(const struct cli_args *args);
int cli_quorum_replication(struct cli_client *c, struct kb_arena *arena);
int cli_quorum_recover(const struct cli_args *args);
int cli_quorum_rejoin(const struct cli_args *args);
int cli_leader_elect(const struct cli_args *args);
int cli_leader_move(const struct cli_args *args);
int cli_feature_ls(const struct cli_args *args);
int cli_feature_upgrade(struct cli_client *c, struct kb_arena *arena);
int cli_config_get(struct cli_client *c, struct kb_arena *arena);
int cli_config_set(struct cli_client *c, struct kb_arena *arena);
int cli_config_unset(struct cli_client *c, struct kb_arena *arena);
int cli_config_explain(struct cli_client *c, struct kb_arena *arena);
int cli_acl_ls(struct cli_client *c, struct kb_arena *arena);
int cli_acl_allow(struct cli_client *c, struct kb_arena *arena);
int cli_acl_deny(struct cli_client *c, struct kb_arena *arena);
int cli_acl_rm(struct cli_client *c, struct kb_arena *arena);
int cli_acl_check(struct cli_client *c, struct kb_arena *arena);
int cli_user_ls(const struct cli_args *args);
int cli_user_set(const struct cli_args *args);
int cli_user_rm(const struct cli_args *args);
int cli_quota_ls(struct cli_client *c, struct kb_arena *arena);
int cli_quota_set(struct cli_client *c, struct kb_arena *arena);
int cli_quota_rm(struct cli_client *c, struct kb_arena *arena);
int cli_log_repair(const struct cli_args *args);
int cli_stray_ls(const struct cli_args *args);
int cli_stray_rm(const struct cli_args *args);
int cli_produce(const struct cli_args *args);
int cli_consume(const struct cli_args *args);

/* The open transactions of the partitions that --topic names. */
int cli_txn_describe_open(struct cli_client *c, struct kb_arena *arena);
int cli_txn_abort_hanging(struct cli_client *c, struct kb_arena *arena);

#endif
