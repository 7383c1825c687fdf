#ifndef KW_BATCH_SHAPE_H
#define KW_BATCH_SHAPE_H

#include "proto/kafka/batch.h"

/* The first checks of kw_batch_check, which need no topic and read only the header: data is exactly
 * one batch of magic 2, with an allowed codec. */
void kw_batch_check_shape(const void *data, size_t size, bool zstd_allowed,
                          struct kw_batch_verdict *ret);

#endif
