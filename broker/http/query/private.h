#ifndef HTTP_QUERY_PRIVATE_H
#define HTTP_QUERY_PRIVATE_H

#include "broker/cli/report/client_text.h"

/* Queries work like admin commands: they print to args->out, report errors with cli_error and
 * return an exit code. params is an object of strings. */
typedef int http_query_fn(const struct cli_args *args, const json_t *params);

http_query_fn http_query_overview;
http_query_fn http_query_traffic;
http_query_fn http_query_lag;
http_query_fn http_query_records;
http_query_fn http_query_metrics;

/* NULL if absent. */
static inline const char *http_param(const json_t *params, const char *name)
{
    return json_string_value(json_object_get(params, name));
}

/* Print the metrics of the groups that the bootstrap node coordinates. */
void http_group_metrics(const struct cli_args *args, bool partitions);

#endif
