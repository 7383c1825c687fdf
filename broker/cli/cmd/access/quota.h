#ifndef CLI_QUOTA_H
#define CLI_QUOTA_H

/* The quota requests of `kvorum quota` and kafka-configs. Both print their error and return the
 * exit code. */

#include "broker/admin/report/client_text.h"

enum { CLI_QUOTA_MATCH_EXACT, CLI_QUOTA_MATCH_DEFAULT, CLI_QUOTA_MATCH_ANY };

/* Kafka's name for a quota's name or alias, or NULL. *ret_limit is 0 if the text is no limit. */
const char *cli_quota_parse(const char *name, const char *text, double *ret_limit);

/* *ret is in the arena. */
int cli_quotas_describe(struct cli_client *c, struct kb_arena *arena,
                        const struct kw_describe_client_quotas_request *request,
                        const struct kw_describe_client_quotas_response **ret);
int cli_quotas_alter(struct cli_client *c, struct kb_arena *arena,
                     struct kw_alter_client_quotas_request_entry *entry);

#endif
