/* Throughput and latency percentiles of a stream of records. */
#include "broker/admin/report/meter.h"

static const struct {
    const char *name;
    uint64_t permille;
} percentiles[] = {{"p50", 500}, {"p95", 950}, {"p99", 990}, {"p999", 999}, {"max", 1000}};
#define PERCENTILES (sizeof(percentiles) / sizeof(percentiles[0]))

void cli_meter_add(struct cli_meter *m, uint64_t latency_us)
{
    size_t shift = 0;
    while ((latency_us >> shift) / 2 >= CLI_METER_STEPS)
        shift++;
    m->counts[shift * CLI_METER_STEPS + (latency_us >> shift)]++;
    m->records++;
    if (latency_us > m->max_us)
        m->max_us = latency_us;
}

static uint64_t percentile_us(const struct cli_meter *m, uint64_t permille)
{
    uint64_t rank = (m->records * permille + 999) / 1000;
    uint64_t bucket = 0;
    for (uint64_t seen = m->counts[0]; seen < rank;)
        seen += m->counts[++bucket];
    uint64_t shift = bucket < CLI_METER_STEPS ? 0 : bucket / CLI_METER_STEPS - 1;
    uint64_t bound = ((bucket - shift * CLI_METER_STEPS + 1) << shift) - 1;
    return bound < m->max_us ? bound : m->max_us;
}

static double per_second(const struct cli_meter *m, uint64_t elapsed_us)
{
    return elapsed_us > 0 ? (double)m->records * 1e6 / (double)elapsed_us : 0;
}

json_t *cli_meter_json(const struct cli_meter *m, uint64_t elapsed_us, int64_t record_bytes)
{
    double rate = per_second(m, elapsed_us);
    json_t *latency = m->records > 0 ? json_object() : json_null();
    for (size_t i = 0; m->records > 0 && i < PERCENTILES; i++) {
        uint64_t us = percentile_us(m, percentiles[i].permille);
        (void)json_object_set_new(latency, percentiles[i].name, json_integer((json_int_t)us));
    }
    return json_pack("{s:I, s:f, s:f, s:o}", "records", (json_int_t)m->records, "records_per_s",
                     rate, "bytes_per_s", rate * (double)record_bytes, "latency_us", latency);
}

void cli_meter_print(const struct cli_meter *m, uint64_t elapsed_us, int64_t record_bytes,
                     const char *label, FILE *out)
{
    double rate = per_second(m, elapsed_us);
    cli_print(out, "%s %" PRIu64 " records, %.0f/s, %.2f MiB/s", label, m->records, rate,
              rate * (double)record_bytes / (1 << 20));
    for (size_t i = 0; m->records > 0 && i < PERCENTILES; i++)
        cli_print(out, "%s %s %.1f", i == 0 ? "; latency in ms:" : ",", percentiles[i].name,
                  (double)percentile_us(m, percentiles[i].permille) / 1000);
    (void)fputc('\n', out);
}
