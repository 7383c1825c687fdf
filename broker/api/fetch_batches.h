#ifndef API_FETCH_BATCHES_H
#define API_FETCH_BATCHES_H

/* The workarounds that change the batches or the aborted transactions of a Fetch response
 * (proto/kafka/workarounds.h). The result has the same meaning for every consumer. */

#include "broker/node/partition/partition.h"

struct fetch_batches_rules {
    bool omits_empty;     /* KW_WORKAROUND_OMIT_EMPTY_BATCHES */
    bool relists_aborted; /* KW_WORKAROUND_RELIST_ABORTED */
};

enum fetch_batches_step {
    FETCH_BATCHES_SEND,
    FETCH_BATCHES_PARSE, /* release the result, and repeat the read with `parsed` */
    FETCH_BATCHES_SKIP,  /* release the result, and read from *ret_offset */
};

/* Call it within the read's `done`. It may replace `aborted` and `records`, which the read still
 * owns. It sets *ret_offset only with FETCH_BATCHES_SKIP, and always above the read's offset. */
enum fetch_batches_step fetch_batches_adapt(struct node_read_op *read,
                                            struct fetch_batches_rules rules, int64_t *ret_offset);

#endif
