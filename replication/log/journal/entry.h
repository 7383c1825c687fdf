#ifndef LOG_JOURNAL_ENTRY_H
#define LOG_JOURNAL_ENTRY_H

#include "proto/base/bytes.h"

/* The journal's byte formats (README.md). Pure; the readers accept any bytes. */

#define LOG_JOURNAL_FILE "kvorum.journal" /* the start point; entries are in kvorum.journal.N */

enum {
    LOG_JOURNAL_FILES_MAX = 32,
    LOG_JOURNAL_FILE_BYTES = 8 << 20, /* the default and the maximum */
    LOG_JOURNAL_POINT_BYTES = 40,
    /* A start point with this one more byte says that entries span rolls (reach.h). Releases before
     * 0.8.0 omit it, because they rewrite closed segments without a fence. */
    LOG_JOURNAL_START_BYTES = LOG_JOURNAL_POINT_BYTES + 1,
    LOG_JOURNAL_NAME_MAX = 255,
};

/* A place in the sequence of entries. Each run of a broker has its own random journal id. */
struct log_journal_point {
    uint64_t id; /* never 0 */
    uint64_t sequence;
};
void log_journal_point_format(struct log_journal_point point, uint8_t ret[LOG_JOURNAL_POINT_BYTES]);
/* False if both copies in it are corrupt. */
bool log_journal_point_parse(struct kb_view bytes, struct log_journal_point *ret);

/* A copy of one write to a segment. The views are borrowed. */
struct log_journal_entry {
    struct log_journal_point point;
    struct kb_view name; /* of the partition's directory */
    int64_t base_offset; /* of the segment */
    uint32_t position;   /* in the segment */
    struct kb_view data;
    bool intact; /* when read: the data matches its checksum */
};
size_t log_journal_header_size(size_t name_size);
/* Writes the header and after it the trailer, which has the same size. The data goes between. */
void log_journal_entry_format(const struct log_journal_entry *e, uint8_t *ret);

/* Finds the entries from `next` on in one file, skipping whatever lies between them. */
struct log_journal_reader {
    struct kb_view file;
    struct log_journal_point next;
    size_t position;
};
bool log_journal_read(struct log_journal_reader *r, struct log_journal_entry *ret);

#endif
