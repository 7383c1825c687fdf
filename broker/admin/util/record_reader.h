#ifndef CLI_RECORD_READER_H
#define CLI_RECORD_READER_H

#include "broker/admin/util/format.h"

/* Reads back what cli_record_json_print writes. Zero-initialise. The reader owns the results,
 * which last until the next call. */
struct cli_record_reader {
    struct kw_bytes key, value;
    struct kw_record_header *headers;
    size_t headers_count, headers_capacity;
    const char *topic;                       /* NULL if missing or invalid */
    int64_t partition, offset, timestamp_ms; /* CLI_RECORD_ABSENT if missing or invalid */
    char error[256];
    /* Private. */
    json_t *object_;
};
enum { CLI_RECORD_ABSENT = -2 }; /* -1 is a valid timestamp */

/* False, with the reason in r->error, if the line is not one whole record. */
bool cli_record_read(struct cli_record_reader *r, struct kb_view line);
/* The exact text of a member in the line that was just read, which it borrows. Null if the line has
 * no such member. */
struct kw_bytes cli_record_member_text(struct kb_view line, const char *name);
/* Whether the line that was just read has this member. */
bool cli_record_has(const struct cli_record_reader *r, const char *name);
void cli_record_reader_release(struct cli_record_reader *r);

#endif
