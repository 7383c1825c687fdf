/* Names that clients choose stay text in sentences, tables and suggested commands. */
#include <locale.h>

#include "broker/admin/util/util.h"
#include "tests/unit/unit.h"

static void check_escaped(const char *text, const char *expected)
{
    struct kb_buf out = {0};
    kw_escape_controls(kw_str_of(text), &out);
    kb_buf_append(&out, "", 1);
    ck_assert_str_eq((const char *)out.data, expected);
    kb_buf_release(&out);
}

START_TEST(escape__hides_nothing_and_is_idempotent)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"Zoë 注文 🙂 a\\b", "Zoë 注文 🙂 a\\b"},
        {"a\033[2J\n\t\177", "a\\x1b[2J\\x0a\\x09\\x7f"},
        {"\xc2\x9b", "\\xc2\\x9b"},                   /* CSI */
        {"\xe2\x80\x8b", "\\xe2\\x80\\x8b"},          /* zero width space */
        {"é\xff\x80", "é\\xff\\x80"},                 /* not UTF-8 */
        {"\xe6\xb3", "\\xe6\\xb3"},                   /* truncated */
        {"\xe6!!", "\\xe6!!"},                        /* interrupted */
        {"\xc1\xa1", "\\xc1\\xa1"},                   /* overlong */
        {"\xed\xa0\x80", "\\xed\\xa0\\x80"},          /* a surrogate */
        {"\xf4\x90\x80\x80", "\\xf4\\x90\\x80\\x80"}, /* above U+10FFFF */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        check_escaped(cases[i][0], cases[i][1]);
        check_escaped(cases[i][1], cases[i][1]);
    }
}
END_TEST

START_TEST(print__escapes_the_arguments_only)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    cli_print(out, "\n%s\t%3d%%\n%.*s\n", "a\tb\n", 7, 2, "\033xyz");
    (void)fclose(out);
    ck_assert_str_eq(text, "\na\\x09b\\x0a\t  7%\n\\x1bx\n");
    free(text);
}
END_TEST

static void check_table(const char *locale, const char *expected)
{
    static const char *const columns[] = {"NAME", "N", NULL};
    char *text = NULL;
    size_t size = 0;
    const struct cli_args args = {.out = open_memstream(&text, &size), .no_headers = true};
    ck_assert_ptr_nonnull(setlocale(LC_CTYPE, locale));
    struct libscols_table *t = cli_table_new(&args, columns);
    cli_table_row(t, "%s\t%d", "\t\033é", 1);
    cli_table_row(t, "%s\t%d", "\\x09\\x1bé", 2);
    cli_table_print(t);
    (void)fclose(args.out);
    ck_assert_str_eq(text, expected);
    free(text);
}

START_TEST(table__escapes_once_and_keeps_its_columns)
{
    check_table("C.UTF-8", "\\x09\\x1bé 1\n\\x09\\x1bé 2\n");
    check_table("C", "\\x09\\x1b\\xc3\\xa9 1\n\\x09\\x1b\\xc3\\xa9 2\n");
}
END_TEST

START_TEST(command__quotes_each_word)
{
    static const char *const cases[][2] = {
        {"billing.v2_eu-1", "billing.v2_eu-1"},
        {"", "''"},
        {"Order Service", "'Order Service'"},
        {"a; echo PASTED", "'a; echo PASTED'"},
        {"$(id)`id`*", "'$(id)`id`*'"},
        {"it's\\", "'it'\\''s'\\\\''"},
        {"=ls", "'=ls'"},
        {"a:=ls", "'a:=ls'"},
        {"~é", "'~é'"},
        {"a\n'!\\\xff", "$'a\\x0a\\x27\\x21\\x5c\\xff'"},
        {"--all", "-- --all"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *line = KW_COMMAND("kvorum group describe %s", cases[i][0]);
        ck_assert_str_eq(line + strlen("kvorum group describe "), cases[i][1]);
    }
}
END_TEST

START_TEST(command__keeps_operands_apart_from_options)
{
    ck_assert_str_eq(KW_COMMAND("kvorum group reset %s --topic %s:%d", "g", "-t", 3),
                     "kvorum group reset g --topic -t:3");
    ck_assert_str_eq(KW_COMMAND("kvorum config set group %s %s=%d --yes", "-a b", "k", 1),
                     "kvorum config set group --yes -- '-a b' k=1");
}
END_TEST

START_TEST(command__never_ends_inside_quotes)
{
    char name[CLI_NAME_BYTES_MAX + 1] = {0};
    memset(name, ';', CLI_NAME_BYTES_MAX);
    ck_assert_str_eq(KW_COMMAND("kvorum group reset %s --topic %s", name, "a b"),
                     "kvorum group reset NAME --topic 'a b'");
}
END_TEST

UNIT_MAIN("cli_names", escape__hides_nothing_and_is_idempotent, print__escapes_the_arguments_only,
          table__escapes_once_and_keeps_its_columns, command__quotes_each_word,
          command__keeps_operands_apart_from_options, command__never_ends_inside_quotes)
