#ifndef CLI_DOUBTS_H
#define CLI_DOUBTS_H

/* Brokers compare names literally, as Kafka does, so they accept rules that match nothing. These
 * checks serve the commands, the console and `apply`. Each returns a static reason, or NULL. */

#include "proto/kafka/acl.h"

#define CLI_DOUBT "probably matches nothing"

const char *cli_acl_doubt(const struct kw_acl *acl);
/* Judges only the resource's type, pattern and this name. */
const char *cli_resource_doubt(const struct kw_acl *acl, const char *name);
const char *cli_principal_doubt(const char *principal);
/* Either may be NULL. "*" is the default. */
const char *cli_quota_doubt(const char *user, const char *client_id);

#endif
