#ifndef SCH_NUMBERS_H
#define SCH_NUMBERS_H

/* Exact numbers, for which jansson's 64-bit integers and doubles do not suffice. In values.c. */

#include <jansson.h>

#include "proto/base/bytes.h"

/* Appends the JSON text with quotes around each number that jansson would round, and around the
 * NaN and Infinity that Python writes. Returns false, and appends nothing, if it has none. */
bool sch_quote_inexact(struct kb_view text, struct kb_buf *to);
/* Negative, 0 or positive, without rounding. Each value is a number, or a string that is a decimal
 * number. A double stands for the digits that sch_json_print gives it. */
int sch_number_compare(const json_t *a, const json_t *b);

#endif
