#ifndef API_CONFIGS_H
#define API_CONFIGS_H

/* ListConfigResources, and the part of IncrementalAlterConfigs that a broker handles itself. */

#include "broker/api/internal.h"

void api_list_config_resources(struct node_request *rq);
void api_list_config_resources_fail(struct node_request *rq, int error, const char *text);
/* For node_api.handle_locally. */
bool api_alter_configs_locally(struct node_request *rq);
/* True if the resource name is this node's id. */
bool api_is_own_id(const struct node *n, struct kw_str name);

#endif
