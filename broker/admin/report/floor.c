#include "broker/admin/report/floor.h"

#include "proto/base/scoped.h"

int32_t cli_finalized_level(const struct kw_api_versions_response *got)
{
    for (int32_t i = 0; got != NULL && i < got->finalized_features_count; i++) {
        if (kw_str_is(got->finalized_features[i].name, "kvorum.version"))
            return got->finalized_features[i].max_version_level;
    }
    return 0;
}

bool cli_is_kvorum(struct cli_client *c, struct kb_arena *arena)
{
    return cli_finalized_level(cli_client_versions(c, arena)) > 0;
}

static int check(int32_t level, bool quiet)
{
    if (level == 0 || level >= CLI_FLOOR)
        return CLI_OK;
    if (!quiet)
        cli_error(
            "this command needs kvorum.version %d, but the cluster is at %d. Use the kvorum "
            "command of the cluster's own release, or upgrade every node to " CLI_FLOOR_RELEASE
            " and run: kvorum feature upgrade",
            CLI_FLOOR, level);
    return CLI_FAILED;
}

int cli_floor_check_broker(struct cli_client *c)
{
    return c->args->needs_floor ? cli_floor_require(c) : CLI_OK;
}

int cli_floor_require(struct cli_client *c)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    const int32_t level = cli_finalized_level(cli_client_versions(c, &arena));
    return check(level, false);
}

int cli_floor_check_status(const struct cli_args *args, const Kvorum__StatusResponse *s)
{
    if (!args->needs_floor)
        return CLI_OK;
    for (size_t i = 0; i < s->n_features; i++) {
        if (strcmp(s->features[i]->name, "kvorum.version") == 0)
            return check(s->features[i]->finalized, args->quiet);
    }
    /* The first release reports no features. */
    return check(s->cluster_id != NULL && s->denied == NULL ? 1 : 0, args->quiet);
}
