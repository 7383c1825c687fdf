#ifndef CLI_BUCKET_H
#define CLI_BUCKET_H

/* The bucket, the tiered partitions and the last backup, summed up from the nodes' status. */

#include "broker/admin/report/cluster.h"

/* Some node that responded has a bucket. */
bool cli_has_bucket(const struct cli_cluster *c);
/* A new object, or a JSON null without a bucket. */
json_t *cli_bucket_json(const struct cli_cluster *c);
/* A line each on the bucket, on backups and on a running restore, if there is a bucket. */
void cli_bucket_print(const struct cli_cluster *c, FILE *out);
/* Whether the last complete backup is too old for the schedule. */
bool cli_backup_is_overdue(uint64_t age_ms, uint64_t interval_ms);
/* Append a sentence for late uploads, a failed or overdue backup, a stuck restore, and brokers
 * without a bucket. */
void cli_bucket_warn(const struct cli_cluster *c, json_t *list);

#endif
