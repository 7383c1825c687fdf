/* Tables with the column widths and trailing spaces of Kafka's tools. */
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

static json_t *escaped(struct kw_str text)
{
    KB_SCOPED_BUF out = {0};
    kw_escape_controls(text, &out);
    return cli_str_json(out.size > 0 ? (struct kw_str){(const char *)out.data, (int32_t)out.size}
                                     : KW_STR(""));
}

void compat_print_text(struct kw_str text)
{
    json_auto_t *j = escaped(text);
    (void)fputs(json_string_value(j), stdout);
}

void compat_cell(json_t *cells, struct kw_str text)
{
    (void)json_array_append_new(cells, escaped(text.size > 0 ? text : KW_STR("-")));
}

void compat_cell_number(json_t *cells, int64_t number)
{
    (void)json_array_append_new(cells,
                                number < 0 ? json_string("-") : json_sprintf("%" PRId64, number));
}

void compat_columns_print(const struct compat_column *columns, size_t count, json_t *cells)
{
    size_t *widths = kb_new_array(size_t, count);
    for (size_t k = 0; k < count; k++) {
        (void)json_array_insert_new(cells, k, json_string(columns[k].name));
        widths[k] = columns[k].width;
    }
    for (size_t k = 0; k < count; k++) {
        for (size_t i = k; widths[k] > 0 && i < json_array_size(cells); i += count) {
            size_t size = json_string_length(json_array_get(cells, i));
            widths[k] = size > widths[k] ? size : widths[k];
        }
    }
    for (size_t row = 0; row < json_array_size(cells); row += count) {
        for (size_t k = 0; k < count; k++)
            (void)printf("%-*s%c", (int)widths[k],
                         json_string_value(json_array_get(cells, row + k)),
                         k + 1 < count ? ' ' : '\n');
    }
    (void)kb_free(widths);
    json_decref(cells);
}
