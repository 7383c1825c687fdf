#ifndef CLI_PRODUCE_ORIGIN_H
#define CLI_PRODUCE_ORIGIN_H

/* The partition that a replayed record came from. */

#include "broker/admin/util/args.h"
#include "broker/admin/util/record_reader.h"

/* Of the topic in the first operand. Zero-initialise it. */
struct cli_origins {
    int64_t *ends; /* of its partitions, before the first replayed record; -1: not known */
    int32_t count;
    bool loaded;
};

/* -1 if the record neither is from this topic nor is a dead letter of it. The result may lie beyond
 * the topic's partitions. It blocks for two requests at the first record from this topic. */
int32_t cli_origin_of(struct cli_origins *o, const struct cli_args *args,
                      const struct cli_record_reader *record);
void cli_origins_release(struct cli_origins *o);

#endif
