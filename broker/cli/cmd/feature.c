/* kvorum feature ls and kvorum feature upgrade. */
#include "broker/cli/cmd/cmd.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/floor.h"
#include "broker/admin/report/levels.h"

static const char FAILURE[] = "cannot finalize";

/* The caller releases ret in any case. */
static int gather(const struct cli_args *args, struct cli_cluster *ret)
{
    struct cli_feature f;
    int r = cli_cluster_gather(args, false, ret);
    if (r != CLI_OK || cli_feature_at(ret, 0, &f))
        return r;
    cli_error("no node reports feature levels: they run the first release (kvorum.version 1) or "
              "have not joined a cluster. See: kvorum status");
    return CLI_FAILED;
}

static void print_list(const struct cli_args *args, const struct cli_cluster *c)
{
    static const struct cli_column columns[] = {{"FEATURE", "name"},
                                                {">FINALIZED", "finalized"},
                                                {"SUPPORTED"},
                                                {"STATUS", .absent = "up to date"},
                                                {NULL}};
    json_t *rows = cli_features_json(c);
    struct cli_feature f;
    for (size_t i = 0; cli_feature_at(c, i, &f); i++) {
        json_t *row = json_array_get(rows, i);
        cli_row_cell(args, row, "SUPPORTED", "%d-%d", f.level_min, f.level_max);
        if (f.below_floor)
            cli_row_cell(args, row, "STATUS", "too low for the new release; see kvorum status");
        else if (f.blocker >= 0)
            cli_row_cell(args, row, "STATUS", "waiting for node %d", f.blocker);
        else if (f.finalized < f.level_max && !c->changes)
            cli_row_cell(args, row, "STATUS", "waiting for a controller");
        else if (f.finalized < f.level_max)
            cli_row_cell(args, row, "STATUS", "level %d can be finalized", f.level_max);
    }
    cli_list_print(args, "features", columns, rows);
}

int cli_feature_ls(const struct cli_args *args)
{
    struct cli_cluster c = {0};
    int r = gather(args, &c);
    if (r == CLI_OK)
        print_list(args, &c);
    cli_cluster_release(&c);
    return r;
}

static void add_update(struct kw_update_features_request *rq, struct kw_str name, int64_t level)
{
    struct kw_update_features_request_update *u = &rq->feature_updates[rq->feature_updates_count++];
    kw_update_features_request_update_init(u);
    u->feature = name;
    u->max_version_level = (int16_t)level;
}

static int add_named(const struct cli_args *args, struct kw_update_features_request *rq)
{
    for (size_t i = 0; i < args->operands_count; i++) {
        const char *text = args->operands[i];
        const char *equals = strchr(text, '=');
        int64_t level = 0;
        if (equals == NULL || equals == text ||
            !cli_parse_number(equals + 1, 1, INT16_MAX, &level)) {
            cli_error("\"%s\" is not FEATURE=LEVEL, such as kvorum.version=2", text);
            return CLI_USAGE;
        }
        add_update(rq, (struct kw_str){text, (int32_t)(equals - text)}, level);
    }
    return CLI_OK;
}

/* The names are borrowed from the cluster. */
static int add_pending(const struct cli_cluster *c, struct kw_update_features_request *rq)
{
    struct cli_feature f;
    for (size_t i = 0; i < CLI_OPERANDS_MAX && cli_feature_at(c, i, &f); i++) {
        if (f.below_floor) {
            cli_error("%s: level %d is too low for the new release. Either " CLI_FLOOR_WAYS,
                      FAILURE, f.finalized);
            return CLI_FAILED;
        }
        if (f.blocker >= 0) {
            cli_error("%s %s=%d: upgrade and start node %d first", FAILURE, f.name, f.level_max,
                      f.blocker);
            return CLI_FAILED;
        }
        if (f.finalized < f.level_max)
            add_update(rq, kw_str_of(f.name), f.level_max);
    }
    return CLI_OK;
}

static int send_updates(struct cli_client *c, struct kb_arena *arena,
                        struct kw_update_features_request *rq, bool validate_only)
{
    struct cli_request call = {.api_key = KW_API_UPDATE_FEATURES, .request = rq};
    cli_client_renew(c);
    rq->timeout_ms = cli_server_timeout_ms(c);
    rq->validate_only = validate_only;
    return cli_admin_checked(c, arena, FAILURE, &call);
}

static int finalize(struct cli_client *c, struct kb_arena *arena,
                    struct kw_update_features_request *rq)
{
    int r = send_updates(c, arena, rq, true);
    if (c->args->dry_run)
        return r;
    if (r == CLI_OK)
        r = cli_confirm(c->args, "After finalizing, no node can return to an older release.");
    return r == CLI_OK ? send_updates(c, arena, rq, false) : r;
}

static void print_finalized(const struct cli_args *args,
                            const struct kw_update_features_request *rq)
{
    json_auto_t *list = json_array();
    for (int32_t i = 0; i < rq->feature_updates_count; i++) {
        const struct kw_update_features_request_update *u = &rq->feature_updates[i];
        cli_row_add(list, "{s:o, s:i}", "name", cli_str_json(u->feature),
                    args->dry_run ? "planned" : "finalized", u->max_version_level);
        if (!args->json)
            cli_print(args->out, "%s %.*s=%d\n", args->dry_run ? "would finalize" : "finalized",
                      CLI_STR(u->feature), u->max_version_level);
    }
    if (args->json)
        cli_json_print(args, json_pack("{s:O}", "features", list));
    else if (rq->feature_updates_count == 0)
        (void)fprintf(args->out,
                      "all features are at the newest level that the running broker supports\n");
}

int cli_feature_upgrade(struct cli_client *c, struct kb_arena *arena)
{
    struct kw_update_features_request_update updates[CLI_OPERANDS_MAX];
    struct kw_update_features_request rq = {.feature_updates = updates};
    struct cli_cluster cluster = {0};
    bool named = c->args->operands_count > 0;
    int r = named ? add_named(c->args, &rq) : gather(c->args, &cluster);
    if (r == CLI_OK && !named)
        r = add_pending(&cluster, &rq);
    if (r == CLI_OK && rq.feature_updates_count > 0)
        r = finalize(c, arena, &rq);
    if (r == CLI_OK)
        print_finalized(c->args, &rq);
    /* The controller needs the config file settings of every broker before it can record the
     * cluster's defaults. */
    if (r == CLI_OK && cluster.best != NULL && cluster.best->has_awaited_node_id)
        cli_error("warning: the default retention waits for the settings of node %d, also after "
                  "finalizing. Start that node, or remove it if it is gone for good",
                  cluster.best->awaited_node_id);
    cli_cluster_release(&cluster);
    return r;
}
