#include "broker/admin/util/list.h"

#include <libsmartcols/libsmartcols.h>
#include <stdlib.h>

#include "broker/admin/util/util.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

/* Titles are in upper case, so they cannot collide with the keys of a report, and nor can this. */
#define COLOR_KEY "#color"
enum { COLUMNS_MAX = 32 };

json_t *cli_row_add(json_t *rows, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    json_t *row = json_vpack_ex(NULL, 0, format, list);
    va_end(list);
    return json_array_append_new(rows, row) == 0 ? row : NULL;
}

void cli_row_cell(const struct cli_args *args, json_t *row, const char *title, const char *format,
                  ...)
{
    va_list list;
    char *text = NULL;
    if (args->json)
        return;
    va_start(list, format);
    if (vasprintf(&text, format, list) < 0)
        abort();
    va_end(list);
    (void)json_object_set_new(row, title, json_string_nocheck(text));
    free(text);
}

void cli_row_color(const struct cli_args *args, json_t *row, enum cli_color color)
{
    if (!args->json)
        (void)json_object_set_new(row, COLOR_KEY, json_integer(color));
}

void cli_cell_bytes(const json_t *value, struct kb_buf *ret)
{
    uint64_t bytes = (uint64_t)json_integer_value(value);
    double real = json_real_value(value);
    if (real < 0 || real > (double)INT64_MAX)
        kb_buf_printf(ret, "%g", real);
    else
        kb_buf_append_str(ret, CLI_BYTES_TEXT(json_is_real(value) ? (uint64_t)real : bytes));
}

void cli_cell_time(const json_t *value, struct kb_buf *ret)
{
    int64_t ms = json_integer_value(value);
    kb_buf_append_str(ret, ms == INT64_MAX ? "never" : CLI_TIME_TEXT(ms));
}

void cli_cell_duration(const json_t *value, struct kb_buf *ret)
{
    kb_buf_append_str(ret, CLI_DURATION_TEXT(json_integer_value(value)));
}

static void plain_cell(const json_t *value, struct kb_buf *ret)
{
    const struct kw_str text = {json_string_value(value), (int32_t)json_string_length(value)};
    if (json_is_integer(value))
        kb_buf_printf(ret, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    else if (json_is_real(value))
        kb_buf_printf(ret, "%.0f", json_real_value(value));
    else /* A NUL would end the cell. */
        kw_escape_controls(json_is_string(value) ? text : KW_STR("yes"), ret);
}

static const json_t *value_of(const json_t *row, const char *key)
{
    const char *dot = key != NULL ? strchr(key, '.') : NULL;
    if (dot == NULL)
        return json_object_get(row, key);
    return json_object_get(json_object_getn(row, key, (size_t)(dot - key)), dot + 1);
}

static void append_cell(const struct cli_column *c, const json_t *row, struct kb_buf *ret)
{
    const json_t *own = json_object_get(row, c->title + (c->title[0] == '>'));
    const json_t *value = own != NULL ? own : value_of(row, c->key);
    cli_cell_fn *cell = own == NULL && c->cell != NULL ? c->cell : plain_cell;
    size_t count = value != NULL && !json_is_null(value) && !json_is_false(value);
    if (json_is_array(value))
        count = json_array_size(value);
    if (count == 0)
        kb_buf_append_str(ret, c->absent != NULL ? c->absent : "-");
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            kb_buf_append_str(ret, c->separator != NULL ? c->separator : ",");
        cell(json_is_array(value) ? json_array_get(value, i) : value, ret);
    }
    kb_buf_append(ret, "", 1);
}

void cli_rows_print(const struct cli_args *args, json_t *rows, const struct cli_column *columns)
{
    const struct cli_column *shown[COLUMNS_MAX];
    const char *titles[COLUMNS_MAX + 1] = {NULL};
    KB_SCOPED_BUF text = {0};
    size_t count = 0;
    for (; columns->title != NULL; columns++) {
        if (columns->hidden)
            continue;
        KB_ASSERT(count < COLUMNS_MAX);
        shown[count] = columns;
        titles[count++] = columns->title;
    }
    struct libscols_table *table = cli_table_new(args, titles);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        struct libscols_line *line = scols_table_new_line(table, NULL);
        for (size_t k = 0; k < count; k++) {
            text.size = 0;
            append_cell(shown[k], row, &text);
            cli_table_set_cell(line, k, (const char *)text.data);
        }
        cli_table_color(args, table, (enum cli_color)cli_json_number(row, COLOR_KEY));
    }
    cli_table_print(table);
    json_decref(rows);
}

void cli_report_print(const struct cli_args *args, const char *key,
                      const struct cli_column *columns, json_t *report)
{
    if (args->json)
        cli_json_print(args, json_incref(report));
    else
        cli_rows_print(args, json_incref(json_object_get(report, key)), columns);
    json_decref(report);
}

void cli_list_print(const struct cli_args *args, const char *key, const struct cli_column *columns,
                    json_t *rows)
{
    cli_report_print(args, key, columns, json_pack("{s:o}", key, rows));
}
