/* Shell completion. The scripts ask the binary for the candidates, so they never become outdated.
 * Names come from the cluster that the line so far would use. Without a candidate, the shell
 * completes file names. */
#include <ctype.h>
#include <string.h>

#include "broker/cli/cmd/configs.h"
#include "broker/admin/report/group.h"
#include "broker/cli/cmd/profile_store.h"
#include "broker/cli/command.h"
#include "broker/cli/manual.h"
#include "broker/admin/util/local.h"
#include "broker/admin/util/options.h"
#include "proto/base/scoped.h"

enum { PATIENCE_MS = 2000 };

static const struct {
    const char *shell;
    const char *script;
} scripts[] = {
    {"bash",
     "_kvorum() {\n"
     "    mapfile -t COMPREPLY < <(kvorum completion -- \"${COMP_WORDS[@]:1:COMP_CWORD}\")\n"
     "    [[ ${COMPREPLY[0]-} != *= ]] || compopt -o nospace 2>/dev/null\n"
     "}\n"
     "complete -o default -F _kvorum kvorum\n"},
    {"zsh", "#compdef kvorum\n"
            "local -a found=($(kvorum completion -- \"${(@)words[2,CURRENT]}\")) suffix\n"
            "[[ $found[1] != *= ]] || suffix=(-S '')\n"
            "compadd \"${suffix[@]}\" -- $found || _files\n"},
    {"fish", "function __kvorum_candidates\n"
             "    set -l word (commandline -ct)\n"
             "    kvorum completion -- (commandline -opc)[2..] \"$word\" | string match '?*'\n"
             "    or __fish_complete_path \"$word\"\n"
             "end\n"
             "complete -c kvorum -f -a '(__kvorum_candidates)'\n"},
};
enum { SHELLS = sizeof(scripts) / sizeof(scripts[0]) };

static void offer(const char *typed, const char *candidate)
{
    if (strncmp(candidate, typed, strlen(typed)) == 0)
        (void)puts(candidate);
}

/* In a placeholder such as "beginning|end|N", the lower-case words are literal. */
static void offer_values(const char *typed, const char *placeholder)
{
    char words[128];
    char *rest = words;
    (void)snprintf(words, sizeof(words), "%s", placeholder);
    for (char *word = NULL; (word = strsep(&rest, "|")) != NULL;) {
        if (islower((unsigned char)*word) || isdigit((unsigned char)*word))
            offer(typed, word);
    }
}

/* ---- names ---- */

/* Any client can choose a group's name, and bash inserts a candidate without quoting it. */
static void offer_name(const char *typed, struct kw_str name, const char *suffix)
{
    bool plain = name.size > 0 && name.data[0] != '-';
    for (int32_t i = 0; plain && i < name.size; i++)
        plain = isalnum((unsigned char)name.data[i]) ||
                (name.data[i] != '\0' && strchr("._-/+@:", name.data[i]) != NULL);
    char *text = kb_asprintf("%.*s%s", CLI_STR(name), suffix);
    if (plain)
        offer(typed, text);
    (void)kb_free(text);
}

/* A command line up to the word that is being typed. */
struct line {
    struct cli_args args; /* first, so that a client leads back to the line */
    const char *typed;
    const char *key_suffix;
};

static const struct line *line_of(const struct cli_client *c)
{
    return (const struct line *)c->args;
}

static int offer_topics(struct cli_client *c, struct kb_arena *arena)
{
    CLI_GAPS_EXCUSED; /* a completion prints no errors */
    const char *typed = line_of(c)->typed;
    bool known = cli_client_refresh(c, NULL, -1) == 0;
    for (int32_t i = 0; known && i < c->metadata->topics_count; i++) {
        if (!c->metadata->topics[i].is_internal || *typed != '\0')
            offer_name(typed, c->metadata->topics[i].name, "");
    }
    return CLI_OK;
}

static int offer_brokers(struct cli_client *c, struct kb_arena *arena)
{
    CLI_GAPS_EXCUSED; /* a completion prints no errors */
    bool known = cli_client_refresh(c, NULL, 0) == 0;
    for (int32_t i = 0; known && i < c->metadata->brokers_count; i++)
        offer(line_of(c)->typed, kb_arena_printf(arena, "%d", c->metadata->brokers[i].node_id));
    return CLI_OK;
}

static int offer_groups(struct cli_client *c, struct kb_arena *arena)
{
    struct cli_listed_group *list = NULL;
    size_t count = 0;
    int r = cli_groups_list(c, arena, &list, &count);
    for (size_t i = 0; i < count; i++)
        offer_name(line_of(c)->typed, list[i].group->group_id, "");
    return r;
}

static int offer_described_keys(struct cli_client *c, struct kb_arena *arena)
{
    const struct kw_describe_configs_response_result *all = NULL;
    struct cli_config_resource resource;
    int r = cli_config_read_resource(c, 0, false, &resource);
    if (r == CLI_OK)
        r = cli_configs_describe(c, arena, &resource, false, &all);
    for (int32_t i = 0; r == CLI_OK && i < all->configs_count; i++)
        offer_name(line_of(c)->typed, all->configs[i].name, line_of(c)->key_suffix);
    return r;
}

static void ask_cluster(struct line *l, cli_client_fn *fn)
{
    if (!CLI_GIVEN(&l->args, timeout_ms))
        l->args.timeout_ms = PATIENCE_MS;
    (void)cli_command_run_online(&(struct cli_command){.with_client = fn}, &l->args);
}

/* kind NULL: of all kinds. The binary knows most keys without a cluster. */
static void offer_keys(struct line *l, const char *kind, const char *suffix)
{
    json_auto_t *keys = cli_local_keys();
    bool known = kind == NULL;
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        if (kind != NULL && strcmp(kind, cli_json_text(key, "kind")) != 0)
            continue;
        known = true;
        offer_name(l->typed, kw_str_of(cli_json_text(key, "name")), suffix);
    }
    l->key_suffix = suffix;
    if (!known && l->args.operands_count >= 2)
        ask_cluster(l, offer_described_keys);
}

static void offer_profiles(const char *typed)
{
    json_auto_t *names = cli_profile_names();
    for (size_t i = 0; i < json_array_size(names); i++)
        offer_name(typed, kw_str_of(json_string_value(json_array_get(names, i))), "");
}

/* "TOPIC|ID" is not TOPIC: it stands for a deleted one. */
static bool is(const char *placeholder, const char *word)
{
    size_t size = strlen(word);
    return strncasecmp(placeholder, word, size) == 0 && placeholder[size] != '|';
}

/* what is a placeholder, or the kind of a config's resource. */
static void offer_resources(struct line *l, const char *what)
{
    if (is(what, "broker"))
        offer(l->typed, "all");
    if (is(what, "topic"))
        ask_cluster(l, offer_topics);
    else if (is(what, "group"))
        ask_cluster(l, offer_groups);
    else if (is(what, "broker") || is(what, "logger"))
        ask_cluster(l, offer_brokers);
}

/* ---- the line ---- */

static void offer_operand(const struct cli_command *c, struct line *l)
{
    size_t index = l->args.operands_count;
    const char *what = c->operands.text;
    if (index >= c->operands.max || (c->verb != NULL && is(c->verb, "create")))
        return;
    for (size_t i = 0; i < index && strchr(what, ' ') != NULL; i++)
        what = strchr(what, ' ') + 1;
    what += *what == '[';
    if (is(c->noun, "profile"))
        offer_profiles(l->typed);
    else if (!is(c->noun, "config"))
        offer_resources(l, is(what, "PATTERN") ? c->noun : what);
    else if (is(what, "KIND"))
        offer_values(l->typed, "topic|broker|logger|group|client-metrics");
    else if (is(what, "KEY"))
        offer_keys(l, index > 0 ? l->args.operands[0] : NULL, is(what, "KEY=") ? "=" : "");
    else if (index > 0)
        offer_resources(l, l->args.operands[index - 1]);
}

static void offer_value(const struct cli_option_info *o, struct line *l)
{
    if (is(o->name, "profile"))
        offer_profiles(l->typed);
    else if (is(o->name, "config") && is(o->value, "NAME="))
        offer_keys(l, "topic", "=");
    else if (isupper((unsigned char)*o->value))
        offer_resources(l, o->value);
    else
        offer_values(l->typed, o->value);
}

/* Bash splits "host:9092" and "--profile=a" into three words. */
static bool continues(const char *before, const char *word)
{
    if (strcmp(word, "=") == 0 || strcmp(word, ":") == 0 || strcmp(word, "::") == 0)
        return before[0] != '-' || (before[1] == '-' && *word == '=');
    return strlen(before) > 1 && strchr(":=", before[strlen(before) - 1]) != NULL && *word != '-';
}

/* words are those after the command's name. */
static void offer_arguments(const struct cli_command *c, int count, char *const *words,
                            struct kb_arena *arena)
{
    char help[] = "-h"; /* the parser then accepts missing operands */
    char **argv = kb_arena_new_array(arena, char *, (size_t)count + 3);
    int last = 1;
    argv[0] = argv[1] = help;
    for (int i = 0; i < count; i++) {
        if (continues(argv[last], words[i]))
            argv[last] = kb_arena_printf(arena, "%s%s", argv[last], words[i]);
        else
            argv[++last] = words[i];
    }
    struct line l = {.typed = argv[last]};
    struct cli_option_info o;
    struct cli_option_info open = {0}; /* the option whose value is being typed */
    for (size_t cursor = 0; cli_option_next(c, &cursor, &o);) {
        const char *name = kb_arena_printf(arena, "--%s", o.name);
        const char letter[] = {'-', o.letter, '\0'};
        if (*l.typed == '-')
            offer(l.typed, name);
        if (strcmp(argv[last - 1], name) == 0 ||
            (o.letter != 0 && strcmp(argv[last - 1], letter) == 0))
            open = o;
    }
    if (*l.typed == '-' || strpbrk(l.typed, ":=") != NULL ||
        cli_args_parse(c, last - (open.value != NULL), argv, &l.args) != CLI_OK)
        return;
    if (open.value != NULL)
        offer_value(&open, &l);
    else
        offer_operand(c, &l);
}

/* The last word is the one being typed. */
static void complete(int count, char *const *words)
{
    const char *typed = words[count - 1];
    int used = 0;
    bool help = count > 1 && strcmp(words[0], "help") == 0;
    count -= help;
    words += help;
    const struct cli_command *c = cli_command_find(count - 1, words, &used);
    if (c != NULL) {
        KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
        offer_arguments(c, count - used, words + used, &arena);
        return;
    }
    for (size_t i = 0; (c = cli_command_at(i)) != NULL; i++) {
        if (count == 1 && (i == 0 || strcmp(c->noun, cli_command_at(i - 1)->noun) != 0))
            offer(typed, c->noun);
        if (count == 2 && strcmp(c->noun, words[0]) == 0)
            offer(typed, c->verb);
    }
    for (size_t i = 0; count == 1 && cli_main_commands[i] != NULL; i++)
        offer(typed, cli_main_commands[i]);
    for (size_t i = 0; count == 2 && i < SHELLS && strcmp(words[0], "completion") == 0; i++)
        offer(typed, scripts[i].shell);
}

int cli_completion(int argc, char *const *argv)
{
    if (argc > 2 && strcmp(argv[1], "--") == 0) {
        /* No error and no question for a password may disturb the line. */
        if (freopen("/dev/null", "r", stdin) == NULL || freopen("/dev/null", "w", stderr) == NULL)
            return CLI_FAILED;
        complete(argc - 2, argv + 2);
        return CLI_OK;
    }
    for (size_t i = 0; argc == 2 && i < SHELLS; i++) {
        if (strcmp(argv[1], scripts[i].shell) == 0)
            return fputs(scripts[i].script, stdout) >= 0 && fflush(stdout) == 0 ? CLI_OK
                                                                                : CLI_FAILED;
    }
    cli_error("usage: kvorum completion bash|zsh|fish");
    return CLI_USAGE;
}
