#ifndef CLI_PRODUCE_CHECK_H
#define CLI_PRODUCE_CHECK_H

/* Produce has no way to validate, so a dry run compares the records with the topic's configs. */

#include "broker/cli/cmd/records.h"

struct cli_record_limits {
    bool known; /* false if the user may not read the configs: every record passes */
    bool needs_key, uses_append_time;
    int64_t bytes, before_ms, after_ms;
};

/* For the topic in the first operand. Returns an exit code, told on stderr. */
int cli_record_limits_load(const struct cli_args *args, struct cli_record_limits *ret);
/* Refuses tombstones for that topic if it is not compacted. Returns an exit code, told on stderr.
 */
int cli_check_erasable(const struct cli_args *args);
/* NULL, or a static text that says why a broker would refuse the record. */
const char *cli_record_refusal(const struct cli_record_limits *limits, const struct cli_args *args,
                               const struct cli_input_record *record);

#endif
