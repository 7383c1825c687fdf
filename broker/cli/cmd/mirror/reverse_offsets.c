/* Waits until the old primary has the group offsets that this cluster had when the wait began. It
 * looks at all selected groups, because a repeated command does not know which were deleted. */
#include "broker/admin/report/group.h"
#include "broker/cli/cmd/mirror/reverse.h"
#include "proto/base/scoped.h"

enum { GRACE_MS = 20000 }; /* for the coordinators there to load */

static bool is_left_out(struct cli_reversal *r, struct kw_str id)
{
    const Kvorum__MirrorSyncStatus *s = r->there->mirror->sync;
    for (size_t i = 0; i < s->n_skipped_groups; i++) {
        if (s->skipped_groups[i]->used_here &&
            kw_str_equal(cli_bytes_str(s->skipped_groups[i]->name), id)) {
            cli_reversal_leave_out(r, "group", id,
                                   "it was used on the old primary. Its offsets are copied once "
                                   "you delete it there");
            return true;
        }
    }
    return false;
}

/* A new object from the partitions of the reversed topics to the group's offsets. */
static json_t *offsets_of(const struct cli_reversal *r, const struct cli_group *g)
{
    json_t *offsets = json_object();
    for (size_t i = 0; i < g->count; i++) {
        const struct cli_group_row *row = &g->rows[i];
        char *topic = kb_asprintf("%.*s", CLI_STR(row->topic));
        char *key = kb_asprintf("%s-%d", topic, row->partition);
        if (row->committed >= 0 && cli_mirror_topic(r->here->mirror, topic) != NULL)
            (void)json_object_set_new_nocheck(offsets, key, json_integer(row->committed));
        (void)kb_free(key);
        (void)kb_free(topic);
    }
    return offsets;
}

/* *ret is a new object from the selected groups to their offsets. CLI_WAITING: one is unknown. */
static int read_offsets(struct cli_reversal *r, struct cli_mirror_run *side, json_t **ret)
{
    struct cli_group *groups = NULL;
    size_t count = 0;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    json_auto_t *all = json_object();
    int code = cli_reversal_load_groups(r, side, &arena, &groups, &count);
    for (size_t i = 0; code == CLI_OK && i < count; i++) {
        if (groups[i].result == 0)
            (void)json_object_set_new_nocheck(all, groups[i].name, offsets_of(r, &groups[i]));
        else if (groups[i].result < 0 || cli_retriable(groups[i].result))
            code = CLI_WAITING;
        else
            code = cli_kafka_fail("cannot read a group", (int16_t)groups[i].result, groups[i].id);
    }
    if (code == CLI_OK)
        *ret = json_incref(all);
    (void)cli_groups_free(groups, count);
    return code;
}

static bool has_reached(json_t *goal, const json_t *copied, bool may_be_lower)
{
    for (void *it = json_object_iter(goal); it != NULL; it = json_object_iter_next(goal, it)) {
        const json_t *offset = json_object_get(copied, json_object_iter_key(it));
        if (offset == NULL || (!may_be_lower && json_integer_value(offset) <
                                                    json_integer_value(json_object_iter_value(it))))
            return false;
    }
    return true;
}

static int compare(struct cli_reversal *r, const json_t *copied, struct kb_buf *ret_why)
{
    const Kvorum__MirrorSyncStatus *s = r->there->mirror->sync;
    /* The mirror has applied newer offsets, so a lower one was reset or is beyond the log's end. */
    bool is_final = s->has_offsets_age_ms &&
                    s->offsets_age_ms + GRACE_MS < cli_now_ms() - r->offsets_ms;
    for (void *it = json_object_iter(r->offsets); it != NULL;
         it = json_object_iter_next(r->offsets, it)) {
        const char *name = json_object_iter_key(it);
        if (is_left_out(r, kw_str_of(name)) ||
            has_reached(json_object_iter_value(it), json_object_get(copied, name), is_final))
            continue;
        if (s->offsets_held != NULL)
            kb_buf_printf(ret_why, ": %s %s",
                          cli_mirror_text(r->here, kw_str_of(s->offsets_held->name)),
                          cli_mirror_text(r->here, kw_str_of(s->offsets_held->reason)));
        if (!is_final)
            return CLI_WAITING;
        cli_progress_end(&r->line);
        cli_error("the mirror is reversed, but it does not copy group %s. Its user needs Describe "
                  "on the group here. For other causes, see on the old primary: %s",
                  cli_mirror_text(r->here, kw_str_of(name)),
                  KW_COMMAND("kvorum mirror status %s", r->here->name));
        return CLI_FAILED;
    }
    return CLI_OK;
}

int cli_reversal_look_at_offsets(struct cli_reversal *r, struct kb_buf *ret_why)
{
    json_t *copied = NULL;
    int code = r->there->mirror->sync != NULL ? CLI_OK : CLI_WAITING;
    ret_why->size = 0;
    kb_buf_append_str(ret_why, "waiting: the old primary has not copied the group offsets");
    if (code == CLI_OK && r->offsets == NULL) {
        code = read_offsets(r, r->here, &r->offsets);
        r->offsets_ms = cli_now_ms();
    }
    if (code == CLI_OK)
        code = read_offsets(r, r->there, &copied);
    if (code == CLI_OK)
        code = compare(r, copied, ret_why);
    json_decref(copied);
    return code;
}
