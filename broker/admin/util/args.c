/* Parses a command line by the tables of commands and options. */
#include "broker/admin/util/args.h"

#include <ctype.h>
#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/admin/util/abbreviations.h"
#include "broker/admin/util/local.h"
#include "broker/admin/util/options.h"
#include "broker/admin/util/units.h"
#include "broker/admin/util/util.h"
#include "proto/base/assert.h"

enum { LONGS_AT = 256, LOGIN_AT = 512 };

/* ---- values ---- */

static bool take_bytes(const char *text, int64_t *ret)
{
    size_t digits = strspn(text, "0123456789");
    char *number = kb_strndup(text, digits);
    int64_t unit = text[digits] == '\0' ? 1 : cli_size_unit(text + digits);
    bool ok = unit > 0 && cli_parse_number(number, 0, INT64_MAX / unit, ret);
    if (ok)
        *ret *= unit;
    (void)kb_free(number);
    return ok;
}

static bool take_output(struct cli_args *a, const char *text)
{
    a->json_lines = strcmp(text, "jsonl") == 0;
    a->json = a->json_lines || strcmp(text, "json") == 0;
    return a->json || strcmp(text, "table") == 0;
}

static bool take_offset(struct cli_args *a, const char *text)
{
    a->records.offset = strcmp(text, "end") == 0 ? -1 : -2;
    a->records.last = 0;
    if (text[0] == '-')
        return cli_parse_number(text + 1, 1, INT64_MAX, &a->records.last);
    return strcmp(text, "end") == 0 || strcmp(text, "beginning") == 0 ||
           cli_parse_number(text, 0, INT64_MAX, &a->records.offset);
}

static bool take_pair(const char **list, size_t *count, const char *text)
{
    if (strchr(text, '=') == NULL || text[0] == '=' || *count == CLI_CONFIGS_MAX)
        return false;
    list[(*count)++] = text;
    return true;
}

static bool take(struct cli_args *a, const struct cli_option *o, const char *text)
{
    void *at = (char *)a + o->at;
    switch (o->kind) {
    case CLI_SWITCH:
        *(bool *)at = true;
        return true;
    case CLI_TEXT:
        *(const char **)at = text;
        return *text != '\0';
    case CLI_ANY_TEXT:
        *(const char **)at = text;
        return true;
    case CLI_NUMBER:
        return cli_parse_number(text, o->min, o->max, (int64_t *)at);
    case CLI_MILLIS:
        return cli_parse_millis(text, (int64_t *)at);
    case CLI_BYTES:
        return take_bytes(text, (int64_t *)at);
    case CLI_OUTPUT:
        return take_output(a, text);
    case CLI_ISOLATION:
        a->records.read_committed = strcmp(text, "read_committed") == 0;
        return a->records.read_committed || strcmp(text, "read_uncommitted") == 0;
    case CLI_PARTITIONS:
        *(const char **)at = text;
        return cli_parse_partitions(kw_str_null(), text, NULL, NULL);
    case CLI_OFFSET:
        return take_offset(a, text);
    case CLI_ACKS:
        a->records.acks = -1;
        return strcmp(text, "all") == 0 || cli_parse_number(text, -1, 1, &a->records.acks);
    case CLI_CONFIGS:
        return take_pair(a->configs, &a->configs_count, text);
    case CLI_HEADERS:
        return take_pair(a->records.headers, &a->records.headers_count, text);
    case CLI_TXNS:
        return take_pair(a->log.txns, &a->log.txns_count, text);
    case CLI_TOPICS:
        if (*text == '\0' || a->topics_count == CLI_OPERANDS_MAX)
            return false;
        a->topics[a->topics_count++] = text;
        return true;
    }
    return false;
}

/* ---- the whole line ---- */

struct cli_command_name cli_command_name(const struct cli_command *command)
{
    struct cli_command_name name;
    (void)snprintf(name.text, sizeof(name.text), "%s%s%s", command->noun,
                   command->verb != NULL ? " " : "", command->verb != NULL ? command->verb : "");
    return name;
}

static int usage(const struct cli_command *command)
{
    cli_error("see: kvorum %s --help", cli_command_name(command).text);
    return CLI_USAGE;
}

static int refuse_option(const struct cli_command *command, const char *word, bool no_value)
{
    struct cli_nearest near = {0};
    char name[64];
    (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(word, "="), word);
    near.word = name + strspn(name, "-");
    if (no_value) {
        cli_error("option %s needs a value", name);
        return usage(command);
    }
    struct cli_option_info o;
    for (size_t cursor = 0; strncmp(word, "--", 2) == 0 && cli_option_next(command, &cursor, &o);)
        cli_nearest_offer(&near, o.name);
    if (near.best != NULL)
        cli_error("unknown option %s. Did you mean --%s?", word, near.best);
    else
        cli_error("unknown option %s", word);
    return usage(command);
}

static bool is_full(const struct cli_args *a, enum cli_option_kind kind)
{
    return (kind == CLI_CONFIGS && a->configs_count == CLI_CONFIGS_MAX) ||
           (kind == CLI_HEADERS && a->records.headers_count == CLI_CONFIGS_MAX) ||
           (kind == CLI_TXNS && a->log.txns_count == CLI_CONFIGS_MAX) ||
           (kind == CLI_TOPICS && a->topics_count == CLI_OPERANDS_MAX);
}

static void explain_value(const struct cli_args *a, const struct cli_option *o, const char *text)
{
    if (is_full(a, o->kind))
        cli_error("--%s may be given at most %d times", o->name, CLI_CONFIGS_MAX);
    else if (o->kind == CLI_NUMBER && o->min == INT64_MIN)
        cli_error("--%s: \"%s\" is not an integer", o->name, text);
    else if (o->kind == CLI_NUMBER && o->max == INT64_MAX)
        cli_error("--%s: \"%s\" is not an integer of at least %" PRId64, o->name, text, o->min);
    else if (o->kind == CLI_NUMBER)
        cli_error("--%s: \"%s\" is not an integer from %" PRId64 " to %" PRId64, o->name, text,
                  o->min, o->max);
    else if (o->kind == CLI_MILLIS)
        cli_error("--%s: \"%s\" is not a duration such as 500ms, 30s, 5m or 1h", o->name, text);
    else if (o->kind == CLI_PARTITIONS)
        cli_error("--%s: \"%s\" is not a partition, or a list such as 0,2,5-7", o->name, text);
    else if (o->kind == CLI_BYTES)
        cli_error("--%s: \"%s\" is not a number of bytes such as 500K, 50M or 1G", o->name, text);
    else if (*text == '\0')
        cli_error("option --%s needs a value", o->name);
    else
        cli_error("--%s: \"%s\" is not %s", o->name, text, o->value);
}

static bool has_letter(const struct cli_option *o, int letter)
{
    return o->letter == (o->kind == CLI_PARTITIONS ? tolower(letter) : letter);
}

static int parse_options(const struct cli_command *command, int argc, char *const *argv,
                         struct cli_args *a)
{
    struct option longs[CLI_OPTIONS_MAX + CLI_LOGIN_OPTIONS + CLI_ABBREVIATIONS_MAX + 2] = {0};
    char shorts[4 * CLI_OPTIONS_MAX + 2] = ":";
    const struct cli_option *o = NULL;
    size_t at = 1;
    int got = 0;
    size_t k = 0;
    for (; k < cli_login_options_of(command); k++)
        longs[k] = (struct option){cli_login_options[k].name, cli_login_options[k].value != NULL,
                                   NULL, LOGIN_AT + (int)k};
    /* Otherwise it would abbreviate --password-file, and an error would print the password. */
    if (k > 0)
        longs[k++] = (struct option){"password", optional_argument, NULL,
                                     LOGIN_AT + CLI_LOGIN_OPTIONS};
    for (size_t i = 0; (o = cli_option_at(command, i)) != NULL; i++) {
        longs[k++] = (struct option){o->name, o->value != NULL, NULL, LONGS_AT + (int)i};
        for (int letter = 'A'; letter <= 'z'; letter++) {
            if (has_letter(o, letter))
                at += (size_t)snprintf(shorts + at, sizeof(shorts) - at, "%c%s", letter,
                                       o->value != NULL ? ":" : "");
        }
    }
    cli_abbreviations_add(command, longs, k);
    optind = 0; /* start anew */
    while ((got = getopt_long(argc, argv, shorts, longs, NULL)) != -1) {
        size_t index = got >= LONGS_AT ? (size_t)(got - LONGS_AT) : 0;
        char letter[3] = {'-', (char)optopt, '\0'};
        bool is_letter = optopt > 0 && optopt < LONGS_AT;
        if (got == '?' || got == ':')
            return refuse_option(command, is_letter ? letter : argv[optind - 1], got == ':');
        if (got == LOGIN_AT + CLI_LOGIN_OPTIONS) {
            cli_error("other users can see a password on the command line. Use --password-file, or "
                      "set KVORUM_PASSWORD");
            return CLI_USAGE;
        }
        if (got >= LOGIN_AT) {
            a->login[got - LOGIN_AT] = optarg != NULL ? optarg : "true";
            continue;
        }
        while (got < LONGS_AT && !has_letter(cli_option_at(command, index), got))
            index++;
        o = cli_option_at(command, index);
        cli_args_mark(a, o->at);
        if (!take(a, o, optarg)) {
            explain_value(a, o, optarg);
            return usage(command);
        }
    }
    return CLI_OK;
}

static bool names_fit(const struct cli_args *a)
{
    bool fit = a->records.group == NULL || strlen(a->records.group) <= CLI_NAME_BYTES_MAX;
    for (size_t i = 0; i < a->operands_count; i++)
        fit = fit && strlen(a->operands[i]) <= CLI_NAME_BYTES_MAX;
    return fit;
}

bool cli_args_has(const struct cli_args *args, size_t at)
{
    size_t i = 0;
    while (i < args->given_count && args->given[i] != at)
        i++;
    return i < args->given_count;
}

void cli_args_mark(struct cli_args *args, size_t at)
{
    if (cli_args_has(args, at))
        return;
    KB_ASSERT(args->given_count < CLI_OPTIONS_MAX);
    args->given[args->given_count++] = at;
}

void cli_args_init(struct cli_args *args)
{
    *args = (struct cli_args){.out = stdout,
                              .node_id = -1,
                              .count = -1,
                              .interval_ms = 1000,
                              .topic = {.partitions = -1, .replication = -1},
                              .records = {.offset = -2, .acks = -1},
                              .perf = {.rate = 1000, .size_bytes = 1024},
                              .demo = {.rounds = 3, .max_failover_ms = 500},
                              .timeout_ms = CLI_TIMEOUT_MS,
                              .bootstrap = getenv("KVORUM_BOOTSTRAP")};
}

int cli_args_parse(const struct cli_command *command, int argc, char *const *argv,
                   struct cli_args *ret)
{
    struct cli_args a;
    cli_args_init(&a);
    const char *no_color = getenv("NO_COLOR");
    const char *term = getenv("TERM");
    int r = parse_options(command, argc, argv, &a);
    if (r != CLI_OK)
        return r;
    if (command->operands.max == SIZE_MAX) {
        a.paths = (const char *const *)argv + optind;
        a.paths_count = (size_t)(argc - optind);
    }
    for (int i = optind; command->operands.max != SIZE_MAX && i < argc; i++) {
        if (a.operands_count == CLI_OPERANDS_MAX) {
            cli_error("a command takes at most %d arguments. Split it into several commands",
                      CLI_OPERANDS_MAX);
            return usage(command);
        }
        a.operands[a.operands_count++] = argv[i];
    }
    if (!names_fit(&a)) {
        cli_error("a name is longer than the limit of %d bytes", CLI_NAME_BYTES_MAX);
        return usage(command);
    }
    if (!a.help && a.operands_count + a.paths_count < command->operands.min) {
        cli_error("an argument is missing: kvorum %s %s", cli_command_name(command).text,
                  command->operands.text);
        return usage(command);
    }
    if (!a.help && a.operands_count > command->operands.max) {
        cli_error("unexpected argument \"%s\"", a.operands[command->operands.max]);
        return usage(command);
    }
    if (a.bootstrap == NULL || *a.bootstrap == '\0')
        a.bootstrap = cli_default_bootstrap;
    a.color = isatty(STDOUT_FILENO) && !a.no_color && (no_color == NULL || *no_color == '\0') &&
              term != NULL && strcmp(term, "dumb") != 0;
    *ret = a;
    /* The default list may begin with another broker than the local one. */
    if (a.local && !CLI_GIVEN(&a, bootstrap) &&
        cli_local_address(ret->local_address, sizeof(ret->local_address), !a.quiet))
        ret->bootstrap = ret->local_address;
    return CLI_OK;
}
