#ifndef CLI_SETUP_FINDINGS_H
#define CLI_SETUP_FINDINGS_H

/* The report of `kvorum doctor` and `kvorum cert check`: an array of checks with their results. */

#include "broker/admin/util/util.h"

enum setup_result { SETUP_OK, SETUP_WARNING, SETUP_FAILED, SETUP_UNKNOWN, SETUP_RESULTS };

/* Copies the strings. remedy may be NULL, and is dropped for SETUP_OK. */
void setup_finding_add(json_t *findings, const char *check, enum setup_result result,
                       const char *remedy, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
size_t setup_findings_count(const json_t *findings, enum setup_result result);
void setup_findings_print(const struct cli_args *args, json_t *findings);

#endif
