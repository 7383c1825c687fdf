#ifndef SRV_CONFIG_SAMPLE_H
#define SRV_CONFIG_SAMPLE_H

/* The compat image has Kafka's sample files for start scripts to edit. A sample that nobody has
 * edited must not override the environment's setup, so it ends with the digest of its own text
 * (deploy/image/assemble). */

#include <stdbool.h>
#include <stddef.h>

struct srv_sample {
    bool found;              /* the text began as a sample */
    unsigned unedited_lines; /* the sample's length, or 0 if any line of it was edited */
    bool untouched;          /* unedited, and nothing was appended */
};
struct srv_sample srv_sample_inspect(const char *text, size_t size);

/* The sample's value of log.dirs. */
#define SRV_SAMPLE_DIRECTORY "/tmp/kraft-combined-logs"

#endif
