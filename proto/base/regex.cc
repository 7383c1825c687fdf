/* RE2 has no C interface, so this file is C++. */
extern "C" {
#include "proto/base/regex.h"

#include "proto/base/err.h"
}

#include <algorithm>
#include <re2/re2.h>
#include <stdio.h>
#include <string.h>
#include <string>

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

/* Rewrites (?<name>...) as (?P<name>...). RE2/J reads both, but RE2 before 2023 only the second. */
static std::string respell_named_groups(const char *pattern, size_t size)
{
    std::string text(pattern, size);
    size_t class_items = std::string::npos; /* where the items of the open [...] begin */
    auto has = [&text](size_t at, const char *part) {
        return at <= text.size() && text.compare(at, strlen(part), part) == 0;
    };
    for (size_t i = 0; i < text.size(); i++) {
        if (has(i, "\\Q")) {
            i = std::min(text.find("\\E", i + 2), text.size()) + 1;
        } else if (text[i] == '\\') {
            i++;
        } else if (class_items == std::string::npos) {
            if (text[i] == '[')
                class_items = i + (has(i + 1, "^") ? 2 : 1);
            else if (has(i, "(?<") && !has(i + 3, "=") && !has(i + 3, "!"))
                text.insert(i + 2, "P");
        } else if (has(i, "[:") && text.find(":]", i + 2) != std::string::npos) {
            i = text.find(":]", i + 2) + 1;
        } else if (text[i] == ']' && i > class_items) {
            class_items = std::string::npos;
        }
    }
    return text;
}

static bool is_ascii(const char *text, size_t size)
{
    return std::all_of(text, text + size, [](unsigned char c) { return c < 0x80; });
}

static struct kb_regex *compile(const std::string &pattern, RE2::Options::Encoding encoding)
{
    RE2::Options options;
    options.set_log_errors(false);
    options.set_never_capture(true);
    options.set_max_mem(KB_REGEX_MEMORY_BYTES_MAX);
    options.set_encoding(encoding);
    return new kb_regex(pattern, options);
}

int kb_regex_compile(const char *pattern, size_t size, struct kb_regex **ret,
                     struct kb_regex_error *ret_error)
{
    static_assert(KB_REGEX_PATTERN_BYTES_MAX == 8192, "the message states the limit");
    if (size > KB_REGEX_PATTERN_BYTES_MAX)
        return refuse("pattern longer than 8192 bytes", ret_error);
    if (expands_too_much(pattern, size))
        return refuse("more than 100 counted repetitions and Unicode classes", ret_error);
    std::string text = respell_named_groups(pattern, size);
    struct kb_regex *re = compile(text, RE2::Options::EncodingUTF8);
    /* \p{L} takes over a thousand instructions in UTF-8 and a handful in Latin-1. Both programs
     * agree on ASCII texts, and topic names are ASCII. */
    if (re->error_code() == RE2::ErrorPatternTooLarge && is_ascii(pattern, size)) {
        struct kb_regex *narrow = compile(text, RE2::Options::EncodingLatin1);
        if (narrow->ok())
            std::swap(re, narrow);
        delete narrow;
    }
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
    if (re->options().encoding() == RE2::Options::EncodingLatin1 && !is_ascii(text, size))
        return -KB_ELIMIT;
    if (steps_left != nullptr) {
        uint64_t steps = (uint64_t)re->ProgramSize() * (size + 1);
        if (steps > *steps_left)
            return -KB_ELIMIT;
        *steps_left -= steps;
    }
    return RE2::FullMatch(re2::StringPiece(text, size), *re);
}
