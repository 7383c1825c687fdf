/* Asking a cluster about its mirrors, and changing them. */
#include <errno.h>

#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/admin/report/levels.h"
#include "proto/base/scoped.h"

static int compile(const char *option, const char *pattern, struct kb_regex **ret)
{
    struct kb_regex_error error = {0};
    if (pattern == NULL || kb_regex_compile(pattern, strlen(pattern), ret, &error) == 0)
        return CLI_OK;
    cli_error("--%s is not a regular expression: %s. An example: 'orders|payments.*'", option,
              error.text);
    return CLI_USAGE;
}

static int check_pattern(const char *option, const char *pattern)
{
    struct kb_regex *regex = NULL;
    int r = compile(option, pattern, &regex);
    (void)kb_regex_free(regex);
    return r;
}

bool cli_mirror_reload(struct cli_mirror_run *run)
{
    cli_cluster_release(&run->cluster);
    run->cluster = (struct cli_cluster){.nodes_only = true, .with_mirrors = true};
    int r = cli_cluster_probe(run->args, &run->cluster);
    run->mirror = cli_mirror_find(&run->cluster, run->name);
    return r == CLI_OK && !run->cluster.mirrors_missing;
}

static int load(struct cli_mirror_run *run)
{
    int r = cli_cluster_await(run->args, true, run->client.deadline_ms, &run->cluster);
    run->mirror = run->name != NULL ? cli_mirror_find(&run->cluster, run->name) : NULL;
    if (r == CLI_FAILED)
        cli_error("%s: send this command to the Kvorum cluster that holds the copy, not to the "
                  "source",
                  run->what);
    if (r == CLI_OK)
        r = cli_need_member(&run->cluster, run->what);
    if (r != CLI_OK || !run->cluster.mirrors_missing)
        return r;
    cli_error("%s: no broker has reported the state of the mirrors. See: kvorum status", run->what);
    return CLI_FAILED;
}

static int refuse_name(const struct cli_mirror_run *run)
{
    const Kvorum__MirrorResponse *all = run->cluster.mirrors;
    struct cli_nearest near = {.word = run->name};
    for (size_t i = 0; all != NULL && i < all->n_mirrors; i++)
        cli_nearest_offer(&near, all->mirrors[i]->name);
    cli_error("mirror \"%s\" does not exist.%s List: kvorum mirror ls", run->name,
              cli_nearest_text(&near));
    return CLI_NOT_FOUND;
}

int cli_mirror_with(const struct cli_args *args, const char *what, bool must_exist,
                    cli_mirror_fn *fn, void *arg)
{
    struct cli_mirror_run run = {.args = args, .what = what, .arg = arg};
    run.name = args->operands_count > 0 ? args->operands[0] : NULL;
    kb_arena_init(&run.arena, CLI_ARENA_BYTES);
    int r = cli_client_init(&run.client, args);
    if (r == CLI_OK)
        r = compile("topics", args->mirror.topic_pattern, &run.topics);
    if (r == CLI_OK)
        r = check_pattern("groups", args->mirror.group_pattern);
    if (r == CLI_OK)
        r = check_pattern("exclude-topics", args->mirror.exclude_topics);
    if (r == CLI_OK)
        r = check_pattern("exclude-groups", args->mirror.exclude_groups);
    if (r == CLI_OK)
        r = load(&run);
    if (r == CLI_OK && must_exist && run.mirror == NULL)
        r = refuse_name(&run);
    if (r == CLI_OK)
        r = fn(&run);
    (void)kb_regex_free(run.topics);
    cli_cluster_release(&run.cluster);
    kb_arena_release(&run.arena);
    cli_client_release(&run.client);
    return r;
}

bool cli_mirror_selects(const struct cli_mirror_run *run, const char *topic)
{
    return !run->has_no_topics &&
           (run->topics == NULL || kb_regex_match(run->topics, topic, strlen(topic), NULL) == 1);
}

int64_t cli_mirror_timeout_ms(const struct cli_mirror_run *run, int64_t default_ms)
{
    return CLI_GIVEN(run->args, timeout_ms) ? run->args->timeout_ms : default_ms;
}

int cli_mirror_change(struct cli_mirror_run *run, Kvorum__MirrorRequest *request)
{
    enum { REQUEST_MS_MAX = 60000 }; /* --timeout may be meant for a long promotion */
    const int64_t timeout_ms = run->args->timeout_ms;
    struct cli_request r = {.node_id = CLI_ANY_NODE, .message = &request->base};
    run->client.deadline_ms = cli_now_ms() +
                              (uint64_t)(timeout_ms < REQUEST_MS_MAX ? timeout_ms : REQUEST_MS_MAX);
    request->name = kc_str(run->name);
    return cli_private_call(&run->client, &run->arena, run->what, &r);
}

const char *cli_mirror_text(struct cli_mirror_run *run, struct kw_str text)
{
    KB_SCOPED_BUF safe = {0};
    kw_escape_controls(text, &safe);
    const char *copy = safe.size > 0
                           ? kb_arena_strndup(&run->arena, (const char *)safe.data, safe.size)
                           : NULL;
    return copy != NULL ? copy : "";
}
