#ifndef CLI_COMPAT_PRIVATE_H
#define CLI_COMPAT_PRIVATE_H

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/compat/compat.h"
#include "broker/admin/report/client_text.h"

/* Unless stated otherwise, a function here that returns int prints its errors on stderr and returns
 * an enum cli_exit. Tables end with a zeroed row. */

enum { COMPAT_NAMES_MAX = 3 };

enum compat_kind {
    COMPAT_SINGLE,   /* at most once */
    COMPAT_REPEATED, /* any number of times */
    COMPAT_OPTIONAL, /* at most once; without a value it has the value "" */
    COMPAT_ACTION,   /* a tool that has actions needs exactly one */
    COMPAT_VERB,     /* an action written without dashes */
};
struct compat_flag {
    const char *names[COMPAT_NAMES_MAX]; /* the current name, then other spellings */
    const char *value;                   /* placeholder in the help page; NULL: takes no value */
    const char *doc;
    enum compat_kind kind;
    unsigned actions;     /* an action's own bit; else the actions that take the flag, 0 = all */
    const char *property; /* the client property that the flag sets, or NULL */
};
struct compat_property {
    const char *key;
    const char *values; /* "TEXT", "MS", "N", or the choices: "true|false" */
    const char *doc;
    const struct compat_tool *tool; /* the only one that it concerns, or NULL */
};

struct compat_line;
struct compat_tool {
    const char *name;
    const char *doc;
    int (*run)(const struct compat_line *line, struct cli_args *args);
    /* The tool's own flags, which hide common flags of the same name. */
    const struct compat_flag *flags;
    /* The properties of the line reader or formatter, and the flag that sets them; or NULL. */
    const struct compat_property *format;
    const char *format_flag;
};
extern const struct compat_tool compat_topics, compat_api_versions, compat_cluster, compat_producer,
    compat_consumer, compat_groups, compat_configs, compat_acls;
extern const struct compat_tool *const compat_tools[];
extern const struct compat_flag compat_common_flags[];
extern const struct compat_property compat_client_properties[];

/* ---- flags.c ---- */

struct compat_given {
    const struct compat_flag *flag;
    const char *value; /* borrowed from argv; "" if there is none */
};
/* A parsed command line. */
struct compat_line {
    const struct compat_tool *tool;
    unsigned action; /* 0: none */
    struct compat_given *given;
    size_t count;
    json_t *properties; /* key -> validated text; filled by properties.c */
};
/* Parse argv[1..] without any I/O but error messages. Release the line after a failure too. */
int compat_parse(const struct compat_tool *tool, int argc, char *const *argv,
                 struct compat_line *line);
void compat_line_release(struct compat_line *line);
/* The tool's own flags, then the common ones; NULL behind the last. */
const struct compat_flag *compat_flag_at(const struct compat_tool *tool, size_t index);
/* The value of a flag, by its current name; NULL if it was not given. */
const char *compat_value(const struct compat_line *line, const char *name);
bool compat_has(const struct compat_line *line, const char *name);
/* The next value of a repeated flag, or NULL. Start with *cursor = 0. */
const char *compat_next(const struct compat_line *line, const char *name, size_t *cursor);
/* All values of a repeated flag. False, with a message, if there are more than max. */
bool compat_values(const struct compat_line *line, const char *name, const char **ret, size_t max,
                   size_t *ret_count);
/* *ret stays if the flag was not given. False, with a message, for a bad value. */
bool compat_number(const struct compat_line *line, const char *name, int64_t min, int64_t max,
                   int64_t *ret);
/* False, with a message, if the flag is missing or empty. */
bool compat_require(const struct compat_line *line, const char *name);
/* False, with a message, if both flags are given. */
bool compat_exclusive(const struct compat_line *line, const char *a, const char *b);
/* The text without the white space at both ends. */
struct kw_str compat_trim(struct kw_str text);

/* ---- properties.c ---- */

/* Read the file of --command-config, if there is one. */
int compat_properties_load(struct compat_line *line);
/* Add the properties that flags set. They override the file. */
int compat_properties_from_flags(struct compat_line *line);
/* Text is owned by the line. A choice is returned as its table spells it. */
const char *compat_text(const struct compat_line *line, const char *key, const char *fallback);
bool compat_bool(const struct compat_line *line, const char *key, bool fallback);
int64_t compat_millis(const struct compat_line *line, const char *key, int64_t fallback);

/* ---- pattern.c ---- */

/* NULL if the topic pattern is invalid. The caller frees the result (tls/pattern.h). */
struct tls_pattern *compat_pattern_compile(const char *pattern);
/* Append to the array `names` the sorted topics of the client's metadata that match. Without
 * `internal`, an internal topic matches only its exact name. */
int compat_match_topics(const struct cli_client *c, const char *pattern, bool internal,
                        json_t *names);

/* ---- run.c ---- */

/* Initialise the client and wait until a broker serves metadata, at most args->timeout_ms. Release
 * the client after a failure too. */
int compat_connect(struct cli_client *c, const struct cli_args *args);
/* Run an admin command and take its JSON result, which the caller owns; NULL if there is none. */
int compat_call(int (*command)(const struct cli_args *), const struct cli_args *args, json_t **ret);

/* ---- columns.c: Kafka's tables ---- */

struct compat_column {
    const char *name;
    size_t width; /* at least; 0: not padded */
};
/* A table is a JSON array of its cells, row by row. Control characters are escaped. Empty text and
 * negative numbers become "-". */
void compat_cell(json_t *cells, struct kw_str text);
void compat_cell_number(json_t *cells, int64_t number);
/* Print the first `count` columns' names and the cells, and free the cells. */
void compat_columns_print(const struct compat_column *columns, size_t count, json_t *cells);
/* Print text from the cluster with control characters escaped. */
void compat_print_text(struct kw_str text);

/* ---- help.c, group_describe.c ---- */

void compat_print_help(const struct compat_tool *tool, FILE *out);
int compat_group_describe(const struct compat_line *line, struct cli_client *c, const char *name);

#endif
