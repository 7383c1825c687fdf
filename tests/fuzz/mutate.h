#ifndef FUZZ_MUTATE_H
#define FUZZ_MUTATE_H

#include <protobuf-c/protobuf-c.h>

#include "proto/base/bytes.h"

/* Mutations that know protobuf. A changed byte hardly ever gives a message one more field or a
 * number that is longer, for the sizes around it no longer fit; and protobuf-c, which has no
 * instrumentation, shows the fuzzer no way there. */

size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t size_max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed);

/* What a target may replace by the present value: an epoch or offset, and the id of its topic. */
#define FUZZ_PRESENT_NUMBER 7777
#define FUZZ_PRESENT_ID "TTTTTTTTTTTTTTTT"

/* An input is lead_bytes and then pieces, some of which hold a message. */
struct fuzz_format {
    const ProtobufCMessageDescriptor *descriptor;
    size_t lead_bytes;
    size_t size_back; /* the low 16 bits of a message's size begin so many bytes before it */
    /* Takes a piece, a byte at least; true if it holds a message. */
    bool (*take_piece)(struct kb_view *in, struct kb_view *ret_message);
};

/* A target's LLVMFuzzerCustomMutator: changes fields of one message, in its piece or in a copy
 * behind it; each third time bytes, as libFuzzer does. The new size. */
size_t fuzz_mutate(const struct fuzz_format *f, uint8_t *data, size_t size, size_t size_max,
                   unsigned seed);

#endif
