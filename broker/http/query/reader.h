#ifndef HTTP_READER_H
#define HTTP_READER_H

#include "broker/admin/registry/decoder.h"
#include "broker/admin/report/client_text.h"
#include "broker/http/query/page.h"
#include "proto/kafka/batch.h"

/* What the queries for a topic's records share: their parameters, the partitions' offsets, fetching
 * and decoding. Functions that return an exit code report the error with cli_error. */

enum {
    HTTP_RECORDS_MAX = 500,
    /* Read at once by a search and by a page. Their offsets must fit into the next URL. */
    HTTP_PARTITIONS_MAX = 256,
    HTTP_PAGE_PARTITIONS_MAX = 1024,
    HTTP_PAGE_FETCH_BYTES = 256 << 10,
    HTTP_FETCHES_MAX = 4, /* at once */
};

/* Must not be moved once it is open. */
struct http_reader {
    struct cli_client client;
    struct cli_decoder *decoder;
    const char *topic;
    int64_t offset; /* -1: not given, like the time */
    int64_t time_ms;
    int64_t limit;
    bool newest;               /* take the last records of each range instead of the first */
    struct http_range *ranges; /* of the chosen partitions */
    size_t count;
    json_t *errors; /* what could not be read: partition, error, retriable */
    json_t *errors_seen;
    bool denied;
};

/* Read the parameters and the topic's metadata. Returns an exit code; close the reader always. */
int http_reader_open(struct http_reader *rd, const struct cli_args *args, const json_t *params);
/* Returns code, or CLI_UNAUTHORIZED if a broker refused to let the user read. */
int http_reader_close(struct http_reader *rd, int code);
/* False after an error message. *ret stays as it is if the parameter is absent. */
bool http_param_number(const json_t *params, const char *name, int64_t min, int64_t max,
                       int64_t *ret);

/* Look up the offsets of those of the first `count` ranges that have none. A range for which that
 * fails gets an error. It stays without offsets if a retry can help, and else becomes empty. */
void http_reader_locate(struct http_reader *rd, size_t count);
/* Takes the text. A repeated error is dropped. */
void http_reader_add_error(struct http_reader *rd, int32_t partition, bool retriable, json_t *text);

struct http_fetch {
    int32_t partition;
    int64_t offset;
    int32_t bytes_max; /* a larger first batch comes whole */
    bool read_committed;
    /* Results, in the arena. */
    int result;                                         /* 0, a negative errno or a Kafka error */
    const struct kw_fetch_response_partition *response; /* may be NULL unless result is 0 */
    struct kw_batches batches;                          /* empty unless result is 0 */
};
/* Send up to HTTP_FETCHES_MAX fetches side by side. They do not wait for new records. */
void http_reader_fetch(struct http_reader *rd, struct kb_arena *arena, struct http_fetch *fetches,
                       size_t count);
/* Add the error of a fetch that failed or brought nothing. Returns whether a retry can help. */
bool http_reader_fetch_failed(struct http_reader *rd, const struct http_fetch *f);

typedef bool http_record_fn(void *arg, const struct kw_record *record);
/* Pass a batch's records to fn until it returns false. An unreadable batch gets an error. */
void http_reader_decode(struct http_reader *rd, int32_t partition, const struct kw_batch *b,
                        http_record_fn *fn, void *arg);

/* Collects the records of one range as JSON, at most range->share of them: the last ones if
 * rd->newest, and else the first. It shrinks the range to leave out the offsets of all others. */
struct http_collector {
    struct http_range *range;
    http_record_fn *filter; /* may be NULL */
    void *arg;
    json_t *records; /* the caller's array, in the order of the offsets */
};
/* Pass the batches in the order of their offsets. */
void http_reader_collect(struct http_reader *rd, const struct http_collector *c,
                         const struct kw_batch *b);

/* ---- merge.c ---- */

/* Narrow the ranges to the rd->limit newest or oldest records of all, and set their shares. */
void http_reader_merge(struct http_reader *rd);

/* ---- outcomes.c ---- */

/* Set "transaction" in each transactional record of the array to "committed", "aborted" or "open".
 * It stays as it is if that cannot be found out within a second or so. */
void http_reader_find_outcomes(struct http_reader *rd, const json_t *records);

#endif
