#ifndef HTTP_EXPOSITION_H
#define HTTP_EXPOSITION_H

#include "broker/admin/util/util.h"
#include "proto/cluster/status.pb-c.h"

/* Prometheus's text format. The samples of a family must directly follow its header. */

void http_metric_family(FILE *out, const char *name, const char *type, const char *help);
/* A family with one sample and no labels. */
void http_metric_single(FILE *out, const char *name, const char *type, const char *help,
                        double value);
/* name="value" in a new string. value may hold any bytes. */
char *http_metric_label(const char *name, struct kw_str value);
/* In seconds. label: of http_metric_label, or "". Prints nothing if h is NULL. */
void http_metric_histogram(FILE *out, const char *name, const char *label,
                           const Kvorum__StatusHistogram *h);

#endif
