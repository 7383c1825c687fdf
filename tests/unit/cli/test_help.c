/* A user reads a command's help: it has a description and examples that work as they are printed.
 */
#include "broker/cli/command.h"
#include "broker/admin/util/options.h"
#include "broker/admin/util/util.h"
#include "tests/unit/unit.h"

enum { WORDS_MAX = 32 };

/* The words after "kvorum" up to a redirection or a pipe, as a shell would pass them. */
static int split(char *line, char **words)
{
    int count = 0;
    char *rest = strstr(line, "kvorum ");
    ck_assert_msg(rest != NULL, "not a kvorum command: %s", line);
    rest += strlen("kvorum ");
    while (rest != NULL && *rest != '\0' && strchr("<>|", *rest) == NULL) {
        bool quoted = *rest == '\'';
        rest += quoted;
        ck_assert_int_lt(count, WORDS_MAX);
        char *word = words[count++] = strsep(&rest, quoted ? "'" : " ");
        ck_assert_msg(quoted ? rest != NULL : strpbrk(word, "*?$\\|;&()\"'") == NULL,
                      "a shell would change %s", word);
        if (rest != NULL)
            rest += strspn(rest, " ");
    }
    return count;
}

static void check_example(const struct cli_command *c, const char *example)
{
    char *line = kb_strdup(example);
    char *argv[WORDS_MAX + 1] = {0};
    struct cli_args args;
    int words = 0;
    int argc = split(line, argv);
    ck_assert_msg(cli_command_find(argc, argv, &words) == c, "another command: %s", example);
    ck_assert_msg(cli_args_parse(c, argc - words + 1, argv + words - 1, &args) == CLI_OK,
                  "does not parse: %s", example);
    (void)kb_free(line);
}

START_TEST(table__every_command_has_examples_that_parse)
{
    const struct cli_command *c = NULL;
    ck_assert_ptr_nonnull(cli_command_at(0));
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
        ck_assert_msg(c->examples[0] != NULL, "%s has no example", cli_command_name(c).text);
        for (size_t k = 0; k < CLI_EXAMPLES_MAX && c->examples[k] != NULL; k++)
            check_example(c, c->examples[k]);
    }
}
END_TEST

START_TEST(table__every_command_is_described)
{
    const struct cli_command *c = NULL;
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
        struct cli_command_name name = cli_command_name(c);
        ck_assert_msg((c->run != NULL) != (c->with_client != NULL), "%s", name.text);
        ck_assert_msg(c->summary != NULL && c->description != NULL, "%s", name.text);
        ck_assert_msg(c->description[strlen(c->description) - 1] == '.', "%s", name.text);
        ck_assert_msg((c->operands.text != NULL) == (c->operands.max > 0), "%s", name.text);
        for (size_t k = 0; k < CLI_OPTION_DOCS_MAX && c->option_docs[k].doc != NULL; k++)
            ck_assert_msg(cli_command_takes(c, c->option_docs[k].option), "%s", name.text);
    }
}
END_TEST

START_TEST(table__no_command_has_an_option_name_twice)
{
    const struct cli_command *c = NULL;
    struct cli_option_info a;
    struct cli_option_info b;
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
        for (size_t first = 0; cli_option_next(c, &first, &a);) {
            for (size_t second = first; cli_option_next(c, &second, &b);) {
                if (strcmp(a.name, b.name) == 0 || (a.letter != 0 && a.letter == b.letter))
                    ck_abort_msg("%s: --%s and --%s", cli_command_name(c).text, a.name, b.name);
            }
        }
    }
}
END_TEST

UNIT_MAIN("cli_help", table__every_command_has_examples_that_parse,
          table__every_command_is_described, table__no_command_has_an_option_name_twice)
