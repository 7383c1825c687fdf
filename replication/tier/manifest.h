#ifndef TIER_MANIFEST_H
#define TIER_MANIFEST_H

/* The list of one partition's objects. Runs of entries are moved into pages, so that the manifest
 * stays small. A page has a manifest's format and lists only objects. No I/O.
 *
 * Invariant: each entry begins where the one before it ends. */

#include <stddef.h>

#include "proto/base/bytes.h"
#include "replication/tier/name.h"

enum {
    TIER_PAGE_ENTRIES = 256,
    TIER_MANIFEST_BYTES_MAX = 16 << 20,
};

/* An object or a page. It owns nothing. The name may be that of another cluster or topic id. */
struct tier_entry {
    char name[TIER_NAME_SIZE];
    bool is_page;
    int64_t start_offset, end_offset; /* start < end, which is exclusive */
    uint64_t size_bytes;              /* of the object or page itself */
    uint32_t crc;                     /* of an object's footer, or of the page */
    /* In a page's entry, these are the sum, maximum or last value of its objects. */
    uint64_t data_bytes; /* of the batches; an object's footer follows them */
    uint64_t record_count;
    uint32_t object_count;
    int64_t max_timestamp; /* -1: none */
    int64_t created_ms;    /* wall clock; gives the age of records without timestamps */
    int32_t last_epoch;    /* of the last batch; -1: none */
};

/* Zero-initialize to start. Read the fields freely; change them only through the functions. */
struct tier_manifest {
    struct tier_entry *entries;
    size_t count, capacity;
    struct kb_buf label; /* as it was parsed. It is neither copied nor formatted again. */
};
void tier_manifest_release(struct tier_manifest *m);
/* ret is overwritten. */
void tier_manifest_copy(const struct tier_manifest *m, struct tier_manifest *ret);

/* The range, sums and maximums of all entries. Without entries, the offsets are -1. */
struct tier_entry tier_manifest_total(const struct tier_manifest *m);
/* The index of the first entry that ends above offset, or count. */
size_t tier_manifest_find(const struct tier_manifest *m, int64_t offset);

/* The entry must begin where the last one ends, if there is one. */
void tier_manifest_append(struct tier_manifest *m, const struct tier_entry *entry);
/* Remove the entries that end at or below offset. A page that reaches above it stays whole. */
void tier_manifest_truncate_start(struct tier_manifest *m, int64_t offset);
/* Remove the entries that end above offset, and that includes a page that begins below it. */
void tier_manifest_truncate_end(struct tier_manifest *m, int64_t offset);

/* Whether page_entries objects (TIER_PAGE_ENTRIES outside tests) wait after the last page. The
 * first page_entries objects never make a page, since retention would soon expand it again. */
bool tier_manifest_page_due(const struct tier_manifest *m, size_t page_entries);
/* Replace those objects by the entry of a page with this name, and append the page's bytes to
 * ret_page. Store the page before the manifest. A page must be due. */
void tier_manifest_make_page(struct tier_manifest *m, size_t page_entries, const char *name,
                             struct kb_buf *ret_page);
/* Replace the page's entry at index by the page's objects, as tier_page_parse gave them. */
void tier_manifest_expand(struct tier_manifest *m, size_t index, const struct tier_manifest *page);

/* Append the bytes to store under this name. Use "" for a manifest inside another file. */
void tier_manifest_format(const struct tier_manifest *m, const char *name, struct kb_buf *ret);
/* The same with opaque bytes about its topic. Unless they are empty, it needs kvorum.version 10. */
void tier_manifest_format_labelled(const struct tier_manifest *m, const char *name,
                                   struct kb_view label, struct kb_buf *ret);
/* 0 and a manifest for the caller to release; -KB_ECORRUPT, also if it was written under another
 * name; -KB_EUNSUPPORTED for a later version. */
int tier_manifest_parse(struct kb_view bytes, const char *name, struct tier_manifest *ret);
/* The same for a page, which must be the one that the entry describes. */
int tier_page_parse(struct kb_view bytes, const struct tier_entry *entry,
                    struct tier_manifest *ret);

#endif
