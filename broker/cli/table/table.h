#ifndef CLI_TABLE_H
#define CLI_TABLE_H

#include "broker/admin/util/options.h"

/* The commands, with one file for each section of `kvorum help`. The verbs of a noun are adjacent.
 */

/* Ends the doc of each option that cli_read_time reads. */
#define CLI_TIME_FORMS ": 2026-01-31T12:00:00Z, -1h, now or milliseconds"

struct cli_section {
    const char *title;
    const struct cli_command *commands;
    size_t count;
};

extern const struct cli_section cli_section_cluster;
extern const struct cli_section cli_section_topics;
extern const struct cli_section cli_section_schemas;
extern const struct cli_section cli_section_groups;
extern const struct cli_section cli_section_access;
extern const struct cli_section cli_section_storage;
extern const struct cli_section cli_section_copies;
extern const struct cli_section cli_section_setup;

#endif
