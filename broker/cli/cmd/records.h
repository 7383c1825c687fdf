#ifndef CLI_RECORDS_H
#define CLI_RECORDS_H

#include "broker/admin/client/consumer.h"

/* `produce` and `consume` for callers that have their own line format. Both print their errors and
 * return the exit code. */

enum { CLI_LINGER_MS = 5, CLI_DELIVERY_MS = 30000 };

/* All members are borrowed until the next line is parsed. */
struct cli_input_record {
    struct kw_bytes key;
    struct kw_bytes value;
    const struct kw_record_header *headers;
    int32_t headers_count;
    int32_t partition; /* -1: by its origin or its key */
    int32_t origin;    /* the partition that it came from, if the topic has it; -1: not known */
    int64_t timestamp_ms;
};
struct cli_produce_style {
    /* Split a line (the first is 1), which is passed as record->value without its line end. False,
     * after a message: stop reading and fail once the earlier lines are delivered. */
    bool (*parse)(void *arg, uint64_t number, struct cli_input_record *record);
    void *arg;
    const char *prompt; /* printed before each line, or NULL */
    bool one_record;    /* stdin is not read: parse is called once, with an empty line */
    bool skips_blank;   /* a line of white space is no record */
    bool erases;        /* records with a key and no partition are tombstones for produce_erase.h */
    bool idempotent;    /* needs acks=all */
    uint32_t linger_ms;
    uint32_t delivery_ms;
};
int cli_produce_with(const struct cli_args *args, const struct cli_produce_style *style);
/* The same, but the parsed keys and values are JSON, to encode with the schemas that args name. */
int cli_produce_encoded(const struct cli_args *args, const struct cli_produce_style *plain);

struct cli_consume_style {
    void (*print)(void *arg, const struct cli_consumed *c); /* NULL: as args says */
    void *arg;
    const char *const *partitions; /* a list or NULL for each operand; NULL: as args says */
    int64_t idle_ms;               /* stop when no record arrives for this long; -1: never */
    bool auto_create;              /* let the broker create missing topics */
    bool wait_for_topics;          /* a missing topic is no error */
    bool no_commit;                /* leave the group's offsets as they are */
    bool consumer_protocol;        /* join the group by KIP-848 */
};
int cli_consume_with(const struct cli_args *args, const struct cli_consume_style *style);
/* Says on stderr how many records of the operands are not due, if any. partitions has a list or
 * NULL for each operand. Failures are silent. */
void cli_report_waiting(const struct cli_args *args, const char *const *partitions);

/* Prints records for --decode, and warns of those that cannot be decoded. The object borrows the
 * arguments that it is created with. */
struct cli_decoding;
struct cli_decoder;
struct cli_format;
struct cli_decoding *cli_decoding_new(const struct cli_args *args, const struct cli_format *format,
                                      struct cli_decoder *decoder);
/* Reports the total if warnings were left out. Accepts NULL and returns NULL. */
struct cli_decoding *cli_decoding_free(struct cli_decoding *d);
void cli_decoding_print(struct cli_decoding *d, const char *topic, const struct cli_consumed *c);

#endif
