#ifndef KB_REGEX_H
#define KB_REGEX_H

/* Regular expressions from clients, matched without backtracking. The syntax is this part of RE2's:
 *
 *   x  \.  .  [a-z]  [^a-z]  \d \w \s \D \W \S  ^  $  (x)  (?:x)  x|y  x* x+ x? x{n} x{n,} x{n,m}
 *
 * Text is UTF-8, but a class may list only ASCII characters. Anything else is refused. */

#include "proto/base/arena.h"

/* A pattern takes about one instruction per character, with counted repetitions written out. */
enum { KB_REGEX_INSTRUCTIONS_MAX = 2000 };

struct kb_regex;

/* *ret lives in the arena. steps_max bounds the work of all its matches together. Returns 0,
 * -KB_EINVAL for bad syntax or a pattern that is too large, or -KB_ENOMEM. */
int kb_regex_compile(struct kb_arena *arena, struct kb_view pattern, uint64_t steps_max,
                     struct kb_regex **ret);
/* 1 if the whole text matches, 0 if not, or -KB_ELIMIT when the steps are used up. */
int kb_regex_match(struct kb_regex *re, struct kb_view text);

#endif
