#ifndef CLI_GAPS_H
#define CLI_GAPS_H

#include "broker/admin/util/args.h"

/* Decides whether a result is complete. The client records a gap for each request, and each item of
 * a response, that fails. A gap makes the command fail unless a retry closes it or a caller excuses
 * it. The gaps belong to the process, so they cover every client that a command opens. */

/* Names the present, for the functions that act on later gaps. */
uint64_t cli_gaps_mark(void);
/* result is a Kafka error or a negative errno. The text, "WHAT: WHY", is copied. */
void cli_gap_add(int16_t api_key, int result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Drops the gaps since the mark, because the caller shows those values as unknown, or needs them
 * only for advice. Returns whether there were any. */
bool cli_gaps_excuse(uint64_t mark);
/* The same only for those with this result, which the caller has expected. */
bool cli_gaps_expect(uint64_t mark, int result);
static inline void cli_gaps_excuse_at(const uint64_t *mark)
{
    (void)cli_gaps_excuse(*mark);
}
/* Excuses the gaps that arise from here to the end of the block. */
#define CLI_GAPS_EXCUSED                                                                           \
    [[maybe_unused, gnu::cleanup(cli_gaps_excuse_at)]] const uint64_t gaps_mark_ = cli_gaps_mark()

/* For the client. A retry is announced for the gaps since the mark whose result passes the test;
 * false if there are none. The next request of the same API closes them, and records its own. */
bool cli_gaps_announce_retry(uint64_t mark, bool (*test)(int result));
bool cli_gaps_close_retried(int16_t api_key); /* whether others still wait for their retry */

/* Ends a result, and forgets its gaps. Returns `code`, unless that is CLI_OK and a gap is left: it
 * then prints the first one, and returns its exit code. */
int cli_gaps_verdict(const struct cli_args *args, int code);

#endif
