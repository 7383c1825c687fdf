#ifndef CLI_FILTER_H
#define CLI_FILTER_H

#include "broker/admin/registry/decoder.h"
#include "proto/kafka/batch.h"

/* Which records a search returns: a text (match.h) or conditions (fields.h), applied to the
 * records as they are stored and as they are decoded. */
struct cli_filter;

/* The arguments are those of cli_match_new, and how may also be "field". Borrows the decoder. NULL
 * after an error message. */
struct cli_filter *cli_filter_new(const char *text, const char *where, const char *how,
                                  struct cli_decoder *decoder);
/* Accepts NULL and returns NULL. */
struct cli_filter *cli_filter_free(struct cli_filter *f);
bool cli_filter_passes(struct cli_filter *f, const char *topic, const struct kw_record *record);
/* A new object: the count of records that did not pass and could not be decoded, and an error. */
json_t *cli_filter_undecoded_json(const struct cli_filter *f);

#endif
