#ifndef API_SCRAM_H
#define API_SCRAM_H

/* DescribeUserScramCredentials and AlterUserScramCredentials. */

struct node_request;

void api_describe_scram(struct node_request *rq);
void api_describe_scram_fail(struct node_request *rq, int error, const char *text);
/* Kvorum's own request of proto/cluster/passwords.proto. */
void api_compare_passwords(struct node_request *rq);
void api_alter_scram(struct node_request *rq);
void api_alter_scram_fail(struct node_request *rq, int error, const char *text);

#endif
