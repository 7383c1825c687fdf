/* The regular expressions of clients, by example and against the C library's. */
#include <regex.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/prng.h"
#include "proto/base/regex.h"
#include "tests/unit/unit.h"

static int match(const char *pattern, const char *text)
{
    struct kb_arena arena;
    struct kb_regex *re = NULL;
    kb_arena_init(&arena, 1 << 20);
    int r = kb_regex_compile(&arena, kb_view_of(pattern, strlen(pattern)), 10000, &re);
    if (r == 0)
        r = kb_regex_match(re, kb_view_of(text, strlen(text)));
    kb_arena_release(&arena);
    return r;
}

START_TEST(match__covers_the_whole_text)
{
    static const char *const cases[][3] = {
        /* pattern, a match, no match */
        {"app-\\d+", "app-12", "app-12x"}, {"^a.*?$", "abc", "ba"},        {"a\\.b", "a.b", "axb"},
        {"[\\w-]+", "a_-9", "a b"},        {"[^a-c]\\S\\s", "dé ", "bé "}, {"é+.", "ééü", "èü"},
        {"(?:ab|)c", "c", "ac"},           {"a$b|a^c|d", "d", "ab"},       {"[]a]", "]", "b"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        ck_assert_msg(match(cases[i][0], cases[i][1]) == 1 && match(cases[i][0], cases[i][2]) == 0,
                      "%s", cases[i][0]);
}
END_TEST

START_TEST(compile__refuses_what_it_does_not_support)
{
    static const char *const bad[] = {
        "(",          ")",   "[a",    "*",     "a**", "a{",          "a{2,1}",
        "\\",         "\\1", "(?i)a", "[z-a]", "[é]", "[[:alpha:]]", "a{99999999999}",
        "(a{99}){99}"};
    char deep[200] = {0};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        ck_assert_msg(match(bad[i], "") == -KB_EINVAL, "%s", bad[i]);
    ck_assert_int_eq(match(memset(deep, '(', sizeof(deep) - 1), ""), -KB_EINVAL);
}
END_TEST

START_TEST(match__does_bounded_work)
{
    char text[200] = {0};
    memset(text, 'a', sizeof(text) - 1);
    ck_assert_int_eq(match("(a*)*b", text), 0);
    ck_assert_int_eq(match("(a*){500}b", text), -KB_ELIMIT);
}
END_TEST

START_TEST(match__agrees_with_posix)
{
    static const char *const atoms[] = {"a",       "b",     ".",        "(ab)",
                                        "(a|bb|)", "(a*b)", "((a|b)a)", "|a"};
    static const char *const counts[] = {"",    "",    "*",     "+",     "?",
                                         "{0}", "{2}", "{0,2}", "{1,3}", "{2,}"};
    struct kb_prng prng;
    kb_prng_init(&prng, 1);
    for (int round = 0; round < 300; round++) {
        struct kb_buf pattern = {0};
        regex_t posix;
        for (int i = 0; i < 3; i++) {
            const char *atom = atoms[kb_prng_below(&prng, 8)];
            kb_buf_printf(&pattern, "%s%s%s%s", i == 0 ? "^(" : "", atom,
                          counts[kb_prng_below(&prng, 10)], i == 2 ? ")$" : "");
        }
        const char *source = (const char *)pattern.data;
        ck_assert_int_eq(regcomp(&posix, source, REG_EXTENDED | REG_NOSUB), 0);
        for (unsigned bits = 1; bits < 32; bits++) {
            char text[8] = {0};
            for (int i = 0; bits >> (i + 1) != 0; i++)
                text[i] = "ab"[bits >> i & 1];
            if (match(source, text) != (regexec(&posix, text, 0, NULL, 0) == 0))
                ck_abort_msg("%s on \"%s\"", source, text);
        }
        regfree(&posix);
        kb_buf_release(&pattern);
    }
}
END_TEST

UNIT_MAIN("regex", match__covers_the_whole_text, compile__refuses_what_it_does_not_support,
          match__does_bounded_work, match__agrees_with_posix)
