/* Any bytes as metadata: the first byte chooses. 0: a snapshot; 1: records of the metadata log,
 * replayed from the first on, those that are refused left out. Both are framed { u32 size, u32 CRC,
 * record }; the CRCs are made right first, so that damage reaches the records. Whatever image comes
 * out must be one that its own snapshot gives back. */
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/image.h"
#include "proto/base/assert.h"
#include "proto/cluster/metadata.pb-c.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/mutate.h"

static void check_image(const struct meta_image *image)
{
    struct kb_buf once = {0};
    struct kb_buf twice = {0};
    struct meta_image *copy = NULL;
    meta_snapshot_write(image, &once);
    int r = meta_snapshot_read(kb_view_of(once.data, once.size), &copy);
    KB_ASSERT(r == 0);
    meta_snapshot_write(copy, &twice);
    KB_ASSERT(once.size == twice.size && memcmp(once.data, twice.data, once.size) == 0);
    struct meta_image *clone = meta_image_clone(copy);
    KB_ASSERT(meta_image_content_hash(clone) == meta_image_content_hash(image));
    (void)meta_image_free(clone);
    (void)meta_image_free(copy);
    kb_buf_release(&once);
    kb_buf_release(&twice);
}

static void replay(const uint8_t *data, size_t size)
{
    struct meta_image *image = meta_image_new();
    struct meta_delta delta = {0};
    struct kb_view in = kb_view_of(data, size), record;
    while (fuzz_take_frame(&in, &record)) {
        uint64_t hash = meta_image_content_hash(image);
        int r = meta_image_apply(image, meta_image_last_index(image) + 1, 1, record, &delta);
        KB_ASSERT(r == 0 || meta_image_content_hash(image) == hash);
    }
    meta_delta_finish(&delta);
    meta_delta_release(&delta);
    check_image(image);
    (void)meta_image_free(image);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct meta_image *image = NULL;
    if (size == 0)
        return 0;
    uint8_t *copy = malloc(size);
    memcpy(copy, data + 1, size - 1);
    fuzz_seal_frames(copy, size - 1);
    if (data[0] % 2 == 1) {
        replay(copy, size - 1);
    } else if (meta_snapshot_read(kb_view_of(copy, size - 1), &image) == 0) {
        check_image(image);
        (void)meta_image_free(image);
    }
    free(copy);
    return 0;
}

static bool take_piece(struct kb_view *in, struct kb_view *ret_message)
{
    if (fuzz_take_frame(in, ret_message))
        return true;
    (void)fuzz_take_bytes(in, in->size);
    return false;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    static const struct fuzz_format format = {.descriptor = &kc__record__descriptor,
                                              .lead_bytes = 1,
                                              .size_back = 6,
                                              .take_piece = take_piece};
    return fuzz_mutate(&format, data, size, size_max, seed);
}
