#include "replication/log/format/mirrored.h"

#include "proto/kafka/batch.h"

enum { CRC_AT = 17, SEQUENCE_AT = 53 };

/* The seal has no timestamp, so that retention and lookups by time see only the source's
 * timestamps. */
struct kb_block *log_seal_new(void)
{
    struct kb_block *b = kw_batch_new_marker(KW_CONTROL_COMMIT, 0, LOG_SEAL_PRODUCER_ID, 0, -1);
    kb_put_be32(b->data + SEQUENCE_AT, LOG_SEAL_SEQUENCE);
    kb_put_be32(b->data + CRC_AT,
                kb_crc32c(0, b->data + LOG_HEAD_CRC_FROM, b->size - LOG_HEAD_CRC_FROM));
    return b;
}
