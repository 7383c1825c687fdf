#ifndef API_STATUS_BUCKET_H
#define API_STATUS_BUCKET_H

/* The bucket, tiered partitions and backups in the status response. Nothing here asks the bucket.
 * Results live in the arena, whose `failed` says that it is full. */

#include "broker/api/internal.h"
#include "proto/cluster/status.pb-c.h"

struct node_partition;

/* Sets ret->bucket if the node has one, and ret->backups if it or the metadata knows of any. */
void api_status_bucket(struct node *n, struct kb_arena *arena, Kvorum__StatusResponse *ret);
/* NULL unless the topic is tiered. `local` is p's replica here, and must have a log. */
Kvorum__StatusTier *api_status_tier(struct kb_arena *arena, const struct meta_partition *p,
                                    struct node_partition *local);
/* Adds a tiered topic's remote size and upload lag. */
void api_status_tiered_topic(struct node *n, const struct meta_topic *topic,
                             Kvorum__StatusTopic *ret);

#endif
