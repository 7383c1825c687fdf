/* kvorum(1) in roff. */
#include <string.h>

#include "broker/cli/command.h"
#include "broker/cli/help.h"
#include "broker/cli/manual.h"
#include "broker/admin/util/options.h"
#include "proto/base/mem.h"

static const char introduction[] =
    ".TH KVORUM 1 \"\" \"Kvorum " KVORUM_VERSION "\"\n"
    ".nh\n.ad l\n"
    ".SH NAME\n"
    "kvorum \\- run and administer a Kafka-compatible cluster\n"
    ".SH SYNOPSIS\n"
    "\\fBkvorum server\\fR [\\fB\\-\\-config\\fR \\fIFILE\\fR]\n.br\n"
    "\\fBkvorum format\\fR [\\fB\\-\\-config\\fR \\fIFILE\\fR] "
    "\\fB\\-\\-add\\-scram\\fR \\fIUSER\\fR...\n.br\n"
    "\\fBkvorum\\fR \\fICOMMAND\\fR [\\fIOPTION\\fR...] [\\fIOPERAND\\fR...]\n.br\n"
    "\\fBkvorum version\\fR | \\fBhelp\\fR | \\fBman\\fR | \\fBcompletion\\fR \\fISHELL\\fR\n"
    ".SH DESCRIPTION\n"
    "\\fBkvorum server\\fR runs a node in the foreground and logs to stderr.\n"
    "It reads Kafka's \\fIserver.properties\\fR and \\fBKAFKA_*\\fR variables;\n"
    "\\fBkvorum server \\-\\-help\\fR lists its flags.\n"
    "On SIGTERM it hands over its leaderships and exits.\n"
    ".PP\n"
    "The commands below inspect and change a running cluster.\n"
    "\\fBkvorum help\\fR \\fICOMMAND\\fR describes one of them.\n";

static const char ending[] =
    ".SH FILES\n"
    ".TP\n.I /etc/kvorum/server.properties\nThe configuration of the packaged service.\n"
    ".TP\n.I /var/lib/kvorum\nIts data, which stays when the package is removed.\n"
    ".TP\n.I ~/.config/kvorum\nConnection profiles, unless $XDG_CONFIG_HOME is set.\n"
    ".TP\n.I /usr/share/doc/kvorum/docs\nThe manual.\n";

static const struct {
    enum cli_exit code;
    const char *meaning;
} exit_codes[] = {
    {CLI_OK, "Success."},
    {CLI_FAILED, "The operation failed for at least one item."},
    {CLI_USAGE, "The command line or the configuration is wrong."},
    {CLI_NOT_FOUND, "The named item does not exist."},
    {CLI_NO_NODE, "No node responded."},
    {CLI_UNAUTHORIZED, "The login or the operation was denied."},
    {CLI_TIMEOUT, "The operation timed out."},
    {CLI_UNHEALTHY, "The cluster is not healthy."},
    {CLI_INTERRUPTED, "The command was interrupted."},
};

static void print_text(const char *markup, const char *text)
{
    static const char *const escapes[][2] = {
        {"\\", "\\e"}, {"-", "\\-"}, {"'", "\\(aq"}, {"\"", "\\(dq"}, {"…", "..."}};
    if (text == NULL || *text == '\0')
        return;
    (void)fputs(markup, stdout);
    while (*text != '\0') {
        char plain[2] = {*text};
        const char *from = plain;
        const char *to = plain;
        for (size_t i = 0; i < sizeof(escapes) / sizeof(escapes[0]); i++) {
            if (strncmp(text, escapes[i][0], strlen(escapes[i][0])) == 0) {
                from = escapes[i][0];
                to = escapes[i][1];
            }
        }
        (void)fputs(to, stdout);
        text += strlen(from);
    }
}

static void print_options(const struct cli_command *command, enum cli_option_scope scope)
{
    struct cli_option_info o;
    for (size_t cursor = 0; cli_option_next(command, &cursor, &o);) {
        if (o.scope != scope)
            continue;
        (void)puts(".TP");
        if (o.letter != 0)
            (void)printf("\\fB\\-%c\\fR, ", o.letter);
        print_text("\\fB\\-\\-", o.name);
        print_text(" \\fI", o.value);
        print_text("\\fR\n\\&", o.doc);
        if (o.variable != NULL)
            (void)printf(" ($%s)", o.variable);
        (void)putchar('\n');
    }
}

static void print_command(const struct cli_command *c)
{
    char *paragraph = cli_help_paragraph(c);
    print_text(".SS kvorum ", c->noun);
    print_text(" ", c->verb);
    print_text("|", c->alias);
    print_text(" ", c->operands.text);
    print_text("\n\\&", paragraph);
    (void)putchar('\n');
    print_options(c, CLI_SCOPE_OWN);
    (void)printf(".PP\n%s:\n.RS 4\n.nf", c->examples[1] != NULL ? "Examples" : "Example");
    for (size_t i = 0; i < CLI_EXAMPLES_MAX; i++)
        print_text("\n\\&", c->examples[i]);
    (void)puts("\n.fi\n.RE");
    (void)kb_free(paragraph);
}

int cli_man(int argc, char *const *argv)
{
    const struct cli_command online = {.offline = false};
    if (argc != 1) {
        cli_error("usage: kvorum man | man -l -");
        return CLI_USAGE;
    }
    (void)printf("%s.SH COMMANDS\n", introduction);
    for (size_t i = 0; cli_command_at(i) != NULL; i++)
        print_command(cli_command_at(i));
    (void)puts(".SH COMMON OPTIONS\nEvery command takes these options:");
    print_options(&online, CLI_SCOPE_ALWAYS);
    (void)puts(".PP\nCommands that connect to a cluster also take these:");
    print_options(&online, CLI_SCOPE_ONLINE);
    (void)puts(".SH EXIT STATUS");
    for (size_t i = 0; i < sizeof(exit_codes) / sizeof(exit_codes[0]); i++)
        (void)printf(".TP\n.B %d\n%s\n", exit_codes[i].code, exit_codes[i].meaning);
    (void)fputs(ending, stdout);
    return fflush(stdout) == 0 ? CLI_OK : CLI_FAILED;
}
