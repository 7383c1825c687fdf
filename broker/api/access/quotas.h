#ifndef API_QUOTAS_H
#define API_QUOTAS_H

/* DescribeClientQuotas and AlterClientQuotas. */

struct node_request;

void api_describe_quotas(struct node_request *rq);
void api_describe_quotas_fail(struct node_request *rq, int error, const char *text);
void api_alter_quotas(struct node_request *rq);
void api_alter_quotas_fail(struct node_request *rq, int error, const char *text);

#endif
