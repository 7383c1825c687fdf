#ifndef CLI_PRODUCE_ERASE_H
#define CLI_PRODUCE_ERASE_H

/* Finds the partitions that need a key's tombstone. Producers hash keys differently, may choose
 * partitions themselves, and topics gain partitions, so it reads the topic, once for all keys.
 * A tombstone in every partition would be simpler, but a consumer that merges partitions could then
 * apply it after the key's next value. */

#include "broker/admin/client/consumer.h"
#include "broker/admin/client/partitioner.h"
#include "broker/admin/util/args.h"

enum { CLI_ERASURE_BYTES_MAX = 1 << 30 }; /* of the keys and their bookkeeping */

struct cli_erasure;

/* Everything is borrowed. */
struct cli_erasure_options {
    const struct cli_args *args;
    struct cli_loop *loop;
    struct cli_wire *wire;
    size_t topic;
    enum cli_partitioner partitioner; /* for keys that are not found */
    uint64_t search_ms;               /* in all, or with args->limits_silence, without a record */
};
struct cli_erasure *cli_erasure_new(const struct cli_erasure_options *options);
/* After the wire. Accepts NULL and returns NULL. */
struct cli_erasure *cli_erasure_free(struct cli_erasure *e);

/* Copies the key, unless it has it. False if it does not fit. Only before the search. */
bool cli_erasure_add(struct cli_erasure *e, struct kw_bytes key, uint64_t line);
/* Call it after each change of the wire, once the topic is known. True when the search has ended;
 * it has then warned of keys that it did not find, and of records that it did not read. */
bool cli_erasure_search(struct cli_erasure *e);
/* Whether the tombstones reach every partition that holds one of the keys. */
bool cli_erasure_is_complete(const struct cli_erasure *e);

struct cli_tombstone {
    struct kw_bytes key; /* owned by the erasure */
    int32_t partition;
    uint64_t line; /* the first one with the key */
};
/* After the search. Each key gets at least one. False after the last. */
bool cli_erasure_next(struct cli_erasure *e, struct cli_tombstone *ret);

#endif
