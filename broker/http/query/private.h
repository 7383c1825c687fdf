#ifndef HTTP_QUERY_PRIVATE_H
#define HTTP_QUERY_PRIVATE_H

#include "broker/admin/report/client_text.h"
#include "proto/cluster/status.pb-c.h"

/* Queries work like admin commands: they print to args->out, report errors with cli_error and
 * return an exit code. params is an object of strings. */
typedef int http_query_fn(const struct cli_args *args, const json_t *params);

http_query_fn http_query_login;
http_query_fn http_query_status;
http_query_fn http_query_overview;
http_query_fn http_query_traffic;
http_query_fn http_query_lag;
http_query_fn http_query_clients;
http_query_fn http_query_records;
http_query_fn http_query_search;
http_query_fn http_query_payload;
http_query_fn http_query_outcomes;
http_query_fn http_query_subjects;
http_query_fn http_query_subject;
http_query_fn http_query_schema;
http_query_fn http_query_contents;
http_query_fn http_query_open_transactions;
http_query_fn http_query_metrics;
http_query_fn http_query_broker;
http_query_fn http_query_configs;
http_query_fn http_query_plan;
/* Makes a change that the listener has parsed (change.h), and prints the result as a query does.
 * Also prints the body of a failure, and returns CLI_FAILED for a change that was made in part. */
int http_make_change(const struct cli_args *args, const json_t *change);

/* Returns a new array of the warnings that cli_error has printed, or with `warnings` false, of its
 * error messages. */
json_t *http_messages(bool warnings);
/* Returns a new object whose "error" is the first error message that cli_error has printed. */
json_t *http_error_json(void);

/* NULL if absent. */
static inline const char *http_param(const json_t *params, const char *name)
{
    return json_string_value(json_object_get(params, name));
}

/* These three report errors and return an exit code too; CLI_UNAUTHORIZED is a failed login. */
int http_security_of(const json_t *request, struct cli_security *ret);
int http_check_login(const struct cli_args *args);
/* The serving node's status, in the arena. */
int http_local_status(const struct cli_args *args, const Kvorum__StatusRequest *request,
                      struct kb_arena *arena, const Kvorum__StatusResponse **ret);

/* Write the running brokers as a bootstrap list with a NUL, or nothing if none runs. Reports errors
 * and returns an exit code. */
int http_find_brokers(const struct cli_args *args, struct kb_buf *ret);

/* Whether a partition of this internal topic has no leader in the client's metadata. The brokers'
 * lists of groups or transactions then lack some, without an error. */
bool http_lacks_coordinator(const struct cli_client *c, const char *topic);

struct cli_cluster;
/* What the metadata holds about a node. Borrowed from c; NULL if it is not registered. */
const Kvorum__StatusBroker *http_registration(const struct cli_cluster *c, int32_t id);

/* Print the metrics of the groups that the bootstrap node, which has this id, coordinates. */
void http_group_metrics(const struct cli_args *args, int32_t node_id, bool partitions);
/* Print the metrics of the mirrors, if that node, whose status is s, has any. */
void http_mirror_metrics(const struct cli_args *args, const Kvorum__StatusResponse *s);
/* Print the metrics of that node's bucket, if it has one. s has metrics. */
void http_bucket_metrics(FILE *out, const Kvorum__StatusResponse *s);

#endif
