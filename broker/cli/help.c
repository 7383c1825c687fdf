#include "broker/cli/help.h"

#include <ctype.h>

#include "broker/cli/cli.h"
#include "broker/cli/command.h"
#include "broker/admin/util/options.h"
#include "broker/admin/util/util.h"

enum { PAGE_COLUMNS = 80, MARKDOWN_COLUMNS = 130 };

char *cli_help_paragraph(const struct cli_command *command)
{
    return kb_asprintf("%c%s. %s", toupper((unsigned char)command->summary[0]),
                       command->summary + 1, command->description);
}

static void print_paragraph(const struct cli_command *command, bool markdown, FILE *out)
{
    char *paragraph = cli_help_paragraph(command);
    char *rest = paragraph;
    size_t column = 0;
    for (const char *word = NULL; (word = strsep(&rest, " ")) != NULL;) {
        bool fits = column + 1 + strlen(word) <= (markdown ? MARKDOWN_COLUMNS : PAGE_COLUMNS);
        if (column > 0)
            (void)fputc(fits ? ' ' : '\n', out);
        column = (column > 0 && fits ? column + 1 : 0) + strlen(word);
        (void)fprintf(out, "%s%s", markdown && *word == '*' ? "\\" : "", word);
    }
    (void)fputc('\n', out);
    (void)kb_free(paragraph);
}

/* The heading is left out if there are no such options. */
static void print_options(const struct cli_command *command, enum cli_option_scope scope,
                          const char *heading, bool markdown, FILE *out)
{
    struct cli_option_info o;
    for (size_t cursor = 0; cli_option_next(command, &cursor, &o);) {
        char letter[5] = "    ";
        if (o.scope != scope)
            continue;
        (void)fputs(heading, out);
        heading = "";
        if (o.letter != 0)
            (void)snprintf(letter, sizeof(letter), "-%c, ", o.letter);
        char *name = kb_asprintf("%s--%s%s%s", letter, o.name, o.value != NULL ? " " : "",
                                 o.value != NULL ? o.value : "");
        char *doc = o.variable != NULL ? kb_asprintf("%s ($%s)", o.doc, o.variable)
                                       : kb_strdup(o.doc);
        cli_help_row(out, markdown, name, doc);
        (void)kb_free(name);
        (void)kb_free(doc);
    }
}

static void print_examples(const struct cli_command *command, const char *indent, FILE *out)
{
    for (size_t i = 0; i < CLI_EXAMPLES_MAX && command->examples[i] != NULL; i++)
        (void)fprintf(out, "%s%s\n", indent, command->examples[i]);
}

static void print_operands(const struct cli_command *command, FILE *out)
{
    if (command->operands.text != NULL)
        (void)fprintf(out, " %s", command->operands.text);
}

void cli_help_command(const struct cli_command *command, FILE *out)
{
    (void)fprintf(out, "usage: kvorum %s [OPTION…]", cli_command_name(command).text);
    print_operands(command, out);
    if (command->alias != NULL)
        (void)fprintf(out, "\nalias: kvorum %s %s", command->noun, command->alias);
    (void)fputs("\n\n", out);
    print_paragraph(command, false, out);
    print_options(command, CLI_SCOPE_OWN, "\nOptions:\n", false, out);
    (void)fputs(command->examples[1] != NULL ? "\nExamples:\n" : "\nExample:\n", out);
    print_examples(command, "  ", out);
    print_options(command, CLI_SCOPE_ONLINE, "\nConnection options:\n", false, out);
    print_options(command, CLI_SCOPE_ALWAYS, "\nGeneral options:\n", false, out);
}

static void print_summary(const struct cli_command *command, FILE *out)
{
    (void)fprintf(out, "  %-18s %s\n", cli_command_name(command).text, command->summary);
}

void cli_help_noun(const char *noun, FILE *out)
{
    const struct cli_command *c = NULL;
    (void)fprintf(out, "usage: kvorum %s VERB …\n\n", noun);
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
        if (strcmp(noun, c->noun) == 0)
            print_summary(c, out);
    }
    (void)fprintf(out, "\nFor options and examples: kvorum help %s VERB\n", noun);
}

void cli_print_commands(FILE *out)
{
    for (const struct cli_section *const *s = cli_sections; *s != NULL; s++) {
        (void)fprintf(out, "\n%s:\n", (*s)->title);
        for (size_t i = 0; i < (*s)->count; i++)
            print_summary(&(*s)->commands[i], out);
    }
}

static void print_nouns(const struct cli_section *section, FILE *out)
{
    (void)fprintf(out, "%s:", section->title);
    for (size_t i = 0; i < section->count; i++) {
        size_t first = 0;
        while (strcmp(section->commands[first].noun, section->commands[i].noun) != 0)
            first++;
        if (first == i)
            (void)fprintf(out, " %s", section->commands[i].noun);
    }
    (void)fputc('\n', out);
}

int cli_print_overview(FILE *out)
{
    (void)fputs("usage: kvorum COMMAND …\n\n"
                "  demo                 try a local cluster, and see it survive failures\n"
                "  server               run a broker\n"
                "  init HOST…           write the files for a secured cluster\n"
                "  status               show the nodes, and what is wrong\n"
                "  doctor               check a cluster against the production checklist\n"
                "  topic create|ls|rm   manage topics\n"
                "  produce, consume     write and read records\n"
                "  group ls             show consumer groups and their lag\n\n"
                "All commands. A noun alone, such as \"kvorum topic\", lists its verbs.\n\n",
                out);
    for (const struct cli_section *const *s = cli_sections; *s != NULL; s++)
        print_nouns(*s, out);
    (void)fputs("\nFor every command with its summary: kvorum help\n"
                "For a command's options and examples: kvorum help COMMAND\n",
                out);
    return CLI_OK;
}

#define TABLE_HEADING "\n| Option | Meaning |\n|---|---|\n"

static void print_entry(const struct cli_command *command, FILE *out)
{
    (void)fprintf(out, "\n### `kvorum %s", cli_command_name(command).text);
    print_operands(command, out);
    (void)fputs("`\n\n", out);
    print_paragraph(command, true, out);
    if (command->alias != NULL)
        (void)fprintf(out, "Alias: `%s %s`.\n", command->noun, command->alias);
    print_options(command, CLI_SCOPE_OWN, TABLE_HEADING, true, out);
    (void)fputc('\n', out);
    print_examples(command, "    ", out);
}

void cli_help_reference(FILE *out)
{
    const struct cli_command online = {.offline = false};
    (void)fputs("\n## Common options\n\nEvery command takes these options:\n", out);
    print_options(&online, CLI_SCOPE_ALWAYS, TABLE_HEADING, true, out);
    (void)fputs("\nCommands that connect to a cluster also take these:\n", out);
    print_options(&online, CLI_SCOPE_ONLINE, TABLE_HEADING, true, out);
    for (const struct cli_section *const *s = cli_sections; *s != NULL; s++) {
        (void)fprintf(out, "\n## %s\n", (*s)->title);
        for (size_t i = 0; i < (*s)->count; i++)
            print_entry(&(*s)->commands[i], out);
    }
}
