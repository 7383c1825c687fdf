#ifndef KB_REGEX_H
#define KB_REGEX_H

/* Regular expressions from clients, in RE2's syntax as in Kafka. Patterns and texts are UTF-8.
 * Results do not depend on time, and any thread may call these functions. */

#include <stddef.h>
#include <stdint.h>

enum {
    KB_REGEX_PATTERN_BYTES_MAX = 8192,
    /* Of a compiled pattern with its cache of states. It allows about 10,000 instructions, which
     * also bounds compile time: that is quadratic for patterns such as a{0,1000}a{0,1000}. */
    KB_REGEX_MEMORY_BYTES_MAX = 128 << 10,
};

struct kb_regex;

struct kb_regex_error {
    char text[96]; /* "missing )"; never quotes the pattern */
};

/* 0, or -KB_EINVAL for bad syntax or a pattern that is too large; ret_error, which may be NULL,
 * then says why. The caller frees *ret. It is charged to no budget, so do not keep one per client:
 * compiling a usual pattern takes microseconds. */
int kb_regex_compile(const char *pattern, size_t size, struct kb_regex **ret,
                     struct kb_regex_error *ret_error);
/* Accepts NULL and returns NULL. */
struct kb_regex *kb_regex_free(struct kb_regex *re);
/* 1 if the whole text matches, otherwise 0. Unless steps_left is NULL, the worst-case work is
 * subtracted from it first, and the result is -KB_ELIMIT if too little is left. That work is one
 * step per byte of text and instruction; a pattern has about one instruction per character, with
 * counted repetitions written out. A pattern whose Unicode classes are too large, such as
 * \p{L}{1,30}, is compiled for ASCII only and gives -KB_ELIMIT for any other text. */
int kb_regex_match(const struct kb_regex *re, const char *text, size_t size, uint64_t *steps_left);

#endif
