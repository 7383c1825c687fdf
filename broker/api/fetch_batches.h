#ifndef API_FETCH_KAFKAJS_H
#define API_FETCH_KAFKAJS_H

/* kafkajs sees a Fetch response as a list of records, without the batches. So it never passes a
 * response that has only empty batches. It also starts at most one aborted transaction per record,
 * and one that starts late shows aborted records or hides committed ones.
 *
 * The adapted response has the same meaning for any other client that is taken for kafkajs. */

#include "broker/node/partition/partition.h"

enum fetch_kafkajs_step {
    FETCH_KAFKAJS_SEND,
    FETCH_KAFKAJS_PARSE, /* release the result, and repeat the read with `parsed` */
    FETCH_KAFKAJS_SKIP,  /* release the result, and read from *ret_offset */
};

/* Call it within the read's `done`. It may replace `aborted` and `records`, which the read still
 * owns. It sets *ret_offset only with FETCH_KAFKAJS_SKIP, and always above the read's offset. */
enum fetch_kafkajs_step fetch_kafkajs_adapt(struct node_read_op *read, int64_t *ret_offset);

#endif
