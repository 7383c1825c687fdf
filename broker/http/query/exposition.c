#include "broker/http/query/exposition.h"

#include "proto/base/histogram.h"

void http_metric_family(FILE *out, const char *name, const char *type, const char *help)
{
    (void)fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void http_metric_single(FILE *out, const char *name, const char *type, const char *help,
                        double value)
{
    http_metric_family(out, name, type, help);
    (void)fprintf(out, "%s %.15g\n", name, value);
}

char *http_metric_label(const char *name, struct kw_str value)
{
    struct kb_buf label = {0};
    json_auto_t *valid = cli_str_json(value); /* one invalid UTF-8 sequence would fail the scrape */
    const char *text = json_string_value(valid);
    kb_buf_printf(&label, "%s=\"", name);
    for (size_t i = 0; i < json_string_length(valid); i++) {
        unsigned char c = (unsigned char)text[i];
        if (c == '\n')
            kb_buf_append_str(&label, "\\n");
        else if (c == '"' || c == '\\')
            kb_buf_printf(&label, "\\%c", c);
        else if (c < ' ' || c == 0x7f)
            kb_buf_printf(&label, "\\\\x%02x", c);
        else
            kb_buf_append(&label, &c, 1);
    }
    kb_buf_append(&label, "\"", 2);
    return (char *)label.data;
}

void http_metric_histogram(FILE *out, const char *name, const char *label,
                           const Kvorum__StatusHistogram *h)
{
    const char *comma = *label != '\0' ? "," : "";
    uint64_t count = 0;
    if (h == NULL)
        return;
    for (size_t i = 0; i < h->n_counts; i++) {
        count += h->counts[i];
        if (i + 1 < KB_HISTOGRAM_BUCKETS)
            (void)fprintf(out, "%s_bucket{%s%sle=\"%g\"} %" PRIu64 "\n", name, label, comma,
                          (double)kb_histogram_bound_us(i) / 1e6, count);
    }
    char *labels = *label != '\0' ? kb_asprintf("{%s}", label) : kb_strdup("");
    (void)fprintf(out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, label, comma, count);
    (void)fprintf(out, "%s_sum%s %.6f\n", name, labels, (double)h->sum_us / 1e6);
    (void)fprintf(out, "%s_count%s %" PRIu64 "\n", name, labels, count);
    (void)kb_free(labels);
}
