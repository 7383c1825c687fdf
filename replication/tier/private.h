#ifndef TIER_PRIVATE_H
#define TIER_PRIVATE_H

/* The encoding that footers and manifests share; see README.md. */

#include "proto/base/err.h"
#include "proto/kafka/codec.h"
#include "replication/tier/object.h"

enum { TIER_FORMAT_VERSION = 1, TIER_LABELLED_VERSION = 2, TIER_TRAILER_BYTES = 16 };
#define TIER_FOOTER_MAGIC "KVTOBJ"
#define TIER_MANIFEST_MAGIC "KVTMAN"

void tier_put32(struct kb_buf *b, uint32_t value);
void tier_put64(struct kb_buf *b, uint64_t value);
void tier_put_name(struct kb_buf *b, const char *name);
/* Append the trailer of what was appended since position `from`. Returns its checksum. */
uint32_t tier_put_trailer(struct kb_buf *b, size_t from, const char *magic);
uint32_t tier_put_versioned_trailer(struct kb_buf *b, size_t from, const char *magic,
                                    uint16_t version);
/* The bytes end with a trailer. */
uint16_t tier_trailer_version(struct kb_view bytes);

/* Check the trailer and open what precedes it. 0, -KB_ECORRUPT or -KB_EUNSUPPORTED. */
int tier_open_body(struct kb_view bytes, const char *magic, struct kw_reader *ret_body,
                   uint32_t *ret_crc);
void tier_get_name(struct kw_reader *rd, char ret[TIER_NAME_SIZE]);
/* Fails the reader if so many items cannot follow. */
size_t tier_get_count(struct kw_reader *rd, size_t item_bytes_min);
static inline void tier_require(struct kw_reader *rd, bool condition)
{
    if (!condition)
        kw_reader_fail(rd, -KB_ECORRUPT);
}

void tier_name_copy(char to[TIER_NAME_SIZE], const char *from);
/* Append the footer. Returns its checksum. */
uint32_t tier_footer_format(const struct tier_footer *f, struct kb_buf *ret);

#endif
