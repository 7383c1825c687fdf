/* The old primary's groups are deleted, so that the new mirror copies theirs (rule 14.12). Their
 * offsets may also point into a diverged tail. */
#include "broker/cli/cmd/group/changes.h"
#include "broker/cli/cmd/mirror/reverse.h"

/* The offset will lie among other records than those that the group has read. */
static bool is_diverged(const struct cli_reversed_topic *t, const struct cli_group_row *row)
{
    const Kvorum__MirrorRewind *plan = &t->plan.rewind;
    if (t->plan.replaced != NULL && (uint32_t)row->partition < t->here.topic->partitions)
        return row->committed > t->here.partitions[row->partition].leader->copied_end;
    return (size_t)row->partition < plan->n_partitions &&
           plan->partitions[row->partition]->tail > 0 &&
           row->committed > t->plan.common_ends[row->partition];
}

/* `topics` maps names to indexes in r->topics. False if the group stops the reversal. */
static bool consider(struct cli_reversal *r, const json_t *topics, const struct cli_group *g,
                     bool exists_here)
{
    size_t reversed = 0;
    bool has_offsets = false;
    const char *diverged = NULL;
    for (size_t i = 0; i < g->count; i++) {
        const char *topic = cli_mirror_text(r->here, g->rows[i].topic);
        const json_t *index = json_object_get(topics, topic);
        reversed += index != NULL;
        has_offsets |= g->rows[i].committed >= 0;
        if (index != NULL && is_diverged(&r->topics[json_integer_value(index)], &g->rows[i]))
            diverged = topic;
    }
    const char *name = cli_mirror_text(r->here, g->id);
    char *key = kb_asprintf("group %s", name);
    (void)json_object_del(r->left_out, key); /* the promotion may have copied it since the plan */
    (void)kb_free(key);
    if (reversed == 0 && !exists_here)
        return true;
    if (reversed == g->count && (exists_here || !has_offsets || diverged != NULL)) {
        (void)json_array_append_new(r->groups, json_string_nocheck(g->name));
        return true;
    }
    cli_reversal_leave_out(r, "group", g->id,
                           reversed < g->count
                               ? "it also reads other topics on the old primary. Its offsets are "
                                 "copied once you delete it there"
                               : "it does not exist here, so the old primary keeps its offsets");
    if (diverged == NULL || r->here->args->force)
        return true;
    cli_error("%s: group %s has read diverged records of %s, and would skip as many new ones after "
              "the next failover. It also reads topics that have no copy here. On the old primary, "
              "delete those or the group, or reset its offsets. Or add --force",
              r->here->what, name, diverged);
    return false;
}

int cli_reversal_load_groups(const struct cli_reversal *r, struct cli_mirror_run *side,
                             struct kb_arena *arena, struct cli_group **ret, size_t *ret_count)
{
    struct cli_listed_group *listed = NULL;
    size_t count = 0;
    size_t selected = 0;
    cli_client_renew(&side->client);
    int code = cli_groups_list(&side->client, arena, &listed, &count);
    if (code != CLI_OK)
        return code;
    for (size_t i = 0; i < count; i++) {
        if (cli_reversal_selects(r->settings->groups, r->settings->exclude_groups,
                                 listed[i].group->group_id))
            listed[selected++] = listed[i];
    }
    *ret = cli_groups_load(&side->client, arena, listed, selected, false);
    *ret_count = selected;
    return CLI_OK;
}

int cli_reversal_find_groups(struct cli_reversal *r)
{
    struct cli_listed_group *listed = NULL;
    size_t count = 0;
    size_t selected = 0;
    bool safe = true;
    json_auto_t *here = json_object();
    json_auto_t *topics = json_object();
    for (size_t i = 0; i < r->here->mirror->n_topics; i++)
        (void)json_object_set_new_nocheck(topics, r->here->mirror->topics[i]->name,
                                          json_integer((json_int_t)i));
    (void)json_array_clear(r->groups);
    cli_client_renew(&r->here->client);
    int code = cli_groups_list(&r->here->client, &r->arena, &listed, &count);
    for (size_t i = 0; i < count; i++)
        (void)json_object_set_new_nocheck(here, cli_mirror_text(r->here, listed[i].group->group_id),
                                          json_true());
    struct cli_group *groups = NULL;
    if (code == CLI_OK)
        code = cli_reversal_load_groups(r, r->there, &r->arena, &groups, &selected);
    for (size_t i = 0; code == CLI_OK && i < selected; i++) {
        const char *name = cli_mirror_text(r->here, groups[i].id);
        if (groups[i].result == 0) {
            safe &= consider(r, topics, &groups[i], json_object_get(here, name) != NULL);
            continue;
        }
        cli_error("%s: the old primary does not describe group %s. Repeat the command",
                  r->here->what, name);
        code = CLI_FAILED;
    }
    (void)cli_groups_free(groups, selected);
    return code == CLI_OK && !safe ? CLI_FAILED : code;
}

int cli_reversal_delete_groups(void *arg, struct kb_buf *ret_why)
{
    static const char what[] = "cannot delete a group on the old primary";
    struct cli_reversal *r = arg;
    struct cli_client *c = &r->there->client;
    for (size_t i = json_array_size(r->groups); i-- > 0;) {
        const char *name = json_string_value(json_array_get(r->groups, i));
        struct cli_request request;
        cli_client_renew(c);
        int result = cli_group_delete(c, &r->arena, name, &request);
        if (result == KW_NON_EMPTY_GROUP && !c->args->force) {
            kb_buf_printf(ret_why,
                          "waiting: group %s has members on the old primary. Stop them, or add "
                          "--force to leave the group out",
                          cli_mirror_text(r->here, kw_str_of(name)));
            return CLI_WAITING;
        }
        if (result == KW_NON_EMPTY_GROUP)
            cli_reversal_leave_out(r, "group", kw_str_of(name),
                                   "it has members on the old primary. Its offsets are copied "
                                   "once you delete it there");
        else if (result < 0)
            return cli_client_fail(c, what, &request);
        else if (result != 0 && result != KW_GROUP_ID_NOT_FOUND)
            return cli_kafka_fail(what, (int16_t)result, kw_str_null());
        (void)json_array_remove(r->groups, i);
    }
    return CLI_OK;
}
