#include "broker/admin/report/levels.h"

#include "broker/admin/report/conditions.h"
#include "broker/admin/report/floor.h"
#include "proto/base/scoped.h"

/* Grows from release to release. */
static int64_t level_sum(const Kvorum__StatusResponse *s)
{
    int64_t sum = 0;
    for (size_t i = 0; s != NULL && i < s->n_features; i++)
        sum += s->features[i]->level_max;
    return sum;
}

static bool supports(const Kvorum__StatusResponse *s, const struct cli_feature *f)
{
    for (size_t i = 0; i < s->n_features; i++) {
        if (strcmp(s->features[i]->name, f->name) == 0)
            return s->features[i]->level_max >= f->level_max;
    }
    return false;
}

bool cli_feature_at(const struct cli_cluster *c, size_t index, struct cli_feature *ret)
{
    const Kvorum__StatusResponse *view = c->best;
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (level_sum(c->nodes[i].status) > level_sum(view))
            view = c->nodes[i].status;
    }
    if (view == NULL || index >= view->n_features)
        return false;
    const Kvorum__StatusFeature *f = view->features[index];
    *ret = (struct cli_feature){.name = f->name,
                                .finalized = f->finalized,
                                .level_min = f->level_min,
                                .level_max = f->level_max,
                                .blocker = f->blocker,
                                .below_floor = strcmp(f->name, "kvorum.version") == 0 &&
                                               f->finalized < CLI_FLOOR &&
                                               f->level_max > CLI_FLOOR};
    /* An old controller records no ranges, so the metadata may blame a node that is upgraded. */
    for (size_t i = 0; i < c->nodes_count && f->finalized < f->level_max; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (s != NULL && s->cluster_id != NULL && !supports(s, ret)) {
            ret->blocker = c->nodes[i].id;
            break;
        }
    }
    return true;
}

json_t *cli_features_json(const struct cli_cluster *c)
{
    json_t *list = json_array();
    struct cli_feature f;
    for (size_t i = 0; cli_feature_at(c, i, &f); i++)
        cli_row_add(list, "{s:s, s:i, s:i, s:i, s:b, s:o}", "name", f.name, "finalized",
                    f.finalized, "supported_min", f.level_min, "supported_max", f.level_max,
                    "can_finalize", c->changes && f.finalized < f.level_max && f.blocker < 0,
                    "waiting_for_node", f.blocker >= 0 ? json_integer(f.blocker) : json_null());
    return list;
}

static const char *version_of(const struct cli_node *n)
{
    return n->status != NULL ? n->status->version : NULL;
}

static bool runs(const struct cli_node *n, const char *version)
{
    return version_of(n) != NULL && strcmp(version_of(n), version) == 0;
}

/* "node 1" or "nodes 1, 3". */
static void append_nodes(const struct cli_cluster *c, const char *version, struct kb_buf *to)
{
    size_t count = 0;
    size_t shown = 0;
    for (size_t i = 0; i < c->nodes_count; i++)
        count += runs(&c->nodes[i], version);
    kb_buf_append_str(to, count == 1 ? "node " : "nodes ");
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (runs(&c->nodes[i], version))
            kb_buf_printf(to, "%s%d", shown++ > 0 ? ", " : "", c->nodes[i].id);
    }
}

void cli_versions_print(const struct cli_cluster *c, FILE *out)
{
    KB_SCOPED_BUF text = {0};
    KB_SCOPED_BUF safe = {0};
    size_t versions = 0;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const char *version = version_of(&c->nodes[i]);
        size_t first = 0;
        if (version == NULL)
            continue;
        while (!runs(&c->nodes[first], version))
            first++;
        if (first < i)
            continue;
        kb_buf_printf(&text, "%s%s on ", versions++ > 0 ? "; " : "", version);
        append_nodes(c, version, &text);
    }
    if (versions > 1) {
        kw_escape_controls((struct kw_str){(const char *)text.data, (int32_t)text.size}, &safe);
        cli_print(out, "versions: %.*s\n", (int)safe.size, (const char *)safe.data);
    }
}

/* The blocker, and every other responding node that lacks the level. */
static void print_blockers(const struct cli_cluster *c, const struct cli_feature *f, FILE *out)
{
    (void)fprintf(out, "Level %d waits for node %d", f->level_max, f->blocker);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (c->nodes[i].id != f->blocker && s != NULL && s->cluster_id != NULL && !supports(s, f))
            (void)fprintf(out, " and node %d", c->nodes[i].id);
    }
    (void)fputs(" to run the new release.\n", out);
}

void cli_features_print_pending(const struct cli_cluster *c, FILE *out)
{
    struct cli_feature f;
    for (size_t i = 0; cli_feature_at(c, i, &f); i++) {
        if (f.finalized >= f.level_max)
            continue;
        cli_print(out, "upgrade: %s is %d. ", f.name, f.finalized);
        if (f.below_floor)
            (void)fputs("That is too low for the new release: " CLI_FLOOR_WAYS ".\n", out);
        else if (f.blocker >= 0)
            print_blockers(c, &f, out);
        else
            (void)fprintf(
                out,
                "Level %d can be finalized, which rules out a rollback: kvorum feature upgrade\n",
                f.level_max);
    }
}

int cli_need_member(const struct cli_cluster *c, const char *what)
{
    if (cli_cluster_is_outdated(c)) {
        cli_error("%s: " CLI_OUTDATED_TEXT ". See: kvorum status", what);
        return CLI_TIMEOUT;
    }
    if (c->best->cluster_id != NULL)
        return CLI_OK;
    cli_error("%s: no node that responded is part of a cluster. See: kvorum status", what);
    return CLI_FAILED;
}
