#ifndef API_QUOTAS_H
#define API_QUOTAS_H

/* DescribeClientQuotas. No quota can be set, so the list is empty. kafka-configs needs that
 * response before it describes a user's SCRAM credentials. */

struct node_request;

void api_describe_quotas(struct node_request *rq);
void api_describe_quotas_fail(struct node_request *rq, int error, const char *text);

#endif
