#ifndef CLI_SETUP_BUCKET_H
#define CLI_SETUP_BUCKET_H

/* The settings for --bucket. Functions that return a bool print why it is false. */

#include "broker/cli/setup/cluster.h"

#define SETUP_BUCKET_KEYS "bucket.properties"

/* Appends the lines of server.properties that name the cluster's bucket. */
bool setup_bucket_format(const struct setup_cluster *s, bool has_keys, struct kb_buf *to);
static inline bool setup_bucket_is_directory(const struct setup_cluster *s)
{
    return s->bucket != NULL && s->bucket[0] == '/';
}
/* Reads one access key from a file in AWS's syntax or the node's, and appends it in the node's. */
bool setup_bucket_read_keys(const char *path, struct kb_buf *to);

#endif
