#ifndef CLI_METER_H
#define CLI_METER_H

#include "broker/admin/util/util.h"

/* Counts records and their latencies in constant memory. Each power of two is split into
 * CLI_METER_STEPS buckets, so a percentile is less than 1 % too high. Zero-initialise. */
enum { CLI_METER_STEPS = 128, CLI_METER_BUCKETS = 58 * CLI_METER_STEPS };

struct cli_meter {
    uint64_t counts[CLI_METER_BUCKETS];
    uint64_t records;
    uint64_t max_us;
};

void cli_meter_add(struct cli_meter *m, uint64_t latency_us);
/* Throughput over elapsed_us and latency percentiles, as a new object or as one line. */
json_t *cli_meter_json(const struct cli_meter *m, uint64_t elapsed_us, int64_t record_bytes);
void cli_meter_print(const struct cli_meter *m, uint64_t elapsed_us, int64_t record_bytes,
                     const char *label, FILE *out);

#endif
