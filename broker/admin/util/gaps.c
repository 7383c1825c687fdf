#include "broker/admin/util/gaps.h"

#include <errno.h>

#include "broker/admin/util/util.h"
#include "proto/base/assert.h"
#include "proto/kafka/error.h"

/* Consecutive failures with the same mark, API and result. */
struct gap {
    uint64_t mark;
    int16_t api_key;
    int result;
    bool retried;
    char text[512]; /* of the first one */
};

static struct gap *gaps;
static size_t gaps_count, gaps_capacity;
static uint64_t last_mark;

uint64_t cli_gaps_mark(void)
{
    return ++last_mark;
}

void cli_gap_add(int16_t api_key, int result, const char *format, ...)
{
    KB_ASSERT(result != 0);
    struct gap *g = gaps_count > 0 ? &gaps[gaps_count - 1] : NULL;
    if (g == NULL || g->mark != last_mark || g->api_key != api_key || g->result != result) {
        kb_array_reserve(gaps, gaps_count, gaps_capacity);
        g = &gaps[gaps_count++];
        *g = (struct gap){.mark = last_mark, .api_key = api_key, .result = result};
        va_list list;
        va_start(list, format);
        (void)vsnprintf(g->text, sizeof(g->text), format, list);
        va_end(list);
    }
}

/* Drops the gaps since the mark that match. A result of 0 and an API key of -1 match all. */
static bool drop(uint64_t mark, int result, int16_t retried_key)
{
    const size_t before = gaps_count;
    gaps_count = 0;
    for (const struct gap *g = gaps; before > 0 && g < gaps + before; g++) {
        if (g->mark < mark || (result != 0 && g->result != result) ||
            (retried_key >= 0 && (!g->retried || g->api_key != retried_key)))
            gaps[gaps_count++] = *g;
    }
    return gaps_count < before;
}

bool cli_gaps_excuse(uint64_t mark)
{
    return drop(mark, 0, -1);
}

bool cli_gaps_expect(uint64_t mark, int result)
{
    return drop(mark, result, -1);
}

bool cli_gaps_announce_retry(uint64_t mark, bool (*test)(int result))
{
    bool any = false;
    for (size_t i = gaps_count; i > 0 && gaps[i - 1].mark >= mark; i--)
        any |= gaps[i - 1].retried = test(gaps[i - 1].result);
    return any;
}

bool cli_gaps_close_retried(int16_t api_key)
{
    bool others = false;
    (void)drop(0, 0, api_key);
    for (size_t i = 0; i < gaps_count; i++)
        others |= gaps[i].retried;
    return others;
}

int cli_gaps_verdict(const struct cli_args *args, int code)
{
    const size_t count = gaps_count;
    gaps_count = 0;
    if (code != CLI_OK || count == 0)
        return code;
    const int result = gaps[0].result;
    const bool is_late = result == -ETIMEDOUT || result == KW_REQUEST_TIMED_OUT;
    (void)fflush(args->out);
    cli_error("the result is incomplete. %s%s", gaps[0].text,
              is_late ? cli_timeout_advice(args) : "");
    if (result > 0 && strstr(kw_error_name((int16_t)result), "_AUTHORIZATION_") != NULL)
        return CLI_UNAUTHORIZED;
    return is_late ? CLI_TIMEOUT : CLI_FAILED;
}
