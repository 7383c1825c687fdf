#ifndef HTTP_FILTER_H
#define HTTP_FILTER_H

#include "broker/admin/registry/decoder.h"
#include "proto/kafka/batch.h"

/* Which records a search returns: a text (match.h) or conditions (fields.h), applied to the
 * records as they are stored and as they are decoded. */
struct http_filter;

/* From the parameters text, in and match. Borrows the decoder. NULL after an error message. */
struct http_filter *http_filter_new(const json_t *params, struct cli_decoder *decoder);
/* Accepts NULL and returns NULL. */
struct http_filter *http_filter_free(struct http_filter *f);
bool http_filter_passes(struct http_filter *f, const struct kw_record *record);
/* A new object: the count of records that did not pass and could not be decoded, and an error. */
json_t *http_filter_undecoded_json(const struct http_filter *f);

#endif
