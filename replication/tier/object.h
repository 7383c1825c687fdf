#ifndef TIER_OBJECT_H
#define TIER_OBJECT_H

/* An object holds the batches of an offset range, unchanged, and then a footer that describes them.
 * The batches are divided into chunks, each with a checksum that also covers offsets and leader
 * epochs. No I/O and no shared state, so a job may run any of this. */

#include "replication/log/format/aborted.h"
#include "replication/log/format/epochs.h"
#include "replication/tier/manifest.h"

enum {
    TIER_OBJECT_BYTES = 64 << 20, /* of batches; what writers aim for, not a limit of the format */
    TIER_CHUNK_BYTES = 256 << 10,
    TIER_FOOTER_BYTES_MAX = 64 << 20,
};

/* Whole batches. The table of chunks is the offset index and the time index. */
struct tier_chunk {
    int64_t end_offset;    /* after its last batch */
    int64_t max_timestamp; /* -1: none */
    uint64_t position;
    uint32_t size_bytes;
    uint32_t crc;
};

struct tier_footer {
    char name[TIER_NAME_SIZE];
    struct kb_uuid topic_id;
    int32_t partition;
    /* The first batch may begin below start_offset, if the log's start was inside it. */
    int64_t start_offset, end_offset;
    struct tier_chunk *chunks;
    size_t chunk_count;
    struct log_epochs epochs;   /* of the batches */
    struct log_aborted aborted; /* all that overlap the range; search with log_aborted_find */
};
/* Accepts a zeroed footer. */
void tier_footer_release(struct tier_footer *f);

/* ---- writing ---- */

struct tier_builder_options {
    const char *name; /* copied; tier_name_is_safe */
    struct kb_uuid topic_id;
    int32_t partition;
    int64_t start_offset;
    int64_t gaps_below; /* log_gaps_below: batches from here on must follow each other directly */
    /* log_epochs_take; copied. Each batch must have the epoch that it says. May be NULL. */
    const struct log_epochs *epochs;
    uint32_t chunk_bytes; /* 0: TIER_CHUNK_BYTES. Only a chunk of one batch is larger. */
    int64_t created_ms;
};
/* Checks batches and collects the footer. It keeps no batch: the caller stores exactly the bytes
 * that it has added, followed by the footer. */
struct tier_builder;
struct tier_builder *tier_builder_new(const struct tier_builder_options *options);
/* NULL accepted; returns NULL. */
struct tier_builder *tier_builder_free(struct tier_builder *b);
/* Add the next whole batches. 0, or -KB_ECORRUPT for bad framing, CRC, offsets or epochs. After an
 * error, tier_builder_end_offset tells where it is, and the builder can only be freed. */
int tier_builder_add(struct tier_builder *b, struct kb_view batches);
/* After the last batch that was accepted; start_offset before the first. */
int64_t tier_builder_end_offset(const struct tier_builder *b);
/* Append the footer to ret_footer and describe the object; then free the builder. end_offset is
 * above start_offset and at least tier_builder_end_offset; more than that is a gap. `aborted` is
 * what log_aborted_find gives for the range, at or below the last stable offset, in any order.
 * 0, -KB_ECORRUPT for a gap where none may be, or -KB_ETOOBIG above TIER_FOOTER_BYTES_MAX. */
int tier_builder_finish(struct tier_builder *b, int64_t end_offset,
                        const struct log_aborted_txn *aborted, size_t aborted_count,
                        struct kb_buf *ret_footer, struct tier_entry *ret_entry);

/* ---- reading ---- */

/* bytes are the object's from entry->data_bytes to its end. 0 and a footer for the caller to
 * release; -KB_ECORRUPT, also if it is not the entry's; -KB_EUNSUPPORTED for a later version. */
int tier_footer_parse(struct kb_view bytes, const struct tier_entry *entry,
                      struct tier_footer *ret);
/* For an object that no manifest describes. The size of the footer that these last bytes of it
 * claim, unverified; or 0. */
size_t tier_footer_size(struct kb_view last_bytes);
/* Completes an entry that has only its name, size and creation time, from last bytes that include
 * the footer. Its record count is an upper limit. Errors as for tier_footer_parse. */
int tier_footer_describe(struct kb_view last_bytes, struct tier_entry *entry);
/* The index of the first chunk that ends above offset, or chunk_count. */
size_t tier_footer_find(const struct tier_footer *f, int64_t offset);
/* Consecutive chunks that hold all batches of [start_offset, end_offset). None for a final gap. */
struct tier_run {
    size_t first, count, size_bytes;
    int64_t start_offset, end_offset;
};
/* The chunk for this offset of the object, and as many further ones as begin below stop_offset and
 * fit into max_bytes. */
struct tier_run tier_footer_run(const struct tier_footer *f, int64_t offset, int64_t stop_offset,
                                size_t max_bytes);
/* Check the bytes of `count` consecutive chunks. 0 or -KB_ECORRUPT. */
int tier_chunks_verify(const struct tier_chunk *chunks, size_t count, struct kb_view bytes);

/* The batches of verified bytes that end above `offset` and at or below `bound`, as far as they fit
 * into max_bytes. With min_one, the first one always fits. */
struct tier_selection {
    size_t position, size;
    int64_t next_offset; /* after the last of them; `offset` if there is none */
    bool stopped;        /* a batch was left out because of bound or max_bytes */
};
struct tier_selection tier_batches_select(struct kb_view bytes, int64_t offset, int64_t bound,
                                          size_t max_bytes, bool min_one);

struct tier_time_offset {
    int64_t timestamp, offset; /* -1: not found */
    int32_t leader_epoch;
};
/* Among the records of verified bytes in [from, to), the first with a timestamp of at least
 * `at_least`; with `maximum`, the first of those with the largest one. It decompresses, so run it
 * in a job. 0, also if there is none, or an error of kw_records_next. */
int tier_batches_find_time(struct kb_view bytes, int64_t from, int64_t to, int64_t at_least,
                           bool maximum, struct tier_time_offset *ret);

#endif
