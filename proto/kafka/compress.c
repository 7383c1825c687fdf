#include "proto/kafka/compress.h"

#include <lz4frame.h>
#include <lz4hc.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

enum {
    GZIP_WINDOW_BITS = 15 + 16,
    GZIP_MEMORY_LEVEL = 8,
    GZIP_LEVEL_DEFAULT = 6,
    LZ4_LEVEL_DEFAULT = 9, /* in Kafka this level selects the fast compressor */
    SNAPPY_BLOCK_BYTES = 32768,
    /* Above this level zstd would take up to 800 MB. With these sizes it takes about 22 MB. */
    ZSTD_SMALL_LEVEL_MAX = 9,
    ZSTD_WINDOW_BITS = 22,
    ZSTD_TABLE_BITS = 21,
};

struct kw_encoder {
    int codec;
    bool started;
    z_stream gzip;
    LZ4F_cctx *lz4;
    LZ4F_preferences_t lz4_preferences;
    ZSTD_CCtx *zstd;
};

/* Room for size more bytes at the end of b. */
static uint8_t *reserve(struct kb_buf *b, size_t size)
{
    kb_buf_reserve(b, size);
    return b->data + b->size;
}

bool kw_level_is_slow(int codec, int level)
{
    return (codec == KW_CODEC_GZIP && level > GZIP_LEVEL_DEFAULT) ||
           (codec == KW_CODEC_LZ4 && level > LZ4_LEVEL_DEFAULT) ||
           (codec == KW_CODEC_ZSTD && level > ZSTD_SMALL_LEVEL_MAX);
}

static void open_gzip(struct kw_encoder *e, int level)
{
    bool given = level >= Z_BEST_SPEED && level <= Z_BEST_COMPRESSION;
    int r = deflateInit2(&e->gzip, given ? level : GZIP_LEVEL_DEFAULT, Z_DEFLATED, GZIP_WINDOW_BITS,
                         GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY);
    KB_ASSERT(r == Z_OK);
}

static void write_gzip(struct kw_encoder *e, const void *data, size_t size, bool last,
                       struct kb_buf *ret)
{
    z_stream *z = &e->gzip;
    size_t room = deflateBound(z, size);
    int r = Z_OK;
    z->next_in = (Bytef *)(uintptr_t)data;
    z->avail_in = (uInt)size;
    while (last ? r != Z_STREAM_END : z->avail_in > 0) {
        z->next_out = reserve(ret, room);
        z->avail_out = (uInt)room;
        r = deflate(z, last ? Z_FINISH : Z_NO_FLUSH);
        KB_ASSERT(r != Z_STREAM_ERROR);
        ret->size += room - z->avail_out;
    }
}

static void write_snappy(const struct kw_encoder *e, const uint8_t *data, size_t size,
                         struct kb_buf *ret)
{
    static const uint8_t head[16] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1};
    if (!e->started)
        kb_buf_append(ret, head, sizeof(head));
    for (size_t at = 0; at < size; at += SNAPPY_BLOCK_BYTES) {
        size_t part = size - at < SNAPPY_BLOCK_BYTES ? size - at : SNAPPY_BLOCK_BYTES;
        size_t out = snappy_max_compressed_length(part);
        uint8_t *p = reserve(ret, 4 + out);
        snappy_status status = snappy_compress((const char *)data + at, part, (char *)p + 4, &out);
        KB_ASSERT(status == SNAPPY_OK);
        kb_put_be32(p, (uint32_t)out);
        ret->size += 4 + out;
    }
}

/* Java's decoder takes only independent blocks. */
static void open_lz4(struct kw_encoder *e, int level)
{
    e->lz4_preferences = (LZ4F_preferences_t){
        .frameInfo = {.blockMode = LZ4F_blockIndependent, .blockSizeID = LZ4F_max64KB},
        .autoFlush = 1};
    if (level > 0 && level != LZ4_LEVEL_DEFAULT)
        e->lz4_preferences.compressionLevel = level > LZ4HC_CLEVEL_MIN ? level : LZ4HC_CLEVEL_MIN;
    size_t r = LZ4F_createCompressionContext(&e->lz4, LZ4F_VERSION);
    KB_ASSERT(!LZ4F_isError(r));
}

static void add_lz4_output(struct kb_buf *b, size_t result)
{
    KB_ASSERT(!LZ4F_isError(result));
    b->size += result;
}

static void write_lz4(struct kw_encoder *e, const void *data, size_t size, bool last,
                      struct kb_buf *ret)
{
    size_t room = LZ4F_HEADER_SIZE_MAX + LZ4F_compressBound(size, &e->lz4_preferences);
    if (!e->started)
        add_lz4_output(ret,
                       LZ4F_compressBegin(e->lz4, reserve(ret, room), room, &e->lz4_preferences));
    if (size > 0)
        add_lz4_output(ret,
                       LZ4F_compressUpdate(e->lz4, reserve(ret, room), room, data, size, NULL));
    room = LZ4F_compressBound(0, &e->lz4_preferences);
    if (last)
        add_lz4_output(ret, LZ4F_compressEnd(e->lz4, reserve(ret, room), room, NULL));
}

static void open_zstd(struct kw_encoder *e, int level, uint64_t size)
{
    e->zstd = ZSTD_createCCtx();
    KB_ASSERT(e->zstd != NULL);
    (void)ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_compressionLevel, level);
    if (size != 0)
        (void)ZSTD_CCtx_setPledgedSrcSize(e->zstd, size);
    if (level > ZSTD_SMALL_LEVEL_MAX) {
        (void)ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_windowLog, ZSTD_WINDOW_BITS);
        (void)ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_hashLog, ZSTD_TABLE_BITS);
        (void)ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_chainLog, ZSTD_TABLE_BITS);
    }
}

static void write_zstd(struct kw_encoder *e, const void *data, size_t size, bool last,
                       struct kb_buf *ret)
{
    ZSTD_inBuffer in = {data, size, 0};
    size_t room = ZSTD_compressBound(size);
    size_t unflushed = 1;
    while (last ? unflushed > 0 : in.pos < in.size) {
        ZSTD_outBuffer out = {reserve(ret, room), room, 0};
        unflushed = ZSTD_compressStream2(e->zstd, &out, &in, last ? ZSTD_e_end : ZSTD_e_continue);
        KB_ASSERT(!ZSTD_isError(unflushed));
        ret->size += out.pos;
    }
}

int kw_encoder_new(int codec, int level, uint64_t size, struct kw_encoder **ret)
{
    if (codec < 0 || codec >= KW_CODEC_COUNT)
        return -KB_EUNSUPPORTED;
    struct kw_encoder *e = kb_new(struct kw_encoder);
    e->codec = codec;
    if (codec == KW_CODEC_GZIP)
        open_gzip(e, level);
    else if (codec == KW_CODEC_LZ4)
        open_lz4(e, level);
    else if (codec == KW_CODEC_ZSTD)
        open_zstd(e, level, size);
    *ret = e;
    return 0;
}

struct kw_encoder *kw_encoder_free(struct kw_encoder *e)
{
    if (e == NULL)
        return NULL;
    if (e->codec == KW_CODEC_GZIP)
        (void)deflateEnd(&e->gzip);
    (void)LZ4F_freeCompressionContext(e->lz4);
    (void)ZSTD_freeCCtx(e->zstd);
    return kb_free(e);
}

void kw_encoder_write(struct kw_encoder *e, const void *data, size_t size, bool last,
                      struct kb_buf *ret)
{
    switch (e->codec) {
    case KW_CODEC_GZIP:
        write_gzip(e, data, size, last, ret);
        break;
    case KW_CODEC_SNAPPY:
        write_snappy(e, data, size, ret);
        break;
    case KW_CODEC_LZ4:
        write_lz4(e, data, size, last, ret);
        break;
    case KW_CODEC_ZSTD:
        write_zstd(e, data, size, last, ret);
        break;
    default:
        kb_buf_append(ret, data, size);
        break;
    }
    e->started = true;
}

int kw_compress(int codec, const void *data, size_t size, struct kb_buf *ret)
{
    struct kw_encoder *e = NULL;
    int r = kw_encoder_new(codec, 0, size, &e);
    if (r == 0)
        kw_encoder_write(e, data, size, true, ret);
    (void)kw_encoder_free(e);
    return r;
}
