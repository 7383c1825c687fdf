#ifndef CLI_LIST_H
#define CLI_LIST_H

/* A command builds a list once, as an array of JSON objects. Its table is printed from those rows
 * by a description of the columns. */

#include <jansson.h>

#include "broker/admin/util/args.h"
#include "proto/base/bytes.h"

enum cli_color { CLI_PLAIN, CLI_GREEN, CLI_YELLOW, CLI_RED };

/* Appends a value that is not null, or one element of an array. Times and durations are in ms.
 * The table escapes the result. */
typedef void cli_cell_fn(const json_t *value, struct kb_buf *ret);
cli_cell_fn cli_cell_bytes, cli_cell_time, cli_cell_duration;

struct cli_column {
    const char *title;  /* a leading '>' aligns it to the right; NULL ends the columns */
    const char *key;    /* "member" or "object.member" of a row; NULL: only cli_row_cell fills it */
    cli_cell_fn *cell;  /* NULL: text as it is, numbers without a fraction, and "yes" */
    const char *absent; /* for null, false, an empty array or no member; NULL: "-" */
    const char *separator; /* of an array's elements; NULL: "," */
    bool hidden;
};

/* Appends the result of json_pack to the array, and returns it borrowed. */
json_t *cli_row_add(json_t *rows, const char *format, ...);
/* For what a table shows and JSON does not: the text of the row's cell under this title, and the
 * row's colour. With -o json, they do nothing. */
void cli_row_cell(const struct cli_args *args, json_t *row, const char *title, const char *format,
                  ...) __attribute__((format(printf, 4, 5)));
void cli_row_color(const struct cli_args *args, json_t *row, enum cli_color color);

/* These three take their JSON. Without rows, a table prints nothing. */
void cli_rows_print(const struct cli_args *args, json_t *rows, const struct cli_column *columns);
/* With -o json it prints the report, and otherwise the table of the report's member `key`. */
void cli_report_print(const struct cli_args *args, const char *key,
                      const struct cli_column *columns, json_t *report);
/* The same for a report that has only this member. */
void cli_list_print(const struct cli_args *args, const char *key, const struct cli_column *columns,
                    json_t *rows);

#endif
