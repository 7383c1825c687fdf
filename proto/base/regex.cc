/* RE2 has no C interface, so this is the product's only C++ file. */
extern "C" {
#include "proto/base/regex.h"

#include "proto/base/err.h"
}

#include <re2/re2.h>
#include <stdio.h>
#include <string.h>

struct kb_regex : RE2 {
    using RE2::RE2;
};

/* RE2 expands counted repetitions, Unicode classes and case-insensitive ranges before max_mem
 * applies. Each can take a thousand nodes, so their number is limited too. Counting something that
 * only looks like one is harmless. */
static bool expands_too_much(const char *pattern, size_t size)
{
    enum { EXPANSIONS_MAX = 100 };
    size_t count = 0;
    for (size_t i = 0; i + 1 < size; i++) {
        unsigned char next = pattern[i + 1];
        count += pattern[i] == '{' || (pattern[i] == '\\' && (next == 'p' || next == 'P')) ||
                 (pattern[i] == '-' && next >= 0x80);
    }
    return count > EXPANSIONS_MAX;
}

/* RE2's messages quote the pattern after a colon. That part is dropped. */
static int refuse(const char *reason, struct kb_regex_error *ret)
{
    if (ret != nullptr)
        (void)snprintf(ret->text, sizeof(ret->text), "%.*s", (int)strcspn(reason, ":"), reason);
    return -KB_EINVAL;
}

int kb_regex_compile(const char *pattern, size_t size, struct kb_regex **ret,
                     struct kb_regex_error *ret_error)
{
    static_assert(KB_REGEX_PATTERN_BYTES_MAX == 8192, "the message states the limit");
    if (size > KB_REGEX_PATTERN_BYTES_MAX)
        return refuse("pattern longer than 8192 bytes", ret_error);
    if (expands_too_much(pattern, size))
        return refuse("more than 100 counted repetitions and Unicode classes", ret_error);
    RE2::Options options;
    options.set_log_errors(false);
    options.set_never_capture(true);
    options.set_max_mem(KB_REGEX_MEMORY_BYTES_MAX);
    auto *re = new kb_regex(re2::StringPiece(pattern, size), options);
    if (!re->ok()) {
        int r = refuse(re->error().c_str(), ret_error);
        delete re;
        return r;
    }
    *ret = re;
    return 0;
}

struct kb_regex *kb_regex_free(struct kb_regex *re)
{
    delete re;
    return nullptr;
}

int kb_regex_match(const struct kb_regex *re, const char *text, size_t size, uint64_t *steps_left)
{
    if (steps_left != nullptr) {
        uint64_t steps = (uint64_t)re->ProgramSize() * (size + 1);
        if (steps > *steps_left)
            return -KB_ELIMIT;
        *steps_left -= steps;
    }
    return RE2::FullMatch(re2::StringPiece(text, size), *re);
}
