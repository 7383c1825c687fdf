#ifndef CLI_UTIL_H
#define CLI_UTIL_H

#include <inttypes.h>
#include <jansson.h>

#include "broker/admin/util/list.h"
#include "proto/kafka/names.h"
#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/mem.h"
#include "proto/kafka/api.h"
#include "proto/kafka/codec.h"

/* The clock, value parsers and output. A command runs in its own process, on one thread. */

enum { CLI_SCHEMA_VERSION = 1 };

/* printf arguments for "%.*s". */
#define CLI_STR(s) (int)(s).size, (s).data != NULL ? (s).data : ""

/* Monotonic. */
uint64_t cli_now_ms(void);
uint64_t cli_now_us(void);
/* Since 1970. */
int64_t cli_wall_ms(void);

/* ---- parse.c: values on the command line ---- */

/* "host:port", "host" or "[::1]:9092", optionally after a listener name ("PLAINTEXT://"); the port
 * is 9092 unless given. 0; -EPROTONOSUPPORT if the name says TLS or SASL; or -KB_EINVAL. */
int cli_address_parse(const char *text, size_t size, char **ret_host, uint16_t *ret_port);
/* The same for the first address of a comma-separated list. On success *list moves to the next. */
int cli_address_next(const char **list, char **ret_host, uint16_t *ret_port);
/* "2026-01-31T12:00:00", with ".123", and "Z", "+01:00" or nothing (UTC) behind it. A date alone is
 * its midnight. */
bool cli_parse_datetime(const char *text, int64_t *ret_ms);
/* The value of any time option: such a date, milliseconds since 1970, "now", or a duration before
 * now_ms such as "-1h". A time before 1970 gives 0. */
bool cli_parse_time(const char *text, int64_t now_ms, int64_t *ret_ms);
/* The same from the present, with errors and warnings on stderr. */
bool cli_read_time(const char *option, const char *text, int64_t *ret_ms);
/* "T" or "T:0,2,5-7": each partition number is given to fn; -1 = all of T. False: malformed. */
typedef void cli_partition_fn(void *arg, struct kw_str topic, int32_t partition);
bool cli_parse_topic(const char *text, cli_partition_fn *fn, void *arg);
/* The same for the part after the colon; NULL means all. In both, fn may be NULL. */
bool cli_parse_partitions(struct kw_str topic, const char *list, cli_partition_fn *fn, void *arg);
/* Prints that cli_parse_topic refuses this text, and returns CLI_USAGE. */
int cli_topic_syntax_fail(const char *text);
/* For an operand TOPIC[:P,…] of a command with --partition: the name as a new string, and the list
 * from either place, or NULL for none. Returns NULL after printing an error. */
char *cli_split_topic(const struct cli_args *args, const char *operand, const char **ret_list);
/* Whether the name matches an operand as a shell pattern, or there are no operands. */
bool cli_name_matches(const struct cli_args *args, struct kw_str name);
/* Split *rest at the first separator: *ret_field is the part before it, *rest the part after it.
 * False, and nothing changes, if the separator does not occur. */
bool cli_split_field(struct kw_bytes *rest, struct kw_str separator, struct kw_bytes *ret_field);

/* ---- text.c ---- */

/* The ending of a regular noun that follows this count. */
#define CLI_PLURAL(count) ((count) == 1 ? "" : "s")

/* Orders by topic name, then by index. */
int cli_partition_compare(struct kw_str topic_a, int32_t index_a, struct kw_str topic_b,
                          int32_t index_b);

/* Print the text to args->out with control characters escaped, and a newline. */
void cli_say(const struct cli_args *args, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Ends a dry run with "would TEXT". With -o json it prints the report instead, which it takes and
 * which may be NULL, with the status "planned" and the text as "action". Returns CLI_OK. */
int cli_would(const struct cli_args *args, json_t *report, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* One row of a help page, or of a Markdown table with two columns. */
void cli_help_row(FILE *out, bool markdown, const char *name, const char *doc);

/* ---- table.c: how answers look ----------------------------------------------------------------
 */

struct libscols_line;
struct libscols_table;
/* For a table whose rows differ from those in JSON; otherwise see list.h.
 * Column names, ending with NULL; a name that begins with '>' is aligned to the right. */
struct libscols_table *cli_table_new(const struct cli_args *args, const char *const *columns);
/* printf text of each cell. The tabs of the format separate the cells. */
void cli_table_row(struct libscols_table *t, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Escapes the text. */
void cli_table_set_cell(struct libscols_line *line, size_t column, const char *cell);
void cli_table_print(struct libscols_table *t); /* and frees it */
/* Null, or the text; bytes that are no UTF-8 as \xHH. */
json_t *cli_str_json(struct kw_str s);
json_t *cli_uuid_json(const struct kb_uuid *u);     /* null for none */
json_t *cli_text_json(const char *text);            /* null for NULL */
json_t *cli_number_json(bool known, int64_t value); /* null unless known */
json_t *cli_known_json(int64_t value);              /* null if negative */
json_t *cli_ids_json(const int32_t *ids, int32_t count);
/* A member of an object; "" or 0 if it is missing or has another type. */
const char *cli_json_text(const json_t *object, const char *key);
long long cli_json_number(const json_t *object, const char *key);
/* Print and free; schema_version and any args->plan_profile are added. jsonl: on one line. */
void cli_json_print(const struct cli_args *args, json_t *object);
/* "2026-01-31T12:00:00.123Z" */
const char *cli_time_text(int64_t wall_ms, char text[40]);
/* "1.2 G" */
const char *cli_bytes_text(uint64_t bytes, char text[16]);
/* "now", "6.2 s ago", "–" for negative. */
const char *cli_age_text(int64_t age_ms, char text[32]);
/* "35 s", "12 min" */
const char *cli_duration_text(int64_t ms, char text[32]);

/* The same as expressions. The text is valid until the enclosing block or branch ends. */
#define CLI_TIME_TEXT(wall_ms) cli_time_text((wall_ms), (char[40]){0})
#define CLI_BYTES_TEXT(bytes) cli_bytes_text((bytes), (char[16]){0})
#define CLI_AGE_TEXT(age_ms) cli_age_text((age_ms), (char[32]){0})
#define CLI_DURATION_TEXT(ms) cli_duration_text((ms), (char[32]){0})
/* Text that is coloured when it goes to a terminal that wants it. Borrows text. */
void cli_print_colored(const struct cli_args *args, enum cli_color color, const char *text);
/* Colour the last row that was added. */
void cli_table_color(const struct cli_args *args, struct libscols_table *t, enum cli_color color);

/* ---- watch.c: pictures that are drawn again ---------------------------------------------------
 */

/* Print one picture to args->out, and to key what tells it from another one: ages and counters left
 * out. Returns the exit code. */
typedef int cli_render_fn(const struct cli_args *args, FILE *key);
/* Once, or with --watch until a signal. */
int cli_show(const struct cli_args *args, cli_render_fn *render);
int cli_watch(const struct cli_args *args, cli_render_fn *render);
/* cli_watch for a view that has state or a pace of its own. */
struct cli_view {
    int (*render)(void *arg, const struct cli_args *args, FILE *key);
    void *arg;
    int64_t pause_ms;
    int64_t count; /* of renders, after which the last exit code is returned; -1 = no limit */
};
int cli_watch_view(const struct cli_args *args, const struct cli_view *view);
/* Sleep. False: SIGINT or SIGTERM has arrived. Both stay blocked from the first call on. */
bool cli_pause(int64_t ms);
/* fprintf with escaped arguments. cli_say, cli_error, cli_sentence_add and tables escape too. */
void cli_print(FILE *out, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
