#ifndef CLI_QUOTA_H
#define CLI_QUOTA_H

/* The quota requests of `kvorum quota` and kafka-configs. Both print their error and return the
 * exit code. */

#include "broker/cli/report/client_text.h"

enum { CLI_QUOTA_MATCH_EXACT, CLI_QUOTA_MATCH_DEFAULT, CLI_QUOTA_MATCH_ANY };

/* *ret is in the arena. */
int cli_quotas_describe(struct cli_client *c, struct kb_arena *arena,
                        const struct kw_describe_client_quotas_request *request,
                        const struct kw_describe_client_quotas_response **ret);
int cli_quotas_alter(struct cli_client *c, struct kb_arena *arena,
                     struct kw_alter_client_quotas_request_entry *entry);

#endif
