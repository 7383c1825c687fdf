/* The wrapper of RE2: whole-text matching, errors and limits. */
#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/regex.h"
#include "tests/unit/unit.h"

static struct kb_regex_error error;

static int match(const char *pattern, const char *text)
{
    struct kb_regex *re = NULL;
    uint64_t steps = 100000;
    int r = kb_regex_compile(pattern, strlen(pattern), &re, &error);
    if (r == 0)
        r = kb_regex_match(re, text, strlen(text), &steps);
    (void)kb_regex_free(re);
    return r;
}

START_TEST(match__covers_the_whole_text)
{
    static const char *const cases[][3] = {
        /* pattern, a match, no match */
        {"app-\\d+", "app-12", "app-12x"},
        {"^a.*?$", "abc", "ba"},
        {"a\\.b", "a.b", "axb"},
        {"[\\w-]+", "a_-9", "a b"},
        {"[^a-c]\\S\\s", "dé ", "bé "},
        {"é+.", "ééü", "èü"},
        {"(?:ab|)c", "c", "ac"},
        {"a$b|a^c|d", "d", "ab"},
        {"[]a]", "]", "b"},
        {"(?i)[é]\\pL", "Éß", "É1"},
        {"\\Qa.\\E[[:alpha:]]", "a.b", "axb"},
        {"", "", "a"},
        {"(?<n>op)(?P<m>en)", "open", "nopen"},
        {"[](?<]+(?<n>x)", "](?<x", "Px"},
        {"[^](?<]", "P", "<"},
        {"[[:digit:](?<]+", "1(<", "P"},
        {"\\(?<n>", "<n>", "P<n>"},
        {"\\Q(?<n>\\E(?<n>x)", "(?<n>x", "(?P<n>x"},
        {"\\p{L}{1,30}", "orders", "orders1"},
        {"(?i)\\P{Ll}{1,30}", "1-", "a"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        ck_assert_msg(match(cases[i][0], cases[i][1]) == 1 && match(cases[i][0], cases[i][2]) == 0,
                      "%s", cases[i][0]);
}
END_TEST

START_TEST(compile__explains_bad_syntax_without_quoting_it)
{
    static const char *const bad[] = {")",  "[a",  "*",     "a**",  "a{2,1}",
                                      "\\", "\\1", "(?=a)", "\xff", "(a{99}){99}"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        ck_assert_msg(match(bad[i], "") == -KB_EINVAL, "%s", bad[i]);
    ck_assert_int_eq(match("(orders", ""), -KB_EINVAL);
    ck_assert_str_eq(error.text, "missing )");
}
END_TEST

static int match_repeated(const char *part, int count)
{
    struct kb_buf pattern = {0};
    for (int i = 0; i < count; i++)
        kb_buf_printf(&pattern, "%s", part);
    int r = match((const char *)pattern.data, "");
    kb_buf_release(&pattern);
    return r;
}

START_TEST(compile__limits_size_and_memory)
{
    ck_assert_int_eq(match_repeated("a", KB_REGEX_PATTERN_BYTES_MAX), 0);
    ck_assert_int_eq(match_repeated("a", KB_REGEX_PATTERN_BYTES_MAX + 1), -KB_EINVAL);
    ck_assert_int_eq(match_repeated("a{2}", 100), 0);
    ck_assert_int_eq(match_repeated("a{2}", 101), -KB_EINVAL);
    ck_assert_int_eq(match("é\\pL{1000}", ""), -KB_EINVAL);
    ck_assert_int_eq(match("\\pL{1,30}", "é"), -KB_ELIMIT);
    ck_assert_int_eq(match_repeated("a{0,1000}", 40), -KB_EINVAL);
    ck_assert_ptr_nonnull(strstr(error.text, "too large"));
}
END_TEST

START_TEST(match__does_bounded_work)
{
    char text[200] = {0};
    memset(text, 'a', sizeof(text) - 1);
    ck_assert_int_eq(match("(a*)*b", text), 0);
    ck_assert_int_eq(match("(a*c?){500}b", text), -KB_ELIMIT);
}
END_TEST

UNIT_MAIN("regex", match__covers_the_whole_text, compile__explains_bad_syntax_without_quoting_it,
          compile__limits_size_and_memory, match__does_bounded_work)
