#ifndef FUZZ_INPUT_H
#define FUZZ_INPUT_H

#include "proto/base/bytes.h"

/* What targets share: reading their input, and right checksums, without which changed bytes reach
 * nothing but the check. */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* From the front of in. Behind its end numbers are 0, and bytes (borrowed) fewer. */
uint8_t fuzz_take_byte(struct kb_view *in);
size_t fuzz_take_be16(struct kb_view *in);
struct kb_view fuzz_take_bytes(struct kb_view *in, size_t size);

/* Metadata records are framed { u32 size, u32 CRC, record }. False when no whole frame is left. */
enum { FUZZ_FRAME_HEAD = 8 };
bool fuzz_take_frame(struct kb_view *in, struct kb_view *ret_record);

/* Make checksums right, in place, as far as the bytes are record batches, such frames, or a
 * snapshot of producers. */
void fuzz_seal_batches(uint8_t *data, size_t size);
void fuzz_seal_frames(uint8_t *data, size_t size);
void fuzz_seal_producers(uint8_t *data, size_t size);

/* Of the log only failed assertions are printed; with KVORUM_FUZZ_LOG set, all of it. */
void fuzz_quiet_log(void);

#endif
