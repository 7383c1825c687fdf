/* kvorum mirror alter, and the options that it shares with create. */
#include "broker/cli/cmd/mirror/mirror.h"
#include "broker/admin/util/util.h"

static bool parse_start(const char *text, int64_t *ret_ms)
{
    *ret_ms = strcmp(text, "latest") == 0 ? -1 : 0;
    return *ret_ms == -1 || strcmp(text, "earliest") == 0 || cli_read_time("--start", text, ret_ms);
}

int cli_mirror_read_settings(struct cli_mirror_run *run, Kvorum__MirrorSettings *ret)
{
    const struct cli_mirror_options *o = &run->args->mirror;
    kvorum__mirror_settings__init(ret);
    ret->source = kc_str(o->source);
    ret->topics = kc_str(o->topic_pattern);
    ret->groups = kc_str(o->group_pattern);
    ret->exclude_topics = kc_str(o->exclude_topics);
    ret->exclude_groups = kc_str(o->exclude_groups);
    ret->has_acls = ret->acls = o->acls || o->wide_acls;
    ret->has_wide_acls = ret->wide_acls = o->wide_acls;
    ret->has_start_ms = o->start != NULL;
    ret->has_follows_deletions = o->deletions != NULL;
    ret->follows_deletions = o->deletions != NULL && strcmp(o->deletions, "follow") == 0;
    if (o->start != NULL && !parse_start(o->start, &ret->start_ms)) {
        cli_error("--start also takes earliest and latest");
        return CLI_USAGE;
    }
    if (o->deletions != NULL && !ret->follows_deletions && strcmp(o->deletions, "halt") != 0) {
        cli_error("--deletions must be halt or follow");
        return CLI_USAGE;
    }
    return CLI_OK;
}

static bool changes_topics(const struct cli_mirror_options *o)
{
    return o->topic_pattern != NULL || o->exclude_topics != NULL;
}

static bool needs_check(const struct cli_mirror_options *o)
{
    return changes_topics(o) || o->source != NULL || o->group_pattern != NULL ||
           o->exclude_groups != NULL || o->acls || o->wide_acls;
}

static char *either(char *given, char *present)
{
    return given != NULL ? given : present;
}

static bool filters(const char *selected, const char *excluded)
{
    return kw_str_of(selected).size > 0 || kw_str_of(excluded).size > 0;
}

/* The first filter narrows all ACLs but those of groups, and the first one of groups those too. */
static int acl_narrowness(const Kvorum__MirrorSettings *s)
{
    if (!s->acls || s->wide_acls)
        return 0;
    return filters(s->groups, s->exclude_groups) ? 2 : filters(s->topics, s->exclude_topics);
}

static int check(struct cli_mirror_run *run, Kvorum__MirrorSettings *changes)
{
    const Kvorum__MirrorCheckResponse *found = NULL;
    Kvorum__MirrorSettings next = *run->mirror->settings;
    next.source = either(changes->source, next.source);
    next.topics = either(changes->topics, next.topics);
    next.groups = either(changes->groups, next.groups);
    next.exclude_topics = either(changes->exclude_topics, next.exclude_topics);
    next.exclude_groups = either(changes->exclude_groups, next.exclude_groups);
    next.start_ms = changes->has_start_ms ? changes->start_ms : next.start_ms;
    next.acls |= changes->acls;
    next.wide_acls = changes->acls ? changes->wide_acls : next.wide_acls;
    if (!changes->acls && acl_narrowness(&next) > acl_narrowness(run->mirror->settings)) {
        cli_error(
            "%s: this filter would remove the copied ACLs that reach beyond it, such as those "
            "on transactional-id:* or group:*. Add --wide-acls to copy all ACLs, or --acls to "
            "narrow them",
            run->what);
        return CLI_FAILED;
    }
    int r = cli_mirror_check(run, &next, &found);
    if (r != CLI_OK || found == NULL)
        return r;
    if (!kw_str_is(kw_str_of(found->cluster_id), either(next.source_cluster_id, kc_str("")))) {
        cli_error("%s: that address belongs to the cluster %.*s, but the source is %.*s", run->what,
                  CLI_STR(kw_str_of(found->cluster_id)),
                  CLI_STR(kw_str_of(next.source_cluster_id)));
        return CLI_FAILED;
    }
    changes->source_cluster_id = found->cluster_id;
    return cli_mirror_judge(run, &next, found);
}

static int alter(struct cli_mirror_run *run)
{
    const struct cli_args *args = run->args;
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Alter change = KVORUM__MIRROR_REQUEST__ALTER__INIT;
    Kvorum__MirrorSettings settings;
    change.has_throttle_bytes = CLI_GIVEN(args, throttle);
    change.throttle_bytes = (uint64_t)args->throttle;
    if (needs_check(&args->mirror) || args->mirror.deletions != NULL)
        change.settings = &settings;
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_ALTER;
    request.alter = &change;
    int r = cli_mirror_read_settings(run, &settings);
    if (r == CLI_OK && needs_check(&args->mirror))
        r = check(run, &settings);
    if (r == CLI_OK && args->dry_run)
        return cli_mirror_report(run, "planned", "is not changed.");
    if (r == CLI_OK)
        r = cli_mirror_change(run, &request);
    if (r != CLI_OK)
        return r;
    const char *sentence = "has no throttle";
    if (change.settings != NULL)
        sentence = kb_arena_printf(&run->arena, "is altered. See: %s",
                                   KW_COMMAND("kvorum mirror status %s", run->name));
    else if (change.throttle_bytes != 0)
        sentence = kb_arena_printf(&run->arena, "copies at most %s/s",
                                   CLI_BYTES_TEXT(change.throttle_bytes));
    return cli_mirror_report(run, "altered", sentence);
}

int cli_mirror_alter(const struct cli_args *args)
{
    const struct cli_mirror_options *o = &args->mirror;
    if (o->start != NULL && !changes_topics(o))
        cli_error("--start applies only to the topics that --topics or --exclude-topics adds");
    else if (!CLI_GIVEN(args, throttle) && !needs_check(o) && o->deletions == NULL)
        cli_error("give a setting to change, such as --throttle 50M, --source or --topics");
    else
        return cli_mirror_with(args, "cannot alter the mirror", true, alter, NULL);
    return CLI_USAGE;
}
