#ifndef API_OTLP_H
#define API_OTLP_H

/* Labels a client's metrics, which say nothing about who sent them. They are OpenTelemetry's
 * protobuf message MetricsData, which is also a valid ExportMetricsServiceRequest. */

#include "proto/base/bytes.h"
#include "proto/kafka/codec.h"

struct api_label {
    const char *key;
    struct kw_str value; /* null: the label is left out */
};

/* Appends the metrics to out, with the labels as attributes of each resource. They replace the
 * client's attributes of those names. The metrics themselves are not parsed. 0, -KB_ECORRUPT, or
 * -KB_ETOOBIG if more than bytes_max would be appended; after an error out has its former size. */
int api_otlp_label(struct kb_view metrics, const struct api_label *labels, size_t count,
                   size_t bytes_max, struct kb_buf *out);

/* The partial_success of an ExportMetricsServiceResponse. Zero if it has none or is malformed. */
struct api_otlp_rejection {
    uint64_t points;
    struct kb_view message; /* in the response; a mere warning if no points are rejected */
};
struct api_otlp_rejection api_otlp_rejection(struct kb_view response);

#endif
